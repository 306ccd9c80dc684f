import ClusterModel
import LinuxSystem
import Primitives
import Testing

@testable import NodeNetwork

extension NodeNetwork {
    /// Sets up the state after a start, but without a connection to a network process.
    fileprivate func prepare(_ process: NetworkProcess, former task: ClusterTask) throws {
        let thread = try NamespaceThread()
        try thread.start(name: "network")
        let kernel = KernelSlot(folder: runFolder, thread: thread, process: process)
        threads = Threads(thread: thread, kernel: kernel, process: process, repair: Task {}, proxyWatch: Task {})
        awaited = []
        former = [(task, thread.host)]
    }

    fileprivate func end() { threads?.thread.stop() }
}

@Suite struct RestoreTests {
    @Test func `Unclaimed containers are dropped on retry after the first takeover fails`() async throws {
        // The namespace cannot be created, because the directory does not exist.
        let network = NodeNetwork(runFolder: "/nowhere/network")
        let process = try NetworkProcess(folder: "/nowhere/network", cgroup: nil) { _ in }
        let gone = TaskID(value: 7)
        process.take(.container(ServedContainer(task: gone, networks: [], upstreams: nil)))
        let lone = ClusterTask(
            id: TaskID(value: 8), serviceID: ServiceID(value: 1), slot: 1, name: "lone.1", serviceName: "lone",
            serviceVersion: 1, spec: TaskSpec(container: ContainerSpec(image: "none")))
        try await network.prepare(process, former: lone)
        await #expect(throws: (any Error).self) { try await network.takeFormer() }
        #expect(process.containers == [gone])
        // The task's container exits, and the next repair runs.
        await network.forget(lone.id)
        try await network.takeFormer()
        #expect(process.containers.isEmpty)
        await network.end()
    }
}
