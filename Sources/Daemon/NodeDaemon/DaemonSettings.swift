import AccessSchema
import ClusterModel
import ContainerRuntime
public import EngineAPI
import Glibc
import ImageStore
import LinuxSystem
import LocalContainers
public import Primitives
import SettingParsers
import WorkerNode

/// The daemon's command-line settings.
public struct DaemonSettings: Sendable {
    var state: String
    var run: String
    var socket: String
    /// The group that may use the API socket; nil means root's group.
    var socketGroup: UInt32?
    private var containerInit: String
    var cgroupParent: String
    var insecureRegistries: [String]
    private(set) var mirrors: [RegistryMirror] = []
    var secure: SecureListener?
    var metrics: MetricsListener?
    /// The listener for the webhooks of followed stacks; nil means none.
    public var webhooks: WebhookListener?
    var advertiseAddress: String?
    /// `HOST:PORT` each.
    var namedManagers: [String]
    var genericResources: [GenericResource]
    /// Engine labels, matched as `engine.labels.NAME` in constraints.
    private(set) var labels: [String: String] = [:]
    /// Default log settings for containers.
    private(set) var logs = LogDefaults()
    /// Disk space limit for images; nil means unlimited.
    public var imageLimitBytes: Int64?
    /// Whether unneeded images, build cache, secrets and configs are removed without a prune.
    public var collects = true
    /// Whether to store pulled layers as file system images, if the kernel supports them.
    public var makesLayerImages = false
    /// The IPv6 subnet of the predefined network `bridge`; nil means IPv4 only.
    private(set) var bridgeIPv6: IPv6Network?

    /// The port for users' certificates; nil means none.
    private(set) var usersPort: UInt16? = UserAddress.usualPort
    /// Nil means the host of the cluster's listen address.
    private(set) var usersHost: String?

    /// The socket that receives managers' requests for this node's containers.
    var containersSocket: String { "\(run)/containers.sock" }
    /// The directory of the socket that can only view. Its mode decides who on the node gets there.
    var viewFolder: String { "\(run)/view" }
    var viewSocket: String { "\(viewFolder)/swarm.sock" }
    var volumesFolder: String { "\(state)/volumes" }
    var sockets: APISockets { APISockets(full: socket, view: viewSocket, volumes: volumesFolder) }

    /// - Parameters:
    ///   - state: directory for data that survives a reboot.
    ///   - run: directory for sockets and data that need not survive a reboot.
    ///   - socket: path of the HTTP API's socket.
    ///   - socketGroup: the group that may use the socket besides root; nil means `swarm`, if that group exists.
    ///   - containerInit: the program that supervises a container.
    ///   - secure: the API's TCP listener; nil means none.
    ///   - metrics: a separate TCP listener for metrics; if nil, they are served only at the API's addresses.
    ///   - advertiseAddress: `ADDRESS|INTERFACE[:PORT]`: where other nodes reach this one from now on.
    ///   - namedManagers: managers to contact in case all known ones have moved, `HOST:PORT` each.
    ///   - genericResources: the node's resources for tasks besides CPU and memory, `KIND=NUMBER` or `KIND=NAME` each.
    /// - Throws: ``Failure`` for a malformed resource or an unknown group.
    public init(
        state: String, run: String, socket: String, socketGroup: String? = nil, containerInit: String,
        cgroupParent: String, insecureRegistries: [String], secure: SecureListener?, metrics: MetricsListener? = nil,
        advertiseAddress: String?, namedManagers: [String], genericResources: [String]
    ) throws(Failure) {
        self.state = state
        self.run = run
        self.socket = socket
        self.socketGroup = try DaemonSettings.group(socketGroup)
        self.containerInit = containerInit
        self.cgroupParent = cgroupParent
        self.insecureRegistries = insecureRegistries
        self.secure = secure
        self.metrics = metrics
        self.advertiseAddress = advertiseAddress
        self.namedManagers = namedManagers
        self.genericResources = try GenericResource.parse(genericResources)
    }

    /// - Parameter texts: `URL` or `REGISTRY=URL` each.
    public mutating func setMirrors(_ texts: [String]) throws(Failure) {
        mirrors = try texts.map { text throws(Failure) in try RegistryMirror(parsing: text) }
    }

