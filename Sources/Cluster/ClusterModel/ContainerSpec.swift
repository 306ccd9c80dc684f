public import Primitives

/// The configuration of a task's container. An empty string, an empty list or nil selects the image's default.
public struct ContainerSpec: Hashable, Sendable {
    /// As the user wrote it, then `@sha256:…` once it is pinned.
    public var image: String
    public var labels: [String: String]
    /// Replaces the image's entrypoint.
    public var command: [String]
    /// Replaces the image's command.
    public var arguments: [String]
    public var hostname: String
    /// `KEY=VALUE`.
    public var environment: [String]
    public var workingDirectory: String
    /// `name`, `uid`, `name:group` or `uid:gid`.
    public var user: String
    public var groups: [String]
    public var capabilitiesAdded: [String]
    public var capabilitiesDropped: [String]
    public var sysctls: [String: String]
    public var ulimits: [Ulimit]
    public var noNewPrivileges: Bool
    /// Runs a small init as pid 1 that reaps orphans.
    public var initProcess: Bool
    public var terminal: Bool
    public var openStdin: Bool
    public var readOnly: Bool
    public var stopSignal: String
    public var stopGracePeriod: Duration
    public var healthcheck: Healthcheck?
    public var mounts: [Mount]
    public var secrets: [FileReference<SecretID>]
    public var configs: [FileReference<ConfigID>]
    /// Lines of /etc/hosts: `ADDRESS NAME`.
    public var hosts: [String]
    public var dns: DNSConfig
    public var oomScoreAdjustment: Int
    /// Credentials for pulling the image. They do not affect what runs, and are never shown.
    public var registryAuth: RegistryAuth?
    /// Compose's `pre_start`. Each runs to its end in a container of its own, with this one's mounts and network, before
    /// the main process starts. A failing step ends the task.
    public var startSteps: [ContainerHook] = []
    /// Run in order after the main process has started. A failing hook ends the task.
    public var startHooks: [ContainerHook] = []
    /// Run in order before the main process gets the stop signal.
    public var stopHooks: [ContainerHook] = []
    private var ownHost = OwnHost.usual
    private var ownReadiness = OwnReadiness.none

    public init(image: String) {
        self.image = image
        labels = [:]
        command = []
        arguments = []
        hostname = ""
        environment = []
        workingDirectory = ""
        user = ""
        groups = []
        capabilitiesAdded = []
        capabilitiesDropped = []
        sysctls = [:]
        ulimits = []
        noNewPrivileges = false
        initProcess = false
        terminal = false
        openStdin = false
        readOnly = false
        stopSignal = ""
        stopGracePeriod = .seconds(10)
        healthcheck = nil
        mounts = []
        secrets = []
        configs = []
        hosts = []
        dns = DNSConfig()
        oomScoreAdjustment = 0
        registryAuth = nil
    }

    /// Boxed, because most tasks have default host settings, which then cost only one reference.
    private indirect enum OwnHost: Hashable, Sendable {
        case usual
        case settings(HostSettings)
    }

    public var host: HostSettings {
        get { if case .settings(let host) = ownHost { host } else { HostSettings() } }
        set { ownHost = newValue == HostSettings() ? .usual : .settings(newValue) }
    }

    public var hasHostSettings: Bool { ownHost != .usual }

    private indirect enum OwnReadiness: Hashable, Sendable {
        case none
        case probed(Readiness)
    }

    /// Nil if the container takes traffic as soon as it runs.
    public var readiness: Readiness? {
        get { if case .probed(let readiness) = ownReadiness { readiness } else { nil } }
        set { ownReadiness = newValue.map { .probed($0) } ?? .none }
    }
}

