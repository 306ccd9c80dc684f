public import ClusterModel
import ClusterState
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

    /// In a network of others, an alias or host name would answer their lookups: those of their services, or of the
    /// internet. Only the service's own names are free.
    func checkNames(inSharedNetworksOf spec: ServiceSpec, _ findings: inout Findings) {
        for attachment in spec.task.networks {
            guard let network = tables.networks[attachment.network], !owns(network) else { continue }
            let stacks = otherStacks.map { $0.lowercased() + "_" }
            let taken = names(ofOwnerOf: network)
            func isFree(_ name: String) -> Bool {
                !taken.contains(name) && !stacks.contains { name.hasPrefix($0) && !prefix.lowercased().hasPrefix($0) }
            }
            func refuse(_ name: String) {
                findings.need(.alias, name, "the name \(name) would answer others in the network \(network.spec.name)")
            }
            for alias in attachment.aliases {
                let name = alias.lowercased()
                let isOwn = prefix + alias == spec.name || alias.hasPrefix(prefix)
                if !isOwn || name.contains(".") || !isFree(name) { refuse(alias) }
            }
            let hostname = TaskText(spec.taskWithLabels.value.container.hostname, of: spec)
            let name = hostname.samples.0.lowercased()
            let isOwn = hostname.start.hasPrefix(spec.name + ".") || hostname.start == "tasks." + spec.name
            if !isOwn, name.contains(".") || !isFree(name) { refuse(hostname.pattern) }
        }
    }

    /// The names, in lower case, of the services that belong with the network: those of its stack, or of none.
    private func names(ofOwnerOf network: Network) -> Set<String> {
        var names: Set<String> = []
        tables.services.forEachUnordered { service in
            guard service.spec.stack == nil || service.spec.stack == network.spec.labels[ClusterTask.stackLabel],
                let attachment = service.spec.task.networks.first(where: { $0.network == network.id })
            else { return }
            names.formUnion(([service.spec.name] + attachment.aliases).map { $0.lowercased() })
        }
        return names
    }
}
