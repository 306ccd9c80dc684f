import CNIOLinux
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Glibc
import Logging
import NIOHTTP1
import Primitives
import Synchronization
import Telemetry
import Testing

@testable import EngineAPI
@testable import EnginePorts
// This module also declares `sockaddr_in`. Which declaration the compiler uses depends on which it reads first.
@testable import Problems

/// A manager with a service that has one failed task, and with a failed job.
private struct FakeMetrics: MetricsPort {
    static let service = ServiceID(value: 9)

    func cluster() -> ClusterReading? {
        let spec = ServiceSpec(
            name: "web", labels: ["com.docker.stack.namespace": "shop"],
            task: TaskSpec(container: ContainerSpec(image: "web:1")), mode: .replicated(3))
        var service = Service(id: FakeMetrics.service, spec: spec)
        service.update = UpdateStatus(state: .rollbackStarted, startedAt: .zero, message: "")
        var jobSpec = ServiceSpec(
            name: "job", labels: [:], task: TaskSpec(container: ContainerSpec(image: "job:1")),
            mode: .replicatedJob(completions: 1, concurrent: 1))
        jobSpec.task.restart.condition = .none
        let job = Service(
            id: ServiceID(value: 10), spec: jobSpec, job: JobStatus(startedAt: .zero, decidedUntil: .zero))
        func task(_ id: UInt128, _ state: TaskState, of service: Service) -> ClusterTask {
            let name = service.spec.name
            return ClusterTask(
                id: TaskID(value: id), serviceID: service.id, slot: 1, name: "\(name).1.\(id)", serviceName: name,
                serviceVersion: 0, spec: service.spec.task, status: TaskStatus(state: state))
        }
        let node = Node(
            id: NodeID(value: 3), spec: NodeSpec(role: .worker), status: NodeStatus(state: .down))
        return ClusterReading(
            tables: ClusterTables(
                objects: [
                    .node(node), .service(service), .service(job), .task(task(1, .failed, of: service)),
                    .task(task(2, .running, of: service)), .task(task(3, .failed, of: job)),
                ], index: 1),
            isLeader: true, endedTasks: [service.id: [.failed: 4]])
    }

    func machine() async -> MachineReading {
        var usage = ContainerUsage()
        (usage.cpuNanoseconds, usage.onlineCPUs, usage.memoryLimitBytes) = (7_500_000_000, 2, 4 << 30)
        return MachineReading(
            usage: usage, disk: .init(device: "/dev/sda1", usedBytes: 30, bytes: 100, availableBytes: 65),
            deviceNames: ["8:0": "/dev/sda"])
    }

    func responses() async -> [RouteResponses] { [] }
    func write(to exposition: inout Exposition) async { exposition.add(RaftMetric.term, 12) }
}

/// Collects logged warnings and errors.
private final class Complaints: Sendable {
    private let kept = Mutex<[String]>([])
    var texts: [String] { kept.withLock { $0 } }

    struct Handler: LogHandler {
        let complaints: Complaints
        var logLevel = Logger.Level.warning
        var metadata: Logger.Metadata = [:]

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) { complaints.kept.withLock { $0.append("\(event.message)") } }
    }
}

@Suite struct MetricsTests {
    private func lines(_ engine: FakeEngine, _ path: String = "/metrics") async throws -> [Substring] {
        let answer = try await TestClient(engine: engine).get(path)
        #expect(answer.status == 200)
        return answer.text.split(separator: "\n")
    }

