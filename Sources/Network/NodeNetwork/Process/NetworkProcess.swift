import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// `swarmd`'s client of the network process. It sends the duties, finds the process of an earlier run, and starts a new
/// one if needed.
///
/// Every method may be called from any thread, and those that only send return at once. A dedicated thread does the
/// communication. Whatever happens to the process, its replacement receives all duties.
final class NetworkProcess: Sendable {
    struct Duty: Equatable {
        var bytes: [UInt8]
        var descriptors: [SharedDescriptor]

        static func == (a: Duty, b: Duty) -> Bool {
            a.bytes == b.bytes && a.descriptors.elementsEqual(b.descriptors, by: ===)
        }
    }

    /// A snapshot of the duties. The process has all of them except those in `untold`.
    struct Known {
        var duties: [String: Duty]
        var untold: Set<String>
    }

    private struct Question {
        var continuation: CheckedContinuation<NetworkCounters, any Error>
        var deadline: Instant
        var isAsked = false
    }

    private struct State {
        var duties: [String: Duty] = [:]
        /// Names of the duties that were added, changed or dropped but not sent yet.
        var untold: Set<String> = []
        var questions: [UInt32: Question] = [:]
        var lastQuestion: UInt32 = 0
        var settling: [CheckedContinuation<Void, Never>] = []
        var isUnneeded = false
        var isClosed = false
        /// Whether a process is connected.
        var isLinked = false
        /// The reason why there is no process, or its last failure.
        var failure: String?
        /// Messages recently reported to the user, and when.
        var told: [String: Instant] = [:]
        /// Duties that the process failed to take or drop: the reasons by name.
        var refusals: [String: String] = [:]
        /// Rejections already reported to the user, so that retries do not repeat the message.
        var reported: [String: String] = [:]
        var unreachableNodes: Set<NodeID> = []

        /// The rejections to report, which excludes duties that were withdrawn.
        var missing: [(key: String, value: String)] {
            refusals.filter { duties[$0.key] != nil }.sorted { $0.key < $1.key }
        }

        /// Whether a process is needed. Views, names and upstreams alone serve no container.
        var isNeeded: Bool {
            duties.keys.contains { ![DutyName.view, DutyName.localNames, DutyName.upstreams].contains($0) }
        }
    }

    /// The connection to a process.
    struct Link {
        var socket: ProcessSocket
        /// The pid, if this process started it and therefore has to reap it.
        var child: Int32?
    }

    let folder: String
    private let cgroup: Cgroup?
    private let report: @Sendable (String) -> Void
    private let onUnreachable: @Sendable () -> Void
    private let state = Mutex(State())
    private let wakeUp: WakeUp
    let events: EventQueue

    /// - Parameters:
    ///   - folder: the directory of the process's socket.
    ///   - cgroup: the cgroup for the process; nil means that of this process.
    ///   - report: reports problems to the user.
    ///   - onUnreachable: called whenever the process reports the unreachable nodes.
    init(
        folder: String, cgroup: Cgroup?, report: @escaping @Sendable (String) -> Void,
        onUnreachable: @escaping @Sendable () -> Void = {}
    ) throws(Errno) {
        self.onUnreachable = onUnreachable
        self.folder = folder
        self.cgroup = cgroup
        self.report = report
        wakeUp = try WakeUp()
        events = try EventQueue()
        try events.add(wakeUp.descriptor, token: 0)
    }

    /// Finds the process of an earlier run and loads its duties. Call this first.
    func start() throws(Errno) {
        let former = findFormer()
        try SystemThread.start(name: "network-process") { [self] in talk(former) }
    }

    // MARK: Duties

    /// Whether there is a membership duty.
    var isMember: Bool { state.withLock { $0.duties[DutyName.membership] != nil } }
    var taps: Set<UInt32> { Set(state.withLock { $0.duties.keys.compactMap(DutyName.vni) }) }
    var containers: Set<TaskID> { Set(state.withLock { $0.duties.keys.compactMap(DutyName.task) }) }
    var relays: Set<PortRelay> { Set(state.withLock { $0.duties.keys.compactMap { DutyName.relay(of: $0) } }) }

