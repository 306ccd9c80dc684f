public import Primitives

/// What an administrator has allowed the deployers of a stack.
public struct StackPolicy: Hashable, Sendable {
    /// Host names of routes; may begin with a wildcard.
    public var hosts: [String] = []

    public init() {}
}

extension StackPolicy: StructMessage {
    public static let blank = StackPolicy()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "hosts", &hosts)
    }
}
