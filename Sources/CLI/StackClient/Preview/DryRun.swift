import ClusterModel
import Compose
import Deploying
import DockerSchema
import SwarmClient

/// Previews a deployment: takes its phases without their changes, and describes the planner's steps.
struct DryRun {
    /// Its plan has the images that are known without a build.
    let survey: StackSurvey
    private let folders: PlacedFolders?
    /// A note for each service whose image must be built or pushed first.
    private let awaitedImages: [String: String]
    private let pins: [String: PinnedImage]
    private let heldImages: [String]
    /// See ``ResolvedImages/unavailable``.
    let unavailableImages: [String]
    private let former: FormerState
    private let engine: EngineClient

    private var plan: StackPlan { survey.plan }

    init(_ deployment: StackDeployment) async throws {
        let (policy, engine) = (deployment.policy, deployment.engine)
        let files = try await StagedFiles(packing: try await PlacedFolders(deployment.plan, policy, engine), engine)
        let survey = try await StackSurvey(files.plan, policy, engine)
        EnvFileNotice.warnings(survey).forEach(engine.output.warning)
        try Preflight(survey, engine).checkPruning()
        let (built, awaited) = try await deployment.builder(for: survey.plan).dryRun()
        let images = try await ResolvedImages(
            of: survey.with(built), awaited: Set(awaited.keys), isPreview: true, engine)
        heldImages = images.notes
        unavailableImages = images.unavailable
        former = try await FormerState(of: images.plan, policy, survey.objects, engine)
        (self.survey, self.engine) = (survey.with(images.plan), engine)
        (folders, awaitedImages, pins) = (files.folders, awaited, images.pins)
    }

    private var isStopped: Bool { survey.objects.services(of: plan.name).contains(where: \.isStopped) }

    func preview() async throws -> StackPreview {
        let (prunes, removed) = (survey.policy.prunes, survey.removals)
        var preview = StackPreview(stack: plan.name)
        preview.heldImages = heldImages
        preview.verdict = survey.verdict?.findings.isEmpty == false ? survey.verdict : nil
        preview.objects = (survey.isDeployer ? [] : try await BackupRepositories.missing(for: plan, engine)).map {
            StackPreview.Object(kind: "repository", name: $0, action: .create, note: "added first, for backups")
        }
        preview.objects += describeObjects(survey.objects)
        let review = try await DeploymentReview(of: survey, folders, isPreview: true, engine)
        preview.notices = review.notices
        preview.refusals = review.refusals
        preview.losses = review.losses
        if isStopped, !survey.policy.keepsStopped {
            preview.notices.append("stack \(plan.name) is stopped, and the deployment starts it")
        }
        preview.notices.forEach(engine.output.warning)
        preview.hasChangedPayload = !Preflight(survey, engine).changedPayloads.isEmpty
        var objects = survey.objects.expecting(plan)
        objects.services.removeAll { service in removed.contains { $0.ID == service.ID } }
        var planner = try StackPlanner(plan, survey.policy, objects, images: pins, former: former)
        var steps = planner.steps()
        // The platforms of an awaited image are not those of the deployed one.
        func expected(_ spec: ServiceSpec) -> ServiceSpec {
            awaitedImages[spec.name] == nil
                ? spec : spec.running(PinnedImage(name: spec.task.container.image, platforms: []))
        }
        var outcomes = await engine.placementTrial(of: steps.changedSpecs.map(expected), removing: removed)
        // Like a deployment, retry without static addresses if the cluster rejects the service.
        var ignored: [String: String] = [:]
        for name in steps.map(\.name) {
            guard let reason = outcomes[name]?.Refusal, planner.dropAddresses(of: name) else { continue }
            ignored[name] = "ipv4_address is ignored: \(reason)"
        }
        if !ignored.isEmpty {
            steps = planner.steps()
            outcomes = await engine.placementTrial(of: steps.changedSpecs.map(expected), removing: removed)
        }
        let changed = Set(steps.changedSpecs.map(\.name))
        var found = steps.map { describe($0, changed: changed, objects) }
        for index in found.indices {
            found[index].trial = outcomes[found[index].name]
            if let note = ignored[found[index].name] { found[index].notes.append(note) }
            if let note = awaitedImages[found[index].name] {
                let isNew = found[index].action == .create
                found[index].notes.append(isNew ? note : note + ": another one replaces the tasks")
                found[index].awaitsImage = true
            }
        }
        preview.services = removed.map { StackPreview.Service(name: $0.Spec.Name ?? $0.ID, action: .remove) } + found
        preview.note(review.handovers)
        // The trial reports most of these conflicts itself.
        if !preview.isRefused, let conflict = RouteConflict.first(in: survey) { preview.refusals.append(conflict) }
        if prunes { preview.objects += try await describeRemovals(steps.changedSpecs, objects) }
        return preview
    }

