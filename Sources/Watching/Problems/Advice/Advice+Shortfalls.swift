package import ClusterModel
package import ClusterState
import DockerSchema
import Primitives

/// Names the services that run without something, because their node cannot give it.
extension Advice {
    /// The services of a stack share an item for what their whole machine lacks.
    static func shortfalls(in tables: ClusterTables) -> [Advice] {
        var found: [Advice] = []
        for node in tables.nodes.sorted {
            for shortfall in node.shortfalls {
                let specs = tables.servicesMeeting(shortfall, on: node).map(\.spec).filter {
                    shortfall.weakens($0.task)
                }
                let groups = Dictionary(grouping: specs) { Advice(shortfall, of: [$0], on: node, tables).subject }
                found += groups.values.map { Advice(shortfall, of: $0, on: node, tables) }
            }
        }
        return found
    }

    /// The advice that a service would get on the nodes that it may run on, unless it is dismissed.
    package static func warnings(aboutShortfallsFor spec: ServiceSpec, in tables: ClusterTables) -> [String] {
        var found: [Advice] = []
        for node in tables.nodes.sorted where node.spec.availability == .active {
            let met = node.shortfalls.filter { $0.service == nil && $0.weakens(spec.task) }
            guard !met.isEmpty, spec.task.placement.constraints.allSatisfy({ $0.isSatisfied(by: node) }) else {
                continue
            }
            found += met.map { Advice($0, of: [spec], on: node, tables) }
        }
        return found.filter { tables.cluster?.dismissedAdvice.contains($0.id) != true }
            .map { "\($0.summary). \($0.details.joined())" }
    }

    private init(_ shortfall: Shortfall, of specs: [ServiceSpec], on node: Node, _ tables: ClusterTables) {
        let (host, names) = (tables.shownName(of: node.id), specs.map(\.name).sorted().joined(separator: ", "))
        let owner = shortfall.service == nil ? specs[0].stack ?? names : names
        self.init(
            kind: shortfall.service == nil ? .nodeShortfall : .taskShortfall,
            subject: "\(owner)/\(host)/\(shortfall.kind.name)",
            summary: "On \(host), \(names) \(specs.count == 1 ? "runs" : "run") without \(shortfall.loss): "
                + shortfall.reason,
            details: [shortfall.remedy], stack: specs[0].stack)
    }
}

extension ProblemSurvey {
    /// The tasks that such a node has started while it was alone run on, so nothing else shows the fault.
    func ofMissingTUNDevices() -> [Problem] {
        guard nodes.count > 1 else { return [] }
        return nodes.compactMap { node -> Problem? in
            guard let shortfall = node.shortfalls.first(where: { $0.kind == .tunDevice }) else { return nil }
            let name = tables.shownName(of: node.id)
            var problem = Problem(
                .tunMissing, node.spec.availability == .drain ? .warning : .failure, of: .node(node.id), name: name,
                "Node \(name) cannot start containers in a cluster of several nodes", since: nil)
            problem.details = [.open("\(shortfall.reason). \(shortfall.remedy)")]
            return problem
        }
    }

    /// - Parameter kind: `mount` or `secondServer`.
    func ofTasks(meeting kind: Shortfall.Kind) -> [Problem] {
        var found: [ServiceID: Problem] = [:]
        for node in nodes {
            for shortfall in node.shortfalls where shortfall.kind == kind {
                for service in tables.servicesMeeting(shortfall, on: node) {
                    let (name, isBare) = (service.spec.name, kind == .mount)
                    var problem = Problem(
                        isBare ? .mountMissing : .secondServer, .failure, of: .service(service.id), name: name,
                        "Service \(name) runs on " + (isBare ? "a bare mount point" : "data that has a second server"),
                        since: nil)
                    let detail = "On \(tables.shownName(of: node.id)), \(shortfall.reason). \(shortfall.remedy)"
                    problem.details = (found[service.id]?.details ?? []) + [.open(detail)]
                    let restart = Docker.Remedy("Once it is mounted", .restartService, name)
                    problem.remedies = isBare ? [restart] : []
                    (problem.stack, problem.services) = (service.spec.stack, [name])
                    found[service.id] = problem
                }
            }
        }
        return Array(found.values)
    }
}

extension ClusterTables {
    /// The services with a task on the node that the shortfall can concern.
    fileprivate func servicesMeeting(_ shortfall: Shortfall, on node: Node) -> [Service] {
        let named: [Service] = shortfall.service.map { id in services[id].map { [$0] } ?? [] } ?? services.sorted
        return named.filter { service in tasks(of: service.id, desiring: .running).contains { $0.nodeID == node.id } }
    }
}
