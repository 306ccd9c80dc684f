import DockerSchema
package import EnginePorts
import LinuxSystem
import Primitives

/// Encodes the `Docker.ContainerStats` JSON of `GET /containers/{id}/stats`. Written by hand for speed: it runs once
/// per second for each followed container.
package struct UsageText {
    package let id: String
    package let name: String
    /// Only the machine has one.
    package var disk: MachineReading.Disk?

    package init(id: String, name: String, disk: MachineReading.Disk? = nil) {
        self.id = id
        self.name = name
        self.disk = disk
    }

    /// - Parameter former: the previous reading, if any.
    /// - Returns: nil if the container was removed.
    package func json(_ reading: UsageReading, after former: UsageReading?) -> [UInt8]? {
        switch (reading, former) {
        case (.gone, _): nil
        case (.resting, _): json(nil, after: nil)
        case (.running(let usage), .running(let former)?): json(usage, after: former)
        case (.running(let usage), _): json(usage, after: nil)
        }
    }

    /// - Parameters:
    ///   - usage: nil if the container is not running.
    ///   - former: the previous usage, from which clients compute percentages; nil if there is none.
    private func json(_ usage: ContainerUsage?, after former: ContainerUsage?) -> [UInt8] {
        var json = HandwrittenJSON(reserving: 4 << 10)
        json.add("{\"blkio_stats\":{\"io_service_bytes_recursive\":[")
        for (place, device) in (usage?.devices ?? []).enumerated() {
            if place > 0 { json.add(",") }
            json.add(device, "read", device.readBytes)
            json.add(",")
            json.add(device, "write", device.writtenBytes)
        }
        json.add("]},\"cpu_stats\":")
        json.add(processorTimesOf: usage)
        if let disk { json.add(disk) }
        json.add(",\"id\":", id)
        json.add(",\"memory_stats\":{")
        if let usage { json.add(memoryOf: usage) }
        json.add("},\"name\":", "/" + name)
        if let usage, !usage.interfaces.isEmpty { json.add(usage.interfaces) }
        json.add(",\"num_procs\":0,\"os_type\":\"linux\",\"pids_stats\":{")
        if let usage {
            json.add("\"current\":", usage.processes)
            if usage.processLimit > 0 { json.add(",\"limit\":", usage.processLimit) }
        }
        json.add("},\"precpu_stats\":")
        json.add(processorTimesOf: former)
        json.add(",\"preread\":", former?.time.rfc3339 ?? Docker.ContainerState.never)
        json.add(",\"read\":", usage?.time.rfc3339 ?? Docker.ContainerState.never)
        json.add(",\"storage_stats\":{}}")
        return json.bytes
    }
}

extension HandwrittenJSON {
    fileprivate mutating func add(_ disk: MachineReading.Disk) {
        add(",\"disk_stats\":{\"available_bytes\":", disk.availableBytes)
        add(",\"total_inodes\":", disk.inodes)
        add(",\"used_bytes\":", disk.usedBytes)
        add(",\"used_inodes\":", disk.inodes - min(disk.inodes, disk.freeInodes))
        add("}")
    }

    fileprivate mutating func add(_ device: ContainerUsage.BlockDevice, _ operation: String, _ bytes: UInt64) {
        add("{\"major\":", device.major)
        add(",\"minor\":", device.minor)
        add(",\"op\":", operation)
        add(",\"value\":", bytes)
        add("}")
    }

    fileprivate mutating func add(processorTimesOf usage: ContainerUsage?) {
        add("{\"cpu_usage\":{\"total_usage\":", usage?.cpuNanoseconds ?? 0)
        add(",\"usage_in_kernelmode\":", usage?.systemNanoseconds ?? 0)
        add(",\"usage_in_usermode\":", usage?.userNanoseconds ?? 0)
        add("}")
        if let usage {
            add(",\"online_cpus\":", UInt64(usage.onlineCPUs))
            add(",\"system_cpu_usage\":", usage.machineCPUNanoseconds)
        }
        add(",\"throttling_data\":{\"periods\":", usage?.periods ?? 0)
        add(",\"throttled_periods\":", usage?.throttledPeriods ?? 0)
        add(",\"throttled_time\":", usage?.throttledNanoseconds ?? 0)
        add("}}")
    }

    fileprivate mutating func add(memoryOf usage: ContainerUsage) {
        add("\"limit\":", usage.memoryLimitBytes)
        add(",\"stats\":{")
        let details = usage.memoryDetails
        for (place, index) in details.names.sorted.enumerated() {
            add(place > 0 ? "," : "", details.names.all[index])
            add(":", details.counts[index])
        }
        add("},\"usage\":", usage.memoryBytes)
    }

    fileprivate mutating func add(_ interfaces: [ContainerUsage.Interface]) {
        add(",\"networks\":{")
        for (place, interface) in interfaces.sorted(by: { $0.name < $1.name }).enumerated() {
            add(place > 0 ? "," : "", interface.name)
            add(":{\"rx_bytes\":", interface.receivedBytes)
            add(",\"rx_dropped\":", interface.receiveDrops)
            add(",\"rx_errors\":", interface.receiveErrors)
            add(",\"rx_packets\":", interface.receivedPackets)
            add(",\"tx_bytes\":", interface.sentBytes)
            add(",\"tx_dropped\":", interface.sendDrops)
            add(",\"tx_errors\":", interface.sendErrors)
            add(",\"tx_packets\":", interface.sentPackets)
            add("}")
        }
        add("}")
    }
}
