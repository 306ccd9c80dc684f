import Glibc
import LinuxSystem
import Logging
import Primitives

/// Kills the OOM killer's next victim when the machine thrashes, if that is a container's process.
///
/// The kernel kills only when it can free nothing. Without swap it frees the code of running programs, which read it
/// again at once, and a small machine can hang in that state for minutes. A limit on all containers would need the
/// memory controller, and PSI is off on a Raspberry Pi too.
struct ThrashingGuard: Sendable {
    private static let interval = Duration.seconds(2)
    /// The machine thrashes while memory and swap together have less room than this, and programs wait for their pages.
    private static let minimumAvailableBytes: UInt64 = 24 << 20
    private static let majorFaultsPerSample: UInt64 = 40
    private static let timeout = Duration.seconds(8)

    let containers: Cgroup
    let log: Logger

    /// Runs until cancelled.
    func run() async {
        // A container sees the page faults of its whole host.
        if OuterNamespace.current != nil { return }
        var faults: UInt64?
        var since: Instant?
        while (try? await PollTimer.wait(Self.interval)) != nil {
            let former = exchange(&faults, with: Self.majorFaultsInShortage())
            guard let former, let present = faults, present >= former + Self.majorFaultsPerSample else {
                if exchange(&since, with: nil) != nil { munlockall() }
                continue
            }
            guard let start = since else {
                // swarmd keeps the pages that it reads from now on. If this fails, it is only slower.
                mlockall(MCL_CURRENT | MCL_ONFAULT)
                since = Clock.now
                continue
            }
            if Clock.now - start < Self.timeout { continue }
            killVictim()
            since = Clock.now
        }
    }

    /// Nil while the machine has memory.
    private static func majorFaultsInShortage() -> UInt64? {
        guard let text = try? File.readText("/proc/meminfo"), let available = number("MemAvailable:", in: text),
            available << 10 < minimumAvailableBytes,
            (available + (number("SwapFree:", in: text) ?? 0)) << 10 < minimumAvailableBytes
        else { return nil }
        return number("pgmajfault ", in: (try? File.readText("/proc/vmstat")) ?? "")
    }

    private static func number(_ name: String, in text: String) -> UInt64? {
        let line = text.utf8.split(separator: UInt8(ascii: "\n")).first { $0.starts(with: name.utf8) }
        return line.flatMap { UInt64(String(decoding: $0, as: UTF8.self).filter(\.isNumber)) }
    }

    private func killVictim() {
        var victim: (pid: Int32, score: Int) = (0, 0)
        for pid in ((try? File.names(in: "/proc")) ?? []).compactMap({ Int32($0) }) {
            let score = (try? File.readText("/proc/\(pid)/oom_score")).flatMap { Int($0.dropLast()) } ?? 0
            if score > victim.score { victim = (pid, score) }
        }
        guard victim.pid > 0, containers.processes.contains(victim.pid) else { return }
        let name = String(((try? File.readText("/proc/\(victim.pid)/comm")) ?? "").dropLast())
        kill(victim.pid, SIGKILL)
        log.error(
            "memory ran out, so swarmd has killed \(name.debugDescription) in a container: set memory limits, or add swap"
        )
    }
}
