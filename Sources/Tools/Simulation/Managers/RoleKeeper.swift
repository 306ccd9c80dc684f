import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import ManagerCore
import Orchestration

/// Reconciles the Raft membership with the nodes' specs while its manager leads, like `Manager.keepRoles`. It uses the
/// production `RolePlan`.
final class RoleKeeper {
    private static let tick: Microseconds = 100_000

    private unowned let world: Simulation
    private let process: ManagerProcess
    let term: Term
    private var isOver = false
    private var pace = RolePace()
    /// Set while a manager that lost its log gets a new raft id, since the plan would re-add the lost one.
    var isPaused = false
    /// Whether a step is in flight.
    private var isWaiting = false
    /// Whether a change that removes managers is in flight. The next one is validated against its result.
    private var isChangingRoles = false

    init(_ process: ManagerProcess, term: Term, in world: Simulation) {
        self.process = process
        self.term = term
        self.world = world
    }

    func start() {
        if isOver { return }
        if process.pausedUntil <= world.now, !isWaiting {
            let plan = process.rolePlan()
            if let step = pace.next(of: isPaused ? nil : plan) { perform(step, of: plan) }
        }
        world.scheduler.after(Self.tick) { [self] in start() }
    }

    func end() { isOver = true }

    private func perform(_ step: RolePlan.Step, of plan: RolePlan) {
        switch step {
        case .handOver(let successor):
            world.trace("manager \(process.id) is to be a worker: \(successor) is to lead")
            world.coverage.note(.leaderGaveWay)
            process.push(.transferLeadership(to: successor))
        case .change(let changes):
            isWaiting = true
            process.push(.changeMembership(changes, from: plan.membership) { [self] in isWaiting = false })
        case .retire(let id):
            guard let retirement = process.tables.roster.retirement(of: id) else { return }
            isWaiting = true
            let transaction = Transaction([retirement], time: world.wallClock(of: process.id))
            process.propose(transaction) { [self] outcome in
                isWaiting = false
                if case .success = outcome { world.coverage.note(.nodeRetired) }
            }
        }
    }

    /// Validates an operator's transaction and proposes it.
    ///
    /// - Parameter completion: called when the proposal has an outcome.
    /// - Returns: whether it was refused because the remaining managers would lose their quorum.
    func propose(_ transaction: Transaction, _ completion: @escaping () -> Void) -> Bool {
        let concernsRoles = RolePlan.concerns(transaction, process.tables.roster)
        if concernsRoles {
            if isChangingRoles { return false }
            if process.rolePlan(\.answering).refusal(of: transaction) != nil {
                world.coverage.note(.demotionRefused)
                return true
            }
            isChangingRoles = true
        }
        process.propose(transaction) { [self] _ in
            if concernsRoles { isChangingRoles = false }
            completion()
        }
        return false
    }
}
