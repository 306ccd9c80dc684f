import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SwarmClient

/// The client's replica of the leader's execution of a plan: applies the events, and polls for the machine.
struct Execution {
    private let plan: StackPlan
    private let engine: EngineClient
    private(set) var machine: DeploymentMachine
    /// The ``Rollout`` takes these back at the end, also after a failure.
    var objects: StackObjects
    var journal: DeploymentJournal
    /// The managers' warnings, by the name of a service whose event is yet to come.
    var warnings: [String: [DaemonWarning]] = [:]
    /// The last poll of the stack; nil if something has happened since.
    private(set) var look: StackSnapshot?
    /// The last poll of the former writers, likewise.
    private var writer: OutgoingWriter??

    init(
        of steps: DeploymentPlan, _ plan: StackPlan, timeout: Duration?, _ objects: StackObjects,
        _ journal: DeploymentJournal, _ engine: EngineClient
    ) {
        (self.plan, self.engine, self.objects, self.journal) = (plan, engine, objects, journal)
        machine = DeploymentMachine(steps, stack: plan.name, timeout: timeout)
    }

    var isOver: Bool { machine.events.last?.kind.isLast == true }

    func step(_ name: String) -> PlannedService? { machine.plan.services.first { $0.name == name } }

    mutating func discardPolls() { (look, writer) = (nil, nil) }

    mutating func record(_ event: DeploymentEvent) {
        let name = event.subject
        machine.record(event)
        discardPolls()
        guard let step = step(name) else { return }
        if event.kind == .removed { objects.services.removeAll { $0.Spec.Name == name } }
        guard [.written, .kept].contains(event.kind), step.action != .remove else { return }
        if event.kind == .written, step.action != .revive { journal.scope.changed.insert(name) }
        guard let id = event.service?.description ?? objects.service(named: name)?.ID else { return }
        if event.kind == .written, step.action == .create {
            journal.created.append(StackObjects.Unused(kind: "services", id: id, name: name))
        }
        let version = Docker.ObjectVersion(Index: event.earliestVersion)
        if let spec = step.spec, event.service != nil {
            let sent = machine.isPlain(name) ? spec.withoutStaticAddresses : spec
            journal.requested[id] = RequestedSpec(Docker.ServiceSpec(sent), version: version)
        } else if let known = objects.service(named: name) {
            journal.requested[known.ID] =
                step.action == .revive ? RequestedSpec(known.Spec, version: version) : RequestedSpec(known)
        }
    }

    /// Asks the machine, and polls what it needs for its answer.
    ///
    /// - Throws: ``CommandFailure`` if another command has changed a service that was deployed before.
    mutating func directive(at now: Duration, shown: Set<TaskProblem.Origin> = []) async throws
        -> DeploymentMachine.Directive
    {
        while true {
            var seen = Observation(now: now) { _, _ in .due(isAsleep: false) }
            seen.date = LocalTime.now
            seen.shownProblems = shown
            seen.image = { [objects] in objects.service(named: $0)?.Spec.TaskTemplate?.ContainerSpec?.Image }
            if let look { seen.facts = { [requested = journal.requested] in look.facts(ofService: $0, requested) } }
            if let writer { seen.formerWriter = { writer } }
            switch machine.next(seen) {
            case .observeWriters:
                let sharers = Set(machine.plan.sharers.map(\.description))
                writer = .some(try await VolumeSuccession(plan, objects).formerWriter(engine, except: sharers))
            case .observeTasks:
                let look = try await StackSnapshot(at: plan.name, engine, rollsBack: journal.rollsBack)
                look.confirm(&journal.requested)
                self.look = look
                // A hook runs to its end.
                if machine.events.last?.kind != .hookStarted { try await absorbOtherChanges(in: look) }
            case let directive: return directive
            }
        }
    }

    private mutating func absorbOtherChanges(in look: StackSnapshot) async throws {
        guard !ReplacedSpecs(among: look.services, journal.requested).isEmpty else { return }
        let networks = try await engine.networkNames()
        try journal.scope.absorb(look.services, into: &journal.requested, networks: networks)
        if journal.scope.isReplaced, let failure = journal.scope.overtaken { throw failure }
    }
}
