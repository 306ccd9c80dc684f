import LinuxSystem
public import Primitives

/// The location of a container's files: read-only layers, a writable directory, and mounts.
public struct ContainerTree: Hashable, Sendable {
    /// A mount in the container's tree, such as a volume or a host path.
    public struct Mount: Hashable, Sendable {
        public enum Source: Hashable, Sendable, CustomStringConvertible {
            /// A directory or file on the host.
            case path(String)
            /// The same, unless its path has a symlink.
            case pathWithoutLinks(String)
            /// A subpath of a host directory that others can write to. Symlinks cannot escape the directory.
            case part(of: String, path: String)
            /// An image's files, or a subpath of them. `layers` is ordered as for a container.
            case image(layers: [String], path: String)

            public var description: String {
                switch self {
                case .path(let path), .pathWithoutLinks(let path): path
                case .part(let folder, let path): "\(folder)/\(path)"
                case .image(_, let path): "/\(path) of an image"
                }
            }
        }

        /// The path in the container.
        public var target: String
        public var source: Source
        public var isReadOnly: Bool

        public init(target: String, source: Source, isReadOnly: Bool = false) {
            self.target = target
            self.source = source
            self.isReadOnly = isReadOnly
        }
    }

    /// The name used in error messages.
    public var name: String
    /// The image's layers, topmost first.
    public var layers: [String]
    /// The overlayfs upper directory.
    public var upper: String
    /// The overlayfs work directory, a sibling of the upper one.
    public var work: String
    /// The container's first process, as long as it runs.
    public var process: ProcessIdentity?
    /// In mount order.
    public var mounts: [Mount]
    /// The targets of its tmpfs mounts, which exist only while it runs.
    public var memoryMounts: [String] = []
    public var rootIsReadOnly: Bool
    /// Writes need not survive a power failure. Otherwise each unmount of the overlay syncs the whole underlying file
    /// system.
    public var isTransient = false
    /// The working directory of a container that has not started yet; created if missing.
    public var workingDirectory = ""

    public init(
        name: String, layers: [String], upper: String, work: String, process: ProcessIdentity? = nil,
        mounts: [Mount] = [], rootIsReadOnly: Bool = false
    ) {
        self.name = name
        self.layers = layers
        self.upper = upper
        self.work = work
        self.process = process
        self.mounts = mounts
        self.rootIsReadOnly = rootIsReadOnly
    }

    /// The container's directory on the host, which contains ``upper``.
    var folder: String { String(upper[..<(upper.lastIndex(of: "/") ?? upper.startIndex)]) }
}
