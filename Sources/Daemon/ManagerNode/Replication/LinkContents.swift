import ClusterMessages
import ClusterWire
import Consensus
import Primitives

/// A transaction forwarded to the leader.
struct ForwardedProposal: StructMessage, Hashable {
    /// Identifies the proposal in its outcome; unique on the link.
    var number: UInt64
    /// Encoded as in the log, with the format version byte.
    var transaction: [UInt8]

    static let blank = ForwardedProposal(number: 0, transaction: [])

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "number", &number)
        try coder.field(2, "transaction", &transaction)
    }
}

/// The leader's answer to a forwarded proposal.
struct ForwardedOutcome: StructMessage {
    enum Result: Choice {
        /// Applied at this Raft index.
        case applied(LogIndex)
        case notLeader
        case refused(Failure)

        func writeCase(to coder: inout MessageCoder) {
            switch self {
            case .applied(let index): coder.write(2, index)
            case .notLeader: coder.write(3, EmptyMessage())
            case .refused(let failure): coder.write(4, failure)
            }
        }

        static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Result? {
            switch number {
            case 2: return .applied(try coder.next("index"))
            case 3:
                let _: EmptyMessage = try coder.next("not_leader")
                return .notLeader
            case 4: return .refused(try coder.next("refusal"))
            default: return nil
            }
        }
    }

    var number: UInt64
    var result: Result

    static let blank = ForwardedOutcome(number: 0, result: .notLeader)

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "number", &number)
        var known: Result? = coder.isReading ? nil : result
        try coder.choice(2...4, &known)
        // An unknown result from a newer leader is treated as not applied.
        result = known ?? .notLeader
    }

    var textBytes: Int { if case .refused(let failure) = result { failure.description.utf8.count } else { 0 } }
}

/// The payload of a frame on a link between managers: queued items of one kind, up to a frame's size limit.
enum LinkContent: ChoiceMessage {
    case messages([Consensus.Message])
    case proposals([ForwardedProposal])
    case outcomes([ForwardedOutcome])

    /// - Throws: ``MessageError``, also for a frame with any other content.
    init(_ frame: LinkFrame) throws(MessageError) { try self.init(serialized: frame.bytes, name: "frame") }

    func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .messages(let messages): coder.write(LinkFrame.Field.messages, ListMessage(messages))
        case .proposals(let proposals): coder.write(LinkFrame.Field.proposals, ListMessage(proposals))
        case .outcomes(let outcomes): coder.write(LinkFrame.Field.outcomes, ListMessage(outcomes))
        }
    }

    static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> LinkContent? {
        switch number {
        case LinkFrame.Field.messages:
            let messages: ListMessage<Consensus.Message> = try coder.next("messages")
            return .messages(messages.elements)
        case LinkFrame.Field.proposals:
            let proposals: ListMessage<ForwardedProposal> = try coder.next("proposals")
            return .proposals(proposals.elements)
        case LinkFrame.Field.outcomes:
            let outcomes: ListMessage<ForwardedOutcome> = try coder.next("outcomes")
            return .outcomes(outcomes.elements)
        default: return nil
        }
    }
}
