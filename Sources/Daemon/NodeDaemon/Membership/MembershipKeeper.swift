import AgentCore
import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import LinuxSystem
import Logging
import ManagerNode
import NodeExchange
import Primitives
import Synchronization
import WorkerNode

/// Maintains the node's membership: its session with the managers, its certificate, and its manager while it has that
/// role.
///
/// The node's assignments carry its desired role, Raft id and trusted roots. If its certificate or manager does not
/// match them, or half of the certificate's lifetime has passed, it asks the leader for a new certificate with the role
/// from the cluster state. A manager whose certificate has expired signs its own.
///
/// ``NodeMembershipState`` makes the decisions; this actor carries them out.
actor MembershipKeeper {
    /// Operations that open a manager and dispose of its log.
    struct Parts: Sendable {
        var open: @Sendable (NodeMembership) throws -> Manager
        /// Removes the log and, if `all`, also one that was set aside.
        var wipe: @Sendable (_ all: Bool) throws(Failure) -> Void
        /// Permanently and durably takes the log out of use.
        var setAside: @Sendable () throws(Failure) -> Void
        var folder: StateFolder
    }

    typealias Standing = NodeMembershipState<RunningManager>

    let record: MembershipRecord
    let credentials: CredentialStore
    let keys: KeyRing
    let connections: NodeConnections
    let slot: ManagerSlot
    let worker: Worker
    let parts: Parts
    let log: Logger
    private let describe: @Sendable () async throws -> NodeDescription

    /// The membership state, written only by this actor. Every request reads it, and must not wait for the actor or the
    /// disk.
    private nonisolated let held: Mutex<Standing>
    var standing: Standing {
        get { held.withLock { $0 } }
        set {
            if newValue.suspension == nil { leftTables.withLock { $0 = (nil, nil) } }
            held.withLock { $0 = newValue }
            slot.set(newValue.manager?.manager)
        }
    }
    /// The session with the managers. Nil while the node is leaving, recovering or being readmitted; the periodic
    /// checks do not change its role then.
    private var session: Task<Void, Never>?
    nonisolated let marks: SessionMarkBook
    nonisolated let contact = ManagerContact(now: Clock.now)
    /// Set by the leader's assignments. A node that the managers refuse takes no calls through them.
    nonisolated let isBehindNAT = Atomic(false)
    var pace = RenewalBackoff()
    /// Admissions that wait for the previous one to be applied.
    private var turns: [CheckedContinuation<Void, Never>] = []
    let complaints = RepeatedLogFilter()
    /// When to next check whether the cluster's root certificate is about to expire.
    private var nextRootLook = Clock.now
    nonisolated let disk: DiskWatch
    private var nextDiskCheck = Clock.now
    /// The state that the suspended manager has left.
    private nonisolated let leftTables = Mutex<(replayed: ClusterTables?, final: ClusterTables?)>((nil, nil))
    /// Signals that there may be work. Pending wake-ups are coalesced.
    private let wakeUps: AsyncStream<Void>
    private let waker: AsyncStream<Void>.Continuation

    /// Interval of the periodic checks and retries.
    private static let period = Duration.seconds(1)
    /// Interval of the checks for room on the disk, and so of a suspended manager's attempts to resume.
    private static let diskCheckInterval = Duration.seconds(2)
    /// The warning about an expiring root is logged once a day.
    private static let rootLook = Duration.seconds(86_400)
    /// Timeout for setting the log aside, which has to wait for a renewal in progress.
    private static let setAsideTimeout = Duration.seconds(60)
    private static let setAsidePollInterval = Duration.milliseconds(20)

    /// - Parameters:
    ///   - marks: session marks, which outlive a paused session.
    ///   - loss: why the slot is empty although the node was a manager.
    init(
        record: MembershipRecord, credentials: CredentialStore, keys: KeyRing, connections: NodeConnections,
        slot: ManagerSlot, worker: Worker, marks: SessionMarkBook, parts: Parts, loss: Failure?, log: Logger,
        describe: @escaping @Sendable () async throws -> NodeDescription
    ) {
        self.record = record
        self.credentials = credentials
        self.keys = keys
        self.connections = connections
        self.slot = slot
        self.worker = worker
        self.marks = marks
        self.parts = parts
        self.log = log
        self.describe = describe
        disk = DiskWatch(folder: parts.folder.path)
        let (wakeUps, waker) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        (self.wakeUps, self.waker) = (wakeUps, waker)
        let raftID = record.value.raftID
        let part: Standing.Part =
            if let manager = slot.manager {
                .manager(RunningManager(manager, onStop: waker), raftID: raftID)
            } else if let loss, loss.isDiskFull {
                .suspended(raftID: raftID, .suspension(after: loss))
            } else if let loss {
                .lost(raftID: raftID, loss)
            } else {
                .worker
            }
        held = Mutex(Standing(part))
    }

    /// Runs until cancelled, or until Raft fails permanently on this node.
    func run() async throws {
        startSession()
        let ticker = Task { [waker] in
            while !Task.isCancelled {
                try? await PollTimer.wait(MembershipKeeper.period)
                waker.yield()
            }
        }
        defer {
            ticker.cancel()
            session?.cancel()
            standing.manager?.cancel()
        }
        for await _ in wakeUps {
            if case .failed(let failure, _) = standing.part { throw failure }
            if let failure = standing.manager?.manager.failure {
                if failure.isDiskFull {
                    await suspend(after: failure)
                    continue
                }
                // After data loss, do not exit: a restart would find the same log.
                guard failure.code == .dataLoss else { throw failure }
                log.error("\(failure)")
                await setLogAside(failure)
            } else {
                try checkDisk()
                await look()
            }
        }
    }

    /// Starts running the manager.
    func start(_ manager: Manager) { standing.onStarted(RunningManager(manager, onStop: waker)) }

    private func complain(_ complaint: String) {
        if complaints.isNews(complaint, at: Clock.now) { log.warning("\(complaint)") }
    }

    // MARK: Session

    private func startSession() {
        let session = ManagerSession(
            worker: worker, connections: connections, marks: marks, contact: contact, log: log,
            lineage: { [slot, record] in record.lineage(slot) }, describe: describe,
            onAssignments: { [weak self] in await self?.take($0) },
            onRefusal: { [weak self] in await self?.refused($0) })
        // Cancelled by `pause()`, or when `run()` ends.
        self.session = Task { await session.run() }
    }

    private func take(_ message: AssignmentMessage) {
        slot.take(message)
        isBehindNAT.store(message.isBehindNAT, ordering: .relaxed)
        standing.onAssignments(role: message.role, trust: message.trustDigest)
        waker.yield()
    }

    private func refused(_ failure: Failure) async {
        isBehindNAT.store(false, ordering: .relaxed)
        if failure.code == .failedPrecondition {
            complain("\(failure)")
            return standing.onParting(failure)
        }
        if standing.onRefusal(failure) { log.error("the managers refuse this node: \(failure)") }
        guard standing.isFenced else { return }
        setSuspendedCloneAside()
        let isStopped = await setLogAside(MembershipKeeper.lossOfClone)
        if isStopped { log.warning("the manager of this copy is stopped") }
    }

    private static let lossOfClone = Failure(
        .dataLoss,
        "this manager was a copy of another one, so its log counts no more: \(Remedy.rejoin) with "
            + "the token of \(Remedy.showToken("manager")) makes it a manager again once the other machine is gone")

    var isPaused: Bool { session == nil }

    /// Ends the session and suspends role changes, for example before the node leaves.
    func pause() async {
        let former = session
        session = nil
        former?.cancel()
        await former?.value
    }

    func resume() {
        if isPaused { startSession() }
    }

    // MARK: Stopping the manager

    /// Stops the manager and sets its log aside. The node continues as a worker until it rejoins Raft as a new member.
    ///
    /// - Returns: whether there was a manager and its log is now set aside.
    @discardableResult
    private func setLogAside(_ loss: Failure) async -> Bool {
        guard let manager = standing.beginSettingAside(loss) else { return false }
        do throws(Failure) {
            try await end(manager)
            try parts.setAside()
        } catch {
            fail(error, isLogWritten: false)
            return false
        }
        standing.onLogSetAside()
        return true
    }

    /// - Throws: ``Failure`` if the manager's log may still be written to. The daemon then exits.
    func end(_ manager: RunningManager) async throws(Failure) {
        do throws(Failure) {
            try await manager.end()
        } catch {
            fail(error, isLogWritten: true)
            throw error
        }
    }

    private func fail(_ failure: Failure, isLogWritten: Bool) {
        standing.onFailure(failure, isLogWritten: isLogWritten)
        waker.yield()
    }

    // MARK: A full disk

    /// Stops the manager, whose write has failed. The write is never retried: the member resumes from the files alone,
    /// as after a crash.
    private func suspend(after failure: Failure) async {
        let reason = Failure.suspension(after: failure)
        guard let manager = standing.beginSuspension(reason) else { return }
        log.error("this manager is suspended: \(reason)")
        guard (try? await end(manager)) != nil else { return }
        let tables = (manager.manager.replayedTables, manager.manager.finalTables)
        leftTables.withLock { $0 = tables }
        standing.onSuspended()
        // A reserve that is left has not helped the log, and must not pass for room.
        parts.folder.logReserve.release()
        nextDiskCheck = Clock.now + MembershipKeeper.diskCheckInterval
        setSuspendedCloneAside()
    }

    private func setSuspendedCloneAside() {
        guard standing.isFenced, case .suspended = standing.part else { return }
        do throws(Failure) {
            try parts.setAside()
            standing.onSuspendedLogLost(MembershipKeeper.lossOfClone)
        } catch { fail(error, isLogWritten: false) }
    }

    /// - Throws: an error of opening the log that would also end the daemon at its start.
    private func checkDisk() throws {
        guard Clock.now >= nextDiskCheck, !isPaused else { return }
        defer { nextDiskCheck = Clock.now + MembershipKeeper.diskCheckInterval }
        if standing.manager != nil { parts.folder.logReserve.replenish() }
        guard case .suspended(let raftID, _) = standing.part else { return }
        do {
            // The operator may have made room by deleting the log.
            if let loss = try LogMark(parts.folder).loss(of: raftID) { throw loss }
            try parts.folder.makeLogFolder()
            guard parts.folder.logReserve.replenish() else { return }
            start(try parts.open(record.value))
            log.notice("this manager has room for its log again, and resumes")
        } catch let failure as Failure where failure.isDiskFull {
            parts.folder.logReserve.release()
            complain("this manager stays suspended: \(failure)")
        } catch let loss as Failure where loss.isUnusableLog {
            log.error("this node is not a manager for now: \(loss)")
            standing.onSuspendedLogLost(loss)
        }
    }

    // MARK: Status

    /// The reason why the manager waits for room on the disk, or nil.
    nonisolated var suspension: Failure? { held.withLock { $0.suspension } }

    /// The cluster's state while its only manager is suspended. See ``Manager/finalTables``.
    nonisolated var suspendedTables: ClusterTables? { leftTables.withLock { $0.final } }

    /// The state of the running or suspended manager, which other managers may have changed since.
    nonisolated var lastTables: ClusterTables? { slot.manager?.replayedTables ?? leftTables.withLock { $0.replayed } }

    /// The reason why a stopped manager may still be writing to its log, or nil.
    nonisolated var hanging: Failure? {
        if case .failed(let failure, isLogWritten: true) = held.withLock({ $0.part }) { failure } else { nil }
    }

    /// Whether the node has neither a manager nor its log.
    var isWorker: Bool { if case .worker = standing.part { true } else { false } }

    /// Whether this machine is a clone of a node that is running elsewhere.
    var isFenced: Bool { standing.isFenced }

    nonisolated var isExpired: Bool {
        if case .expired = credentials.current.certificate.validityProblem(at: Clock.wallTime) { true } else { false }
    }

    /// The reason why the node is not participating properly, or nil.
    nonisolated var problem: Failure? {
        let now = Clock.wallTime
        let own = credentials.current
        if let lapse = own.certificate.validityProblem(at: now) {
            var text = lapse.text("the certificate of node \(own.identity.node)", "the clock here", now: now)
            if case .expired = lapse { text += ": \(ValidityProblem.renewal)" }
            return Failure(.unauthenticated, text)
        }
        let hasLeader = slot.manager?.leaderAddress != nil
        if let hindrance = held.withLock({ $0.hindrance(hasLeader: hasLeader) }) { return hindrance }
        if hasLeader { return nil }
        let others = record.value.managers.filter { $0 != record.value.advertiseAddress }
        return connections.refusal(ofAll: others).map { Failure(.unavailable, "this node accepts no manager: \($0)") }
    }

    /// Whether the node should be a manager but has lost its log. If the manager has just failed, waits until its log
    /// is set aside.
    ///
    /// - Throws: ``Failure`` `unavailable` on timeout.
    func findLostLog() async throws -> Bool {
        let deadline = Clock.now + MembershipKeeper.setAsideTimeout
        while true {
            // Any failure other than data loss or a full disk makes the daemon exit.
            switch standing.part {
            case .failed(let failure, _): throw failure
            case .manager(let running, _):
                guard let failure = running.manager.failure, !failure.isDiskFull else { return false }
                if failure.code != .dataLoss { throw failure }
            case .ending(.settingAside): break
            case .lost: return true
            case .worker, .retired, .waiting, .suspended, .ending: return false
            }
            guard Clock.now < deadline else {
                throw Failure(.unavailable, "the manager of this node is still ending: try again in a moment")
            }
            try await Clock.sleep(for: MembershipKeeper.setAsidePollInterval)
        }
    }
}

