import ClusterModel
import Primitives
import Testing

@testable import Orchestration

@Suite struct HealthValidationTests {
    @Test func `Times below a millisecond are rejected unless already stored`() throws {
        var world = try World(nodes: 1)
        let busy = Healthcheck(test: ["CMD", "true"], interval: .nanoseconds(1))
        let stored = try world.service("old") { $0.task.container.healthcheck = busy }
        func fault(_ check: Healthcheck, _ existing: Service? = nil) -> String? {
            var spec = existing?.spec ?? ServiceSpec(name: "new", task: TaskSpec(container: ContainerSpec(image: "a")))
            spec.task.container.healthcheck = check
            do throws(Failure) {
                try ServiceValidation.validate(spec, existing: existing, in: world.tables)
                return nil
            } catch { return error.message }
        }
        #expect(fault(busy) == "ContainerSpec: Interval in Healthcheck cannot be less than 1ms")
        #expect(fault(Healthcheck(test: [], startInterval: .microseconds(999)))?.contains("StartInterval") == true)
        #expect(fault(Healthcheck(test: [], interval: .milliseconds(1))) == nil)
        #expect(fault(busy, stored) == nil)
        var corrected = stored
        corrected.previousSpec = stored.spec
        corrected.spec.task.container.healthcheck = nil
        #expect(fault(busy, corrected) == nil)
    }
}
