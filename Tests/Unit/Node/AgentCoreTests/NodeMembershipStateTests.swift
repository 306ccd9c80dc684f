import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

extension NodeMembershipState {
    /// Returns the step that a manager's answer leads to, as text.
    fileprivate mutating func step(
        _ role: NodeRole, raftID: UInt64, askedAfter known: Int
    ) throws(Failure) -> String {
        let step = try take(role, raftID: raftID, askedAfter: known)
        return step.map { "\($0)" } ?? "nothing"
    }
}

@Suite struct NodeMembershipStateTests {
    /// A name stands in for the manager.
    private typealias Standing = NodeMembershipState<String>

    private let manager = Standing.Part.manager("first", raftID: 7)
    private let lost = Standing.Part.lost(raftID: 7, Failure(.dataLoss, "the log is gone"))
    private let loss = Failure(.dataLoss, "the log counts no more")
    private let removed = Failure(.notFound, "no such node")
    private let fence = Failure(.alreadyExists, "another machine is this node")
    private let hang = Failure(.deadlineExceeded, "the disk hangs")

    private func told(_ role: WantedRole?, _ part: Standing.Part) -> Standing {
        var standing = Standing(part)
        standing.onAssignments(role: role, trust: [])
        return standing
    }

    // MARK: A full disk

    private let full = Failure(.resourceExhausted, "the disk is full")

    @Test func aSuspendedManagerKeepsItsLogThroughARenewalAndResumesAsTheSameMember() throws {
        var standing = told(.manager(raftID: 7), manager)
        let stopping = standing.beginSuspension(full)
        #expect(stopping == "first")
        standing.onStarted("while the first still writes")
        #expect(standing.manager == nil)
        standing.onSuspended()
        #expect(standing.hindrance(hasLeader: false)?.message == full.message)
        #expect(!standing.isRoleDue(certified: .manager) && !standing.hasLostLog)
        let step = try standing.step(.manager, raftID: 7, askedAfter: 0)
        #expect(step == "renew")
        standing.onStarted("second")
        #expect(standing.manager == "second" && standing.suspension == nil)
        #expect(!standing.isRoleDue(certified: .manager))
    }

    @Test func aSuspendedMemberThatIsReplacedOrLosesItsLogNeverResumes() throws {
        var replaced = told(.manager(raftID: 8), .suspended(raftID: 7, full))
        #expect(replaced.isRoleDue(certified: .manager))
        let step = try replaced.step(.manager, raftID: 8, askedAfter: 0)
        #expect(step == "promote" && replaced.suspension == nil)
        var deleted = Standing(.suspended(raftID: 7, full))
        deleted.onSuspendedLogLost(loss)
        deleted.onStarted("second")
        #expect(deleted.hasLostLog)
    }

    // MARK: Pending role changes

    @Test func aRoleChangeIsDueWhenTheAssignedRoleDiffers() {
        #expect(!Standing(.worker).isRoleDue(certified: .worker))
        #expect(!told(.worker, .worker).isRoleDue(certified: .worker))
        #expect(told(.worker, manager).isRoleDue(certified: .manager))
        #expect(told(.manager(raftID: 0), .worker).isRoleDue(certified: .worker))
        #expect(told(.manager(raftID: nil), .worker).isRoleDue(certified: .worker))
        #expect(told(.manager(raftID: nil), .retired).isRoleDue(certified: .worker))
        #expect(!told(.manager(raftID: nil), manager).isRoleDue(certified: .manager))
        #expect(!told(.manager(raftID: 7), manager).isRoleDue(certified: .manager))
    }

    /// Caused by a crash or a full disk between storing the certificate and starting or stopping the manager.
    @Test func aRoleChangeIsDueWhenCertificateAndManagerStateDisagree() {
        #expect(told(.manager(raftID: 7), .waiting(raftID: 7)).isRoleDue(certified: .manager))
        #expect(told(.manager(raftID: 7), manager).isRoleDue(certified: .worker))
        #expect(told(.worker, manager).isRoleDue(certified: .worker))
        #expect(told(.worker, .worker).isRoleDue(certified: .manager))
    }

    @Test func r22ARoleChangeIsDueWhenAManagerIsAssignedAnotherRaftID() {
        #expect(told(.manager(raftID: 0), manager).isRoleDue(certified: .manager))
        #expect(told(.manager(raftID: 8), manager).isRoleDue(certified: .manager))
    }

    @Test func anAssignmentWithoutARoleLeavesTheLastOne() {
        var standing = told(.worker, manager)
        standing.onAssignments(role: nil, trust: [])
        #expect(standing.isRoleDue(certified: .manager))
    }

    @Test func renewalIsDueAtTheRenewalTimeOrWhenTheTrustDigestChanges() {
        let (before, half) = (Timestamp(nanoseconds: 9), Timestamp(nanoseconds: 10))
        var standing = told(.worker, .worker)
        #expect(!standing.isCertificateDue(renewsAt: half, trust: [1], now: before))
        #expect(standing.isCertificateDue(renewsAt: half, trust: [1], now: half))
        standing.onAssignments(role: nil, trust: [2])
        #expect(standing.isCertificateDue(renewsAt: half, trust: [1], now: before))
        #expect(!standing.isCertificateDue(renewsAt: half, trust: [2], now: before))
    }

