import ClusterModel
import Primitives
import SettingParsers
import Testing

/// Tasks and their specs have so many fields that the compiler (6.3.1) lost parts of them across async functions when a
/// coroutine (`_read`) yielded them. That crashed about every second run of this suite.
@Suite struct LargeValueTests {
    private protocol Runtime: Sendable {
        func prepare(_ task: ClusterTask, secrets: [Secret]) async throws -> String
    }

    private actor Images {
        func find(_ name: String, for task: ClusterTask) async -> String {
            await Task.yield()
            return name + task.name
        }
    }

    private final class Containers: Runtime {
        let images = Images()

        func prepare(_ task: ClusterTask, secrets: [Secret]) async throws -> String {
            let own = onThisNode(task)
            let image = await images.find(own.spec.container.image, for: task)
            return image + own.spec.container.arguments.joined()
        }

        private func onThisNode(_ task: ClusterTask) -> ClusterTask {
            var own = task
            own.spec.container = own.spec.container.withHostGateway("192.0.2.1")
            return own
        }
    }

    private actor Agent {
        let runtime: any Runtime = Containers()

        func prepare(_ task: ClusterTask) -> Task<String?, Never> {
            Task { [runtime] in try? await runtime.prepare(task, secrets: []) }
        }
    }

    @Test func aTaskStaysIntactAcrossAsyncCalls() async {
        let agent = Agent()
        for number in 0..<2_000 {
            var container = ContainerSpec(image: "an image whose name is on the heap \(number) ")
            container.arguments = [" an argument that is on the heap, too: \(number)"]
            let task = ClusterTask(
                id: TaskID(value: 1), serviceID: ServiceID(value: 1), slot: 1, name: "web.1", serviceName: "web",
                serviceVersion: 1, spec: TaskSpec(container: container))
            let result = await agent.prepare(task).value
            #expect(result == container.image + "web.1" + container.arguments.joined())
        }
    }
}
