import ClusterModel
import Primitives
import Testing

@testable import Orchestration

@Suite struct AddressMemoryTests {
    private static let range: ClosedRange<UInt32> = 1...254
    private static let absent: [NodeID: Timestamp] = [NodeID(value: 2): .zero]
    private var network: Network = Network(id: NetworkID(value: 1), spec: NetworkSpec(name: "net"))
    private var memory: AddressMemory
    private var writes: Int = 0

    init() { memory = AddressMemory(of: network, used: [], isOccupied: false, ended: []) }

    private mutating func allocate(_ address: UInt32) {
        memory.noteAllocation(of: [address], next: address + 1, in: Self.range)
        guard let updated = memory.update(of: network) else { return }
        network = updated
        writes += 1
    }

    private mutating func ask(absent: [NodeID: Timestamp] = [:]) {
        _ = memory.onRequest(used: [])
        memory.onRequestClosed(absent: absent)
    }

    private mutating func changeLeader() { memory = AddressMemory(of: network, used: [], isOccupied: false, ended: []) }

    @Test mutating func aNewLeaderAvoidsEveryAddressAfterAFewWrites() {
        for address: UInt32 in 1...100 { allocate(address) }
        changeLeader()
        #expect(writes <= 10 && !(1...100).contains(where: memory.isForgotten) && memory.isForgotten(120))
        ask()
        #expect(Self.range.allSatisfy(memory.isForgotten))
    }

    @Test mutating func anAbsentNodeHoldsOnlyWhatItHasKnown() {
        allocate(1)
        ask(absent: Self.absent)
        for address: UInt32 in 2...200 {
            allocate(address)
            if address.isMultiple(of: 50) { changeLeader() }
            ask(absent: Self.absent)
        }
        #expect(Self.range.filter { !memory.isForgotten($0) } == [1])
        #expect(memory.fallback(among: [1, 2], for: nil) == 2)
        ask()
        #expect(memory.isForgotten(1))
    }

    @Test mutating func anAddressThatIsTakenAgainOutlastsAnEarlierRequest() {
        allocate(1)
        _ = memory.onRequest(used: [])
        allocate(1)
        memory.onRequestClosed(absent: [:])
        #expect(!memory.isForgotten(1))
    }
}
