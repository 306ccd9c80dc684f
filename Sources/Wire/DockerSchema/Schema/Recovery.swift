// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    public struct UnlockKey: Codable, Hashable, Sendable {
        /// `SWMKEY-1-…`; empty if autolock is off.
        public var UnlockKey: String
        public init(UnlockKey: String) { self.UnlockKey = UnlockKey }
    }

    /// The body of `POST /swarm/recover`, which is not in Docker's API. With `dryrun`, nothing is changed.
    public struct RecoveryRequest: Codable, Hashable, Sendable {
        public var ListenAddr: String?
        public var AdvertiseAddr: String?
        public var DataPathAddr: String?
        public init() {}
    }

    public struct LostManager: Codable, Hashable, Sendable {
        public var ID: String
        public var Hostname: String
        public var Addr: String

        public init(ID: String, Hostname: String, Addr: String) {
            self.ID = ID
            self.Hostname = Hostname
            self.Addr = Addr
        }
    }

    /// The result of a recovery: the remaining manager and the state it keeps.
    public struct RecoveryPlan: Codable, Hashable, Sendable {
        public var NodeID: String
        /// `HOST:PORT`.
        public var Addr: String
        /// The Raft index of the last change that is kept.
        public var Index: UInt64
        public var LostManagers: [LostManager]
        public var Workers: Int
        public var Services: Int
        public var Tasks: Int
        public var Networks: Int
        public var Secrets: Int
        public var Configs: Int
        /// Autolock stays enabled: managers need the unlock key after a restart.
        public var Locked: Bool
        /// After a restore: the services that may start without data that has a backup.
        public var Warnings: [String]?

        public init(
            NodeID: String, Addr: String, Index: UInt64, LostManagers: [LostManager], Workers: Int, Services: Int,
            Tasks: Int, Networks: Int, Secrets: Int, Configs: Int, Locked: Bool
        ) {
            self.NodeID = NodeID
            self.Addr = Addr
            self.Index = Index
            self.LostManagers = LostManagers
            self.Workers = Workers
            self.Services = Services
            self.Tasks = Tasks
            self.Networks = Networks
            self.Secrets = Secrets
            self.Configs = Configs
            self.Locked = Locked
        }
    }
}
