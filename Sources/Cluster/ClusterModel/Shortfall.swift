public import Primitives

/// Something that a machine cannot give to containers, which run without it. `swarmctl check` and the nodes measure it,
/// and all commands take their words from here.
public struct Shortfall: Hashable, Sendable {
    /// A name instead of an enum, so that managers store the kinds of newer nodes too.
    public struct Kind: Hashable, Sendable {
        public var name: String

        public init(name: String) { self.name = name }

        public static let memoryLimit = Kind(name: "memory-limit")
        public static let cpuLimit = Kind(name: "cpu-limit")
        public static let processLimit = Kind(name: "process-limit")
        public static let userNamespace = Kind(name: "user-namespace")
        public static let egressRules = Kind(name: "egress-rules")
        /// Only a cluster's single node can start containers without it.
        public static let tunDevice = Kind(name: "tun-device")
        /// A task has the folder that a file system of fstab should cover.
        public static let mount = Kind(name: "mount")
        /// A task has such a folder inside a bind, and may never use it.
        public static let innerMount = Kind(name: "inner-mount")
        /// A server outside of the tasks uses a running task's database.
        public static let secondServer = Kind(name: "second-server")
        /// A running task has an ``SQLiteFile`` in WAL mode bound alone.
        public static let writeAheadLog = Kind(name: "sqlite-wal")
    }

    static let maximumPerNode = 64
    private static let textBytes = 400

    public var kind: Kind
    public var reason: String
    public var remedy: String
    /// The service whose running task has met it; nil if it holds for the whole machine.
    public var service: ServiceID?

    public init(_ kind: Kind, reason: String, remedy: String, service: ServiceID? = nil) {
        (self.kind, self.reason, self.remedy, self.service) = (kind, reason, remedy, service)
    }

    /// Completes "runs without".
    public var loss: String {
        switch kind {
        case .memoryLimit: "a memory limit"
        case .cpuLimit: "a CPU limit"
        case .processLimit: "a limit on processes"
        case .userNamespace: "a user namespace"
        case .egressRules: "the edition's x-egress"
        case .innerMount: "a file system inside its bind"
        case .writeAheadLog: "a lasting place for SQLite's newest commits"
        default: kind.name
        }
    }

    /// Whether the task asks for what the machine lacks, and starts anyway.
    public func weakens(_ task: TaskSpec) -> Bool {
        switch kind {
        case .memoryLimit: task.limits.memoryBytes > 0
        case .cpuLimit: task.limits.nanoCPUs > 0 || task.container.host.cpuQuota > 0
        case .processLimit: task.limits.pids > 0
        case .userNamespace:
            [.preferred, .auto].contains(task.container.userNamespace) && task.userNamespaceObstacle == nil
        case .egressRules: task.hasOptionalEgress
        case .innerMount, .writeAheadLog: true
        default: false
        }
    }

    var bounded: Shortfall {
        Shortfall(
            Kind(name: kind.name.cut(to: Self.textBytes)), reason: reason.cut(to: Self.textBytes),
            remedy: remedy.cut(to: Self.textBytes), service: service)
    }
}

extension Shortfall: StructMessage {
    public static let blank = Shortfall(Kind(name: ""), reason: "", remedy: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "kind", &kind.name)
        try coder.field(2, "reason", &reason)
        try coder.field(3, "remedy", &remedy)
        try coder.field(4, "service_id", &service)
    }
}

/// The shortfalls of a whole machine, from its readings.
extension Shortfall {
    /// Rules of the kinds that `x-egress` needs, for a dry run of nft(8). The bridge family has no module to look for.
    public static let egressTrial =
        "add table bridge swarm_check; add chain bridge swarm_check c { type filter hook input priority 0; }; "
        + "add table inet swarm_check; add chain inet swarm_check c; add rule inet swarm_check c reject"
    /// From this version on, an overlay takes idmapped layers.
    private static let userNamespaceKernel = [5, 19]

    /// - Parameter isNested: whether the machine is itself a container, so that its host decides.
    public static func ofLimits(controllers: Set<String>, isNested: Bool) -> [Shortfall] {
        let kinds: [(name: String, kind: Kind)] = [
            ("cpu", .cpuLimit), ("memory", .memoryLimit), ("pids", .processLimit),
        ]
        return kinds.filter { !controllers.contains($0.name) }.map { name, kind in
            let remedy =
                if isNested {
                    "Enable the controller on the host of this container, and delegate it to the container."
                } else if kind == .memoryLimit {
                    "On a Raspberry Pi, add cgroup_enable=memory to the line in /boot/firmware/cmdline.txt, and reboot. "
                        + "Elsewhere, start the kernel without cgroup_disable=memory."
                } else {
                    "Start the kernel without cgroup_disable=\(name)."
                }
            return Shortfall(kind, reason: "the cgroup controller \(name) is off", remedy: remedy)
        }
    }

    /// - Parameters:
    ///   - kernel: its release, such as `6.1.0-18-amd64`.
    ///   - maximum: the setting `user.max_user_namespaces`.
    ///   - nesting: why a machine that is itself in a user namespace can give none.
    public static func ofUserNamespaces(kernel: String, maximum: Int64? = nil, nesting: String? = nil) -> [Shortfall] {
        func lack(_ reason: String, _ remedy: String) -> [Shortfall] {
            [Shortfall(.userNamespace, reason: reason, remedy: remedy)]
        }
        if let nesting { return lack(nesting, "Use a virtual machine, or accept it with userns_mode: host.") }
        let version = kernel.split(separator: ".").prefix(2).compactMap { Int($0.prefix(while: \.isNumber)) }
        if version.count == 2, version.lexicographicallyPrecedes(userNamespaceKernel) {
            return lack(
                "Linux \(version[0]).\(version[1]) is too old",
                "Run Linux 5.19 or later. On Ubuntu 22.04, install linux-generic-hwe-22.04.")
        }
        guard maximum == 0 else { return [] }
        return lack("user.max_user_namespaces is 0", "Raise it with sysctl, and permanently in /etc/sysctl.d.")
    }

    public static let ofTUNDevice = Shortfall(
        .tunDevice, reason: "/dev/net/tun is missing",
        remedy: "Run `modprobe tun` there. If it is a container, let its host pass that device in, and restart it. "
            + "On Proxmox: `pct set ID --dev0 /dev/net/tun`.")

    public static let ofEgressRules = Shortfall(
        .egressRules, reason: "the kernel refuses the rules of x-egress, and tasks that state one do not start",
        remedy: "Use a kernel with CONFIG_NF_TABLES_BRIDGE and CONFIG_NFT_REJECT_INET, or write x-egress: any.")
}

extension EgressRule {
    /// A container label that marks the rule as an edition's default. Clients set it only while a node cannot filter.
    public static let optionalLabel = OwnLabel.optionalEgress.name
}

extension TaskSpec {
    /// Whether the task starts on a node that cannot filter. A deployer could set the label to escape a demand.
    public var hasOptionalEgress: Bool {
        !isConfined && container.labels[EgressRule.optionalLabel] == "true"
            && container.egress == EgressRule(.allButMetadata)
    }
}

extension Node {
    /// Empty for a node that is down, whose last report may be outdated.
    public var shortfalls: [Shortfall] { status.state == .down ? [] : description?.routes?.shortfalls ?? [] }
}
