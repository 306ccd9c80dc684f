import ClusterMessages
public import ClusterModel
public import ClusterState
public import ClusterWire
public import Consensus
import GRPCCore
import LinuxSystem
public import Logging
import ManagerCore
import Orchestration
public import Primitives
import Synchronization

/// A manager of the cluster: its Raft member, its copy of the state, and while it leads the loops that act on it.
public final class Manager: Sendable {
    /// A manager's startup settings.
    public struct Settings: Sendable {
        public var raftID: RaftID
        /// `HOST:PORT` of this manager's listener, as other nodes reach it.
        public var address: String
        /// Networks of this machine, which no overlay network may overlap.
        public var hostRoutes: [IPv4Network]
        /// The destinations of this machine's routes, which automatic subnets avoid.
        public var ownRoutes: [IPv4Network]
        /// The MTU inside the overlay, in bytes.
        public var overlayMTU: UInt16
        /// `HOST:PORT` of managers to contact at startup, in case the stored addresses are outdated.
        public var namedManagers: [String]

        public init(
            raftID: RaftID, address: String, hostRoutes: [IPv4Network], ownRoutes: [IPv4Network] = [],
            overlayMTU: UInt16, namedManagers: [String] = []
        ) {
            self.namedManagers = namedManagers
            self.raftID = raftID
            self.address = address
            self.hostRoutes = hostRoutes
            self.ownRoutes = ownRoutes
            self.overlayMTU = overlayMTU
        }
    }

    let settings: Settings
    let credentials: CredentialStore
    let log: Logger
    let raft: RaftThread
    private let transport: PeerTransport
    let calls: LeaderCalls
    let connections: NodeConnections
    let answers = PendingAnswers()
    let proposalLinks = ProposalLinks()
    let peers: PeerBook
    /// Recent cluster events on this manager, as shown to users.
    public let history = EventHistory()
    private let leading = Mutex<Leader?>(nil)
    private let clusterRoutes = Mutex<[IPv4Network]>([])
    let roleChanges = RoleChangeGate()
    /// The number of callers that currently pause ``RolePlan``.
    let rolePauses = Mutex(0)
    /// The commit index at startup. Until it is applied, the state may be months old.
    let committedAtStart = Mutex(LogIndex.max)
    private let lastEntryAtStart = Mutex(LogIndex.max)

    var replica: Replica { raft.replica }

    /// - Parameters:
    ///   - peers: addresses of members that are not in the state yet: on a joiner, the managers from its token.
    public init(
        settings: Settings, credentials: CredentialStore, connections: NodeConnections,
        peers: [RaftID: String] = [:], log: Logger
    ) {
        self.settings = settings
        self.credentials = credentials
        self.log = log
        let raft = RaftThread()
        self.connections = connections
        calls = LeaderCalls(connections)
        self.raft = raft
        let book = PeerBook(peers)
        self.peers = book
        let replica = raft.replica
        transport = PeerTransport(
            connections: connections, log: log,
            announcement: PeerAnnouncement(member: settings.raftID, address: settings.address),
            addressOf: { id in
                let roster = replica.view.roster
                let stored = roster.managerAddress(of: id)
                return stored == nil && roster.isRevoked(member: id) ? nil : book.address(of: id, stored: stored)
            },
            report: { raft.push($0) })
    }

    /// Starts Raft from the stored state and returns immediately.
    public func start<Storage: RaftStorage & Sendable>(
        storage: Storage, restored: RestoredState, snapshot: (any SnapshotSource)?, seed: UInt64
    ) throws {
        var (tables, snapshotBytes) = try Snapshot.load(snapshot)
        tables.skip(to: restored.applied)
        committedAtStart.withLock { $0 = max(restored.hardState.commit, restored.applied) }
        // Entries in the log at startup are past events. The stored commit index may lag, so all of them count as past.
        let past = max(restored.entries.last?.index ?? 0, restored.applied)
        lastEntryAtStart.withLock { $0 = past }
        history.begin(behind: past)
        _ = replica.observe { [history, figures = raft.figures, log] changes, view in
            if view.index > past {
                for news in changes.lazy.compactMap(Outages.news(of:)) { log.log(level: news.level, "\(news.text)") }
            }
            if view.index > past { figures.note(changes) }
            history.onApplied(changes, view.roster, through: view.index, at: Clock.wallTime)
            if let failure = view.failure { history.end(failure) }
        }
        let node = try RaftNode(id: settings.raftID, restored: restored, random: SeededRandom(seed: seed))
        try raft.start(
            node: node, storage: storage, tables: tables, snapshotBytes: snapshotBytes,
            send: { [transport] in transport.send($0) },
            sendSnapshot: { [transport] in transport.sendSnapshot($0, $1) },
            schedule: { [log] policy in
                policy.apply()
                // Each event loop applies the policy after its pending work.
                EventLoops.runOnEach { policy.apply() }
                guard policy == .normal else { return }
                do {
                    try policy.applyToProcess()
                } catch {
                    log.warning("threads that began while many wrote may stay SCHED_BATCH: \(error)")
                }
            },
            warn: { [log] in log.warning("\($0)") })
        // This task runs until the Raft thread ends, since callers may wait for Raft after ``run()`` has returned.
        Task { [raft, answers] in
            while !raft.hasEnded {
                try? await PollTimer.wait(ManagerLimits.overdueCheckInterval)
                answers.failOverdue(at: Clock.now)
                raft.replica.failOverdue(at: Clock.now)
            }
        }
    }

