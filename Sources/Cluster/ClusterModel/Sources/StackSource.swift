public import Primitives

/// The git repository that a stack is deployed from.
public struct StackSource: Hashable, Sendable {
    public var url = ""

    public init() {}
}

extension StackSource: StructMessage {
    public static let blank = StackSource()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "url", &url)
    }
}
