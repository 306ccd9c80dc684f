import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import ManagerCore
import Primitives
import Testing

@testable import ManagerNode

@Suite struct SnapshotLoadingTests {
    private struct Source: SnapshotSource {
        var rest: ArraySlice<UInt8>
        /// Thrown instead of the end.
        var failure: Failure?

        /// Small pieces, so that each thread has to wait for the other.
        mutating func next() throws -> [UInt8]? {
            if rest.isEmpty, let failure { throw failure }
            defer { rest = rest.dropFirst(100) }
            return rest.isEmpty ? nil : Array(rest.prefix(100))
        }
    }

    private let tables: ClusterTables
    private let bytes: [UInt8]

    init() {
        var random = SeededRandom(seed: 1)
        let tasks = (0..<300 as Range<UInt64>).map { number in
            ClusterTask(
                id: TaskID(using: &random), serviceID: ServiceID(value: UInt128(number % 3)), slot: number / 6,
                nodeID: NodeID(value: UInt128(number % 7)), name: "t\(number)", serviceName: "s", serviceVersion: 1,
                spec: TaskSpec(container: ContainerSpec(image: "v1")),
                desiredState: number.isMultiple(of: 2) ? .running : .shutdown)
        }
        tables = ClusterTables(objects: tasks.map(ClusterObject.task), index: 9)
        let metadata = SnapshotMetadata(index: 9, term: 1, membership: Membership(voters: [1]))
        bytes = Snapshot.pieces(tables, metadata).flatMap { $0 }
    }

    @Test func allObjectsAreLoadedAndIndexed() throws {
        let (loaded, size) = try Snapshot.load(Source(rest: bytes[...]))
        #expect(size == bytes.count && loaded.index == 9)
        #expect(Array(loaded.objects) == Array(tables.objects))
        for task in tables.tasks.sorted {
            #expect(loaded.tasks(in: TaskSlot(of: task)).contains(task))
            #expect(loaded.tasks(of: task.serviceID, desiring: task.desiredState).contains(task))
        }
    }

    @Test func aTruncatedSnapshotIsRefused() {
        let error = #expect(throws: MessageError.self) { try Snapshot.load(Source(rest: bytes.dropLast())) }
        #expect(error?.problem == "cut short after 300 objects")
    }

    /// The thread that reads is ahead, and must not wait for a decoder that has failed.
    @Test func undecodableBytesEndTheReading() async throws {
        final class Endless: SnapshotSource {
            func next() -> [UInt8]? { [0xff] }
        }
        weak var released: Endless?
        do {
            let source = Endless()
            released = source
            #expect(throws: MessageError.self) { try Snapshot.load(source) }
        }
        try await eventually { released == nil }
    }

    @Test(arguments: [0, 5_000, Int.max]) func aFailureOfTheSourceIsPassedOn(after count: Int) {
        let source = Source(rest: bytes.prefix(count), failure: Failure(.dataLoss, "a damaged chunk"))
        let error = #expect(throws: Failure.self) { try Snapshot.load(source) }
        #expect(error?.code == .dataLoss)
    }
}
