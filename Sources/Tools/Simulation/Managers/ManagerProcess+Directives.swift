import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import DurableLog
import ManagerCore
import Primitives

extension ManagerProcess {
    /// Performs directives until there are no more.
    func performAll() throws {
        while case let directives = member.ready(), !directives.isEmpty {
            for directive in directives {
                if let left = directivesLeft {
                    if left == 0 { throw CrashedAtDirective() }
                    directivesLeft = left - 1
                }
                world.coverage.note(directive.kind)
                try perform(directive)
            }
        }
    }

    private func perform(_ directive: Directive) throws {
        switch directive {
        case .apply, .installSnapshot:
            guard world.options.isApplicationAsynchronous else { break }
            return world.scheduler.after(elapsed + world.chance.pick(0...20_000)) { [self] in push(.perform(directive))
            }
        default: break
        }
        try performNow(directive)
    }

    func performNow(_ directive: Directive) throws {
        switch directive {
        case .status(let status):
            world.trace("manager \(id) is \(status.role) in term \(status.term)")
            if status.role == .leader {
                try world.checker.observeLeader(node, world.coverage)
                world.noteTransfer(to: id)
                world.hurryClients(to: id)
                world.troubleNewLeader(self)
            }
            member.onStatus(status)
            follow(status)
        case .send(let messages): for message in messages { world.send(message, after: elapsed) }
        case .persist(let request): try persist(request)
        case .sendSnapshot(let transfer): try sendSnapshot(transfer)
        case .installSnapshot(let metadata): try install(metadata)
        case .apply(let entries): try apply(entries)
        case .serveReads(let states): member.serve(states)
        }
    }

    /// Restarts the leader's duties for each new term.
    private func follow(_ status: RaftStatus) {
        if status.role != .leader || ledTerm != status.term { endLeading() }
        if status.role == .leader, world.options.workers > 0 || world.options.keepsRoles { prepare(for: status.term) }
    }

    /// Applies everything from earlier terms before making any decision.
    private func prepare(for term: Term) {
        push(
            .read { [self] outcome in
                guard !isOver, node.role == .leader, node.term == term, ledTerm == nil else { return }
                if case .success = outcome { return lead(term) }
                world.scheduler.after(50_000) { [self] in prepare(for: term) }
            })
    }

    private var ledTerm: Term? { duties?.term ?? roles?.term }

    private func lead(_ term: Term) {
        if world.options.workers > 0 {
            let duties = SimulatedLeader(self, term: term, in: world)
            self.duties = duties
            duties.start()
        }
        guard world.options.keepsRoles else { return }
        let roles = RoleKeeper(self, term: term, in: world)
        self.roles = roles
        roles.start()
    }

    // MARK: Storage

    private func persist(_ request: PersistRequest) throws {
        if request.truncatesFrom != nil { world.coverage.note(DirectiveKind.persistTruncating) }
        if request.snapshot != nil { world.coverage.note(DirectiveKind.persistSnapshot) }
        try world.checker.persists(request.entries, by: id, world.coverage)
        guard world.options.isStorageAsynchronous else {
            try write(request)
            return member.onPersisted(request.number)
        }
        pendingWrites.append(request)
        writeLater()
    }

    private func write(_ request: PersistRequest) throws {
        try member.adoptReceived(for: request, in: &storage)
        try storage.persist([request])
    }

    /// Writes all pending requests with a single completion.
    private func writeLater() {
        guard !isWriting, !pendingWrites.isEmpty else { return }
        isWriting = true
        world.scheduler.after(elapsed + world.chance.pick(0...2 * manager.disk.syncMicroseconds)) { [self] in
            guard !isOver else { return }
            isWriting = false
            let requests = pendingWrites
            pendingWrites = []
            do {
                for request in requests { try write(request) }
            } catch let failure as Failure {
                return try world.ended(manager, failure)
            }
            if let last = requests.last { push(.persisted(last.number)) }
            writeLater()
        }
    }

    /// Cuts the power in the middle of the asynchronous writes.
    func breakWrites() {
        guard isWriting else { return }
        manager.disk.operationsLeft = world.chance.pick(0...6)
        for request in pendingWrites {
            do { try write(request) } catch { return }
        }
    }

    // MARK: The state machine

    private func apply(_ entries: [LogEntry]) throws {
        guard let last = entries.last else { return }
        let isLastNews = last.index > world.checker.lastApplied
        var committed = try member.commit(entries)
        for entry in entries {
            let isNews = try world.checker.applied(entry, by: id, world.coverage)
            let known = committed.changes.count
            committed.apply(changes: 1, to: &tables)
            if isNews {
                let changes = Array(committed.changes[known...])
                world.withdrawalChecker.note(changes, at: world.now)
                try world.clusterChecker.check(changes, tables, world.coverage)
            }
            if case .membership(let membership) = entry.kind {
                try world.membershipApplied(membership, at: entry.index)
            }
            if entry.index % world.options.entriesBetweenComparisons == 0 {
                try world.checker.compare(tables, of: id, world.coverage)
            }
        }
        committed.note(in: &outcomes)
        // Checking the last entry suffices: a member that lacks an earlier one lacks that too.
        if isLastNews {
            let nodes = world.managers.compactMap(\.process?.node)
            try world.checker.requireNoRival(without: last, among: nodes, world.coverage)
        }
        member.onApplied(committed)
        duties?.push(committed.changes)
        member.answer(committed)
        serveReads()
        try snapshotIfDue()
    }

    /// Continues a read once its read index is known.
    func read(_ index: Result<LogIndex, Failure>, _ completion: @escaping (Result<ClusterTables, Failure>) -> Void) {
        if isOver { return }
        switch index {
        case .failure(let failure): completion(.failure(failure))
        case .success(let index):
            world.coverage.note(node.role == .leader ? .readByLeader : .readByFollower)
            waitingReads.append((index, completion))
            serveReads()
        }
    }

    /// Serves the reads whose index is applied.
    func serveReads() {
        guard !waitingReads.isEmpty else { return }
        let ready = waitingReads.filter { $0.index <= tables.index }
        waitingReads.removeAll { $0.index <= tables.index }
        let state = tables
        world.scheduler.after(elapsed) { for read in ready { read.completion(.success(state)) } }
    }
}

extension Directive {
    var kind: DirectiveKind {
        switch self {
        case .status: .status
        case .send: .send
        case .persist: .persist
        case .sendSnapshot: .sendSnapshot
        case .installSnapshot: .installSnapshot
        case .apply: .apply
        case .serveReads: .serveReads
        }
    }
}
