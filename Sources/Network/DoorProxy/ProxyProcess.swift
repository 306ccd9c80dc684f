import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import ProcessKeeping

/// The keeper and HAProxy of a folder, whichever run of `swarmd` has started them. All methods block.
struct ProxyProcess: Sendable {
    /// An absolute path.
    let folder: String
    let cgroup: Cgroup?
    let portOwner: @Sendable (UInt16) -> String?

    private var keeperFile: String { folder + "/keeper" }

    var keeper: ProcessIdentity? {
        let words = ((try? File.readText(keeperFile)) ?? "").split(separator: " ")
        guard words.count == 2, let pid = Int32(words[0]), let start = UInt64(words[1]) else { return nil }
        return ProcessIdentity(pid: pid, startTime: start)
    }

    private var master: ProcessIdentity? { processes("master").first.flatMap { try? ProcessIdentity(ofProcess: $0) } }

    /// The ids of HAProxy's processes of one type.
    private func processes(_ type: Substring) -> [Int32] {
        let rows = ((try? send("show proc")) ?? "").split(separator: "\n").map { $0.split(separator: " ") }
        return rows.filter { $0.count > 1 && $0[1] == type }.compactMap { Int32($0[0]) }
    }

    /// The current worker's answer to a `show stat` command; nil if it gives none.
    func statistics(_ command: String) -> ProxyStatistics? { (try? ask([command])).flatMap { ProxyStatistics($0) } }

    /// The servers' counters of each worker, including old ones; nil unless all of them answer.
    func serverCounters() -> [Int32: ProxyStatistics]? {
        var found: [Int32: ProxyStatistics] = [:]
        for worker in processes("worker") {
            guard let answer = try? send("@!\(worker) \(ProxyCommands.showServerCounters)"),
                var statistics = ProxyStatistics(answer),
                let table = try? send("@!\(worker) \(ProxyCommands.showFailedCalls)")
            else { return nil }
            statistics.readFailedCalls(table)
            found[worker] = statistics
        }
        return found.isEmpty ? nil : found
    }

    /// The number of requests that the current worker has held so far; nil if it does not answer.
    var heldRequests: UInt64? {
        (try? ask([ProxyCommands.showHold])).map { ProxyStatistics.counters(inTable: $0).values.first ?? 0 }
    }

    /// The backends with responses that were cut after early hints since the last call. If the proxy does not answer,
    /// it keeps them for the next one.
    func takeCutBackends() -> Set<String> {
        guard let list = runningName.map({ "\($0)/\(ProxyConfiguration.cutBackendsFile)" }),
            let answer = try? ask(["show acl \(list)", "clear acl \(list)"])
        else { return [] }
        return Set(answer.split(whereSeparator: \.isWhitespace).map { String($0) })
    }

    /// The refusals since the last call, by ``ProxyPlan/Route/backend``.
    func takeRefusals() -> [String: UInt64] {
        guard let map = runningName.map({ "\($0)/\(ProxyConfiguration.refusalsFile)" }),
            let answer = try? ask(["show map \(map)", "clear map \(map)"])
        else { return [:] }
        var counts: [String: UInt64] = [:]
        for words in answer.split(separator: "\n").map({ $0.split(separator: " ") }) where words.count == 3 {
            counts[String(words[1])] = UInt64(words[2])
        }
        return counts
    }

    var hasKeeper: Bool { keeper?.isAlive == true }

    /// A proxy that has lost its keeper is left running.
    var isStarted: Bool { hasKeeper || master != nil }

    /// The name of the configuration that serves new connections; nil if no worker answers.
    var runningName: String? {
        let prefix = "description: "
        return (try? ask(["show info"]))?.split(separator: "\n").first { $0.hasPrefix(prefix) }
            .map { String($0.dropFirst(prefix.count)) }
    }

    /// HAProxy's first complaint since its last start or reload.
    var complaint: String? {
        ProxyProcess.complaint(in: (try? File.readText("\(folder)/\(ProxyKeeper.logFile)")) ?? "")
    }

    static func complaint(in output: String) -> String? {
        // A reload goes on after this alert, which only says that the old worker had no socket of its own to pass on.
        let harmless = "Failed to get the sockets from the old process"
        return output.split(separator: "\n")
            .first { $0.hasPrefix("[ALERT]") && !$0.contains(harmless) && !$0.contains(ProxyConfiguration.scriptAlert) }
            .map { String(($0.split(separator: " : ", maxSplits: 1).last ?? $0).stripped) }
    }

    private var portsFile: String { folder + "/ports" }

    /// The host's ports of the last start. A keeper without the file has the standard ones.
    var ports: [UInt16] {
        (try? File.readText(portsFile))?.split(separator: " ").compactMap { UInt16($0) } ?? FrontDoor.ports
    }

    /// Stops a proxy that has other ports, so that it can start at these.
    func makeWay(for wanted: [UInt16]) {
        if ports != wanted, isStarted { stop() }
    }

    func start(_ haproxy: String, ports: [UInt16], namespace: borrowing OwnedDescriptor) throws {
        end(keeper)
        let text = ports.map { String($0) }.joined(separator: " ")
        try File.replace(portsFile, with: Array(text.utf8), isDurable: false)
        _ = try ProxyKeeper.start(haproxy, in: folder, ports: ports, namespace: namespace, portOwner: portOwner) {
            pid in
            if let cgroup { KeptProcess.place(pid, in: cgroup) }
            let keeper = try ProcessIdentity(ofProcess: pid)
            try File.replace(keeperFile, with: Array("\(keeper.pid) \(keeper.startTime)".utf8), isDurable: false)
        }
    }

