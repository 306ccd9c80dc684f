import Compose
import DockerSchema
import SourceSchema
import SwarmClient

/// The client's notes on a deployment: what is written, and where a rollback returns to.
struct DeploymentJournal {
    private let stack: String
    private let notes: DeploymentNotes
    /// Whether a failure is rolled back.
    var rollsBack: Bool
    /// The stack's revision before the first change; nil until it is saved.
    var returnPoint: UInt64? { didSet { notes.remember(returnPoint) } }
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
        scope.undoesOnlyOwn = plan.rollsBack
        scope.isOfCommit = policy.origin != .user
        returnPoint = policy.continuedRevision
    }

    /// A deployment that takes over one that was left half done also judges and undoes that one's changes.
    mutating func adopt(_ record: DeploymentView?) {
        guard scope.undoesOnlyOwn, let record, let number = record.ReturnTo else { return }
        returnPoint = number
        scope.changed.formUnion(record.Changed)
    }

    /// The leader saves the stack's revision before its first change.
    mutating func adoptReturnPoint(of record: DeploymentView?) {
        if let number = record?.ReturnTo { returnPoint = number }
    }

    /// Has the managers save the stack as a revision, before the first change to a service.
    ///
    /// - Throws: ``CommandFailure`` if they cannot.
    mutating func saveReturnPoint(_ engine: EngineClient) async throws {
        guard returnPoint == nil else { return }
        do {
            returnPoint = try await engine.rememberStack(stack)
        } catch let failure as CommandFailure where failure.httpStatus != nil {
            throw CommandFailure("nothing was deployed, because a rollback would not be possible: \(failure.message)")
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
