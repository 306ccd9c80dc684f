// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The status of a path in a container, sent base64-encoded in the header `X-Docker-Container-Path-Stat`.
    public struct PathStatus: Codable, Hashable, Sendable {
        public var name: String
        public var size: Int64
        /// Go's file mode, with the file type in the upper bits.
        public var mode: UInt32
        /// RFC 3339.
        public var mtime: String
        public var linkTarget: String

        public init(name: String, size: Int64, mode: UInt32, mtime: String, linkTarget: String) {
            self.name = name
            self.size = size
            self.mode = mode
            self.mtime = mtime
            self.linkTarget = linkTarget
        }
    }

    /// A difference between a container and its image.
    public struct FileChange: Codable, Hashable, Sendable {
        public var Path: String
        /// 0: changed, 1: added, 2: deleted.
        public var Kind: Int
        /// Not in Docker's API, and only with `size=1`: the bytes of a regular file with new content; otherwise 0.
        public var Size: Int64?

        public init(Path: String, Kind: Int, Size: Int64? = nil) {
            self.Path = Path
            self.Kind = Kind
            self.Size = Size
        }
    }

    /// Not in Docker's API: a bound file that has changed since its container's start.
    public struct ChangedBind: Codable, Hashable, Sendable {
        public var Destination: String
        /// Whether the source is another file now, which the container does not see. Otherwise it was written to.
        public var Replaced: Bool
        /// Whether the source's content differs from its hash at the container's start; nil if there is no such hash.
        public var Edited: Bool?

        public init(Destination: String, Replaced: Bool, Edited: Bool? = nil) {
            self.Destination = Destination
            self.Replaced = Replaced
            self.Edited = Edited
        }
    }

    /// The response to a commit.
    public struct Committed: Codable, Hashable, Sendable {
        public var Id: String
        public init(Id: String) { self.Id = Id }
    }
}
