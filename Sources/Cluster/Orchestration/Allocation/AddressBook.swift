import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Tracks the addresses in use in each network.
struct AddressBook {
    private struct Pool {
        let name: String
        let subnet: IPv4Network
        /// The range for dynamic allocation: the subnet or a part of it.
        let source: IPv4Network
        /// The addresses of stored tasks. They are shared with ``TaskHoldings``, and never changed here.
        let ofTasks: [UInt32: TaskHoldings.Holders]
        /// All other addresses in use.
        private var others: Set<UInt32> = []
        /// The addresses of sticky slots. While a slot has no task, others get its address only if no other is free.
        var ofSlots: Set<UInt32> = []
        /// The used addresses that are virtual IPs.
        var virtual: Set<UInt32> = []
        var virtualIPs: Int { virtual.count }
        /// The search continues after the last allocated address and wraps around, so that a freed address is not
        /// reused while others are available.
        var next: UInt32
        /// Nil outside of ``AllocationLoop``.
        var memory: AddressMemory?
        /// The addresses that this book has allocated.
        var given: Set<UInt32> = []
        /// The free addresses in the order of the search, once it has found no forgotten one among them.
        private var remembered: [UInt32]?

        /// - Parameter taken: addresses that belong to neither a task nor a service.
        init(_ network: Network, _ subnet: IPv4Network, taken: [IPv4Address], _ tasks: TaskHoldings, next: UInt32?) {
            (name, self.subnet, source) = (network.spec.name, subnet, network.spec.range ?? subnet)
            ofTasks = tasks.addresses[network.id] ?? [:]
            self.next = next ?? source.address.value
            others.reserveCapacity(taken.count)
            for address in taken + network.spec.reserved.values { insert(address.value) }
        }

        var used: [UInt32] { Array(ofTasks.keys) + others }
        var usedCount: Int { ofTasks.count + others.count }

        func isUsed(_ address: UInt32) -> Bool { others.contains(address) || ofTasks[address] != nil }

        /// Returns false if the address was in use already.
        @discardableResult
        mutating func insert(_ address: UInt32) -> Bool { ofTasks[address] == nil && others.insert(address).inserted }

        mutating func give(_ address: UInt32) {
            insert(address)
            given.insert(address)
        }

        mutating func remove(_ address: UInt32) {
            others.remove(address)
            given.remove(address)
            remembered = nil
        }

        var hosts: ClosedRange<UInt32> { subnet.address.value + 1...subnet.broadcast.value - 1 }
        var range: ClosedRange<UInt32> { (source.address.value...source.broadcast.value).clamped(to: hosts) }

        func isFull(_ range: ClosedRange<UInt32>) -> Bool { usedCount >= range.count && free(in: range) == 0 }

        func free(in range: ClosedRange<UInt32>) -> Int {
            // Count one by one only if allocation is restricted to a part of the subnet.
            range.count - (source == subnet ? usedCount : used.count(where: range.contains))
        }

        private func following(_ address: UInt32) -> UInt32 {
            address == range.upperBound ? range.lowerBound : address + 1
        }

        /// Moves the search to the next spare address; false if there is none.
        mutating func seekSpare() -> Bool {
            if remembered != nil || isFull(range) { return false }
            if !range.contains(next) { next = range.lowerBound }
            var free: [UInt32] = []
            for _ in range {
                if isSpare(next) { return true }
                if !isUsed(next) { free.append(next) }
                next = following(next)
            }
            remembered = free
            return false
        }

        /// Allocates the next spare address, or else any free one; nil if all are in use.
        mutating func take(for service: ServiceID?) -> UInt32? {
            guard let address = seekSpare() ? next : lastResort(for: service) else { return nil }
            give(address)
            next = following(address)
            passVirtualIPs()
            return address
        }

        private func lastResort(for service: ServiceID?) -> UInt32? {
            let free = (remembered ?? []).filter { !isUsed($0) }
            return memory?.fallback(among: free.filter { !ofSlots.contains($0) }, for: service) ?? free.first
        }

        /// Moves the search beyond a pair that was allocated ahead of it. Clients may remember those addresses, so they
        /// must not be the first to be reused.
        mutating func passVirtualIPs() {
            while virtual.contains(next) { next += 1 }
        }

        /// Whether the address is free, and neither a slot nor a node has a claim to it.
        func isSpare(_ address: UInt32) -> Bool {
            range.contains(address) && !isUsed(address) && !ofSlots.contains(address)
                && memory?.isForgotten(address) != false
        }
    }

    private struct Place: Hashable {
        var network: NetworkID
        var address: UInt32
    }

    private var pools: [NetworkID: Pool] = [:]
    /// Services' static addresses, and whether each is currently free.
    private var ownPlaces: [Place: Bool] = [:]
    /// Networks that contain a non-terminal task or a plain container.
    private var inUse: Set<NetworkID> = []

