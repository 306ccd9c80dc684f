/// A decoding error: the invalid field and the reason.
public struct MessageError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The path from the top-level message, with the names of the protocol files:
    /// `changes[2].create.service.spec.mode`.
    public var field: String
    public var problem: String

    public init(_ field: String, _ problem: String) {
        self.field = field
        self.problem = problem
    }

    public var description: String { field.isEmpty ? problem : "\(field): \(problem)" }

    /// Returns the error with the enclosing field's name prepended to its path.
    public func inside(_ name: String) -> MessageError {
        if name.isEmpty { return self }
        if field.isEmpty { return MessageError(name, problem) }
        return MessageError(field.utf8.first == UInt8(ascii: "[") ? name + field : "\(name).\(field)", problem)
    }
}
