/// This node's sockets of the API, which containers mount under well-known paths, whatever is there on the host.
public struct APISockets: Sendable {
    private let full: String
    let view: String

    private static let dockerPaths = [["var", "run", "docker.sock"], ["run", "docker.sock"]]
    private static let viewPaths = [
        ["run", "swarm", "view", "swarm.sock"], ["var", "run", "swarm", "view", "swarm.sock"],
    ]

    /// - Parameter view: the socket that can only view.
    public init(full: String, view: String) {
        self.full = full
        self.view = view
    }

    /// Whether the source of a bind stands for one of the sockets.
    public static func isSocket(_ path: String) -> Bool {
        (dockerPaths + viewPaths).contains(path.split(separator: "/").map(String.init))
    }

    /// The host path to bind. Docker's socket means the API's, and for a confined task the one that can only view.
    public func source(ofBind path: String, isConfined: Bool = false) -> String {
        let names = path.split(separator: "/").map(String.init)
        if Self.dockerPaths.contains(names) { return isConfined ? view : full }
        return Self.viewPaths.contains(names) ? view : path
    }
}
