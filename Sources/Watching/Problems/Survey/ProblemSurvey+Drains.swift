import ClusterModel
import ClusterState
import DockerSchema
import Placing
import Primitives

extension ProblemSurvey {
    /// One problem for each service that has replicas on drained nodes which wait for absent ones.
    func ofDrains() -> [Problem] {
        let delayed = nodes.filter { $0.spec.availability == .drain }.flatMap { tables.tasks(on: $0.id) }
            .filter(tables.delaysDrain)
        return Dictionary(grouping: delayed, by: \.serviceID).compactMap { id, tasks -> Problem? in
            guard let service = tables.services[id] else { return nil }
            let occupied = Set(tasks.compactMap(\.nodeID))
            let drained = nodes.filter { occupied.contains($0.id) }
            let names = drained.map { tables.shownName(of: $0.id) }.sorted().joined(separator: ", ")
            var problem = Problem(
                .drainDelayed, .warning, of: service,
                "The drain of \(names) waits to stop \(service.spec.name), because other members are away", since: nil)
            problem.details = [
                .open(
                    "it stops anyway after \(DrainDelay.timeout.inWords), or after \(DrainDelay.startTimeout.inWords) "
                        + "while a member is moving or starting")
            ]
            problem.remedies = drained.prefix(ProblemLimits.namedReplicas).map {
                Docker.Remedy("To keep it running", .activateNode, argument(for: $0))
            }
            return problem
        }
    }
}
