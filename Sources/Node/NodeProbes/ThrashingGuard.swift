import Glibc
package import LinuxSystem
package import Logging
import Primitives
import Synchronization

/// Kills the OOM killer's next victim when the machine thrashes, if that is a container's process.
///
/// The kernel kills only when it can free nothing. Without swap it frees the code of running programs, which read it
/// again at once, and a small machine can hang in that state for minutes. A limit on all containers would need the
/// memory controller, which is off on a Raspberry Pi.
package final class ThrashingGuard: Sendable {
    private static let interval = Duration.seconds(2)

    private let containers: Cgroup
    private let log: Logger
    private let alarm = ThreadSignal()
    private let isCancelled = Atomic(false)

    package init(containers: Cgroup, log: Logger) { (self.containers, self.log) = (containers, log) }

    /// Runs until cancelled.
    package func run() async {
        // A container sees the counters of its whole host, but only its own processes.
        if OuterNamespace.current != nil || File.exists("/run/systemd/container") { return }
        // The threads of Swift's tasks would be waiting for the pages of other work.
        await withTaskCancellationHandler {
            do { try await OwnThread.run("memory") { self.watch() } } catch {
                log.warning("swarmd cannot watch for thrashing: \(error)")
            }
        } onCancel: {
            isCancelled.store(true, ordering: .relaxed)
            alarm.set()
        }
    }

    private func watch() {
        var watch = ThrashingWatch()
        var isLocked = false
        while true {
            alarm.wait(until: Clock.now + Self.interval)
            if isCancelled.load(ordering: .relaxed) { return }
            let step = watch.step(MemoryShortage(at: Clock.now) { (try? File.readText($0)) ?? "" })
            if step == .rest, isLocked { munlockall() }
            // swarmd keeps the pages that it reads from now on. If this fails, it is only slower.
            if step != .rest, !isLocked { mlockall(MCL_CURRENT | MCL_ONFAULT) }
            isLocked = step != .rest
            if step == .kill { killVictim() }
        }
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

/// Decides from successive samples when swarmd locks its pages in memory, and when it kills.
struct ThrashingWatch {
    enum Step { case rest, lock, kill }

    private static let timeout = Duration.seconds(20)

    private var former: MemoryShortage?
    private var thrashingSince: Instant?
    private var lockedUntil: Instant?

    /// Locks at a shortage's first sample: once the machine thrashes, a second one can take minutes.
    mutating func step(_ shortage: MemoryShortage?) -> Step {
        guard let shortage else {
            self = ThrashingWatch()
            return .rest
        }
        let now = shortage.time
        defer { former = shortage }
        guard let former, shortage.isThrashing(since: former) else {
            let end = lockedUntil ?? now + Self.timeout
            (thrashingSince, lockedUntil) = (nil, end)
            return now < end ? .lock : .rest
        }
        let start = thrashingSince ?? former.time
        let isDue = now - start >= Self.timeout
        (thrashingSince, lockedUntil) = (isDue ? now : start, now + Self.timeout)
        return isDue ? .kill : .lock
    }
}

/// The kernel's counters at a moment when the machine has almost no memory left.
struct MemoryShortage {
    private static let minimumRoomBytes = Double(24 << 20)
    private static let minimumFaultsPerSecond = 20.0
    private static let minimumStalledShare = 0.5
    private static let ticksPerSecond = 100.0

    let time: Instant
    private let majorFaults: Double
    /// The time in which all running programs waited for memory. Nil without PSI, which is off on a Raspberry Pi too.
    private let stalledSeconds: Double?
    /// The processors' time in programs, and in the kernel or waiting for disks.
    private let userSeconds, kernelSeconds: Double

    /// Nil while the machine has room.
    ///
    /// - Parameter read: returns a file's text, which is empty if the file is missing.
    init?(at time: Instant, read: (String) -> String) {
        let memory = read("/proc/meminfo")
        func bytes(_ name: String) -> Double { (Self.numbers(name, in: memory).last ?? 0) * 1024 }
        guard bytes("MemTotal:") > 0, bytes("MemAvailable:") < Self.minimumRoomBytes else { return nil }
        // High watermarks can hide a large page cache from MemAvailable, and it never includes the cache of ZFS.
        let cache = bytes("Active(file):") + bytes("Inactive(file):")
        let zfs = read("/proc/spl/kstat/zfs/arcstats")
        let arc = (Self.numbers("size ", in: zfs).last ?? 0) - (Self.numbers("c_min ", in: zfs).last ?? 0)
        let room = max(bytes("MemAvailable:"), cache / 2) + bytes("SwapFree:") + max(arc, 0)
        let ticks = Self.numbers("cpu ", in: read("/proc/stat"))
        guard room < Self.minimumRoomBytes, ticks.count > 4 else { return nil }
        self.time = time
        majorFaults = Self.numbers("pgmajfault ", in: read("/proc/vmstat")).last ?? 0
        stalledSeconds = Self.numbers("full ", in: read("/proc/pressure/memory")).last.map { $0 / 1e6 }
        // The columns are user, nice, system, idle and iowait.
        userSeconds = (ticks[0] + ticks[1]) / Self.ticksPerSecond
        kernelSeconds = (ticks[2] + ticks[4]) / Self.ticksPerSecond
    }

    /// Whether programs have spent most of the time waiting for their pages. A full machine that works does not thrash.
    func isThrashing(since former: MemoryShortage) -> Bool {
        let seconds = (time - former.time) / Duration.seconds(1)
        guard majorFaults - former.majorFaults >= seconds * Self.minimumFaultsPerSecond else { return false }
        if let stalledSeconds, let before = former.stalledSeconds {
            return stalledSeconds - before >= seconds * Self.minimumStalledShare
        }
        let (user, kernel) = (userSeconds - former.userSeconds, kernelSeconds - former.kernelSeconds)
        return kernel >= seconds * Self.minimumStalledShare && kernel >= 4 * user
    }

    /// The integers in the line that begins with `name`.
    private static func numbers(_ name: String, in text: String) -> [Double] {
        guard let line = text.utf8.split(separator: UInt8(ascii: "\n")).first(where: { $0.starts(with: name.utf8) })
        else { return [] }
        let words = String(decoding: line, as: UTF8.self).split { $0 == " " || $0 == "=" }
        return words.compactMap { UInt64($0) }.map { Double($0) }
    }
}
