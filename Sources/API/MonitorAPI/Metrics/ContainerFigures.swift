import EnginePorts
import LinuxSystem
import Primitives
import Telemetry

/// Formats the resource usage of containers and the machine as cAdvisor's metrics. No I/O.
struct ContainerFigures {
    /// A container, or the machine, with its labels.
    struct Observed {
        var labels: MetricLabels
        var usage: ContainerUsage
        /// Nil for the machine.
        var entry: ContainerCensus.Entry?

        /// Labels a container. cAdvisor's `id` label is a cgroup path; this uses the path that the container would have
        /// under Docker.
        init(_ entry: ContainerCensus.Entry, _ usage: ContainerUsage) {
            labels = ["id": "/docker/" + entry.id, "image": entry.image, "name": entry.name]
            labels.add(containerLabels: entry.labels)
            self.usage = usage
            self.entry = entry
        }

        fileprivate init(_ machine: MachineReading) {
            labels = ["id": "/"]
            usage = machine.usage
        }
    }

    private let all: [Observed]
    private let machine: MachineReading?
    private let now: Timestamp

    init(machine: MachineReading?, containers: [Observed], now: Timestamp) {
        all = (machine.map { [Observed($0)] } ?? []) + containers
        self.machine = machine
        self.now = now
    }

    func write(to exposition: inout Exposition) {
        writeTimes(to: &exposition)
        writeMemory(to: &exposition)
        writeNetworks(to: &exposition)
        writeDisks(to: &exposition)
        writePressure(to: &exposition)
        writeLimits(to: &exposition)
    }

    private func add(
        _ metric: some Metric, to exposition: inout Exposition, _ label: (String, String)? = nil,
        _ value: (Observed) -> UInt64?
    ) {
        exposition.add(metric) { samples in
            for observed in all {
                guard let value = value(observed) else { continue }
                samples.add(value, label.map { observed.labels.with($0.0, $0.1) } ?? observed.labels)
            }
        }
    }

    private func add(
        _ metric: UsageMetric, to exposition: inout Exposition, _ label: (String, String)? = nil,
        nanoseconds: KeyPath<ContainerUsage, UInt64>
    ) {
        exposition.add(metric) { samples in
            for observed in all {
                let labels = label.map { observed.labels.with($0.0, $0.1) } ?? observed.labels
                samples.add(nanoseconds: observed.usage[keyPath: nanoseconds], labels)
            }
        }
    }

    private func writeTimes(to exposition: inout Exposition) {
        let now = UInt64(max(0, now.nanoseconds / 1_000_000_000))
        add(UsageMetric.lastSeen, to: &exposition) { _ in now }
        exposition.add(UsageMetric.startTime) { samples in
            for observed in all {
                guard let start = observed.entry?.startedAt else { continue }
                samples.add(nanoseconds: UInt64(max(0, start.nanoseconds)), observed.labels)
            }
        }
        add(.processorTime, to: &exposition, ("cpu", "total"), nanoseconds: \.cpuNanoseconds)
        add(.userTime, to: &exposition, nanoseconds: \.userNanoseconds)
        add(.systemTime, to: &exposition, nanoseconds: \.systemNanoseconds)
        // Throttling is reported only for containers with a CPU quota.
        add(UsageMetric.periods, to: &exposition) { $0.hasQuota ? $0.usage.periods : nil }
        add(UsageMetric.throttledPeriods, to: &exposition) { $0.hasQuota ? $0.usage.throttledPeriods : nil }
        exposition.add(UsageMetric.throttledTime) { samples in
            for observed in all where observed.hasQuota {
                samples.add(nanoseconds: observed.usage.throttledNanoseconds, observed.labels)
            }
        }
        add(UsageMetric.threads, to: &exposition) { $0.entry == nil ? nil : $0.usage.processes }
        add(UsageMetric.processes, to: &exposition) { $0.usage.extras.processes }
        add(UsageMetric.openFiles, to: &exposition) { $0.usage.extras.openFiles }
    }