extension ContainerSpec: StructMessage {
    public static let blank = ContainerSpec(image: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "image", &image)
        try coder.map(2, "labels", &labels)
        coder.isNew(if: labels[OwnLabel.copiedFiles.name] != nil)
        try coder.list(3, "command", &command)
        try coder.list(4, "arguments", &arguments)
        try coder.field(5, "hostname", &hostname)
        try coder.list(6, "environment", &environment)
        try coder.field(7, "working_directory", &workingDirectory)
        try coder.field(8, "user", &user)
        try coder.list(9, "groups", &groups)
        try coder.list(10, "capabilities_added", &capabilitiesAdded)
        try coder.list(11, "capabilities_dropped", &capabilitiesDropped)
        try coder.map(12, "sysctls", &sysctls)
        try coder.list(13, "ulimits", &ulimits)
        try coder.field(14, "no_new_privileges", &noNewPrivileges)
        try coder.field(15, "init_process", &initProcess)
        try coder.field(16, "terminal", &terminal)
        try coder.field(17, "open_stdin", &openStdin)
        try coder.field(18, "read_only", &readOnly)
        try coder.field(19, "stop_signal", &stopSignal)
        try coder.field(20, "stop_grace_period", &stopGracePeriod)
        try coder.field(21, "healthcheck", &healthcheck)
        try coder.list(22, "mounts", &mounts)
        try coder.list(23, "secrets", &secrets)
        try coder.list(24, "configs", &configs)
        try coder.list(25, "hosts", &hosts)
        try coder.field(26, "dns", &dns)
        try coder.signed(27, "oom_score_adjustment", &oomScoreAdjustment)
        try coder.field(28, "registry_auth", &registryAuth)
        var ownHost: HostSettings? = hasHostSettings ? host : nil
        try coder.field(40, "host", &ownHost)
        try coder.list(41, "start_hooks", &startHooks)
        try coder.list(42, "stop_hooks", &stopHooks)
        var probed = readiness
        try coder.field(43, "readiness", &probed)
        try coder.list(44, "start_steps", &startSteps)
        if coder.isReading { (host, readiness) = (ownHost ?? HostSettings(), probed) }
    }
}

/// An account at a registry.
public struct RegistryAuth: Hashable, Sendable, CustomStringConvertible {
    public var username: String
    public var password: String

    public init(username: String, password: String) {
        self.username = username
        self.password = password
    }

    /// Omits the password, because logs and errors print values.
    public var description: String { "\(username) at a registry" }
}

extension RegistryAuth: StructMessage {
    public static let blank = RegistryAuth(username: "", password: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "username", &username)
        try coder.field(2, "password", &password)
    }
}

public struct Ulimit: Hashable, Sendable {
    /// Without the prefix RLIMIT_, in lower case: `nofile`.
    public var name: String
    /// -1 is unlimited.
    public var soft: Int64
    public var hard: Int64

    public init(name: String, soft: Int64, hard: Int64) {
        self.name = name
        self.soft = soft
        self.hard = hard
    }
}

extension Ulimit: StructMessage {
    public static let blank = Ulimit(name: "", soft: 0, hard: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.signed(2, "soft", &soft)
        try coder.signed(3, "hard", &hard)
    }
}

/// A container's health check. A zero duration or count means Docker's default.
public struct Healthcheck: Hashable, Sendable {
    /// `["CMD", …]`, `["CMD-SHELL", line]`, `["NONE"]`, or empty for the image's own.
    public var test: [String]
    public var interval: Duration
    public var timeout: Duration
    public var startPeriod: Duration
    public var startInterval: Duration
    public var retries: Int

    public init(
        test: [String], interval: Duration = .zero, timeout: Duration = .zero, startPeriod: Duration = .zero,
        startInterval: Duration = .zero, retries: Int = 0
    ) {
        self.test = test
        self.interval = interval
        self.timeout = timeout
        self.startPeriod = startPeriod
        self.startInterval = startInterval
        self.retries = retries
    }

