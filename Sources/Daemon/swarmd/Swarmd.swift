import ArgumentParser
import ClusterModel
import ClusterWire
import EngineAPI
// Only this module is compiled for static linking, so only its import names the libraries that this archive needs.
import FoundationEssentials
import Glibc
import LinuxSystem
import Logging
import NodeDaemon
import NodeNetwork
import Primitives

/// The daemon's command line.
@main
struct Swarmd: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swarmd", abstract: "Run containers on this node, and manage the cluster if it is a manager",
        discussion: """
            Containers keep running while swarmd is stopped or restarted.

            EXAMPLES
              swarmd --insecure-registry registry.local:5000
              swarmd --tcp 0.0.0.0:2376 --tlscacert ca.pem \\
                --tlscert server.pem --tlskey server-key.pem
            """, version: "swarmd version \(EngineVersion.current)")

    @Option(help: "Folder for the node's data") var state = "/var/lib/swarm"
    @Option(help: "Folder for sockets and other temporary files") var run = "/run/swarm"
    @Option(help: "Socket of the HTTP API (default: swarm.sock in the folder of --run)") var socket: String?
    @Option(help: "Group that may use the socket, besides root (default: swarm, if it exists)")
    var group: String?
    @Option(help: "Path of the program that supervises a container (default: next to swarmd)")
    var containerInit: String?
    @Option(help: "Parent of the containers' cgroups") var cgroupParent = "/swarm"
    @Option(
        help:
            "Do not check the certificate of this registry (HOST:PORT) or network (CIDR), and allow plain HTTP; repeatable"
    )
    var insecureRegistry: [String] = []
    @Option(help: "Ask this mirror for images first: URL for Docker Hub, or REGISTRY=URL; repeatable")
    var registryMirror: [String] = []
    @Option(
        help:
            "Disk space for images, such as 20GB; unused ones are removed above it, the longest unused first (default: no limit)"
    )
    var imageLimit: ByteCount?
    @Flag(help: "Keep unneeded images and build cache when the disk fills up, and keep replaced secrets and configs")
    var noCollector = false
    @Flag(help: "Store pulled layers as file system images (EROFS) instead of folders, which makes pulls faster")
    var layerImages = false
    @Flag(help: "Also give containers in the network bridge an IPv6 address") var ipv6 = false
    @Option(name: .customLong("fixed-cidr-v6"), help: "IPv6 subnet for --ipv6, such as 2001:db8:1::/64")
    var fixedSubnetIPv6: String?
    @Option(help: "Also serve the HTTP API at this HOST:PORT, with TLS; needs the three --tls options")
    var tcp: String?
    @Option(help: "CA certificate that client certificates are checked with (PEM)") var tlscacert: String?
    @Option(help: "Certificate of the API over TCP (PEM)") var tlscert: String?
    @Option(help: "Key of that certificate (PEM)") var tlskey: String?
    @Option(
        help:
            "HOST:PORT at which a manager listens while users have invitations or certificates, or off (default: port 2374 of the cluster's listen address)"
    )
    var usersAddress: String?
    @Option(
        name: [.long, .customLong("metrics-addr")],
        help: "Serve Prometheus metrics at this HOST:PORT, without TLS, under /metrics")
    var metricsAddress: String?
    @Option(help: "Take the webhooks of stacks that follow a git repository at this HOST:PORT, without TLS")
    var webhookAddress: String?
    @Option(help: "Log driver of containers that name none (default: json-file)") var logDriver: String?
    @Option(
        help:
            "Option of that log driver for containers that leave it open; repeatable (default: max-size=20m, max-file=5)"
    )
    var logOpt: [String] = []
    @Option(help: "Log level: trace, debug, info, notice, warning, error or critical") var logLevel = "info"

    @Option(help: "New address at which other nodes reach this one: ADDRESS|INTERFACE[:PORT]") var advertiseAddr:
        String?
    @Option(
        name: .customLong("manager"),
        help: "Manager to contact if all managers have new addresses: HOST:PORT; repeatable"
    )
    var namedManagers: [String] = []
    @Option(
        name: [.long, .customLong("node-generic-resource")],
        help: "Resource that services can reserve on this node: gpu=2, or gpu=NAME for each one; repeatable")
    var genericResource: [String] = []
    @Option(
        name: .customLong("label"),
        help: "Label of this node that constraints find as engine.labels.KEY: KEY=VALUE; repeatable")
    var labels: [String] = []

    /// The number of malloc arenas. Each retains a few MB that its threads once needed. With two, a loaded manager
    /// spends a tenth of its time on arena locks.
    private static let heaps: Int32 = 4
    /// The mmap threshold. Raft batches, response pages and the like stay in the heap: mapping them costs a quarter of
    /// the time of a write.
    private static let mappedBytes: Int32 = 4 << 20
    /// Each heap keeps up to this much at its top, which the periodic trim reaches only in the first one. With less than
    /// a long list needs, each `GET /tasks` maps its memory anew, at 1.4 times the processor time.
    private static let trimBytes: Int32 = 4 << 20
    /// How often free pages go back to the kernel. Otherwise each heap keeps the size of its largest burst, and the sum
    /// creeps up for as long as the daemon runs.
    private static let trimInterval = Duration.seconds(2)
    /// Large heaps take longer to trim. The pause is at least this many times as long as the last trim.
    private static let trimPauseFactor = 200
    private static let longestTrimPause = Duration.seconds(60)
    /// The processor time between two trims, at least. At rest, a trim returns only pages that the next poll needs again.
    private static let microsecondsPerTrim = 100_000

    /// Free blocks per size in each thread's lock-free malloc cache. A batch of writes exhausts the default of seven at
    /// once, and a manager then spends a tenth of its time in the arenas. Over time the cache of every busy thread fills
    /// up, with 34 KB for each block of this count.
    private static let blocksKept = 32

    static func main() async {
        CurrentProcess.configureInvariants()
        await HelperPrograms.runIfAsked()
        CurrentProcess.restart(keepingBlocks: blocksKept)
        await main(nil)
    }

    func run() async throws {
        // Swift finds no arguments once a preloaded library has added to the environment.
        if CommandLine.arguments.isEmpty, let given = try? File.readText("/proc/self/cmdline"),
            given.utf8.split(separator: 0).count > 1
        {
            throw ValidationError("swarmd cannot read its options: start it without LD_PRELOAD")
        }
        signal(SIGPIPE, SIG_IGN)
        CurrentProcess.tuneHeaps(Swarmd.heaps, trimBytes: Swarmd.trimBytes, mappedBytes: Swarmd.mappedBytes)
        Task { try await Swarmd.keepTrimmingHeaps() }
        LoggingSystem.bootstrap { LineLogHandler(label: $0) }
        var log = Logger(label: "swarmd")
        guard let level = Logger.Level(rawValue: logLevel) else {
            throw ValidationError("\"\(logLevel)\" is not a log level")
        }
        log.logLevel = level
        if Invariants.areChecked {
            log.notice("\(Invariants.variable) is set: swarmd is slower, and ends at a violation")
        }
        do {
            // Each container needs four file descriptors, and each external DNS lookup briefly needs one.
            do throws(Errno) {
                try CurrentProcess.raiseOpenFiles()
            } catch { log.warning("this process may open few files, and so run few containers: \(error)") }
            try moveClock(log)
            var settings = try DaemonSettings(
                state: state, run: run, socket: socket ?? "\(run)/swarm.sock", socketGroup: group,
                containerInit: containerInit ?? CurrentProcess.folder + "/container-init", cgroupParent: cgroupParent,
                insecureRegistries: insecureRegistry, secure: try secureListener(),
                metrics: try metricsAddress.map { address throws(Failure) in try MetricsListener(address) },
                advertiseAddress: advertiseAddr,
                namedManagers: try namedManagers.map { name throws(Failure) in
                    _ = try HostPort.split(name)
                    return name
                }, genericResources: genericResource)
            try settings.setLabels(labels)
            try settings.setMirrors(registryMirror)
            if let usersAddress { try settings.setUsersAddress(usersAddress) }
            try settings.setLogs(driver: logDriver, options: logOpt)
            settings.imageLimitBytes = imageLimit?.bytes
            settings.collects = !noCollector
            settings.webhooks = try webhookAddress.map { address throws(Failure) in try WebhookListener(address) }
            settings.makesLayerImages = layerImages
            if ipv6 {
                try settings.enableBridgeIPv6(fixedSubnetIPv6)
            } else if fixedSubnetIPv6 != nil {
                throw ValidationError("--fixed-cidr-v6 needs --ipv6, which turns IPv6 on")
            }
            settings.removeEmptyCgroupsAtEnd()
            try await Daemon(settings: settings, log: log).run()
        } catch {
            EmptyCgroups.remove()
            // Print a single line for any error, then exit with a status that a supervisor sees as a failure.
            var text = "swarmd: \(error)\n"
            text.withUTF8 { _ = write(2, $0.baseAddress, $0.count) }
            throw ExitCode.failure
        }
    }

    private static func keepTrimmingHeaps() async throws {
        var next = Clock.now
        var used = Glibc.clock()
        while true {
            try await PollTimer.wait(trimInterval)
            let start = Clock.now
            guard start >= next, Glibc.clock() - used >= microsecondsPerTrim else { continue }
            CurrentProcess.trimHeaps()
            used = Glibc.clock()
            next = start + min((Clock.now - start) * trimPauseFactor, longestTrimPause)
        }
    }

    /// Offsets the wall clock for certificate drills, because no namespace gives a process its own wall clock.
    private func moveClock(_ log: Logger) throws(Failure) {
        let name = "SWARM_CLOCK_OFFSET_S"
        guard let text = getenv(name).map({ String(cString: $0) }) else { return }
        guard let seconds = Int64(text), abs(seconds) <= Swarmd.clockOffsetSeconds else {
            throw Failure(.invalidArgument, "\(name)=\(text) is not a number of seconds of at most ten years")
        }
        if seconds == 0 { return }
        Clock.setWallOffset(.seconds(seconds))
        log.warning("\(name): the clock of this swarmd is moved by \(seconds) s; this is for drills alone")
    }

    private static let clockOffsetSeconds: Int64 = 10 * 365 * 86_400

    /// The API has full control of the machine, so it is never served over TCP without client authentication.
    private func secureListener() throws(Failure) -> SecureListener? {
        guard let tcp else { return nil }
        guard let tlscacert, let tlscert, let tlskey else {
            throw Failure(
                .invalidArgument,
                "--tcp needs --tlscacert, --tlscert and --tlskey: access to the API gives root access to this machine")
        }
        return try SecureListener(address: tcp, authority: tlscacert, certificate: tlscert, key: tlskey)
    }
}

/// `20GB`, `500MiB` or bytes.
struct ByteCount: ExpressibleByArgument {
    let bytes: Int64

    init?(argument: String) {
        guard let bytes = Int64(bytesNotation: argument), bytes > 0 else { return nil }
        self.bytes = bytes
    }
}

/// Logs one line per event to stderr: time, level, message, metadata.
struct LineLogHandler: LogHandler {
    let label: String
    var logLevel = Logger.Level.info
    var metadata: Logger.Metadata = [:]

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        let all = metadata.merging(event.metadata ?? [:]) { $1 }
        let suffix = all.sorted { $0.key < $1.key }.map { " \($0.key)=\($0.value)" }.joined()
        var line = "\(Clock.wallTime.rfc3339) \(event.level) \(event.message)\(suffix)\n"
        line.withUTF8 { _ = write(2, $0.baseAddress, $0.count) }
    }
}
