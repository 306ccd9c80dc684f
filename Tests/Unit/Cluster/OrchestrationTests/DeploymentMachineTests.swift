import ClusterModel
import Deploying
import Testing

@Suite struct DeploymentMachineTests {
    private typealias Ending = DeploymentMachine.Ending

    private func step(_ name: String, _ image: String = "app:2", hook: Bool = false, after: String? = nil)
        -> PlannedService
    {
        let spec = ServiceSpec(name: name, task: TaskSpec(container: ContainerSpec(image: image)))
        var step = PlannedService(name, .update, spec: spec)
        if hook { step.hook = PlannedService.Hook(job: spec) }
        if let after { step.dependencies = [PlannedService.Dependency(after)] }
        return step
    }

    /// The writes in their order, with the hooks in capitals.
    private func order(_ steps: PlannedService..., over image: String? = "app:1") -> String {
        var plan = DeploymentPlan(services: steps)
        plan.skipsConditions = true
        var machine = DeploymentMachine(plan, stack: "shop", timeout: nil)
        var seen = Observation(now: .zero) { _, _ in .due(isAsleep: false) }
        seen.image = { _ in image }
        var text = ""
        while case .perform(let effect, let service, let event) = machine.next(seen) {
            machine.record(event)
            if effect == .startHook { machine.record(DeploymentEvent(.hookEnded, service.name, at: .zero)) }
            text += effect == .startHook ? service.name.uppercased() : service.name
        }
        return text
    }

    @Test func `Only a new image of a hook's service waits for the hook`() {
        #expect(order(step("a"), step("d", "db:2"), step("w", hook: true)) == "dWwa")
        #expect(order(step("a", "a@sha256:1"), step("w", "w@sha256:1", hook: true)) == "Wwa")
        #expect(order(step("a"), step("w", hook: true), over: "app:2") == "aWw")
        #expect(order(step("a"), step("w", hook: true), over: nil) == "aWw")
    }

    @Test func `Hooks keep their order and their dependencies`() {
        #expect(order(step("a", hook: true), step("w", hook: true)) == "AWwa")
        #expect(order(step("a"), step("b", after: "a"), step("w", hook: true, after: "b")) == "abWw")
        #expect(order(step("a"), step("b", "b:2", hook: true, after: "a"), step("w", hook: true)) == "aBbWw")
    }

    @Test func `A stopped stack gets no hook, and so no new image that has one`() throws {
        let plan = DeploymentPlan(services: [step("d", "db:2"), step("w", hook: true, after: "d")])
        func events(over image: String) -> [DeploymentEvent] {
            var machine = DeploymentMachine(plan, stack: "shop", timeout: nil)
            var seen = Observation(now: .zero) { _, _ in .due(isAsleep: false) }
            (seen.isStopped, seen.image) = (true, { _ in image })
            while true {
                switch machine.next(seen) {
                case .perform(_, _, let event), .record(let event): machine.record(event)
                default: return machine.events
                }
            }
        }
        #expect(events(over: "app:2").map(\.kind) == [.written, .written, .finished])
        #expect(events(over: "app:2")[1].warnings.count == 1)
        #expect(events(over: "app:1").map(\.kind) == [.written, .failed])
    }

    private func end(
        _ verdict: Ending.Verdict, rollsBack: Bool = true, _ obstacles: [Ending.Step: Ending.Obstacle] = [:]
    ) -> (steps: [Ending.Step], outcome: Ending.Outcome) {
        var (ending, steps) = (Ending(verdict, rollsBack: rollsBack), [Ending.Step]())
        while let step = ending.next {
            steps.append(step)
            ending.record(obstacles[step])
        }
        return (steps, ending.outcome)
    }

    @Test func `No object is removed after a step that was not taken`() {
        let failed = Ending.Verdict.failed(.tasksFailed, hasChanges: true)
        #expect(end(.stands, [.pruneServices: .refusal]).steps == [.pruneServices])
        #expect(end(failed, [.claimRollback: .rival]).steps == [.claimRollback])
        #expect(end(failed, [.awaitServices: .refusal]).steps.last == .awaitServices)
        #expect(end(failed, rollsBack: false).steps.isEmpty)
    }

    @Test func `A rollback yields to a rival, and fails at a refusal`() {
        let failed = Ending.Verdict.failed(.timedOut, hasChanges: true)
        #expect(end(failed, [.claimRollback: .rival]).outcome == .yielded)
        #expect(end(failed, [.restoreServices: .refusal]).outcome == .rollbackFailed)
        #expect(end(failed).outcome == .rolledBack)
    }
}