    @Test func aRejectedNodeRequestsNoRoleOrCertificateUntilItGetsAssignments() {
        var standing = told(.worker, manager)
        let isNews = standing.onRefusal(removed)
        let isNewsAgain = standing.onRefusal(removed)
        #expect(isNews && !isNewsAgain)
        #expect(standing.hindrance(hasLeader: true)?.code == removed.code)
        #expect(!standing.isRoleDue(certified: .manager))
        #expect(!standing.isCertificateDue(renewsAt: .zero, trust: [], now: Timestamp(nanoseconds: 1)))
        #expect(standing.manager == "first")
        standing.onAssignments(role: nil, trust: [])
        #expect(standing.hindrance(hasLeader: true) == nil)
        #expect(standing.isRoleDue(certified: .manager))
    }

    @Test func aDivergedClusterStateIsAnErrorOnlyWithoutALeader() {
        var standing = told(.worker, manager)
        standing.onParting(Failure(.failedPrecondition, "another state"))
        #expect(standing.hindrance(hasLeader: false)?.code == .failedPrecondition)
        #expect(standing.hindrance(hasLeader: true) == nil)
        #expect(standing.isRoleDue(certified: .manager))
        _ = standing.onRefusal(removed)
        standing.onParting(Failure(.failedPrecondition, "another state"))
        #expect(standing.hindrance(hasLeader: true)?.code == removed.code)
        standing.onReadmission()
        #expect(standing.hindrance(hasLeader: false) == nil)
    }

    // MARK: Answers

    private func step(_ role: NodeRole, _ raftID: UInt64, of part: Standing.Part) throws -> String {
        var standing = Standing(part)
        return try standing.step(role, raftID: raftID, askedAfter: 0)
    }

    @Test func anAnswerLeadsToRenewalPromotionReplacementOrDemotion() throws {
        #expect(try step(.worker, 0, of: .worker) == "renew")
        #expect(try step(.worker, 0, of: .retired) == "renew")
        #expect(try step(.manager, 7, of: manager) == "renew")
        #expect(try step(.manager, 7, of: .worker) == "promote")
        #expect(try step(.manager, 7, of: .waiting(raftID: 7)) == "promote")
        #expect(try step(.manager, 8, of: manager) == "replace(\"first\")")
        #expect(try step(.worker, 0, of: manager) == "demote")
        #expect(try step(.worker, 0, of: .waiting(raftID: 7)) == "demote")
    }

    @Test func aWorkerBecomesAManager() throws {
        var standing = told(.manager(raftID: 0), .worker)
        _ = try standing.take(.manager, raftID: 7, askedAfter: 0)
        standing.onMember(7)
        // The role change stays due until the manager has started, because the start may fail.
        #expect(standing.manager == nil && standing.isRoleDue(certified: .manager))
        standing.onStarted("first")
        standing.onTaken(.manager, raftID: 7)
        #expect(standing.manager == "first" && !standing.isRoleDue(certified: .manager))
    }

    @Test func aManagerBecomesAWorkerOnceItsLogIsGone() throws {
        var standing = told(.worker, manager)
        _ = try standing.take(.worker, raftID: 0, askedAfter: 0)
        // Persisting the change may fail; the manager then keeps running.
        #expect(standing.manager == "first" && !standing.isTaking)
        let ending = standing.onRetirement()
        #expect(ending == "first" && standing.manager == nil && standing.isTaking)
        standing.onLogRemoved()
        #expect(standing.isTaking)
        standing.onRetiredManagerEnded()
        standing.onTaken(.worker, raftID: 0)
        #expect("\(standing.part)" == "retired")
        standing.onLogRemoved()
        #expect("\(standing.part)" == "worker")
        #expect(!standing.isRoleDue(certified: .worker))
    }

    /// Two managers with the same Raft ID could vote twice.
    @Test func aStaleAnswerIsIgnored() throws {
        var standing = Standing(.worker)
        let asked = standing.answersTaken
        _ = try standing.take(.manager, raftID: 7, askedAfter: asked)
        standing.onMember(7)
        standing.onStarted("first")
        #expect(try standing.step(.manager, raftID: 8, askedAfter: asked) == "nothing")
        #expect(standing.manager == "first" && !standing.isTaking)
        #expect(try standing.step(.worker, raftID: 0, askedAfter: standing.answersTaken) == "demote")
    }

    @Test func answersAreRejectedWhileAReplacedManagerStops() throws {
        var standing = told(.manager(raftID: 8), manager)
        _ = try standing.take(.manager, raftID: 8, askedAfter: 0)
        #expect(standing.isTaking && standing.manager == nil && !standing.isRoleDue(certified: .manager))
        let second = #expect(throws: Failure.self) { try standing.take(.manager, raftID: 8, askedAfter: 1) }
        #expect(second?.code == .unavailable)
        try standing.onReplacedManagerEnded()
        #expect(!standing.isTaking)
        standing.onMember(8)
        standing.onStarted("second")
        #expect(standing.manager == "second")
    }

