public import ClusterModel
import Primitives

/// A dependency's task that has started, and accepts no connections although its image or file exposes a port.
/// Any open port ends the wait, because a program's settings may choose another one.
///
/// Nodes count only ports that clients reach, so the temporary server with which a database sets up its data is none.
/// That server may pass the health check, which therefore counts only with some open port.
struct AwaitedListener {
    /// `3306 or 33060`
    let ports: String
    let isOverdue: Bool

    var denial: String { "runs, but accepts no connections at port \(ports)" }

    /// - Parameters:
    ///   - waited: how long the dependent has waited. A task that was overdue before then is not awaited.
    ///   - date: the wall clock's time.
    init?(of service: ServiceFacts, waited: Duration, date: Timestamp) {
        for task in service.tasks where task.isCurrent && task.isWanted && !task.state.isTerminal {
            var exposed = service.exposedPorts
            if task.knownCause == .portUnopened { exposed.formUnion(ExposedPorts.ports(in: task.cause?.subject)) }
            guard let open = task.listeningPorts else { continue }
            // Nodes refuse the connections to a task until it has passed its checks.
            let hasPassed =
                task.health == .healthy || task.isReady == true || service.tasks.contains(where: \.isRunningAndReady)
            if !open.isEmpty, exposed.isDisjoint(with: open) { exposed = Set(open) }
            guard !exposed.isEmpty, open.isEmpty || !hasPassed, let start = task.since else { continue }
            // An import that is still under way is worth another wait.
            let age: Duration = service.isDatabase && task.isHeldForImport ? min(date - start, waited) : date - start
            guard age < WaitLimits.listenTimeout + waited else { continue }
            // A worker may share the image of a server. Its former versions have then run without these ports.
            let former = service.tasks.filter { !$0.isCurrent && $0.state >= .running && $0.state != .rejected }
            let hasListened = former.contains { !exposed.isDisjoint(with: $0.listeningPorts ?? []) }
            guard former.isEmpty || hasListened || former.contains(where: { $0.state == .failed }) else { continue }
            ports = exposed.sorted().map(\.description).joined(separator: " or ")
            isOverdue = max(age, waited - WaitLimits.startTimeout) >= WaitLimits.listenTimeout
            return
        }
        return nil
    }
}

extension ServiceSpec {
    /// Whether a deployment starts the service, it is complete once it exits with 0, and no port declares a server.
    public var isSetUp: Bool {
        if mode.isJob { return schedule == nil }
        return task.restart.condition != .any && ports.isEmpty && httpRoutes.isEmpty
    }
}
