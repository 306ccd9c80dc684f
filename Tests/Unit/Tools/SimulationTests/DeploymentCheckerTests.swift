import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Simulation

@Suite struct DeploymentCheckerTests {
    /// The first deployment writes a service, the second takes it over, and the third takes the second over and fails.
    @Test(arguments: [true, false]) func aRollbackIsInheritedOnlyThroughDeploymentsThatHaveOne(rollsBack: Bool) throws {
        var spec = ServiceSpec(name: "shop_web", task: TaskSpec(container: ContainerSpec(image: "v1")))
        spec.task.container.labels[StackWish.releaseLabel] = "1"
        let service = ClusterObject.service(Service(id: ServiceID(value: 1), spec: spec))
        let (tables, coverage) = (ClusterTables(objects: [service], index: 1), CoverageCounter())
        var checker = DeploymentChecker()
        var records: [StoredDeployment] = []
        for number: UInt64 in 1...3 {
            var record = StoredDeployment(
                id: DeploymentID(value: UInt128(number)), stack: "shop", author: Author(name: "ann"))
            record.hasPlan = true
            var wish = StackWish(stack: "shop", release: number, parts: [.init(name: spec.name, image: "v1")])
            wish.rollsBack = number != 2 || rollsBack
            checker.note(wish, as: record.id)
            records.append(record)
        }
        func start(_ index: Int) -> StateChange { StateChange(before: nil, after: .deployment(records[index])) }
        func end(_ index: Int, _ cause: DeploymentCause) -> StateChange {
            var ended = records[index]
            ended.finish(cause, "", now: .zero)
            return StateChange(before: .deployment(records[index]), after: .deployment(ended))
        }
        let step = StateChange(before: .deployment(records[0]), after: .deployment(records[0]))
        try checker.check([step, StateChange(before: nil, after: service)], tables, coverage)
        try checker.check([end(0, .superseded), start(1)], tables, coverage)
        try checker.check([end(1, .superseded), start(2)], tables, coverage)
        let isAccepted = (try? checker.check([end(2, .tasksFailed)], tables, coverage)) != nil
        #expect(isAccepted == !rollsBack)
    }
}
