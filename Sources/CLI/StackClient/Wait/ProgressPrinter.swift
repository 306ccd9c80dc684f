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
    /// The errors of tasks that a line or a notice states, so that further lines in a log omit them.
    private var statedErrors: Set<String> = []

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
    package static func line(_ text: String, problems: [String], activity: TaskActivity?, width: Int?) -> String {
        guard problems.isEmpty, let activity else { return ([text] + problems.prefix(1)).joined(separator: "; ") }
        guard let width else { return "\(text); \(activity.steadyLine)" }
        let room = width - activity.line.count - "; ".count
        if text.count <= room { return "\(text); \(activity.line)" }
        return room < CommandLimits.columnCharacters ? activity.line : "\(text.prefix(room - 1))…; \(activity.line)"
    }

    /// Shows the progress of a wait that also prints ``MistakeNotices`` about these services.
    package mutating func show(_ text: String, problems: [String], activity: TaskActivity?, of services: [ServiceFacts])
    {
        if output.isTerminal || problems.isEmpty { return show(text, problems: problems, activity: activity) }
        let tasks = services.flatMap(\.tasks).filter { !$0.error.isEmpty }
        let noticed = MistakeNotices.tasksToName(among: services)
        // A wrong listener gets a notice, or else fails the update, whose error states it.
        statedErrors.formUnion(tasks.filter { noticed.contains($0.id) || $0.cause?.listenerFault != nil }.map(\.error))
        let news = problems.filter { problem in !statedErrors.contains { problem.hasSuffix($0) } }
        show(text, problems: news, activity: activity)
        // The successor of a rejected task repeats its error, after the time of each next attempt.
        for task in tasks where task.state == .rejected && news.first?.hasSuffix(task.error) == true {
            statedErrors.insert(task.error)
            printed.insert(text)
        }
    }

    package mutating func show(_ text: String, problems: [String], activity: TaskActivity? = nil) {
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
