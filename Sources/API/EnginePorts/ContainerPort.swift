public import ClusterModel
public import DockerSchema
public import LinuxSystem
public import Primitives

/// This node's containers: plain ones, and those of tasks. The daemon implements it; every method throws ``Failure``.
///
/// A container is named by its id, an id prefix, or its name. A task's container can also be named by the task.
public protocol ContainerPort: Sendable {
    /// All containers, including exited ones, newest first.
    func containers() async throws -> [ContainerDetails]
    /// The phases of all containers, in no order. Much cheaper than ``containers()``.
    func phases() async -> [ContainerState.Phase]
    func census() async -> ContainerCensus
    func container(_ name: String) async throws -> ContainerDetails

    /// - Returns: the new container's id, and a warning for each setting that is not applied as requested.
    func create(_ request: ContainerRequest) async throws -> (id: String, warnings: [String])
    /// - Returns: false if the container is already running.
    func start(_ name: String) async throws -> Bool
    /// Sends the signal, waits, then kills. nil selects the container's setting or Docker's default; a negative timeout
    /// waits forever.
    ///
    /// - Returns: false if the container is not running.
    func stop(_ name: String, signal: String?, timeoutSeconds: Int?) async throws -> Bool
    func restart(_ name: String, signal: String?, timeoutSeconds: Int?) async throws
    func kill(_ name: String, signal: String?) async throws
    func pause(_ name: String) async throws
    func unpause(_ name: String) async throws
    func rename(_ name: String, to newName: String) async throws
    /// Changes resource limits and the restart policy, also while the container runs. nil fields are unchanged.
    func update(_ name: String, _ changes: HostConfig) async throws -> [String]
    func remove(_ name: String, force: Bool, withVolumes: Bool) async throws
    /// Returns when the condition holds, immediately if it already does.
    ///
    /// - Parameter isWatched: called once, as soon as no later exit can be missed. The client then starts the
    ///   container.
    func wait(
        for name: String, _ condition: WaitCondition, isWatched: @escaping @Sendable () -> Void
    ) async throws -> ContainerEnd

    /// Attaches to the streams of the container's main process, from now on.
    func attach(_ name: String, _ request: AttachRequest) async throws -> ProgramStreams
    /// Emits the event for a client that has detached with the detach keys while the program keeps running.
    ///
    /// - Parameter exec: nil if the client was attached to the main process.
    func clientDetached(from container: String, exec: String?) async
    func resize(_ name: String, columns: UInt16, rows: UInt16) async throws
    /// Connects to a TCP port in the container, which need not be published.
    func connect(to name: String, port: UInt16) async throws -> SharedDescriptor

    /// Creates an exec, which ``startExec(_:isDetached:)`` runs.
    func createExec(in name: String, _ request: APIExecRequest) async throws -> String
    /// - Returns: the exec's streams; nil if `isDetached`.
    func startExec(_ id: String, isDetached: Bool) async throws -> ProgramStreams?
    func resizeExec(_ id: String, columns: UInt16, rows: UInt16) async throws
    func exec(_ id: String) async throws -> ExecDetails
    /// Returns when a started exec has exited and ``exec(_:)`` has its exit code.
    func awaitExecEnd(_ id: String) async throws

    /// Lines of the container's log, oldest first.
    func logs(of name: String, _ options: LogOptions) async throws -> AsyncThrowingStream<ContainerLogLine, any Error>
    /// Creates a meter for repeated sampling of containers' resource usage.
    func usageMeter() -> any UsageMeter
    /// The rows of ps(1) for the container's processes, titles first.
    func processes(of name: String, arguments: String) async throws -> [[String]]

    /// Events of this node's containers, from now on. Ending the iteration stops the producer.
    func containerEvents() -> AsyncStream<NodeEvent>
}

/// Makes Docker's type available under this module's name.
public typealias HostConfig = Docker.HostConfig

/// The parameters of `POST /containers/create`.
public struct ContainerRequest: Sendable {
    /// If empty, a name is generated.
    public var name: String
    public var definition: Docker.ContainerCreate

    public init(name: String, definition: Docker.ContainerCreate) {
        self.name = name
        self.definition = definition
    }
}

/// A container's configuration and current state.
public struct ContainerDetails: Sendable {
    /// 64 hexadecimal digits.
    public var id: String
    /// Without a leading slash.
    public var name: String
    public var created: Timestamp
    /// The requested configuration, completed with the image's defaults.
    public var definition: Docker.ContainerCreate
    /// `sha256:…`.
    public var imageID: String
    /// The program and its arguments.
    public var command: [String]
    public var state: ContainerState
    public var restartCount: Int
    public var mounts: [ContainerMount]
    /// Keyed by network name.
    public var networks: [String: Docker.EndpointSettings]
    /// The currently published ports, keyed like `80/tcp`.
    public var ports: [String: [Docker.PortBinding]]
    public var logPath: String
    /// The directory of its hosts, hostname and resolv.conf; nil before the first start.
    public var filesFolder: String?
    /// The ids of the container's execs that have not exited. Not filled in for lists.
    public var execs: [String] = []
    /// The AppArmor profile of a running container. Not filled in for lists.
    public var appArmorProfile: String?
    /// Whether the container belongs to a task. Clients cannot rename or start such a container.
    public var isTask: Bool
    /// The container's task, with the status that its node reports.
    public var task: ClusterTask?

