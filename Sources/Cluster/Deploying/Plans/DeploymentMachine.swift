public import ClusterModel
import Primitives

/// Executes a ``DeploymentPlan``: removes what is in the way, waits for former writers, and writes each service once its
/// dependencies are met and its hook has run. Its ``Ending`` follows the verdict on the services.
///
/// Its state is the list of events, so a leader can continue where another has stopped. The client replays the events
/// to word a wait or a failure.
public struct DeploymentMachine: Sendable {
    public enum Directive: Hashable, Sendable {
        /// The observation lacks these facts: ask again with them.
        case observeTasks, observeWriters
        case record(DeploymentEvent)
        /// The shell needs the stack's turn for the effect, and records the event only if it succeeds. It passes a
        /// refusal to ``DeploymentMachine/event(refusing:because:at:)``.
        case perform(Effect, PlannedService, then: DeploymentEvent)
        case wait(Wait)
        /// The last event is recorded.
        case over
    }

    public enum Effect: Hashable, Sendable {
        case remove
        /// Writes the present spec again, which wakes the service.
        case wake
        /// Creates the job, unless the service would be refused. The shell puts the job's ID into the event.
        case startHook
        case removeHook
        case write
    }

    public enum Wait: Hashable, Sendable {
        case writer(OutgoingWriter)
        /// The name of the job.
        case hook(String)
        /// A line of progress for each waiting service. Other deployments may write during a long wait.
        case dependencies([String], releasesTurn: Bool)
    }

    /// What the events say of one service.
    struct Progress: Sendable {
        var isSettled = false
        var isWritten = false
        /// Its dependencies no longer matter.
        var hasBegun = false
        var awaitsSince: Duration?
        var givenUp: Set<String> = []
        var addressRefusal: String?
        var isWoken = false
        var hook: (job: ServiceID?, since: Duration)?
        var hasHookEnded = false
    }

    public let plan: DeploymentPlan
    public private(set) var events: [DeploymentEvent] = []
    let stack: String
    let timeout: Duration?
    let positions: [String: Int]
    private let precedence: HookPrecedence
    private(set) var progress: [Progress]
    private var writersSince: Duration?
    private var haveWritersStopped: Bool
    /// Where the present pass through the services goes on.
    private var cursor = 0

    /// - Parameter timeout: for each wait; nil for no limit.
    public init(_ plan: DeploymentPlan, stack: String, timeout: Duration?, events: [DeploymentEvent] = []) {
        (self.plan, self.stack, self.timeout) = (plan, stack, timeout)
        positions = Dictionary(plan.services.enumerated().map { ($1.name, $0) }) { first, _ in first }
        precedence = HookPrecedence(plan, positions: positions)
        progress = Array(repeating: Progress(), count: plan.services.count)
        haveWritersStopped = plan.gainedVolumes.isEmpty
        for event in events { record(event) }
    }

    public mutating func record(_ event: DeploymentEvent) {
        invariant(events.last?.kind.isLast != true, "\(event.kind) follows the last event of a plan")
        events.append(event)
        if event.kind == .awaitsWriters { writersSince = event.time }
        if event.kind == .writersStopped { haveWritersStopped = true }
        guard let index = positions[event.subject] else { return }
        var own = progress[index]
        switch event.kind {
        case .kept, .written, .removed: (own.isSettled, own.isWritten) = (true, event.kind == .written)
        case .awaitsDependencies: own.awaitsSince = event.time
        case .gaveUp: own.givenUp.insert(event.detail)
        case .addressesRefused: (own.addressRefusal, own.hasBegun) = (event.detail, true)
        case .woken: (own.isWoken, own.hasBegun) = (true, true)
        case .hookStarted:
            invariant(own.hook == nil, "the hook of \(event.subject) is started twice")
            (own.hook, own.hasBegun) = ((event.service, event.time), true)
        case .hookEnded: own.hasHookEnded = true
        case .remembered: own.hasBegun = true
        case .awaitsWriters, .writersStopped, .finished, .failed, .hookFailed, .dependencyFailed: break
        }
        progress[index] = own
        cursor = index
    }

