import ClusterModel
import Compose
import Deploying
import DockerSchema
import SwarmClient

/// Previews a deployment: describes the planner's steps, and changes nothing.
extension StackDeployment {
    package mutating func preview() async throws -> StackPreview {
        let prunes = policy.prunes
        try await look()
        warnOfEnvFiles()
        if prunes { try checkPruning() }
        let images = try await expectImages()
        try await resolveImages(awaited: Set(images.keys))
        try await noteFormerState()
        var preview = StackPreview(stack: plan.name)
        preview.verdict = verdict?.findings.isEmpty == false ? verdict : nil
        preview.objects = try await missingRepositories().map {
            StackPreview.Object(kind: "repository", name: $0, action: .create, note: "added first, for backups")
        }
        preview.objects += previewObjects()
        let review = try await review(prunes: prunes)
        review.notices.forEach(engine.output.warning)
        (preview.notices, preview.refusals) = (review.notices, review.refusals)
        preview.hasChangedPayload = !changedPayloads.isEmpty
        let removed = prunes ? surplusServices : []
        objects.services.removeAll { service in removed.contains { $0.ID == service.ID } }
        var planner = try planner()
        var steps = planner.steps()
        // The platforms of an awaited image are not those of the deployed one.
        func expected(_ spec: ServiceSpec) -> ServiceSpec {
            images[spec.name] == nil ? spec : spec.running(PinnedImage(name: spec.task.container.image, platforms: []))
        }
        var outcomes = await trial(steps.changedSpecs.map(expected), removed)
        // Like a deployment, retry without static addresses if the cluster rejects the service.
        var ignored: [String: String] = [:]
        for name in steps.map(\.name) {
            guard let reason = outcomes[name]?.Refusal, planner.dropAddresses(of: name) else { continue }
            ignored[name] = "ipv4_address is ignored: \(reason)"
        }
        if !ignored.isEmpty {
            steps = planner.steps()
            outcomes = await trial(steps.changedSpecs.map(expected), removed)
        }
        let changed = Set(steps.changedSpecs.map(\.name))
        var found = steps.map { describe($0, changed: changed) }
        for index in found.indices {
            found[index].trial = outcomes[found[index].name]
            if let note = ignored[found[index].name] { found[index].notes.append(note) }
            if let note = images[found[index].name] {
                let isNew = found[index].action == .create
                found[index].notes.append(isNew ? note : note + ": another one replaces the tasks")
                found[index].awaitsImage = true
            }
        }
        preview.services = removed.map { StackPreview.Service(name: $0.Spec.Name ?? $0.ID, action: .remove) } + found
        preview.note(review.handovers, prunes: prunes)
        // The trial reports most of these conflicts itself.
        if !preview.isRefused, let conflict = routeConflict(prunes: prunes) { preview.refusals.append(conflict) }
        if prunes { preview.objects += try await previewRemovals(steps.changedSpecs) }
        return preview
    }

    /// Refuses the deployment before its first change if the managers would refuse a part of it.
    func checkAcceptance(prunes: Bool) async throws {
        // An older manager would run a sidecar without any network.
        if let sidecar = plan.services.first(where: { $0.spec.task.container.labels[Sidecar.ownerLabel] != nil }),
            try await engine.hasNode(before: StoredFeature.sidecar.since)
        {
            throw CommandFailure(
                "nothing was deployed: the network_mode of \(sidecar.key) needs version \(StoredFeature.sidecar.since) "
                    + "on every node: `swarmctl node ls` shows which to upgrade")
        }
        // It would also store the labels of guards, which nothing enforces.
        if let guarded = plan.services.first(where: \.spec.task.container.hasGuards),
            try await engine.hasNode(before: StoredFeature.trafficGuard.since)
        {
            throw CommandFailure(
                "nothing was deployed: the x-egress or x-allow of \(guarded.key) needs version "
                    + "\(StoredFeature.trafficGuard.since) on every node: `swarmctl node ls` shows which to upgrade")
        }
        var future = self
        _ = future.previewObjects()
        let removed = prunes ? surplusServices : []
        var planner = try future.planner()
        // A static address is no obstacle where the deployment would go on without it.
        for service in plan.services { planner.dropAddresses(of: service.spec.name) }
        let specs = planner.steps().changedSpecs.map(Docker.ServiceSpec.init)
        let refused = try await engine.refusals(of: specs, removing: removed, before: "nothing was deployed")
        let refusals = refused.map { name, reason in
            let modes = [objects.services.first { $0.Spec.Name == name }?.Spec, specs.first { $0.Name == name }]
            let changesMode = Set(modes.compactMap { $0?.Mode?.chosen }).count > 1
            return (reason.contains(name) ? reason : "service \(name): \(reason)")
                + (changesMode
                    ? ": save the data of any anonymous volumes, and remove the service first, with `swarmctl service rm \(name)`"
                    : "")
        }
        let faults = changedPayloads + refusals
        if !faults.isEmpty { throw CommandFailure("nothing was deployed: " + faults.joined(separator: "\n")) }
    }

