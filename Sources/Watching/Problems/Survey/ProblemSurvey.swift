package import ClusterModel
package import ClusterState
import Placing
package import Primitives

/// Derives the cluster's problems from one state and one time. Pure, and run only on request or for notifications.
///
/// Each subject returns a flat list, in which a problem may name its cause.
package struct ProblemSurvey {
    let tables: ClusterTables
    let managers: [NodeID: ManagerHealth]
    let now: Timestamp
    /// Sorted by id.
    let nodes: [Node]
    /// The nodes that are down, sorted by id.
    let downNodes: [Node]

    /// - Parameter managers: the leader's contact with the managers. Heartbeats decide for those that are missing.
    /// - Returns: the problems that no other explains, each with its consequences; failures first.
    package static func problems(in tables: ClusterTables, managers: [NodeID: ManagerHealth], now: Timestamp)
        -> [Problem]
    {
        let nodes = tables.nodes.sorted
        let survey = ProblemSurvey(
            tables: tables, managers: managers, now: now, nodes: nodes,
            downNodes: nodes.filter { $0.status.state == .down })
        let lists: [[Problem]] = [
            survey.ofNodes(), survey.ofSources(), survey.ofServices(), survey.ofVolumes(), survey.ofCertificates(),
            survey.ofSubnets(), survey.ofDrains(), survey.ofReceivers(), survey.ofSavedState(),
            survey.ofTasks(meeting: .mount), survey.ofTasks(meeting: .secondServer), survey.ofMissingTUNDevices(),
            survey.ofPorts(), survey.ofUnsavedData(), survey.ofLogins(),
        ]
        return survey.nested(lists.flatMap { list in list.sorted { $0.name < $1.name } })
    }

    private func nested(_ all: [Problem]) -> [Problem] {
        let causes = Set(all.filter { $0.cause == nil }.map(\.id))
        var roots: [Problem] = []
        var consequences: [Problem.Identity: [Problem]] = [:]
        for problem in all {
            if let cause = problem.cause, causes.contains(cause) {
                consequences[cause, default: []].append(problem)
            } else {
                roots.append(problem)
            }
        }
        for index in roots.indices {
            let own = consequences[roots[index].id] ?? []
            roots[index].consequences = own
            if roots[index].isPlanned, !own.contains(where: isOutage) { continue }
            roots[index].isPlanned = false
            if own.contains(where: { $0.severity == .failure }) { roots[index].severity = .failure }
        }
        return roots.filter { $0.severity == .failure } + roots.filter { $0.severity == .warning }
    }

    private func isOutage(_ problem: Problem) -> Bool {
        guard problem.id.kind == .replicasMissing, case .service(let id) = problem.id.subject else { return false }
        return !tables.tasks(of: id, desiring: .running).contains(where: tables.isUp)
    }

    /// Nil unless the node is down.
    func downNode(_ id: NodeID?) -> Node? {
        guard !downNodes.isEmpty, let id, let node = tables.nodes[id], node.status.state == .down else { return nil }
        return node
    }

    /// A node that is down, and at which the service's tasks could run otherwise.
    func downNode(fitting service: Service) -> Node? { downNodes.first { fits($0, service) } }

    func fits(_ node: Node, _ service: Service) -> Bool {
        node.spec.availability == .active
            && service.spec.task.placement.constraints.allSatisfy { $0.isSatisfied(by: node) }
    }
}