    public func next(_ seen: Observation) -> Directive {
        if events.last?.kind.isLast == true { return .over }
        let all = plan.services.indices
        if let index = all.first(where: { plan.services[$0].action == .remove && !progress[$0].isSettled }) {
            return removal(plan.services[index], seen)
        }
        guard haveWritersStopped else { return awaitWriters(seen) }
        // A service that has begun is finished first, so at most one hook runs.
        if all.contains(cursor), progress[cursor].hasBegun, !progress[cursor].isSettled, !awaitsOtherHook(cursor, seen)
        {
            return step(cursor, seen)
        }
        var waits: [(index: Int, text: String)] = []
        // The pass goes on with the services that it has not reached, and the next one begins at the top.
        let rest = all.dropFirst(cursor).lazy.filter { progress[$0].awaitsSince == nil }
        for index in [AnySequence(rest), AnySequence(all)].joined() where !progress[index].isSettled {
            if awaitsOtherHook(index, seen) { continue }
            if progress[index].hasHookEnded { return step(index, seen) }
            switch readiness(of: index, seen) {
            case .ready: return step(index, seen)
            case .decided(let directive): return directive
            case .waiting(let text): waits.append((index, text))
            case .blocked: break
            }
        }
        if let since = waits.compactMap({ progress[$0.index].awaitsSince }).min() {
            let isLong = seen.time(since: since) >= WaitLimits.turnRetention
            return .wait(.dependencies(waits.map(\.text), releasesTurn: isLong))
        }
        return .record(lastEvent(at: seen.now))
    }

    /// Only the write waits: the service's own hook runs at its usual time.
    private func awaitsOtherHook(_ index: Int, _ seen: Observation) -> Bool {
        guard plan.services[index].hook == nil || progress[index].hasHookEnded, !isMutant("WORKER_BEFORE_HOOK") else {
            return false
        }
        return precedence.owners(before: index, image: seen.image).contains {
            !progress[$0].hasHookEnded && !progress[$0].isSettled
        }
    }

    /// The event for an effect that the managers have refused.
    public func event(refusing name: String, because reason: String, at now: Duration) -> DeploymentEvent {
        guard let index = positions[name], !plan.services[index].addressPlaces.isEmpty,
            progress[index].addressRefusal == nil
        else {
            // If the addresses were not the cause, the first refusal says what is.
            let reason = positions[name].flatMap { progress[$0].addressRefusal } ?? reason
            let message = reason.contains(name) ? reason : "service \(name): \(reason)"
            return DeploymentEvent(.failed, name, at: now, .refused, message)
        }
        var event = DeploymentEvent(.addressesRefused, name, at: now)
        event.detail = reason
        return event
    }

    /// Whether the service goes without its static addresses.
    public func isPlain(_ name: String) -> Bool { positions[name].flatMap { progress[$0].addressRefusal } != nil }

    // MARK: Before and after the services

    private func removal(_ service: PlannedService, _ seen: Observation) -> Directive {
        guard case .due = seen.standing(service, false) else {
            return .record(DeploymentEvent(.kept, service.name, at: seen.now))
        }
        var event = DeploymentEvent(.removed, service.name, at: seen.now)
        event.lines = ["Removing service \(service.name)"]
        return .perform(.remove, service, then: event)
    }

    private func awaitWriters(_ seen: Observation) -> Directive {
        guard let formerWriter = seen.formerWriter else { return .observeWriters }
        let found = formerWriter()
        guard let writer = found, !writer.isNodeDown else {
            var event = DeploymentEvent(.writersStopped, at: seen.now)
            event.warnings = found.map { [$0.warning] } ?? []
            return .record(event)
        }
        guard let writersSince else { return .record(DeploymentEvent(.awaitsWriters, at: seen.now)) }
        guard let timeout, seen.time(since: writersSince) >= timeout else { return .wait(.writer(writer)) }
        return .record(DeploymentEvent(.failed, "", at: seen.now, .timedOut, writer.failure(after: timeout)))
    }

    private func lastEvent(at now: Duration) -> DeploymentEvent {
        let left = plan.services.indices.filter { !progress[$0].isSettled }.map { plan.services[$0].name }
        guard left.isEmpty else {
            let message = "the dependencies of these services form a cycle: \(left.joined(separator: ", "))"
            return DeploymentEvent(.failed, "", at: now, .refused, message)
        }
        var event = DeploymentEvent(.finished, at: now)
        guard plan.skipsConditions else { return event }
        let written = events.filter { $0.kind == .written }.compactMap { positions[$0.subject] }.map {
            plan.services[$0]
        }
        let skipped = written.filter(\.action.isChange).flatMap { service in
            service.dependencies.filter { !awaitedDependencies(of: service).contains($0) }
                .map { "\(service.name) for \($0.service) \($0.condition.infinitive)" }
        }
        if !skipped.isEmpty { event.lines = ["Not waiting because of --detach: \(skipped.joined(separator: "; "))"] }
        return event
    }
}