    func has(_ duty: NetworkDuty) -> Bool {
        let bytes = duty.bytes
        return state.withLock { $0.duties[duty.name]?.bytes == bytes }
    }

    /// The managers' last view. It is never older than the view file.
    var view: NetworkView? {
        state.withLock { $0.duties[DutyName.view]?.bytes }.flatMap { try? StoredView.decode($0) }
    }

    /// The descriptors of a duty. Passing the same ones to `take` again causes no change.
    func descriptors(of name: String) -> [SharedDescriptor] { state.withLock { $0.duties[name]?.descriptors ?? [] } }

    /// - Returns: the duty's bytes.
    @discardableResult
    func take(_ duty: NetworkDuty, _ descriptors: [SharedDescriptor] = []) -> [UInt8] {
        let (name, bytes) = (duty.name, duty.bytes)
        let new = Duty(bytes: bytes, descriptors: descriptors)
        state.withLock { state in
            state.isUnneeded = false
            if state.duties[name] == new { return }
            state.duties[name] = new
            state.untold.insert(name)
        }
        wakeUp.signal()
        return bytes
    }

    func drop(_ name: String) {
        state.withLock { state in
            if state.duties.removeValue(forKey: name) != nil { state.untold.insert(name) }
        }
        wakeUp.signal()
    }

    /// Lets the process exit, until there is a new duty.
    func rest() {
        state.withLock { state in
            state.isUnneeded = true
            // Send the drops anyway, in case a new duty keeps the process alive.
            state.untold.formUnion(state.duties.keys.filter { $0 != DutyName.upstreams })
            state.duties = state.duties.filter { $0.key == DutyName.upstreams }
            state.refusals.removeAll()
        }
        wakeUp.signal()
    }

    /// Returns when all changes have been sent, or there is no process.
    func settle() async {
        await withCheckedContinuation { continuation in
            let isOver = state.withLock { state in
                if !state.isClosed { state.settling.append(continuation) }
                return state.isClosed
            }
            if isOver { continuation.resume() }
            wakeUp.signal()
        }
    }

    /// Returns the counters once the process has completed all earlier requests. Returns zeros if there is no process.
    func counters() async throws -> NetworkCounters {
        try await withCheckedThrowingContinuation { continuation in
            let isAsked = state.withLock { state in
                guard state.isNeeded || state.isLinked, !state.isClosed else { return false }
                state.lastQuestion &+= 1
                state.questions[state.lastQuestion] = Question(
                    continuation: continuation, deadline: Clock.now + .seconds(ProcessLimits.answerSeconds))
                return true
            }
            if isAsked { wakeUp.signal() } else { continuation.resume(returning: NetworkCounters()) }
        }
    }

    /// Disconnects from the process, which keeps running.
    func close() async {
        await settle()
        state.withLock { $0.isClosed = true }
        wakeUp.signal()
    }

    // MARK: Used by the communication thread

    enum Word: Sendable {
        case take(String, bytes: [UInt8], [SharedDescriptor])
        case drop(String)
        case count(UInt32)
    }

    /// The next request to send, or nil if there is none. A count request is sent only after all duty changes.
    ///
    /// - Parameter held: the name of a duty to hold back. Count requests are then held back too.
    func nextRequest(holding held: String? = nil) -> Word? {
        state.withLock { state in
            if let name = state.untold.lazy.filter({ $0 != held }).min(by: DutyName.precedes) {
                state.untold.remove(name)
                state.refusals[name] = nil
                if let duty = state.duties[name] { return .take(name, bytes: duty.bytes, duty.descriptors) }
                state.reported[name] = nil
                return .drop(name)
            }
            let unasked = state.questions.filter { !$0.value.isAsked }.keys
            guard held == nil, let number = unasked.min() else { return nil }
            state.questions[number]?.isAsked = true
            return .count(number)
        }
    }