    private func writeMemory(to exposition: inout Exposition) {
        var places = MemoryPlaces(NamedCounts().names)
        let details = all.map { observed in
            let counts = observed.usage.memoryDetails
            // All containers of a machine have the same counter names in memory.stat, so the indexes are reused.
            if counts.names !== places.names { places = MemoryPlaces(counts.names) }
            return (observed, MemoryDetails(counts, places))
        }
        func add(_ metric: UsageMetric, _ value: (ContainerUsage, MemoryDetails) -> UInt64?) {
            exposition.add(metric) { samples in
                for (observed, details) in details {
                    if let value = value(observed.usage, details) { samples.add(value, observed.labels) }
                }
            }
        }
        add(.memory) { usage, _ in usage.memoryBytes }
        add(.workingSet) { $0.workingSetBytes($1) }
        add(.residentMemory) { $1.anonymous }
        add(.cache) { $1.files }
        add(.mappedFiles) { $1.mappedFiles }
        add(.swap) { $1.swap ?? $0.extras.swapBytes }
        add(.peakMemory) { usage, _ in usage.extras.memoryPeakBytes }
        add(.memoryLimitHits) { usage, _ in usage.extras.memoryLimitHits }
        add(.outOfMemoryKills) { usage, _ in usage.extras.outOfMemoryKills }
        exposition.add(UsageMetric.pageFaults) { samples in
            for (observed, details) in details {
                for (kind, count) in [("pgfault", details.faults), ("pgmajfault", details.majorFaults)] {
                    guard let count else { continue }
                    samples.add(count, observed.labels.with("failure_type", kind).with("scope", "container"))
                }
            }
        }
    }

    private func writeNetworks(to exposition: inout Exposition) {
        let interfaces = all.flatMap { observed in
            observed.usage.interfaces.map { ($0, observed.labels.with("interface", $0.name)) }
        }
        let metrics: [(TrafficMetric, KeyPath<ContainerUsage.Interface, UInt64>)] = [
            (.receivedBytes, \.receivedBytes), (.receivedPackets, \.receivedPackets),
            (.receiveErrors, \.receiveErrors), (.receiveDrops, \.receiveDrops), (.sentBytes, \.sentBytes),
            (.sentPackets, \.sentPackets), (.sendErrors, \.sendErrors), (.sendDrops, \.sendDrops),
        ]
        for (metric, count) in metrics {
            exposition.add(metric) { samples in
                for (interface, labels) in interfaces { samples.add(interface[keyPath: count], labels) }
            }
        }
    }

    private func writeDisks(to exposition: inout Exposition) {
        let devices = all.flatMap { observed in
            observed.usage.devices.map { device in
                let number = "\(device.major):\(device.minor)"
                return (device, observed.labels.with("device", machine?.deviceNames[number] ?? number))
            }
        }
        let metrics: [(TrafficMetric, KeyPath<ContainerUsage.BlockDevice, UInt64>)] = [
            (.readBytes, \.readBytes), (.writtenBytes, \.writtenBytes), (.reads, \.reads), (.writes, \.writes),
        ]
        for (metric, count) in metrics {
            exposition.add(metric) { samples in
                for (device, labels) in devices { samples.add(device[keyPath: count], labels) }
            }
        }
        guard let disk = machine?.disk else { return }
        let labels: MetricLabels = ["id": "/", "device": disk.device]
        exposition.add(TrafficMetric.diskUsage, disk.usedBytes, labels)
        exposition.add(TrafficMetric.diskSize, disk.bytes, labels)
        guard disk.inodes > 0 else { return }
        exposition.add(TrafficMetric.inodes, disk.inodes, labels)
        exposition.add(TrafficMetric.freeInodes, disk.freeInodes, labels)
    }