    /// - Parameters:
    ///   - cursors: where the search in each network begins.
    ///   - expected: a network without an allocation, treated as if it had its requested subnet.
    ///   - holdings: those of this state; nil to scan all tasks.
    init(
        _ tables: ClusterTables, cursors: [NetworkID: UInt32], expecting expected: Network? = nil,
        holdings: TaskHoldings? = nil
    ) {
        let holdings = holdings ?? TaskHoldings(tables)
        inUse = Set(holdings.addresses.keys)
        if let expected, let subnet = expected.spec.subnet, subnet.prefixLength <= 30 {
            let gateway = NetworkAllocator.gateway(of: expected.spec, in: subnet)
            pools[expected.id] = Pool(expected, subnet, taken: [gateway], holdings, next: nil)
        }
        tables.networks.forEachUnordered { network in
            guard let allocation = network.allocation, allocation.subnet.prefixLength <= 30 else { return }
            pools[network.id] = Pool(
                network, allocation.subnet, taken: [allocation.gateway] + allocation.nodeAddresses.values, holdings,
                next: cursors[network.id])
        }
        tables.services.forEachUnordered { service in
            for virtual in service.virtualIPs where !isMutant("VIRTUAL_IP_GIVEN_TWICE") {
                pools[virtual.network]?.insert(virtual.address.value)
                pools[virtual.network]?.virtual.insert(virtual.address.value)
            }
        }
        tables.nodes.forEachUnordered { node in
            for attachment in node.attachments {
                guard let address = attachment.address else { continue }
                inUse.insert(attachment.network)
                pools[attachment.network]?.insert(address.value)
            }
        }
        tables.services.forEachUnordered { service in
            for attachment in service.spec.task.networks {
                guard let address = attachment.address?.value,
                    pools[attachment.network]?.hosts.contains(address) == true
                else { continue }
                let isFree = pools[attachment.network]?.insert(address) ?? false
                ownPlaces[Place(network: attachment.network, address: address)] = isFree
            }
        }
    }

    var cursors: [NetworkID: UInt32] { pools.mapValues(\.next) }

    func has(_ network: NetworkID) -> Bool { pools[network] != nil }

    func room(in network: NetworkID) -> (free: Int, size: Int)? {
        pools[network].map { ($0.free(in: $0.range), $0.range.count) }
    }

    func used(in network: NetworkID) -> [UInt32] { pools[network]?.used ?? [] }

    func isInUse(_ network: NetworkID) -> Bool { inUse.contains(network) }

    /// - Parameter service: the service whose task gets the address.
    mutating func take(from network: NetworkID, for service: ServiceID? = nil) throws(Failure) -> IPv4Address {
        // Mutate the pool in place: a copy takes time proportional to the addresses in use.
        if let address = pools[network]?.take(for: service) { return IPv4Address(value: address) }
        guard let pool = pools[network] else {
            throw Failure(.failedPrecondition, "network \(network) has no subnet yet")
        }
        throw Failure(
            .resourceExhausted,
            "network \"\(pool.name)\" has no free address: all \(pool.range.count) of \(pool.source) are in use"
                + (pool.virtualIPs == 0
                    ? "" : ", \(pool.virtualIPs) as virtual IPs (services with endpoint mode dnsrr need none)")
                + "; remove tasks or use a network with a larger subnet")
    }

    /// Allocates one of a service's two virtual IPs, so that they differ only in the last bit if the network has such a
    /// pair nearby. Resolvers prefer the address with the longest prefix in common with their own (RFC 6724, rule 9),
    /// and so clients would disagree about the first of any other two.
    ///
    /// - Parameter first: the service's other virtual IP; nil if it has none yet.
    mutating func takeHalfOfPair(with first: IPv4Address?, from network: NetworkID) throws(Failure) -> IPv4Address {
        func half(in pool: Pool) -> UInt32? {
            if let first { return pool.isSpare(first.value ^ 1) ? first.value ^ 1 : nil }
            return (0..<OrchestrationLimits.addressesSearchedForPair).lazy.map { pool.next &+ $0 }
                .first { $0.isMultiple(of: 2) && pool.isSpare($0) && pool.isSpare($0 + 1) }
        }
        _ = pools[network]?.seekSpare()
        guard let address = pools[network].flatMap(half) else { return try take(from: network) }
        pools[network]?.give(address)
        pools[network]?.virtual.insert(address)
        pools[network]?.passVirtualIPs()
        return IPv4Address(value: address)
    }

    mutating func keep(_ addresses: [SlotAddress]) {
        for kept in addresses { pools[kept.network]?.ofSlots.insert(kept.address.value) }
    }

