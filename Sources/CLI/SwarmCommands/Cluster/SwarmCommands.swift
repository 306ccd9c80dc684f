import ArgumentParser
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import MachineSetup
import Operations
import StackClient
import SwarmClient

struct InitCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "init", abstract: "Create a cluster on this node, or on machines through SSH",
        discussion: """
            Without machines, this node becomes the first manager. With machines, the command checks them, installs \
            swarmd, forms the cluster, and saves a context, which --context names. A user other than root needs sudo. \
            Repeating the command finishes an interrupted one.

            EXAMPLES
              swarmctl init
              swarmctl init --advertise-addr 192.0.2.10
              swarmctl init --advertise-addr 2001:db8::1
              swarmctl init --autolock               # managers need a key after a restart
              swarmctl init root@a root@b root@c
              swarmctl init --context prod --advertise-addr eth1 admin@a admin@b admin@c
            """)

    static let dashboardHint = "To manage the cluster in a browser, run 'swarmctl dashboard enable'."

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Machines to install: [USER@]HOST[:PORT]") var machines: [String] = []
    @Option(
        name: .customLong("package"),
        help: ArgumentHelp(
            "Debian package or archive for the machines (default: this swarmctl's); repeatable", valueName: "file"))
    var packages: [String] = []
    @Option(help: "Number of machines that become managers (default: 3, or 1 of fewer machines)") var managers: Int?
    @Flag(help: "Continue although a check of a machine, its clock or its ports fails") var force = false
    @Option(help: "Address at which other nodes reach this one: ADDRESS|INTERFACE[:PORT]") var advertiseAddr: String?
    @Option(help: "Address to listen on: ADDRESS[:PORT] (default: 0.0.0.0:2377)") var listenAddr: String?
    @Option(help: "Address for traffic between containers (default: the advertised one)") var dataPathAddr: String?
    @Option(help: "UDP port for traffic between containers (default: 4789)") var dataPathPort: UInt16?
    @Option(name: .customLong("default-addr-pool"), help: "Address pool for the subnets of networks: CIDR; repeatable")
    var pools: [String] = []
    @Option(
        name: .customLong("default-addr-pool-mask-length"), help: "Prefix length of subnets from the pool (default: 24)"
    )
    var maskLength: UInt8?
    @Option(help: "Availability for tasks: active, pause or drain", completion: .list(["active", "pause", "drain"]))
    var availability = "active"
    @Flag(help: "Require a key to unlock managers after a restart") var autolock = false
    @Option(help: "Number of ended tasks to keep per replica (default: 5)") var taskHistoryLimit: UInt64?
    @Option(help: "Validity of node certificates (default: 2160h)") var certExpiry: String?
    @Option(help: "Time between heartbeats of a node (default: 5s)") var dispatcherHeartbeat: String?
    @OptionGroup var protections: ProtectionOptions
    @OptionGroup var check: NewNodeCheck

    func validate() throws {
        try ClusterDurations.check(certExpiry: certExpiry, heartbeat: dispatcherHeartbeat)
        guard !machines.isEmpty else {
            if packages.isEmpty, managers == nil, !force { return }
            throw ValidationError("--package, --managers and --force need machines: swarmctl init root@a root@b root@c")
        }
        if check.noCheck { throw ValidationError("--no-check cannot be used with machines: see --force") }
        try NodeAdd.check(availability: availability)
        if let managers, !(1...machines.count).contains(managers) {
            throw ValidationError("--managers \(managers): must be from 1 to the number of machines, \(machines.count)")
        }
        if [connection.host, connection.tlscacert, connection.tlscert, connection.tlskey].contains(where: { $0 != nil })
        {
            throw ValidationError("--host and the TLS options choose a daemon: give either them or machines")
        }
    }

    mutating func run() async throws {
        guard machines.isEmpty else { return try await runOnMachines() }
        try await run(try connection.engine(ProcessInfo.processInfo.environment, usesCurrentContext: true))
    }

    func run(_ engine: EngineClient) async throws {
        var request = Docker.SwarmInit()
        request.AdvertiseAddr = advertiseAddr
        request.ListenAddr = listenAddr
        request.DataPathAddr = dataPathAddr
        request.DataPathPort = dataPathPort
        request.DefaultAddrPool = pools.isEmpty ? nil : pools
        request.SubnetSize = maskLength
        request.Availability = availability
        var spec = Docker.SwarmSpec()
        spec.Orchestration = taskHistoryLimit.map { Docker.OrchestrationConfig(TaskHistoryRetentionLimit: $0) }
        spec.CAConfig = try certExpiry.map { Docker.CAConfig(NodeCertExpiry: try FlagValue.duration($0)) }
        spec.Dispatcher = try dispatcherHeartbeat.map {
            Docker.DispatcherConfig(HeartbeatPeriod: try FlagValue.duration($0))
        }
        if autolock { spec.EncryptionConfig = Docker.EncryptionConfig(AutoLockManagers: true) }
        spec.Protections = protections.wanted
        request.AutoLockManagers = autolock
        request.Spec = spec
        let id = try await engine.post(["swarm", "init"], [], request, as: String.self)
        // The hint is optional, and the cluster exists whether or not this request succeeds.
        if advertiseAddr == nil { (try? await engine.get(["info"], as: Docker.Info.self))?.tellChosenAddress() }
        Console.line("Swarm initialized: current node (\(id)) is now a manager.\n")
        try await TokenCommand.printJoinLine(engine, role: .worker)
        Console.line("To add a manager to this swarm, run 'swarmctl token manager' and follow the instructions.")
        Console.line(InitCommand.dashboardHint)
        if autolock {
            let key = try await engine.get(["swarm", "unlockkey"], as: Docker.UnlockKey.self).UnlockKey
            Console.line("")
            UnlockKeyCommand.explain(key)
        }
        await check.run(engine, hasPeers: false)
        if let hint = await engine.hintOnComposeProjects() { Console.error(hint) }
    }
}

