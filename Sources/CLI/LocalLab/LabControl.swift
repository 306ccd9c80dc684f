import Glibc
import LinuxSystem
import Primitives
import SwarmClient

/// Controls a running lab from the machine: enters its hosts and signals its daemons.
struct LabControl {
    let folder: LabFolder
    var settings: LabSettings
    /// The supervisor, in the machine's pid namespace.
    let supervisor: pid_t

    /// - Throws: ``Failure`` `notFound` when no lab runs in the folder.
    init(_ folder: LabFolder) throws {
        guard let text = LabFolder.read(folder.settings), let settings = LabSettings(text: text),
            let pid = LabFolder.word(folder.supervisorPID).flatMap({ pid_t($0) }), folder.isSupervisor(pid)
        else {
            throw Failure(
                .notFound, "no lab is running in \(folder.path): start one with `swarmctl lab up --dir \(folder.path)`")
        }
        self.folder = folder
        self.settings = settings
        supervisor = pid
    }

    /// Returns the command line that runs `arguments` on a host of the lab.
    func command(on host: String, _ arguments: [String]) throws -> [String] {
        inLab(try entry(to: host) + arguments)
    }

    /// Runs a command on a host of the lab with this process's own terminal and signals, and returns its exit code.
    func run(on host: String, _ arguments: [String]) throws -> Int32 {
        let command = try entry(to: host) + arguments
        let namespaces = "/proc/\(supervisor)/ns"
        // This process's next child starts in the lab's PID namespace and execs the command. With `--pid`, nsenter
        // would fork, and a signal would terminate only nsenter.
        do throws(Errno) {
            try Namespaces.process.enter(try File.open("\(namespaces)/pid", O_RDONLY))
        } catch {
            throw Failure(.internal, "cannot enter the lab in \(folder.path), which needs root: \(error)")
        }
        return try Tool.passThrough(
            ["nsenter", "--mount=\(namespaces)/mnt", "--net=\(namespaces)/net", "--"] + command)
    }

    /// The prefix that runs a command on a host, from within the lab's PID and mount namespaces.
    private func entry(to host: String) throws -> [String] {
        guard settings.address(of: host) != nil else {
            let hosts = (settings.nodes + ["outside", "registry"]).joined(separator: ", ")
            throw Failure(.notFound, "the lab has no host \"\(host)\": it has \(hosts)")
        }
        guard let holder = LabFolder.word("\(folder.node(host))/holder.pid") else {
            throw Failure(.internal, "the host \(host) is not up")
        }
        return ["nsenter", "--target", holder, "--mount", "--uts", "--net", "--"] + LabControl.ownDaemon
    }

    /// A command prefix that unsets these variables, so that clients on a host use that host's daemon and not the
    /// user's. It also turns off swarmctl's current context.
    private static let ownDaemon =
        ["env"] + ["SWARM_HOST", "DOCKER_HOST", "DOCKER_CONTEXT"].flatMap { ["-u", $0] }
        + [DaemonChoice.localVariable + "=1"]

    /// Returns the command line that runs `arguments` in the supervisor's namespaces, where the lab's PIDs are valid.
    private func inLab(_ arguments: [String]) -> [String] {
        ["nsenter", "--target", String(supervisor), "--mount", "--pid", "--net", "--"] + arguments
    }

