import ClusterMessages
import ClusterWire
import Consensus
import Primitives
import Testing

@testable import ManagerNode

/// The messages that managers exchange over their links.
@Suite struct LinkContentsTests {
    private static let entries = [
        LogEntry(index: 8, term: 2, kind: .normal, data: [UInt8](repeating: 5, count: 300)),
        LogEntry(index: 9, term: 3, kind: .empty, data: []),
        LogEntry(index: 1 << 40, term: 3, kind: .normal, data: []),
        LogEntry(index: 11, term: 3, kind: .membership(Membership(voters: [1, 2], learners: [3])), data: []),
    ]

    private static let messages = [
        Message(
            from: 1, to: 2, term: 3,
            payload: .append(Append(previousIndex: 7, previousTerm: 2, commit: 6, entries: entries))),
        Message(
            from: 1, to: 2, term: .max,
            payload: .append(Append(previousIndex: 0, previousTerm: 0, commit: 0, entries: []))),
        Message(from: 2, to: 1, term: 3, payload: .appendResponse(.accepted(match: 11))),
        Message(from: 2, to: 1, term: 3, payload: .heartbeat(Heartbeat(commit: 4, readRound: 0))),
    ]

    @Test func raftsMessagesComeBackEqual() throws {
        guard case .messages(let read) = try LinkContent(LinkFrame(LinkContent.messages(Self.messages))) else {
            throw Failure(.internal, "another kind of frame")
        }
        #expect(read == Self.messages)
    }

    @Test func proposalsComeBackEqual() throws {
        let proposals = [
            ForwardedProposal(number: 1, transaction: [UInt8](repeating: 1, count: 200)),
            ForwardedProposal(number: .max, transaction: []),
        ]
        guard case .proposals(let read) = try LinkContent(LinkFrame(LinkContent.proposals(proposals))) else {
            throw Failure(.internal, "another kind of frame")
        }
        #expect(read == proposals)
    }

    @Test func outcomesComeBackEqual() throws {
        let outcomes = [
            ForwardedOutcome(number: 1, result: .applied(70_000)), ForwardedOutcome(number: 2, result: .notLeader),
            ForwardedOutcome(number: 3, result: .refused(Failure(.conflict, "stale"))),
        ]
        guard case .outcomes(let read) = try LinkContent(LinkFrame(LinkContent.outcomes(outcomes))) else {
            throw Failure(.internal, "another kind of frame")
        }
        #expect(read.map { "\($0)" } == outcomes.map { "\($0)" })
    }

    /// R24: malformed bytes from a peer at worst close its link.
    @Test func aFrameThatIsCutShortIsAnErrorOrShorter() throws {
        let whole = LinkFrame(LinkContent.messages(Self.messages)).bytes
        for count in 0..<whole.count {
            #expect(throws: MessageError.self, "\(count) of \(whole.count) bytes") {
                try LinkContent(LinkFrame(bytes: Array(whole[..<count])))
            }
        }
        var random = SeededRandom(seed: 3)
        for _ in 0..<2000 {
            var bytes = whole
            bytes[Int.random(in: 0..<bytes.count, using: &random)] = UInt8.random(in: .min ... .max, using: &random)
            _ = try? LinkContent(LinkFrame(bytes: bytes))
        }
    }
}
