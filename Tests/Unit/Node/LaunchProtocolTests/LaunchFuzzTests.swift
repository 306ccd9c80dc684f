import Primitives
import TestSupport
import Testing

@testable import LaunchProtocol

/// Corrupt and random messages between daemon, supervisor and stage.
@Suite struct LaunchFuzzTests {
    /// One message type: the bytes of a valid message, and a check for corrupt ones.
    private struct Kind: Sendable {
        var valid: [UInt8]
        /// Whether the bytes are rejected, or are the only encoding of the decoded value in their version.
        var isSound: @Sendable ([UInt8]) -> Bool

        init<Value: LaunchCodable & Equatable & Sendable>(_ value: Value) {
            valid = value.versionedBytes
            isSound = { bytes in
                guard let read = try? Value(versionedBytes: bytes) else { return true }
                let written = read.versionedBytes
                return written == bytes
                    || written.prefix(2) != bytes.prefix(2) && (try? Value(versionedBytes: written)) == read
            }
        }
    }

    private static let kinds: [Kind] = {
        let exec = ExecRequest(arguments: ["true"], environment: ["A=b"], timeoutMilliseconds: 5, outputBytesMax: 6)
        let program = ProgramLaunch(arguments: ["sh"], streams: .terminal(nil, isConnected: false))
        let status = SupervisorStatus(
            phase: .running, state: CodingTests.state, startedAt: Timestamp(nanoseconds: 9), lostLogLines: 1)
        let result = ExecResult(exitCode: 1, timedOut: true, output: [1, 2], outputWasCut: false)
        let requests: [ControlRequest] = [.signal(9), .execute(exec), .fetchDescriptors(name: "b"), .run(program)]
        let replies: [ControlReply] = [
            .failed(CodingTests.failure), .status(status), .executed(result), .exited(CodingTests.exit),
        ]
        return requests.map { Kind(ControlMessage(number: 7, body: $0)) }
            + replies.map { Kind(ControlMessage(number: 7, body: $0)) }
            + [StageMessage.failed(CodingTests.failure), .entered(pid: 5)].map { Kind($0) }
            + [Kind(CodingTests.configuration), Kind(CodingTests.state), Kind(CodingTests.exit)]
    }()

    @Test func corruptInputIsRejectedOrRoundTrips() throws {
        try Fuzzing.play(rounds: 1_500) { random, seed in
            let kind = try #require(Self.kinds.randomElement(using: &random))
            let damaged = random.damaged(kind.valid)
            #expect(kind.isSound(damaged), "seed \(seed): \(damaged)")
            // Keep a valid version prefix, or the decoder would not look at the random bytes.
            let made = Array(kind.valid.prefix(2)) + random.bytes(Int.random(in: 0...200, using: &random))
            #expect(kind.isSound(made), "seed \(seed): \(made)")
        }
    }
}
