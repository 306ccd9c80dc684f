// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// `GET /containers/{id}/json`. ``Container/defaults`` has the other fields that clients expect.
    public struct Container: Codable, Hashable, Sendable {
        public var Id: String
        public var Created: String
        public var Path: String
        public var Args: [String]
        public var State: ContainerState
        /// `sha256:…`.
        public var Image: String
        public var LogPath: String
        /// The container's execs that have not exited.
        public var ExecIDs: [String]?
        /// With a leading slash.
        public var Name: String
        public var RestartCount: Int
        public var AppArmorProfile: String?
        public var HostConfig: HostConfig
        public var SizeRw: Int64?
        public var SizeRootFs: Int64?
        public var Mounts: [MountPoint]
        public var Config: ContainerConfig
        public var NetworkSettings: NetworkSettings

        public init(Id: String, Name: String, Created: String, State: ContainerState) {
            self.Id = Id
            self.Name = Name
            self.Created = Created
            self.State = State
            Path = ""
            Args = []
            Image = ""
            LogPath = ""
            RestartCount = 0
            HostConfig = Docker.HostConfig()
            Mounts = []
            Config = ContainerConfig()
            NetworkSettings = Docker.NetworkSettings()
        }
    }

    public struct ContainerState: Codable, Hashable, Sendable {
        public var Status: String
        /// Also true while the container is paused or restarting.
        public var Running: Bool
        public var Paused: Bool
        public var Restarting: Bool
        public var OOMKilled: Bool
        public var Dead: Bool
        public var Pid: Int32
        public var ExitCode: Int32
        public var Error: String
        /// ``never`` if the container has not started.
        public var StartedAt: String
        public var FinishedAt: String
        public var Health: Health?
        /// Not in Docker's API: whether a service's container is ready for clients, if it has a readiness probe.
        /// `Error` has the reason if it is not.
        public var Ready: Bool?

        public static let never = "0001-01-01T00:00:00Z"

        public init(Status: String) {
            self.Status = Status
            (Running, Paused, Restarting, OOMKilled, Dead) = (false, false, false, false, false)
            (Pid, ExitCode, Error) = (0, 0, "")
            (StartedAt, FinishedAt) = (ContainerState.never, ContainerState.never)
        }
    }

    public struct Health: Codable, Hashable, Sendable {
        public struct Probe: Codable, Hashable, Sendable {
            public var Start: String
            public var End: String
            public var ExitCode: Int32
            public var Output: String
            public init(Start: String, End: String, ExitCode: Int32, Output: String) {
                self.Start = Start
                self.End = End
                self.ExitCode = ExitCode
                self.Output = Output
            }
        }

        /// `starting`, `healthy` or `unhealthy`. Also `unhealthy` once the container has exited.
        public var Status: String
        public var FailingStreak: Int
        /// The last five, the oldest first.
        public var Log: [Probe]
        public init(Status: String, FailingStreak: Int = 0, Log: [Probe] = []) {
            self.Status = Status
            self.FailingStreak = FailingStreak
            self.Log = Log
        }
    }

    /// The top-level addresses are those in the network `bridge`, for older clients that do not read `Networks`.
    public struct NetworkSettings: Codable, Hashable, Sendable {
        /// Keyed like `80/tcp`; null for a port that is exposed but not published.
        public var Ports: [String: [PortBinding]?] = [:]
        public var EndpointID: String = ""
        public var Gateway: String = ""
        public var IPAddress: String = ""
        public var IPPrefixLen: Int = 0
        public var MacAddress: String = ""
        public var GlobalIPv6Address: String = ""
        public var GlobalIPv6PrefixLen: Int = 0
        public var IPv6Gateway: String = ""
        public var Networks: [String: EndpointSettings] = [:]
        public init() {}
    }
}
