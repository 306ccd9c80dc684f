public import LinuxSystem
import Synchronization

/// Samples the resource usage of containers: one thread reads all of them, through files that stay open between
/// samples.
public final class ContainerGauges: Sendable {
    public struct Reading: Sendable {
        public var cgroup: CgroupStatistics
        /// Excludes loopback; empty if the container uses the host's network.
        public var interfaces: [InterfaceCounters]
    }

    /// Valid for one run: a restarted container has new cgroups and a new network namespace.
    fileprivate struct Gauge {
        let container: Container
        let cgroup: CgroupGauge
        let hasOwnNetwork: Bool
    }

    fileprivate struct State {
        /// By the container's id.
        var gauges: [String: Gauge] = [:]
        /// The names of the memory counters in the last sample, reused because they are the same for all containers.
        var names: NamedCounts.Names?
    }

    private let state = Mutex(State())

    public init() {}

    /// Returns one reading per container, in the same order.
    public func read(_ containers: [Container]) async throws -> [Reading] {
        guard let pool = containers.first?.runtime.pool else { return [] }
        return try await pool.run { [self] in
            state.withLock { state in
                let machine = ContainerGauges.network(ofProcess: "self")
                return containers.map { state.read($0, machine) }
            }
        }
    }

    /// Closes the files kept open for a container.
    public func forget(_ id: String) { state.withLock { _ = $0.gauges.removeValue(forKey: id) } }

    fileprivate static func network(ofProcess process: String) -> FileIdentity? {
        try? FileIdentity(try File.open("/proc/\(process)/ns/net", File.pathOnly))
    }
}

extension ContainerGauges.State {
    /// - Parameter machine: the host's network namespace.
    fileprivate mutating func read(_ container: Container, _ machine: FileIdentity?) -> ContainerGauges.Reading {
        let gauge = gauge(of: container, machine)
        let statistics = gauge.cgroup.read(like: names)
        names = statistics.memoryDetails.names
        let interfaces = gauge.hasOwnNetwork ? try? InterfaceCounters.all(ofProcess: container.pid) : nil
        return ContainerGauges.Reading(
            cgroup: statistics, interfaces: (interfaces ?? []).filter { $0.name != "lo" })
    }

    private mutating func gauge(of container: Container, _ machine: FileIdentity?) -> ContainerGauges.Gauge {
        if let known = gauges[container.id], known.container === container { return known }
        let own = ContainerGauges.network(ofProcess: "\(container.pid)")
        let gauge = ContainerGauges.Gauge(
            container: container, cgroup: CgroupGauge(container.paths.cgroup), hasOwnNetwork: own != machine)
        // Beyond the limit, files are reopened for each sample.
        if gauges.count < RuntimeLimits.openGauges || gauges[container.id] != nil { gauges[container.id] = gauge }
        return gauge
    }
}
