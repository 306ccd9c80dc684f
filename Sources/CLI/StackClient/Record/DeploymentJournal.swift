import Compose
import DockerSchema
import SourceSchema
import SwarmClient

/// The revision of a stack before a deployment's first change.
enum ReturnPoint: Hashable {
    /// Nothing has changed yet.
    case unsaved
    /// The managers refused to save a revision.
    case refused
    case revision(UInt64)

    var number: UInt64? { if case .revision(let number) = self { number } else { nil } }
}

/// The undo log of a deployment: what it has written, and where a rollback returns to.
struct DeploymentJournal {
    private let stack: String
    private let notes: DeploymentNotes
    /// Whether a failure is rolled back. Some failures waive the rollback that the files' edition asks for.
    var rollsBack: Bool
    var returnPoint = ReturnPoint.unsaved { didSet { notes.remember(returnPoint) } }
    /// Whether the return point is that of an earlier attempt, whose changes no record has.
    private(set) var isContinuation = false
    var scope = DeploymentScope()
    /// The stack's services as the review has approved them; nil if the deployment has failed earlier.
    var baseline: [Docker.Service]?
    /// The specs of the services deployed so far, by ID.
    var requested: [String: RequestedSpec] = [:]
    /// The names of the services that it has sent a spec for. A request may be carried out although it fails.
    var attempted: Set<String> = []
    var created: [StackObjects.Unused] = []

    init(_ plan: StackPlan, _ policy: DeploymentPolicy, _ notes: DeploymentNotes) {
        (stack, self.notes, rollsBack) = (plan.name, notes, plan.rollsBack)
        guard case .commit(let revision) = policy.origin else { return }
        scope.isOfCommit = true
        if let revision { (returnPoint, isContinuation) = (.revision(revision), true) }
    }

    /// - Parameter record: as of the deployment's first turn; nil if the managers keep none.
    mutating func begin(with record: DeploymentView?) {
        // Its record has the earlier attempt's changes, or else it has to undo all since that attempt's return point.
        if let number = record?.ReturnTo, returnPoint == .revision(number) { isContinuation = false }
        scope.undoesOnlyOwn = rollsBack && record != nil && !isContinuation
        adopt(record)
    }

    /// A deployment that takes over one that was left half done also judges and undoes that one's changes.
    mutating func adopt(_ record: DeploymentView?) {
        guard scope.undoesOnlyOwn, let record, let number = record.ReturnTo else { return }
        returnPoint = .revision(number)
        scope.changed.formUnion(record.Changed)
    }

    /// The leader saves the stack's revision before its first change.
    mutating func adoptReturnPoint(of record: DeploymentView?) {
        guard let number = record?.ReturnTo, !isContinuation, returnPoint != .revision(number) else { return }
        returnPoint = .revision(number)
    }

    /// Has the managers save the stack as a revision, before the first change to a service.
    ///
    /// - Throws: ``CommandFailure`` if they cannot and the deployment is to be rolled back on failure.
    mutating func saveReturnPoint(_ engine: EngineClient) async throws {
        guard returnPoint == .unsaved else { return }
        do {
            returnPoint = .revision(try await engine.rememberStack(stack))
        } catch let failure as CommandFailure where failure.httpStatus != nil {
            guard !rollsBack else {
                throw CommandFailure(
                    "nothing was deployed, because a rollback would not be possible: \(failure.message)")
            }
            returnPoint = .refused
            engine.output.warning(
                "it will not be possible to roll back stack \(stack) to its previous state: \(failure.message)"
            )
        }
    }

    /// Whether another command has changed the stack since the deployment began, so that a rollback of the whole stack
    /// would undo that too.
    func hasOtherChanges(in look: StackSnapshot) -> Bool {
        guard ReplacedSpecs(among: look.services, requested).isEmpty else { return true }
        guard let baseline else { return false }
        return look.services.contains { service in
            !service.isPreDeploy && !attempted.contains(service.Spec.Name ?? "") && !service.hasRolledBackByItself
                && baseline.first { $0.ID == service.ID }?.Spec.TaskTemplate != service.Spec.TaskTemplate
        }
    }
}