    /// Docker's message for a time that is set and too short; nil if there is none.
    public var fault: String? {
        let times = [
            ("Interval", interval), ("Timeout", timeout), ("StartPeriod", startPeriod),
            ("StartInterval", startInterval),
        ]
        let short = times.first { $0.1 != .zero && $0.1 < ModelLimits.healthTimeMinimum }
        return short.map { "\($0.0) in Healthcheck cannot be less than 1ms" }
    }

    /// Merges with the image's health check: each unset field takes the image's value.
    public func completed(by image: Healthcheck) -> Healthcheck {
        Healthcheck(
            test: test.isEmpty ? image.test : test, interval: interval == .zero ? image.interval : interval,
            timeout: timeout == .zero ? image.timeout : timeout,
            startPeriod: startPeriod == .zero ? image.startPeriod : startPeriod,
            startInterval: startInterval == .zero ? image.startInterval : startInterval,
            retries: retries == 0 ? image.retries : retries)
    }
}

extension Healthcheck: StructMessage {
    public static let blank = Healthcheck(test: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "test", &test)
        try coder.field(2, "interval", &interval)
        try coder.field(3, "timeout", &timeout)
        try coder.field(4, "start_period", &startPeriod)
        try coder.field(5, "start_interval", &startInterval)
        try coder.signed(6, "retries", &retries)
    }
}

public struct DNSConfig: Hashable, Sendable {
    public var nameservers: [String]
    public var search: [String]
    public var options: [String]

    public init(nameservers: [String] = [], search: [String] = [], options: [String] = []) {
        self.nameservers = nameservers
        self.search = search
        self.options = options
    }
}

extension DNSConfig: StructMessage {
    public static let blank = DNSConfig()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "nameservers", &nameservers)
        try coder.list(2, "search", &search)
        try coder.list(3, "options", &options)
    }
}

/// A mount in the container's file system.
public struct Mount: Hashable, Sendable {
    public enum Source: Hashable, Sendable {
        /// A path on the node. `createsSource` creates a missing directory.
        case bind(path: String, propagation: BindPropagation, createsSource: Bool)
        /// A named volume, or with an empty name an anonymous one that is removed with the task. An existing volume
        /// keeps its definition.
        case volume(name: String, copiesImageContent: Bool, definition: VolumeDefinition = VolumeDefinition())
        /// A tmpfs of at most `sizeBytes` (0 means half of the machine's memory).
        case tmpfs(sizeBytes: Int64, mode: UInt32)
        /// The files of another image, read-only.
        case image(String)
    }

    public var source: Source
    /// An absolute path in the container.
    public var target: String
    public var readOnly: Bool
    /// The path within the volume or image to mount; empty mounts all of it.
    public var subpath: String
    /// Applies to bind mounts only.
    public var recursion: BindRecursion

    public init(
        source: Source, target: String, readOnly: Bool = false, subpath: String = "",
        recursion: BindRecursion = .enabled
    ) {
        self.source = source
        self.target = target
        self.readOnly = readOnly
        self.subpath = subpath
        self.recursion = recursion
    }
}

extension Mount: StructMessage {
    public static let blank = Mount(source: .image(""), target: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        // The image source is not part of the choice, because its field number comes after other fields.
        var earlier: StoredSource?
        var image: String?
        if case .image(let reference) = source { image = reference } else { earlier = StoredSource(source, recursion) }
        try coder.choice(1...3, &earlier)
        try coder.field(4, "target", &target)
        try coder.field(5, "read_only", &readOnly)
        try coder.field(6, "image", &image)
        try coder.field(7, "subpath", &subpath)
        if !coder.isReading { return }
        if let image {
            (source, recursion) = (.image(image), .enabled)
        } else if let earlier {
            (source, recursion) = (earlier.source, earlier.recursion)
        } else {
            throw MessageError("source", "missing or of an unknown kind")
        }
    }

    /// A source together with the recursion mode, which is stored with binds only.
    private struct StoredSource: Choice {
        var source: Source
        var recursion: BindRecursion

