public import Primitives

/// The properties of a host that matter to a node. The defaults describe a healthy host.
public struct HostReadings: Hashable, Sendable {
    // MARK: The kernel

    public var kernel = KernelVersion(6, 1)
    /// Features that are neither built in nor available as modules.
    public var missingParts: [KernelPart] = []
    /// The kernel supports modules, but those of its release are missing, because it was upgraded since boot.
    public var hasLostModules = false
    /// Whether /dev/net/tun exists. A container may lack it although the kernel has the module.
    public var hasTUNDevice = true
    /// Whether the kernel takes the kinds of rules that `x-egress` needs.
    public var takesEgressRules = true
    /// Why containers get no user namespace, if the host is in one itself.
    public var nestingObstacle: String?
    public var cgroups = Cgroups.version2(controllers: ["cpu", "cpuset", "io", "memory", "pids"])
    public var appArmor = AppArmor.usable
    /// The kind of container that the host itself runs in, such as `lxc`.
    public var container: String?
    public var trial = Trial.skipped
    /// Whether `getrandom` returns without blocking.
    public var hasRandomNumbers = true
    public var entropyBits = 256

    // MARK: The network

    /// Nil if the node is in no cluster, or its settings are unreadable.
    public var membership: Membership?
    public var interfaces: [Interface] = []
    public var sockets: [Listener] = []
    /// The output of nft(8); nil if the ruleset is unreadable.
    public var ruleset: String? = ""
    /// Whether iptables-legacy has rules, which nft does not show.
    public var hasLegacyRules = false
    public var nameservers = 1
    /// The version of HAProxy; nil if it is not installed.
    public var haproxy: KernelVersion? = CheckLimits.recommendedHAProxy

    // MARK: Other readings

    /// The version of restic; nil if it is not installed.
    public var restic: KernelVersion? = CheckLimits.restic
    /// The qualified names of the devices in the host's CDI files, and `PATH: reason` for each broken file.
    public var deviceNames: [String] = []
    public var deviceFaults: [String] = []
    /// Whether /dev/nvidiactl exists.
    public var hasNVIDIADriver: Bool = false
    /// The device files that a container gets with an NVIDIA card.
    public var nvidiaDeviceFiles: [String] = []
    /// Expiry of the cluster's root certificate; nil if the node is in no cluster, or the certificate is unreadable.
    public var rootEnd: Timestamp?
    public var hostname = "n1"
    public var isRoot = true
    /// Other container engines running on this host.
    public var engines: Set<OtherEngine> = []
    public var clock = Clock(time: Timestamp(nanoseconds: 1_800_000_000_000_000_000), keeper: .somebody)
    public var disk = Disk(path: "/var/lib/swarm", kind: "ext4", freeBytes: 100 << 30, totalBytes: 200 << 30)
    /// Kernel settings by sysctl(8) name. A missing entry is unknown.
    public var settings: [String: Int64] = [:]
    /// The hard limit of open files per process.
    public var openFiles: Int64 = 1 << 19

    public init() {}

    public enum AppArmor: Hashable, Sendable {
        case usable
        /// The kernel lacks it, or has it turned off.
        case off
        /// The kernel has it, but the program that loads profiles is missing.
        case withoutParser
    }

    public enum Cgroups: Hashable, Sendable {
        case none
        case version1(controllers: Set<String>)
        case version2(controllers: Set<String>)
    }

    /// Where other nodes reach this one.
    public struct Membership: Hashable, Sendable {
        /// The local source address of overlay traffic.
        public var address: IPAddress?
        public var nodePort: UInt16
        public var dataPort: UInt16

        public init(address: IPAddress?, nodePort: UInt16, dataPort: UInt16) {
            self.address = address
            self.nodePort = nodePort
            self.dataPort = dataPort
        }

        /// Parses swarmd's `identity/node.conf`.
        public init?(settings text: String) {
            var values: [Substring: Substring] = [:]
            for line in text.split(separator: "\n") {
                let parts = line.split(separator: "=", maxSplits: 1)
                if parts.count == 2 { values[parts[0]] = parts[1] }
            }
            guard let nodePort = values["listen"]?.split(separator: ":").last.flatMap({ UInt16($0) }),
                let dataPort = values["data-path-port"].flatMap({ UInt16($0) })
            else { return nil }
            self.init(
                address: values["data-path"].flatMap { IPAddress(String($0)) }, nodePort: nodePort, dataPort: dataPort)
        }
    }

