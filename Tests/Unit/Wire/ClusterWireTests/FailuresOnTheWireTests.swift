import ClusterMessages
import GRPCCore
import Primitives
import Testing

@testable import ClusterWire

@Suite struct FailuresOnTheWireTests {
    @Test(arguments: [
        Failure.Code.invalidArgument, .notFound, .alreadyExists, .conflict, .failedPrecondition, .permissionDenied,
        .unauthenticated, .unavailable, .unknown, .resourceExhausted, .deadlineExceeded, .unimplemented, .dataLoss,
        .internal,
    ])
    func aFailureIsTheSameAtTheOtherEnd(_ code: Failure.Code) throws {
        let failure = Failure(code, "it is so")
        let (called, linked) = (failure.rpc.failure, try Failure(serialized: failure.serialized()))
        #expect(called.code == code && linked.code == code)
        #expect(called.message == failure.description && linked.message == failure.description)
    }

    @Test func anUnmappedStatusCodeBecomesInternal() {
        #expect(RPCError(code: .outOfRange, message: "").failure.code == .internal)
    }

    /// A header too large for an HTTP/2 frame would close the connection, and the agent's session with it.
    @Test func aLongTextIsShortenedForItsHeader() {
        let text = Failure(.notFound, "no network " + String(repeating: "x", count: 20_000)).rpc.message
        #expect(text.utf8.count <= ErrorText.headerBytes && text.hasPrefix("no network x"))
    }
}
