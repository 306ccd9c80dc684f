import ClusterModel
import DockerSchema
import FoundationEssentials
import LinuxSystem
import Operations
import StackClient
import SwarmClient

enum DashboardSpan: String {
    case hour, day

    fileprivate var ofNodes: Docker.Curves.Span { self == .hour ? .hour : .day }
}

/// The sum of the nodes' curves. Each list has a value for every step of the span, nil if no node knows one. Pure.
struct DashboardCurves: Encodable, Hashable, Sendable {
    /// Per second.
    struct Host: Encodable, Hashable, Sendable {
        var host: String
        var requests: [Double?]
        var errors: [Double?]
    }

    struct Answer: Sendable {
        /// The node's host name.
        var node: String
        var curves: Result<Docker.Curves, CommandFailure>
    }

    /// The beginning of the first step, in Unix seconds.
    let start: Int64
    /// In seconds.
    let step: Int64
    /// In the units of ``Docker/Curves``.
    let cpu, memory, received, sent, read, written: [Double?]
    let hosts: [Host]
    /// The nodes whose figures are missing, one line per reason.
    let gaps: [String]

    /// - Parameter now: Unix seconds. It counts only if no node has answered, because the client's clock may be off.
    init(_ answers: [Answer], over span: DashboardSpan, now: Int64) {
        let (step, count) = (span.ofNodes.stepSeconds, span.ofNodes.steps)
        let ends = answers.compactMap { (try? $0.curves.get())?.end(inStepsOf: step) }.sorted()
        // The median ignores a node whose clock is wrong. A node that is one step behind is still taking its sample,
        // and the sum of that step would dip without it.
        let usual = ends.isEmpty ? now / step : ends[ends.count / 2]
        let first = (ends.contains(usual - 1) ? usual - 1 : usual) - Int64(count)
        var parts: [Docker.Curves] = []
        var missing: [String: [String]] = [:]
        for answer in answers {
            var reasons: [String]
            switch answer.curves {
            case .failure(let failure): reasons = [failure.message]
            case .success(let curves):
                reasons = curves.Warnings
                if let end = curves.end(inStepsOf: step) {
                    if abs(end - usual) > 1 { reasons.append("its clock differs from that of the other nodes") }
                    parts.append(curves)
                } else {
                    reasons.append("its steps are not \(step) s long: use the swarmctl of its version")
                }
            }
            for reason in reasons { missing[reason, default: []].append(answer.node) }
        }
        func sum(_ lists: [(start: Int64, values: [Double?])]) -> [Double?] {
            DashboardCurves.sum(lists.map { ($0.start / step - first, $0.values) }, count: count)
        }
        func sum(of figure: KeyPath<Docker.Curves, [Double?]>) -> [Double?] {
            sum(parts.map { ($0.Start, $0[keyPath: figure]) })
        }
        (start, self.step) = (first * step, step)
        (cpu, memory, received, sent) = (sum(of: \.CPU), sum(of: \.Memory), sum(of: \.Received), sum(of: \.Sent))
        (read, written) = (sum(of: \.Read), sum(of: \.Written))
        let served = parts.flatMap { part in part.Hosts.map { (start: part.Start, rates: $0) } }
        hosts = Dictionary(grouping: served) { $0.rates.Host }.sorted { $0.key < $1.key }.map { host, parts in
            Host(
                host: host, requests: sum(parts.map { ($0.start, $0.rates.Requests) }),
                errors: sum(parts.map { ($0.start, $0.rates.Errors) }))
        }
        gaps = missing.sorted { $0.key < $1.key }.map { reason, nodes in
            "figures of \(nodes.sorted().joined(separator: ", ")) are missing: \(reason)"
        }
    }

    /// - Parameter lists: each with the index in the sum of its first value.
    private static func sum(_ lists: [(offset: Int64, values: [Double?])], count: Int) -> [Double?] {
        var total = [Double?](repeating: nil, count: count)
        for (offset, values) in lists {
            for case (let index, let value?) in zip(Int(offset)..., values) where total.indices.contains(index) {
                total[index] = (total[index] ?? 0) + value
            }
        }
        return total.map { $0.map(Docker.Curves.rounded) }
    }
}

extension Docker.Curves {
    /// The number of the step after the last one; nil if the steps have another length.
    fileprivate func end(inStepsOf seconds: Int64) -> Int64? {
        Step == seconds ? Start / seconds + Int64(CPU.count) : nil
    }
}

extension EngineClient {
    /// - Throws: ``CommandFailure`` if the manager does not answer, or knows no such node, service or task.
    func curves(of subject: DashboardSubject, over span: DashboardSpan) async throws -> DashboardCurves {
        let (nodes, selection) = try await sources(of: subject)
        let query = [("span", span.rawValue)] + selection
        let answers = await nodes.concurrentMap(limit: CommandLimits.nodesAtOnce) { node in
            let curves = await curves(from: node, query)
            return DashboardCurves.Answer(node: node.Description?.Hostname ?? node.ID, curves: curves)
        }
        return DashboardCurves(answers, over: span, now: Int64(Date().timeIntervalSince1970))
    }

    /// The nodes to ask, and the parameters that select the subject there. A service's earlier tasks may have run on
    /// any node.
    private func sources(of subject: DashboardSubject) async throws -> ([Docker.Node], [(String, String)]) {
        var selection: [(String, String)] = []
        switch subject {
        case .cluster: break
        case .node(let id):
            let node = try await get(["nodes", id], as: Docker.Node.self)
            return ([node], [])
        case .task(let id):
            let task = try await get(["tasks", id], as: Docker.Task.self)
            guard let place = task.NodeID, !place.isEmpty else { return ([], []) }
            // The list is empty if the node was removed.
            let nodes = try await get(["nodes"], try EngineClient.filters([("id", place)]), as: [Docker.Node].self)
            return (nodes, [("task", task.ID)])
        case .service(let id):
            let service = try await get(["services", id], as: Docker.Service.self)
            selection = [("service", service.Spec.Name ?? service.ID)]
        case .stack(let name):
            let filters = try EngineClient.filters([("label", "\(ClusterTask.stackLabel)=\(name)")])
            let services = try await get(["services"], filters, as: [Docker.Service].self)
            // Nodes know a stack only from the labels of containers, and the front door knows only services.
            let named = services.map(\.Spec).filter { spec in
                spec.TaskTemplate?.ContainerSpec?.Labels?[ClusterTask.stackLabel] != name
                    || (spec.Labels ?? [:]).keys.contains(where: HTTPRoute.isLabel)
            }
            selection = [("stack", name)] + named.compactMap(\.Name).map { ("service", $0) }
        }
        let nodes = try await get(["nodes"], as: [Docker.Node].self)
        return (nodes, selection)
    }

    private func curves(
        from node: Docker.Node, _ query: [(String, String)]
    ) async -> Result<Docker.Curves, CommandFailure> {
        if node.Status.State == "down" { return .failure(CommandFailure("the node is down")) }
        do {
            let answer = try await answer(
                "GET", ["nodes", node.ID, "curves"], query, within: CommandLimits.nodeAnswerSeconds)
            return .success(try await decoded(answer, as: Docker.Curves.self))
        } catch {
            return .failure(error as? CommandFailure ?? CommandFailure("\(error)"))
        }
    }
}
