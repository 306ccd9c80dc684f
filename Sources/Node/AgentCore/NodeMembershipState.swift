public import ClusterModel
public import NodeExchange
public import Primitives

/// A node's membership state: its role in Raft, the role that the managers want for it, and the transition that a
/// certificate response causes.
///
/// `Manager` is the running manager component; only the states in which it runs hold one.
public struct NodeMembershipState<Manager: Sendable>: Sendable {
    /// The node's role in Raft.
    public enum Part: Sendable {
        /// Not a Raft member.
        case worker
        /// No longer a member, but the log is not removed yet. The log key must not be stored unencrypted until it is.
        case retired
        /// A member whose manager has not started yet, or has stopped to be replaced.
        case waiting(raftID: UInt64)
        /// The manager is running.
        case manager(Manager, raftID: UInt64)
        /// The manager is shutting down; no other transition starts until it has.
        case ending(Ending)
        /// The disk has no room for the log. The log stays valid, and the same member resumes from it.
        case suspended(raftID: UInt64, Failure)
        /// This member's log is lost and must not be recreated here, for the given reason.
        case lost(raftID: UInt64, Failure)
        /// Terminal: only a daemon restart helps. A log that is still being written must not be touched.
        case failed(Failure, isLogWritten: Bool)
    }

    /// Why a manager is shutting down.
    public enum Ending: Sendable {
        /// Its log must never be used for this member again, and is set aside.
        case settingAside(raftID: UInt64, Failure)
        /// The disk has no room for its log.
        case suspension(raftID: UInt64, Failure)
        /// Raft removed this member, and the node is to rejoin with a new Raft id.
        case replacement(raftID: UInt64)
        /// The node is being demoted to worker.
        case retirement
    }

    /// The transition that a certificate response causes.
    public enum Step: Sendable {
        /// Only the certificate changes.
        case renew
        /// The node becomes a manager, with an empty log.
        case promote
        /// Raft removed this member: stop the manager, then rejoin with a new Raft id.
        case replace(Manager)
        /// Stop the manager and remove its log.
        case demote
    }

    /// The managers' latest verdict on this node.
    private enum Verdict {
        case known
        /// A manager leads a diverged state of this node's cluster.
        case parted(Failure)
        /// The managers reject this node.
        case refused(Failure)
    }

    public private(set) var part: Part
    private var verdict = Verdict.known
    private var wanted: WantedRole?
    /// Digest of the trust configuration that the managers want; empty means no change.
    private var wantedTrust: [UInt8] = []
    /// Number of certificate responses applied.
    public private(set) var answersTaken = 0

    /// The state of a node that has just started.
    public init(_ part: Part) {
        self.part = part
    }

    /// The running manager, if any.
    public var manager: Manager? {
        if case .manager(let manager, _) = part { manager } else { nil }
    }

    // MARK: Messages from managers

    /// - Parameter role: nil leaves the wanted role unchanged.
    public mutating func onAssignments(role: WantedRole?, trust: [UInt8]) {
        verdict = .known
        if let role { wanted = role }
        wantedTrust = trust
    }

    /// - Returns: true unless the node was already rejected.
    public mutating func onRefusal(_ failure: Failure) -> Bool {
        defer { verdict = .refused(failure) }
        return refusal == nil
    }

    /// A manager leads a diverged state of this node's cluster.
    public mutating func onParting(_ failure: Failure) {
        if refusal == nil { verdict = .parted(failure) }
    }

    /// The node was readmitted with a token.
    public mutating func onReadmission() { verdict = .known }

    private var refusal: Failure? {
        if case .refused(let failure) = verdict { failure } else { nil }
    }

    /// Whether this machine is a clone, locked out because another machine has the node's identity.
    public var isFenced: Bool { refusal?.code == .alreadyExists }

    /// The error that keeps the node from taking its wanted role; nil if there is none.
    ///
    /// - Parameter hasLeader: the local manager knows a leader, so a leader of a diverged state does not matter.
    public func hindrance(hasLeader: Bool) -> Failure? {
        switch (verdict, part) {
        case (.refused(let failure), _), (_, .lost(_, let failure)), (_, .failed(let failure, _)): failure
        case (.parted(let failure), _): hasLeader ? nil : failure
        case (.known, _): suspension
        }
    }

    // MARK: Pending actions

    /// Whether the node should be a manager but has lost its log.
    public var hasLostLog: Bool {
        if case .lost = part { true } else { false }
    }

    /// Whether the node's role differs from the wanted one, and requesting a certificate would fix that.
    ///
    /// - Parameter role: the role in the current certificate.
    public func isRoleDue(certified role: NodeRole) -> Bool {
        guard refusal == nil, let wanted else { return false }
        switch (wanted, part) {
        case (_, .ending), (_, .failed): return false
        case (.worker, .manager): return true
        case (.worker, _): return role == .manager
        // A node that Raft removed must rejoin with a new id: its old member may have voted or acknowledged entries
        // since.
        case (.manager(let other), .manager(_, let raftID)): return role != .manager || other ?? raftID != raftID
        // A member whose log is lost is never restarted.
        case (.manager(let other), .lost(let raftID, _)): return other ?? raftID != raftID
        case (.manager(let other), .suspended(let raftID, _)): return other ?? raftID != raftID
        case (.manager, .worker), (.manager, .retired), (.manager, .waiting): return true
        }
    }

    /// - Parameters:
    ///   - renewsAt: the midpoint of the certificate's lifetime.
    ///   - trust: digest of the node's current trust configuration.
    public func isCertificateDue(renewsAt: Timestamp, trust: [UInt8], now: Timestamp) -> Bool {
        guard refusal == nil else { return false }
        return renewsAt <= now || !wantedTrust.isEmpty && wantedTrust != trust
    }
}

