import ClusterModel
import DockerSchema
import Primitives
import Testing

@Suite struct ContainerSettingTests {
    /// `docker inspect` of a task shows each setting in the field that `docker run` sends. Services have separate tests
    /// for their whole spec.
    @Test func aTaskHasEachSettingWhereAPlainContainerHasIt() throws {
        var spec = TaskSpec(container: try Samples.fullSpec().task.container)
        spec.container.host = HostSettings()
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 2), slot: 1, name: "web.1", serviceName: "web",
            serviceVersion: 0, spec: spec)
        let back = try TaskSpec(Docker.ContainerCreate(task, labels: [:]), mounts: []).container
        func check<Value: Equatable>(_ settings: [ContainerSetting<Value>]) {
            for setting in settings {
                let value = spec.container[keyPath: setting.model]
                #expect(back[keyPath: setting.model] == value, "\(setting.key)")
                let usual = ContainerSpec(image: "")[keyPath: setting.model]
                #expect(value != usual, "the sample has no \(setting.key)")
            }
        }
        check(ContainerSettings.texts)
        check(ContainerSettings.switches)
        check(ContainerSettings.numbers.map(\.setting))
        check(ContainerSettings.lists)
    }
}
