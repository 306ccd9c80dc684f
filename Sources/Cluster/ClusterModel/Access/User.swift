public import Primitives

public enum UserTag: Sendable {}
public typealias UserID = Identifier<UserTag>

/// A person or program that calls the API under a name of its own.
public struct User: Hashable, Sendable {
    public var id: UserID
    public var meta = Meta()
    /// Unique among users.
    public var name: String

    public init(id: UserID, name: String) {
        self.id = id
        self.name = name
    }
}

extension User: StructMessage {
    public static let blank = User(id: UserID(value: 0), name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "name", &name)
        coder.uses(.access, if: true)
    }
}
