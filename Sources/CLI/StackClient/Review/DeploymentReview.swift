import ClusterModel
import Compose
import DockerSchema
import FoundationEssentials
import SwarmClient

/// The third phase of a deployment: the things that it would lose, take away or leave behind. Folders, editors, commits,
/// templates and their previews all get this review. It fetches the facts, and the pure rules of this folder judge them.
struct DeploymentReview {
    /// They change no exit code.
    var notices: [String] = []
    /// The losses that the user has not accepted.
    private(set) var losses: [DeploymentLoss] = []
    /// The notices that `--strict` turns into errors.
    private(set) var refusals: [String] = []
    /// The volumes whose former writer is pruned, and must stop first.
    private(set) var handovers: [VolumeSuccession.Handover] = []
    /// IDs of the left-over services that keep writing to a volume together with a new writer.
    private(set) var sharers: Set<String> = []
    private(set) var renamings: [VolumeRenaming] = []

    /// The anonymous volumes of a new service's predecessor, about which it waits for a choice; nil if there are none.
    func predecessorVolumes(of service: String) -> [String]? {
        let names = renamings.filter { $0.service == service && $0.kind == .service }.map(\.former.Volume)
        return names.isEmpty ? nil : names
    }
}

extension DeploymentReview {
    /// Runs all checks that precede a deployment's first change, and prints the notices.
    ///
    /// - Throws: ``CommandFailure`` with the first check's refusals.
    init(approving survey: StackSurvey, _ files: StagedFiles, _ engine: EngineClient) async throws {
        let preflight = Preflight(survey, engine)
        try preflight.checkPolicy()
        try preflight.checkPruning()
        try await self.init(of: survey, files.folders, isPreview: false, engine)
        guard losses.isEmpty else { throw losses.failure }
        guard refusals.isEmpty else {
            throw CommandFailure("nothing was deployed: " + refusals.joined(separator: "\n"))
        }
        try await preflight.checkRoutes()
        try await preflight.checkAcceptance()
        notices.forEach(engine.output.warning)
    }

    init(of survey: StackSurvey, _ folders: PlacedFolders?, isPreview: Bool, _ engine: EngineClient) async throws {
        self.init()
        let plan: StackPlan = survey.plan
        let policy: DeploymentPolicy = survey.policy
        async let surroundings = engine.composeNeighbors(of: survey)
        renamings = try await VolumeRenaming.all(in: survey, engine)
        let leftOver: [String] = policy.prunes ? [] : survey.objects.surplusServices(for: plan).compactMap(\.Spec.Name)
        let running: [Docker.ServiceSpec] = survey.deployed.filter { !$0.isPreDeploy }.map(\.Spec)
        let concerned: [Docker.ServiceSpec] = running.filter { !leftOver.contains($0.Name ?? "") }
        try await reviewFiles(of: survey, concerned, engine)
        let failed: [String] = survey.deployed.filter(\.isPaused).compactMap(\.Spec.Name)
        losses += survey.undoneEdits(of: running, spared: leftOver + failed)
        try await reviewData(of: survey, folders, isPreview: isPreview, engine)
        if !leftOver.isEmpty {
            notices.append(
                "not in the files or their active profiles, but kept without --prune: "
                    + "\(leftOver.count == 1 ? "service" : "services") \(leftOver.joined(separator: ", "))")
        }
        try await reviewWriters(of: survey, engine)
        notices += WarningSummary.lines(plan.hintsOnRanges(among: survey.objects.networks))
        notices += await SharedVolume.notices(for: survey, engine)
        let neighbors = try await surroundings
        losses += neighbors.losses
        notices += neighbors.hints
        notices = losses.filter(policy.accepts).map { "deployed although \($0.summary)" } + notices
        losses.removeAll(where: policy.accepts)
    }