    private func writePressure(to exposition: inout Exposition) {
        let metrics: [(PressureMetric, PressureMetric, KeyPath<Pressure, Pressure.Times?>)] = [
            (.processorWaiting, .processorStalled, \.cpu), (.memoryWaiting, .memoryStalled, \.memory),
            (.diskWaiting, .diskStalled, \.io),
        ]
        for (waiting, stalled, kind) in metrics {
            let known = all.compactMap { observed in
                observed.usage.extras.pressure[keyPath: kind].map { ($0, observed.labels) }
            }
            exposition.add(waiting) { samples in
                for (times, labels) in known { samples.add(nanoseconds: times.waitingNanoseconds, labels) }
            }
            exposition.add(stalled) { samples in
                for (times, labels) in known { samples.add(nanoseconds: times.stalledNanoseconds, labels) }
            }
        }
    }

    private func writeLimits(to exposition: inout Exposition) {
        func add(_ metric: LimitMetric, _ value: (ContainerCensus.Limits) -> Int64?) {
            self.add(metric, to: &exposition) { observed in
                observed.entry.flatMap { value($0.limits) }.map { UInt64(max(0, $0)) }
            }
        }
        add(.processorPeriod) { $0.periodMicroseconds }
        add(.processorQuota) { $0.quotaMicroseconds > 0 ? $0.quotaMicroseconds : nil }
        add(.processorShares) { $0.shares }
        add(.memory) { $0.memoryBytes }
        add(.memoryReservation) { $0.memoryReservationBytes }
        add(.memoryAndSwap) { $0.memoryAndSwapBytes }
        self.add(LimitMetric.threads, to: &exposition) { $0.entry == nil ? nil : $0.usage.processLimit }
        guard let usage = machine?.usage else { return }
        exposition.add(LimitMetric.machineProcessors, UInt64(max(0, usage.onlineCPUs)))
        exposition.add(LimitMetric.machineMemory, usage.memoryLimitBytes)
        exposition.add(LimitMetric.machineSwap, machine?.swapBytes ?? 0)
    }
}

extension ContainerFigures.Observed {
    fileprivate var hasQuota: Bool { (entry?.limits.quotaMicroseconds ?? 0) > 0 }
}

extension ContainerUsage {
    /// The memory without the cache that can be reclaimed at once.
    var workingSetBytes: UInt64 {
        workingSetBytes(MemoryDetails(memoryDetails, MemoryPlaces(memoryDetails.names)))
    }

    fileprivate func workingSetBytes(_ details: MemoryDetails) -> UInt64 {
        memoryBytes - min(memoryBytes, details.inactiveFiles ?? 0)
    }
}

/// The indexes of the relevant counters in memory.stat. Cgroup v1 prefixes the hierarchical counters with `total_`.
private struct MemoryPlaces {
    let names: NamedCounts.Names
    let inactiveFiles, anonymous, files, mappedFiles, swap, faults, majorFaults: Int?

    init(_ names: NamedCounts.Names) {
        self.names = names
        func place(_ unified: String?, _ legacy: String) -> Int? {
            names.all.firstIndex(of: legacy) ?? unified.flatMap { names.all.firstIndex(of: $0) }
        }
        inactiveFiles = place("inactive_file", "total_inactive_file")
        anonymous = place("anon", "total_rss")
        files = place("file", "total_cache")
        mappedFiles = place("file_mapped", "total_mapped_file")
        swap = place(nil, "total_swap")
        faults = place("pgfault", "total_pgfault")
        majorFaults = place("pgmajfault", "total_pgmajfault")
    }
}

private struct MemoryDetails {
    let inactiveFiles, anonymous, files, mappedFiles, swap, faults, majorFaults: UInt64?

    init(_ counts: NamedCounts, _ places: MemoryPlaces) {
        func count(_ place: Int?) -> UInt64? { place.map { counts.counts[$0] } }
        inactiveFiles = count(places.inactiveFiles)
        anonymous = count(places.anonymous)
        files = count(places.files)
        mappedFiles = count(places.mappedFiles)
        swap = count(places.swap)
        faults = count(places.faults)
        majorFaults = count(places.majorFaults)
    }
}
