import ContainerRuntime
package import EnginePorts
package import LinuxSystem
import NodeProbes
import Primitives

/// Reads the resource usage of this node's containers from the kernel.
final class ContainerMeter: UsageMeter {
    private let containers: NodeContainers
    private let gauges = ContainerGauges()

    init(_ containers: NodeContainers) { self.containers = containers }

    func read(_ ids: [String]) async -> [UsageReading] {
        let runs = await containers.runs(of: ids)
        let machine = MachineUsage()
        var readings = (try? await gauges.read(runs.compactMap(\.process)))?.makeIterator()
        return zip(ids, runs).map { id, run in
            if run.process != nil, let reading = readings?.next() {
                return .running(ContainerUsage(reading, of: machine))
            }
            // Any gauges that are still open belong to a run that has ended.
            gauges.forget(id)
            if case .nowhere = run { return .gone }
            return .resting
        }
    }

    func forget(_ id: String) { gauges.forget(id) }
}

/// Whether a container is running, stopped or unknown.
enum ContainerRun: Sendable {
    case running(Container)
    case resting
    /// There is no such container here.
    case nowhere

    var process: Container? {
        if case .running(let container) = self { container } else { nil }
    }
}

/// Machine-wide figures, shared by all containers of one reading.
private struct MachineUsage {
    let time = Clock.wallTime
    let cpus = MachineSize.cpus
    let memoryBytes = UInt64(max(0, MachineSize.memoryBytes))
    /// Total time of all CPUs, busy or idle: the first line of /proc/stat without guest time, which user time already
    /// includes (proc_stat(5)).
    let cpuNanoseconds: UInt64

    init() {
        let line = (try? File.readText("/proc/stat"))?.split(separator: "\n").first ?? ""
        let ticks = line.split(separator: " ").dropFirst().prefix(8).compactMap { UInt64($0) }.reduce(0, +)
        cpuNanoseconds = ticks * 10_000_000
    }
}

extension ContainerUsage {
    fileprivate init(_ reading: ContainerGauges.Reading, of machine: MachineUsage) {
        self.init()
        let counted = reading.cgroup
        time = machine.time
        cpuNanoseconds = counted.cpuNanoseconds
        userNanoseconds = counted.cpuUserNanoseconds
        systemNanoseconds = counted.cpuSystemNanoseconds
        periods = counted.periods
        throttledPeriods = counted.throttledPeriods
        throttledNanoseconds = counted.throttledNanoseconds
        machineCPUNanoseconds = machine.cpuNanoseconds
        onlineCPUs = machine.cpus
        memoryBytes = counted.memoryBytes
        memoryDetails = counted.memoryDetails
        memoryLimitBytes = min(counted.memoryLimitBytes ?? machine.memoryBytes, machine.memoryBytes)
        processes = counted.pids
        processLimit = counted.pidsLimit ?? 0
        interfaces = reading.interfaces.map(Interface.init)
        devices = counted.blockDevices.map {
            var device = BlockDevice(
                major: UInt64($0.major), minor: UInt64($0.minor), readBytes: $0.readBytes,
                writtenBytes: $0.writtenBytes)
            (device.reads, device.writes) = ($0.reads, $0.writes)
            return device
        }
        extras = counted.extras
    }
}

extension ContainerUsage.Interface {
    package init(_ counters: InterfaceCounters) {
        self.init(name: counters.name)
        let (received, sent) = (counters.received, counters.sent)
        (receivedBytes, receivedPackets) = (received.bytes, received.packets)
        (receiveErrors, receiveDrops) = (received.errors, received.drops)
        (sentBytes, sentPackets) = (sent.bytes, sent.packets)
        (sendErrors, sendDrops) = (sent.errors, sent.drops)
    }
}