    private func describeObjects(_ objects: StackObjects) -> [StackPreview.Object] {
        var found: [StackPreview.Object] = []
        for case .created(let spec) in plan.networks {
            if var existing = objects.networks.first(where: { $0.Name == spec.name }) {
                if StackObjects.opens(existing, spec, of: plan) {
                    existing.Attachable = true
                    found.append(.init(kind: "network", name: spec.name, action: .update, note: "becomes attachable"))
                }
                guard let difference = StackObjects.difference(existing, spec, of: plan) else { continue }
                let note =
                    "exists with another \(difference) and is not changed; to replace it, give it another name in the file"
                found.append(StackPreview.Object(kind: "network", name: spec.name, action: .none, note: note))
            } else {
                found.append(StackPreview.Object(kind: "network", name: spec.name, action: .create))
            }
        }
        for (kind, plans) in [(StackObjects.PayloadKind.secrets, plan.secrets), (.configs, plan.configs)] {
            for payload in plans {
                guard case .created(let labels, _, _) = payload.source else { continue }
                var object = StackPreview.Object(kind: kind.singular, name: payload.name, action: .create)
                if let existing = objects[kind].first(where: { $0.Spec.Name == payload.name }) {
                    let stored = existing.Spec.Labels ?? [:]
                    if existing.hasLabels(labels) { continue }
                    object.action = .update
                    object.note = "other labels"
                    if let content = labels[StackLabels.content], stored[StackLabels.content] != content {
                        // Docker's client stores no hash of the content.
                        let verdict =
                            stored[StackLabels.content] == nil
                            ? "refused if its content has changed" : "would be refused"
                        object.note =
                            "\(verdict), as its content cannot change: remove name: from the file, so that each content gets its own name"
                    }
                }
                found.append(object)
            }
        }
        return found
    }

    /// Returns the objects that pruning would remove after the services are deployed.
    private func describeRemovals(_ specs: [ServiceSpec], _ objects: StackObjects) async throws -> [StackPreview.Object]
    {
        var future = objects
        for spec in specs {
            guard let index = future.services.firstIndex(where: { $0.Spec.Name == spec.name }) else { continue }
            future.services[index].PreviousSpec = future.services[index].Spec
            future.services[index].Spec = Docker.ServiceSpec(spec)
        }
        return try await PayloadOrigins(plan: plan, engine: engine).prunable(among: future).map {
            StackPreview.Object(kind: String($0.singular), name: $0.name, action: .remove)
        }
    }

    /// - Parameter changed: the names of the services that the plan changes.
    private func describe(_ step: PlannedService, changed: Set<String>, _ objects: StackObjects) -> StackPreview.Service
    {
        var preview = StackPreview.Service(name: step.name, action: .none)
        let former = objects.service(named: step.name)
        guard step.action.isChange, let spec = step.spec else {
            if former?.isExhausted == true {
                preview.notes.append("replicas that have used up their restarts start again")
            }
            return preview
        }
        let fields = SpecFields(Docker.ServiceSpec(spec), network: objects.networkName)
        preview.action = step.action == .create ? .create : .update
        preview.changes =
            former.map { SpecFields($0.Spec, network: objects.networkName).changes(to: fields) } ?? fields.chosen
        if let notice = StandbyNotice.text(of: spec, former?.Spec) { preview.notes.append(notice) }
        if former?.isPaused == true { preview.notes.append("its paused update continues") }
        if step.action == .restart {
            let cause = step.procedure?.dependencies.first {
                $0.restarts && changed.contains("\(plan.name)_\($0.service)")
            }
            let other = spec.mode.isJob ? "runs again (--run-jobs)" : "restarted, because \(step.details)"
            preview.notes.append(cause.map { "restarted, because \($0.service) changes" } ?? other)
        }
        if let reason = self.former.edits.reason(for: step.name) { preview.notes.append(reason) }
        if let hook = step.hook, !(isStopped && survey.policy.keepsStopped) {
            preview.notes.append("x-pre-deploy runs first: \(hook.title)")
        }
        return preview
    }
}
