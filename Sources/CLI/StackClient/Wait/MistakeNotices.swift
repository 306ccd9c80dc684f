package import ClusterModel
package import Deploying
package import DockerSchema
import Primitives
package import SwarmClient

/// The client's shell of the ``MistakeWatch``: prints each mistake with its log and remedy, as part of the progress. A quiet
/// command prints it to standard error.
package struct MistakeNotices {
    private var watch = MistakeWatch()
    private let start = ContinuousClock.now
    private var namedFindings: Set<String> = []
    private var namedKills: Set<String?> = []
    private let blamesSettings: Bool
    /// The IDs of the tasks that had not ended when the command began, or at a later look.
    var livingTasks: Set<String> = []

    package init(blamesSettings: Bool = true) { self.blamesSettings = blamesSettings }

    /// Whether a service's tasks run a known database, from more than one image.
    static func upgradesDatabase(_ tasks: [Docker.Task]) -> Bool {
        let specs = tasks.compactMap { $0.Spec.ContainerSpec }
        guard Set(specs.compactMap { $0.Image }).count > 1 else { return false }
        return specs.contains { spec in
            var container = ContainerSpec(image: spec.Image ?? "")
            (container.command, container.arguments) = (spec.Command ?? [], spec.Args ?? [])
            container.environment = spec.Env ?? []
            let targets: [String] = (spec.Mounts ?? []).compactMap { $0.Target }
            return container.runsDatabaseServer || targets.contains { container.hasDatabaseFiles(at: $0) }
        }
    }

    /// The findings about the living tasks of the newest specs, each once, and for one task of a service.
    package mutating func findings(
        _ kinds: TaskFindings = [.limits, .refusals, .lostVisitors, .lateStart], of facts: [TaskFacts],
        among tasks: [Docker.Task],
        services specs: [Docker.Service] = []
    ) -> [String] {
        func current(_ task: Docker.Task) -> TaskFindings {
            let labels = specs.first { $0.ID == task.ServiceID }?.Spec.Labels ?? [:]
            return (try? HTTPRoute.all(in: labels))?.lacksTLS == true ? kinds : kinds.subtracting(.speaksTLS)
        }
        let living = Set(facts.filter { $0.isCurrent && !$0.state.isTerminal }.map(\.id))
        var services: Set<String?> = []
        return tasks.filter { $0.Status.ContainerStatus?.Findings != nil && living.contains($0.ID) }.sortedByPlace
            .filter { services.insert($0.ServiceID).inserted }.flatMap { $0.findings(among: current($0)) }
            .filter { namedFindings.insert($0).inserted }
    }

    /// Warns of the tasks that were killed at the end of their grace period since the last look, for one of each service.
    package mutating func warnOfKills(among tasks: [Docker.Task], _ printer: ProgressPrinter, _ engine: EngineClient) {
        let killed = tasks.filter { $0.Status.cause == .graceExpired && livingTasks.contains($0.ID) }
        livingTasks = Set(tasks.filter { $0.Status.ContainerStatus?.PID ?? 0 != 0 }.map(\.ID))
        for task in killed.sortedByPlace where namedKills.insert(task.ServiceID).inserted {
            printer.end()
            engine.output.warning("the former task \(task.place) was \(TerminalText.line(task.Status.Err ?? "")).")
        }
    }

    /// - Parameter services: those that have not converged.
    package mutating func show(
        _ services: [ServiceFacts], tasks: [Docker.Task], _ printer: ProgressPrinter, _ engine: EngineClient
    ) async {
        var text: [String] = []
        for notice in watch.notices(about: services, at: .now - start, date: LocalTime.now) {
            guard let task = tasks.first(where: { $0.ID == notice.task }) else { continue }
            let serving = notice.isFormerVersionServing ? "The previous version is still serving. " : ""
            let isUpgrade = Self.upgradesDatabase(tasks.filter { $0.ServiceID == task.ServiceID })
            let remedies = task.remedies(blamesSettings: blamesSettings, upgradesDatabase: isUpgrade)
            let lines = await engine.excerpt(of: task) + remedies.filter { !namedFindings.contains($0) }
            namedFindings.formUnion(lines)
            text += [notice.problem] + lines + [serving + "Still waiting, in case it recovers."]
        }
        text += findings([.limits, .lateStart], of: services.flatMap(\.tasks), among: tasks)
        for service in watch.outages(among: services, includesSilent: !printer.isQuiet, at: .now - start) {
            // A rollback of the whole stack would also take back a database that the deployment has upgraded.
            let remedy =
                Self.upgradesDatabase(tasks.filter { $0.ServiceID == service.id })
                ? "Its new image may be converting the data, which the former one could then not read."
                : "Unless the new version is converting its data, go back now with `swarmctl service rollback \(service.name)`"
            text.append("\(service.name) is down: no task is serving. \(remedy)")
        }
        if !text.isEmpty { printer.end() }
        for line in text {
            if printer.isQuiet { engine.output.error(line) } else { engine.output.line(line) }
        }
    }
}
