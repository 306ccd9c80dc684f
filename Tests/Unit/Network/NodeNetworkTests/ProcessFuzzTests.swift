import LinuxSystem
import Primitives
import TestSupport
import Testing

@testable import NodeNetwork

/// Corrupt and random messages between `swarmd` and the network process.
@Suite struct ProcessFuzzTests {
    /// Whether the bytes are rejected, or their re-encoding survives another round trip unchanged.
    private func isStable(_ bytes: [UInt8], _ rewritten: ([UInt8]) throws(DecodeError) -> [UInt8]) -> Bool {
        guard let once = try? rewritten(bytes) else { return true }
        return (try? rewritten(once)) == once
    }

    @Test func `A fuzzed duty is rejected or re-encodes stably`() throws {
        let duties = try ProcessTests.duties().map { (name: $0.name, bytes: $0.bytes) }
        try Fuzzing.play(rounds: 1_500) { random, seed in
            let duty = duties[Int.random(in: duties.indices, using: &random)]
            let made = random.bytes(Int.random(in: 0...100, using: &random))
            for bytes in [random.damaged(duty.bytes), made] {
                let isStable = isStable(bytes) { bytes throws(DecodeError) in
                    try NetworkDuty(name: duty.name, bytes: bytes).bytes
                }
                #expect(isStable, "seed \(seed), \(duty.name): \(bytes)")
            }
        }
    }

    @Test func `A fuzzed message is rejected or re-encodes stably`() throws {
        var counters = NetworkCounters()
        counters.values = ["frames_sealed": 3, "dropped_replayed": 1]
        counters.paths = [NetworkPathTests.reading]
        let record = DutyRecord(name: "tap 4097", content: .inline([1, 2]))
        let requests = [ProcessRequest.take(record), .drop("view"), .list, .count(7)].map(\.bytes)
        let replies = [
            ProcessReply.duty(record), .listed(program: FileIdentity(device: 1, inode: 2)), .counted(7, counters),
            .failed("why"),
        ].map(\.bytes)
        try Fuzzing.play(rounds: 1_500) { random, seed in
            let valid = (requests + replies)[Int.random(in: 0..<8, using: &random)]
            // Random bytes after a valid version prefix.
            let made = valid.prefix(2) + random.bytes(Int.random(in: 0...60, using: &random))
            for bytes in [random.damaged(valid), Array(made)] {
                let isRequest = isStable(bytes) { bytes throws(DecodeError) in try ProcessRequest(bytes: bytes).bytes }
                let isReply = isStable(bytes) { bytes throws(DecodeError) in try ProcessReply(bytes: bytes).bytes }
                #expect(isRequest && isReply, "seed \(seed): \(bytes)")
            }
        }
    }
}
