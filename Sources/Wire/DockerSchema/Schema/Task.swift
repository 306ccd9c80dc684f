// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    public struct Task: Codable, Hashable, Sendable {
        public var ID: String
        public var Version: ObjectVersion
        public var CreatedAt: String
        public var UpdatedAt: String
        public var Name: String?
        public var Labels: [String: String]?
        @Boxed public var Spec: TaskSpec
        public var ServiceID: String?
        public var Slot: UInt64?
        public var NodeID: String?
        public var Status: TaskStatus
        public var DesiredState: String
        /// Set for a job's task.
        public var JobIteration: ObjectVersion?
        /// Not in Docker's API: true for a canary task, otherwise nil.
        public var Canary: Bool?
        public var NetworksAttachments: [NetworkAttachment]?
        /// The generic resources assigned to this task.
        public var GenericResources: [GenericResource]?
    }

    public struct TaskStatus: Codable, Hashable, Sendable {
        public var Timestamp: String?
        public var State: String
        public var Message: String?
        public var Err: String?
        public var Cause: StatusCause?
        /// Not in Docker's API: see ``dataTime``.
        public var DataTime: String?
        public var ContainerStatus: ContainerStatus?
        public var PortStatus: PortStatus?
    }

    public struct ContainerStatus: Codable, Hashable, Sendable {
        public var ContainerID: String?
        public var PID: Int32?
        public var ExitCode: Int32?
        /// Not in Docker's API: `starting`, `healthy` or `unhealthy`, if the task has a health check.
        public var Health: String?
        /// Not in Docker's API: whether the task is ready for clients, if it is running and has a readiness probe.
        public var Ready: Bool?
        /// Not in Docker's API: the TCP ports at which clients reach the program, if its node measures them.
        public var ListeningPorts: [UInt16]?
        /// Not in Docker's API: the faults that its node has measured, such as `memory-kill`.
        public var Findings: [String]?
    }

    public struct PortStatus: Codable, Hashable, Sendable {
        public var Ports: [PortConfig]?
    }

    public struct NetworkAttachment: Codable, Hashable, Sendable {
        public var Network: AttachedNetwork?
        /// CIDR.
        public var Addresses: [String]?
    }

    /// The network of an attachment, in the format of swarm objects.
    public struct AttachedNetwork: Codable, Hashable, Sendable {
        public var ID: String
        public var Spec: AttachedNetworkSpec?
    }

    public struct AttachedNetworkSpec: Codable, Hashable, Sendable {
        public var Name: String
        public var Ingress: Bool?
    }

    public struct TaskSpec: Codable, Hashable, Sendable {
        public var ContainerSpec: ContainerSpec?
        public var Resources: ResourceRequirements?
        public var RestartPolicy: RestartPolicy?
        public var Placement: Placement?
        public var Networks: [NetworkAttachmentConfig]?
        public var LogDriver: Driver?
        public var ForceUpdate: UInt64?
        /// Only `container` is supported.
        public var Runtime: String?
        public init() {}
    }

    public struct ResourceRequirements: Codable, Hashable, Sendable {
        public var Limits: Resources?
        public var Reservations: Resources?
        /// Swap in addition to the memory limit; -1 is unlimited.
        public var SwapBytes: Int64?
        /// 0 to 100; -1 keeps the node's setting.
        public var MemorySwappiness: Int64?
        public init(
            Limits: Resources? = nil, Reservations: Resources? = nil, SwapBytes: Int64? = nil,
            MemorySwappiness: Int64? = nil
        ) {
            self.Limits = Limits
            self.Reservations = Reservations
            self.SwapBytes = SwapBytes
            self.MemorySwappiness = MemorySwappiness
        }
    }

    public struct RestartPolicy: Codable, Hashable, Sendable {
        public var Condition: String?
        /// Nanoseconds.
        public var Delay: Int64?
        public var MaxAttempts: UInt64?
        /// Nanoseconds.
        public var Window: Int64?
        public init() {}
    }

    public struct Placement: Codable, Hashable, Sendable {
        public var Constraints: [String]?
        public var Preferences: [PlacementPreference]?
        public var MaxReplicas: UInt64?
        /// The image's platforms, as resolved by the client or the manager.
        public var Platforms: [Platform]?
        public init() {}
    }

    public struct PlacementPreference: Codable, Hashable, Sendable {
        public var Spread: SpreadPreference?
        public init(Spread: SpreadPreference? = nil) { self.Spread = Spread }
    }

    public struct SpreadPreference: Codable, Hashable, Sendable {
        public var SpreadDescriptor: String
        public init(SpreadDescriptor: String) { self.SpreadDescriptor = SpreadDescriptor }
    }

    public struct NetworkAttachmentConfig: Codable, Hashable, Sendable {
        public var Target: String?
        public var Aliases: [String]?
        /// Not in Docker's API: a fixed address for the task, for services that run one task at a time. An update that
        /// omits it keeps it; an empty string releases it.
        public var IPv4Address: String?
        public init(Target: String? = nil, Aliases: [String]? = nil, IPv4Address: String? = nil) {
            self.Target = Target
            self.Aliases = Aliases
            self.IPv4Address = IPv4Address
        }
    }
}