    /// - Parameters:
    ///   - further: additional arguments for the daemon.
    ///   - clockOffset: seconds by which the daemon's wall clock is moved.
    func startDaemon(_ node: String, _ further: [String] = [], clockOffset: Int = 0) throws {
        let script = "echo $$ > \"$1/swarmd.pid\"; shift; exec \"$@\""
        // Fork, so that the lab's PID 1 becomes the daemon's parent. If nsenter were the parent, it would suspend
        // itself when `lab stop` suspends the daemon, and never reap it.
        let arguments =
            [
                "setsid", "--fork", "sh", "-c", script, "sh", folder.node(node), "env",
                "SWARM_CLOCK_OFFSET_S=\(clockOffset)", settings.swarmd, "--container-init", settings.containerInit,
                "--cgroup-parent", "\(folder.cgroupParent)/\(node)", "--socket", "/run/swarm/swarm.sock",
            ]
            // The lab's registry uses plain HTTP, and only lab hosts reach it. The option does not accept IPv6 subnets.
            + (settings.network.isIPv6 ? [] : ["--insecure-registry", settings.network.subnet]) + further
        let pidFile = "\(folder.node(node))/swarmd.pid"
        unlink(pidFile)
        // Remove the socket of a killed daemon. The new daemon is ready once it has its own.
        unlink(socket(of: node))
        _ = try Tool.startDetached(try command(on: node, arguments), log: folder.log(node))
        let deadline = Clock.now + .seconds(10)
        while LabFolder.read(pidFile)?.hasSuffix("\n") != true {
            guard Clock.now < deadline else { throw Failure(.internal, "swarmd of \(node) did not start in 10 s") }
            usleep(2_000)
        }
    }

    /// Whether the socket accepts connections. The file exists earlier, for containers that mount it.
    func answers(_ node: String) -> Bool {
        // Connect through the directory's descriptor, because a socket address holds only 107 bytes.
        guard let run = try? File.open("\(folder.node(node))/run", O_RDONLY | O_DIRECTORY) else { return false }
        return LocalSocket.answers(at: "\(run.path)/swarm.sock")
    }

    private func socket(of node: String) -> String { "\(folder.node(node))/run/swarm.sock" }

    /// Waits until the daemon accepts connections or has exited.
    func waitUntilReady(_ node: String) throws {
        let deadline = Clock.now + .seconds(LabLimits.startSeconds)
        while !answers(node) && daemonState(node) != .down {
            guard Clock.now < deadline else {
                throw Failure(
                    .deadlineExceeded,
                    "swarmd of \(node) does not answer after \(LabLimits.startSeconds) s: see \(folder.log(node))")
            }
            usleep(5_000)
        }
    }

    func signalDaemon(_ node: String, _ signal: String) throws {
        guard settings.nodes.contains(node) else { throw Failure(.notFound, "the lab has no node \"\(node)\"") }
        guard let pid = LabFolder.word("\(folder.node(node))/swarmd.pid") else {
            throw Failure(.failedPrecondition, "swarmd of \(node) was never started")
        }
        try Tool.run(inLab(["kill", "-\(signal)", pid]))
    }

    /// Kills the daemon and waits until it has exited.
    func killDaemon(_ node: String) throws {
        try signalDaemon(node, "KILL")
        try waitForEnd(node) { $0 == .down }
    }

    /// Waits for a killed daemon to exit. Returns at once if the daemon is running.
    func waitForEnd(_ node: String) throws { try waitForEnd(node) { $0 != .ending } }

    private func waitForEnd(_ node: String, _ isReached: (DaemonState) -> Bool) throws {
        let deadline = Clock.now + .seconds(LabLimits.endSeconds)
        while !isReached(daemonState(node)) {
            guard Clock.now < deadline else {
                throw Failure(
                    .deadlineExceeded,
                    "swarmd of \(node) was killed and has not ended in \(LabLimits.endSeconds) s: does its disk hang?"
                )
            }
            usleep(5_000)
        }
    }

    enum DaemonState: String {
        case up, stopped
        /// Killed, but some threads still wait for the disk and hold the daemon's locks and sockets.
        case ending
        case down
    }

