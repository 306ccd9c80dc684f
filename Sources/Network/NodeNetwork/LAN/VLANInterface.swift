import LinuxSystem
import Primitives

/// A VLAN interface of the host: `eth0.50` has the tag 50 on eth0. As in Docker, it is created when a macvlan network
/// names it as its parent.
struct VLANInterface: Hashable {
    /// The alias that marks the interfaces created here. Others are left alone.
    private static let mark = "swarm"
    /// 0 and 4095 are reserved (IEEE 802.1Q).
    private static let ids: ClosedRange<UInt16> = 1...4_094

    var parent: String
    var id: UInt16

    /// Returns nil if the name is not that of a VLAN interface.
    init?(_ name: String) {
        guard let dot = name.lastIndex(of: "."), dot != name.startIndex,
            let id = UInt16(name[name.index(after: dot)...]),
            VLANInterface.ids.contains(id)
        else { return nil }
        (parent, self.id) = (String(name[..<dot]), id)
        // `eth0.050` and `eth0.+5` are ordinary interface names.
        if self.name != name { return nil }
    }

    var name: String { "\(parent).\(id)" }

    /// Finds an interface in the calling thread's namespace, creating it if it has a VLAN name. Returns nil if it does
    /// not exist.
    static func link(named name: String, _ netlink: inout NetlinkSocket) throws -> NetworkLink? {
        if let present = try netlink.link(named: name) { return present }
        return try VLANInterface(name)?.create(&netlink)
    }

    /// - Returns: nil if the parent does not exist.
    private func create(_ netlink: inout NetlinkSocket) throws -> NetworkLink? {
        guard let below = try netlink.link(named: parent) else { return nil }
        do throws(Errno) {
            try netlink.perform(.createVLAN(name: name, parent: below.index, id: id))
        } catch {
            let reason = error == .notSupported ? ": the kernel lacks VLANs (module 8021q)" : ""
            throw Failure(
                .failedPrecondition, "creating interface \(name) for its macvlan network\(reason)", cause: error)
        }
        do throws(Errno) {
            try netlink.perform(.changeLink(name, up: true, alias: VLANInterface.mark))
        } catch {
            // Without its alias the interface would never be removed.
            try? netlink.perform(.deleteLink(name))
            throw Failure(.failedPrecondition, "turning on interface \(name) for its macvlan network", cause: error)
        }
        return try netlink.link(named: name)
    }

    /// Removes the VLAN interfaces in the calling thread's namespace that were created here and are no longer needed.
    static func remove(besides needed: Set<String>) throws(Errno) {
        var netlink = try NetlinkSocket()
        let links = unneeded(try netlink.links(), needed)
        try netlink.perform(links.map { .deleteLink($0) }, allowed: .noDevice)
    }

    static func unneeded(_ links: [NetworkLink], _ needed: Set<String>) -> [String] {
        links.filter { link in
            // Keep the parent of a needed nested VLAN, which would be removed with it.
            link.kind == "vlan" && link.alias == mark
                && !needed.contains { $0 == link.name || $0.hasPrefix(link.name + ".") }
        }.map(\.name)
    }
}
