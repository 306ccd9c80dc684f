import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// The third phase of a deployment: the things that it takes away or leaves behind. A preview gets the same review.
struct DeploymentReview {
    /// They change no exit code.
    var notices: [String] = []
    /// The losses that an ignored part of the files, or an emptied secret or config, causes.
    var refusals: [String] = []
    /// The volumes whose former writer must stop first. Without `--prune`, they refuse the deployment.
    var handovers: [VolumeSuccession.Handover] = []
    /// IDs of the left-over services that keep writing to a volume together with a new writer.
    var sharers: Set<String> = []
    var renamings: [VolumeRenaming] = []

    /// Adds one line for each service and cause.
    mutating func add(_ losses: [StackLoss], by plan: StackPlan, isAllowed: Bool) {
        var groups: [(service: String, cause: StackLoss.Cause?, subjects: [StackLoss.Subject])] = []
        for loss in losses {
            let cause = isAllowed ? nil : loss.cause(in: plan)
            // Pruning prints its own line.
            if case .service = loss.subject, cause == nil { continue }
            if let index = groups.lastIndex(where: { $0.service == loss.service && $0.cause == cause }) {
                groups[index].subjects.append(loss.subject)
            } else {
                groups.append((loss.service, cause, [loss.subject]))
            }
        }
        for (service, cause, subjects) in groups {
            let list = Self.text(of: subjects)
            guard let cause else {
                notices.append("service \(service) loses \(list)")
                continue
            }
            var effect = "lose \(list)"
            if case .service? = subjects.first { effect = "be removed" }
            refusals.append("service \(service) would \(effect), because \(Self.text(of: cause))")
        }
    }

    private static func text(of cause: StackLoss.Cause) -> String {
        switch cause {
        case .proxySettings(let warning):
            return "\(warning.message). To give the host up, write `x-http: []` there, or add --allow-loss"
        case .nearMiss(let miss):
            var advice = "Write \(miss.meant)"
            if miss.isMisplaced {
                advice += miss.meant == HTTPRoute.label ? " below deploy.labels" : " directly below the service"
                if miss.meant == "services" { advice = "Move it directly below services" }
            }
            return
                "\(miss.path) (\(miss.place.lineDescription)) is ignored. \(advice), or add --allow-loss if the loss is intended"
        }
    }

    /// Consecutive ports become a range.
    private static func text(of subjects: [StackLoss.Subject]) -> String {
        var parts: [String] = []
        var ports: [String: Set<UInt16>] = [:]
        for subject in subjects {
            switch subject {
            case .mount("", let target, _): parts.append("the unnamed volume at \(target)")
            case .mount(let source, let target, _):
                parts.append("\(source.hasPrefix("/") ? "the bind of" : "volume") \(source) at \(target)")
            case .setting(let setting, let volume): parts.append("\(setting.rawValue) of volume \(volume)")
            case .subpath(let path, let volume): parts.append("subpath \(path) of volume \(volume)")
            case .host(let claim): parts.append("host name \(claim)")
            case .port(0, let target, let transport): parts.append("the published port for \(target)/\(transport)")
            case .port(let published, _, let transport): ports[transport, default: []].insert(published)
            case .service: break
            }
        }
        for (transport, numbers) in ports.sorted(by: { $0.key < $1.key }) {
            for first in numbers.sorted() where !numbers.contains(first - 1) {
                var last = first
                while last < UInt16.max, numbers.contains(last + 1) { last += 1 }
                parts.append(
                    first == last
                        ? "published port \(first)/\(transport)" : "published ports \(first)-\(last)/\(transport)")
            }
        }
        return parts.joined(separator: ", ")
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
        try await self.init(of: survey, folderRefusals: files.folderRefusals, isPreview: false, engine)
        let reasons = refusals + (survey.policy.prunes ? [] : handovers.map(\.refusal))
        guard reasons.isEmpty else { throw CommandFailure("nothing was deployed: " + reasons.joined(separator: "\n")) }
        try await preflight.checkRoutes()
        try await preflight.checkAcceptance()
        notices.forEach(engine.output.warning)
    }

