// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// All that the cluster cannot fetch again, and its backups. An extension of Docker's API.
    public struct Coverage: Codable, Hashable, Sendable {
        public struct Item: Codable, Hashable, Sendable {
            /// `state`, `image`, `files`, `volume`, `folder`, `config` for a bind in the state, or `bind` for one
            /// without a backup.
            public var Kind: String
            public var Name: String
            public var Node: String?
            public var NodeID: String?
            public var Services: [String] = []
            /// `kit` or `x-backup`; nil if nothing backs it up.
            public var SavedBy: String?
            public var SavedAt: String?
            /// Why the kit leaves it out.
            public var Note: String?
            /// Whether it gets backups, also as a part of the state or of another folder.
            public var IsCovered: Bool?
            public var Size: UInt64?
            public var PauseMilliseconds: UInt64?

            public init(Kind: String, Name: String) { (self.Kind, self.Name) = (Kind, Name) }
        }

        public var Items: [Item] = []
        public var Problems: [String] = []
        public var Warnings: [String] = []
        /// The time of the newest state that the request's kit file has opened.
        public var VerifiedAt: String?

        public init() {}
    }
}
