import Primitives

@testable import ClusterWire

/// The managers' frames, reduced to the fields that the link tests check.
enum NumberedFrame: ChoiceMessage, Hashable {
    struct Proposal: StructMessage, Hashable {
        var number: UInt64
        var transaction: [UInt8] = []

        static let blank = Proposal(number: 0)

        mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "number", &number)
            try coder.field(2, "transaction", &transaction)
        }
    }

    case proposals([Proposal])
    case outcomes([UInt64])

    func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .proposals(let proposals): coder.write(LinkFrame.Field.proposals, ListMessage(proposals))
        case .outcomes(let numbers):
            coder.write(LinkFrame.Field.outcomes, ListMessage(numbers.map { ValueMessage($0) }))
        }
    }

    static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> NumberedFrame? {
        switch number {
        case LinkFrame.Field.proposals:
            let proposals: ListMessage<Proposal> = try coder.next("proposals")
            return .proposals(proposals.elements)
        case LinkFrame.Field.outcomes:
            let outcomes: ListMessage<ValueMessage<UInt64>> = try coder.next("outcomes")
            return .outcomes(outcomes.elements.map(\.value))
        default: return nil
        }
    }
}

extension LinkFrame {
    /// Numbers of proposals or outcomes; none for other frames.
    var numbers: [UInt64] {
        switch try? NumberedFrame(serialized: bytes) {
        case .proposals(let proposals): proposals.map(\.number)
        case .outcomes(let numbers): numbers
        case nil: []
        }
    }
}
