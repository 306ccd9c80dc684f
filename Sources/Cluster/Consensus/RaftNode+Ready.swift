import Primitives

extension RaftNode {
    /// Returns the directives to perform now, if any. See the contract of ``RaftNode``.
    public mutating func ready() -> [Directive] {
        if leadership != nil {
            beginReadRound()
            fillAppends()
        }
        let request = takePersistRequest()
        outbox.append(contentsOf: storage.takeReleased())

        var directives: [Directive] = []
        if reportedStatus != status {
            reportedStatus = status
            directives.append(.status(status))
        }
        if !outbox.isEmpty {
            directives.append(.send(outbox))
            outbox = []
        }
        if let request { directives.append(.persist(request)) }
        for transfer in transfers { directives.append(.sendSnapshot(transfer)) }
        transfers.removeAll()
        if let directive = takeApplication() { directives.append(directive) }
        if !servableReads.isEmpty {
            directives.append(.serveReads(servableReads))
            servableReads = []
        }
        log.assertSound()
        storage.assertSound(offered: log.offered)
        return directives
    }

    private mutating func takePersistRequest() -> PersistRequest? {
        let hardState = HardState(term: term, vote: vote, commit: log.committed)
        let isNewVote = hardState.term != offeredHardState.term || hardState.vote != offeredHardState.vote
        let isMembershipCommitted = log.committed(membershipsKnownThrough: offeredHardState.commit) < log.committed
        guard isNewVote || isMembershipCommitted || log.offered < log.lastIndex || unofferedSnapshot != nil else {
            return nil
        }
        let unoffered = log.takeUnoffered()
        let number = storage.issue(lastIndex: log.lastIndex, hardState: hardState)
        defer {
            offeredHardState = hardState
            unofferedSnapshot = nil
        }
        let written =
            isMutant("VOTE_NOT_PERSISTED") ? HardState(term: term, vote: nil, commit: log.committed) : hardState
        return PersistRequest(
            number: number, snapshot: unofferedSnapshot, hardState: hardState == offeredHardState ? nil : written,
            truncatesFrom: unoffered.truncatesFrom, entries: unoffered.entries)
    }

    private mutating func takeApplication() -> Directive? {
        if let snapshot = pendingInstall {
            guard log.handedOut == log.applied, log.durable >= snapshot.index, log.handedOut < snapshot.index else {
                return nil
            }
            log.markHandedOut(snapshot: snapshot)
            return .installSnapshot(snapshot)
        }
        let entries = log.takeCommitted(through: announcedCommit)
        if entries.isEmpty { return nil }
        var bytes = 0
        for entry in entries {
            bytes += entry.cost
            if entry.membership != nil { membershipsToAdopt.append(entry) }
        }
        if let inFlight = leadership?.uncommittedBytes { leadership?.uncommittedBytes = max(0, inFlight - bytes) }
        return .apply(entries)
    }

    // MARK: Completions

    /// All `persist` requests through `number` are durable.
    public mutating func onPersisted(_ number: UInt64) {
        guard let ticket = storage.complete(through: number) else { return }
        durableHardState = ticket.hardState
        log.markDurable(through: ticket.lastIndex)
        countOwnVote()
        guard leadership != nil, let slot = slot(of: id) else { return }
        peers[slot].hold(through: log.durable)
        commitWhatIsReached()
    }

    /// The state machine has applied everything through `index`.
    public mutating func onApplied(through index: LogIndex) {
        log.markApplied(through: index)
        if let snapshot = pendingInstall, log.applied >= snapshot.index { pendingInstall = nil }
        while let entry = membershipsToAdopt.first, entry.index <= log.applied {
            membershipsToAdopt.removeFirst()
            if let membership = entry.membership { adopt(membership) }
        }
        leaveJointMembership()
    }

    /// The current leader leaves a joint membership as soon as it is in effect.
    private mutating func leaveJointMembership() {
        guard let pending = leadership?.pendingMembershipIndex, membership.isJoint, pending <= log.applied,
            hasCommittedInTerm
        else { return }
        appendToLog(.membership(membership.left), data: [])
        leadership?.pendingMembershipIndex = log.lastIndex
    }

    /// Switches to a membership whose entry is applied.
    private mutating func adopt(_ new: Membership) {
        membership = new
        guard leadership != nil else {
            if ballot != nil, !isPromotable { becomeFollower(term: term, leader: nil) }
            return
        }
        guard new.isVoter(id) else { return becomeFollower(term: term, leader: nil) }
        rebuildPeers(isNewLeader: false)
        // The old voters' promises do not bind all of the new voters.
        leadership?.lease?.drop()
        if let transferee = leadership?.transferee, !new.isVoter(transferee) { leadership?.transferee = nil }
        commitWhatIsReached()
        confirmReads()
    }

    /// Cannot throw: the leader's commit index never exceeds its own log.
    private mutating func commitWhatIsReached() {
        do { try advanceCommit() } catch { invariant(false, error.description) }
    }

    /// Drops entries through `index`, at most through the snapshot's index. `snapshot` must be durable and not ahead of
    /// the applied index; `sendSnapshot` asks for it from now on.
    ///
    /// Entries after a snapshot that is being sent are kept, or the receiver would need the next snapshot right away.
    /// They are dropped if they exceed ``RaftLimits/maximumHeldBytes``: a slow receiver must not fill memory and disk.
    ///
    /// - Returns: the last dropped index; storage may compact through it.
    public mutating func compact(through index: LogIndex, snapshot: SnapshotMetadata) -> LogIndex {
        guard snapshot.index <= log.applied, snapshot.index >= latestSnapshot.index, pendingInstall == nil else {
            return log.compactedIndex
        }
        latestSnapshot = snapshot
        var limit = min(index, snapshot.index)
        for peer in peers where leadership != nil && isRecentlyActive(peer.id) == true {
            if case .snapshot(let pending) = peer.state, pending < limit,
                !log.exceeds(RaftLimits.maximumHeldBytes, from: pending + 1, through: limit)
            {
                limit = pending
            }
        }
        log.compact(through: limit)
        return log.compactedIndex
    }
}