    init(of survey: StackSurvey, folderRefusals: [String], isPreview: Bool, _ engine: EngineClient) async throws {
        let (plan, policy) = (survey.plan, survey.policy)
        async let neighbors = engine.hintsOnCompose(for: survey)
        let renamings = try await VolumeRenaming.all(in: survey, engine)
        self.init(renamings: renamings)
        // A script that does not wait may create the folder next.
        if policy.wait.detach { notices = folderRefusals } else { refusals = folderRefusals }
        let leftOver = policy.prunes ? [] : survey.objects.surplusServices(for: plan).compactMap(\.Spec.Name)
        let deployed = survey.deployed.filter { !$0.isPreDeploy && !leftOver.contains($0.Spec.Name ?? "") }
        let losses = StackLoss.all(by: plan, of: deployed.map(\.Spec)).filter { loss in
            !renamings.contains { $0.explains(loss) }
        }
        add(losses, by: plan, isAllowed: policy.overrides.loss)
        if !policy.overrides.loss { refusals += EmptiedPayloads(survey: survey).refusals }
        for renaming in renamings {
            // The managers decide whether the task waits, and say so in their answer to the update.
            if case .volume = renaming.kind, !isPreview, !policy.overrides.newVolumes { continue }
            notices.append(renaming.notice(startsEmpty: policy.overrides.newVolumes))
        }
        let missing = try await plan.missingExternalVolumes(engine)
        if policy.isStrict {
            refusals += missing.map { $0 + ", or omit --strict" }
        } else {
            notices += missing
        }
        if !leftOver.isEmpty {
            notices.append(
                "not in the files or their active profiles, but kept without --prune: "
                    + "\(leftOver.count == 1 ? "service" : "services") \(leftOver.joined(separator: ", "))")
        }
        for conflict in try await VolumeSuccession(plan, survey.objects).conflicts(engine) {
            if policy.prunes || conflict.mayBeRenaming && !policy.overrides.sharedVolumes {
                handovers.append(conflict)
            } else {
                sharers.insert(conflict.former.ID)
                notices.append(
                    "services \(conflict.successor) and \(conflict.formerName) both write to volume \(conflict.volume)")
            }
        }
        notices += WarningSummary.lines(plan.hintsOnRanges(among: survey.objects.networks))
        notices += await SharedVolume.notices(for: plan, engine) + neighbors
    }

    /// The anonymous volumes of a new service's predecessor, about which it waits for a choice; nil if there are none.
    func predecessorVolumes(of service: String) -> [String]? {
        let names = renamings.filter { $0.service == service && $0.kind == .service }.map(\.former.Volume)
        return names.isEmpty ? nil : names
    }
}

extension StackPlan {
    /// A warning for each external volume that a service mounts and no node has.
    fileprivate func missingExternalVolumes(_ engine: EngineClient) async throws -> [String] {
        let mounted = Set(services.flatMap { $0.spec.task.container.mounts.compactMap(\.folderName) })
        var missing = externalVolumes.filter { mounted.contains($0.key) && !$0.key.contains("{{") }
        if missing.isEmpty { return [] }
        do {
            // A node may not have reported a new volume yet.
            for attempt in 0...CommandLimits.externalVolumeRetries where !missing.isEmpty {
                if attempt > 0 { try await Task.sleep(for: .milliseconds(CommandLimits.movePollMilliseconds)) }
                for volume in try await engine.clusterVolumes(.stored).Volumes { missing[volume.Name] = nil }
                for name in missing.keys where attempt == 0 {
                    // Plugins have volumes that no node reports.
                    if (try? await engine.send("GET", ["volumes", name])) != nil { missing[name] = nil }
                }
            }
        } catch let failure as CommandFailure where failure.httpStatus == 404 { return [] }
        return missing.sorted { $0.key < $1.key }.map { name, place in
            "\(place.lineDescription): volume \(name) is external, but no node has it, so a new task would get an empty "
                + "one: check its name with `swarmctl volume ls --cluster`"
        }
    }
}
