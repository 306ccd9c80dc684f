// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    public struct Swarm: Codable, Hashable, Sendable {
        public var ID: String
        public var Version: ObjectVersion
        public var CreatedAt: String
        public var UpdatedAt: String
        public var Spec: SwarmSpec
        public var TLSInfo: TLSInfo
        public var RootRotationInProgress: Bool
        public var DefaultAddrPool: [String]
        public var SubnetSize: UInt8
        public var DataPathPort: UInt16
        /// In `GET /swarm`, not in `/info`.
        public var JoinTokens: JoinTokens?
    }

    public struct JoinTokens: Codable, Hashable, Sendable {
        public var Worker: String
        public var Manager: String
        public init(Worker: String, Manager: String) {
            self.Worker = Worker
            self.Manager = Manager
        }
    }

    public struct SwarmSpec: Codable, Hashable, Sendable {
        public var Name: String?
        public var Labels: [String: String]?
        public var Orchestration: OrchestrationConfig?
        public var Dispatcher: DispatcherConfig?
        public var CAConfig: CAConfig?
        /// Always ``RaftConfig/usual``: the consensus core has its own settings.
        public var Raft: RaftConfig?
        /// Always empty: each node has its own defaults for logs.
        public var TaskDefaults: TaskDefaults?
        public var EncryptionConfig: EncryptionConfig?
        /// Not in Docker's API.
        public var Protections: Protections?
        /// Not in Docker's API, and only in updates: pools to append to `DefaultAddrPool`.
        public var AddAddrPools: [String]?
        public init() {}
    }

    /// An omitted member stays as it is; in a new cluster it is true.
    public struct Protections: Codable, Hashable, Sendable {
        public var IsolateIngress: Bool?
        public var AppArmor: Bool?
        public init(IsolateIngress: Bool? = nil, AppArmor: Bool? = nil) {
            self.IsolateIngress = IsolateIngress
            self.AppArmor = AppArmor
        }
    }

    public struct TaskDefaults: Codable, Hashable, Sendable {
        public var LogDriver: Driver?
        public init() {}
    }

    public struct OrchestrationConfig: Codable, Hashable, Sendable {
        /// The stored and shown value of a negative limit.
        static let unlimited = UInt64(Int32.max)

        /// Negative for no limit.
        public var TaskHistoryRetentionLimit: Int64?
        public init(TaskHistoryRetentionLimit: UInt64? = nil) {
            self.TaskHistoryRetentionLimit = TaskHistoryRetentionLimit.map { Int64(clamping: $0) }
        }
    }

    public struct DispatcherConfig: Codable, Hashable, Sendable {
        /// Nanoseconds.
        public var HeartbeatPeriod: Int64?
        public init(HeartbeatPeriod: Int64? = nil) { self.HeartbeatPeriod = HeartbeatPeriod }
    }

    public struct CAConfig: Codable, Hashable, Sendable {
        /// Nanoseconds.
        public var NodeCertExpiry: Int64?
        /// Changing this number rotates the root.
        public var ForceRotate: UInt64?
        /// PEM; only in requests.
        public var SigningCACert: String?
        public var SigningCAKey: String?
        public var ExternalCAs: [JSONValue]?
        public init(NodeCertExpiry: Int64? = nil, ForceRotate: UInt64? = nil) {
            self.NodeCertExpiry = NodeCertExpiry
            self.ForceRotate = ForceRotate
        }
    }

    public struct RaftConfig: Codable, Hashable, Sendable {
        public var SnapshotInterval: UInt64?
        public var KeepOldSnapshots: UInt64?
        public var LogEntriesForSlowFollowers: UInt64?
        public var ElectionTick: Int?
        public var HeartbeatTick: Int?

        /// Docker's defaults, for clients that read them.
        static let usual = RaftConfig(
            SnapshotInterval: 10_000, KeepOldSnapshots: 0, LogEntriesForSlowFollowers: 500, ElectionTick: 10,
            HeartbeatTick: 1)
    }

    public struct EncryptionConfig: Codable, Hashable, Sendable {
        public var AutoLockManagers: Bool?
        public init(AutoLockManagers: Bool? = nil) { self.AutoLockManagers = AutoLockManagers }
    }

    public struct SwarmInit: Codable, Hashable, Sendable {
        public var ListenAddr: String?
        public var AdvertiseAddr: String?
        public var DataPathAddr: String?
        public var DataPathPort: UInt16?
        public var DefaultAddrPool: [String]?
        public var SubnetSize: UInt8?
        public var Availability: String?
        public var Spec: SwarmSpec?
        public var AutoLockManagers: Bool?
        public var ForceNewCluster: Bool?
        public init() {}
    }

    public struct SwarmJoin: Codable, Hashable, Sendable {
        public var ListenAddr: String?
        public var AdvertiseAddr: String?
        public var DataPathAddr: String?
        public var RemoteAddrs: [String]?
        public var JoinToken: String?
        /// Not in Docker's API: readmit a member under its existing identity.
        public var Renew: Bool?
        public var Availability: String?
        /// Not in Docker's API: labels for the new node.
        public var NodeLabels: [String: String]?
        public init() {}
    }

    /// The response to `POST /swarm/leave` if further steps are needed. Docker's response has no body.
    public struct LeaveAnswer: Codable, Hashable, Sendable {
        public var Warning: String

        public init(Warning: String) { self.Warning = Warning }
    }
}