/// Renews the node's certificate, and starts or stops its manager to match the certificate's role.
extension MembershipKeeper {
    // MARK: Periodic checks

    func look() async {
        followLock()
        if Clock.now >= nextRootLook {
            nextRootLook = Clock.now + MembershipKeeper.rootLook
            if let warning = credentials.current.rootWarning(at: Clock.wallTime) { log.warning("\(warning)") }
        }
        guard !isPaused else { return }
        connections.dropExpired()
        do {
            try record.keepLineage(slot)
            if case .retired = standing.part { try removeLog() }
            if try renewItself() { return }
            guard isRoleDue || isCertificateDue && pace.allows(Clock.now) else { return }
            try await renew()
            let isStillDue = credentials.current.renewsAt <= Clock.wallTime
            pace.onSuccess(Clock.now, isStillDue: isStillDue)
            if isStillDue { complain("\(clocks) after it was renewed: set the clocks") } else { complaints.forget() }
        } catch {
            pace.onFailure(Clock.now)
            complain("the node's certificate is not renewed yet: \(error)")
        }
    }

    private var isRoleDue: Bool { standing.isRoleDue(certified: credentials.current.identity.role) }

    private var isCertificateDue: Bool {
        let (own, now) = (credentials.current, Clock.wallTime)
        // A certificate that is not valid yet was issued while a clock was ahead. Managers reject sessions with it, but
        // accept a renewal request.
        if case .notYetValid = own.certificate.validityProblem(at: now) { return !standing.isFenced }
        return standing.isCertificateDue(renewsAt: own.renewsAt, trust: own.trustDigest, now: now)
    }

