public import Primitives

/// Who made a change.
public struct Author: Hashable, Sendable {
    /// A user's name, or the name of an administrator's account or certificate.
    public var name: String
    /// The commit that was deployed; empty for a change by hand.
    public var commit: String

    public init(name: String, commit: String = "") {
        self.name = name
        self.commit = commit
    }
}

extension Author: StructMessage {
    public static let blank = Author(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "commit", &commit)
    }
}
