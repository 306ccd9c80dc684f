import AgentCore
import ClusterModel
import ClusterWire
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// `swarm-fence FOLDER CGROUP` kills containers whose leases have expired, and renews the leases while swarmd is away or
/// hangs. It is swarmd's executable under another name, and gets the node's credentials as descriptor 3.
public final class FenceProgram: Sendable {
    private static let name = "swarm-fence"
    private static let credentialsDescriptor: Int32 = 3

    private let folder: String
    private let layout: CgroupLayout
    private let connections: NodeConnections
    private let generation = Clock.now.nanoseconds
    private let client = LeaseClient()
    private let isDaemonAway = Atomic(false)

    /// Whether this process was started as the fence.
    public static var isAsked: Bool { CommandLine.arguments.first == name }

    /// Exits the process at its end.
    public static func main() async {
        let words = CommandLine.arguments
        guard words.count == 3, let program = try? FenceProgram(folder: words[1], cgroup: words[2]) else { exit(1) }
        await program.run()
        exit(0)
    }

    /// The caller has to reap the returned pid.
    static func start(folder: String, cgroup: Cgroup, credentials: Credentials) throws -> Int32 {
        let texts = try [credentials.certificatePEM(), credentials.keyPEM()] + credentials.rootsPEM()
        let secret = try File.inMemory(named: "credentials", ListMessage(texts).serialized())
        let null = try File.open("/dev/null", O_RDWR)
        let libraries = getenv("LD_LIBRARY_PATH").map { ["LD_LIBRARY_PATH=" + String(cString: $0)] }
        try cgroup.create()
        return try ChildProcess.spawn(
            try File.open("/proc/self/exe", O_RDONLY), arguments: [name, folder, cgroup.path],
            environment: libraries ?? [], descriptors: [null.number, null.number, null.number, secret.number],
            isSessionLeader: true)
    }

    private init(folder: String, cgroup: String) throws {
        self.folder = folder
        layout = try CgroupLayout.ofThisNode()
        connections = NodeConnections(credentials: CredentialStore(try Self.readCredentials()) { Clock.wallTime })
        signal(SIGPIPE, SIG_IGN)
        try File.writeValue("/proc/self/comm", Self.name)
        // Fails without CAP_SYS_RESOURCE, which leaves the default OOM score.
        try? File.writeValue("/proc/self/oom_score_adj", "\(FenceLimits.outOfMemoryScore)")
        try CurrentProcess.setDumpable(false)
        // A service manager may kill all processes in the daemon's cgroup.
        try Cgroup(layout: layout, path: cgroup).add(process: getpid())
    }

    private static func readCredentials() throws -> Credentials {
        defer { close(credentialsDescriptor) }
        let bytes = try File.read("/proc/self/fd/\(credentialsDescriptor)", maximumBytes: FenceLimits.fileBytes)
        let texts = try ListMessage<String>(serialized: bytes).elements
        guard texts.count > 2 else { throw Failure(.invalidArgument, "the node's credentials are incomplete") }
        return try Credentials(certificatePEM: texts[0], keyPEM: texts[1], rootsPEM: Array(texts[2...]))
    }

    private func run() async {
        // These tasks end with the process.
        Task { await LeaseClient.repeating { await self.renewAtLeader() } }
        Task { await LeaseClient.repeating { await self.renewAtGrantors() } }
        var plan = FenceState.blank
        while check(&plan) { try? await Task.sleep(for: FenceLimits.checkInterval) }
    }

    /// - Parameter plan: the last state that was read of swarmd.
    /// - Returns: whether this process is still needed.
    private func check(_ plan: inout FenceState) -> Bool {
        let last = FenceState.read(of: .fence, in: folder)
        if let last, last.generation > generation { return false }
        plan = FenceState.read(of: .daemon, in: folder) ?? plan
        var holder = plan.holder
        holder.merge(last?.holder.deadlines ?? [:])
        client.holder.withLock {
            holder.merge($0.deadlines)
            $0 = holder
        }
        client.managers.withLock { $0 = plan.managers }
        var state = FenceState(holder)
        (state.containers, state.generation) = (plan.containers, generation)
        state.killExpired(layout)
        // swarmd notices a state that is not written, and acknowledges no lease meanwhile.
        try? state.write(as: .fence, in: folder)
        let isAway = plan.age > FenceLimits.daemonTimeout
        isDaemonAway.store(isAway, ordering: .relaxed)
        guard isAway else { return !holder.orders.isEmpty }
        return plan.containers.keys.contains { !Cgroup(layout: layout, path: $0).processes.isEmpty }
    }

    private func renewAtLeader() async {
        guard isDaemonAway.load(ordering: .relaxed) else { return }
        let sentAt = Clock.now
        guard case .orders(let orders, _) = await client.askLeader(LeaseRequest(), connections) else { return }
        client.holder.withLock { $0.onRenewal(by: orders, sentAt: sentAt) }
    }

    private func renewAtGrantors() async {
        if isDaemonAway.load(ordering: .relaxed) { await client.renewAtGrantors(connections) }
    }
}
