// swift-format-ignore-file: AlwaysUseLowerCamelCase

// The data of slots that wait for their volumes: extensions of Docker's API.
extension Docker {
    /// One mount of a slot, in the answer to `GET /swarm/volumes/slots`.
    public struct SlotVolume: Codable, Hashable, Sendable {
        public var ServiceID: String
        public var Service: String
        public var Slot: UInt64
        /// The path in the container.
        public var Target: String
        /// The name under which the slot last had the data, or else the spec's.
        public var Volume: String
        /// The node that last had the data; nil if the slot has not run yet.
        public var NodeID: String?
        public var Anonymous = false
        /// False if the volume is known to have only the files of an image.
        public var Written = true
        /// No ready node has the data under the name that the next task mounts.
        public var Missing = false
        /// The data exists, but the service or the volume has a new name.
        public var Renamed = false
        /// A choice needs `force`, because an unreachable node may still run the task.
        public var NeedsForce = false
        /// The name of a node that is out of reach, and on which the slot's task was running.
        public var MayRunOn: String?
        /// The slot waits for a choice even if the node with its data is removed.
        public var Protected: Bool?
        /// Newest first.
        public var Candidates: [SlotCandidate] = []

        public init(ServiceID: String, Service: String, Slot: UInt64, Target: String, Volume: String) {
            self.ServiceID = ServiceID
            self.Service = Service
            self.Slot = Slot
            self.Target = Target
            self.Volume = Volume
        }
    }

    /// Data on a node that a slot can continue with.
    public struct SlotCandidate: Codable, Hashable, Sendable {
        public enum Kind: String, Codable, Hashable, Sendable {
            case volume, copy, aside
        }

        /// What the data is to that which the slot last ran on.
        public enum Relation: String, Codable, Hashable, Sendable {
            case same, earlier, later, branch, unrelated
        }

        public var Name: String
        public var NodeID: String
        /// The node's host name.
        public var Node: String
        public var Kind: Kind
        public var Relation: Relation?
        /// The moment that a copy shows, or when a container last started or stopped using a volume.
        public var Time: String?
        public var Size: Int64?
        public var NodeReady = true
        /// Set for an old copy: when its node may delete it.
        public var ExpiresAt: String?

        public init(Name: String, NodeID: String, Node: String, Kind: Kind) {
            self.Name = Name
            self.NodeID = NodeID
            self.Node = Node
            self.Kind = Kind
        }
    }

    /// The answer to `POST /swarm/volumes/use`.
    public struct VolumeChosen: Codable, Hashable, Sendable {
        /// The mount before the choice.
        public var Mount: SlotVolume
        /// The name and the node that the data has from now on.
        public var Volume: String
        public var NodeID: String
        public var Node: String
        /// False if the slot has this data already.
        public var Changed = true
        public var Notes: [String] = []
        /// The slot's other mounts that need a choice on this node before the task starts.
        public var OpenTargets: [String] = []

        public init(Mount: SlotVolume, Volume: String, NodeID: String, Node: String) {
            self.Mount = Mount
            self.Volume = Volume
            self.NodeID = NodeID
            self.Node = Node
        }
    }
}
