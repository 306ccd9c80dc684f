import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// Jobs, whose containers exit successfully after a while.
extension Simulation {
    static let jobImage = "job"

    func newJob(_ number: UInt64, _ networks: [NetworkAttachmentSpec]) -> Service {
        let completions = UInt64(chance.pick(1...6))
        var spec = ServiceSpec(
            name: "job-\(number)", task: TaskSpec(container: ContainerSpec(image: Self.jobImage)),
            mode: number % 4 == 0
                ? .globalJob : .replicatedJob(completions: completions, concurrent: UInt64(chance.pick(1...3))))
        spec.task.networks = networks
        spec.task.restart = RestartPolicy(
            condition: .onFailure, delay: .milliseconds(chance.pick([0, 200, 2_000]) ?? 0))
        return ServiceUpdates.created(ServiceID(value: UInt128(1_000 + number)), spec, now: time)
    }

    /// Why a job is not done; nil if it is.
    func problem(ofJob service: Service, _ tables: ClusterTables) -> String? {
        let tasks = tables.tasks(of: service.id).filter { task in
            // A global job's slot on a removed node is never completed.
            task.serviceVersion == service.taskVersion
                && (task.slot > 0 || task.nodeID.map { tables.nodes[$0] != nil } ?? false)
        }
        let slots = Dictionary(grouping: tasks, by: TaskSlot.init(of:))
        let done = slots.values.count { $0.contains { $0.status.state == .complete } }
        var wanted = slots.count
        if case .replicatedJob(let completions, _) = service.spec.mode { wanted = Int(completions) }
        if done == wanted { return nil }
        let states = tasks.map { "\($0.slot):\($0.status.state):\($0.status.error)" }
        return "\(service.spec.name) has \(done) of \(wanted) complete (\(states.joined(separator: " ")))"
    }
}
