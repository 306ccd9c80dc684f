import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerNode

@Suite struct EndedTasksTests {
    private let service = ServiceID(value: 1)

    private func task(_ state: TaskState, desired: TaskState = .running) -> ClusterObject {
        .task(
            ClusterTask(
                id: TaskID(value: 2), serviceID: service, slot: 1, name: "web.1.x", serviceName: "web",
                serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "web")), desiredState: desired,
                status: TaskStatus(state: state)))
    }

    @Test func `Only tasks that end by themselves are counted, once each`() {
        var ended = EndedTasks()
        let failure = StateChange(before: task(.running), after: task(.failed))
        ended.take([
            StateChange(before: nil, after: task(.new)), StateChange(before: task(.new), after: task(.running)),
            failure, StateChange(before: task(.failed), after: task(.failed, desired: .shutdown)),
            StateChange(before: task(.running, desired: .shutdown), after: task(.shutdown, desired: .shutdown)),
        ])
        #expect(ended.counts == [service: [.failed: 1]])
        #expect(EndedTasks.concerns([failure]))
        #expect(!EndedTasks.concerns([StateChange(before: task(.new), after: task(.running))]))
    }

    @Test func `A service that is gone is forgotten`() {
        var ended = EndedTasks()
        ended.take([StateChange(before: task(.running), after: task(.complete))])
        let spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "web")))
        let removal = StateChange(before: .service(Service(id: service, spec: spec)), after: nil)
        #expect(EndedTasks.concerns([removal]))
        ended.take([removal])
        #expect(ended.counts.isEmpty)
    }
}
