import ClusterMessages
import ClusterModel
import Consensus
import Primitives
import TestSupport
import Testing

@Suite struct SnapshotFormatTests {
    private static func header(format: UInt32 = 1) -> SnapshotHeader {
        SnapshotHeader(
            formatVersion: format, index: 42, term: 7, membership: Membership(voters: [1, 2, 3], learners: [4]),
            lastRemoval: 9)
    }

    private func snapshot(of objects: [ClusterObject], format: UInt8 = 1) -> [UInt8] {
        var encoder = SnapshotEncoder()
        var bytes = encoder.header(SnapshotFormatTests.header(format: UInt32(format)))
        for object in objects { bytes += encoder.append(object) }
        return bytes + encoder.finish()
    }

    private func objects(_ count: Int, seed: UInt64) -> [ClusterObject] {
        var made = RandomObjects(seed: seed)
        return (0..<count).map { _ in made.object() }
    }

    @Test(arguments: [1, 3, 1000, 1 << 20]) func chunksOfAnySizeGiveTheSameObjects(chunkBytes: Int) throws {
        let objects = objects(500, seed: 1)
        let bytes = snapshot(of: objects)
        var decoder = SnapshotDecoder()
        var elements: [SnapshotDecoder.Element] = []
        for start in stride(from: 0, to: bytes.count, by: chunkBytes) {
            elements += try decoder.append(bytes[start..<min(start + chunkBytes, bytes.count)])
        }
        try decoder.finish()
        #expect(elements.dropFirst() == objects.map(SnapshotDecoder.Element.object)[...])
        #expect(elements.first == .header(SnapshotFormatTests.header()))
    }

    /// The writer of a snapshot holds only one chunk in memory at a time.
    @Test func chunksAreEncodedLazily() throws {
        let config = Config(id: ConfigID(value: 1), name: "c", data: [UInt8](repeating: 7, count: 100_000))
        let all = (0..<30).map { _ in ClusterObject.config(config) }
        var taken = 0
        let pieces = SnapshotPieces(
            SnapshotFormatTests.header(),
            objects: AnySequence {
                var left = all.makeIterator()
                return AnyIterator {
                    taken += 1
                    return left.next()
                }
            })
        var bytes: [UInt8] = []
        var before = 0
        for piece in pieces {
            bytes += piece
            #expect(taken - before <= 4)
            before = taken
        }
        #expect(bytes == snapshot(of: all))
    }

    @Test func theBatchesOfALargeSnapshotStayBelowTheRecordLimit() throws {
        var encoder = SnapshotEncoder()
        let config = Config(id: ConfigID(value: 1), name: "c", data: [UInt8](repeating: 7, count: 20_000))
        let chunks = (0..<30).map { _ in encoder.append(.config(config)) }.filter { !$0.isEmpty }
        // Four objects fill a batch of 64 KiB.
        #expect(chunks.count == 7)
        #expect(chunks.allSatisfy { $0.count < 2 * MessageLimits.snapshotBatchBytes })
    }

    @Test func aSnapshotTruncatedAnywhereIsRejected() throws {
        let bytes = snapshot(of: objects(5, seed: 2))
        for length in 0..<bytes.count {
            var decoder = SnapshotDecoder()
            #expect(throws: MessageError.self) {
                _ = try decoder.append(bytes[..<length])
                try decoder.finish()
            }
        }
    }

    @Test func aNewerFormatIsRefusedNamingBothVersions() throws {
        var decoder = SnapshotDecoder()
        let error = #expect(throws: MessageError.self) { try decoder.append(snapshot(of: [], format: 11)) }
        #expect(error?.description.contains("format version 11 is newer than 10") == true)
    }

    /// A version that would drop part of the snapshot must reject it.
    @Test func theHeaderKeepsItsFormatVersion() throws {
        for format in [1, 3] as [UInt8] {
            var decoder = SnapshotDecoder()
            guard case .header(let header) = try decoder.append(snapshot(of: [], format: format)).first else {
                Issue.record("the first element is not the header")
                return
            }
            #expect(header.formatVersion == UInt32(format))
        }
    }

    @Test func bytesAfterTheEndAreRefused() throws {
        let bytes = snapshot(of: objects(3, seed: 3))
        var decoder = SnapshotDecoder()
        #expect(throws: MessageError("snapshot", "a record after the end")) { try decoder.append(bytes + bytes) }
    }

    @Test func anOversizedRecordIsRejectedByItsLengthPrefix() throws {
        var decoder = SnapshotDecoder()
        #expect(throws: MessageError.self) { try decoder.append([0xff, 0xff, 0xff, 0xff]) }
    }
}
