import ClusterWire
import Glibc
import LinuxSystem
import Primitives

/// Starts the processes that keep leases while swarmd is away: `swarm-fence ROLE CGROUP ARGUMENT…`. They are swarmd's
/// executable under another name, and get the node's credentials as descriptor 3.
public enum LeaseHelper {
    enum Role: String {
        case hold, grant
    }

    private static let name = "swarm-fence"
    private static let credentialsDescriptor: Int32 = 3

    /// Whether this process was started as one of them.
    public static var isAsked: Bool { CommandLine.arguments.first == name }

    /// Exits the process at its end.
    public static func main() async {
        let words = CommandLine.arguments
        guard words.count > 3, let role = Role(rawValue: words[1]) else { exit(2) }
        do {
            let credentials = CredentialStore(try readCredentials()) { Clock.wallTime }
            let layout = try CgroupLayout.ofThisNode()
            try settle(in: Cgroup(layout: layout, path: words[2]))
            switch role {
            case .hold: await FenceProgram(folder: words[3], layout: layout, credentials: credentials).run()
            case .grant: try await GrantorProgram(Array(words[3...]), layout: layout, credentials: credentials).run()
            }
        } catch { exit(1) }
        exit(0)
    }

    /// The caller has to reap the returned pid.
    static func start(_ role: Role, _ arguments: [String], cgroup: Cgroup, credentials: Credentials) throws -> Int32 {
        let texts = try [credentials.certificatePEM(), credentials.keyPEM()] + credentials.rootsPEM()
        let secret = try File.inMemory(named: "credentials", ListMessage(texts).serialized())
        let null = try File.open("/dev/null", O_RDWR)
        let libraries = getenv("LD_LIBRARY_PATH").map { ["LD_LIBRARY_PATH=" + String(cString: $0)] }
        try cgroup.create()
        return try ChildProcess.spawn(
            try File.open("/proc/self/exe", O_RDONLY), arguments: [name, role.rawValue, cgroup.path] + arguments,
            environment: libraries ?? [], descriptors: [null.number, null.number, null.number, secret.number],
            isSessionLeader: true)
    }

    private static func settle(in cgroup: Cgroup) throws {
        signal(SIGPIPE, SIG_IGN)
        try File.writeValue("/proc/self/comm", name)
        // Fails without CAP_SYS_RESOURCE, which leaves the default OOM score.
        try? File.writeValue("/proc/self/oom_score_adj", "\(FenceLimits.outOfMemoryScore)")
        try CurrentProcess.setDumpable(false)
        // A service manager may kill all processes in the daemon's cgroup.
        try cgroup.add(process: getpid())
    }

    private static func readCredentials() throws -> Credentials {
        defer { close(credentialsDescriptor) }
        let bytes = try File.read("/proc/self/fd/\(credentialsDescriptor)", maximumBytes: FenceLimits.fileBytes)
        let texts = try ListMessage<String>(serialized: bytes).elements
        guard texts.count > 2 else { throw Failure(.invalidArgument, "the node's credentials are incomplete") }
        return try Credentials(certificatePEM: texts[0], keyPEM: texts[1], rootsPEM: Array(texts[2...]))
    }
}
