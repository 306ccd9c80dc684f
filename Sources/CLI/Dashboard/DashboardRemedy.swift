import DockerSchema
import Operations
import StackClient
import SwarmClient

/// The remedies that the page offers as buttons and that no other route serves, below `/remedy`.
enum DashboardRemedy: Hashable {
    /// A row of a ``DataOffer``.
    case useData(DataOffer.Choice, isDryRun: Bool)
    case release(service: String, node: String)
    case rebalance(service: String)
    case renew(host: String)
    case includeInKit(String)
    case excludeFromKit(String)

    private struct Wish: Codable {
        /// The values of the remedy's blanks.
        var values: [String]
    }

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ body: [UInt8]) {
        guard method == "POST", words.count == 1 else { return nil }
        if words[0] == "data" {
            guard let choice = try? DockerJSON.decode(DataOffer.Choice.self, from: body) else { return nil }
            self = .useData(choice, isDryRun: query["dry-run"] != nil)
            return
        }
        guard let values = (try? DockerJSON.decode(Wish.self, from: body))?.values else { return nil }
        switch (words[0], values.count) {
        case ("release", 2): self = .release(service: values[0], node: values[1])
        case ("rebalance", 1): self = .rebalance(service: values[0])
        case ("renew", 1): self = .renew(host: values[0])
        case ("include", 1): self = .includeInKit(values[0])
        case ("exclude", 1): self = .excludeFromKit(values[0])
        default: return nil
        }
    }

    /// Answers with the sentences that the page shows.
    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        var muted: EngineClient = seat.engine
        muted.output = CommandOutput { _ in }
        let engine: EngineClient = muted
        // A node would cancel its restore or backup when the browser stops waiting.
        let sentences: [String] = try await Task { try await perform(engine) }.value
        return try .json(sentences)
    }

    private func perform(_ engine: EngineClient) async throws -> [String] {
        switch self {
        case .useData(let choice, let isDryRun):
            let chosen: Docker.VolumeChosen = try await engine.use(choice, isDryRun: isDryRun)
            let (slot, verb) = (chosen.Mount.slotName, isDryRun ? "will continue" : "continues")
            let open: [String] = chosen.OpenTargets.map { "\(slot) also needs data on \(chosen.Node) for \($0)." }
            return ["\(slot) \(verb) on \(chosen.Node)."] + chosen.Notes.map(BackupAnswer.withLocalTimes) + open
        case .release(let service, let node):
            try await engine.send("DELETE", ["swarm", "volumes", "folders"], [("service", service), ("node", node)])
            return ["\(service) continues without its folders on \(node)."]
        case .rebalance(let service):
            let answer: Docker.RebalanceAnswer = try await engine.post(["services", service, "rebalance"], [])
            if answer.Hindered != nil { return ["No task of \(service) moves, because no other node has room."] }
            return [answer.Moves.isEmpty ? "\(service) is already balanced." : "The tasks of \(service) are moving."]
        case .renew(let host):
            try await engine.send("POST", EngineClient.doorPath + ["renew"], [("host", host)])
            return ["The certificate of \(host) is being renewed."]
        case .includeInKit(let name):
            _ = try await KitCoverage.choose([name], "include", engine)
            return ["The recovery kit includes \(name) from its next backup on."]
        case .excludeFromKit(let name):
            _ = try await KitCoverage.choose([name], "exclude", engine)
            return ["The recovery kit leaves out \(name)."]
        }
    }
}

extension EngineClient {
    fileprivate func use(_ choice: DataOffer.Choice, isDryRun: Bool) async throws -> Docker.VolumeChosen {
        var query: [(String, String)] = [
            ("service", choice.service), ("slot", String(choice.slot)), ("mount", choice.target),
        ]
        if choice.needsForce { query.append(("force", "1")) }
        guard let backup = choice.backup else {
            query.append(choice.volume.map { ("volume", $0) } ?? ("empty", "1"))
            return try await useVolume(query + (isDryRun ? [("dry-run", "1")] : []))
        }
        return try await useBackup(query, isDryRun: isDryRun) { volume, name in
            if isDryRun { return }
            let source: [(String, String)] = [("snapshot", backup)] + BackupAnswer.query(repository: choice.repository)
            let progress = try await stream(
                "POST", ["swarm", "backups", "restore"], [("volume", volume), ("as", name)] + source)
            _ = try await BackupAnswer.follow(progress, of: name, to: output)
        }
    }
}