    @Test func anAppliedAnswerSupersedesAnEarlierRoleAssignment() throws {
        var standing = told(.manager(raftID: 0), .worker)
        _ = try standing.take(.manager, raftID: 9, askedAfter: 0)
        standing.onMember(9)
        standing.onStarted("first")
        #expect(standing.isRoleDue(certified: .manager))
        standing.onTaken(.manager, raftID: 9)
        #expect(!standing.isRoleDue(certified: .manager))
    }

    // MARK: Lost logs

    @Test func aManagerThatLostItsLogDoesNotReuseItsRaftID() throws {
        var standing = told(.manager(raftID: 7), lost)
        #expect(standing.hasLostLog)
        #expect(standing.hindrance(hasLeader: true)?.code == .dataLoss)
        #expect(!standing.isRoleDue(certified: .manager))
        #expect(!told(.manager(raftID: nil), lost).isRoleDue(certified: .manager))
        #expect(try standing.step(.manager, raftID: 7, askedAfter: 0) == "renew")
        #expect(try standing.step(.manager, raftID: 8, askedAfter: 1) == "promote")
        standing.onMember(8)
        #expect(!standing.hasLostLog && standing.hindrance(hasLeader: true) == nil)
    }

    @Test func r26eAManagerThatLostItsLogCanBeDemotedOrGetANewRaftID() throws {
        var standing = told(.worker, lost)
        #expect(standing.isRoleDue(certified: .manager))
        #expect(try standing.step(.worker, raftID: 0, askedAfter: 0) == "demote")
        let ending = standing.onRetirement()
        #expect(ending == nil)
        standing.onTaken(.worker, raftID: 0)
        #expect(standing.hindrance(hasLeader: true) == nil && !standing.isTaking)
        #expect(told(.manager(raftID: 0), lost).isRoleDue(certified: .manager))
        #expect(told(.manager(raftID: 8), lost).isRoleDue(certified: .manager))
    }

    // MARK: Managers that stop

    @Test func r28bAFencedCloneStopsItsManagerOnceAndRejectsAnswers() throws {
        var standing = told(.manager(raftID: 7), manager)
        let asked = standing.answersTaken
        _ = standing.onRefusal(fence)
        let (ending, again) = (standing.beginSettingAside(loss), standing.beginSettingAside(loss))
        #expect(ending == "first" && again == nil)
        // No role change is due while the manager stops, whatever the assignments say.
        standing.onAssignments(role: .manager(raftID: 7), trust: [])
        #expect(!standing.isRoleDue(certified: .manager))
        let early = #expect(throws: Failure.self) { try standing.take(.manager, raftID: 8, askedAfter: asked) }
        #expect(early?.code == .unavailable)
        _ = standing.onRefusal(fence)
        let refusal = #expect(throws: Failure.self) { try standing.take(.manager, raftID: 8, askedAfter: asked) }
        #expect(refusal?.code == fence.code)
        #expect(standing.answersTaken == asked)

        standing.onLogSetAside()
        standing.onReadmission()
        #expect(standing.hindrance(hasLeader: true)?.message == loss.message)
        #expect(try standing.step(.manager, raftID: 7, askedAfter: asked) == "renew")
    }

    /// The rejection arrives while the manager that an answer has replaced is still stopping.
    @Test func r28bAFencedCloneStartsNoReplacementManager() throws {
        var standing = told(.manager(raftID: 8), manager)
        _ = try standing.take(.manager, raftID: 8, askedAfter: 0)
        _ = standing.onRefusal(fence)
        let ending = standing.beginSettingAside(loss)
        #expect(ending == nil)
        let refusal = #expect(throws: Failure.self) { try standing.onReplacedManagerEnded() }
        #expect(refusal?.code == fence.code)
        #expect(standing.manager == nil && !standing.isTaking)
    }

    @Test func aFencedWorkerHasNoManagerToStop() {
        var standing = told(.worker, .worker)
        _ = standing.onRefusal(fence)
        let ending = standing.beginSettingAside(loss)
        #expect(ending == nil)
        #expect(standing.isFenced)
    }

    /// The hung manager may write to its log at any time, so no other manager is started.
    @Test func aManagerThatHangsWhileStoppingRequiresADaemonRestart() throws {
        var standing = told(.worker, manager)
        _ = try standing.take(.worker, raftID: 0, askedAfter: 0)
        _ = standing.onRetirement()
        standing.onFailure(hang, isLogWritten: true)
        standing.onFailure(loss, isLogWritten: false)
        standing.onRetiredManagerEnded()
        standing.onLogRemoved()
        guard case .failed(let failure, isLogWritten: true) = standing.part else {
            Issue.record("it is \(standing.part)")
            return
        }
        #expect(failure.code == hang.code)
        #expect(!standing.isTaking && !standing.isRoleDue(certified: .manager))
        let late = #expect(throws: Failure.self) { try standing.take(.worker, raftID: 0, askedAfter: 1) }
        #expect(late?.message.contains("started anew") == true)
    }
}
