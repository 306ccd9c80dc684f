public import ClusterModel
public import ClusterState
import Primitives

extension Confinement {
    private static let plainNetworkOptions = [NetworkSpec.mtuOption, NetworkSpec.ipv6Option, "encrypted"]

    /// Checks a new network of the stack.
    public func refusals(of spec: NetworkSpec) -> [PolicyRefusal] {
        var findings = Findings("network \(spec.name)", policy)
        findings.check(spec)
        if spec.isIngress { findings.refuse("only administrators create the ingress network") }
        for option in spec.driverOptions.keys.sorted() where !Self.plainNetworkOptions.contains(option) {
            findings.need(
                .networkOptions, if: true,
                spec.isOverlay ? "it has the driver option \(option)" : "it puts containers on the nodes' own network")
        }
        if let subnet = spec.subnet {
            findings.need(
                .subnet, if: subnet.prefixLength < PolicyLimits.leastPrefixLength,
                "its subnet \(subnet) is larger than /\(PolicyLimits.leastPrefixLength)")
        }
        return refusals(ofName: spec.name, "network") + findings.refusals
    }

    private func owns(_ network: Network) -> Bool {
        network.spec.labels[ClusterTask.stackLabel] == stack && !network.spec.isIngress
    }

    func checkNetworks(of task: TaskSpec, _ findings: inout Findings) {
        findings.check(all: task.networks)
        if let name = task.networkOwner {
            let owner = tables.service(named: name).map { stored in planned.first { $0.name == name } ?? stored.spec }
            if !owns(name, labels: owner?.labels) {
                findings.refuse("it uses the network of the service \(name), which is not the stack's")
            } else if let owner, owner.task.networkOwner == nil {
                // A sidecar reaches its owner's networks, and what the owner offers on loopback.
                checkAccess(of: owner, &findings)
            }
        }
        for attachment in task.networks {
            switch PredefinedNetwork(attachment.network) {
            case .loopback: break
            case .bridge:
                findings.need(.network, PredefinedNetwork.bridge.rawValue, "other containers share the network bridge")
            case .host: findings.need(.network, PredefinedNetwork.host.rawValue, "it uses the node's own network")
            case nil:
                guard let network = tables.networks[attachment.network] else {
                    findings.refuse("the network \(attachment.network) does not exist")
                    continue
                }
                if owns(network) { continue }
                findings.need(.network, network.spec.name, "the network \(network.spec.name) is not the stack's")
            }
        }
    }

    /// In a network with others, an alias or host name would answer their lookups: those of their services, or of the
    /// internet. In another stack's network only the service's own names are free.
    func checkNames(inSharedNetworksOf spec: ServiceSpec, _ findings: inout Findings) {
        for attachment in spec.task.networks {
            guard let network = tables.networks[attachment.network] else { continue }
            let others = names(ofOthersIn: network)
            guard others != nil || !owns(network) else { continue }
            for name in unfreeNames(of: spec, in: network, taken: others ?? []) {
                findings.refuse(
                    "the name \(name) would answer others in the network \(network.spec.name)",
                    lift: Allowance(.alias, name))
            }
        }
    }

    /// Warns a service that joins networks of the names that deployers chose there while they were alone.
    ///
    /// - Parameter former: the stored spec; nil for a new service.
    public static func warnings(ofJoining spec: ServiceSpec, former: ServiceSpec?, in tables: ClusterTables) -> [String]
    {
        let known = former?.task.networks.map(\.network) ?? []
        return spec.task.networks.filter { !known.contains($0.network) }.flatMap { attachment -> [String] in
            guard let network = tables.networks[attachment.network],
                let owner = network.spec.labels[ClusterTask.stackLabel], owner != spec.stack
            else { return [] }
            let hosts = tables.services(ofStack: owner).map(\.spec).filter(\.task.isConfined)
            if hosts.isEmpty { return [] }
            let confinement = Confinement(of: owner, in: tables)
            let joining = ([spec.name] + (spec.stack == nil ? attachment.aliases : [])).map { $0.lowercased() }
            let taken = (confinement.names(ofOthersIn: network) ?? []).union(joining)
            return hosts.flatMap { host in
                confinement.unfreeNames(of: host, in: network, taken: taken).map {
                    "in the network \(network.spec.name), the confined service \(host.name) answers to the name \($0)"
                }
            }
        }
    }

