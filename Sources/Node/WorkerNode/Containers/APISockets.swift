public import ClusterModel
import LinuxSystem
import Primitives

/// This node's sockets of the API and its directory of volumes, which containers mount under well-known paths.
public struct APISockets: Sendable {
    private let full: String
    let view: String
    private let volumes: String

    private static let dockerVolumes = "/var/lib/docker/volumes"
    private static let dockerPaths = [["var", "run", "docker.sock"], ["run", "docker.sock"]]
    private static let viewPaths = [
        ["run", "swarm", "view", "swarm.sock"], ["var", "run", "swarm", "view", "swarm.sock"],
    ]

    /// - Parameter view: the socket that can only view.
    public init(full: String, view: String, volumes: String) {
        self.full = full
        self.view = view
        self.volumes = volumes
    }

    /// Whether the source of a bind stands for one of the sockets.
    public static func isSocket(_ path: String) -> Bool {
        (dockerPaths + viewPaths).contains(path.split(separator: "/").map(String.init))
    }

    /// The host path to bind. Docker's socket means the API's, and for a confined task the one that can only view.
    /// Docker's volumes mean the node's, except for a confined task and on a machine that has Docker's.
    public func source(ofBind path: String, isConfined: Bool = false) -> String {
        let names = path.split(separator: "/").map(String.init)
        if Self.dockerPaths.contains(names) { return isConfined ? view : full }
        if Self.viewPaths.contains(names) { return view }
        let stateFolder = String(volumes[..<(volumes.lastIndex(of: "/") ?? volumes.endIndex)])
        if let file = ZoneFiles.substitute(for: path, in: stateFolder) { return file }
        let (wanted, root) = (path.pathNames, Self.dockerVolumes.pathNames)
        guard !isConfined, wanted.starts(with: root), !File.exists(Self.dockerVolumes) else { return path }
        return wanted.dropFirst(root.count).reduce(volumes) { "\($0)/\($1)" }
    }
}

extension DockerFolder {
    /// Whether a bind of the path gets an empty folder on this node.
    public static func isAbsent(_ path: String) -> Bool { isOne(path) && !File.exists(path) }
}
