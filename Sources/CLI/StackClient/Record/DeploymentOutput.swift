import AsyncHTTPClient
import ByteStreams
import ClusterModel
import Deploying
import DockerSchema
import NIOCore
package import SourceSchema
package import SwarmClient

extension EngineClient {
    /// Newest first.
    package func deployments(ofStack name: String, id: String? = nil) async throws -> [DeploymentView] {
        try await get(["stacks", name, "deployments"], id.map { [("id", $0)] } ?? [])
    }

    /// The last output of the services that a failed deployment's error names, also of removed ones. Empty if its client
    /// has recorded the failure, which then has that output. The leader's errors quote no program.
    package func lastOutput(of deployment: DeploymentView) async throws -> [String] {
        guard let error = deployment.Message, let end = deployment.EndedAt, deployment.client != .attached,
            deployment.cause == .tasksFailed || deployment.cause == .timedOut
        else { return [] }
        let filters = try EngineClient.filters([EngineClient.stackFilter(deployment.Stack)])
        let tasks = try await get(["tasks"], filters, as: [Docker.Task].self)
        let names: [String: String] = Dictionary(tasks.map { ($0.ID, $0.place) }) { first, _ in first }
        let query: [(String, String)] = [
            ("stack", deployment.Stack), ("kept", "tasks"), ("since", deployment.CreatedAt), ("until", end),
            ("stdout", "1"), ("stderr", "1"), ("details", "1"), ("tail", String(CommandLimits.searchedFailureLines)),
        ]
        let response = try await answer("GET", ["swarm", "logs"], query, within: CommandLimits.nodeAnswerSeconds)
        var (frames, splitter) = (LogDemultiplexer(isRaw: false), LogLineSplitter())
        let named: Set<String> = Self.subjects(of: error)
        var logs: [String: [String]] = [:]
        for try await piece in response.body {
            for frame in splitter.add(frames.add(piece.readableBytesView)) {
                guard let line = PrefixedLogLine(frame, hasTime: false, hasDetails: true), !line.isNotice else {
                    continue
                }
                let service = String((names[line.task] ?? line.keptName).prefix { $0 != "." })
                guard named.contains(service) else { continue }
                let text = String(decoding: line.text.dropLast(), as: UTF8.self)
                logs[service, default: []].append("  " + TerminalText.withoutColors(text))
            }
        }
        // A client's verdict has them too.
        logs = logs.filter { _, lines in !lines.contains { error.contains("\n  " + $0) } }
        var lines: [String] = []
        for service in logs.keys.sorted().prefix(WaitLimits.namedTasks) {
            lines += ["", "The last lines of \(service):"]
            lines += logs[service, default: []].suffix(CommandLimits.failureLines)
        }
        return lines
    }

    /// The whole words before a dot or a colon: `shop_db` of `shop_db.1` and `shop_db: …`. A deployment's record has
    /// its failed services only in this text.
    static func subjects(of error: String) -> Set<String> {
        let words: [Substring] = error.split { !$0.isLetter && !$0.isNumber && !"_-.:".contains($0) }
        var subjects: Set<String> = []
        for word in words {
            guard let end = word.firstIndex(where: { $0 == "." || $0 == ":" }), end > word.startIndex else { continue }
            subjects.insert(String(word[..<end]))
        }
        return subjects
    }
}