    func daemonState(_ node: String) -> DaemonState {
        guard let pid = LabFolder.word("\(folder.node(node))/swarmd.pid"),
            let (status, output, _) = try? Tool.capture(
                inLab(["sh", "-c", "cat /proc/$1/stat && ls /proc/$1/task", "sh", pid])),
            status == 0
        else { return .down }
        let lines = output.split(separator: "\n")
        // The state follows the name, which is in parentheses and may hold anything (proc(5)).
        switch lines.first?.split(separator: ")").last?.stripped.first {
        case "T": return .stopped
        // This is the state of the main thread, which is a zombie as soon as it exits, even if other threads remain.
        case "Z": return lines.count > 2 ? .ending : .down
        default: return .up
        }
    }

    /// Cuts the named nodes off from the others; within each side all reach each other.
    func partition(_ nodes: [String]) throws {
        let cut = Set(nodes)
        for node in settings.nodes {
            let others = settings.nodes.filter { cut.contains($0) != cut.contains(node) }
            let addresses = others.compactMap { settings.address(of: $0) }.joined(separator: ", ")
            let family = settings.network.family
            let rules = """
                table \(family) lab_partition {
                  chain in { type filter hook input priority -400; \(family) saddr { \(addresses) } drop; }
                  chain out { type filter hook output priority -400; \(family) daddr { \(addresses) } drop; }
                }
                """
            try heal(node)
            if !others.isEmpty { try Tool.run(try command(on: node, ["nft", rules])) }
        }
    }

    func heal() throws {
        for node in settings.nodes { try heal(node) }
    }

    private func heal(_ node: String) throws {
        // Adding first makes the deletion succeed whether there was a partition or not.
        let table = "\(settings.network.family) lab_partition"
        try Tool.run(try command(on: node, ["nft", "add table \(table); delete table \(table)"]))
    }

    /// Kills the supervisor, which removes the whole lab except for its cgroups, then removes those.
    static func tearDown(_ folder: LabFolder) throws {
        if let pid = LabFolder.word(folder.supervisorPID).flatMap({ pid_t($0) }), folder.isSupervisor(pid) {
            kill(pid, SIGKILL)
            let deadline = Clock.now + .seconds(20)
            while folder.isSupervisor(pid) && Clock.now < deadline { usleep(10_000) }
        }
        try LabCgroups.remove(parent: folder.cgroupParent)
        // A mistaken --dir must not cost somebody's files.
        guard folder.exists(folder.settings) else {
            if rmdir(folder.path) != 0, folder.exists(folder.path) { print("\(folder.path) is no lab, and stays") }
            return
        }
        for file in [folder.supervisorPID, folder.settings, folder.readyMark] { unlink(file) }
        guard folder.exists(folder.sharedMark) else {
            try Tool.run("rm", "-rf", "--one-file-system", folder.path)
            return
        }
        for host in try File.names(in: folder.path).map(folder.node) where folder.exists("\(host)/holder.pid") {
            try Tool.run("rm", "-rf", "--one-file-system", host)
        }
        for file in [folder.supervisorLog, folder.crashes, folder.sharedMark] { unlink(file) }
        rmdir("\(folder.path)/stage")
        if rmdir(folder.path) != 0 { print("the other files in \(folder.path) stay") }
    }
}

/// The lab's cgroups, in whatever hierarchies the machine has.
enum LabCgroups {
    static func remove(parent: String) throws {
        let roots = try Tool.capture([
            "findmnt", "--noheadings", "--raw", "--output", "TARGET", "--types", "cgroup,cgroup2",
        ])
        let deadline = Clock.now + .seconds(20)
        for root in roots.output.split(separator: "\n") {
            let path = "\(root)\(parent)"
            guard access(path, F_OK) == 0 else { continue }
            let folders = try Tool.run("find", path, "-depth", "-type", "d").split(separator: "\n").map(String.init)
            for folder in folders {
                // A cgroup is busy until the last of its processes is gone, a moment after it was killed.
                while rmdir(folder) != 0 && errno == EBUSY {
                    guard Clock.now < deadline else {
                        throw Failure(.internal, "the cgroup \(folder) is still in use: look at its cgroup.procs")
                    }
                    usleep(10_000)
                }
            }
        }
    }
}
