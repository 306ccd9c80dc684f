import ClusterModel
import Primitives

extension Field {
    /// A service's `network_mode`, if that makes it a ``Sidecar``.
    var sidecarMode: Field? {
        guard let mode = written("network_mode"), mode.element.text?.isOfAnother == true else { return nil }
        return written("networks") == nil ? mode : nil
    }
}

extension ServiceReader {
    /// Refuses the settings that only the owner of a network can have, as Docker does.
    mutating func checkSidecar() throws(ComposeError) {
        guard let mode = service.sidecarMode?.element.text else { return }
        let container = spec.task.container
        let settings = [
            ("ports", !spec.ports.isEmpty), ("x-http", service["x-http"]?.element.text != "false"),
            ("extra_hosts", !container.hosts.isEmpty),
        ]
        let resolver = ["dns", "dns_search", "dns_opt"].map { ($0, container.dns != DNSConfig()) }
        for (key, isSet) in settings + resolver where isSet {
            guard let field = service.written(key) else { continue }
            throw field.error("cannot be combined with network_mode \(mode): move it to that service")
        }
        if let field = service.written("hostname"), !container.hostname.isEmpty {
            ignore(field, because: "the service has the host name of \(mode)")
            spec.task.container.hostname = ""
        }
    }
}

extension StackReader {
    /// Gives each sidecar its owner, and each owner what its sidecars ask of their node and their namespace.
    mutating func resolveSidecars(in services: inout [ServicePlan], _ root: Field) throws(ComposeError) {
        guard let section = root["services"] else { return }
        var pairs: [(sidecar: Int, owner: Int)] = []
        for field in try section.members() {
            guard let mode = field.sidecarMode, let index = services.firstIndex(where: { $0.key == field.key })
            else { continue }
            try diagnostics.budget.checkTime(at: mode.place)
            do throws(ComposeError) {
                let owner = try owner(namedBy: mode, services, section)
                try join(index, to: owner, mode, &services)
                pairs.append((index, owner))
            } catch { try miss(error) }
        }
        // A global sidecar would wait on the nodes that its owner avoids.
        for (sidecar, owner) in pairs where [.global, .globalJob].contains(services[sidecar].spec.mode.kind) {
            services[sidecar].addConstraints(of: services[owner])
        }
    }

    /// The position of the service that has the network, also if the mode names another sidecar of it.
    func owner(namedBy first: Field, _ services: [ServicePlan], _ section: Field) throws(ComposeError) -> Int {
        var mode = first
        var seen: Set<Int> = []
        while true {
            let text = try mode.text()
            let name = String(text.drop { $0 != ":" }.dropFirst())
            let named =
                text.hasPrefix("container:")
                ? try section.members().first { $0["container_name"]?.element.text == name }?.key : nil
            guard let index = services.firstIndex(where: { $0.key == named ?? name }) else {
                throw mode.error(
                    project.disabled.contains(name)
                        ? "\(text) names a service that its profile leaves out: choose that profile with --profile"
                        : "\(text) names no service of the files, and a service can only use the network of its own "
                            + "stack: deploy both together, and write service:NAME")
            }
            guard let next = section[services[index].key]?.sidecarMode else { return index }
            guard seen.insert(index).inserted else {
                throw first.error("is circular: one of the services needs a network of its own")
            }
            mode = next
        }
    }

    private mutating func join(_ index: Int, to position: Int, _ mode: Field, _ services: inout [ServicePlan])
        throws(ComposeError)
    {
        var (sidecar, owner) = (services[index], services[position])
        if case .replicated(let own) = sidecar.spec.mode, case .replicated(let count) = owner.spec.mode, own != count {
            let text = "pairs \(own) replicas with \(count) of \(owner.key): give both the same number"
            if own > count { throw mode.error(text) }
            if own > 0 { diagnostics.warn("\(mode.path) \(text)", at: mode.place, cause: .hint) }
        }
        for (name, value) in sidecar.spec.task.container.sysctls.sorted(by: <) where name.hasPrefix("net.") {
            guard owner.spec.task.container.sysctls.updateValue(value, forKey: name) ?? value == value else {
                throw mode.error("shares the sysctl \(name) with \(owner.key), which has another value for it")
            }
            sidecar.spec.task.container.sysctls[name] = nil
        }
        owner.addConstraints(of: sidecar)
        sidecar.spec.task.container.labels[Sidecar.ownerLabel] = owner.spec.name
        if let stated = sidecar.dependencies.first(where: { $0.service == owner.key }) {
            if stated.condition == .healthy { sidecar.spec.task.container.labels[Sidecar.healthLabel] = "true" }
        } else {
            sidecar.dependencies.append(ServiceDependency(service: owner.key, place: mode.place))
            sidecar.dependencies.sort { $0.service < $1.service }
        }
        let later = Self.dependents(of: sidecar.key, in: services)
        for dependency in owner.dependencies where later.contains(dependency.service) {
            diagnostics.warn(
                "services.\(owner.key).depends_on \(dependency.service) is ignored: \(sidecar.key) uses the network of "
                    + "\(owner.key), which therefore starts first", at: dependency.place)
        }
        owner.dependencies.removeAll { later.contains($0.service) }
        (services[index], services[position]) = (sidecar, owner)
    }

    /// A service and all that depend on it, also indirectly.
    private static func dependents(of key: String, in services: [ServicePlan]) -> Set<String> {
        var direct: [String: [String]] = [:]
        for service in services {
            for dependency in service.dependencies { direct[dependency.service, default: []].append(service.key) }
        }
        var (found, open): (Set<String>, [String]) = ([key], [key])
        while let next = open.popLast() { open += (direct[next] ?? []).filter { found.insert($0).inserted } }
        return found
    }
}

extension ServicePlan {
    fileprivate mutating func addConstraints(of other: ServicePlan) {
        let own = spec.task.placement.constraints
        spec.task.placement.constraints += other.spec.task.placement.constraints.filter { !own.contains($0) }
    }
}