    /// Finds the settings and values that the files lose.
    ///
    /// - Parameter concerned: the stack's services that the deployment updates or removes.
    private mutating func reviewFiles(of survey: StackSurvey, _ concerned: [Docker.ServiceSpec], _ engine: EngineClient)
        async throws
    {
        let plan: StackPlan = survey.plan
        let last = LastDeployment(before: plan, by: survey.policy.way, survey.origin)
        try await survey.checkRefusedKeys(since: last, engine)
        notices += WarningSummary.lines(plan.refusedKeyWarnings)
        losses += survey.origin.leftOutFiles(by: plan) { FileManager.default.fileExists(atPath: $0) }
        let values: [LostValues.Finding] = try await LostValues(plan, running: concerned, since: last, engine).all
        losses += values.filter(\.stops).map(\.loss)
        notices += values.filter { !$0.stops }.map { "deployed although \($0.loss.summary)" }
        if !survey.deployed.isEmpty { losses += last.hiddenLines(in: plan) }
        losses += try await OverriddenLines.losses(in: survey, engine)
        losses += try await SkippedStartSteps.losses(in: survey, engine)
        let parts: [RemovedPart] = RemovedPart.all(by: plan, of: concerned).filter { part in
            !renamings.contains { $0.explains(part) }
        }
        let removals = RemovedPart.review(parts, by: plan)
        losses += removals.losses + EmptiedPayloads(survey: survey).losses
        notices += removals.notices
    }

    /// Finds the data that services would miss or lose.
    private mutating func reviewData(
        of survey: StackSurvey, _ folders: PlacedFolders?, isPreview: Bool, _ engine: EngineClient
    ) async throws {
        let policy: DeploymentPolicy = survey.policy
        let emptied: [DeploymentLoss] = folders?.emptiedBinds ?? []
        // A script that does not wait may create the folder next.
        if policy.wait.detach { notices += emptied.map(\.summary) }
        for var loss in (policy.wait.detach ? [] : emptied) + (folders?.losses ?? []) {
            loss.changesPlan = true
            losses.append(loss)
        }
        for renaming in renamings {
            // The managers decide whether the task waits, and say so in their answer to the update.
            if case .volume = renaming.kind, !isPreview, !policy.overrides.newVolumes { continue }
            notices.append(renaming.notice(startsEmpty: policy.overrides.newVolumes))
        }
        let external = try await ExternalVolumes(missingIn: survey, engine)
        losses += external.losses
        if policy.isStrict {
            refusals += external.notices.map { $0 + ", or omit --strict" }
        } else {
            notices += external.notices
        }
        losses += try await BoundDatabases.losses(in: survey, engine)
    }

    /// Finds the volumes that get a second writer.
    private mutating func reviewWriters(of survey: StackSurvey, _ engine: EngineClient) async throws {
        for conflict in try await VolumeSuccession(survey.plan, survey.objects).conflicts(engine) {
            if survey.policy.prunes {
                handovers.append(conflict)
            } else if conflict.mayBeRenaming, !survey.policy.accepts(conflict.loss) {
                losses.append(conflict.loss)
            } else {
                sharers.insert(conflict.former.ID)
                notices.append(
                    "services \(conflict.successor) and \(conflict.formerName) both write to volume \(conflict.volume)")
            }
        }
    }
}

extension StackSurvey {
    /// See ``EditedSettings/undone(by:running:spared:)``. An editor begins with the edited files.
    fileprivate func undoneEdits(of running: [Docker.ServiceSpec], spared: [String]) -> [DeploymentLoss] {
        if case .editor = policy.way { return [] }
        let edits = EditedSettings(origin.edits)
        var files: StackPlan = plan
        for name in edits.mountedFiles {
            guard let root = plan.checkout ?? plan.projectFolder,
                let bytes = try? Checkout(root).bytes(name, limit: ComposeLoader.fileBytes)
            else { continue }
            let file = WrittenSetting(file: name, bytes: bytes)
            files.settings[file.path] = file
        }
        return edits.undone(by: files, running: running, spared: spared)
    }
}

extension LostValues {
    /// Asks for the running hooks only if the plan has one that may lack a value.
    fileprivate init(
        _ plan: StackPlan, running: [Docker.ServiceSpec], since last: LastDeployment, _ engine: EngineClient
    ) async throws {
        self.init(plan: plan, running: running, last: last)
        if !running.isEmpty, plan.missingValues.contains(where: { $0.path.contains(".x-pre-deploy") }) {
            procedures = try await engine.procedures(ofStack: plan.name)
        }
    }
}