struct JoinCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "join", abstract: "Join a cluster as a worker or manager",
        discussion: """
            EXAMPLES
              swarmctl join TOKEN
              swarmctl join - < token-file
              swarmctl join --manager 192.0.2.10:2377 TOKEN
              swarmctl join --label zone=eu --label ssd TOKEN
              swarmctl join --renew TOKEN

            `swarmctl token` on a manager prints the token. Use --renew to bring a node back into its cluster after its \
            certificate has expired, all managers have moved, or a manager has lost its log.
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Join token, or - to read it from standard input") var token: String?
    @Argument(help: ArgumentHelp("Managers to contact, as with --manager", valueName: "address"))
    var addresses: [String] = []
    @Option(
        name: .customLong("token"), help: ArgumentHelp("Join token, as with `docker swarm join`", valueName: "token"))
    var namedToken: String?
    @Option(help: "Contact this manager instead of those in the token: HOST:PORT; repeatable") var manager: [String] =
        []
    @Option(help: "Address at which other nodes reach this one: ADDRESS|INTERFACE[:PORT]") var advertiseAddr: String?
    @Option(help: "Address to listen on: ADDRESS[:PORT] (default: 0.0.0.0:2377)") var listenAddr: String?
    @Option(help: "Address for traffic between containers (default: the advertised one)") var dataPathAddr: String?
    @Option(help: "Availability for tasks: active, pause or drain", completion: .list(["active", "pause", "drain"]))
    var availability = "active"
    @Option(name: .customLong("label"), help: "Add a label to the node: KEY=VALUE; repeatable") var labels: [String] =
        []
    @Flag(help: "Return to the cluster as the same node, with its tasks and volumes") var renew = false
    @OptionGroup var check: NewNodeCheck

    /// The token, followed by the addresses.
    private var words: [String] { [namedToken, token].compactMap { $0 } + addresses }

    func validate() throws {
        if words.isEmpty { throw ValidationError("Missing expected argument '<token>'") }
    }

    func run(_ engine: EngineClient) async throws {
        var request = Docker.SwarmJoin()
        if renew { request.Renew = true }
        let pasted = try pastedToken()
        request.JoinToken = pasted.token
        request.RemoteAddrs = manager + pasted.managers + (words.first == "-" ? Array(words.dropFirst()) : [])
        request.AdvertiseAddr = advertiseAddr
        request.ListenAddr = listenAddr
        request.DataPathAddr = dataPathAddr
        request.Availability = availability
        if !labels.isEmpty { request.NodeLabels = try FlagValue.pairs(labels) }
        do {
            try await engine.send("POST", ["swarm", "join"], [], request)
        } catch var failure as CommandFailure where failure.httpStatus != nil && pasted.lacksAddresses {
            failure.message +=
                "\nThe token is cut off, or is one of Docker Swarm, whose clusters swarmd cannot join. Copy the whole "
                + "line that `swarmctl token worker` prints on a manager that runs swarmd"
            throw failure
        }
        let info = try await engine.get(["info"], as: Docker.Info.self)
        let isManager = info.Swarm.ControlAvailable
        if advertiseAddr == nil, !renew { info.tellChosenAddress() }
        if renew { return Console.line("This node returned to its swarm as a \(isManager ? "manager" : "worker").") }
        Console.line("This node joined a swarm as a \(isManager ? "manager" : "worker").")
        await check.run(engine, hasPeers: true)
    }

    private func pastedToken() throws -> PastedJoin {
        let pasted: PastedJoin
        if words.first == "-" {
            pasted = try PastedJoin.read(isTerminal: isatty(STDIN_FILENO) == 1) {
                try Console.inputLine(limit: CommandLimits.joinLineBytes)
            }
        } else {
            // The shell splits a wrapped token that has no quotes.
            pasted = try PastedJoin(words.joined(separator: " "))
        }
        guard !pasted.token.isEmpty else {
            throw CommandFailure("no token was given" + (words.first == "-" ? " on standard input" : ""))
        }
        return pasted
    }
}

extension Docker.Info {
    /// Writes to standard error, because scripts read the token from standard output.
    fileprivate func tellChosenAddress() {
        if Swarm.NodeAddr.isEmpty { return }
        Console.error("Other nodes reach this one at \(Swarm.NodeAddr) (--advertise-addr chooses another address)")
    }
}

struct LeaveCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "leave", abstract: "Leave the cluster",
        discussion: "EXAMPLE: swarmctl leave")

    @OptionGroup var connection: ConnectionOptions
    @Flag(name: .shortAndLong, help: "Leave even if this node is a manager") var force = false

    func run(_ engine: EngineClient) async throws {
        let notice = await RemovalNotice.ofLeaving(engine)
        let bytes = try await withNotice(
            "Waiting for the managers (at most 20 seconds) and any standby copies. The node leaves even if you interrupt this command."
        ) { try await engine.send("POST", ["swarm", "leave"], force ? [("force", "true")] : []) }
        Console.line("Node left the swarm.")
        if let notice { Console.error(notice) }
        // Docker's daemon returns an empty body.
        if bytes.isEmpty { return }
        Console.error("WARNING: \(try DockerJSON.decode(Docker.LeaveAnswer.self, answer: bytes).Warning)")
    }
}

/// Rejects a duration of 0 in the cluster's settings. The daemon would read it as the default, because Docker's CLI
/// sends 0 for an unset duration.
enum ClusterDurations {
    static func check(certExpiry: String?, heartbeat: String?) throws {
        for (flag, text) in [("--cert-expiry", certExpiry), ("--dispatcher-heartbeat", heartbeat)] {
            guard let text, try FlagValue.duration(text) == 0 else { continue }
            throw ValidationError("\(flag) \(text): must be a duration above 0, such as 5s")
        }
    }
}
