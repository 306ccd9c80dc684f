package import ClusterModel
import Crypto
import Glibc
package import LinuxSystem
package import NodeExchange
package import Primitives
package import ProcessKeeping
import Synchronization

/// Makes the node's proxy follow a ``ProxyPlan``. It is level-triggered: it asks the proxy what it runs, so that it needs
/// no state of its own after a restart of either.
package final class ProxyControl: Sendable {
    /// Nil turns the proxy off.
    package typealias Wish = Result<ProxyPlan?, Failure>

    private struct Work {
        /// HAProxy's objections to certificates, by their PEM.
        var refusedCertificates: [String: String] = [:]
        /// The last configuration that HAProxy has refused, which is not checked again.
        var refusal: (name: String, failure: Failure)?
        /// Whether ``sweep()`` is running.
        var isSweeping = false
    }

    private let process: ProxyProcess
    private let namespaceFile: String
    private let report: @Sendable (String) -> Void
    private let wish = Mutex<Wish?>(nil)
    /// The wish that the last ``follow()`` has finished with.
    private let followed = Mutex<Wish?>(nil)
    /// The number of changed wishes so far, and how many of them ``follow()`` has finished with.
    private let changes = Mutex((wished: 0, followed: 0))
    private let work = Mutex(Work())
    private let current = Mutex(DoorStatus.off)
    private let latestHealth = Mutex(ProcessHealth())
    private let routeHealth = Mutex(RouteHealth())

    private var splitter: SplitterProcess { SplitterProcess(proxy: process) }
    package var status: DoorStatus {
        var status = current.withLock { $0 }
        if status.isServing {
            (status.failingRoutes, status.refusingRoutes) = routeHealth.withLock { ($0.faults, $0.refusals) }
        }
        return status
    }
    package var abandonedRequests: [String: UInt64] { routeHealth.withLock { $0.abandoned } }
    package var heldPorts: [UInt16] { process.isStarted ? process.ports : [] }
    package var health: ProcessHealth { latestHealth.withLock { $0 } }

    /// - Parameter portOwner: names the process that listens on a TCP port of the host.
    package init(
        runFolder: String, namespaceFile: String, cgroup: Cgroup?, portOwner: @escaping @Sendable (UInt16) -> String?,
        report: @escaping @Sendable (String) -> Void
    ) {
        let folder = runFolder.hasPrefix("/") ? runFolder : "/proc/\(CurrentProcess.pid)/cwd/" + runFolder
        process = ProxyProcess(folder: folder + "/http", cgroup: cgroup, portOwner: portOwner)
        self.namespaceFile = namespaceFile
        self.report = report
    }

    /// Records the wish for ``follow()``.
    ///
    /// - Returns: whether there is anything to do.
    package func set(_ new: Wish, isRepair: Bool) -> Bool {
        let previous = wish.withLock { exchange(&$0, with: new) }
        guard case .success(let plan) = new, case .success(plan)? = previous,
            case .success(plan)? = followed.withLock({ $0 })
        else {
            changes.withLock { $0.wished += 1 }
            return true
        }
        return isRepair && plan != nil
    }

    package var isBehind: Bool { changes.withLock { $0.followed < $0.wished } }

    /// Waits until the current wish or a later one is followed, for at most ``ProxyLimits/startSeconds``.
    package func catchUp() async {
        let (wished, deadline) = (changes.withLock { $0.wished }, Clock.now + .seconds(ProxyLimits.startSeconds))
        while changes.withLock({ $0.followed < wished }), Clock.now < deadline, !Task.isCancelled {
            try? await Clock.sleep(for: .milliseconds(ProxyLimits.startPollMilliseconds))
        }
    }

    /// Applies the latest wish. Problems become the ``status``, and the proxy goes on as it was.
    package func follow() async {
        try? await OwnThread.run("front-door") { [self] in
            work.withLock { work in
                let wished = changes.withLock { $0.wished }
                guard let latest = wish.withLock({ $0 }) else { return }
                let status = follow(latest, &work)
                followed.withLock { $0 = latest }
                changes.withLock { $0.followed = wished }
                let before = current.withLock { exchange(&$0, with: status) }
                if status.fault != before.fault, !status.fault.isEmpty { report("reverse proxy: \(status.fault)") }
                if entryPlan != nil, !exchange(&work.isSweeping, with: true) { Task { await self.sweep() } }
            }
        }
    }

    /// Names the process that listens on a TCP port of the host; nil if the port is free, or the proxy's own.
    package func rival(at port: UInt16) async -> String? {
        await read { [self] process in
            func owner() -> String? { heldPorts.contains(port) ? nil : process.portOwner(port) }
            // A proxy that is starting or stopping has its ports without a record of them.
            return owner() == nil ? nil : work.withLock { _ in owner() }
        }
    }

    /// Replaces the proxy whenever it hangs, until the task is cancelled. It does not take the lock of ``follow()``, which
    /// may be waiting for that proxy.
    package func watchForHangs() async {
        var watchdog = ProxyWatchdog(process)
        while (try? await PollTimer.wait(.milliseconds(HangDetector.intervalMilliseconds))) != nil {
            if watchdog.sample(now: Clock.now) { report("the reverse proxy is started again: it hangs") }
            let health = watchdog.health
            latestHealth.withLock { $0 = health }
        }
    }

    /// Closes the connections to disabled servers as their requests end, until none is left.
    private func sweep() async {
        var goesOn = true
        while goesOn {
            try? await Clock.sleep(for: .milliseconds(ProxyLimits.sweepMilliseconds))
            goesOn = await read { [self] _ in sweepOnce() } ?? true
        }
    }

    /// Holds the lock, so that no server is enabled between the question and the commands.
    private func sweepOnce() -> Bool {
        work.withLock { work in
            let commands = process.statistics(ProxyCommands.showServerCounters).flatMap { ProxyCommands.sweep($0) }
            if let commands, !commands.isEmpty {
                _ = try? process.ask(commands)
                process.clearLog()
            }
            work.isSweeping = commands != nil
            return work.isSweeping
        }
    }

    /// The latest plan; nil unless this is an entry node.
    private var entryPlan: ProxyPlan? {
        guard case .success(let plan?)? = wish.withLock({ $0 }), plan.door.isEntry else { return nil }
        return plan
    }

    private func read<Answer: Sendable>(_ question: @escaping @Sendable (ProxyProcess) -> Answer?) async -> Answer? {
        try? await OwnThread.run("front-door") { [process] in question(process) }
    }

    /// The responses of each route since the last reload, by their class; empty unless this is a serving entry node.
    package func responses() async -> [(route: ProxyPlan.Route, counts: [String: UInt64])] {
        guard let plan = entryPlan else { return [] }
        return await read { $0.statistics(ProxyCommands.showProxies) }?.responses(of: plan.routes) ?? []
    }

    /// Keeps the failing routes of ``status`` current, until the task is cancelled.
    package func watchRoutes() async {
        var meter = TrafficMeter()
        while (try? await PollTimer.wait(RouteHealth.pollInterval)) != nil {
            guard let plan = entryPlan else {
                routeHealth.withLock { $0 = RouteHealth() }
                continue
            }
            guard routeHealth.withLock({ $0.isDue(plan, now: Clock.now) }),
                let workers = await read({ $0.serverCounters() })
            else { continue }
            _ = meter.take(workers, held: nil, plan, now: Clock.now)
            var cut: Set<String> = []
            if meter.outcomes.values.contains(where: \.hasInterimAnswer) {
                cut = await read { $0.takeCutBackends() } ?? []
            }
            var refused: [String: UInt64] = [:]
            if meter.outcomes.values.contains(where: { $0.clientErrors > 0 }) {
                refused = await read { $0.takeRefusals() } ?? [:]
            }
            routeHealth.withLock {
                $0.take(meter.outcomes, cut: cut, refused: refused, plan, at: Clock.wallTime, now: Clock.now)
            }
        }
    }

    package var isMeasuring: Bool { entryPlan?.measured.isEmpty == false }

    /// Reports the measured services' traffic, until there is no such service or the task is cancelled.
    package func measure(_ send: @Sendable (DoorTraffic) async -> Void) async {
        var meter = TrafficMeter()
        while !Task.isCancelled, let plan = entryPlan, !plan.measured.isEmpty {
            var held: UInt64?
            if plan.hasSleepingService {
                held = await read { $0.heldRequests }
            }
            if meter.begins(held: held, now: Clock.now), let workers = await read({ $0.serverCounters() }),
                let traffic = meter.take(workers, held: held, entryPlan ?? plan, now: Clock.now)
            {
                await send(traffic)
            }
            try? await Clock.sleep(for: .milliseconds(ProxyLimits.wakePollMilliseconds))
        }
    }

    private func follow(_ wish: Wish, _ work: inout Work) -> DoorStatus {
        do {
            guard var plan = try wish.get() else {
                process.stop()
                splitter.retire()
                if File.exists(process.folder) { try File.removeTree(process.folder) }
                return .off
            }
            try File.createFolders("\(process.folder)/\(ProxyConfiguration.emptyFolder)", mode: 0o700)
            if plan.hasHTTP2Tasks, let fault = keepSplitter() { plan.faults.append(fault) }
            choosePorts(&plan)
            try apply(&plan, &work)
            if !plan.hasHTTP2Tasks { splitter.retire() }
            if !process.hasKeeper { plan.faults.append(ProxyControl.keeperFault) }
            return DoorStatus(isServing: true, fault: plan.faults.joined(separator: "; "))
        } catch {
            let isServing = process.runningName != nil
            // The old configuration serves on, and must not lead to tasks that stop. New routes have no backend there.
            if isServing, let plan = try? wish.get() { try? changeServers(to: plan) }
            return DoorStatus(isServing: isServing, fault: ageNotice() + "\(error)")
        }
    }

    /// Keeps a running proxy at its ports while a new one is taken. Its redirects then name those too.
    private func choosePorts(_ plan: inout ProxyPlan) {
        let held = process.ports
        let new = plan.door.settings.hostPorts.filter { !held.contains($0) }
        do {
            if !new.isEmpty, process.isStarted {
                for port in new {
                    guard let rival = plan.portRivals[port] else { continue }
                    throw Failure(.unavailable, "\(rival) publishes port \(port)")
                }
                _ = try ProxyKeeper.listen(at: new, portOwner: process.portOwner)
            }
        } catch {
            plan.door.settings.hostPorts = held
            plan.faults.append(
                "the reverse proxy stays at ports \(held.map { String($0) }.joined(separator: " and ")): \(error)")
        }
        for port in plan.door.settings.hostPorts {
            if let rival = plan.portRivals[port] {
                plan.faults.append("\(rival) publishes port \(port), and gets its clients")
            }
        }
    }

    /// - Returns: the fault if it does not start. The proxy then serves without it.
    private func keepSplitter() -> String? {
        do {
            try splitter.keepRunning(in: try File.open(namespaceFile, O_RDONLY))
            return nil
        } catch {
            return
                "HTTP/2 streams can hold up each other until \(SplitterProcess.name) starts, which swarmd keeps trying: \(error)"
        }
    }

    /// Begins a fault if HAProxy is too old, and is empty otherwise. Such a version is not refused: it may serve some routes.
    private func ageNotice() -> String {
        guard let version = try? process.version(of: ProxyControl.haproxy()), version < (2, 6) else { return "" }
        return "haproxy \(version.0).\(version.1) is too old: install 2.6 or newer (\(ProxyControl.ubuntuRemedy)). "
    }

    private static let ubuntuRemedy =
        "on Ubuntu 22.04: `add-apt-repository ppa:vbernat/haproxy-2.8 && apt install haproxy`"

    private func apply(_ plan: inout ProxyPlan, _ work: inout Work) throws {
        let haproxy = try ProxyControl.haproxy()
        try write(plan.nodes.map { "\($0)\n" }.joined(), to: ProxyConfiguration.nodesFile)
        let used = Set(plan.certificates.values.compactMap { $0 })
        work.refusedCertificates = work.refusedCertificates.filter { used.contains($0.key) }
        plan.leaveOut(work.refusedCertificates)
        if !plan.placeholderHosts.isEmpty, !File.exists("\(process.folder)/\(PlaceholderCertificate.file)") {
            try write(try PlaceholderCertificate.generate(), to: PlaceholderCertificate.file)
        }
        let name = try ProxyControl.name(of: plan, haproxy)
        let configuration = ProxyConfiguration(plan, name: name)
        let isRunning = process.runningName == name
        if !isRunning {
            if let refusal = work.refusal, refusal.name == name { throw refusal.failure }
            try File.createFolders("\(process.folder)/\(name)", mode: 0o700)
            for (file, content) in configuration.files { try write(content, to: "\(name)/\(file)") }
        }
        if !isRunning, let objection = try process.objection(of: haproxy, to: configuration.text()) {
            // One service's certificate must not keep the others from being served.
            let refused = try refusals(of: plan, haproxy)
            try File.removeTree("\(process.folder)/\(name)")
            if refused.isEmpty {
                let text = "\(haproxy) refuses its configuration: \(objection)"
                work.refusal = (name, Failure(.internal, text))
            }
            work.refusedCertificates.merge(refused) { $1 }
            plan.leaveOut(refused)
            return try apply(&plan, &work)
        }
        // Write the file first: a proxy that restarts meanwhile reads it.
        try write(configuration.text(), to: ProxyKeeper.configurationFile)
        let ports = plan.door.settings.hostPorts
        process.makeWay(for: ports)
        if !isRunning || !process.isStarted { try load(name, haproxy, ports: ports) }
        try changeServers(to: plan)
        for old in try File.names(in: process.folder) where old.hasPrefix(ProxyControl.namePrefix) && old != name {
            try File.removeTree("\(process.folder)/\(old)")
        }
    }

    private func write(_ text: String, to file: String) throws(Errno) {
        try File.replace("\(process.folder)/\(file)", with: Array(text.utf8), isDurable: false)
    }

    /// Starts or reloads the proxy with the configuration file.
    private func load(_ name: String, _ haproxy: String, ports: [UInt16]) throws {
        if !process.isStarted {
            try process.start(haproxy, ports: ports, namespace: try File.open(namespaceFile, O_RDONLY))
        } else {
            // A reload would hide a hung worker from the watchdog, and it would keep its connections forever.
            process.waitWhileSilent()
            // If the proxy does not answer, its keeper is restarting it.
            if process.runningName != name { try? process.reload() }
        }
        guard process.wait(until: { process.runningName == name || process.complaint != nil }),
            process.runningName == name
        else { throw Failure(.unavailable, "\(haproxy) does not start: \(process.complaint ?? "it does not answer")") }
    }

    private func changeServers(to plan: ProxyPlan) throws {
        let (needed, tidying) = ProxyCommands.changes(
            from: try process.ask([ProxyCommands.showServers]), to: plan)
        let answers = try process.ask(needed + tidying)
        process.clearLog()
        if plan.door.isEntry {
            try process.ask(ProxyCommands.changes(from: try process.ask([ProxyCommands.showNodes]), to: plan.nodes))
        }
        if needed.isEmpty { return }
        let left = ProxyCommands.changes(from: try process.ask([ProxyCommands.showServers]), to: plan).needed
        if let command = left.first {
            throw Failure(.internal, "the proxy has not executed `\(command)`: \(answers.stripped)")
        }
    }

    /// HAProxy's objections to single certificates, by their PEM.
    private func refusals(of plan: ProxyPlan, _ haproxy: String) throws -> [String: String] {
        let file = "trial.pem"
        var refused: [String: String] = [:]
        for pem in Set(plan.certificates.values.compactMap { $0 }) {
            try write(pem + "\n", to: file)
            defer { try? File.remove("\(process.folder)/\(file)") }
            refused[pem] = try process.objection(of: haproxy, to: ProxyConfiguration.trial(ofCertificate: file))
        }
        return refused
    }

    private static let keeperFault =
        "\(ProxyKeeper.name) has ended, so only swarmd restarts the proxy after a crash, within 10 s: to have both "
        + "replaced, end haproxy on that node, which closes its connections"

    private static let namePrefix = "files-"

    /// A name for everything that only a reload changes. That includes HAProxy's file, so that its upgrades take effect.
    private static func name(of plan: ProxyPlan, _ haproxy: String) throws(Errno) -> String {
        let unnamed = ProxyConfiguration(plan, name: "")
        var hash = SHA256()
        let parts = ["\(try FileIdentity(try File.open(haproxy, O_RDONLY)))", unnamed.text(withServers: false)]
        for part in parts + unnamed.files.sorted(by: { $0.key < $1.key }).flatMap({ [$0.key, $0.value] }) {
            hash.update(data: Array(part.utf8) + [0])
        }
        return namePrefix + Hexadecimal.text(of: Array(hash.finalize()).prefix(12))
    }

    private static func haproxy() throws(Failure) -> String {
        guard
            let path = ["/usr/local/sbin", "/usr/sbin", "/usr/bin"].map({ $0 + "/haproxy" }).first(where: File.exists)
        else {
            throw Failure(
                .failedPrecondition,
                "haproxy is not installed: run `apt install haproxy` on this node (\(ubuntuRemedy))")
        }
        return path
    }
}

extension ProxyPlan {
    /// Makes hosts wait whose certificate HAProxy refuses.
    fileprivate mutating func leaveOut(_ refused: [String: String]) {
        for case (let host, let pem?) in certificates.sorted(by: { $0.key < $1.key }) {
            guard let objection = refused[pem] else { continue }
            certificates.updateValue(nil, forKey: host)
            faults.append("the certificate of \(host) cannot be used: \(objection)")
        }
    }
}