    public struct Interface: Hashable, Sendable {
        public var name: String
        public var mtu: Int
        /// Excludes loopback and link-local addresses.
        public var addresses: [IPAddress]

        public init(name: String, mtu: Int = 1500, addresses: [IPAddress]) {
            self.name = name
            self.mtu = mtu
            self.addresses = addresses
        }
    }

    /// A socket bound to a port.
    public struct Listener: Hashable, Sendable {
        public enum Kind: String, Hashable, Sendable {
            case tcp, udp
        }

        public var kind: Kind
        public var port: UInt16
        /// The program's name; nil for a kernel socket, or without permission to see the process.
        public var program: String?

        public init(_ kind: Kind, _ port: UInt16, program: String?) {
            self.kind = kind
            self.port = port
            self.program = program
        }
    }

    public enum OtherEngine: String, Hashable, Sendable, CaseIterable {
        case docker = "dockerd"
        case kubernetes = "kubelet"
    }

    public struct Clock: Hashable, Sendable {
        /// The state of time synchronization.
        public enum Keeper: Hashable, Sendable {
            case somebody
            /// This program should synchronize the clock, but has not reached a time server yet.
            case silent(String)
            case nobody
        }

        public var time: Timestamp
        public var keeper: Keeper

        public init(time: Timestamp, keeper: Keeper) {
            self.time = time
            self.keeper = keeper
        }
    }

    /// The file system of the node's state directory, which may not exist yet.
    public struct Disk: Hashable, Sendable {
        public var path: String
        /// The file system type, as the kernel names it.
        public var kind: String
        public var freeBytes: UInt64
        public var totalBytes: UInt64
        public var freeFiles: UInt64
        /// 0 if the file system does not count inodes.
        public var totalFiles: UInt64
        /// Whether directory entries include the file type. XFS with `ftype=0` omits it.
        public var namesFileTypes: Bool
        public var isReadOnly: Bool

        public init(
            path: String, kind: String, freeBytes: UInt64, totalBytes: UInt64, freeFiles: UInt64 = 0,
            totalFiles: UInt64 = 0, namesFileTypes: Bool = true, isReadOnly: Bool = false
        ) {
            self.path = path
            self.kind = kind
            self.freeBytes = freeBytes
            self.totalBytes = totalBytes
            self.freeFiles = freeFiles
            self.totalFiles = totalFiles
            self.namesFileTypes = namesFileTypes
            self.isReadOnly = isReadOnly
        }
    }
}

public struct KernelVersion: Hashable, Comparable, Sendable, CustomStringConvertible {
    public var major: Int
    public var minor: Int

    public init(_ major: Int, _ minor: Int) { (self.major, self.minor) = (major, minor) }

    /// Reads a release: `6.1.0-18-amd64`.
    public init?(release: String) {
        let numbers = release.split(separator: ".").prefix(2).map { Int($0.prefix { $0.isNumber }) }
        guard numbers.count == 2, let major = numbers[0], let minor = numbers[1] else { return nil }
        self.init(major, minor)
    }

    public static func < (one: Self, other: Self) -> Bool { (one.major, one.minor) < (other.major, other.minor) }
    public var description: String { "\(major).\(minor)" }
}

/// The kernel features that a node needs, by module name.
public enum KernelPart: String, Hashable, Sendable, CaseIterable {
    case overlay, veth, bridge, tun
    case rules = "nf_tables"
    case translation = "nft_nat"
    case translationChains = "nft_chain_nat"
    case masquerade = "nft_masq"
    case flows = "nft_ct"
    case turns = "nft_numgen"
    case refusals = "nft_reject_ipv4"
    case ownAddresses = "nft_fib_ipv4"

    var use: String {
        switch self {
        case .overlay: "containers cannot get the files of their image"
        case .veth, .bridge: "containers get no network"
        case .tun: "containers on different nodes cannot reach each other"
        case .rules, .translation, .translationChains, .masquerade, .flows, .ownAddresses:
            "ports cannot be published, and containers cannot reach the outside"
        case .turns, .refusals: "virtual IPs do not work"
        }
    }
}
