package import DockerSchema
import SwarmClient

/// The row of `stats` about one container.
package struct UsageFigures {
    /// The name or ID used in the request.
    package var name: String
    /// nil if the daemon has no statistics, because the container is not running.
    package var sample: Docker.ContainerStats?
    /// The previous sample, used if the daemon sent none to compare with.
    var earlier: Docker.ContainerStats?

    package init(name: String, sample: Docker.ContainerStats? = nil, earlier: Docker.ContainerStats? = nil) {
        self.name = name
        self.sample = sample
        self.earlier = earlier
    }

    package func fields(isWhole: Bool) -> [String: String] {
        let id = (sample?.id ?? name).shortID(isWhole)
        let own = sample.map { $0.name.hasPrefix("/") ? String($0.name.dropFirst()) : $0.name } ?? name
        guard let sample, sample.memory_stats.usage != nil else {
            return [
                "Container": name, "ID": id, "Name": own, "CPUPerc": "--", "MemUsage": "-- / --", "MemPerc": "--",
                "NetIO": "--", "BlockIO": "--", "PIDs": "--",
            ]
        }
        let (used, limit) = (UsageFigures.memory(sample), Double(sample.memory_stats.limit ?? 0))
        let networks = (sample.networks ?? [:]).values
        let disk = UsageFigures.disk(sample)
        return [
            "Container": name, "ID": id, "Name": own, "CPUPerc": UsageFigures.percent(cpuShare),
            "MemUsage": "\(Humanize.memory(Int64(used))) / \(Humanize.memory(Int64(limit)))",
            "MemPerc": UsageFigures.percent(limit > 0 ? Double(used) / limit : 0),
            "NetIO": UsageFigures.pair(
                networks.reduce(0) { $0 + $1.rx_bytes }, networks.reduce(0) { $0 + $1.tx_bytes }),
            "BlockIO": UsageFigures.pair(disk.read, disk.written), "PIDs": "\(sample.pids_stats.current ?? 0)",
        ]
    }

    /// CPU usage between the two samples; 1 is one fully used CPU.
    var cpuShare: Double {
        guard let sample else { return 0 }
        let sent = (sample.precpu_stats.system_cpu_usage ?? 0) > 0 ? sample.precpu_stats : nil
        let now = sample.cpu_stats
        guard let before = sent ?? earlier?.cpu_stats else { return 0 }
        let own = Double(now.cpu_usage.total_usage) - Double(before.cpu_usage.total_usage)
        let all = Double(now.system_cpu_usage ?? 0) - Double(before.system_cpu_usage ?? 0)
        return own > 0 && all > 0 ? own / all * Double(now.online_cpus ?? 1) : 0
    }

    /// Memory usage without the reclaimable page cache, which cgroup v1 and v2 name differently.
    static func memory(_ sample: Docker.ContainerStats) -> UInt64 {
        let usage = sample.memory_stats.usage ?? 0
        let stats = sample.memory_stats.stats ?? [:]
        let cache = stats["total_inactive_file"] ?? stats["inactive_file"] ?? 0
        return cache < usage ? usage - cache : usage
    }

    static func disk(_ sample: Docker.ContainerStats) -> (read: UInt64, written: UInt64) {
        let entries = sample.blkio_stats.io_service_bytes_recursive
        func sum(_ letter: String) -> UInt64 {
            entries.filter { $0.op.lowercased().hasPrefix(letter) }.reduce(0) { $0 + $1.value }
        }
        return (sum("r"), sum("w"))
    }

    static func percent(_ share: Double) -> String { (share * 100).decimalText(".2") + "%" }

    static func pair(_ a: UInt64, _ b: UInt64) -> String {
        "\(Humanize.size(Int64(clamping: a))) / \(Humanize.size(Int64(clamping: b)))"
    }
}
