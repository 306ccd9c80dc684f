import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import ProcessKeeping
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
        var isPathTestDue = false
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
        var hangs = HangDetector()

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

        var keeper: Int32? { child ?? socket.peer }

        func send(_ request: ProcessRequest, _ descriptors: [SharedDescriptor] = []) throws(Errno) {
            try ProcessFamily.awaiting(keeper) { () throws(Errno) in try socket.send(request.bytes, descriptors) }
        }

        func receive() throws(Errno) -> ProcessSocket.Message? {
            try ProcessFamily.awaiting(keeper) { () throws(Errno) in try socket.receive() }
        }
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

    /// Drops all duties except the upstreams, and ends the process unless a new duty arrives first.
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

    /// Returns the counters once the process has completed all earlier requests. They are empty if no process is
    /// connected or needed, and after ``close()``.
    func counters(within limit: Duration = .seconds(ProcessLimits.answerSeconds)) async throws -> NetworkCounters {
        try await withCheckedThrowingContinuation { continuation in
            let isAsked = state.withLock { state in
                guard state.isNeeded || state.isLinked, !state.isClosed else { return false }
                state.lastQuestion &+= 1
                state.questions[state.lastQuestion] = Question(continuation: continuation, deadline: Clock.now + limit)
                return true
            }
            if isAsked { wakeUp.signal() } else { continuation.resume(returning: NetworkCounters()) }
        }
    }

    /// Has the process probe its idle paths. Later counters have the results.
    func testIdlePaths() {
        state.withLock { $0.isPathTestDue = true }
        wakeUp.signal()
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
            if held == nil, exchange(&state.isPathTestDue, with: false) { return .count(ProcessLimits.pathTestNumber) }
            let unasked = state.questions.filter { !$0.value.isAsked }.keys
            guard held == nil, let number = unasked.min() else { return nil }
            state.questions[number]?.isAsked = true
            return .count(number)
        }
    }

    func answer(_ number: UInt32, _ counters: NetworkCounters) {
        state.withLock { $0.questions.removeValue(forKey: number) }?.continuation.resume(returning: counters)
    }

    /// Fails the count requests that have timed out. With `all`, also fails every one that was already sent.
    private func refuseQuestions(all: Bool) {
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

    private func setLinked(_ isLinked: Bool) { state.withLock { $0.isLinked = isLinked } }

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
        "the node's network process cannot apply the configuration of \"\(name)\": \(reason); swarmd retries every "
            + "\(NetworkLimits.repairSeconds) s"
    }

    var unreachableNodes: Set<NodeID> { state.withLock { $0.unreachableNodes } }

    var health: ProcessHealth { state.withLock { $0.hangs.health } }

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

    /// Queues the changes since `known` again, for the old process. They were sent to a successor, which has failed.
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

    private func clearWakeUp() { wakeUp.clear() }

    // MARK: Processes

    /// Starts a process, and queues all duties for it.
    func launch() throws(Errno) -> Link {
        let pair = try MessageSocket.makePair()
        let pid = try NetworkProgram.start(.keep, folder: folder, channel: pair.second)
        if let cgroup { KeptProcess.place(pid, in: cgroup) }
        tellAllAgain()
        return Link(socket: ProcessSocket(pair.first), child: pid)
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
            while let message = try link.receive() {
                switch try ProcessReply(bytes: message.bytes) {
                case .duty(let record):
                    let (bytes, descriptors) = try record.open(message.descriptors)
                    state.withLock { $0.duties[record.name] = Duty(bytes: bytes, descriptors: descriptors) }
                case .listed(let program):
                    setLinked(true)
                    return Former(link: link, isCurrent: try FileIdentity(KeptProcess.file()) == program)
                case .counted, .failed, .refused, .unreachable: continue
                }
            }
        } catch { note("the network process of an earlier run is replaced: \(error)") }
        // Forget a partial list. The daemon recreates all duties, as it does after a reboot.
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
            if let pid = link.keeper {
                // A hung carrier would not notice the keeper's exit, and would keep the sockets.
                let family = ProcessFamily(keeper: pid)
                kill(pid, SIGKILL)
                family.killAllExceptKeeper()
            }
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

/// The thread that communicates with the network process.
extension NetworkProcess {
    /// State that only this thread accesses.
    private struct Talk {
        var link: Link?
        var token: UInt64 = 0
        var pace = RestartBackoff()
        var startAt = Instant(nanoseconds: 0)
        var sampleAt = Instant(nanoseconds: 0)
    }

