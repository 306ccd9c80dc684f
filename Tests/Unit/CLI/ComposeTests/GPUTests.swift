import ClusterModel
import Compose
import Testing

/// The ways in which files ask for GPUs.
@Suite struct GPUTests {
    private static let offered = ["0", "1", "GPU-5e1f", "all"].map { "nvidia.com/gpu=\($0)" }
    private static func reserved(_ request: String) -> String {
        "deploy: {resources: {reservations: {devices: [{\(request)}]}}}"
    }

    private static let ways: [(String, [String])] = [
        ("gpus: all", ["all"]), ("gpus: 2", ["0", "1"]), ("gpus: 0", []),
        ("gpus: [{driver: nvidia, count: -1}]", ["all"]),
        (reserved("capabilities: [gpu]"), ["all"]),
        (reserved("driver: nvidia, count: 1, capabilities: [gpu, compute, video]"), ["0"]),
        (reserved("driver: nvidia, count: all, capabilities: [utility]"), ["all"]),
        (reserved("driver: nvidia, count: 1, device_ids: [1, GPU-5e1f], capabilities: [gpu]"), ["1", "GPU-5e1f"]),
        (reserved("driver: cdi, device_ids: [nvidia.com/gpu=1], capabilities: [gpu]"), ["1"]),
        ("devices: [nvidia.com/gpu=all]", ["all"]), ("devices: [{source: nvidia.com/gpu=0}]", ["0"]),
        ("runtime: nvidia", ["all"]),
        ("runtime: nvidia\nenvironment: {NVIDIA_VISIBLE_DEVICES: '0, 1'}", ["0", "1"]),
        ("runtime: nvidia\nenvironment: {NVIDIA_VISIBLE_DEVICES: void}", []),
        ("runtime: nvidia\nenvironment: {NVIDIA_VISIBLE_DEVICES: all}\ngpus: 1", ["0"]),
        ("environment: {NVIDIA_VISIBLE_DEVICES: all}", []),
    ]

    @Test(arguments: ways) func aRequestNamesItsCardsAndReservesNothing(lines: String, names: [String]) throws {
        let plan = try load(webFile(lines))
        let task = try #require(plan.services.first).spec.task
        let found = task.container.neededDevices.flatMap { $0.names(among: Self.offered) }
        #expect(found == names.map { "nvidia.com/gpu=\($0)" })
        #expect(task.reservations.generic.isEmpty && plan.warnings.isEmpty)
    }

    @Test(arguments: ways.map(\.0)) func anExportKeepsTheRequest(lines: String) throws {
        let spec = try web(lines).spec
        let text = StackWriter.text(of: "app", services: ["web": spec], networks: []).0
        let read = try #require(try load(text).services.first).spec
        #expect(read.task.container.host.deviceRequests == spec.task.container.host.deviceRequests)
    }

    @Test func aRequestWithoutADriverTakesTheKindOfItsNode() throws {
        let requests = try web("gpus: all").spec.task.container.neededDevices
        let amd = ["amd.com/gpu=0", "amd.com/gpu=1"]
        #expect(requests.flatMap { $0.names(among: amd) } == amd)
        #expect(requests.firstMissing(among: []) == "nvidia.com/gpu=all")
    }

    @Test(arguments: [
        ("gpus: [{driver: intel}]", "use nvidia, amd or cdi"), ("gpus: [{device_ids: ['0,1']}]", "list each by itself"),
        (reserved("driver: cdi, device_ids: ['0']"), "needs device ids such as nvidia.com/gpu=0"),
        ("devices: [gpu=all]", "or a CDI name such as nvidia.com/gpu=all"),
    ])
    func aMistakeSaysWhatToWrite(lines: String, text: String) {
        let error = #expect(throws: ComposeError.self) { try load(webFile(lines)) }
        #expect(error?.description.contains(text) == true)
    }

    @Test func aWebServiceWithAGPUStopsFirst() throws {
        #expect(try web("gpus: all\nports: ['80:80']").spec.update.order == .stopFirst)
    }
}
