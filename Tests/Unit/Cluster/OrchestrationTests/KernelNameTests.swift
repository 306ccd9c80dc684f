import ClusterModel
import Primitives
import Testing

@testable import Orchestration

@Suite struct KernelNameTests {
    /// Older versions left this check to the nodes, which rejected the tasks.
    @Test func `Unknown capabilities and ulimits are rejected unless already stored`() throws {
        var world = try World(nodes: 1)
        let stored = try world.service("old") {
            $0.task.container.capabilitiesAdded = ["CAP_NET_ADMINN"]
            $0.task.container.ulimits = [Ulimit(name: "nofiles", soft: 1, hard: 1)]
        }
        func fault(_ existing: Service? = nil, _ change: (inout ContainerSpec) -> Void) -> String? {
            var spec = existing?.spec ?? ServiceSpec(name: "new", task: TaskSpec(container: ContainerSpec(image: "a")))
            change(&spec.task.container)
            do throws(Failure) {
                try ServiceValidation.validate(spec, existing: existing, in: world.tables)
                return nil
            } catch { return error.message }
        }
        #expect(fault(stored) { $0.environment = ["A=1"] } == nil)
        #expect(fault(stored) { $0.capabilitiesDropped = ["KILL", "SETUIT"] }?.contains("SETUIT") == true)
        #expect(
            fault { $0.capabilitiesAdded = ["CAP_NET_ADMINN"] }
                == "ContainerSpec: \"CAP_NET_ADMINN\" is not a capability; did you mean NET_ADMIN?")
        #expect(
            fault { $0.ulimits = [Ulimit(name: "nofiles", soft: 1, hard: 1)] }
                == "ContainerSpec: \"nofiles\" is not a limit of processes; did you mean nofile?")
        #expect(
            fault {
                $0.capabilitiesAdded = ["ALL", "net_admin", "CAP_BPF"]
                $0.ulimits = [Ulimit(name: "memlock", soft: -1, hard: -1)]
            } == nil)
    }
}
