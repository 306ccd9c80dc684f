// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    public struct Service: Codable, Hashable, Sendable {
        public var ID: String
        public var Version: ObjectVersion
        public var CreatedAt: String
        public var UpdatedAt: String
        public var Spec: ServiceSpec
        public var PreviousSpec: ServiceSpec?
        public var Endpoint: Endpoint
        public var UpdateStatus: UpdateStatus?
        /// Not in Docker's API: the status of the last rebalance, which is moving, completed or stopped.
        public var RebalanceStatus: UpdateStatus?
        /// Not in Docker's API: set for an autoscaled service.
        public var AutoscaleStatus: AutoscaleStatus?
        /// Not in Docker's API: set while the service has no tasks for lack of requests.
        public var AsleepSince: String?
        /// Not in Docker's API: true while the service's stack is stopped, and else nil.
        public var Stopped: Bool?
        /// Not in Docker's API: the failed tasks of replicas that have used up their restarts. Nil without such a limit.
        public var ExhaustedTasks: [String]?
        /// Set in lists, on request.
        public var ServiceStatus: ServiceStatus?
        /// Set for jobs.
        public var JobStatus: JobStatus?
    }

    public struct AutoscaleStatus: Codable, Hashable, Sendable {
        public var MinReplicas: UInt64
        public var MaxReplicas: UInt64
        /// The time and reason of the last change of the replica count; nil before the first.
        public var ChangedAt: String?
        public var Message: String?
    }

    public struct JobStatus: Codable, Hashable, Sendable {
        /// Identifies the newest run. Differs from earlier runs, but is not consecutive.
        public var JobIteration: ObjectVersion
        /// The start of the newest run; nil if the job has not run yet.
        public var LastExecution: String?

        public init(JobIteration: ObjectVersion, LastExecution: String? = nil) {
            self.JobIteration = JobIteration
            self.LastExecution = LastExecution
        }
    }

    public struct ServiceSpec: Codable, Hashable, Sendable {
        public var Name: String?
        public var Labels: [String: String]?
        public var TaskTemplate: TaskSpec?
        public var Mode: ServiceMode?
        public var UpdateConfig: UpdateConfig?
        public var RollbackConfig: UpdateConfig?
        /// Where old clients put the task's networks.
        public var Networks: [NetworkAttachmentConfig]?
        public var EndpointSpec: EndpointSpec?

        public init(Name: String? = nil) { self.Name = Name }
    }

    public struct ServiceMode: Codable, Hashable, Sendable {
        public var Replicated: ReplicatedService?
        public var Global: Empty?
        public var ReplicatedJob: JobMode?
        public var GlobalJob: Empty?
        public init(
            Replicated: ReplicatedService? = nil, Global: Empty? = nil, ReplicatedJob: JobMode? = nil,
            GlobalJob: Empty? = nil
        ) {
            self.Replicated = Replicated
            self.Global = Global
            self.ReplicatedJob = ReplicatedJob
            self.GlobalJob = GlobalJob
        }

        /// - Throws: `DecodingError` for an unknown mode, which would otherwise silently yield a replicated service.
        public init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: CodingKeys.self)
            Replicated = try fields.decodeIfPresent(ReplicatedService.self, forKey: .Replicated)
            Global = try fields.decodeIfPresent(Empty.self, forKey: .Global)
            ReplicatedJob = try fields.decodeIfPresent(JobMode.self, forKey: .ReplicatedJob)
            GlobalJob = try fields.decodeIfPresent(Empty.self, forKey: .GlobalJob)
            guard chosen.isEmpty else { return }
            let others = try decoder.container(keyedBy: PathStep.self)
            for name in others.allKeys where try !others.decodeNil(forKey: name) {
                throw DecodingError.dataCorruptedError(
                    forKey: name, in: others,
                    debugDescription: "not a mode of services; use Replicated, Global, ReplicatedJob or GlobalJob")
            }
        }

        /// The names of the modes that are set. A valid spec has one, or none for Docker's default.
        public var chosen: [String] {
            [
                ("Replicated", Replicated != nil), ("Global", Global != nil), ("ReplicatedJob", ReplicatedJob != nil),
                ("GlobalJob", GlobalJob != nil),
            ].filter(\.1).map(\.0)
        }
    }

    public struct ReplicatedService: Codable, Hashable, Sendable {
        public var Replicas: UInt64?
        public init(Replicas: UInt64? = nil) { self.Replicas = Replicas }
    }

    public struct JobMode: Codable, Hashable, Sendable {
        public var MaxConcurrent: UInt64?
        public var TotalCompletions: UInt64?
        public init(MaxConcurrent: UInt64? = nil, TotalCompletions: UInt64? = nil) {
            self.MaxConcurrent = MaxConcurrent
            self.TotalCompletions = TotalCompletions
        }
    }

    public struct UpdateConfig: Codable, Hashable, Sendable {
        public var Parallelism: UInt64?
        /// Nanoseconds.
        public var Delay: Int64?
        public var FailureAction: String?
        /// Nanoseconds.
        public var Monitor: Int64?
        public var MaxFailureRatio: Double?
        public var Order: String?
        public init(Parallelism: UInt64? = nil) { self.Parallelism = Parallelism }
    }

    public struct EndpointSpec: Codable, Hashable, Sendable {
        public var Mode: String?
        public var Ports: [PortConfig]?
        public init(Mode: String? = nil, Ports: [PortConfig]? = nil) {
            self.Mode = Mode
            self.Ports = Ports
        }
    }

    public struct PortConfig: Codable, Hashable, Sendable {
        public var Name: String?
        public var portProtocol: String?
        public var TargetPort: UInt16?
        public var PublishedPort: UInt16?
        public var PublishMode: String?
        /// Not in Docker's API: the host address to bind; nil or empty for all addresses.
        public var HostIP: String?

        public init(
            TargetPort: UInt16? = nil, PublishedPort: UInt16? = nil, portProtocol: String? = nil,
            PublishMode: String? = nil
        ) {
            self.TargetPort = TargetPort
            self.PublishedPort = PublishedPort
            self.portProtocol = portProtocol
            self.PublishMode = PublishMode
        }

        private enum CodingKeys: String, CodingKey {
            case Name, TargetPort, PublishedPort, PublishMode, HostIP
            case portProtocol = "Protocol"
        }
    }

    public struct Endpoint: Codable, Hashable, Sendable {
        public var Spec: EndpointSpec?
        public var Ports: [PortConfig]?
        public var VirtualIPs: [EndpointVirtualIP]?
        public init(
            Spec: EndpointSpec? = nil, Ports: [PortConfig]? = nil, VirtualIPs: [EndpointVirtualIP]? = nil
        ) {
            self.Spec = Spec
            self.Ports = Ports
            self.VirtualIPs = VirtualIPs
        }
    }

    public struct EndpointVirtualIP: Codable, Hashable, Sendable {
        public var NetworkID: String?
        /// With the length of the network's prefix: `10.0.1.5/24`.
        public var Addr: String?
        public init(NetworkID: String? = nil, Addr: String? = nil) {
            self.NetworkID = NetworkID
            self.Addr = Addr
        }
    }

    public struct UpdateStatus: Codable, Hashable, Sendable {
        public var State: String?
        public var StartedAt: String?
        public var CompletedAt: String?
        public var Message: String?
        /// Not in Docker's API: true while the update tests a canary, otherwise nil.
        public var Canary: Bool?
        public var Cause: StatusCause?
    }

    /// The response to `POST /services/{id}/rebalance`, which Docker does not have. Lists the first tasks to be moved.
    public struct RebalanceAnswer: Codable, Hashable, Sendable {
        public var Moves: [TaskMove]
        /// If there are no moves: a move that would spread the tasks better, but to a node without room.
        public var Hindered: TaskMove?
        public init(Moves: [TaskMove], Hindered: TaskMove? = nil) {
            self.Moves = Moves
            self.Hindered = Hindered
        }
    }

    public struct TaskMove: Codable, Hashable, Sendable {
        public var TaskID: String
        public var Slot: UInt64
        /// Ids of nodes.
        public var From: String
        public var To: String
        public init(TaskID: String, Slot: UInt64, From: String, To: String) {
            self.TaskID = TaskID
            self.Slot = Slot
            self.From = From
            self.To = To
        }
    }

    public struct ServiceStatus: Codable, Hashable, Sendable {
        public var RunningTasks: UInt64
        public var DesiredTasks: UInt64
        public var CompletedTasks: UInt64
        public init(RunningTasks: UInt64, DesiredTasks: UInt64, CompletedTasks: UInt64) {
            self.RunningTasks = RunningTasks
            self.DesiredTasks = DesiredTasks
            self.CompletedTasks = CompletedTasks
        }
    }
}
