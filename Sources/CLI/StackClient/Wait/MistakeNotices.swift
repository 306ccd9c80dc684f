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
    private var namedProblems: Set<TaskProblem.Origin> = []
    private var namedKills: Set<String?> = []
    /// The ``pattern(of:)`` of each line of logs and remedies that the reader of the command's error has seen.
    private var shownLines: Set<String> = []
    private let blamesSettings, repeatsLines: Bool
    /// The IDs of the tasks that had not ended when the command began, or at a later look.
    var livingTasks: Set<String> = []

    /// - Parameter repeatsLines: whether the error is read without the progress, as that of a commit is.
    package init(blamesSettings: Bool = true, repeatsLines: Bool = false) {
        (self.blamesSettings, self.repeatsLines) = (blamesSettings, repeatsLines)
    }

    /// A program that fails again writes the same lines, with other times and process IDs.
    private static func pattern(of line: String) -> String { line.filter { !$0.isNumber } }
    private func hasShown(_ log: [String]) -> Bool { shownLines.isSuperset(of: log.map(Self.pattern)) }

    /// Appends the logs of the tasks that caused a failure, because the exit code alone rarely explains it.
    package func explained(_ failure: CommandFailure, by culprits: [Culprit], _ engine: EngineClient) async
        -> CommandFailure
    {
        var (failure, offered) = (failure, Set<String>())
        for culprit in Culprit.shown(of: culprits) {
            let log = await engine.excerpt(of: culprit.task)
            let remedies = culprit.task.remedies(
                blamesSettings: blamesSettings, upgradesDatabase: culprit.upgradesDatabase)
            // Without its own lines, a remedy would seem to be about those of another task.
            let subject = culprits.count > 1 && hasShown(log) ? "\(culprit.task.place): " : ""
            for (part, start) in [(log, ""), (remedies.filter { offered.insert($0).inserted }, subject)] {
                let text = part.map { "\n" + start + $0 }.joined()
                if hasShown(part) { failure.shownText += text } else { failure.message += text }
            }
        }
        return failure
    }

    /// The problems that stand above the command's error, on the same screen or in the same log.
    package func seenProblems(_ printer: ProgressPrinter, _ engine: EngineClient) -> Set<TaskProblem.Origin> {
        repeatsLines || !engine.output.isMerged ? [] : namedProblems.union(printer.loggedProblems)
    }

    /// The IDs of the tasks that get a notice if their mistakes last.
    static func tasksToName(among services: [ServiceFacts]) -> [String] {
        var watch = MistakeWatch()
        let times: [Duration] = [.zero, .seconds(Int32.max)]
        return times.flatMap { watch.notices(about: services, at: $0, date: LocalTime.now) }.map(\.task)
    }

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
        let isSeen = !repeatsLines && (printer.isQuiet || engine.output.isMerged)
        for notice in watch.notices(about: services, at: .now - start, date: LocalTime.now) {
            guard let task = tasks.first(where: { $0.ID == notice.task }) else { continue }
            let serving = notice.isFormerVersionServing ? "The previous version is still serving. " : ""
            let isUpgrade = Self.upgradesDatabase(tasks.filter { $0.ServiceID == task.ServiceID })
            let remedies = task.remedies(blamesSettings: blamesSettings, upgradesDatabase: isUpgrade)
            let log = await engine.excerpt(of: task)
            let lines = (hasShown(log) ? [] : log) + remedies.filter { !namedFindings.contains($0) }
            if isSeen { shownLines.formUnion(lines.map(Self.pattern)) }
            namedProblems.insert(notice.problem.origin)
            namedFindings.formUnion(lines)
            text += [notice.problem.description] + lines
            let outlook = serving + "Still waiting, in case it recovers."
            if namedFindings.insert(outlook).inserted { text.append(outlook) }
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

extension CommandFailure {
    /// Keeps the problems that the message omits for a reader who has not seen the progress.
    mutating func note(_ problems: [TaskProblem], shown: Set<TaskProblem.Origin>) {
        shownCauses = problems.filter { shown.contains($0.origin) }.grouped.map { "; " + $0 }.joined()
    }
}