    /// Takes up leadership whenever Raft elects this manager. Runs until cancelled or until Raft stops permanently.
    public func run() async throws {
        let bell = Bell()
        let observer = replica.observe { changes, _ in
            // An empty list means that the Raft status changed.
            if changes.isEmpty || changes.contains(where: \.concernsRoster) { bell.ring() }
        }
        defer { replica.endObservation(observer) }
        bell.ring()
        var term: (number: Term, task: Task<Void, Never>)?
        let helpers = Task {
            async let calls: Void = callOnNamedManagers()
            await keepAddresses()
            await calls
        }
        defer {
            term?.task.cancel()
            helpers.cancel()
        }
        // Compare the last revocation, not the count: at the limit, each new one evicts an old one.
        var lastRevocation: Revocation?
        for await _ in bell.rings {
            let view = replica.view
            if let last = view.roster.cluster?.revocations.last, last != lastRevocation {
                lastRevocation = last
                transport.end { view.roster.isRevoked(member: $0) }
            }
            if let failure = view.failure {
                term?.task.cancel()
                throw failure
            }
            if let leader = view.status.leader, let address = address(of: leader) { calls.follow(address) }
            transport.open(to: view.otherVoters(than: settings.raftID))
            let leads = view.status.role == .leader
            if let current = term, !leads || current.number != view.status.term {
                current.task.cancel()
                term = nil
                leading.withLock { $0 = nil }
            }
            if leads, term == nil {
                // The branch above cancels this task when the term ends.
                term = (view.status.term, Task { await self.lead() })
            }
        }
    }

    /// Keeps the routes that the leader shares with this node, so that this manager knows them when it is elected.
    public func remember(clusterRoutes routes: [IPv4Network]) { clusterRoutes.withLock { $0 = routes } }

    private func lead() async {
        let leader = Leader(
            replica: replica, hostRoutes: settings.hostRoutes, ownRoutes: settings.ownRoutes,
            inheritedRoutes: clusterRoutes.withLock { $0 }, mtu: settings.overlayMTU,
            seed: UInt64.random(in: .min ... .max), log: log,
            // A sole voter has no other leader to send its agents to.
            isStuck: { [raft] in raft.isStuck(at: Clock.now) && raft.replica.view.membership.voters.count > 1 }
        ) { [self] transaction in
            // No deadline: Raft answers, or leadership ends. After a timeout, the same work would be proposed again
            // alongside the first attempt.
            _ = try await proposeHere(transaction, until: .distantFuture)
        }
        // Apply everything from earlier terms before making any decision.
        while true {
            do {
                let deadline = Clock.now + ManagerLimits.proposeTimeout
                try await waitUntilApplied(readIndex(until: deadline), until: deadline)
                try await leader.begin { [self] in try await watch($0) }
                break
            } catch {
                // This task is cancelled if leadership is lost.
                if Task.isCancelled || failure != nil { return }
                log.debug("not leading yet: \(error)")
                try? await Clock.sleep(for: ManagerLimits.proposeRetry)
            }
        }
        log.info("leading the cluster in term \(replica.view.status.term)")
        // The task of an earlier term may get here after that of the current one.
        let leads = leading.withLock { leading in
            if !Task.isCancelled { leading = leader }
            return leading === leader
        }
        guard leads else { return await leader.end() }
        await withDiscardingTaskGroup { group in
            group.addTask { await self.keepRoles() }
            group.addTask { await self.keepRoots() }
            group.addTask { await self.keepCertificates() }
            await leader.run()
            group.cancelAll()
        }
        leading.withLock { if $0 === leader { $0 = nil } }
    }