    private var clocks: String {
        "the clock here says \(Clock.wallTime.rfc3339), and the certificate is to be renewed from "
            + "\(credentials.current.renewsAt.rfc3339) on"
    }

    /// Locks a manager's keys according to the cluster's autolock setting. A worker's keys are never locked.
    private func followLock() {
        do {
            switch standing.part {
            case .worker: try keys.release()
            case .manager(let running, _):
                if let cluster = running.manager.roster.cluster, try keys.follow(cluster) {
                    log.info("the node's keys are \(cluster.unlockKey == nil ? "not locked any more" : "locked anew")")
                }
            case .retired, .waiting, .suspended, .ending, .lost, .failed: break
            }
        } catch { complain("the node's keys are not locked as the cluster says: \(error)") }
    }

    private func renewItself() throws -> Bool {
        guard let manager = standing.manager?.manager else { return false }
        let renewal = SelfRenewal(manager: manager, record: record, credentials: credentials, log: log)
        guard try renewal.attempt() else { return false }
        connections.close()
        return true
    }

    // MARK: Applying admissions

    private func renew() async throws {
        let known = standing.answersTaken
        let call = RenewalCall(
            connections: connections, advertisedAddress: record.value.advertiseAddress,
            leader: slot.manager?.leaderAddress, managers: await worker.managers,
            lineage: record.lineage(slot))
        let admission = try await call.run()
        try await take(try credentials.current.renewed(by: admission, at: Clock.wallTime), admission, after: known)
    }