    func answer(_ number: UInt32, _ counters: NetworkCounters) {
        state.withLock { $0.questions.removeValue(forKey: number) }?.continuation.resume(returning: counters)
    }

    /// Fails the count requests that have timed out or, if `all`, also those sent to a process that is gone.
    func refuseQuestions(all: Bool) {
        let now = Clock.now
        let (overdue, reason) = state.withLock { state in
            let numbers = state.questions.filter { all && $0.value.isAsked || $0.value.deadline <= now }.keys
            let reason = state.missing.first.map { NetworkProcess.text($0.key, $0.value) }
            return (numbers.compactMap { state.questions.removeValue(forKey: $0) }, reason ?? state.failure)
        }
        for question in overdue {
            question.continuation.resume(
                throwing: Failure(
                    .unavailable, "the node's network process does not answer" + (reason.map { ": \($0)" } ?? "")))
        }
    }

    func setLinked(_ isLinked: Bool) { state.withLock { $0.isLinked = isLinked } }

    /// - Parameter failure: nil clears the failure.
    func note(_ failure: String?, at now: Instant = Clock.now) {
        state.withLock { $0.failure = failure }
        if let failure { tell(failure, at: now) }
    }

    /// Reports a message to the user. Repeats are suppressed for a while, because it may recur at every restart.
    func tell(_ text: String, at now: Instant = Clock.now) {
        let isNew = state.withLock { state in
            state.told = state.told.filter { now - $0.value < .seconds(ProcessLimits.silenceSeconds) }
            if state.told[text] != nil { return false }
            state.told[text] = now
            return true
        }
        if isNew { report(text) }
    }

    /// Records that a duty was not taken or dropped. The process is healthy, and ``resendRejectedDuties()`` resends the
    /// request.
    func refuse(_ name: String, _ reason: String) {
        let isNew = state.withLock { state in
            state.refusals[name] = reason
            // Do not report a duty that was withdrawn.
            guard state.duties[name] != nil else { return false }
            defer { state.reported[name] = reason }
            return state.reported[name] != reason
        }
        if isNew { report(NetworkProcess.text(name, reason)) }
    }

    private static func text(_ name: String, _ reason: String) -> String {
        "the node's network process does not do its duty \"\(name)\": \(reason); it is told again every "
            + "\(NetworkLimits.repairSeconds) s"
    }

    var unreachableNodes: Set<NodeID> { state.withLock { $0.unreachableNodes } }

    func follow(unreachable nodes: Set<NodeID>) {
        state.withLock { $0.unreachableNodes = nodes }
        onUnreachable()
    }

    /// Messages about the rejected duties.
    var refusals: [String] { state.withLock { $0.missing }.map { NetworkProcess.text($0.key, $0.value) } }

    /// Whether the process may still serve a relay that it should have dropped, or forward it to a stale port.
    var refusesRelays: Bool { state.withLock { $0.refusals.keys.contains { DutyName.relay(of: $0) != nil } } }

    func resendRejectedDuties() {
        let areThere = state.withLock { state in
            state.untold.formUnion(state.refusals.keys)
            return !state.refusals.isEmpty
        }
        if areThere { wakeUp.signal() }
    }

    struct Demand {
        var isNeeded: Bool
        var isUnneeded: Bool
        var isClosed: Bool
        var nextDeadline: Instant?
    }

    var demand: Demand {
        state.withLock { state in
            Demand(
                isNeeded: state.isNeeded, isUnneeded: state.isUnneeded, isClosed: state.isClosed,
                nextDeadline: state.questions.values.map(\.deadline).min())
        }
    }

    private func tellAllAgain() {
        state.withLock { state in
            state.untold = Set(state.duties.keys)
            state.refusals.removeAll()
        }
    }

    var known: Known { state.withLock { Known(duties: $0.duties, untold: $0.untold) } }

