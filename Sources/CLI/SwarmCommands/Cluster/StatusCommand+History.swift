import ClusterModel
import DockerSchema
import Primitives
import SwarmClient

extension StatusCommand {
    /// The problems, with the history since a time or an age. The manager's clock decides what an age means.
    static func list(since: String, _ engine: EngineClient) async throws -> Docker.ProblemList {
        let time = Timestamp(rfc3339: since) != nil || Int64(since) != nil ? since : "\(try age(since))ns"
        let list = try await engine.newer {
            try await engine.get(["swarm", "problems"], [("since", time)], as: Docker.ProblemList.self)
        }
        guard list.History != nil || list.Incomplete != nil else {
            throw CommandFailure("--since: this manager keeps no history: upgrade it to 0.7.0")
        }
        return list
    }

    private static func age(_ text: String) throws -> Int64 {
        let hours = text.hasSuffix("d") ? UInt16(text.dropLast()).map { "\(Int($0) * 24)h" } : nil
        guard let age = try? FlagValue.duration(hours ?? text), age >= 0 else {
            throw CommandFailure(
                "--since \(text): write an age such as 12h or 7d, or a time such as 2027-01-31T22:00:00Z",
                status: .wrongUsage)
        }
        return age
    }

    static func lines(ofHistoryIn list: Docker.ProblemList, now: Timestamp) -> [String] {
        guard let events = list.History else { return ["This manager cannot read the history.", ""] }
        var lines = events.isEmpty ? ["Nothing is recorded for that time."] : []
        var quoted: Set<[String]> = []
        let failed = events.filter { $0.Kind == HistoryEntry.deploymentKind && $0.Severity == "failure" }
        for var event in events {
            if let deployment = failed.first(where: event.isPart) {
                let told = (deployment.Details + deployment.Log).map(\.stripped)
                if event.Log.last.map({ told.contains($0.stripped) }) == true { event.Log = [] }
                let isOutage = event.Severity == "failure" && event.outlasts(deployment)
                guard isOutage || !event.Log.isEmpty else { continue }
                event.Details = []
            }
            var notes: [String] = []
            if event.Until != event.Since {
                notes.append(event.Until.map { "until " + LocalTime.text($0, now: now) } ?? "not over")
            }
            if event.Relapses > 0 { notes.append("\(event.Relapses + 1) times") }
            let label = event.Severity == "info" ? "" : event.Severity.uppercased() + ": "
            let note = notes.isEmpty ? "" : " (\(notes.joined(separator: ", ")))"
            lines.append("\(LocalTime.text(event.Since, now: now))  \(label)\(event.Summary)\(note)")
            lines += event.Details.map { "  \($0)" }
            // One crash may be the beginning of several problems.
            if !event.Log.isEmpty, quoted.insert([event.TaskID ?? event.ID] + event.Log).inserted {
                lines += event.Log.map { "  | \($0)" }
            }
        }
        if let reason = list.HistoryIncomplete { lines.append("There may be more: \(reason).") }
        return lines + ["", "Now:"]
    }
}

extension Docker.PastEvent {
    private static let kindsOfDeployments = [
        "update-failed", "task-failed", "job-failed", "crash-loop", "replicas-missing",
    ]
    /// The leader may need this long to notice a problem's beginning or end.
    private static let surveyDelay = Duration.seconds(5)

    private var start: Timestamp { Timestamp(rfc3339: Since) ?? .zero }
    private var end: Timestamp? { Until.flatMap { Timestamp(rfc3339: $0) } }

    /// Whether the problem began during a deployment whose entry names its service.
    fileprivate func isPart(of deployment: Docker.PastEvent) -> Bool {
        guard Stack == deployment.Stack, Self.kindsOfDeployments.contains(Kind), let last = deployment.end,
            deployment.start <= start, start <= last + Self.surveyDelay
        else { return false }
        return Name == Stack || deployment.Details.contains { $0.split { " ,:".contains($0) }.contains(Name[...]) }
    }

    fileprivate func outlasts(_ other: Docker.PastEvent) -> Bool {
        end.map { $0 > (other.end ?? $0) + Self.surveyDelay } ?? true
    }
}
