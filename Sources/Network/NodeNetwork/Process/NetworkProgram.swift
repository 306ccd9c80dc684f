import DoorProxy
import Glibc
import LinuxSystem
import Primitives
import ProcessKeeping

/// The entry point of the network process. `swarmd` runs its own executable under another name, so the versions always
/// match and there is nothing extra to install.
public enum NetworkProgram {
    enum Half: String {
        case keep, carry
    }

    /// Compiles the seccomp filter of one half.
    public typealias Filter = (_ isKeeper: Bool) throws -> [UInt8]

    static let name = "swarm-network"
    static let channel: Int32 = 3

    /// If this process was started as the network process, the proxy's keeper or the splitter, runs it and never
    /// returns. Call this first in `main`.
    public static func runIfAsked(filter: Filter) {
        let words = CommandLine.arguments
        if words.first == ProxyKeeper.name { exit(ProxyKeeper.run(words)) }
        if words.first == SplitterProcess.name { exit(SplitterProcess.run(words)) }
        guard words.first == name else { return }
        guard words.count > 2, let half = Half(rawValue: words[1]) else { exit(2) }
        exit(run(half, folder: words[2], filter: filter))
    }

    private static func run(_ half: Half, folder: String, filter: Filter) -> Int32 {
        signal(SIGPIPE, SIG_IGN)
        CurrentProcess.setName(name)
        CurrentProcess.tuneHeaps(1, trimBytes: 1 << 20, mappedBytes: 1 << 20)
        try? CurrentProcess.closeDescriptors(from: UInt32(channel) + 1)
        try? CurrentProcess.raiseOpenFiles()
        // The process holds the cluster's keys.
        try? CurrentProcess.setDumpable(false)
        // Fails without CAP_SYS_RESOURCE, which leaves the default OOM score.
        try? File.writeValue("/proc/self/oom_score_adj", "\(KeptProcess.outOfMemoryScore)")
        let socket = MessageSocket(OwnedDescriptor(adopting: channel))
        do throws(Errno) {
            switch half {
            case .keep:
                let keeper = try NetworkKeeper(folder: folder)
                return keeper.run(socket, reporting: confine(half, filter: filter))
            case .carry:
                // The count comes from /sys, which is out of reach afterwards.
                let threads = OverlayThreads.count
                let keeper = ProcessSocket(socket, isPatient: true)
                for report in confine(half, filter: filter) { try keeper.send(report.bytes) }
                return try NetworkCarrier(keeper, threads: threads).run()
            }
        } catch { return 1 }
    }

    /// Starts the keeper or the carrier. The caller has to reap the returned pid.
    ///
    /// - Parameter folder: the directory for the socket through which later daemons find the process.
    static func start(
        _ half: Half, folder: String = "-", channel: borrowing MessageSocket
    ) throws(Errno) -> Int32 {
        let null = try File.open("/dev/null", O_RDWR)
        return try ChildProcess.spawn(
            try KeptProcess.file(), arguments: [name, half.rawValue, folder],
            environment: KeptProcess.environment(with: [OverlayThreads.variable]),
            descriptors: [null.number, null.number, null.number, channel.descriptor.number], isSessionLeader: true)
    }
}