    func talk(_ former: Former?) {
        var talk = Talk()
        if let former { takeOver(former, &talk) }
        while true {
            let demand = demand
            if talk.link == nil, demand.isNeeded, !demand.isClosed, talk.startAt <= Clock.now {
                begin(&talk) { () throws(Errno) in try launch() }
            }
            if demand.isUnneeded {
                release(&talk)
                state.withLock { $0.hangs.onAnswer() }
                // The process does not remove its socket file itself, because by then the file may be its successor's.
                try? File.remove("\(folder)/\(NetworkKeeper.socketName)")
            } else if let link = talk.link {
                tell(link, &talk)
                if !demand.isClosed { checkForHang(&talk) }
            }
            setLinked(talk.link != nil)
            settled()
            if demand.isClosed { return refuseQuestions(all: true) }
            wait(&talk)
            refuseQuestions(all: false)
        }
    }

    /// Adopts the process of an earlier run. One of another version is replaced once its successor is ready; packets
    /// queue in the shared descriptors meanwhile.
    private func takeOver(_ former: Former, _ talk: inout Talk) {
        guard !former.isCurrent, let link = startSuccessor() else {
            return begin(&talk) { () throws(Errno) in former.link }
        }
        // If the handover fails, new sessions are negotiated with other nodes, and clients have to reconnect.
        try? handOver(from: former.link, to: link)
        end(former.link)
        begin(&talk) { () throws(Errno) in link }
    }

    /// Starts a successor with all duties except the membership, because two data paths must not read the same sockets.
    /// On failure, the old process continues.
    private func startSuccessor() -> Link? {
        let known = known
        // The successor replaces the old process's socket file, so keep a link to restore it.
        let name = "\(folder)/\(NetworkKeeper.socketName)"
        let kept = name + ".former"
        defer { try? File.remove(kept) }
        var successor: Link?
        do throws(Errno) {
            try File.remove(kept)
            guard Glibc.link(name, kept) == 0 else { throw Errno.current }
            let link = try launch()
            successor = link
            try tellAll(link, holding: DutyName.membership)
            try waitUntilDone(link)
            return link
        } catch {
            if let successor { end(successor) }
            rename(kept, name)
            tellChanges(since: known)
            note("the network process of another version goes on, since this version's fails: \(error)")
            return nil
        }
    }

    /// Transfers sessions and connections over a socket pair. An old process that does not support this closes its end.
    ///
    /// No packet is carried between the old process's stop and the successor's membership, so that does not wait for
    /// the old process to exit. After a timeout it does, because the old data path may still be running.
    func handOver(from former: Link, to link: Link) throws(Errno) {
        let timeout = Clock.now + .seconds(ProcessLimits.handoverSeconds)
        try connect(former, link)
        try waitUntilDone(link)
        if Clock.now < timeout { try tellAll(link) }
    }

    /// Passes one end of a socket pair to each process. No end stays open here, so each notices if the other exits.
    private func connect(_ former: Link, _ link: Link) throws(Errno) {
        let pair = try MessageSocket.makePair()
        let taking = SharedDescriptor(try pair.second.descriptor.duplicate())
        try link.socket.send(ProcessRequest.inherit.bytes, [taking])
        let giving = SharedDescriptor(try pair.first.descriptor.duplicate())
        try former.socket.send(ProcessRequest.handOver.bytes, [giving])
    }

    /// Waits until the process has completed all requests sent so far.
    private func waitUntilDone(_ link: Link) throws(Errno) {
        let deadline = Clock.now + .seconds(ProcessLimits.answerSeconds)
        try link.socket.send(ProcessRequest.count(0).bytes)
        while let message = try link.socket.receive(until: deadline) {
            let reply = try? ProcessReply(bytes: message.bytes)
            if case .counted(0, _)? = reply { return }
            hear(message)
            // The request was lost with the carrier that should have answered it, so repeat it.
            if case .failed? = reply { try link.socket.send(ProcessRequest.count(0).bytes) }
        }
        throw .brokenPipe
    }

    private func begin(_ talk: inout Talk, _ make: () throws(Errno) -> Link) {
        talk.pace.onStart(at: Clock.now)
        do throws(Errno) {
            let link = try make()
            talk.token += 1
            try link.socket.watch(in: events, token: talk.token)
            talk.link = link
            talk.sampleAt = Clock.now + .milliseconds(HangDetector.intervalMilliseconds)
            note(nil)
        } catch {
            talk.startAt = Clock.now + talk.pace.onEnd(at: Clock.now)
            note("the network process cannot be started: \(error)")
        }
    }

