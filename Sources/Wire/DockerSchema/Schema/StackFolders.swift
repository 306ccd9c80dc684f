// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The answer to `GET /swarm/volumes/folders`, an extension of Docker's API.
    public struct StackFolders: Codable, Hashable, Sendable {
        /// A bind or volume that a service of the stack has used.
        public struct Record: Codable, Hashable, Sendable {
            public var Service: String
            public var Target: String
            public var Path: String?
            public var Volume: String?
            public var Node: String
            /// Whether the cluster has created the folder.
            public var Created = false

            public init(Service: String, Target: String, Path: String? = nil, Volume: String? = nil, Node: String) {
                (self.Service, self.Target, self.Node) = (Service, Target, Node)
                (self.Path, self.Volume) = (Path, Volume)
            }
        }

        /// The nodes' answers about a path, by their names.
        public struct Presence: Codable, Hashable, Sendable {
            public var Path: String
            /// The nodes that have the path, or have not mounted its disk.
            public var Nodes: [String]
            public var Unanswered: [String]
            /// The nodes on which it is a folder without files.
            public var Empty: [String] = []
            /// The nodes on which it is an SQLite database in WAL mode; nil if there are none.
            public var WriteAheadLog: [String]?

            public init(Path: String, Nodes: [String] = [], Unanswered: [String] = []) {
                (self.Path, self.Nodes, self.Unanswered) = (Path, Nodes, Unanswered)
            }
        }

        public var Records: [Record]
        public var Paths: [Presence]
        /// A hint for each path that has neither a backup of the recovery kit nor a no.
        public var Unsaved: [String: String]?

        public init(Records: [Record] = [], Paths: [Presence] = []) { (self.Records, self.Paths) = (Records, Paths) }
    }
}
