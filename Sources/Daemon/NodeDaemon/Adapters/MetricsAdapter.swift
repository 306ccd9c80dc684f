import ClusterModel
import ClusterWire
import ContainerRuntime
import EnginePorts
import Glibc
import ImageStore
import LinuxSystem
import ManagerNode
import NodeNetwork
import Primitives
import Telemetry

/// Collects the metrics of the node and, on a manager, of the cluster.
struct MetricsAdapter: MetricsPort {
    let daemon: Daemon
    let node: Machine
    /// The node's state directory.
    let state: String
    private let begun = Clock.wallTime

    func cluster() -> ClusterReading? {
        guard let manager = daemon.runtime?.manager else { return nil }
        return ClusterReading(
            tables: manager.tables, isLeader: manager.isLeader, endedTasks: manager.endedTasks.counts)
    }

    func machine() async -> MachineReading { MachineFigures.read(diskOf: state) }

    func responses() async -> [RouteResponses] {
        await node.responses().map { route in
            RouteResponses(
                host: route.host, path: route.path, service: route.service,
                responses: route.counts.values.reduce(0, &+), errors: route.counts["5xx"] ?? 0,
                abandoned: route.abandoned)
        }
    }

    func write(to exposition: inout Exposition) async {
        let runtime = daemon.runtime
        exposition.add(EngineMetric.isManager, runtime?.manager != nil)
        if let credentials = runtime?.credentials.current {
            let (identity, end) = (credentials.identity, credentials.certificate.validity.end)
            exposition.add(
                EngineMetric.node, 1,
                ["swarm_id": identity.cluster.description, "node_id": identity.node.description])
            exposition.add(EngineMetric.certificateEnd, UInt64(max(0, end.nanoseconds / 1_000_000_000)))
            if let end = credentials.rootEnd {
                exposition.add(EngineMetric.rootEnd, UInt64(max(0, end.nanoseconds / 1_000_000_000)))
            }
        }
        await runtime?.manager?.write(to: &exposition)
        // No counters are available without the network process. Its absence is logged elsewhere.
        if let counters = try? await node.networkCounters() { counters.write(to: &exposition) }
        await node.writeResponses(to: &exposition)
        node.containerCounts.write(to: &exposition)
        if let images = try? node.images.store() { images.write(to: &exposition) }
        writeProcess(to: &exposition)
    }

    private func writeProcess(to exposition: inout Exposition) {
        var usage = rusage()
        if getrusage(RUSAGE_SELF.rawValue, &usage) == 0 {
            let times = [usage.ru_utime, usage.ru_stime]
            let nanoseconds = times.reduce(0) { $0 + UInt64($1.tv_sec) * 1_000_000_000 + UInt64($1.tv_usec) * 1_000 }
            exposition.add(EngineMetric.processTime) { $0.add(nanoseconds: nanoseconds) }
        }
        // Virtual size, then resident size, in pages (proc_pid_statm(5)).
        let pages = ((try? File.readText("/proc/self/statm")) ?? "").split(separator: " ").prefix(2).compactMap {
            UInt64($0)
        }
        if pages.count == 2 {
            let bytes = UInt64(sysconf(Int32(_SC_PAGESIZE)))
            exposition.add(EngineMetric.processAddresses, pages[0] * bytes)
            exposition.add(EngineMetric.processMemory, pages[1] * bytes)
        }
        // Subtract the descriptor that reads the directory.
        if let files = try? File.names(in: "/proc/self/fd") {
            exposition.add(EngineMetric.processFiles, UInt64(max(0, files.count - 1)))
        }
        var limit = rlimit()
        if getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 {
            exposition.add(EngineMetric.processFilesLimit, UInt64(limit.rlim_cur))
        }
        exposition.add(EngineMetric.processStart) { $0.add(nanoseconds: UInt64(max(0, begun.nanoseconds))) }
    }
}
