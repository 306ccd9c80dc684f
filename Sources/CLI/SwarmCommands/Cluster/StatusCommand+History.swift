import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import Primitives
import SwarmClient

extension StatusCommand {
    /// The problems, with the history since a time or an age. The manager's clock decides what an age means.
    static func list(since: String, _ engine: EngineClient) async throws -> Docker.ProblemList {
        let time = Timestamp(rfc3339: since) != nil || Int64(since) != nil ? since : "\(try age(since))ns"
        return try await engine.get(["swarm", "problems"], [("since", time)])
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
        let stories = Dictionary(grouping: events.indices) { events.story(of: $0) }
        for (index, event) in events.enumerated() {
            guard let story = stories[index] else { continue }
            let label = event.Severity == "info" ? "" : event.Severity.uppercased() + ": "
            lines.append("\(LocalTime.text(event.Since, now: now))  \(label)\(event.headline(now: now))")
            lines += event.Details.map { "  \($0)" }
            let parts = story.filter { $0 != index }.map { events[$0] }
            var told = Set(event.Details.map(\.stripped))
            for part in [event] + parts {
                // One crash may be the beginning of several problems.
                guard let last = part.Log.last, part == event || !told.contains(last.stripped),
                    quoted.insert([part.TaskID ?? part.ID] + part.Log).inserted
                else { continue }
                lines += part.Log.map { "  | \($0)" }
                told.formUnion(part.Log.map(\.stripped))
            }
            for outage in event.outages(among: parts) { lines.append("  \(outage.headline(now: now))") }
        }
        return lines + ["", "Now:"]
    }
}

extension [Docker.PastEvent] {
    /// The index of the entry that tells an event: its failed deployment, a problem that explains it, or itself.
    fileprivate func story(of index: Int) -> Int {
        if let deployment = firstIndex(where: self[index].isPart) { return deployment }
        return firstIndex(where: self[index].isSymptom).map { story(of: $0) } ?? index
    }
}

extension Docker.PastEvent {
    /// The problems of a failing service, causes before their symptoms.
    private static let kindsOfFailures = [
        "deployment-failed", "out-of-memory", "crash-loop", "job-failed", "update-failed", "task-failed",
        "replicas-missing", "route-failing", unservedKind,
    ]
    private static let unservedKind = "host-unserved"
    /// The leader may need this long to notice a problem's beginning or end.
    private static let surveyDelay = Duration.seconds(5)
    /// The problems of one failure begin within this time.
    private static let onsetSpread = Duration.seconds(30)

    private var start: Timestamp { Timestamp(rfc3339: Since) ?? .zero }
    private var end: Timestamp? { Until.flatMap { Timestamp(rfc3339: $0) } }
    private var isFailure: Bool { Severity == "failure" }

    fileprivate func headline(now: Timestamp) -> String {
        var notes: [String] = []
        if Until != Since { notes.append(Until.map { "until " + LocalTime.text($0, now: now) } ?? "not over") }
        if Relapses > 0 { notes.append("\(Relapses + 1) times") }
        return Summary + (notes.isEmpty ? "" : " (\(notes.joined(separator: ", ")))")
    }

    /// Whether the problem began during a failed deployment whose entry names its service.
    fileprivate func isPart(of deployment: Docker.PastEvent) -> Bool {
        guard Stack == deployment.Stack, deployment.Kind == HistoryEntry.deploymentKind, deployment.isFailure,
            Self.kindsOfFailures.contains(Kind), let last = deployment.end, deployment.start <= start,
            start <= last + Self.surveyDelay
        else { return false }
        return Name == Stack || deployment.Details.contains { $0.split { " ,:".contains($0) }.contains(Name[...]) }
    }

    fileprivate func isSymptom(of cause: Docker.PastEvent) -> Bool {
        guard Name == cause.Name, cause.isFailure || !isFailure, let rank = Self.kindsOfFailures.firstIndex(of: Kind),
            Self.kindsOfFailures[..<rank].contains(cause.Kind)
        else { return false }
        return start <= cause.start + Self.onsetSpread && cause.start <= start + Self.onsetSpread
    }

    /// For each service, the part that adds most to this entry: its site's outage, or else a failure that lasted longer.
    fileprivate func outages(among parts: [Docker.PastEvent]) -> [Docker.PastEvent] {
        let lasting = parts.filter { $0.isFailure && $0.outlasts(self) }
        var names: Set<String> = []
        return (parts.filter { $0.Kind == Self.unservedKind } + lasting).filter { names.insert($0.Name).inserted }
    }

    private func outlasts(_ other: Docker.PastEvent) -> Bool {
        other.end.map { last in end.map { $0 > last + Self.surveyDelay } ?? true } ?? false
    }
}