    /// The tasks that hold a slot's address, or did a moment ago; nil if something else than a task has it.
    func holders(of kept: SlotAddress) -> [TaskID]? {
        guard let pool = pools[kept.network], pool.hosts.contains(kept.address.value) else { return nil }
        return pool.ofTasks[kept.address.value]?.all ?? (pool.isUsed(kept.address.value) ? nil : [])
    }

    /// Gives a slot's address to its next task, whether or not earlier ones hold it.
    mutating func take(_ kept: SlotAddress) { pools[kept.network]?.give(kept.address.value) }

    /// Allocates a task's address, which may be its service's static address.
    mutating func take(for spec: NetworkAttachmentSpec, of service: ServiceID? = nil) throws(Failure) -> IPv4Address {
        guard let address = spec.address else { return try take(from: spec.network, for: service) }
        let place = Place(network: spec.network, address: address.value)
        guard let isFree = ownPlaces[place] else { return try take(address, from: spec.network) }
        guard isFree else { throw inUse(address, of: spec.network) }
        ownPlaces[place] = false
        pools[spec.network]?.give(address.value)
        return address
    }

    private func inUse(_ address: IPv4Address, of network: NetworkID) -> Failure {
        Failure(
            .alreadyExists, "Address already in use: \(address) in network \(pools[network]?.name ?? "\(network)")")
    }

    /// - Parameter asked: the required address; nil for any.
    mutating func take(_ asked: IPv4Address?, from network: NetworkID) throws(Failure) -> IPv4Address {
        guard let address = asked else { return try take(from: network) }
        guard let pool = pools[network] else {
            throw Failure(.failedPrecondition, "network \(network) has no subnet yet")
        }
        guard pool.hosts.contains(address.value) else {
            throw Failure(
                .invalidArgument,
                "no configured subnet contains IP address \(address): network \(pool.name) has \(pool.subnet)")
        }
        guard pools[network]?.insert(address.value) == true else { throw inUse(address, of: network) }
        pools[network]?.give(address.value)
        return address
    }

    /// Releases an address of a task whose allocation failed in another of its networks.
    mutating func giveBack(_ attachment: NetworkAttachment) {
        let place = Place(network: attachment.network, address: attachment.address.value)
        if ownPlaces[place] == nil {
            release(attachment.address, of: attachment.network)
        } else {
            ownPlaces[place] = true
        }
    }

    mutating func release(_ address: IPv4Address, of network: NetworkID) {
        pools[network]?.remove(address.value)
    }
}

extension AddressBook {
    /// Has the book avoid the addresses that nodes may know. A network without a memory gets one.
    ///
    /// - Parameter ended: the ended tasks of each network, oldest first.
    mutating func recall(
        _ memories: [NetworkID: AddressMemory], ended: [NetworkID: [ClusterTask]], _ tables: ClusterTables
    ) {
        tables.networks.forEachUnordered { network in
            guard let pool = pools[network.id] else { return }
            let isOccupied = inUse.contains(network.id) || pool.virtualIPs > 0
            pools[network.id]?.memory =
                memories[network.id]
                ?? AddressMemory(of: network, used: pool.used, isOccupied: isOccupied, ended: ended[network.id] ?? [])
        }
    }

    /// The memories with this book's allocations. Opens a request to the nodes if a network needs one.
    func memories(_ survey: inout ViewSurvey, _ tables: ClusterTables) -> [NetworkID: AddressMemory] {
        var isRequested = false
        let memories = pools.compactMapValues { pool -> AddressMemory? in
            guard var memory = pool.memory else { return nil }
            if !pool.given.isEmpty { memory.noteAllocation(of: pool.given, next: pool.next, in: pool.range) }
            if !survey.isOpen, memory.needsRequest(usedCount: pool.usedCount, in: pool.range, tables) {
                isRequested = memory.onRequest(used: pool.used + pool.ofSlots) || isRequested
            }
            return memory
        }
        if isRequested { survey.open() }
        return memories
    }

    /// Called after every run of the loop. Checks only if invariants are checked.
    func assertSound() {
        invariant(contradiction == nil, "the addresses in use contradict each other: \(contradiction ?? "")")
    }

    /// Describes an inconsistency in the pools; nil if there is none.
    var contradiction: String? {
        for pool in pools.values {
            if let stranger = pool.used.first(where: { !pool.subnet.contains(IPv4Address(value: $0)) }) {
                return "\(IPv4Address(value: stranger)) is in use in network \(pool.name), which has \(pool.subnet)"
            }
            if pool.virtualIPs > pool.usedCount {
                return "\(pool.virtualIPs) virtual IPs among \(pool.usedCount) addresses of network \(pool.name)"
            }
        }
        for place in ownPlaces.keys where pools[place.network]?.isUsed(place.address) != true {
            return
                "\(IPv4Address(value: place.address)) in network \(place.network) is a service's own, and free for others"
        }
        return nil
    }
}
