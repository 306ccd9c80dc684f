import ClusterModel
import Orchestration
import Primitives
import Testing

@Suite struct AliasWarningTests {
    @Test(arguments: [(63, 0), (64, 1)])
    func `An alias that DNS cannot carry is accepted with a warning`(length: Int, warnings: Int) throws {
        var world = try World(nodes: 1)
        let network = Network(id: NetworkID(value: 77), spec: NetworkSpec(name: "back"))
        try world.create(.network(network))
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "a")))
        let alias = String(repeating: "a", count: length)
        spec.task.networks = [NetworkAttachmentSpec(network: network.id, aliases: [alias])]
        try ServiceValidation.validate(spec, in: world.tables)
        #expect(ServiceValidation.warningsOfAliases(in: spec).count == warnings)
    }
}
