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
        for event in events {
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
