public import ClusterModel

/// Who is at the other end of a connection to the API.
public struct Caller: Hashable, Sendable {
    public var author: Author
    public var rights: Rights
    /// The address or local account that the connection comes from.
    public var origin: String
    /// Set for a stored user.
    public var user: UserID?

    public init(author: Author, rights: Rights, origin: String, user: UserID? = nil) {
        self.author = author
        self.rights = rights
        self.origin = origin
        self.user = user
    }

    /// The daemon itself, and whoever can open its socket.
    public static let root = Caller(author: Author(name: "root"), rights: .administrator, origin: "local")

    /// Every client of the socket that can only view.
    public static let viewSocket = Caller(
        author: Author(name: "(viewing socket)"), rights: .limited(deploy: [], view: ["*"]), origin: "local")

    public var isAdministrator: Bool { rights == .administrator }
}
