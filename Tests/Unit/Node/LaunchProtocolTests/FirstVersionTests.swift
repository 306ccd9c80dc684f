import Primitives
import Testing

@testable import LaunchProtocol

/// Golden bytes of version 1, as the programs of 0.1.0 write them. They must never change: supervisors of that
/// release keep running under the current daemon, which reads their records.
@Suite struct FirstVersionTests {
    /// Checks that the value encodes to the golden bytes, and that they decode to the value.
    private func isWrittenAsThen<Value: LaunchCodable & Equatable>(
        _ value: Value, _ golden: String, sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let digits = golden.filter { !$0.isWhitespace }
        let bytes = try #require(Hexadecimal.bytes(of: digits))
        #expect(value.versionedBytes == bytes, sourceLocation: sourceLocation)
        #expect(try Value(versionedBytes: bytes) == value, sourceLocation: sourceLocation)
    }

    private func request(_ body: ControlRequest) -> ControlMessage<ControlRequest> {
        ControlMessage(number: 7, body: body)
    }
    private func reply(_ body: ControlReply) -> ControlMessage<ControlReply> { ControlMessage(number: 7, body: body) }

    @Test func launchConfigurations() throws {
        let bytes = try #require(Hexadecimal.bytes(of: FirstVersionTests.configuration.filter { !$0.isWhitespace }))
        #expect(try LaunchConfiguration(versionedBytes: bytes) == CodingTests.configuration)
    }

    @Test func records() throws {
        try isWrittenAsThen(CodingTests.state, FirstVersionTests.state)
        try isWrittenAsThen(CodingTests.exit, FirstVersionTests.exit)
    }

    @Test func requests() throws {
        let exec = ExecRequest(
            arguments: ["true"], environment: ["A=b"], user: "app", workingDirectory: nil, timeoutMilliseconds: 5,
            outputBytesMax: 6)
        try isWrittenAsThen(request(.status), FirstVersionTests.statusRequest)
        try isWrittenAsThen(request(.start), FirstVersionTests.startRequest)
        try isWrittenAsThen(request(.signal(15)), FirstVersionTests.signalRequest)
        try isWrittenAsThen(request(.execute(exec)), FirstVersionTests.execRequest)
        try isWrittenAsThen(request(.storeDescriptors(name: "a")), FirstVersionTests.storeRequest)
        try isWrittenAsThen(request(.fetchDescriptors(name: "b")), FirstVersionTests.fetchRequest)
    }

    @Test func replies() throws {
        let result = ExecResult(exitCode: 1, timedOut: true, output: [1, 2], outputWasCut: false)
        let status = SupervisorStatus(
            phase: .running, state: CodingTests.state, startedAt: Timestamp(nanoseconds: 9), lostLogLines: 1)
        try isWrittenAsThen(reply(.done), FirstVersionTests.doneReply)
        try isWrittenAsThen(reply(.failed(CodingTests.failure)), FirstVersionTests.failedReply)
        try isWrittenAsThen(reply(.status(status)), FirstVersionTests.statusReply)
        try isWrittenAsThen(reply(.executed(result)), FirstVersionTests.execReply)
        try isWrittenAsThen(reply(.created(CodingTests.state)), FirstVersionTests.createdReply)
        try isWrittenAsThen(reply(.exited(CodingTests.exit)), FirstVersionTests.exitedReply)
    }

    private static let configuration = """
        0001000000027831000000022f73000000022f7201000000042f632f7500000001000000066d656d6f7279000000042f632f
        6d00000001000000042f632f7301000000042f632f650000000002000000032f6c32000000032f6c31000000022f75000000
        022f77010000000200000000022f610101000000022f6201010000000000000009000001c0000000022f7400000000010000
        000e2f72756e2f736563726574732f6b0000000200ff00000100000000010000000200000001000000092f6465762f667573
        65000000000a000000e5000001b600000003626f78000000076578616d706c6500000001000000126e65742e636f72652e73
        6f6d6178636f6e6e0000000131000000010000000b2f70726f632f6b636f726500000001000000092f70726f632f73797300
        0000000000000100000003000000027368000000022d63000000066578697420330000000200000003413d6200000004433d
        c3bc000000086170703a6c6f677300000001000000023530000000052f776f726b00000000a80425fb010000000801020304
        0506070800000001000000066e6f66696c65000000000000000afffffffffffffffffffffffb01000000042f6c6f67000000
        000000000700000003
        """
    private static let state = """
        0001000000027831000000010000000000000002000000030000000000000004000000022f720000000000000005
        """
    private static let exit = """
        00010000008900000009010100000000000000010000000000000002010000000465786563000000052f6e6f706500000002
        000000196e6f20737563682066696c65206f72206469726563746f72790000007f0000000000000003
        """
    private static let statusRequest = """
        00010000000701
        """
    private static let startRequest = """
        00010000000702
        """
    private static let signalRequest = """
        000100000007030000000f
        """
    private static let execRequest = """
        000100000007040000000100000004747275650000000100000003413d620100000003617070000000000500000006
        """
    private static let storeRequest = """
        000100000007050000000161
        """
    private static let fetchRequest = """
        000100000007060000000162
        """
    private static let doneReply = """
        00010000000701
        """
    private static let failedReply = """
        000100000007020000000465786563000000052f6e6f706500000002000000196e6f20737563682066696c65206f72206469
        726563746f72790000007f
        """
    private static let statusReply = """
        000100000007030201000000027831000000010000000000000002000000030000000000000004000000022f720000000000
        0000050100000000000000090000000000000001
        """
    private static let execReply = """
        00010000000704000000010100000002010200
        """
    private static let createdReply = """
        00010000000705000000027831000000010000000000000002000000030000000000000004000000022f7200000000000000
        05
        """
    private static let exitedReply = """
        000100000007060000008900000009010100000000000000010000000000000002010000000465786563000000052f6e6f70
        6500000002000000196e6f20737563682066696c65206f72206469726563746f72790000007f0000000000000003
        """
}
