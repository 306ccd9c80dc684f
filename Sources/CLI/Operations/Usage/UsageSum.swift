import DockerSchema
import Primitives
import SwarmClient

/// Bytes of network and disk I/O.
struct UsageFlow: Hashable {
    var received = 0.0
    var sent = 0.0
    var read = 0.0
    var written = 0.0

    init() {}

    init(_ sample: Docker.ContainerStats) {
        for interface in (sample.networks ?? [:]).values {
            received += Double(interface.rx_bytes)
            sent += Double(interface.tx_bytes)
        }
        let disk = UsageFigures.disk(sample)
        (read, written) = (Double(disk.read), Double(disk.written))
    }

    /// The rate per second between two samples. A counter that was reset yields 0.
    init(from former: UsageFlow, to latter: UsageFlow, seconds: Double) {
        func rate(_ part: KeyPath<UsageFlow, Double>) -> Double {
            max(0, latter[keyPath: part] - former[keyPath: part]) / seconds
        }
        (received, sent, read, written) = (rate(\.received), rate(\.sent), rate(\.read), rate(\.written))
    }

    mutating func add(_ other: UsageFlow) {
        received += other.received
        sent += other.sent
        read += other.read
        written += other.written
    }
}

/// The usage of a machine, or the sum over one or more containers.
struct UsageSum: Hashable {
    private(set) var tasks = 0
    /// 1 is one busy processor.
    private(set) var processors = 0.0
    private(set) var memory: UInt64 = 0
    /// A machine's total memory, or the sum of the containers' limits.
    private(set) var memoryLimit: UInt64 = 0
    private(set) var processes: UInt64 = 0
    private(set) var flow = UsageFlow()
    /// I/O per second; zero without an earlier sample.
    private(set) var rate = UsageFlow()
    /// The machine's CPU count, by which `processors` is divided; nil for containers, where 100% is one CPU.
    private var machineProcessors: Int?

    init() {}

    init(_ figures: UsageFigures) {
        add(figures)
        if figures.isMachine { machineProcessors = figures.sample?.cpu_stats.online_cpus }
    }

    mutating func add(_ figures: UsageFigures) {
        guard let sample = figures.sample else { return }
        tasks += 1
        processors += figures.cpuShare
        memory += UsageFigures.memory(sample)
        memoryLimit += sample.memory_stats.limit ?? 0
        processes += sample.pids_stats.current ?? 0
        let flow = UsageFlow(sample)
        self.flow.add(flow)
        guard let earlier = figures.earlier, let begin = Timestamp(rfc3339: earlier.read),
            let end = Timestamp(rfc3339: sample.read), end > begin
        else { return }
        let seconds = Double((end - begin).wholeNanoseconds) / 1e9
        rate.add(UsageFlow(from: UsageFlow(earlier), to: flow, seconds: seconds))
    }

    func weight(by order: ClusterUsage.Order) -> Double {
        switch order {
        case .name: 0
        case .cpu: processors
        case .memory: Double(memory)
        case .network: rate.received + rate.sent
        }
    }

    /// Keyed by the field names of `stats`.
    var fields: [String: String] {
        let used = Humanize.memory(Int64(clamping: memory))
        let share = processors / Double(max(1, machineProcessors ?? 1))
        return [
            "CPUPerc": UsageFigures.percent(share), "Memory": used,
            "MemUsage": "\(used) / \(Humanize.memory(Int64(clamping: memoryLimit)))",
            "MemPerc": UsageFigures.percent(memoryLimit > 0 ? Double(memory) / Double(memoryLimit) : 0),
            "NetIO": UsageSum.pair(flow.received, flow.sent), "BlockIO": UsageSum.pair(flow.read, flow.written),
            "PIDs": "\(processes)",
        ].merging(rates) { $1 }
    }

    var rates: [String: String] {
        ["NetRate": UsageSum.pair(rate.received, rate.sent), "BlockRate": UsageSum.pair(rate.read, rate.written)]
    }

    private static func pair(_ a: Double, _ b: Double) -> String {
        UsageFigures.pair(UInt64(max(0, min(a, 1e18))), UInt64(max(0, min(b, 1e18))))
    }
}

extension UsageFigures {
    /// Whether this entry of a node's response describes the machine itself.
    var isMachine: Bool { sample?.id.isEmpty ?? false }

    /// A task's container is named `SERVICE.SLOT.TASK`, and a service's name has no dots.
    var serviceName: String { String((sample?.name ?? name).drop { $0 == "/" }.prefix { $0 != "." }) }
}
