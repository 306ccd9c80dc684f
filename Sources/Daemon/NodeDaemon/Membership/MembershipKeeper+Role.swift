import AgentCore
import ClusterWire
import ClusterMessages
import ClusterModel
import ClusterState
import LinuxSystem
import Logging
import ManagerNode
import Primitives
import WorkerNode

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
        // The certificate was issued while a clock was ahead. Managers reject sessions with it, but accept a renewal
        // request.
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
            case .retired, .waiting, .ending, .lost, .failed: break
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
            // The node stays a manager on disk: a log that was set aside may be the last copy of some data, and is
            // removed on a worker.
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
