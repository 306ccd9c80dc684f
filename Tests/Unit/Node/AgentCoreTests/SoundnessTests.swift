import ClusterModel
import Primitives
import Testing

@testable import AgentCore

@Suite struct SoundnessTests {
    @Test func contradictionsBetweenPhaseAndStatusAreFound() {
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 2), slot: 1, name: "web.1", serviceName: "web",
            serviceVersion: 1, spec: TaskSpec(container: ContainerSpec(image: "busybox")))
        func contradiction(_ phase: TaskRecord.Phase, _ status: TaskStatus) -> String? {
            var agent = Agent()
            agent.records[task.id] = TaskRecord(task: task, phase: phase, status: status)
            return agent.contradiction
        }
        #expect(contradiction(.running, TaskStatus(state: .running, isServing: true)) == nil)
        #expect(
            contradiction(.running, TaskStatus(state: .failed))?.hasSuffix("is running, and reported as failed") == true
        )
        #expect(
            contradiction(.running, TaskStatus(state: .starting, isServing: true))?.contains("clients are led") == true)
        var agent = Agent()
        agent.health[task.id] = HealthMonitor(Healthcheck(test: ["CMD", "x"]), startedAt: Instant(nanoseconds: 1))
        #expect(agent.contradiction?.hasPrefix("the health of task") == true)
    }

    @Test func contradictionsInAPlainContainerAreFound() throws {
        let id = ContainerID(high: 1, low: 2)
        var sound = Engine()
        _ = try sound.create(.init(id: id, name: "web", created: .zero, rule: .no, isRemovedAtEnd: false), seed: 1)
        #expect(sound.contradiction == nil)
        var engine = sound
        engine.containers[id]?.isPaused = true
        #expect(engine.contradiction == "container web is resting, but paused")
        engine = sound
        engine.containers[id]?.phase = .starting
        #expect(engine.contradiction == "container web is starting, but its record says that it is down")
    }
}
