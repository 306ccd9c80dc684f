// swift-format-ignore-file: AlwaysUseLowerCamelCase

// The files of volumes, bound folders and backups: extensions of Docker's API.
extension Docker {
    /// A volume or a bound folder on one node, as far as the caller may open it.
    public struct FileStore: Codable, Hashable, Sendable {
        /// A volume's name, or the absolute path of a bound folder.
        public var Name: String
        /// Empty if no node is known to have it. Its backups may still be read.
        public var NodeID: String = ""
        public var Node: String = ""
        /// The folder that the caller may open: `/`, or the subpath of a mount.
        public var Root: String = "/"
        /// Where services mount it, each as `SERVICE:TARGET`.
        public var Mounts: [String] = []
        /// The running services whose database is in these files.
        public var Databases: [String] = []
        /// Why the caller cannot read it now.
        public var ReadRefusal: String?
        /// Why the caller cannot write to it now. Set whenever ``ReadRefusal`` is.
        public var WriteRefusal: String?

        public init(Name: String) { self.Name = Name }
    }

    public enum FileKind: String, Codable, Hashable, Sendable {
        case file, folder, link
        /// A device, pipe or socket.
        case other
    }

    public struct FileEntry: Codable, Hashable, Sendable {
        /// Bytes that are not UTF-8 are replaced, and such an entry cannot be named in a request.
        public var Name: String
        public var Kind: FileKind
        /// 0 unless it is a file.
        public var Size: Int64 = 0
        public var Modified: String = ""
        /// The permission bits.
        public var Mode: UInt32 = 0
        public var UID: UInt32 = 0
        public var GID: UInt32 = 0
        /// Nil in a backup.
        public var LinkTarget: String?
        /// Changes with a file's content; nil in a backup.
        public var Version: String?

        public init(Name: String, Kind: FileKind) {
            self.Name = Name
            self.Kind = Kind
        }
    }

    /// One page of a folder: its folders first, then the rest, each sorted by the bytes of their names.
    public struct FileList: Codable, Hashable, Sendable {
        /// The path itself. Unless it is a folder, there are no entries.
        public var Entry: FileEntry
        public var Entries: [FileEntry] = []
        /// The number of entries on all pages.
        public var Total: Int = 0
        /// The parameter `after` for the next page; nil on the last one.
        public var Next: String?

        public init(Entry: FileEntry) { self.Entry = Entry }
    }

    /// The answer to an upload.
    public struct FileUploaded: Codable, Hashable, Sendable {
        /// The new ``FileEntry/Version`` of a single file.
        public var Version: String?
        /// The name under which the replaced file or folder is kept in the same folder.
        public var KeptAs: String?

        public init(Version: String? = nil, KeptAs: String? = nil) {
            self.Version = Version
            self.KeptAs = KeptAs
        }
    }

    /// The header of a download that holds its ``FileEntry``, as JSON in base64.
    public static let fileEntryHeader: String = "X-Swarm-File"
}
