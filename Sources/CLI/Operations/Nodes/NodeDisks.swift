import ClusterModel
package import DockerSchema
package import SwarmClient

/// The nodes whose disks are nearly full. Each node is asked, because the cluster's state has no disk usage.
package struct NodeDisks {
    /// `disk 97% full`, by node ID.
    package private(set) var troubles: [String: String] = [:]
    /// Names of the ready nodes that did not answer in time.
    private var silent: [String] = []

    package init() {}

    package init(of nodes: [Docker.Node], _ engine: EngineClient) async {
        let ready = nodes.filter { $0.Status.State == "ready" }
        let answers = await NodeDisks.ask(ready.map(\.ID), engine)
        troubles = answers.compactMapValues { $0.first?.disk_stats.flatMap(NodeDisks.trouble) }
        silent = ready.filter { answers[$0.ID] == nil }.map { $0.Description?.Hostname ?? $0.ID }.sorted()
    }

    package var warning: String? {
        guard let first = silent.first else { return nil }
        let names = silent.count == 1 ? first : "\(first) and \(silent.count - 1) more"
        return "disk usage is unknown for \(names): no answer within \(CommandLimits.diskAnswerSeconds) s"
    }

    /// As df(1) counts: blocks that the file system reserves are neither used nor available.
    static func usedPercent(of disk: Docker.DiskStats) -> Int {
        let (all, isTooLarge) = disk.used_bytes.addingReportingOverflow(disk.available_bytes)
        return percent(disk.used_bytes, of: isTooLarge ? .max : all)
    }

    private static func percent(_ used: UInt64, of all: UInt64) -> Int {
        all == 0 ? 0 : Int(Double(min(used, all)) * 100 / Double(all))
    }

    static func trouble(of disk: Docker.DiskStats) -> String? {
        let space = usedPercent(of: disk)
        if space >= CommandLimits.fullDiskPercent { return "disk \(space)% full" }
        let inodes = percent(disk.used_inodes, of: disk.total_inodes)
        return inodes >= CommandLimits.fullDiskPercent ? "\(inodes)% of inodes used" : nil
    }

    private static func ask(_ nodes: [String], _ engine: EngineClient) async -> [String: [Docker.ContainerStats]] {
        let deadline = ContinuousClock.now + .seconds(CommandLimits.diskAnswerSeconds)
        return await withTaskGroup(of: (String, [Docker.ContainerStats]?).self) { group in
            var answers: [String: [Docker.ContainerStats]] = [:]
            for (index, node) in nodes.enumerated() {
                if index >= CommandLimits.nodesAtOnce, let (id, answer) = await group.next() { answers[id] = answer }
                guard ContinuousClock.now < deadline else { break }
                group.addTask {
                    do {
                        let answer = try await machine(node, engine)
                        return (node, answer)
                    } catch let failure as CommandFailure where failure.isForbidden || failure.isMissing {
                        // The user may not ask, or the node has been removed meanwhile.
                        return (node, [])
                    } catch { return (node, nil) }
                }
            }
            for await (id, answer) in group { answers[id] = answer }
            return answers
        }
    }

    private static func machine(_ node: String, _ engine: EngineClient) async throws -> [Docker.ContainerStats] {
        // No service has this name, so the node measures no container.
        let query = try EngineClient.filters([("service", "-")]) + [("machine", "1"), ("one-shot", "1")]
        let answer = try await engine.answer(
            "GET", ["nodes", node, "stats"], query, within: CommandLimits.diskAnswerSeconds)
        return try await engine.decoded(answer, as: [Docker.ContainerStats].self)
    }
}

extension Docker.ReportedCondition {
    /// Whether the condition says the same as a trouble of ``NodeDisks``.
    var isOfRoom: Bool { [NodeCondition.Kind.disk, .inodes].contains { $0.name == self.Kind } }
}
