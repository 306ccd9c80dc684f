// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// A container in `GET /containers/json`.
    public struct ContainerSummary: Codable, Hashable, Sendable {
        public var Id: String
        /// Each with a leading slash.
        public var Names: [String]
        public var Image: String
        public var ImageID: String
        public var Command: String
        /// Seconds since 1970.
        public var Created: Int64
        public var Ports: [Port]
        /// The sizes are set only on request.
        public var SizeRw: Int64?
        public var SizeRootFs: Int64?
        /// Not in Docker's API: the size of the container's log in bytes. Only in `GET /system/df`.
        public var SizeLog: Int64?
        public var Labels: [String: String]
        public var State: String
        /// Human-readable: `Up 3 minutes (healthy)`.
        public var Status: String
        /// Set since API 1.52.
        public var Health: SummaryHealth?
        public var HostConfig: SummaryHostConfig
        public var NetworkSettings: SummaryNetworks
        public var Mounts: [MountPoint]

        public init(
            Id: String, Names: [String], Image: String, ImageID: String, Command: String, Created: Int64,
            State: String, Status: String, Labels: [String: String]
        ) {
            self.Id = Id
            self.Names = Names
            self.Image = Image
            self.ImageID = ImageID
            self.Command = Command
            self.Created = Created
            self.State = State
            self.Status = Status
            self.Labels = Labels
            Ports = []
            HostConfig = SummaryHostConfig()
            NetworkSettings = SummaryNetworks()
            Mounts = []
        }
    }

    public struct SummaryHealth: Codable, Hashable, Sendable {
        /// `none` unless the container runs and has a health check.
        public var Status: String?
        public var FailingStreak: Int?

        public init(_ health: Health?) {
            Status = health?.Status ?? "none"
            FailingStreak = health?.FailingStreak ?? 0
        }
    }

    public struct SummaryHostConfig: Codable, Hashable, Sendable {
        public var NetworkMode: String?
        public var Annotations: [String: String]?
        public init() {}
    }

    public struct SummaryNetworks: Codable, Hashable, Sendable {
        /// Keyed by network name.
        public var Networks: [String: EndpointSettings] = [:]
        public init() {}
    }

    public struct Port: Codable, Hashable, Sendable {
        public var IP: String?
        public var PrivatePort: UInt16
        public var PublicPort: UInt16?
        public var portType: String

        public init(IP: String? = nil, PrivatePort: UInt16, PublicPort: UInt16? = nil, portType: String) {
            self.IP = IP
            self.PrivatePort = PrivatePort
            self.PublicPort = PublicPort
            self.portType = portType
        }

        private enum CodingKeys: String, CodingKey {
            case IP, PrivatePort, PublicPort
            case portType = "Type"
        }
    }

    public struct MountPoint: Codable, Hashable, Sendable {
        public var mountType: String
        /// The volume's name.
        public var Name: String?
        public var Source: String
        public var Destination: String
        public var Driver: String?
        public var Mode: String
        public var RW: Bool
        public var Propagation: String

        public init(mountType: String, Source: String, Destination: String, RW: Bool) {
            self.mountType = mountType
            self.Source = Source
            self.Destination = Destination
            self.RW = RW
            Mode = ""
            Propagation = ""
        }

        private enum CodingKeys: String, CodingKey {
            case mountType = "Type"
            case Name, Source, Destination, Driver, Mode, RW, Propagation
        }
    }
}