    /// Readmits this node with a join token.
    func readmit(_ ask: @Sendable () async throws -> Admission) async throws {
        let known = standing.answersTaken
        let admission = try await ask()
        let renewed = try credentials.current.renewed(by: admission, at: Clock.wallTime)
        await pause()
        defer { resume() }
        await worker.follow(admission.managers.map(\.address))
        try await take(renewed, admission, after: known)
        standing.onReadmission()
        pace = RenewalBackoff()
    }

    /// Applies an admission. Admissions are applied one at a time, because two managers with the same Raft id could
    /// vote twice.
    ///
    /// - Parameter known: the value of ``NodeMembershipState/answersTaken`` when the admission was requested.
    private func take(_ renewed: Credentials, _ admission: Admission, after known: Int) async throws {
        while standing.isTaking { await withCheckedContinuation { turns.append($0) } }
        let role = renewed.identity.role
        // Another admission was applied first, so drop this one. The node asks again for whatever is still due.
        guard let step = try standing.take(role, raftID: admission.raftID, askedAfter: known) else { return }
        defer {
            for turn in turns { turn.resume() }
            turns = []
        }
        try await perform(step, renewed, admission)
        standing.onTaken(role, raftID: admission.raftID)
    }

    private func perform(_ step: Standing.Step, _ renewed: Credentials, _ admission: Admission) async throws {
        switch step {
        case .renew:
            try adopt(renewed)
            log.info("the node's certificate is renewed")
        case .promote: try promote(renewed, admission)
        case .replace(let manager):
            // Do not record the node as a worker in between: a worker removes a log that was set aside, which may be
            // the last copy of some data.
            try await end(manager)
            try standing.onReplacedManagerEnded()
            log.info("Raft went on without this manager: it begins again as another member")
            try promote(renewed, admission)
        case .demote:
            try await retire(renewed)
            log.info("this node is a worker now")
        }
    }

