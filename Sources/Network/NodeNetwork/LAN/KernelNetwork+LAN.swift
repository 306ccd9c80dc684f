import ClusterModel
import LinuxSystem
import Primitives

/// Macvlan interfaces on the host's LANs. They exist only in the containers' namespaces and, like other links, have the
/// task id as their alias.
extension KernelNetwork {
    private func links(of task: TaskID, in container: SharedDescriptor) throws -> Set<String> {
        let links = try thread.inside(container) {
            var netlink = try NetlinkSocket()
            return try netlink.links()
        }
        return Set(links.filter { $0.kind == "macvlan" && $0.alias == task.description }.map(\.name))
    }

    /// Creates a container's missing macvlan interfaces and removes obsolete ones. Called in the host's namespace.
    ///
    /// - Parameter former: the names of its previous interfaces. If one is missing, it was removed externally.
    func follow(
        _ wanted: [DesiredEndpoint], of task: TaskID, in container: SharedDescriptor, after former: Set<String>
    ) throws {
        let present = try links(of: task, in: container)
        let leftovers = present.subtracting(wanted.map(\.name))
        if !leftovers.isEmpty {
            try thread.inside(container) {
                var netlink = try NetlinkSocket()
                for name in leftovers.sorted() { try netlink.perform(.deleteLink(name)) }
            }
        }
        for endpoint in wanted where !present.contains(endpoint.name) {
            try join(endpoint, container)
            if former.contains(endpoint.name) { noteRepairs(of: [KernelNetwork.difference(missing: endpoint)]) }
        }
    }

    private func join(_ endpoint: DesiredEndpoint, _ container: SharedDescriptor) throws {
        let name = endpoint.segment.bridge
        var netlink = try NetlinkSocket()
        guard let parent = try VLANInterface.link(named: name, &netlink) else {
            throw Failure(
                .failedPrecondition, "this node has no interface \(name), which its macvlan network names as parent")
        }
        do throws(Errno) {
            try netlink.perform(
                .createMacvlan(
                    name: endpoint.name, parent: parent.index, mac: endpoint.mac,
                    namespace: container.descriptor.number))
        } catch {
            let reason =
                switch error {
                case .notSupported: "the kernel lacks macvlan"
                case .busy: "it is a bridge's port, or another program has all of it"
                default: "the kernel refuses"
                }
            throw Failure(.failedPrecondition, "no interface on the LAN of \(name): \(reason)", cause: error)
        }
        do {
            try thread.inside(container) {
                // Announce the address, because neighbours may have cached it from another node.
                try KernelSetting("/proc/sys/net/ipv4/conf/\(endpoint.name)/arp_notify", "1").apply()
                try KernelSetting(
                    "/proc/sys/net/ipv6/conf/\(endpoint.name)/ndisc_notify", "1", isOptional: true
                ).apply()
                try setUp(endpoint)
                var inner = try NetlinkSocket()
                try inner.perform(.changeLink(endpoint.name, alias: endpoint.task.description))
            }
        } catch {
            // Without its alias the interface would not be recognized, and would block the next attempt.
            try? thread.inside(container) {
                var inner = try NetlinkSocket()
                try inner.perform(.deleteLink(endpoint.name))
            }
            throw error
        }
    }

    /// Messages about a container's missing interfaces.
    func differences(_ wanted: [DesiredEndpoint], of task: TaskID, in container: SharedDescriptor) throws -> [String] {
        let present = try links(of: task, in: container)
        return wanted.filter { !present.contains($0.name) }.map(KernelNetwork.difference(missing:))
    }

    private static func difference(missing endpoint: DesiredEndpoint) -> String {
        "interface \(endpoint.name) of task \(endpoint.task) on the LAN of \(endpoint.segment.bridge) is missing"
    }
}
