package import DockerSchema
import StackClient
package import SwarmClient

/// The task usage that the nodes have reported so far, and which nodes to query next. Pure.
package struct ClusterUsage {
    package enum Order: Sendable {
        case name, cpu, memory, network
    }

    private enum Answer {
        /// Not reported yet.
        case awaited
        case figures([UsageFigures])
        /// The reason why there are no figures.
        case none(String)
    }

    private struct Node {
        /// The host name, plus a short ID if several nodes share the name, as after a restore.
        var name: String
        var answer: Answer
    }

    private static let down = "the node is down"

    private var nodes: [String: Node] = [:]
    /// The nodes to query, longest waiting first.
    private var waiting: [String] = []
    /// The nodes with a request in flight.
    private(set) var asked: Set<String> = []

    package init() {}

    /// Whether all queries have finished.
    package var isComplete: Bool { waiting.isEmpty && asked.isEmpty }

    /// - Parameter places: the only nodes to query; nil for all.
    package mutating func update(_ listed: [Docker.Node], only places: Set<String>?) {
        let former = nodes
        let namesakes = Dictionary(grouping: listed) { $0.Description?.Hostname ?? $0.ID }.mapValues(\.count)
        nodes = [:]
        var isUp: Set<String> = []
        for node in listed where places?.contains(node.ID) ?? true {
            var answer = former[node.ID]?.answer ?? .awaited
            if node.Status.State == "down" {
                answer = .none(ClusterUsage.down)
            } else {
                isUp.insert(node.ID)
            }
            var name = node.Description?.Hostname ?? node.ID
            if let count = namesakes[name], count > 1 { name += " (\(node.ID.shortID(false)))" }
            nodes[node.ID] = Node(name: name, answer: answer)
        }
        waiting.removeAll { !isUp.contains($0) }
        waiting += isUp.subtracting(waiting).subtracting(asked).sorted()
    }

    /// Returns the nodes to query now, with at most `limit` requests in flight.
    package mutating func next(limit: Int) -> [String] {
        let next = waiting.prefix(max(0, limit - asked.count))
        waiting.removeFirst(next.count)
        asked.formUnion(next)
        return Array(next)
    }

    /// Whether the node has earlier samples to compare the next ones with.
    package func hasFigures(of node: String) -> Bool {
        if case .figures(let figures)? = nodes[node]?.answer { !figures.isEmpty } else { false }
    }

    /// Whether the node has reported twice, so that its use of processors and network is known.
    package func hasRates(of node: String) -> Bool {
        if case .figures(let figures)? = nodes[node]?.answer { figures.contains { $0.earlier != nil } } else { false }
    }

    /// The usage of the disk with the node's data, if it has reported that.
    func disk(of node: String) -> Docker.DiskStats? {
        guard case .figures(let figures)? = nodes[node]?.answer else { return nil }
        return figures.first(where: \.isMachine)?.sample?.disk_stats
    }

    package mutating func note(_ answer: Result<[Docker.ContainerStats], CommandFailure>, of node: String) {
        asked.remove(node)
        guard let former = nodes[node]?.answer else { return }
        switch answer {
        case .success(let samples):
            var earlier: [String: Docker.ContainerStats] = [:]
            if case .figures(let figures) = former {
                for sample in figures.compactMap(\.sample) { earlier[sample.id] = sample }
            }
            nodes[node]?.answer = .figures(
                samples.map { UsageFigures(name: $0.id, sample: $0, earlier: earlier[$0.id]) })
        case .failure(let failure): nodes[node]?.answer = .none(failure.message)
        }
    }

    /// The fields of `stats` and the node's name, a row for each task.
    package func rows(by order: Order, isWhole: Bool) -> [[String: String]] {
        let rows = nodes.values.flatMap { node in
            guard case .figures(let figures) = node.answer else {
                return [(weight: Double, fields: [String: String])]()
            }
            return figures.filter { !$0.isMachine }.map { figures in
                let sum = UsageSum(figures)
                var fields = figures.fields(isWhole: isWhole).merging(sum.rates) { $1 }
                fields["Name"] = isWhole ? fields["Name"] : fields["Name"].map(ClusterUsage.place)
                fields["Node"] = node.name
                return (sum.weight(by: order), fields)
            }
        }
        return ClusterUsage.sorted(rows)
    }

    /// Sorts by descending weight, then by name.
    private static func sorted(_ rows: [(weight: Double, fields: [String: String])]) -> [[String: String]] {
        rows.sorted { a, b in
            if a.weight != b.weight { return a.weight > b.weight }
            let (left, right) = (a.fields["Name"] ?? "", b.fields["Name"] ?? "")
            if right.precedesNaturally(left) { return false }
            return left.precedesNaturally(right) || (a.fields["ID"] ?? "") < (b.fields["ID"] ?? "")
        }.map(\.fields)
    }

    /// One row per service, with the sum of its tasks' usage.
    package func services(by order: Order) -> [[String: String]] {
        var sums: [String: UsageSum] = [:]
        for case .figures(let figures) in nodes.values.map(\.answer) {
            for task in figures where !task.isMachine { sums[task.serviceName, default: UsageSum()].add(task) }
        }
        return ClusterUsage.sorted(
            sums.map { name, sum in
                (sum.weight(by: order), sum.fields.merging(["Name": name, "Tasks": "\(sum.tasks)"]) { $1 })
            })
    }

    /// One row per machine. If a node reports no machine figures, the sum of its tasks is used.
    package func machines(by order: Order) -> [[String: String]] {
        ClusterUsage.sorted(
            nodes.compactMap { id, node in
                guard case .figures(let figures) = node.answer else { return nil }
                var tasks = UsageSum()
                for task in figures where !task.isMachine { tasks.add(task) }
                let sum = figures.first(where: \.isMachine).map { UsageSum($0) } ?? tasks
                let own = ["ID": id, "Name": node.name, "Tasks": "\(tasks.tasks)"]
                return (sum.weight(by: order), sum.fields.merging(own) { $1 })
            })
    }

    /// The nodes without figures, one line per reason.
    package var gaps: [String] {
        var names: [String: [String]] = [:]
        for node in nodes.values {
            if case .none(let reason) = node.answer { names[reason, default: []].append(node.name) }
        }
        return names.sorted { $0.key < $1.key }.map { reason, names in
            "no usage data from \(names.sorted().joined(separator: ", ")): \(reason)"
        }
    }

    /// Strips the task ID from a container name, leaving `web.1`.
    private static func place(_ name: String) -> String {
        name.lastIndex(of: ".").map { String(name[..<$0]) } ?? name
    }
}

extension EngineClient {
    /// Fetches the usage of a node's tasks, and of the machine unless specific services are requested.
    ///
    /// - Parameter services: service IDs; empty for all.
    package func usage(
        of node: String, services: [String] = [], _ query: [(String, String)]
    ) async -> Result<[Docker.ContainerStats], CommandFailure> {
        do {
            let filters = try EngineClient.filters(services.map { ("service", $0) })
            let machine = services.isEmpty ? [("machine", "1")] : []
            let answer = try await answer(
                "GET", ["nodes", node, "stats"], query + machine + filters, within: CommandLimits.nodeAnswerSeconds)
            return .success(try await decoded(answer, as: [Docker.ContainerStats].self))
        } catch let failure as CommandFailure {
            return .failure(failure)
        } catch {
            return .failure(CommandFailure("\(error)"))
        }
    }
}