    /// Adopts a certificate with the same role. Closes existing connections, because they use the superseded
    /// certificate.
    private func adopt(_ renewed: Credentials) throws {
        try record.update(with: renewed) { _ in }
        credentials.replace(with: renewed)
        connections.close()
    }

    private func promote(_ renewed: Credentials, _ admission: Admission) throws {
        // Remove any log from an earlier time as a manager, under another Raft id.
        try parts.wipe(false)
        try record.update(with: renewed) { membership in
            membership.raftID = admission.raftID
            membership.lineage = nil
            membership.peers = Dictionary(admission.managers.map { ($0.raftID, $0.address) }) { $1 }
        }
        standing.onMember(admission.raftID)
        credentials.replace(with: renewed)
        // The open connections were authenticated with a worker's certificate.
        connections.close()
        start(try parts.open(record.value))
        log.info("this node is a manager now")
    }

    /// Demotes the node. Its manager, if one is running, is no longer a Raft member.
    private func retire(_ renewed: Credentials) async throws {
        try record.update(with: renewed) { membership in
            membership.raftID = 0
            membership.lineage = nil
            membership.peers = [:]
        }
        let manager = standing.onRetirement()
        credentials.replace(with: renewed)
        if let manager {
            try await end(manager)
            standing.onRetiredManagerEnded()
        }
        try removeLog()
        connections.close()
    }

    private func removeLog() throws(Failure) {
        try parts.wipe(true)
        standing.onLogRemoved()
    }
}