    /// - Parameter text: `HOST:PORT` or `off`.
    public mutating func setUsersAddress(_ text: String) throws(Failure) {
        do throws(Failure) {
            let address = text == "off" ? nil : try UserAddress(text, defaultPort: nil)
            (usersHost, usersPort) = (address?.host, address?.port)
        } catch { throw Failure(.invalidArgument, "--users-address: \(error), or off") }
    }

    /// Sets the engine labels.
    ///
    /// - Parameter texts: `KEY=VALUE` each.
    /// - Throws: ``Failure`` for a malformed label, or a key with two different values.
    public mutating func setLabels(_ texts: [String]) throws(Failure) {
        labels = try DaemonSettings.pairs(texts, of: "--label", example: "zone=eu")
    }

    /// Sets the default log driver of containers.
    ///
    /// - Parameters:
    ///   - driver: nil means ``LogDriver/standard``.
    ///   - options: `KEY=VALUE` each.
    /// - Throws: ``Failure`` for a driver or option that would have no effect.
    public mutating func setLogs(driver: String?, options: [String]) throws(Failure) {
        let options = try DaemonSettings.pairs(options, of: "--log-opt", example: "max-size=50m")
        do {
            logs = try LogDefaults(driver: driver, options: options)
        } catch {
            throw Failure(.invalidArgument, "\(error.option == nil ? "--log-driver" : "--log-opt"): \(error.text)")
        }
    }

    /// - Parameter option: the command-line option, for error messages.
    static func pairs(_ texts: [String], of option: String, example: String) throws(Failure) -> [String: String] {
        var pairs: [String: String] = [:]
        for text in texts {
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            guard parts.count == 2, !parts[0].isEmpty, !parts[0].contains(where: \.isWhitespace) else {
                throw Failure(
                    .invalidArgument,
                    "\(option): \"\(text)\" is not KEY=VALUE with a key without spaces, such as \(example)")
            }
            if let other = pairs.updateValue(parts[1], forKey: parts[0]), other != parts[1] {
                throw Failure(
                    .invalidArgument,
                    "\(option): \(parts[0]) has two values, \"\(other)\" and \"\(parts[1])\": give it one")
            }
        }
        return pairs
    }

    /// Enables IPv6 on the predefined network `bridge`.
    ///
    /// - Parameter subnet: nil selects a default private subnet.
    /// - Throws: ``Failure`` if the subnet is malformed or too small.
    public mutating func enableBridgeIPv6(_ subnet: String?) throws(Failure) {
        guard let subnet else {
            bridgeIPv6 = NetworkDefinition.bridgeIPv6
            return
        }
        guard let wanted = IPv6Network(subnet), wanted.prefixLength <= DualSubnet.greatestPrefixLength else {
            throw Failure(
                .invalidArgument,
                "--fixed-cidr-v6: \"\(subnet)\" is not an IPv6 network of /\(DualSubnet.greatestPrefixLength) or larger, such "
                    + "as fd00:1::/64")
        }
        bridgeIPv6 = wanted
    }

    private static let usualGroup = "swarm"

    private static func group(_ name: String?) throws(Failure) -> UInt32? {
        if let number = name.flatMap({ UInt32($0) }) { return number }
        if let group = getgrnam(name ?? usualGroup) { return group.pointee.gr_gid }
        guard let name else { return nil }
        throw Failure(
            .invalidArgument, "there is no group \"\(name)\" for the API's socket: `groupadd --system \(name)` makes it"
        )
    }
}

extension DaemonSettings {
    /// - Parameter owner: the subdirectory for the runtime's containers, in the state and run directories.
    func runtime(for owner: String, appArmor: AppArmor) throws -> ContainerRuntime {
        try ContainerRuntime(
            RuntimeSettings(
                stateFolder: "\(state)/\(owner)", runFolder: "\(run)/\(owner)",
                cgroupParent: String(cgroupParent.drop { $0 == "/" }), initPath: containerInit), appArmor: appArmor)
    }

    /// Arranges for the empty cgroups that this process created to be removed when it exits, however it exits.
    public func removeEmptyCgroupsAtEnd() {
        // Without cgroups the daemon fails to start, and reports that itself.
        guard let layout = try? CgroupLayout.ofThisNode() else { return }
        let parent = Cgroup(layout: layout, path: cgroupParent)
        let own = ["containers", "supervisors", "network"].map(parent.child)
        // Keep a parent cgroup that already existed: an administrator may have set limits on it.
        EmptyCgroups.removeAtEnd(parent.exists ? own : own + [parent])
    }
}
