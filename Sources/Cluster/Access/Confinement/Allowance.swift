import ClusterModel
public import Primitives

/// One exception or limit of a stack's policy, as `swarmctl stack allow` takes it: `--port 8443`.
public struct Allowance: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The raw values are stored, and are the keys in the API.
    public enum Kind: String, Hashable, Sendable, CaseIterable {
        case host, port, bind, volume, network, secret, config, image, service, alias, name, label
        case capability, device, backup, setting, managers, unconfined, replicas, memory
        /// See ``Demands``.
        case userns, pids, egress
        case logDriver = "log-driver"
        case volumeDriver = "volume-driver"

        /// The option of `stack allow`. `--host` names the daemon in every command.
        public var option: String { self == .host ? "--http-host" : "--" + rawValue }

        public var takesValue: Bool { self != .managers && self != .unconfined && self != .userns }
        public var isDemand: Bool { StackPolicy.Entry.demandKinds.contains(rawValue) }
    }

    /// The value of ``Kind/memory`` for no limit.
    public static let unlimited = "unlimited"
    static let readOnlySuffix = ":ro"

    public var kind: Kind
    /// In its standard form. Names may be patterns, in which `*` stands for any text.
    public var value: String

    public init(_ kind: Kind, _ value: String = "") {
        self.kind = kind
        self.value = value
    }

    /// Checks a value that a user wrote, and brings it into its standard form.
    ///
    /// - Throws: ``Failure`` `invalidArgument`, naming the option.
    public init(_ kind: Kind, parsing text: String) throws(Failure) {
        func refusal(_ expected: String) -> Failure {
            Failure(.invalidArgument, "\(kind.option): \(text.debugDescription) is not \(expected)")
        }
        self.init(kind, text)
        guard text.isEmpty != kind.takesValue, text.utf8.count <= PolicyLimits.valueBytes,
            text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f })
        else { throw refusal(kind.takesValue ? "a text of 1 to \(PolicyLimits.valueBytes) bytes" : "expected") }
        switch kind {
        case .host where text != "*": value = try HostName(text).description
        case .port:
            guard let ports = PortSpan(text) else { throw refusal("a port, such as 8443, 53/udp or 9000-9010") }
            value = ports.description
        case .bind:
            let suffix = text.hasSuffix(Self.readOnlySuffix) ? Self.readOnlySuffix : ""
            guard let path = HostPath(String(text.dropLast(suffix.count))) else {
                throw refusal("an absolute path without .., such as /srv/shop or /proc:ro")
            }
            value = path.description + suffix
        case .capability:
            if let fault = KernelNames.fault(ofCapability: text) { throw Failure(.invalidArgument, fault) }
            value = Self.capability(text)
        case .setting:
            guard HostSetting(rawValue: text) != nil else {
                throw refusal("one of " + HostSetting.allCases.map(\.rawValue).joined(separator: ", "))
            }
        case .replicas:
            guard let count = UInt64(text) else { throw refusal("a number of tasks") }
            value = String(count)
        case .pids:
            guard let count = Int64(text), (1...PolicyLimits.processes).contains(count) else {
                throw refusal("a number of processes from 1 to \(PolicyLimits.processes)")
            }
            value = String(count)
        case .egress:
            do throws(Failure) {
                value = try EgressRule(parsing: text).description
            } catch { throw Failure(.invalidArgument, "\(kind.option): \(error.message)") }
        case .memory where text != Self.unlimited:
            guard let bytes = Int64(dockerSize: text), bytes > 0 else {
                throw refusal("a size such as 4G, or unlimited")
            }
            value = Self.size(bytes)
        default: break
        }
    }

    /// The option with its value, quoted for a shell.
    public var description: String { kind.option + (kind.takesValue ? " " + value.shellWord : "") }

    public static func < (a: Self, b: Self) -> Bool { (a.kind.rawValue, a.value) < (b.kind.rawValue, b.value) }

    /// The command that grants all of them.
    public static func command(_ allowances: [Allowance], stack: String) -> String {
        ([Remedy.allow.line(stack)] + Set(allowances).sorted().map(\.description)).joined(separator: " ")
    }

    static func capability(_ text: String) -> String {
        let name = text.uppercased()
        return name.hasPrefix("CAP_") ? String(name.dropFirst("CAP_".count)) : name
    }

    /// The size in the largest unit that divides it.
    static func size(_ bytes: Int64) -> String {
        let units: [(shift: Int64, letter: String)] = [(30, "G"), (20, "M"), (10, "K")]
        return units.first { bytes % (1 << $0.shift) == 0 }.map { "\(bytes >> $0.shift)\($0.letter)" } ?? "\(bytes)"
    }
}