    // MARK: Networks, secrets and configs

    /// A message for each secret or config that has a fixed name and another content than the stored one.
    private var changedPayloads: [String] {
        [(StackObjects.PayloadKind.secrets, plan.secrets), (.configs, plan.configs)].flatMap { kind, plans in
            plans.compactMap { payload -> String? in
                guard case .created(let labels, _, _) = payload.source, let content = labels[StackLabels.content],
                    let stored = objects[kind].first(where: { $0.Spec.Name == payload.name })?.Spec.Labels?[
                        StackLabels.content],
                    stored != content
                else { return nil }
                return
                    "\(payload.place): \(kind.singular) \(payload.name): only updates to Labels are allowed; remove name: from the "
                    + "file, so that each content gets its own name"
            }
        }
    }

    mutating func previewObjects() -> [StackPreview.Object] {
        var found: [StackPreview.Object] = []
        for case .created(let spec) in plan.networks {
            if let existing = objects.networks.first(where: { $0.Name == spec.name }) {
                guard let difference = StackObjects.difference(existing, spec) else { continue }
                let note =
                    "exists with another \(difference) and is not changed; to replace it, give it another name in the file"
                found.append(StackPreview.Object(kind: "network", name: spec.name, action: .none, note: note))
            } else {
                objects.expect("networks", spec.name)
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
                } else {
                    objects.expect(kind.rawValue, payload.name)
                }
                found.append(object)
            }
        }
        return found
    }

    /// Returns the objects that pruning would remove after the services are deployed.
    private func previewRemovals(_ specs: [ServiceSpec]) async throws -> [StackPreview.Object] {
        var future = objects
        for spec in specs {
            guard let index = future.services.firstIndex(where: { $0.Spec.Name == spec.name }) else { continue }
            future.services[index].PreviousSpec = future.services[index].Spec
            future.services[index].Spec = Docker.ServiceSpec(spec)
        }
        return try await prunable(among: future, remembered: try await rememberedSpecs()).map {
            StackPreview.Object(kind: String($0.singular), name: $0.name, action: .remove)
        }
    }

    // MARK: Services

    /// - Parameter changed: the names of the services that the plan changes.
    private func describe(_ step: PlannedService, changed: Set<String>) -> StackPreview.Service {
        var preview = StackPreview.Service(name: step.name, action: .none)
        let former = existing(step.name)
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
        if let hook = step.hook { preview.notes.append("x-pre-deploy runs first: \(hook.title)") }
        return preview
    }

    /// Asks the managers for a trial placement. Returns the outcomes by service name; empty if the request fails.
    func trial(_ specs: [ServiceSpec], _ removed: [Docker.Service]) async -> [String: Docker.TrialOutcome] {
        if specs.isEmpty { return [:] }
        let request = Docker.PlacementTrial(
            Services: specs.map(Docker.ServiceSpec.init), Removed: removed.map(\.ID))
        do {
            let outcomes = try await engine.newer {
                try await engine.post(["services", "placement"], [], request, as: [Docker.TrialOutcome].self)
            }
            return Dictionary(outcomes.map { ($0.Name, $0) }) { first, _ in first }
        } catch {
            engine.output.warning("cannot check whether there are nodes for the tasks: \(error)")
            return [:]
        }
    }
}

extension [PlannedService] {
    var changedSpecs: [ServiceSpec] { filter(\.action.isChange).compactMap(\.spec) }
}