    /// Waits while commands time out, for at most ``ProxyLimits/silentWorkerSeconds``.
    func waitWhileSilent() {
        let deadline = Clock.now + .seconds(ProxyLimits.silentWorkerSeconds)
        while Clock.now < deadline {
            do throws(Errno) {
                try ask(["show info"])
                return
            } catch {
                if error != .tryAgain { return }
            }
        }
    }

    /// Starts a new worker. The old one finishes its requests.
    func reload() throws(Errno) {
        clearLog()
        _ = try send("reload")
    }

    /// HAProxy logs each change of a server, and the folder is in memory.
    func clearLog() { _ = truncate("\(folder)/\(ProxyKeeper.logFile)", 0) }

    /// Ends the processes with their connections, and returns once the ports are free.
    func stop() {
        guard let keeper else { return }
        // The proxy and its workers are in the keeper's process group, whose number is not reused while it has members.
        if keeper.isAlive || master != nil { kill(-keeper.pid, SIGKILL) }
        end(keeper)
        // Workers may end after their master. All stay in the group until init has reaped them.
        _ = wait {
            kill(-keeper.pid, 0) != 0
                || !LocalSocket.answers(at: "\(folder)/\(ProxyKeeper.socketFile)")
                    && ports.allSatisfy { portOwner($0) == nil }
        }
    }

    /// Reaps an ended keeper, if it is a child of this process.
    private func end(_ keeper: ProcessIdentity?) {
        guard let keeper, (try? ProcessIdentity(ofProcess: keeper.pid)) == keeper else { return }
        _ = try? ChildProcess.wait(keeper.pid)
    }

    /// - Returns: false if the condition does not hold within ``ProxyLimits/startSeconds``.
    func wait(until condition: () -> Bool) -> Bool {
        let deadline = Clock.now + .seconds(ProxyLimits.startSeconds)
        while !condition() {
            if Clock.now > deadline { return false }
            usleep(ProxyLimits.startPollMilliseconds * 1000)
        }
        return true
    }

    /// Sends commands to the current worker, and returns their answers.
    @discardableResult
    func ask(_ commands: [String]) throws(Errno) -> String {
        var answers = ""
        for start in stride(from: 0, to: commands.count, by: ProxyLimits.commandsPerLine) {
            answers += try send(
                commands[start...].prefix(ProxyLimits.commandsPerLine).map { "@1 " + $0 }.joined(separator: ";"))
        }
        return answers
    }

    private func send(_ line: String) throws(Errno) -> String {
        // By descriptor, because a socket's path is limited to 107 bytes.
        let directory = try File.open(folder, O_RDONLY | O_DIRECTORY)
        let socket = try LocalSocket.connect(to: "\(directory.path)/\(ProxyKeeper.socketFile)")
        setTimeouts([SO_RCVTIMEO, SO_SNDTIMEO], seconds: ProxyLimits.commandSeconds, on: socket.number)
        try socket.write(all: Array((line + "\n").utf8))
        shutdown(socket.number, Int32(SHUT_WR))
        _ = consume directory
        return String(decoding: try socket.readAll(maximumBytes: ProxyLimits.answerBytes), as: UTF8.self)
    }

    /// Has HAProxy check a configuration in the folder.
    ///
    /// - Returns: its objection; nil if it has none.
    /// - Throws: ``Failure`` if the check was killed, for its time or for memory, which says nothing about the text.
    func objection(of haproxy: String, to configuration: String) throws -> String? {
        let (end, output) = try run(haproxy, ["-c", "-C", folder, "-f", "/proc/self/fd/0"], input: configuration)
        if end == .exited(code: 0) { return nil }
        if end == .killed(signal: SIGKILL) || end == .killed(signal: SIGTERM) {
            throw Failure(
                .unavailable, "\(haproxy) had no time or memory to check its configuration: swarmd tries again")
        }
        return ProxyProcess.complaint(in: output) ?? "it exits with \(end.exitCode)"
    }

    /// Reads the first two numbers of "HAProxy version 2.6.12-1 2023/10/11".
    func version(of haproxy: String) throws(Errno) -> (Int, Int)? {
        let numbers = try run(haproxy, ["-v"], input: "").output.split { !$0.isNumber }.compactMap { Int($0) }
        return numbers.count < 2 ? nil : (numbers[0], numbers[1])
    }

    private func run(
        _ haproxy: String, _ options: [String], input text: String
    ) throws(Errno) -> (end: ProcessEnd, output: String) {
        let input = try File.inMemory(named: "configuration", Array(text.utf8))
        let output = try File.inMemory(named: "output", [])
        let pid = try ChildProcess.spawn(
            try File.open(haproxy, O_RDONLY), arguments: [haproxy] + options,
            environment: ProxyConfiguration.socketVariables.map { $0 + "=127.0.0.1:1" },
            descriptors: [input.number, output.number, output.number])
        let check = try ProcessIdentity(ofProcess: pid)
        if !wait(until: { !check.isAlive }) { kill(pid, SIGKILL) }
        let end = try ChildProcess.wait(pid)
        return (end, try File.readText(output.path))
    }
}
