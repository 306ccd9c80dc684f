import ClusterModel
package import Deploying
package import DockerSchema
import Primitives
package import SwarmClient

extension EngineClient {
    /// Nil unless no task of the spec has a node, and a trial with new tasks finds that only the constraints keep them
    /// off the nodes.
    package func remedy(forConstraintsOf spec: Docker.ServiceSpec, _ facts: ServiceFacts) async -> String? {
        guard !facts.tasks.contains(where: { $0.isCurrent && $0.node?.isEmpty == false }),
            var task = spec.TaskTemplate, let constraints = task.Placement?.Constraints, !constraints.isEmpty
        else { return nil }
        var renewed = spec
        task.ForceUpdate = (task.ForceUpdate ?? 0) &+ 1
        renewed.TaskTemplate = task
        let trial = Docker.PlacementTrial(Services: [renewed], Removed: [])
        let outcomes: [Docker.TrialOutcome]? = try? await post(["services", "placement"], [], trial)
        guard outcomes?.first?.Obstacles.map(\.Filter) == ["constraints"] else { return nil }
        let labels: [String] = constraints.compactMap { try? Constraint(parsing: $0) }.compactMap(\.wantedLabel)
        let command = Remedy.updateNode.words() + labels.flatMap { ["--label-add", $0] } + ["NODE"]
        let other = labels.isEmpty ? "add such a node" : "label a node with `\(command.shellLine)`"
        return "\(facts.name) needs a node with \(constraints.joined(separator: " and ")). Correct its constraints, "
            + "or \(other)."
    }
}

extension Constraint {
    /// A label of a node that meets it: `zone=east`.
    fileprivate var wantedLabel: String? {
        guard case .nodeLabel(let name) = key else { return nil }
        switch condition {
        case .equal(let value): return "\(name)=\(value)"
        case .among(let values): return values.first.map { "\(name)=\($0)" }
        case .exists: return name
        case .notEqual, .notAmong, .notExists: return nil
        }
    }
}