    /// Queues the changes since `known` for the old process, after they were sent to a successor that failed.
    func tellChanges(since known: Known) {
        state.withLock { state in
            let names = Set(state.duties.keys).union(known.duties.keys)
            state.untold = known.untold.union(names.filter { state.duties[$0] != known.duties[$0] })
            state.refusals.removeAll()
        }
    }

    func settled() {
        let waiting = state.withLock { state in
            defer { state.settling.removeAll() }
            return state.settling
        }
        for continuation in waiting { continuation.resume() }
    }

    func clearWakeUp() { wakeUp.clear() }

    // MARK: Processes

    /// Starts a process, and queues all duties for it.
    func launch() throws(Errno) -> Link {
        let pair = try MessageSocket.makePair()
        let pid = try NetworkProgram.start(.keep, folder: folder, channel: pair.second)
        if let cgroup { NetworkProcess.place(pid, in: cgroup) }
        tellAllAgain()
        return Link(socket: ProcessSocket(pair.first), child: pid)
    }

    /// Moves the process into its own cgroup, away from the daemon, whose limits and shutdown must not affect it, and
    /// from the containers' supervisors, which use much CPU for containers with heavy output. On failure it stays where
    /// it is.
    static func place(_ pid: Int32, in cgroup: Cgroup) {
        try? cgroup.create()
        _ = try? cgroup.apply(CgroupLimits(cpuShares: ProcessLimits.cpuShares))
        try? cgroup.add(process: pid)
    }

    struct Former {
        var link: Link
        /// Whether it runs the same executable as this process.
        var isCurrent: Bool
    }

    private func findFormer() -> Former? {
        guard let socket = ProcessSocket(connectingTo: NetworkKeeper.socketName, in: folder) else { return nil }
        let link = Link(socket: socket)
        do {
            try socket.send(ProcessRequest.list.bytes)
            while let message = try socket.receive() {
                switch try ProcessReply(bytes: message.bytes) {
                case .duty(let record):
                    let (bytes, descriptors) = try record.open(message.descriptors)
                    state.withLock { $0.duties[record.name] = Duty(bytes: bytes, descriptors: descriptors) }
                case .listed(let program):
                    setLinked(true)
                    return Former(link: link, isCurrent: try FileIdentity(NetworkProgram.file()) == program)
                case .counted, .failed, .refused, .unreachable: continue
                }
            }
        } catch { note("the network process of an earlier run is replaced: \(error)") }
        // The duties are resent by their owners, as after a reboot.
        state.withLock { $0.duties.removeAll() }
        end(link)
        return nil
    }

    /// Ends the process, and returns when it has released its ports and TAPs.
    ///
    /// - Returns: its exit status, or nil if this process did not start it.
    @discardableResult
    func end(_ link: Link) -> ProcessEnd? {
        // If it has already exited, its pid may have been reused, so do not signal it.
        if link.socket.waitForEnd(milliseconds: 0) { return reap(link) }
        let isTold = (try? link.socket.send(ProcessRequest.end.bytes)) != nil
        if !isTold || !link.socket.waitForEnd(milliseconds: ProcessLimits.endMilliseconds) {
            if let pid = link.child ?? link.socket.peer { kill(pid, SIGKILL) }
            _ = link.socket.waitForEnd(milliseconds: ProcessLimits.endMilliseconds)
        }
        return reap(link)
    }

    private func reap(_ link: Link) -> ProcessEnd? {
        guard let child = link.child else { return nil }
        // Kill it first: a process that now serves another `swarmd` would never exit.
        kill(child, SIGKILL)
        return try? ChildProcess.wait(child)
    }
}

extension ProcessEnd {
    /// Describes a crash for a message. Nil if the process exited normally or was terminated on purpose.
    var crash: String? {
        switch self {
        case .killed(let signal) where ![SIGKILL, SIGTERM].contains(signal): "crashed (signal \(signal))"
        case .exited(let code) where code != 0: "crashed (exit code \(code))"
        case .killed, .exited: nil
        }
    }
}