    public func stop() {
        raft.push(.stop)
        transport.close()
        calls.close()
    }

    /// Stops, and returns once the log is no longer written, even if the caller is cancelled.
    ///
    /// - Throws: ``Failure`` if the Raft thread is still running after ``ManagerLimits/endWait``.
    public func end() async throws(Failure) {
        stop()
        let deadline = Clock.now + ManagerLimits.endWait
        // A separate task, since the caller may be cancelled. It polls because this is too rare to justify a signal.
        let hasEnded = await Task { [raft] in
            while !raft.hasEnded, Clock.now < deadline {
                try? await Clock.sleep(for: ManagerLimits.shutdownPollInterval)
            }
            return raft.hasEnded
        }.value
        guard hasEnded else {
            throw Failure(
                .deadlineExceeded,
                "this manager's log may still be written \(ManagerLimits.endWait) after its end: the disk hangs; look at the "
                    + "kernel's log, then start swarmd again")
        }
    }

    // MARK: State

    /// A consistent view of the roster and the Raft status.
    var view: Replica.View { replica.view }
    /// The locally applied state.
    public var tables: ClusterTables { replica.tables }
    /// Like ``tables``, but only the cluster and its nodes.
    public var roster: Roster { replica.view.roster }

    /// The applied state; nil while it is older than the log with which this manager started.
    public var replayedTables: ClusterTables? {
        let tables = replica.tables
        return tables.index >= lastEntryAtStart.withLock({ $0 }) ? tables : nil
    }

    /// The state of a sole manager that has ended. It has every acknowledged write, and nobody can change it until the
    /// log is opened again. Nil if there are other managers, or if this one ended before it had replayed its log.
    public var finalTables: ClusterTables? {
        guard raft.hasEnded, let tables = replayedTables else { return nil }
        let managers = tables.nodes.sorted.count { $0.manager != nil }
        return managers == 1 && membership.voters.sorted() == [settings.raftID] ? tables : nil
    }

    /// The state with everything that was committed before the call.
    public func freshTables() async throws -> ClusterTables {
        try await waitUntilFresh()
        return replica.tables
    }

    /// Returns once everything is applied here that was committed before the call.
    func waitUntilFresh() async throws {
        // Reads are idempotent, so one interrupted by a leader change is simply retried.
        let deadline = Clock.now + ManagerLimits.proposeTimeout
        let index = try await retrying(until: deadline) { () async throws in
            do {
                return try await self.readIndex(until: deadline)
            } catch let failure as Failure where failure.code == .unavailable {
                throw Failure(
                    .unavailable,
                    "the cluster has no leader at the moment: too few managers can be reached; start the others, or, if they are "
                        + "lost for good, \(Remedy.recover) here" + (self.missingManagers.map { ". " + $0 } ?? ""))
            }
        }
        try await waitUntilApplied(index, until: deadline)
    }

    /// Names the voters to which this manager has no link; nil if there is a leader, or no such voter.
    public var missingManagers: String? {
        let view = replica.view
        guard view.status.leader == nil else { return nil }
        let linked = transport.linked.withLock { $0 }
        let voters = view.membership.voters.sorted()
        let missing = voters.filter { $0 != settings.raftID && !linked.contains($0) }.map { member in
            let name = view.roster.node(ofMember: member)?.hostname ?? "member \(member)"
            return address(of: member).map { "\(name) at \($0)" } ?? name
        }
        return Outages.text(missing: missing, ofVoters: voters.count)
    }

    public var isLeader: Bool { replica.view.status.role == .leader }
    public var leaderAddress: String? { replica.view.status.leader.flatMap { address(of: $0) } }
    public var leaderID: RaftID? { replica.view.status.leader }
    public var membership: Membership { replica.view.membership }
    /// Whether a manager counts for the quorum, as far as is known locally. A new manager does so only after it has
    /// caught up.
    public func votes(_ member: RaftID) -> Bool { membership.isVoter(member) }
    /// Managers that the leader heard from recently; nil on a non-leader.
    public var activeMembers: Set<RaftID>? { isLeader ? replica.view.peers.active : nil }
    /// Like ``activeMembers``, but works on any manager; nil if the leader does not answer in time or runs an older
    /// version.
    public func membersHeardByLeader() async -> Set<RaftID>? {
        if let members = activeMembers { return members }
        guard let address = leaderAddress else { return nil }
        return try? await calls.activeManagers(at: address)
    }
    /// The entry nodes that have not applied their latest orders; all that serve if the leader does not answer.
    public func outdatedDoors() async -> [NodeID] {
        if let leader { return await leader.outdatedDoors }
        if let address = leaderAddress, let doors = try? await calls.ask(NodeCalls.outdatedDoors, at: address) {
            return doors.elements
        }
        return replica.tables.entryNodes.filter(\.servesHTTP).map(\.id)
    }
    /// Why Raft stopped permanently on this manager; nil while it runs.
    public var failure: Failure? { replica.view.failure }

