import Access
import AccessSchema
import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Decides where a `container_name` becomes an alias. Versions before 0.6.0 ignored the key, so it never makes the
/// managers refuse a deployment, takes no name away from another service, and replaces no task.
struct ContainerAliases {
    let policy: DeploymentPolicy
    let engine: EngineClient

    /// Removes the aliases that cannot be admitted from the plan, with a warning for each.
    ///
    /// - Throws: ``CommandFailure`` with `--strict` if there is any.
    func admit(in plan: inout StackPlan, _ objects: StackObjects) async throws {
        guard plan.services.contains(where: { $0.containerName != nil }) else { return }
        var warnings: [String] = []
        let containers = try await plainContainerNames(plan, objects)
        let removals = objects.removals(for: plan, policy)
        // The files have the present names of the services that they describe or prune.
        let replaced = Set(plan.services.map(\.spec.name) + removals.compactMap(\.Spec.Name))
        let others = objects.services.filter { !replaced.contains($0.Spec.Name ?? "") && !$0.isPreDeploy }
        drop(from: &plan, &warnings) { [plan] service, name, use in
            if objects.hasAlias(name, service, in: use.network) { return nil }
            if containers[use.network]?.contains(name.lowercased()) == true { return "a container has that name" }
            return objects.obstacle(to: name, of: service, in: use, plan, among: others)
        }
        // A refusal does not name its network. Those of other stacks have the stricter rules, so they go first.
        let external: [String] = plan.networks.compactMap { if case .external(let name, _) = $0 { name } else { nil } }
        for isExternalOnly in [true, false] {
            let verdict = try await PolicyVerdict(on: plan, removing: removals, engine)
            let refusals = (verdict?.findings ?? []).filter { $0.Option == Allowance.Kind.alias.rawValue }
            if refusals.isEmpty { break }
            drop(from: &plan, &warnings) { [stack = plan.name] service, name, use in
                guard !isExternalOnly || external.contains(use.network),
                    refusals.contains(where: { $0.Subject == "service \(service.spec.name)" && $0.Value == name })
                else { return nil }
                return "deployers may not use that name there; an administrator can allow it: "
                    + Allowance.command([Allowance(.alias, name)], stack: stack)
            }
        }
        for warning in warnings { engine.output.warning(warning) }
        if policy.isStrict, !warnings.isEmpty {
            throw CommandFailure("nothing was deployed, because of an ignored container_name and --strict")
        }
    }

    /// The names, in lower case, of the containers in each attachable network of the plan.
    private func plainContainerNames(_ plan: StackPlan, _ objects: StackObjects) async throws -> [String: [String]] {
        var names: [String: [String]] = [:]
        for network in objects.networks
        where network.Attachable && plan.networks.contains(where: { $0.name == network.Name }) {
            let details: Docker.Network = try await engine.get(["networks", network.Id], [("verbose", "true")])
            names[network.Name] = (details.ContainerNames ?? details.Containers.values.map(\.Name)).map {
                $0.lowercased()
            }
        }
        return names
    }

    /// - Parameter obstacle: why a service cannot have its name in a network; nil if it can.
    private func drop(
        from plan: inout StackPlan, _ warnings: inout [String], obstacle: (ServicePlan, String, NetworkUse) -> String?
    ) {
        for (index, service) in plan.services.enumerated() {
            guard let wanted = service.containerName else { continue }
            for (position, use) in service.networks.enumerated() where use.hasContainerName {
                guard let reason = obstacle(service, wanted.name, use) else { continue }
                plan.services[index].networks[position].aliases.removeLast()
                plan.services[index].networks[position].hasContainerName = false
                warnings.append(
                    "\(wanted.place.lineDescription): \(wanted.path) is ignored in the network \(use.network): \(reason)"
                )
            }
        }
    }

    /// Gives services that are otherwise unchanged their `container_name`. That is no update: their tasks stay, no
    /// x-pre-deploy runs, and no dependent restarts.
    func add(
        of survey: StackSurvey, _ objects: inout StackObjects, _ journal: inout DeploymentJournal,
        _ reporter: DeploymentReporter
    ) async throws {
        for service in survey.plan.services {
            let name = service.lookupName ?? service.spec.labels[ServiceSpec.containerNameLabel]
            guard needsName(name, service, objects, isDeployer: survey.isDeployer),
                case .keep(let existing, _) = try objects.step(for: service, policy),
                // An update would start these. They get the alias with their next change.
                !existing.isJob, !existing.isAsleep, !existing.isExhausted
            else { continue }
            try await journal.saveReturnPoint(engine)
            var spec = existing.Spec
            spec.Labels?[ServiceSpec.containerNameLabel] = name
            for (index, place) in (spec.TaskTemplate?.Networks ?? []).enumerated() {
                let use = service.networks.first { $0.network == objects.networkName(place.Target ?? "") }
                if let use, use.hasContainerName { spec.TaskTemplate?.Networks?[index].Aliases = use.aliases }
            }
            journal.attempted.insert(service.spec.name)
            _ = try await engine.updateService(existing, to: spec, printsWarnings: false)
            let written: Docker.Service = try await engine.get(["services", existing.ID])
            objects.services = objects.services.map { $0.ID == written.ID ? written : $0 }
            if let name { reporter.say("Adding the name \(name) to service \(service.spec.name)") }
        }
    }