// MARK: - Certificate responses

extension NodeMembershipState {
    /// Whether the previous manager is shutting down because of a certificate response. The next response must wait.
    public var isTaking: Bool {
        switch part {
        case .ending(.replacement), .ending(.retirement): true
        default: false
        }
    }

    /// Applies a certificate response.
    ///
    /// - Parameters:
    ///   - role: the role that the response grants.
    ///   - raftID: the Raft id that it grants; 0 for a worker.
    ///   - known: ``answersTaken`` at the time of the request.
    /// - Returns: nil if another response was applied since the request: this one may name the previous member.
    /// - Throws: ``Failure`` `unavailable` after a fatal failure or while a manager is shutting down, or the rejection
    ///   of a fenced clone. The state is then unchanged.
    public mutating func take(_ role: NodeRole, raftID: UInt64, askedAfter known: Int) throws(Failure) -> Step? {
        if case .failed = part {
            throw Failure(.unavailable, "this node is about to be started anew: try again in a moment")
        }
        try checkFence()
        if case .ending = part {
            throw Failure(.unavailable, "the manager of this node is ending: try again")
        }
        guard known == answersTaken else { return nil }
        answersTaken += 1
        switch (role, part) {
        case (.manager, .manager(let manager, let own)) where own != raftID:
            part = .ending(.replacement(raftID: own))
            return .replace(manager)
        case (.manager, .manager): return .renew
        // Only a new Raft member may start with an empty log.
        case (.manager, .lost(let own, _)) where own == raftID: return .renew
        case (.manager, .suspended(let own, _)):
            if own == raftID { return .renew }
            // The promotion removes the log, so the former member must not resume even if the promotion fails.
            part = .waiting(raftID: own)
            return .promote
        case (.manager, _): return .promote
        case (.worker, .worker), (.worker, .retired): return .renew
        case (.worker, _): return .demote
        }
    }

    /// The node may get fenced as a clone while a response is being applied.
    private func checkFence() throws(Failure) {
        if isFenced, let refusal { throw refusal }
    }

    /// The manager that a response replaces has stopped.
    ///
    /// - Throws: the rejection of a fenced clone, which must not become a new member.
    public mutating func onReplacedManagerEnded() throws(Failure) {
        guard case .ending(.replacement(let raftID)) = part else { return }
        part = .waiting(raftID: raftID)
        try checkFence()
    }

    /// The node is now a new Raft member; any lost log belonged to the previous one.
    public mutating func onMember(_ raftID: UInt64) { part = .waiting(raftID: raftID) }

    /// The waiting or suspended member's manager has started.
    public mutating func onStarted(_ manager: Manager) {
        switch part {
        case .waiting(let raftID), .suspended(let raftID, _): part = .manager(manager, raftID: raftID)
        default: break
        }
    }

    /// The node is no longer a Raft member.
    ///
    /// - Returns: the manager to stop; nil if none runs.
    public mutating func onRetirement() -> Manager? {
        let former = manager
        part = former == nil ? .retired : .ending(.retirement)
        return former
    }

    /// The manager of a demoted node has stopped.
    public mutating func onRetiredManagerEnded() {
        if case .ending(.retirement) = part { part = .retired }
    }

    /// The log of a demoted node has been removed.
    public mutating func onLogRemoved() {
        if case .retired = part { part = .worker }
    }

    /// Sets the wanted role to the granted one until the next assignments arrive, because the previous ones may have
    /// requested the change that is now done.
    public mutating func onTaken(_ role: NodeRole, raftID: UInt64) {
        wanted = role == .worker ? .worker : .manager(raftID: raftID)
    }
}

// MARK: - Managers that stop

extension NodeMembershipState {
    /// The manager's log must never be used for its member again: another machine has since voted and acknowledged as
    /// that member, or the other managers know of entries that it lacks. No response is applied until the log is set
    /// aside.
    ///
    /// - Returns: the manager to stop first; nil if none runs or it is already stopping.
    public mutating func beginSettingAside(_ loss: Failure) -> Manager? {
        guard case .manager(let manager, let raftID) = part else { return nil }
        part = .ending(.settingAside(raftID: raftID, loss))
        return manager
    }

    /// The node continues as a worker until it rejoins Raft as a new member.
    public mutating func onLogSetAside() {
        if case .ending(.settingAside(let raftID, let loss)) = part { part = .lost(raftID: raftID, loss) }
    }

    /// The reason why the manager waits for room on the disk, or nil.
    public var suspension: Failure? {
        switch part {
        case .suspended(_, let reason), .ending(.suspension(_, let reason)): reason
        default: nil
        }
    }

    /// - Returns: the manager to stop; nil if none runs.
    public mutating func beginSuspension(_ reason: Failure) -> Manager? {
        guard case .manager(let manager, let raftID) = part else { return nil }
        part = .ending(.suspension(raftID: raftID, reason))
        return manager
    }

    /// The manager no longer writes to its log, which may now be opened again.
    public mutating func onSuspended() {
        if case .ending(.suspension(let raftID, let reason)) = part { part = .suspended(raftID: raftID, reason) }
    }

    /// The suspended member's log has turned out to be missing, damaged or a clone's.
    public mutating func onSuspendedLogLost(_ loss: Failure) {
        if case .suspended(let raftID, _) = part { part = .lost(raftID: raftID, loss) }
    }

    /// Records a failure that only a daemon restart can fix. The first one is kept.
    public mutating func onFailure(_ failure: Failure, isLogWritten: Bool) {
        if case .failed = part { return }
        part = .failed(failure, isLogWritten: isLogWritten)
    }
}
