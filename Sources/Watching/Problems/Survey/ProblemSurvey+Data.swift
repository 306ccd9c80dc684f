import ClusterModel
import ClusterState
import DockerSchema
import Placing
import Primitives
import Recovering

/// The problems of data that is in no backup, or may be incomplete.
extension ProblemSurvey {
    /// The data for which a recovery kit waits for a yes or no. A measurement that is under way needs no person.
    func ofUnsavedData() -> [Problem] {
        tables.undecidedData(tables.kitScope).filter { $0.gap != .unmeasured }.map { node, data, gap in
            let host: String = tables.shownName(of: node.id)
            var problem = Problem(
                .unsavedData, .warning, of: .volume(node.id, data.name), name: "\(host)/\(data.name)",
                "\(data.name) on \(host) is in no backup", since: nil)
            problem.details = [.open("it is used by \(data.users.joined(separator: ", ")), and \(gap.rawValue)")]
            if gap.takesYes { problem.remedies = [Docker.Remedy("Back it up", .includeInKit, data.name)] }
            problem.remedies.append(Docker.Remedy("If it needs no backup", .excludeFromKit, data.name))
            problem.services = data.services.map(\.spec.name).sorted()
            // The details must not tell a stack's users of other stacks.
            let stacks: Set<String?> = Set(data.services.map(\.spec.stack))
            if stacks.count == 1, data.containers.isEmpty { problem.stack = stacks.first ?? nil }
            return problem
        }
    }

    /// The kill may come after the deployment has ended, and the next task looks healthy.
    func killedSetUp(of service: Service) -> Problem? {
        let tally = tables.tally(of: service.id)
        guard tally[.failed] + tally[.shutdown] > 0 else { return nil }
        let killed: [ClusterTask] = tables.tasks(of: service.id).filter {
            $0.status.findings.contains(.killedSetUp) && now - $0.status.timestamp < ProblemLimits.killedSetUpRetention
        }
        guard let task = killed.min(by: { $0.status.timestamp < $1.status.timestamp }) else { return nil }
        var problem = Problem(
            .dataLost, .warning, of: service, "Service \(service.spec.name) may have incomplete data",
            since: task.status.timestamp)
        problem.details = TaskFindings.killedSetUp.texts().map { .open($0) }
        problem.remedies = [Docker.Remedy("See why it was killed", .listTasks, service.spec.name)]
        problem.task = task.id
        return problem
    }
}
