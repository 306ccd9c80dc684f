import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct StatusCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show what is wrong in the cluster, and what to do",
        discussion: """
            Lists the problems of nodes, services, jobs, deployments, volumes and certificates. Users see those of their \
            stacks. The exit code is 0 without problems, and 2 with any.

            Advice names a risk while nothing is broken, and does not change the exit code. An administrator can \
            dismiss each item for all users. Without a terminal, only --all and --json print advice.

            EXAMPLES
              swarmctl status
              swarmctl status --since 12h
              swarmctl status --json
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print JSON") var json = false
    @Option(
        help: ArgumentHelp("First list the problems and deployments since then: 12h, 7d or RFC 3339", valueName: "time")
    )
    var since: String?
    @Flag(help: "Show all advice, also the dismissed") var all = false
    @Option(help: ArgumentHelp("Hide this advice from now on; repeatable", valueName: "id")) var dismiss: [String] = []
    @Option(help: ArgumentHelp("Show this advice again; repeatable", valueName: "id")) var undismiss: [String] = []

    /// Items of advice that are printed without `--all`.
    private static let shownAdvice = 3

    func validate() throws {
        guard json || all || since != nil, !(dismiss + undismiss).isEmpty else { return }
        throw ValidationError("--dismiss and --undismiss print no list: leave out --json, --since and --all")
    }

    func run(_ engine: EngineClient) async throws {
        for (method, ids, result) in [("POST", dismiss, "dismissed"), ("DELETE", undismiss, "shown again")] {
            for id in ids {
                try await engine.send(method, ["swarm", "dismissals"], [("id", id)])
                Console.row("The advice \(id) is \(result).")
            }
        }
        guard dismiss.isEmpty, undismiss.isEmpty else { return }
        let list = if let since { try await Self.list(since: since, engine) } else { try await engine.problems() }
        if json {
            Console.line(try DockerJSON.text(list, pretty: true))
        } else {
            if since != nil { for line in Self.lines(ofHistoryIn: list, now: LocalTime.now) { Console.row(line) } }
            for line in Self.lines(of: list, now: LocalTime.now) { Console.row(line) }
            // Scripts compare standard output, and cron mails standard error.
            let isWanted = all || Console.isTerminal
            for line in Self.lines(of: list.Advice ?? [], showsAll: all) where isWanted || Console.isErrorTerminal {
                if isWanted { Console.row(line) } else { Console.error(TerminalText.line(line)) }
            }
            let count = list.Problems.count
            Console.row(
                count == 0 ? "No problems found." : count == 1 ? "1 problem found." : "\(count) problems found.")
            if let reason = list.Incomplete { Console.row("There may be more: \(reason).") }
        }
        if !list.Problems.isEmpty { throw ExitCode(CommandFailure.Status.notReached.rawValue) }
    }

    private static func lines(of list: Docker.ProblemList, now: Timestamp) -> [String] {
        var lines: [String] = []
        for problem in list.Problems {
            let age = Humanize.ago(problem.Since, now: now).lowercased()
            lines.append(
                "\(problem.Severity.uppercased()): \(problem.Summary)" + (age.isEmpty ? "" : " (began \(age))"))
            lines += problem.Details.map { "  \($0)" }
            for consequence in problem.Consequences {
                lines.append("  - \(consequence.Summary)")
                lines += consequence.Details.filter { !problem.Details.contains($0) }.map { "    \($0)" }
            }
            lines += problem.Remedies.map { "  \($0.Purpose): \($0.Command)" }
            lines.append("")
        }
        if list.Drill == true {
            let notice = [
                "DRILL: This cluster rehearses a recovery",
                "  It makes no backups, runs no schedules, follows no git, orders no certificates and notifies nobody.",
                "  Its tasks have no way out. To end it, on each node: swarmctl leave --force", "",
            ]
            lines.insert(contentsOf: notice, at: 0)
        }
        for state in list.Maintenance ?? [] {
            lines += state.lines(age: Humanize.ago(state.Since, now: now).lowercased()) + [""]
        }
        for name in list.Stopped ?? [] {
            let start = Docker.Remedy("To start it", "swarmctl", "stack", "start", name)
            lines += ["STOPPED: Stack \(name) runs no tasks", "  \(start.Purpose): \(start.Command)", ""]
        }
        return lines
    }

    private static func lines(of advice: [Docker.ClusterAdvice], showsAll: Bool) -> [String] {
        let wanted = advice.filter { showsAll || !$0.Dismissed }
        let shown = wanted.prefix(showsAll ? wanted.count : shownAdvice)
        var lines: [String] = []
        for item in shown {
            let choice =
                item.Dismissed
                ? Docker.Remedy("To see it again", "swarmctl", "status", "--undismiss", item.ID)
                : Docker.Remedy("If it is intended", "swarmctl", "status", "--dismiss", item.ID)
            lines.append("ADVICE\(item.Dismissed ? " (dismissed)" : ""): \(item.Summary)")
            lines += item.Details.map { "  \($0)" }
            lines += (item.Remedies + [choice]).map { "  \($0.Purpose): \($0.Command)" }
            lines.append("")
        }
        let rest = wanted.count - shown.count
        return rest == 0 ? lines : lines + ["More advice (\(rest)): swarmctl status --all", ""]
    }
}
