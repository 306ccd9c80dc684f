import ClusterModel
import DeviceInterface
import Primitives
import Testing

@testable import WorkerNode

@Suite struct RequestedDevicesTests {
    private func choices(
        _ requests: [DeviceRequest], visible: String?, units: [String] = []
    ) -> [DeviceRequest.Choice] {
        var spec = TaskSpec(container: ContainerSpec(image: "web"))
        spec.container.host.deviceRequests = requests
        var task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 1), slot: 1, name: "web.1", serviceName: "web",
            serviceVersion: 0, spec: spec, ports: [])
        task.genericResources = units.isEmpty ? [] : [GenericResource(kind: "gpu", amount: .named(units))]
        return task.deviceRequests(environment: visible.map { ["NVIDIA_VISIBLE_DEVICES=\($0)"] } ?? []).map(\.choice)
    }

    @Test func theVariableOnlyChoosesAmongTheCardsOfTheRuntime() {
        #expect(choices([], visible: "all") == [])
        #expect(choices([.ofRuntime], visible: nil) == [])
        #expect(choices([.ofRuntime], visible: "0,1") == [.named(["0", "1"])])
        #expect(choices([DeviceRequest(kind: "", choice: .first(count: 1))], visible: "all") == [.first(count: 1)])
    }

    @Test func aReservedUnitWithADevicesNameIsTheOnlyCard() {
        #expect(choices([], visible: nil, units: ["GPU-5e1f", "/dev/dri/card0"]) == [])
        #expect(choices([.ofRuntime], visible: "all", units: ["nvidia.com/gpu=1"]) == [.named(["1"])])
    }

    @Test func aNodeWithoutAFileNamesTheToolkit() throws {
        let failure = #expect(throws: Failure.self) {
            try RequestedDevices([DeviceRequest(kind: "", choice: .all)], in: DeviceFolders([]).read())
        }
        let message = try #require(failure?.message)
        #expect(message.hasPrefix("this node has no device nvidia.com/gpu=all: "))
        #expect(message.contains("nvidia-container-toolkit") && message.contains("nvidia-ctk cdi generate"))
    }
}