    @Test func `Cluster metrics count nodes and tasks by state and label services by name`() async throws {
        try await FakeEngine.serve(metrics: FakeMetrics()) { engine in
            let lines = try await lines(engine)
            let labels = #"service="web",stack="shop",mode="replicated""#
            for line in [
                #"swarm_manager_nodes{state="down"} 1"#, #"swarm_manager_nodes{state="ready"} 0"#,
                "swarm_manager_leader 1", #"swarm_manager_tasks_total{state="running"} 1"#, "swarm_raft_term 12",
                "swarm_service_desired_tasks{\(labels)} 3", "swarm_service_running_tasks{\(labels)} 1",
                "swarm_service_ended_tasks_total{\(labels),state=\"failed\"} 4",
                "swarm_service_ended_tasks_total{\(labels),state=\"rejected\"} 0",
                "swarm_service_update_info{\(labels),state=\"rollback_started\"} 1",
                #"swarm_service_update_info{service="job",mode="replicated-job",state="paused"} 1"#,
                #"swarm_metrics_omitted{kind="service"} 0"#,
            ] { #expect(lines.contains(line[...]), "\(line)") }
            #expect(lines.contains { $0.hasPrefix("swarm_manager_node_up{") && $0.hasSuffix("} 0") })
        }
    }

    /// - Returns: the desired task count according to the API and according to the metrics.
    private func wanted(
        _ mode: ServiceMode, _ condition: RestartCondition, _ states: [TaskState]
    ) -> [UInt64] {
        var spec = ServiceSpec(
            name: "once", labels: [:], task: TaskSpec(container: ContainerSpec(image: "once:1")), mode: mode)
        spec.task.restart.condition = condition
        let service = Service(id: FakeMetrics.service, spec: spec)
        var objects = [ClusterObject.service(service)]
        for (index, state) in states.enumerated() {
            let task = ClusterTask(
                id: TaskID(value: UInt128(index + 1)), serviceID: service.id, slot: UInt64(index + 1),
                name: "once.\(index + 1)", serviceName: "once", serviceVersion: 0, spec: spec.task,
                status: TaskStatus(state: state))
            objects.append(.task(task))
        }
        let tables = ClusterTables(objects: objects, index: 1)
        return [true, false].map { ServiceStatuses(tables).status(of: service, expectsFinished: $0).DesiredTasks }
    }

    @Test func `Completed tasks that do not restart are not counted as desired`() {
        #expect(wanted(.replicated(3), .none, [.complete, .failed, .running]) == [3, 2])
        #expect(wanted(.replicated(3), .onFailure, [.complete, .complete, .complete]) == [3, 0])
        #expect(wanted(.replicated(3), .any, [.complete, .complete, .running]) == [3, 3])
        // The service was scaled down, and its surplus tasks are about to be removed.
        #expect(wanted(.replicated(1), .none, [.complete, .complete]) == [1, 0])
        #expect(wanted(.global, .onFailure, [.complete, .failed, .running]) == [2, 2])
        #expect(wanted(.global, .any, [.complete, .running]) == [2, 2])
    }

    @Test func `Container metrics use the names and labels of cAdvisor`() async throws {
        try await FakeEngine.serve(metrics: FakeMetrics()) { engine in
            var config = Docker.ContainerConfig()
            config.Image = "web:1"
            config.Cmd = Docker.Words(["sleep", "1000"])
            config.Labels = ["com.docker.swarm.service.name": "web"]
            var request = Docker.ContainerCreate(config: config)
            request.HostConfig = Docker.HostConfig()
            request.HostConfig?.NanoCpus = 500_000_000
            request.HostConfig?.Memory = 64 << 20
            let (id, _) = try await engine.containers.create(ContainerRequest(name: "box", definition: request))
            _ = try await engine.containers.start("box")
            let lines = try await lines(engine)
            let labels =
                #"id="/docker/\#(id)",image="web:1",name="box",container_label_com_docker_swarm_service_name="web""#
            for line in [
                "container_cpu_usage_seconds_total{\(labels),cpu=\"total\"} 0.5",
                "container_memory_working_set_bytes{\(labels)} \(32 << 20)",
                "container_memory_rss{\(labels)} \(32 << 20)",
                "container_network_receive_bytes_total{\(labels),interface=\"eth0\"} 1000",
                "container_fs_writes_bytes_total{\(labels),device=\"/dev/sda\"} 8192",
                "container_memory_swap{\(labels)} 4096", "container_oom_events_total{\(labels)} 2",
                "container_pressure_cpu_waiting_seconds_total{\(labels)} 1.5",
                "container_spec_cpu_quota{\(labels)} 50000", "container_spec_memory_limit_bytes{\(labels)} \(64 << 20)",
                #"container_cpu_usage_seconds_total{id="/",cpu="total"} 7.5"#,
                #"container_fs_limit_bytes{id="/",device="/dev/sda1"} 100"#, "machine_cpu_cores 2",
                #"engine_daemon_container_states_containers{state="running"} 1"#,
            ] { #expect(lines.contains(line[...]), "\(line)") }
            // A value that the kernel does not report is omitted, not shown as 0.
            #expect(!lines.contains { $0.hasPrefix("container_memory_failcnt{") })
            try await engine.containers.remove("box", force: true, withVolumes: false)
        }
    }

    @Test func `Each metric is declared and its samples form one group`() async throws {
        try await FakeEngine.serve(metrics: FakeMetrics()) { engine in
            let lines = try await lines(engine)
            let types = lines.filter { $0.hasPrefix("# TYPE ") }.map { $0.split(separator: " ")[2] }
            #expect(Set(types).count == types.count)
            #expect(Set(types.map(String.init)).isSubset(of: Metrics.all.map(\.name)))
            // The samples after a TYPE line belong to that metric.
            var current: Substring = ""
            for line in lines where !line.hasPrefix("# HELP ") {
                if line.hasPrefix("# TYPE ") { current = line.split(separator: " ")[2] }
                #expect(line.hasPrefix("# ") || line.hasPrefix(current), "\(line)")
            }
        }
    }

    @Test func `Requests are counted by route pattern, not by path`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            for path in [
                "/_ping", "/services/a", "/v1.47/services/b", "/images/library/web:1/json", "/made/up", "/made/up/too",
            ] { _ = try await client.get(path) }
            let lines = try await lines(engine)
            for line in [
                #"swarm_api_requests_total{method="GET",route="/_ping",code="200"} 1"#,
                #"swarm_api_requests_total{method="GET",route="/services/{name}",code="404"} 2"#,
                #"swarm_api_requests_total{method="GET",route="/images/{name}/json",code="404"} 1"#,
                #"swarm_api_requests_total{route="unknown",code="404"} 2"#,
                #"swarm_api_request_latency_seconds_count{method="GET",route="/services/{name}"} 2"#,
            ] { #expect(lines.contains(line[...]), "\(line)") }
        }
    }

    @Test func `Node stats include the machine only on request`() async throws {
        try await FakeEngine.serve(metrics: FakeMetrics()) { engine in
            let path = "/nodes/\(NodeID(value: 77))/stats?one-shot=1"
            let client = TestClient(engine: engine)
            #expect(try await client.get(path).decoded([Docker.ContainerStats].self).allSatisfy { !$0.id.isEmpty })
            let machine = try await client.get(path + "&machine=1").decoded([Docker.ContainerStats].self).first
            #expect(machine?.id == "" && machine?.cpu_stats.cpu_usage.total_usage == 7_500_000_000)
            let disk = try #require(machine?.disk_stats)
            #expect([disk.used_bytes, disk.available_bytes, disk.used_inodes, disk.total_inodes] == [30, 65, 0, 0])
        }
    }

    @Test func `The Accept header selects the OpenMetrics format`() async throws {
        try await FakeEngine.serve { engine in
            let answer = try await TestClient(engine: engine).send(
                "GET", "/metrics", headers: ["Accept": "application/openmetrics-text;version=1.0.0"])
            #expect(answer.headers.first(name: "content-type")?.hasPrefix("application/openmetrics-text") == true)
            #expect(answer.text.hasSuffix("\n# EOF\n"))
        }
    }

    @Test(arguments: ["", "9323", ":9323", "host", "host:", "host:0", "host:70000"])
    func `An address needs a host and a port`(text: String) {
        #expect(throws: Failure.self) { try MetricsListener(text) }
    }

    @Test func `An address of IPv6 stands in brackets`() throws {
        let listener = try MetricsListener("[2001:db8::1]:9323").listener
        #expect(listener.host == "2001:db8::1" && listener.port == 9323)
    }

    /// Returns a port that is currently free.
    private func freePort() throws -> UInt16 {
        let (descriptor, port) = try listen()
        close(descriptor)
        return port
    }

    /// Listens on a free port of `127.0.0.1`.
    private func listen() throws -> (descriptor: Int32, port: UInt16) {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = INADDR_LOOPBACK.bigEndian
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let result = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, size) == 0 && getsockname(descriptor, $0, &size) == 0
                    && Glibc.listen(descriptor, 1) == 0
            }
        }
        try #require(result)
        return (descriptor, UInt16(bigEndian: address.sin_port))
    }

    @Test(.timeLimit(.minutes(1)))
    func `A metrics port in use is logged once and retried until it is free`() async throws {
        let (other, port) = try listen()
        let listener = try MetricsListener("127.0.0.1:\(port)")
        let pause = Duration.milliseconds(10)
        let api = EngineAPI.fake
        let complaints = Complaints()
        let logger = Logger(label: "metrics") { _ in Complaints.Handler(complaints: complaints) }
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                try await listener.run(api, logger, pause: pause) { host, port in "other (\(host), \(port))" }
                Issue.record("it has ended")
            }
            while complaints.texts.isEmpty { await Task.yield() }
            // Wait for enough retries that a second warning would have been logged.
            try await Task.sleep(for: pause * 20)
            let text =
                "metrics are not served at 127.0.0.1:\(port) for now: port \(port) is in use by "
                + "other (127.0.0.1, \(port)); stop it, or use another port for --metrics-address"
            #expect(complaints.texts == [text])
            close(other)
            var answer = ""
            while !answer.hasPrefix("HTTP/1.1 404 ") {
                if let client = try? RawConnection(port: port) {
                    await client.send(Array("GET / HTTP/1.1\r\nHost: x\r\n\r\n".utf8))
                    answer = await client.head()
                }
                await Task.yield()
            }
            group.cancelAll()
        }
    }

    @Test(.timeLimit(.minutes(1)))
    func `The metrics listener serves a connection over its limit after another closes`() async throws {
        let port = try freePort()
        var listener = try MetricsListener("127.0.0.1:\(port)")
        listener.listener.connections = 1
        let api = EngineAPI.fake
        var logger = Logger(label: "metrics")
        logger.logLevel = .error
        try await withThrowingTaskGroup(of: Void.self) { [listener, logger] group in
            group.addTask { try await listener.run(api, logger) { _, _ in nil } }
            var first: RawConnection?
            while first == nil {
                first = try? RawConnection(port: port)
                await Task.yield()
            }
            let request = Array("GET / HTTP/1.1\r\nHost: x\r\n\r\n".utf8)
            func isServed() async -> Bool {
                await first?.send(request)
                guard await first?.head().hasPrefix("HTTP/1.1 404 ") == true else { return false }
                return await first?.read(24) == Array("metrics are at /metrics\n".utf8)
            }
            // Pending connections are accepted in a batch, so have the first one served before opening the second.
            #expect(await isServed())
            let second = try RawConnection(port: port)
            await second.send(request)
            for _ in 0..<20 { #expect(await isServed()) }
            #expect(!second.hasInput)
            first = nil
            #expect(await second.head().hasPrefix("HTTP/1.1 404 "))
            group.cancelAll()
        }
    }
}
