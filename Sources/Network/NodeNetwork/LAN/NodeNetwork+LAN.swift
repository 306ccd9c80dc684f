import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives

/// Macvlan networks. The managers allocate their addresses, and each node configures the parent interface.
extension NodeNetwork {
    /// - Throws: ``Failure`` if this node lacks a matching configuration for one of the container's networks.
    func checkLANs(of local: LocalTask) throws(Failure) {
        let wanted = clusterNetworks(of: local)
        for network in part?.view?.networks ?? [] where wanted.contains(network.id) {
            guard let name = network.spec.configuration, let subnet = network.allocation?.subnet else { continue }
            guard let lan = lans[name] else {
                throw Failure(
                    .failedPrecondition,
                    "\(local.title): the macvlan network \(network.spec.name) needs a config-only network \(name) on this node, "
                        + "which names an interface: `docker network create --config-only --subnet \(subnet) -o parent=eth0 \(name)`"
                )
            }
            let ipv6 = network.dualSubnet?.ipv6
            if lan.subnet != nil, let ipv6, lan.ipv6Subnet != ipv6 {
                throw Failure(
                    .failedPrecondition,
                    "\(local.title): the macvlan network \(network.spec.name) is in \(ipv6), too, and \(name) of this node says "
                        + "\(lan.ipv6Subnet?.description ?? "nothing of IPv6")")
            }
            guard lan.subnet ?? subnet == subnet else {
                throw Failure(
                    .failedPrecondition,
                    "\(local.title): the macvlan network \(network.spec.name) is in \(subnet), and \(name) of this node says "
                        + "\(lan.subnet ?? subnet): nodes on other LANs need networks of their own")
            }
        }
    }

    /// Whether any macvlan network is known. Usually none is, and then no container has to be inspected.
    private var hasMacvlans: Bool {
        locals.values.contains { $0.parent != nil } || part?.view?.networks.contains { !$0.spec.isOverlay } == true
    }

    private func lanEndpoints() -> [TaskID: [DesiredEndpoint]] {
        if !hasMacvlans { return [:] }
        return Dictionary(grouping: desired().state.lanEndpoints, by: \.task)
    }

    /// Reconciles a container's macvlan interfaces.
    func followLANs(of task: TaskID) async throws {
        guard hasMacvlans, let namespace = namespaces[task] else { return }
        let threads = try started()
        let (wanted, former) = (lanEndpoints()[task] ?? [], lanInterfaces[task] ?? [])
        try await threads.thread.run {
            try threads.kernel.open().follow(wanted, of: task, in: namespace, after: former)
        }
        // The container may have restarted in the meantime.
        if namespaces[task] === namespace { lanInterfaces[task] = Set(wanted.map(\.name)) }
    }

    /// Repairs all macvlan interfaces and removes unused VLANs. A failure affects only one container, and ``check()``
    /// reports it.
    func repairLANs() async {
        for task in lanEndpoints().keys.sorted() { try? await followLANs(of: task) }
        if let parents = neededParents, let threads {
            try? await threads.thread.run { try VLANInterface.remove(besides: parents) }
        }
    }

    /// The host interfaces that macvlan networks use as parents, or nil if not all of them are known.
    var neededParents: Set<String>? {
        guard isRestored else { return nil }
        // A running container may be on a LAN whose cluster or config-only network was removed. Its parent is unknown.
        let used = tasks.values.reduce(into: Set<NetworkID>()) { $0.formUnion(clusterNetworks(of: $1)) }
        let known = (part?.view?.networks ?? []).filter { used.contains($0.id) }
        let areNamed = known.compactMap(\.spec.configuration).allSatisfy { lans[$0] != nil }
        guard areNamed, known.count == used.count else { return nil }
        return Set(locals.values.compactMap(\.parent) + lans.values.map(\.parent))
    }

    func lanDifferences() async throws -> [String] {
        let threads = try started()
        var found: [String] = []
        for (task, wanted) in lanEndpoints().sorted(by: { $0.key < $1.key }) {
            guard let namespace = namespaces[task] else { continue }
            found += try await threads.thread.run {
                try threads.kernel.open().differences(wanted, of: task, in: namespace)
            }
        }
        return found
    }
}