        init(_ source: Source, _ recursion: BindRecursion = .enabled) {
            self.source = source
            self.recursion = recursion
        }

        func writeCase(to coder: inout MessageCoder) {
            switch source {
            case .bind(let path, let propagation, let createsSource):
                coder.write(
                    1, Bind(path: path, propagation: propagation, createsSource: createsSource, recursion: recursion))
            case .volume(let name, let copiesImageContent, let definition):
                coder.write(
                    2, Volume(name: name, copiesImageContent: copiesImageContent, definition: definition))
            case .tmpfs(let sizeBytes, let mode): coder.write(3, sizeBytes, mode)
            case .image: break
            }
        }

        static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
            switch number {
            case 1:
                let bind: Bind = try coder.next("bind")
                let source = Source.bind(
                    path: bind.path, propagation: bind.propagation, createsSource: bind.createsSource)
                return Self(source, bind.recursion)
            case 2:
                let volume: Volume = try coder.next("volume")
                return Self(
                    .volume(
                        name: volume.name, copiesImageContent: volume.copiesImageContent,
                        definition: volume.definition))
            case 3:
                let (sizeBytes, mode): (Int64, UInt32) = try coder.next("tmpfs", "size_bytes", "mode")
                return Self(.tmpfs(sizeBytes: sizeBytes, mode: mode))
            default: return nil
            }
        }
    }

    private struct Bind: StructMessage {
        var path: String
        var propagation: BindPropagation
        var createsSource: Bool
        var recursion: BindRecursion

        static let blank = Bind(path: "", propagation: .rprivate, createsSource: false, recursion: .enabled)

        mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "path", &path)
            try coder.field(2, "propagation", &propagation)
            try coder.field(3, "creates_source", &createsSource)
            try coder.field(4, "recursion", &recursion)
        }
    }

    private struct Volume: StructMessage {
        var name: String
        var copiesImageContent: Bool
        var definition: VolumeDefinition

        static let blank = Volume(name: "", copiesImageContent: false, definition: VolumeDefinition())

        mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "name", &name)
            try coder.field(2, "copies_image_content", &copiesImageContent)
            try coder.field(3, "driver", &definition.driver)
            try coder.map(4, "options", &definition.options)
            try coder.map(5, "labels", &definition.labels)
        }
    }
}

/// The treatment of submounts of a bind mount. The cases are the values of `bind-recursive`.
public enum BindRecursion: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    /// Submounts are included, and are read-only if the bind is.
    case enabled = 0
    /// Submounts are not included.
    case disabled = 1
    /// Submounts stay writable even if the bind is read-only.
    case writable = 2
    /// Same as ``enabled``. Docker fails on a kernel that cannot make submounts read-only; every kernel that swarmd
    /// supports can.
    case readonly = 3
}

public enum BindPropagation: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case rprivate = 0
    case `private` = 1
    case rshared = 2
    case shared = 3
    case rslave = 4
    case slave = 5
}

/// A secret or config as a file in the container.
public struct FileReference<ID: ObjectID & Hashable>: Hashable, Sendable {
    public var id: ID
    public var name: String
    /// Path in the container; a secret's relative one is below /run/secrets.
    public var target: String
    public var uid: UInt32
    public var gid: UInt32
    public var mode: UInt32

    public init(id: ID, name: String, target: String, uid: UInt32 = 0, gid: UInt32 = 0, mode: UInt32 = 0o444) {
        self.id = id
        self.name = name
        self.target = target
        self.uid = uid
        self.gid = gid
        self.mode = mode
    }
}

extension FileReference: StructMessage {
    public static var blank: Self { Self(id: ID(value: 0), name: "", target: "") }

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "name", &name)
        try coder.field(3, "target", &target)
        try coder.field(4, "uid", &uid)
        try coder.field(5, "gid", &gid)
        try coder.field(6, "mode", &mode)
    }
}