enum PolicyLimits {
    static let valueBytes = 1024
    static let entries = 1000
    /// The kernel's maximum.
    static let processes: Int64 = 1 << 22
    /// The most tasks of a stack whose policy names no limit.
    static let defaultReplicas: UInt64 = 100
    /// A deployer's network has at most 65,536 addresses, so that it cannot take the whole pool.
    static let leastPrefixLength: UInt8 = 16
    /// Per stack; a higher limit of tasks raises it.
    static let services = 200
    /// Per stack.
    static let networks = 50
    static let secretsAndConfigs = 1000
    static let secretAndConfigBytes = 32 << 20
    /// All stacks of a deployer together hold this many times the limits of one.
    static let fullStacksOfDeployer = 10
    /// The networks of a deployer's stacks take one of this many equal parts of the address pools.
    static let poolShares = 4
}

/// The values of `--setting`: keys of a compose file that reach beyond the container.
public enum HostSetting: String, Hashable, Sendable, CaseIterable {
    case privileged, pid, ipc, uts, sysctls, ulimits, propagation, subnet
    case securityOptions = "security_opt"
    case deviceRules = "device_cgroup_rules"
    case cgroupParent = "cgroup_parent"
    case outOfMemory = "oom_score_adj"
    case priority
    case networkOptions = "driver_opts"
}

/// An absolute path on a node, without `.` and `..`.
struct HostPath: Hashable, CustomStringConvertible {
    var names: [[UInt8]]

    init?(_ text: String) {
        let dot = UInt8(ascii: ".")
        // By bytes, as the kernel reads it: a combining mark after a slash makes it another Character.
        names = text.utf8.split(separator: UInt8(ascii: "/")).map(Array.init).filter { $0 != [dot] }
        guard text.utf8.first == UInt8(ascii: "/"), !text.utf8.contains(0), !names.contains([dot, dot]) else {
            return nil
        }
    }

    var description: String { "/" + names.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "/") }

    func contains(_ other: HostPath) -> Bool { other.names.starts(with: names) }
}

/// Published ports of one protocol: `8443`, `53/udp`, `9000-9010`.
struct PortSpan: CustomStringConvertible {
    var numbers: ClosedRange<UInt16>
    var transport: PortProtocol

    init(_ port: PortConfig) { (numbers, transport) = (port.publishedPort...port.publishedPort, port.protocol) }

    init?(_ text: String) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        let ends = parts[0].split(separator: "-", omittingEmptySubsequences: false)
        let named = parts.count == 1 ? PortProtocol.tcp : PortProtocol.allCases.first { "\($0)" == parts[1] }
        guard parts.count <= 2, ends.count <= 2, let named, let first = UInt16(ends[0]),
            let last = UInt16(ends[ends.count - 1]), 0 < first, first <= last
        else { return nil }
        (numbers, transport) = (first...last, named)
    }

    var description: String {
        "\(numbers.lowerBound)" + (numbers.count > 1 ? "-\(numbers.upperBound)" : "")
            + (transport == .tcp ? "" : "/\(transport)")
    }
}

/// The form of the API: the values by their options.
extension [Allowance] {
    public var byKind: [String: [String]] {
        Dictionary(grouping: self, by: \.kind.rawValue).mapValues { $0.map(\.value) }
    }

    /// Reads a request.
    ///
    /// - Throws: ``Failure`` `invalidArgument`.
    public init(byKind values: [String: [String]]) throws(Failure) {
        self = []
        for (option, texts) in values.sorted(by: { $0.key < $1.key }) {
            guard let kind = Allowance.Kind(rawValue: option) else {
                throw Failure(.invalidArgument, "these managers know no exception \(option.debugDescription)")
            }
            for text in texts { append(try Allowance(kind, parsing: text)) }
        }
    }

    /// Reads an answer, without the kinds of later versions; sorted.
    public init(known values: [String: [String]]) {
        self = Allowance.Kind.allCases.flatMap { kind in (values[kind.rawValue] ?? []).map { Allowance(kind, $0) } }
            .sorted()
    }
}
