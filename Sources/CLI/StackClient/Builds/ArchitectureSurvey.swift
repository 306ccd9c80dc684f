import ClusterModel
import Compose
import Deploying
import DockerSchema
import SwarmClient

/// Collects the facts for each ``BuildTarget``: from the files, and in a mixed cluster from trials of the placement.
struct ArchitectureSurvey {
    let plan: StackPlan
    let policy: DeploymentPolicy
    let engine: EngineClient

    /// - Parameter objects: empty for a commit, which is built before its deployment has fetched anything.
    /// - Returns: the targets by image name.
    func targets(among objects: StackObjects) async throws -> [String: BuildTarget] {
        let images = Set(plan.services.filter { $0.build != nil }.map(\.spec.task.container.image))
        if images.isEmpty { return [:] }
        let machines = try await machines()
        let architectures = Set(machines.map(\.architecture))
        var objects = objects
        var trials: [String: [String: Docker.TrialOutcome]] = [:]
        if architectures.count > 1 {
            try await objects.look(engine)
            objects.services = try await engine.get(["services"], as: [Docker.Service].self)
            try objects.checkExternal(plan)
            let future = objects.expecting(plan)
            for name in architectures.sorted() { trials[name] = try await trial(building: images, for: name, future) }
        }
        var targets: [String: BuildTarget] = [:]
        for service in plan.services where images.contains(service.spec.task.container.image) {
            let (image, name) = (service.spec.task.container.image, service.spec.name)
            var target = targets[image] ?? BuildTarget(image: image, machines: machines)
            for stated in service.statedArchitectures {
                if !machines.isEmpty, !architectures.contains(stated), try await mayWait(service, for: stated) {
                    engine.output.warning(
                        "service \(name) asks for \(stated), which no node has: \(image) is not built for it")
                } else {
                    let isOfBuild = !service.spec.task.placement.constraints.contains { $0.architecture == stated }
                    target.needs.append(
                        .init(service: name, architectures: [stated], isStated: true, isOfBuild: isOfBuild))
                }
            }
            let outcomes = trials.compactMapValues { $0[name] }
            let placed = Set(outcomes.filter { $0.value.Kept > 0 || !$0.value.Nodes.isEmpty }.keys)
            // If no architecture finds a node, the obstacle is something else.
            if !placed.isEmpty, placed != architectures, !target.needs.contains(where: { $0.architectures == placed }) {
                target.needs.append(.init(service: name, architectures: placed))
            }
            target.tight.formUnion(outcomes.filter { !$0.value.Obstacles.isEmpty }.keys)
            if architectures.count > 1, let present = objects.service(named: name)?.Spec.soleArchitecture {
                target.deployed = target.deployed ?? BuildTarget.nodeArchitecture(for: present)
                if service.spec.task.container.mounts.contains(where: \.mayHoldData) { target.hasData = true }
            }
            targets[image] = target
        }
        return targets
    }

    func withoutUnsuitableImages(_ services: [Docker.ServiceSpec]) async throws -> [Docker.ServiceSpec] {
        let targets = try await self.targets(among: StackObjects())
        return services.filter { service in
            let image = String((service.TaskTemplate?.ContainerSpec?.Image ?? "").prefix { $0 != "@" })
            return service.soleArchitecture.flatMap { targets[image]?.suits($0) } ?? true
        }
    }

    private func machines() async throws -> [BuildTarget.Machine] {
        var machines = try await engine.get(["nodes"], as: [Docker.Node].self).compactMap(BuildTarget.Machine.init)
        // Among equal managers, the client's own builds, whichever it is.
        let areEqual = Set(machines.filter(\.isManager).map(\.architecture)).count <= 1
        let own = areEqual ? nil : try await engine.get(["info"], as: Docker.Info.self).Swarm.NodeID
        for index in machines.indices where areEqual || machines[index].id == own {
            (machines[index].isOwn, machines[index].isReady) = (true, true)
        }
        return machines
    }

    /// Whether the deployment succeeds although the service finds no node, and takes no task from its node for that.
    private func mayWait(_ service: ServicePlan, for architecture: String) async throws -> Bool {
        if service.spec.mode == .replicated(0) { return true }
        if case .replicated = service.spec.mode, !policy.wait.detach { return false }
        let services = try await engine.get(["services"], as: [Docker.Service].self)
        guard let present = services.first(where: { $0.Spec.Name == service.spec.name }) else { return true }
        let constraints = present.Spec.TaskTemplate?.Placement?.Constraints ?? []
        return constraints.contains { (try? Constraint(parsing: $0))?.architecture == architecture }
    }

    private func trial(building images: Set<String>, for architecture: String, _ objects: StackObjects) async throws
        -> [String: Docker.TrialOutcome]
    {
        var future = plan
        for (index, service) in plan.services.enumerated() where images.contains(service.spec.task.container.image) {
            // A digest that no image has makes the trial replace the tasks.
            let name = service.spec.task.container.image + "@sha256:" + String(repeating: "0", count: 64)
            let own = service.build?.architecture ?? service.statedArchitectures.first ?? architecture
            future.services[index].spec = service.spec.running(
                PinnedImage(name: name, platforms: [Platform(architecture: own, os: "linux")]))
        }
        var planner = try StackPlanner(future, policy, objects)
        for service in plan.services { planner.dropAddresses(of: service.spec.name) }
        return await engine.placementTrial(
            of: planner.steps().changedSpecs, removing: objects.removals(for: plan, policy))
    }
}

extension ServicePlan {
    /// The architectures that `build.platforms` and the constraints name. `platform` is such a constraint.
    fileprivate var statedArchitectures: [String] {
        Set(([build?.architecture] + spec.task.placement.constraints.map(\.architecture)).compactMap(\.self)).sorted()
    }
}

extension Constraint {
    fileprivate var architecture: String? {
        guard key == .architecture, case .equal(let name) = condition else { return nil }
        return Platform.goName(ofArchitecture: name)
    }
}

extension BuildDefinition {
    /// Nil unless `platforms` names exactly one.
    fileprivate var architecture: String? {
        let parts = platforms.count == 1 ? platforms[0].lowercased().split(separator: "/") : []
        return parts.first { $0 != "linux" && $0 != "local" }.map { BuildTarget.nodeArchitecture(for: String($0)) }
    }
}

extension Docker.ServiceSpec {
    fileprivate var soleArchitecture: String? {
        let names = (TaskTemplate?.Placement?.Platforms ?? []).compactMap(\.Architecture)
        return names.count == 1 ? names[0] : nil
    }
}

extension Mount {
    fileprivate var mayHoldData: Bool {
        switch source {
        case .bind, .volume: !readOnly
        case .tmpfs, .image: false
        }
    }
}
