// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// Not in Docker's API: the answer to `GET /swarm/volumes`.
    public struct ClusterVolumeList: Codable, Hashable, Sendable {
        public var Volumes: [ClusterVolume]
        /// The moves and standby copies of the listed volumes.
        public var Transfers: [VolumeTransfer]
        /// The nodes that did not tell sizes and users, and why.
        public var Warnings: [String]

        public init(Volumes: [ClusterVolume] = [], Transfers: [VolumeTransfer] = [], Warnings: [String] = []) {
            self.Volumes = Volumes
            self.Transfers = Transfers
            self.Warnings = Warnings
        }
    }

    /// A volume of some node. Copies of it on other nodes are part of its transfer.
    public struct ClusterVolume: Codable, Hashable, Sendable {
        public var Name: String
        public var NodeID: String
        /// The node's host name.
        public var Node: String
        /// The services that name it, including those without tasks.
        public var Services: [String] = []
        /// Bytes on the disk; nil if it was not measured.
        public var Size: Int64?
        /// The tasks and containers that use it now; nil if the node did not tell.
        public var Users: [String]?
        public var Backup: VolumeBackupState?
        public var TransferID: String?
        /// Set for an old copy: when its node may delete it.
        public var ExpiresAt: String?
        /// Overdue or failing backups; missing, stale or failing copies.
        public var Problems: [String] = []

        public init(Name: String, NodeID: String, Node: String) {
            self.Name = Name
            self.NodeID = NodeID
            self.Node = Node
        }
    }

    public struct VolumeBackupState: Codable, Hashable, Sendable {
        public var SavedAt: String?
        public var DueAt: String?
        public var Overdue: Bool
        /// Why the last attempt failed.
        public var Fault: String?

        public init(SavedAt: String? = nil, DueAt: String? = nil, Overdue: Bool = false, Fault: String? = nil) {
            self.SavedAt = SavedAt
            self.DueAt = DueAt
            self.Overdue = Overdue
            self.Fault = Fault
        }
    }

    /// A move or a standby copy.
    public struct VolumeTransfer: Codable, Hashable, Sendable {
        public enum Phase: String, Codable, Hashable, Sendable {
            case standby, copying, switching, switched, finished, cancelled
            case takenOver = "taken-over"
        }

        /// The present task of a slot that follows the volumes.
        public struct Task: Codable, Hashable, Sendable {
            /// `SERVICE.SLOT`.
            public var Name: String
            public var RunsOnTarget: Bool

            public init(Name: String, RunsOnTarget: Bool = false) {
                self.Name = Name
                self.RunsOnTarget = RunsOnTarget
            }
        }

        public var ID: String
        public var Volumes: [String]
        /// Host names.
        public var Source: String
        public var Target: String
        public var SourceID = ""
        public var TargetID = ""
        public var Phase: Phase
        /// When the phase began.
        public var Since: String?
        /// Nanoseconds between the refreshes of a standby copy.
        public var Interval: Int64?
        /// The moment that the copy shows; nil while it is incomplete.
        public var DataTime: String?
        public var Tasks: [Task] = []
        /// The bytes that the present pass has read, and the size of all volumes.
        public var CopiedBytes: Int64?
        public var TotalBytes: Int64?
        /// Why it makes no progress, or was cancelled.
        public var Fault: String?

        public init(ID: String, Volumes: [String], Source: String, Target: String, Phase: Phase) {
            self.ID = ID
            self.Volumes = Volumes
            self.Source = Source
            self.Target = Target
            self.Phase = Phase
        }
    }

    /// The volumes that a drain of a node would move with the task of a service.
    public struct DrainMove: Codable, Hashable, Sendable {
        public var ServiceID: String
        public var Volumes: [String]

        public init(ServiceID: String, Volumes: [String]) {
            self.ServiceID = ServiceID
            self.Volumes = Volumes
        }
    }

    /// A service that a drain would stop, because no other node can take its tasks.
    public struct DrainStop: Codable, Hashable, Sendable {
        public var ServiceID: String
        /// Why, and how the service can go on.
        public var Reason: String

        public init(ServiceID: String, Reason: String) {
            self.ServiceID = ServiceID
            self.Reason = Reason
        }
    }
}

extension Docker.TaskStatus {
    /// Precedes the time at the end of the message of a task that runs on a standby copy.
    public static let dataTimePrefix = "continues with the data of "

    /// The moment, in RFC 3339, that the task's standby copy showed; nil for other tasks.
    public var dataTime: String? {
        if let DataTime { return DataTime }
        // A status that was stored before 0.5.0 has it in the message only.
        guard let Message, let range = Message.ranges(of: Self.dataTimePrefix).last else { return nil }
        return String(Message[range.upperBound...])
    }
}
