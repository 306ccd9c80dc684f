import ClusterModel
package import Deploying
package import SwarmClient

/// Prints progress as one line that is rewritten on a terminal. Elsewhere each distinct line is printed once, even if a
/// service alternates between two states.
package struct ProgressPrinter {
    var isQuiet: Bool
    private let output: CommandOutput
    private var last = ""
    private var printed: Set<String> = []
    /// The problems that a notice states, or a line in a log has stated. Further lines omit them.
    private var noticedProblems: Set<TaskProblem.Origin> = []
    private(set) var loggedProblems: Set<TaskProblem.Origin> = []

    package init(isQuiet: Bool, to output: CommandOutput = .standard) {
        (self.isQuiet, self.output) = (isQuiet, output)
    }

    /// - Returns: whether the line is to be printed.
    mutating func isNew(_ line: String, onTerminal: Bool) -> Bool {
        defer { last = line }
        return onTerminal ? line != last : printed.insert(line).inserted
    }

    /// Joins the text with the first problem, or else with the activity.
    ///
    /// - Parameter width: the terminal's usable columns; nil without a terminal. The text is cut before the activity,
    ///   whose end changes.
    package static func line(_ text: String, problems: [TaskProblem], activity: TaskActivity?, width: Int?) -> String {
        if let problem = problems.first { return "\(text); \(problem)" }
        guard let activity else { return text }
        guard let width else { return "\(text); \(activity.steadyLine)" }
        let room = width - activity.line.count - "; ".count
        if text.count <= room { return "\(text); \(activity.line)" }
        return room < CommandLimits.columnCharacters ? activity.line : "\(text.prefix(room - 1))…; \(activity.line)"
    }

    /// Shows the progress of a wait that also prints ``MistakeNotices`` about these services.
    package mutating func show(
        _ text: String, problems: [TaskProblem], activity: TaskActivity?, of services: [ServiceFacts]
    ) {
        if output.isTerminal || problems.isEmpty { return show(text, problems: problems, activity: activity) }
        let noticed = MistakeNotices.tasksToName(among: services)
        // A wrong listener gets a notice, or else fails the update, whose error states it.
        for service in services {
            for task in service.tasks where noticed.contains(task.id) || task.cause?.listenerFault != nil {
                noticedProblems.insert(service.problem(of: task).origin)
            }
        }
        let omitted = loggedProblems.union(noticedProblems).union(services.flatMap(\.unansweredFailures).map(\.origin))
        let news = problems.filter { !omitted.contains($0.origin) }
        show(text, problems: news, activity: activity)
        guard let problem = news.first, !isQuiet else { return }
        loggedProblems.insert(problem.origin)
        printed.insert(text)
    }

    package mutating func show(_ text: String, problems: [TaskProblem], activity: TaskActivity? = nil) {
        let width = output.isTerminal ? (output.width ?? 80) - 1 : nil
        let line = ProgressPrinter.line(text, problems: problems, activity: activity, width: width)
        guard !isQuiet, isNew(line, onTerminal: output.isTerminal) else { return }
        if let width {
            output.status(String(line.prefix(width)))
        } else {
            output.line(line)
        }
    }

    package func end() {
        if !isQuiet, output.isTerminal { output.status("") }
    }
}