    /// Ends the connected process, if any.
    @discardableResult
    private func release(_ talk: inout Talk) -> ProcessEnd? {
        guard let link = talk.link else { return nil }
        talk.link = nil
        state.withLock { $0.hangs.onExit() }
        link.socket.unwatch(in: events)
        return end(link)
    }

    private func checkForHang(_ talk: inout Talk) {
        guard let link = talk.link, talk.sampleAt <= Clock.now else { return }
        // The answer may be queued. `listen` handles a broken connection.
        try? hearAll(link)
        let keeper = state.withLock { $0.hangs.isWaiting } ? link.keeper : nil
        let threads = keeper.map { ProcessFamily(keeper: $0).threads } ?? [:]
        let now = Clock.now
        talk.sampleAt = now + .milliseconds(HangDetector.intervalMilliseconds)
        switch state.withLock({ $0.hangs.onSample(now: now, threads: threads) }) {
        case .wait: break
        case .probe: try? say(.count(ProcessLimits.probeNumber), to: link)
        case .replace: lose("hangs", &talk)
        }
    }

    private func tell(_ link: Link, _ talk: inout Talk) {
        do throws(Errno) { try tellAll(link) } catch { lose("does not listen: \(error)", &talk) }
    }

    /// - Parameter held: as in ``nextRequest(holding:)``.
    /// - Throws: if the connection is broken. A duty change that fails for lack of resources is retried later.
    func tellAll(_ link: Link, holding held: String? = nil) throws(Errno) {
        while let word = nextRequest(holding: held) {
            try hearAll(link)
            do throws(Errno) { try say(word, to: link) } catch {
                guard error.isMessageShortage else { throw error }
                switch word {
                case .take(let name, _, _), .drop(let name): refuse(name, "\(error)")
                // The caller gets a timeout.
                case .count: break
                }
            }
        }
    }

    private func say(_ word: Word, to link: Link) throws(Errno) {
        switch word {
        case .take(let name, let bytes, let descriptors):
            let (record, file) = try DutyRecord.make(name, bytes)
            try link.send(.take(record), file + descriptors)
        case .drop(let name): try link.send(.drop(name))
        case .count(let number): try link.send(.count(number))
        }
    }

    /// Reads all pending replies, because the process cannot receive while it is blocked sending.
    private func hearAll(_ link: Link) throws(Errno) {
        do throws(Errno) {
            while let message = try link.socket.receive(waits: false) { hear(message) }
        } catch {
            if error != .tryAgain { throw error }
        }
    }

    private func wait(_ talk: inout Talk) {
        let demand = demand
        var next = demand.nextDeadline
        if talk.link == nil, demand.isNeeded { next = min(next ?? talk.startAt, talk.startAt) }
        if talk.link != nil { next = min(next ?? talk.sampleAt, talk.sampleAt) }
        let milliseconds = next.map { Int32(clamping: max(0, ($0 - Clock.now).wholeMilliseconds + 1)) }
        for event in (try? events.wait(timeoutMilliseconds: milliseconds)) ?? [] {
            if event.token == 0 { clearWakeUp() } else if event.token == talk.token { listen(&talk) }
        }
    }

    private func listen(_ talk: inout Talk) {
        guard let link = talk.link else { return }
        do throws(Errno) {
            guard let message = try link.socket.receive(waits: false) else { return lose("has ended", &talk) }
            hear(message)
        } catch {
            if error != .tryAgain { lose("fails: \(error)", &talk) }
        }
    }

    func hear(_ message: ProcessSocket.Message) {
        switch try? ProcessReply(bytes: message.bytes) {
        case .counted(let number, let counters):
            state.withLock { $0.hangs.onAnswer() }
            answer(number, counters)
        case .failed(let text):
            // The keeper is replacing the carrier, or the process has rejected a request. Neither is a hang.
            state.withLock { $0.hangs.onExit() }
            note(text)
        case .refused(let name, let text): refuse(name, text)
        case .unreachable(let nodes): follow(unreachable: nodes)
        case .duty, .listed, nil: break
        }
    }

    /// Handles the loss of the process. Its replacement receives all duties.
    private func lose(_ reason: String, _ talk: inout Talk) {
        let end = release(&talk)
        talk.startAt = Clock.now + talk.pace.onEnd(at: Clock.now)
        refuseQuestions(all: true)
        note("the network process is started again: it \(end?.crash ?? reason)")
    }
}