    /// Warns both sides if one stack's alias hides the host name of a replica in the network of another.
    public static func warnings(ofHiddenReplicasNear spec: ServiceSpec, in tables: ClusterTables) -> [String] {
        spec.task.networks.compactMap { tables.networks[$0.network] }.flatMap { network -> [String] in
            let owners = [nil, network.spec.labels[ClusterTask.stackLabel]]
            let own = owners.contains(spec.stack) ? spec.numberedHostnames : []
            if own.isEmpty, owners.contains(spec.stack) { return [] }
            var texts: [String] = []
            tables.services.forEachUnordered { service in
                let (host, guest) = own.isEmpty ? (service.spec, spec) : (spec, service.spec)
                guard owners.contains(host.stack), host.stack != guest.stack, host.memberGroup == nil,
                    host.task.networks.contains(where: { $0.network == network.id })
                else { return }
                let replicas = own.isEmpty ? host.numberedHostnames : own
                texts += guest.aliases(in: network.id).filter(replicas.contains).map {
                    "in the network \(network.spec.name), the name \($0) leads to the service \(guest.name), and not to "
                        + "the replica of \(host.name) with that host name: rename one of them"
                }
            }
            return texts.sorted()
        }
    }

    /// The service's aliases and host name in the network that need an exception which the stack lacks.
    private func unfreeNames(of spec: ServiceSpec, in network: Network, taken: Set<String>) -> [String] {
        let attachments = spec.task.networks.filter { $0.network == network.id }
        if attachments.isEmpty { return [] }
        let prefixes = otherStacks.map { $0.lowercased() + "_" }.filter { !prefix.lowercased().hasPrefix($0) }
        func isFree(_ text: TaskText) -> Bool {
            let name = text.lowercased
            return !name.samples.0.utf8.contains(UInt8(ascii: ".")) && !prefixes.contains(where: name.mayBegin(with:))
                && !taken.contains { name.mayEqual(TaskText(exactly: $0)) }
        }
        // An alias wins over a host name even in that name's own stack, whose replicas call each other by theirs.
        // A service keeps an alias that it has, because the refusal of its update would not give the name back.
        let replicas = Set(residents(of: network).flatMap(\.numberedHostnames))
            .subtracting(tables.service(named: spec.name)?.spec.aliases(in: network.id) ?? [])
        var found = attachments.flatMap(\.aliases).filter { alias in
            let isOwn = owns(network) || prefix + alias == spec.name || alias.hasPrefix(prefix)
            return !isOwn || !isFree(TaskText(exactly: alias)) || replicas.contains(alias.lowercased())
        }
        let template = spec.taskWithLabels.value.container.hostname
        let hostname = TaskText(template, of: spec)
        let isOwn =
            template.isEmpty || hostname.start.hasPrefix(spec.name + ".") || hostname.start == "tasks." + spec.name
        if !isOwn, !isFree(hostname), !policy.allows(.alias, hostname.pattern) {
            // The pattern of a lone placeholder would allow every name.
            found.append(hostname.isExact ? hostname.pattern : template)
        }
        return found.filter { !policy.allows(.alias, $0) }
    }

    /// The services in the network that belong to its owner or to no stack, except for those of this stack.
    private func residents(of network: Network) -> [ServiceSpec] {
        var found: [ServiceSpec] = []
        tables.services.forEachUnordered { service in
            guard service.spec.task.networks.contains(where: { $0.network == network.id }), service.spec.stack != stack
            else { return }
            if service.spec.stack == nil || service.spec.stack == network.spec.labels[ClusterTask.stackLabel] {
                found.append(service.spec)
            }
        }
        return found
    }

    /// The names, in lower case, that others rely on in the network; nil if the stack is alone there.
    ///
    /// The names of other guests are left out: their own stack finds its aliases and members first, and all others use
    /// full names. So are host names outside of a quorum, which are often only labels.
    private func names(ofOthersIn network: Network) -> Set<String>? {
        var names: [String] = []
        tables.services.forEachUnordered { service in
            guard service.spec.task.networks.contains(where: { $0.network == network.id }), service.spec.stack != stack
            else { return }
            names.append(service.spec.name)
        }
        for spec in residents(of: network) {
            names += spec.task.networks.filter { $0.network == network.id }.flatMap(\.aliases)
            if spec.memberGroup != nil { names += spec.replicaHostnames }
        }
        tables.nodes.forEachUnordered { node in
            for attachment in node.attachments where attachment.network == network.id { names += attachment.names }
        }
        return names.isEmpty ? nil : Set(names.map { $0.lowercased() })
    }
}

extension ServiceSpec {
    /// Empty if all replicas have the same host name.
    fileprivate var numberedHostnames: [String] {
        TaskText(task.container.hostname, of: self).isExact ? [] : replicaHostnames
    }

    /// In lower case.
    fileprivate func aliases(in network: NetworkID) -> [String] {
        task.networks.filter { $0.network == network }.flatMap(\.aliases).map { $0.lowercased() }
    }
}
