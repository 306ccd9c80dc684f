import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// The addresses of one network to which a node may still forward, so that no other service gets them.
///
/// An address is known from its allocation until all nodes have acknowledged a view without it. An absent node
/// acknowledges nothing, but it also learns nothing. So it only holds the addresses that were known when it left, and the
/// others circulate as usual.
///
/// `Network.knownAddresses` is a superset, from which a new leader continues. It is written only when the known
/// addresses grow, and they grow a block at a time.
struct AddressMemory: Sendable {
    private struct Hold: Sendable {
        var addresses: RangeSet<UInt32>
        var nodes: [NodeID: Timestamp]
    }

    /// The addresses that a node may know, unless it has a hold.
    private var known: RangeSet<UInt32> = RangeSet()
    /// The part of `known` that was stored in advance, and has not been allocated.
    private var unused: RangeSet<UInt32> = RangeSet()
    /// The part of `known` that was free when the open request of ``ViewSurvey`` was made.
    private var retiring: RangeSet<UInt32> = RangeSet()
    private var holds: [Hold] = []
    /// For a free address, the service whose task had it last.
    private var formerOwners: [UInt32: ServiceID] = [:]
    private var hasGrown: Bool = false

    /// - Parameters:
    ///   - used: the addresses in use.
    ///   - isOccupied: whether a task, a container or a service has one of them.
    ///   - ended: the network's ended tasks, oldest first. They stand in for a record that is not written yet.
    init(of network: Network, used: [UInt32], isOccupied: Bool, ended: [ClusterTask]) {
        for record in network.knownAddresses where !isMutant("KNOWN_ADDRESSES_FORGOTTEN") {
            if record.absentNodes.isEmpty {
                known = record.addresses
            } else {
                holds.append(Hold(addresses: record.addresses, nodes: record.absentNodes))
            }
        }
        for task in ended { noteEnd(of: task, in: network.id) }
        let former = network.knownAddresses.isEmpty ? Array(formerOwners.keys) : []
        known.formUnion(RangeSet(addresses: used + former))
        for address in used { formerOwners[address] = nil }
        hasGrown = isOccupied || !former.isEmpty
    }

    // MARK: Choice of an address

    /// Whether no node can take a free address for a task or a service that had it before.
    func isForgotten(_ address: UInt32) -> Bool {
        unused.contains(address) || !known.contains(address) && !isHeld(address)
    }

    /// The least harmful of some free addresses, none of which is forgotten: the service's own, or else one that only
    /// connected nodes know, since they drop it in a moment.
    func fallback(among free: [UInt32], for service: ServiceID?) -> UInt32? {
        free.first { service != nil && formerOwners[$0] == service } ?? free.first { !isHeld($0) } ?? free.first
    }

    private func isHeld(_ address: UInt32) -> Bool { holds.contains { $0.addresses.contains(address) } }

    // MARK: Events

    mutating func noteEnd(of task: ClusterTask, in network: NetworkID) {
        for attachment in task.networks where attachment.network == network {
            formerOwners[attachment.address.value] = task.serviceID
        }
    }

    /// Records the allocations of one run.
    ///
    /// - Parameters:
    ///   - next: where the search for a free address continues.
    ///   - range: the range for dynamic allocation.
    mutating func noteAllocation(of addresses: Set<UInt32>, next: UInt32, in range: ClosedRange<UInt32>) {
        let given = RangeSet(addresses: Array(addresses))
        for address in addresses { formerOwners[address] = nil }
        unused.subtract(given)
        retiring.subtract(given)
        if given.isSubset(of: known) { return }
        known.formUnion(given)
        let start = range.contains(next) ? next : range.lowerBound
        let length = min(blockSize(in: range), Int(range.upperBound - start) + 1)
        var block = RangeSet(start..<start + UInt32(length)).subtracting(known)
        for hold in holds { block.subtract(hold.addresses) }
        unused.formUnion(block)
        known.formUnion(block)
        hasGrown = true
    }

    /// Addresses per write, and per request to the nodes. Shrinks as they run out, because a new leader cannot tell the
    /// unused part of a block from addresses that nodes know.
    private func blockSize(in range: ClosedRange<UInt32>) -> Int {
        let forgotten = range.count - holds.reduce(known) { $0.union($1.addresses) }.addressCount
        return min(max(1, forgotten / OrchestrationLimits.addressBlockDivisor), OrchestrationLimits.addressesPerBlock)
    }

    /// Whether an acknowledgement by all nodes would free a block of addresses, or end a hold.
    func needsRequest(usedCount: Int, in range: ClosedRange<UInt32>, _ tables: ClusterTables) -> Bool {
        let freed = known.addressCount - unused.addressCount - usedCount
        if freed > 0, freed >= blockSize(in: range) { return true }
        return holds.contains { hold in
            hold.nodes.keys.contains { tables.nodes[$0]?.status.state ?? .ready == .ready }
        }
    }

    /// - Returns: whether the request can change anything.
    mutating func onRequest(used: [UInt32]) -> Bool {
        retiring = known.subtracting(unused).subtracting(RangeSet(addresses: used))
        return !retiring.isEmpty || !holds.isEmpty
    }

    /// Forgets the retiring addresses, except for the nodes that have not acknowledged the request.
    mutating func onRequestClosed(absent: [NodeID: Timestamp]) {
        for index in holds.indices { holds[index].nodes = holds[index].nodes.filter { absent[$0.key] != nil } }
        holds.removeAll { $0.nodes.isEmpty }
        if retiring.isEmpty { return }
        // A node whose status has changed since its hold may have been back, and have learnt other addresses.
        let unheld = absent.filter { node, since in !holds.contains { $0.nodes[node] == since } }
        if !unheld.isEmpty, !isMutant("ABSENT_NODE_HOLDS_NOTHING") {
            var hold = Hold(addresses: known.subtracting(unused), nodes: unheld)
            if holds.count == OrchestrationLimits.addressHolds, let last = holds.popLast() {
                hold.addresses.formUnion(last.addresses)
                hold.nodes.merge(last.nodes) { new, _ in new }
            }
            holds.append(hold)
        }
        known.subtract(retiring)
        retiring = RangeSet()
        formerOwners = formerOwners.filter { !isForgotten($0.key) }
    }

    // MARK: The stored record

    /// The network with a new record; nil if its record covers all known addresses.
    mutating func update(of network: Network) -> Network? {
        guard hasGrown else { return nil }
        if let stored = network.knownAddresses.first, known.isSubset(of: stored.addresses) {
            hasGrown = false
            return nil
        }
        var network = network
        network.knownAddresses =
            [KnownAddresses(known, of: [:])] + holds.map { KnownAddresses($0.addresses, of: $0.nodes) }
        return network
    }
}

extension KnownAddresses {
    fileprivate init(_ addresses: RangeSet<UInt32>, of absentNodes: [NodeID: Timestamp]) {
        self.init(bounds: addresses.ranges.flatMap { [$0.lowerBound, $0.upperBound] }, absentNodes: absentNodes)
    }

    fileprivate var addresses: RangeSet<UInt32> {
        let starts = stride(from: 0, to: bounds.count - 1, by: 2).filter { bounds[$0] < bounds[$0 + 1] }
        return RangeSet(starts.map { bounds[$0]..<bounds[$0 + 1] })
    }
}

extension RangeSet<UInt32> {
    fileprivate init(addresses: [UInt32]) {
        self.init()
        for address in addresses.sorted() where address < .max { insert(contentsOf: address..<address + 1) }
    }

    fileprivate var addressCount: Int { ranges.reduce(0) { $0 + $1.count } }
}
