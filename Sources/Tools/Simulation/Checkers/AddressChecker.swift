import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// Checks that a service gets no address to which a node's machine still forwards for another service.
///
/// A network is exempt while its record has all free addresses, since the leader cannot tell which of them is harmless.
enum AddressChecker {
    /// A machine's view: the name of the service at each address.
    typealias View = [NetworkID: [IPv4Address: String]]

    static func check(
        _ change: StateChange, _ tables: ClusterTables, views: [(hostname: String, view: View)],
        _ coverage: CoverageCounter
    ) throws(Violation) {
        let service: String
        let given: [VirtualIP]
        switch (change.before, change.after) {
        case (.task(let before), .task(let after)) where before.networks.isEmpty:
            service = after.serviceName
            given = after.networks.map { VirtualIP(network: $0.network, address: $0.address) }
        case (.service(let before), .service(let after)):
            service = after.spec.name
            given = after.virtualIPs.filter { !before.virtualIPs.contains($0) }
        default: return
        }
        for place in given {
            for (hostname, view) in views {
                guard let known = view[place.network] else { continue }
                coverage.note(.addressComparedWithView)
                guard let other = known[place.address], other != service, hasSpareAddress(place.network, tables) else {
                    continue
                }
                throw .safety("\(service) gets address \(place.address), and \(hostname) forwards to it for \(other)")
            }
        }
    }

    private static func hasSpareAddress(_ id: NetworkID, _ tables: ClusterTables) -> Bool {
        guard let network = tables.networks[id], let subnet = network.allocation?.subnet else { return false }
        let slots = tables.services.sorted.flatMap(\.slotAddresses).filter { $0.network == id }
        let used = Set((tables.addressesInUse(in: id) + slots.map(\.address)).map(\.value))
        return (subnet.address.value + 1..<subnet.broadcast.value).contains { address in
            // An address is in a range if an odd number of bounds precede it.
            !used.contains(address)
                && network.knownAddresses.allSatisfy { $0.bounds.count { $0 <= address }.isMultiple(of: 2) }
        }
    }
}

extension Simulation {
    /// A restored cluster is exempt: its nodes know addresses that were given out after the backup.
    /// So is a cluster with one node. A real one's only node is its leader, but simulated managers need not be nodes.
    /// A run that begins with the last release's format cannot record the addresses for a new leader.
    func checkAddresses(_ changes: [StateChange], _ tables: ClusterTables) throws(Violation) {
        guard waits.restoredAt == nil, !options.isUpgrade, tables.nodes.count > 1 else { return }
        let views = agents.filter { tables.nodes[$0.id] != nil }.map { ($0.description.hostname, $0.view) }
        for change in changes { try AddressChecker.check(change, tables, views: views, coverage) }
    }
}
