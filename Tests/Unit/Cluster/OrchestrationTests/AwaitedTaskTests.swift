import ClusterModel
import Deploying
import Primitives
import Testing

/// What a deployment concludes from the tasks that it waits for.
@Suite struct AwaitedTaskTests {
    private func task(_ id: String, _ state: TaskState, change: (inout TaskFacts) -> Void) -> TaskFacts {
        var task = TaskFacts(id: id, name: "db.1", slot: 1, node: "n1")
        (task.state, task.since) = (state, .zero)
        change(&task)
        return task
    }

    @Test func `Any open port ends the wait for a dependency, once it has passed its check`() {
        func state(_ ports: [UInt16], _ health: HealthState = .none) -> CommandDependency {
            let db = task("a", health == .starting ? .starting : .running) {
                ($0.listeningPorts, $0.health) = (ports, health)
            }
            var facts = ServiceFacts(id: "s", name: "db", mode: .replicated(1), tasks: [db])
            facts.exposedPorts = [5432]
            return CommandDependency(.started, of: facts, isOwner: false, waited: .zero, date: .zero)
        }
        #expect(state([5432]) == .met && state([6000]) == .met && state([6000], .healthy) == .met)
        #expect(state([]) == .silent("db to listen at port 5432"))
        #expect(state([], .healthy) == .silent("db to listen at port 5432"))
        #expect(state([6000], .starting) == .silent("db to listen at port 6000"))
    }

    /// Without creation times, the IDs give the order of the tasks.
    @Test(arguments: [("a", nil, true), ("c", nil, false), ("a", .portClosed, false)] as [(String, TaskCause?, Bool)])
    func `The previous version still serves only in a task that is older than the failed one`(
        id: String, cause: TaskCause?, isServing: Bool
    ) {
        let failed = task("b", .failed) { ($0.cause, $0.desiredState) = (Cause(TaskCause.nonZeroExit), .shutdown) }
        let former = task(id, .running) { ($0.isCurrent, $0.cause) = (false, cause.map { Cause($0) }) }
        let services = [ServiceFacts(id: "s", name: "db", mode: .replicated(1), tasks: [failed, former])]
        var watch = MistakeWatch()
        let notices = [0, 5].flatMap { (second: Int) in
            watch.notices(about: services, at: .seconds(second), date: .zero)
        }
        #expect(notices.map(\.isFormerVersionServing) == [isServing])
    }
}