    private func needsName(_ name: String?, _ service: ServicePlan, _ objects: StackObjects, isDeployer: Bool) -> Bool {
        if objects.lacksContainerName(service) { return true }
        guard let present = objects.service(named: service.spec.name) else { return false }
        let known = present.Spec.Labels?[ServiceSpec.containerNameLabel]
        // Before 0.8.0, only an alias had the label. A deployer's write could confine the tasks, which replaces them.
        return known != name && (known != nil || !isDeployer)
    }
}

extension StackObjects {
    /// A deployed service's aliases in a network; nil if it is not in that network.
    private func aliases(of service: Docker.Service, in network: String) -> [String]? {
        service.Spec.TaskTemplate?.Networks?.first { networkName($0.Target ?? "") == network }.map { $0.Aliases ?? [] }
    }

    /// Whether the service is deployed in the network, and its `container_name` is new there.
    private func lacksContainerName(_ service: ServicePlan, in use: NetworkUse) -> Bool {
        guard use.hasContainerName, let name = use.aliases.last,
            let existing = services.first(where: { $0.Spec.Name == service.spec.name })
        else { return false }
        return aliases(of: existing, in: use.network)?.contains(name) == false
    }

    fileprivate func lacksContainerName(_ service: ServicePlan) -> Bool {
        service.networks.contains { lacksContainerName(service, in: $0) }
    }

    fileprivate func hasAlias(_ name: String, _ service: ServicePlan, in network: String) -> Bool {
        services.contains { $0.Spec.Name == service.spec.name && aliases(of: $0, in: network)?.contains(name) == true }
    }

    /// Why the service cannot get its `container_name` in the network; nil if it can.
    fileprivate func obstacle(
        to name: String, of service: ServicePlan, in use: NetworkUse, _ plan: StackPlan, among others: [Docker.Service]
    ) -> String? {
        let isAdded = lacksContainerName(service, in: use)
        // A stack's tasks prefer its own names, so running ones would lose a service in any of their networks.
        let networks = isAdded ? plan.networks.map(\.name) : [use.network]
        let neighbours = others.filter { aliases(of: $0, in: use.network) != nil }
        let holder = others.first { other in
            // A neighbour would lose the name in any of its networks, unless it is an alias in its own stack.
            let stack = other.Spec.Labels?[ClusterTask.stackLabel]
            let places = (other.Spec.TaskTemplate?.Networks ?? []).filter { place in
                (other.ownNames + (place.Aliases ?? [])).contains { $0.lowercased() == name.lowercased() }
            }
            return places.contains { place in
                if networks.contains(where: { $0 == networkName(place.Target ?? "") }) { return true }
                let isAlias = (place.Aliases ?? []).contains { $0.lowercased() == name.lowercased() }
                return neighbours.contains { client in
                    (stack == nil || !isAlias || client.Spec.Labels?[ClusterTask.stackLabel] != stack)
                        && (client.Spec.TaskTemplate?.Networks ?? []).contains { $0.Target == place.Target }
                }
            }
        }
        if let holder { return "the service \(holder.Spec.Name ?? holder.ID) has that name" }
        guard isAdded, name.contains(".") else { return nil }
        return "running tasks may know that name from the internet; "
            + "to have the name now, write it under the network's aliases"
    }
}

extension Docker.Service {
    /// The names that it has in all of its networks.
    fileprivate var ownNames: [String] {
        var spec = ServiceSpec(name: Spec.Name ?? "", task: TaskSpec(container: ContainerSpec(image: "")))
        spec.labels = Spec.Labels ?? [:]
        spec.mode = .replicated(Spec.Mode?.Replicated?.Replicas ?? 1)
        spec.task.container.hostname = Spec.TaskTemplate?.ContainerSpec?.Hostname ?? ""
        return [spec.name] + spec.replicaHostnames
    }
}