    public init(id: String, name: String, created: Timestamp, definition: Docker.ContainerCreate, state: ContainerState)
    {
        self.id = id
        self.name = name
        self.created = created
        self.definition = definition
        self.state = state
        imageID = ""
        command = []
        restartCount = 0
        mounts = []
        networks = [:]
        ports = [:]
        logPath = ""
        isTask = false
    }
}

public struct ContainerState: Hashable, Sendable {
    public enum Phase: String, Hashable, Sendable {
        case created, running, paused, restarting, removing, exited, dead
    }

    public var phase: Phase
    /// 0 if the container is not running.
    public var pid: Int32
    public var exitCode: Int32
    /// Why the container failed to start. For a task's container, the error in the task's status.
    public var error: String
    public var wasOutOfMemory: Bool
    /// nil if it has never started.
    public var startedAt: Timestamp?
    public var finishedAt: Timestamp?
    /// nil if the container has no health check.
    public var health: Docker.Health?
    /// nil if the container has no readiness probe.
    public var isReady: Bool?

    public init(
        phase: Phase, pid: Int32 = 0, exitCode: Int32 = 0, error: String = "", wasOutOfMemory: Bool = false,
        startedAt: Timestamp? = nil, finishedAt: Timestamp? = nil, health: Docker.Health? = nil
    ) {
        self.phase = phase
        self.pid = pid
        self.exitCode = exitCode
        self.error = error
        self.wasOutOfMemory = wasOutOfMemory
        self.startedAt = startedAt
        self.finishedAt = finishedAt
        self.health = health
    }
}

public struct ContainerMount: Hashable, Sendable {
    /// `bind`, `volume`, `tmpfs` or `image`.
    public var kind: String
    /// The volume's name.
    public var name: String
    /// The volume's driver: a plugin's name, or the built-in `local`.
    public var driver = "local"
    /// A path on this machine, or an image name.
    public var source: String
    /// The path inside the volume or image that is mounted; empty for the root.
    public var subpath = ""
    /// The id of a mounted image, since its name may refer to another one by now. Empty if unknown.
    public var imageID = ""
    public var target: String
    public var isReadOnly: Bool
    /// The propagation of a bind mount, such as `rprivate`.
    public var propagation: String

    public init(
        kind: String, name: String = "", source: String, target: String, isReadOnly: Bool, propagation: String = ""
    ) {
        self.kind = kind
        self.name = name
        self.source = source
        self.target = target
        self.isReadOnly = isReadOnly
        self.propagation = propagation
    }
}

public enum WaitCondition: String, Hashable, Sendable {
    case notRunning = "not-running"
    case nextExit = "next-exit"
    case removed
}

public struct ContainerEnd: Hashable, Sendable {
    public var exitCode: Int32
    /// The reason why the container failed to start; empty if it ran.
    public var error: String

    public init(exitCode: Int32, error: String = "") {
        self.exitCode = exitCode
        self.error = error
    }
}

/// The streams of a running program that a client attaches to.
public struct AttachRequest: Hashable, Sendable {
    public var input: Bool
    public var output: Bool
    public var error: Bool

    package init(input: Bool, output: Bool, error: Bool) {
        self.input = input
        self.output = output
        self.error = error
    }
}

/// A program's streams, as descriptors owned by the receiver. They carry only the program's input and output.
///
/// EOF on the output means that the program has exited or closed it. A terminal reports this as `EIO`.
public enum ProgramStreams: Sendable {
    /// The terminal's master side, for both directions, without frames.
    case terminal(SharedDescriptor)
    /// The program's pipes; nil for streams that were not requested.
    case pipes(input: SharedDescriptor?, output: SharedDescriptor?, error: SharedDescriptor?)
    /// A stream socket. Output already has Docker's frames (8 bytes of header each) unless `isTerminal`. Bytes written
    /// to it are the program's input. A half-close closes that input if the container was configured so, and otherwise
    /// ends the whole attachment.
    case socket(SharedDescriptor, isTerminal: Bool)
}

/// A program to run in a container.
public struct APIExecRequest: Hashable, Sendable {
    public var arguments: [String]
    public var environment: [String]
    /// If empty, the container's user.
    public var user: String
    public var workingDirectory: String
    public var isPrivileged: Bool
    public var hasTerminal: Bool
    /// The initial terminal size; nil if unknown.
    public var size: APITerminalSize?
    public var input: Bool
    public var output: Bool
    public var error: Bool
    /// The client's detach keys, stored for inspection.
    public var detachKeys: String