    var leader: Leader? { leading.withLock { $0 } }

    func address(of id: RaftID) -> String? {
        peers.address(of: id, stored: roster.managerAddress(of: id))
    }

    /// Announces this manager's address to the manager at `address`.
    func introduce(to address: String) async throws { try await transport.introduce(to: address) }

    /// Waits until a committed index is applied locally.
    func waitUntilApplied(_ index: LogIndex, until deadline: Instant) async throws {
        try await replica.waitUntilApplied(
            index, until: deadline,
            orElse: Failure(
                .deadlineExceeded,
                "this manager does not keep up with the cluster: its disk may hang; ask another manager"))
    }

    /// Returns the current state and reports every later change, until ``Replica/endObservation(_:)``.
    private func watch(
        _ observer: @escaping @Sendable ([StateChange], Replica.View) -> Void
    ) async throws -> Replica.Watch {
        try await onRaft(
            until: Clock.now + ManagerLimits.proposeTimeout, orElse: readLate,
            whenLate: { [replica] in replica.endObservation($0.number) }
        ) { .watch(observer, $0) }
    }
}

extension Replica.View {
    /// The members that a voter would ask in an election; none while there is no leader, since the state may be old.
    func otherVoters(than own: RaftID) -> [RaftID] {
        guard status.leader != nil, membership.isVoter(own) else { return [] }
        return membership.voters.filter { $0 != own && !roster.isRevoked(member: $0) }
    }
}

extension Roster {
    func managerAddress(of id: RaftID) -> String? { node(ofMember: id)?.manager?.address }
}

/// Where an agent should open its session.
enum Lead: Sendable {
    case here(Leader)
    /// `HOST:PORT`.
    case elsewhere(String)
    case unknown
}

extension Manager {
    /// Finds the leader, waiting briefly for an election in progress. Without the wait, all agents would be rejected
    /// and keep retrying during the election.
    func whoLeads() async throws -> Lead {
        let deadline = Clock.now + ManagerLimits.electionWait
        while true {
            if let leader { return .here(leader) }
            // A newly elected leader that is not ready yet must not redirect to itself.
            let address = isLeader ? nil : leaderAddress
            // A leader to which this manager has no link has probably died, and an election follows.
            let isLinked = leaderID.map { id in transport.linked.withLock { $0.contains(id) } } ?? false
            if let address, isLinked { return .elsewhere(address) }
            if Clock.now >= deadline { return address.map(Lead.elsewhere) ?? .unknown }
            try await Clock.sleep(for: ManagerLimits.electionPollInterval)
        }
    }
}

/// Image distribution between nodes.
extension Manager {
    /// The nodes from which a node can fetch a missing image, shuffled to spread the load.
    ///
    /// - Throws: ``Failure`` `notFound` if the image is neither stored in the cluster nor used by one of the node's
    ///   tasks.
    func findImage(_ name: String, for node: NodeID) async throws -> ImageLocation {
        // Without a leader, fall back to the local state.
        let tables = leaderAddress == nil ? self.tables : (try? await freshTables()) ?? self.tables
        guard let found = ImageSearch(name, for: node, in: tables) else {
            throw Failure(.notFound, "the cluster knows nothing of the image \(name)")
        }
        let users = found.users.shuffled().prefix(ManagerLimits.imageUsers)
        var location = ImageLocation(
            digest: found.digest, isOfCluster: found.isOfCluster,
            holders: (users + found.keepers.shuffled()).compactMap { id in
                guard let holder = tables.nodes[id], let contact = holder.contact else { return nil }
                return ImageLocation.Holder(
                    node: id, address: contact.address, hostname: holder.hostname,
                    privateAddress: contact.privateAddress)
            })
        location.services = found.services
        return location
    }
}
