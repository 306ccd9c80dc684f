package import Access
package import ClusterModel
package import ClusterState
package import DockerSchema
import Primitives

extension Problem {
    /// The problem as a caller sees it. Users of some stacks see a lost node only if it affects one of those.
    package func shown(to rights: Rights, in tables: ClusterTables) -> Docker.ClusterProblem? {
        let visible = consequences.compactMap { $0.shown(to: rights, in: tables) }
        guard rights.mayView(stack) || id.kind == .nodeDown && !visible.isEmpty else { return nil }
        var shown = Docker.ClusterProblem(self, isWhole: rights.mayDeploy(stack))
        shown.Services = services.filter { rights.mayView(tables.service(named: $0)?.spec.stack) }
        shown.Consequences = visible
        return shown
    }

    /// Why the manager that is asked cannot answer.
    package enum Outage: Sendable {
        case locked
        case failed(String)
        /// The reason, and the conditions that the node has measured.
        case suspended(String, [NodeCondition])
    }

    package static func unavailability(_ outage: Outage, of node: NodeID?, name: String) -> Problem {
        var problem = Problem(
            .managerUnavailable, .failure, of: node.map { Subject.node($0) } ?? .cluster, name: name,
            "This manager is locked", since: nil)
        switch outage {
        case .locked: problem.remedies = [Docker.Remedy("Enter its key", .unlock)]
        case .failed(let error):
            (problem.summary, problem.details) = ("This manager does not work", [.open(error)])
            problem.remedies = [Docker.Remedy("Read its log", "journalctl", "-u", "swarmd")]
        case .suspended(let error, let conditions):
            (problem.summary, problem.details) = ("This manager is suspended until its disk has room", [.open(error)])
            for condition in conditions {
                for user in condition.diskUsers { problem.add(user, shortOf: condition.kind, service: nil) }
            }
            problem.remedies.append(Docker.Remedy("Remove unused containers and images", .prune))
        }
        return problem
    }

    package static func lackOfLeader(in tables: ClusterTables, warnings: [String]) -> Problem {
        let names = tables.nodes.sorted.filter { $0.manager != nil }.map { tables.shownName(of: $0.id) }.sorted()
        var problem = Problem(
            .noLeader, .failure, of: .cluster, name: "cluster", "This manager gets no answer from a leader", since: nil)
        let need = "a leader needs \(names.count / 2 + 1) of these managers: \(names.joined(separator: ", "))"
        problem.details = ([need] + warnings).map { Detail.open($0) }
        problem.remedies = [
            Docker.Remedy("Start the managers, and ask on each", .status),
            Docker.Remedy("If most of them are lost for good", .recover),
        ]
        return problem
    }
}

extension Docker.ProblemList {
    /// The answer of a manager that cannot read the current state. Its own copy would make every backup look overdue.
    package init(only problem: Problem) {
        self.init(
            Problems: [Docker.ClusterProblem(problem, isWhole: true)],
            Incomplete: "this manager cannot read the cluster's current state")
    }
}

extension Docker.ClusterProblem {
    /// Leaves out the services and the consequences, which depend on the caller's stacks.
    package init(_ problem: Problem, isWhole: Bool) {
        let key = problem.id.subject.key
        self.init(
            Kind: problem.id.kind.name, isFailure: problem.severity == .failure, Object: key.object, ObjectID: key.id,
            Name: problem.name, Summary: problem.summary)
        (Stack, Since, Remedies) = (problem.stack, problem.since?.rfc3339, problem.remedies)
        self.TaskID = problem.task?.description
        Details = problem.details.map { isWhole ? $0.text : $0.outline }
    }
}