    public init(arguments: [String]) {
        self.arguments = arguments
        environment = []
        user = ""
        workingDirectory = ""
        isPrivileged = false
        hasTerminal = false
        size = nil
        input = false
        output = false
        error = false
        detachKeys = ""
    }
}

public struct APITerminalSize: Hashable, Sendable {
    public var columns: UInt16
    public var rows: UInt16

    package init(columns: UInt16, rows: UInt16) {
        self.columns = columns
        self.rows = rows
    }
}

public struct ExecDetails: Sendable {
    public var id: String
    public var containerID: String
    public var request: APIExecRequest
    public var isRunning: Bool
    /// nil until the exec has exited.
    public var exitCode: Int32?
    public var pid: Int32
    /// Set if its program could not be started.
    public var cause: StartCause?

    public init(
        id: String, containerID: String, request: APIExecRequest, isRunning: Bool, exitCode: Int32?, pid: Int32
    ) {
        self.id = id
        self.containerID = containerID
        self.request = request
        self.isRunning = isRunning
        self.exitCode = exitCode
        self.pid = pid
    }

    /// An exec can be started only once.
    public var wasStarted: Bool { isRunning || exitCode != nil }
}

public struct ContainerLogLine: Hashable, Sendable {
    public var isError: Bool
    public var time: Timestamp
    /// Includes the newline, except in non-final chunks of a long line.
    public var bytes: [UInt8]
    /// The daemon wrote the line, about missing output.
    public var isNotice = false

    public init(isError: Bool, time: Timestamp, bytes: [UInt8]) {
        self.isError = isError
        self.time = time
        self.bytes = bytes
    }
}

/// Samples containers' resource usage. The files opened for a container stay open between samples, until `forget` is
/// called or the meter is released.
public protocol UsageMeter: Sendable {
    /// Samples all containers at the same time.
    ///
    /// - Parameter ids: 64 hexadecimal digits each.
    /// - Returns: the readings in the order of `ids`.
    func read(_ ids: [String]) async -> [UsageReading]
    func forget(_ id: String)
}

public enum UsageReading: Sendable {
    case running(ContainerUsage)
    /// The container exists but is not running.
    case resting
    case gone
}

/// A container's current resource usage, and its totals since it started.
public struct ContainerUsage: Hashable, Sendable {
    public struct Interface: Hashable, Sendable {
        public var name: String
        public var receivedBytes: UInt64 = 0
        public var receivedPackets: UInt64 = 0
        public var receiveErrors: UInt64 = 0
        public var receiveDrops: UInt64 = 0
        public var sentBytes: UInt64 = 0
        public var sentPackets: UInt64 = 0
        public var sendErrors: UInt64 = 0
        public var sendDrops: UInt64 = 0

        public init(name: String) { self.name = name }
    }

    public struct BlockDevice: Hashable, Sendable {
        public var major: UInt64
        public var minor: UInt64
        public var readBytes: UInt64
        public var writtenBytes: UInt64
        public var reads: UInt64 = 0
        public var writes: UInt64 = 0

        public init(major: UInt64, minor: UInt64, readBytes: UInt64, writtenBytes: UInt64) {
            self.major = major
            self.minor = minor
            self.readBytes = readBytes
            self.writtenBytes = writtenBytes
        }
    }

    public var time: Timestamp = .zero
    public var cpuNanoseconds: UInt64 = 0
    public var userNanoseconds: UInt64 = 0
    public var systemNanoseconds: UInt64 = 0
    public var periods: UInt64 = 0
    public var throttledPeriods: UInt64 = 0
    public var throttledNanoseconds: UInt64 = 0
    /// Total time of all CPUs of the machine, busy or idle.
    public var machineCPUNanoseconds: UInt64 = 0
    public var onlineCPUs: Int = 0
    public var memoryBytes: UInt64 = 0
    /// All counters of the kernel's memory.stat.
    public var memoryDetails = NamedCounts()
    /// The container's memory limit, or the machine's total memory if it has none.
    public var memoryLimitBytes: UInt64 = 0
    public var processes: UInt64 = 0
    /// 0 means no limit.
    public var processLimit: UInt64 = 0
    public var interfaces: [Interface] = []
    public var devices: [BlockDevice] = []
    public var extras = CgroupExtras()

    public init() {}
}

/// An event of this node's containers, images, volumes or networks.
public struct NodeEvent: Hashable, Sendable {
    /// `container`, `image`, `volume`, `network`.
    public var kind: String
    public var action: String
    public var id: String
    public var attributes: [String: String]
    public var time: Timestamp

    public init(kind: String, action: String, id: String, attributes: [String: String], time: Timestamp) {
        self.kind = kind
        self.action = action
        self.id = id
        self.attributes = attributes
        self.time = time
    }
}
