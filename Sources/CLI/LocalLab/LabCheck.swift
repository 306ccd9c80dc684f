import Glibc
import LinuxSystem
import Primitives
import SwarmClient

/// Finds faults that tests do not notice from outside: crashed daemons that were replaced, and threads that never sleep.
struct LabCheck {
    let control: LabControl

    /// Programs whose threads should sleep when idle. Container monitors are excluded, because they are as busy as
    /// their container.
    private static let resting: Set<String> = ["swarmd", "swarm-network"]

    /// Returns one message per problem.
    ///
    /// - Throws: if the lab's processes are not visible.
    func problems() throws -> [String] {
        let crashes = LabFolder.read(control.folder.crashes)?.split(separator: "\n").map(String.init) ?? []
        return try crashes + networkCrashes() + busyThreads()
    }

    /// The network process is a child of `swarmd`, which logs how it exited.
    private func networkCrashes() -> [String] {
        control.settings.nodes.flatMap { node in
            (LabFolder.read(control.folder.log(node)) ?? "").split(separator: "\n")
                .filter { $0.contains("is started again: it crashed") }.map { "\(node): \($0)" }
        }
    }

    // MARK: Threads

    private struct Usage {
        /// Time on a CPU and time waiting for one, in nanoseconds.
        var running: UInt64
        var waiting: UInt64

        /// Whether the thread was busy since `earlier`. Waiting counts too, because other processes may have occupied
        /// the CPUs.
        func isBusy(since earlier: Usage, nanoseconds: UInt64) -> Bool {
            let (ran, waited) = (running &- earlier.running, waiting &- earlier.waiting)
            return ran * 100 >= nanoseconds * LabLimits.busyPercent
                || (ran + waited) * 100 >= nanoseconds * LabLimits.runnablePercent
        }
    }

    /// Returns the threads that are busy in every period until the timeout. A daemon may have work to finish first.
    private func busyThreads() throws -> [String] {
        let begin = Clock.now
        var (before, time) = (try usages(), begin)
        var busy = Set(before.keys)
        while !busy.isEmpty, Clock.now < begin + LabLimits.settleTime {
            usleep(LabLimits.checkPeriodMicroseconds)
            let (after, now) = (try usages(), Clock.now)
            let nanoseconds = now.nanoseconds - time.nanoseconds
            busy = busy.filter { thread in
                guard let earlier = before[thread], let later = after[thread] else { return false }
                return later.isBusy(since: earlier, nanoseconds: nanoseconds)
            }
            (before, time) = (after, now)
        }
        return busy.compactMap(describe).sorted()
    }

    /// The /proc of the lab's PID namespace.
    private var processes: String { "/proc/\(control.supervisor)/root/proc" }

    /// By `PID/task/TID`.
    private func usages() throws -> [String: Usage] {
        var usages: [String: Usage] = [:]
        let pids: [String]
        do { pids = try File.names(in: processes) } catch {
            throw Failure(.internal, "cannot see the lab's processes in \(processes): \(error)")
        }
        for pid in pids where Int32(pid) != nil {
            guard LabCheck.resting.contains(LabFolder.word("\(processes)/\(pid)/comm") ?? "") else { continue }
            // The process may have exited.
            for thread in (try? File.names(in: "\(processes)/\(pid)/task")) ?? [] {
                let path = "\(pid)/task/\(thread)"
                let values = LabFolder.word("\(processes)/\(path)/schedstat")?.split(separator: " ").map { UInt64($0) }
                if let values, values.count > 1, let running = values[0], let waiting = values[1] {
                    usages[path] = Usage(running: running, waiting: waiting)
                }
            }
        }
        return usages
    }

    private func describe(_ thread: String) -> String? {
        let pid = thread.prefix { $0 != "/" }
        guard let name = LabFolder.word("\(processes)/\(thread)/comm"),
            let program = LabFolder.word("\(processes)/\(pid)/comm")
        else { return nil }
        let node = control.settings.nodes.first { node in
            guard let holder = LabFolder.word("\(control.folder.node(node))/holder.pid") else { return false }
            return hostName(of: holder) == hostName(of: String(pid))
        }
        return "\(program) of \(node ?? "no node"): the thread \(name) is busy at rest"
    }

    /// The inode number of the process's UTS namespace.
    private func hostName(of pid: String) -> UInt64? {
        var status = stat()
        return stat("\(processes)/\(pid)/ns/uts", &status) == 0 ? UInt64(status.st_ino) : nil
    }
}

/// Reaps the lab's daemons, which are children of its first process, and records crashes.
struct DaemonReaper {
    let folder: LabFolder
    let nodes: [String]

    /// Signals that are not crashes: tests stop a daemon with SIGKILL, users with SIGTERM.
    private static let meant = [SIGKILL, SIGTERM, SIGINT, SIGHUP]

    /// Waits until the next child exits.
    func reap() {
        var child = siginfo_t()
        guard waitid(P_ALL, 0, &child, WEXITED | WNOWAIT) == 0 else {
            if errno == ECHILD { pause() }
            return
        }
        let pid = child._sifields._sigchld.si_pid
        let program = LabFolder.word("/proc/\(pid)/comm") ?? ""
        let group = LabFolder.read("/proc/\(pid)/cgroup") ?? ""
        guard let end = try? ChildProcess.wait(pid),
            ["swarmd", "swarm-network", "swarm-monitor", "swarm-fence", "swarm-splitter"].contains(program)
        else {
            return
        }
        let node = nodes.first { node in
            LabFolder.word("\(folder.node(node))/swarmd.pid") == "\(pid)"
                || group.contains("\(folder.cgroupParent)/\(node)/")
        }
        // An error exit is left to the test, which notices the missing node and may expect it.
        guard case .killed(let signal) = end, !DaemonReaper.meant.contains(signal) else { return }
        record("\(program) of \(node ?? "no node") crashed: \(String(cString: strsignal(signal))) (signal \(signal))")
    }

    private func record(_ line: String) {
        let known = LabFolder.read(folder.crashes) ?? ""
        do { try LabFolder.write(known + line + "\n", to: folder.crashes) } catch {
            Tool.complain("\(line)\n\(error)\n")
        }
    }
}
