// Containers' resource usage under cAdvisor's metric names, so that its dashboards work. The whole machine is `id="/"`.

/// CPU and memory.
public enum UsageMetric: Metric, CaseIterable {
    case lastSeen, startTime
    case processorTime, userTime, systemTime, periods, throttledPeriods, throttledTime
    case memory, workingSet, residentMemory, cache, mappedFiles, swap, pageFaults
    case peakMemory, memoryLimitHits, outOfMemoryKills
    case threads, processes, openFiles

    public var definition: MetricDefinition {
        switch self {
        case .lastSeen: .gauge("container_last_seen", "When the container was last seen, seconds since 1970.")
        case .startTime: .gauge("container_start_time_seconds", "When it was started, seconds since 1970.")
        case .processorTime: .counter("container_cpu_usage_seconds_total", "Processor time.")
        case .userTime: .counter("container_cpu_user_seconds_total", "Processor time of programs.")
        case .systemTime: .counter("container_cpu_system_seconds_total", "Processor time of the kernel for them.")
        case .periods: .counter("container_cpu_cfs_periods_total", "Periods in which a quota was counted.")
        case .throttledPeriods:
            .counter("container_cpu_cfs_throttled_periods_total", "Periods in which the quota was used up.")
        case .throttledTime:
            .counter("container_cpu_cfs_throttled_seconds_total", "Time that processes waited for the next period.")
        case .memory: .gauge("container_memory_usage_bytes", "Memory, the page cache included.")
        case .workingSet: .gauge("container_memory_working_set_bytes", "Memory that cannot be taken back at once.")
        case .residentMemory: .gauge("container_memory_rss", "Memory that belongs to no file, in bytes.")
        case .cache: .gauge("container_memory_cache", "The page cache, in bytes.")
        case .mappedFiles: .gauge("container_memory_mapped_file", "Files that are mapped into memory, in bytes.")
        case .swap: .gauge("container_memory_swap", "Memory that is swapped out, in bytes.")
        case .pageFaults: .counter("container_memory_failures_total", "Page faults.")
        case .peakMemory: .gauge("container_memory_max_usage_bytes", "The most memory that was used at a time.")
        // A counter in cAdvisor, but its name lacks the `_total` suffix that OpenMetrics requires of counters.
        case .memoryLimitHits:
            .gauge("container_memory_failcnt", "How often the limit of memory was reached, since the start.")
        case .outOfMemoryKills:
            .counter("container_oom_events_total", "Processes that were killed for lack of memory.")
        case .threads: .gauge("container_threads", "Threads.")
        case .processes: .gauge("container_processes", "Processes.")
        case .openFiles: .gauge("container_file_descriptors", "Open file descriptors; from Linux 6.2 on.")
        }
    }
}

/// Pressure stall information (PSI), for containers on cgroup v2 and for the machine.
public enum PressureMetric: Metric, CaseIterable {
    case processorWaiting, processorStalled, memoryWaiting, memoryStalled, diskWaiting, diskStalled

    public var definition: MetricDefinition {
        switch self {
        case .processorWaiting:
            .counter("container_pressure_cpu_waiting_seconds_total", "While some task waited for a processor.")
        case .processorStalled:
            .counter("container_pressure_cpu_stalled_seconds_total", "While all tasks waited for a processor.")
        case .memoryWaiting:
            .counter("container_pressure_memory_waiting_seconds_total", "While some task waited for memory.")
        case .memoryStalled:
            .counter("container_pressure_memory_stalled_seconds_total", "While all tasks waited for memory.")
        case .diskWaiting:
            .counter("container_pressure_io_waiting_seconds_total", "While some task waited for a disk.")
        case .diskStalled:
            .counter("container_pressure_io_stalled_seconds_total", "While all tasks waited for a disk.")
        }
    }
}

/// Networks and disks.
public enum TrafficMetric: Metric, CaseIterable {
    case receivedBytes, receivedPackets, receiveErrors, receiveDrops
    case sentBytes, sentPackets, sendErrors, sendDrops
    case readBytes, writtenBytes, reads, writes, diskUsage, diskSize, inodes, freeInodes

    public var definition: MetricDefinition {
        switch self {
        case .receivedBytes: .counter("container_network_receive_bytes_total", "Bytes received.")
        case .receivedPackets: .counter("container_network_receive_packets_total", "Packets received.")
        case .receiveErrors: .counter("container_network_receive_errors_total", "Errors on receiving.")
        case .receiveDrops:
            .counter("container_network_receive_packets_dropped_total", "Packets dropped on receiving.")
        case .sentBytes: .counter("container_network_transmit_bytes_total", "Bytes sent.")
        case .sentPackets: .counter("container_network_transmit_packets_total", "Packets sent.")
        case .sendErrors: .counter("container_network_transmit_errors_total", "Errors on sending.")
        case .sendDrops: .counter("container_network_transmit_packets_dropped_total", "Packets dropped on sending.")
        case .readBytes: .counter("container_fs_reads_bytes_total", "Bytes read from disks.")
        case .writtenBytes: .counter("container_fs_writes_bytes_total", "Bytes written to disks.")
        case .reads: .counter("container_fs_reads_total", "Reads from disks.")
        case .writes: .counter("container_fs_writes_total", "Writes to disks.")
        case .diskUsage: .gauge("container_fs_usage_bytes", "What is used of the disk that has the node's state.")
        case .diskSize: .gauge("container_fs_limit_bytes", "The size of that disk.")
        case .inodes: .gauge("container_fs_inodes_total", "How many files that disk can have.")
        case .freeInodes: .gauge("container_fs_inodes_free", "How many more.")
        }
    }
}

/// Resource limits.
public enum LimitMetric: Metric, CaseIterable {
    case threads, processorPeriod, processorQuota, processorShares
    case memory, memoryReservation, memoryAndSwap
    case machineProcessors, machineMemory, machineSwap

    public var definition: MetricDefinition {
        switch self {
        case .threads: .gauge("container_threads_max", "How many threads there may be; 0 is without limit.")
        case .processorPeriod: .gauge("container_spec_cpu_period", "Microseconds in which a quota is counted.")
        case .processorQuota: .gauge("container_spec_cpu_quota", "Processor time in such a period, in microseconds.")
        case .processorShares: .gauge("container_spec_cpu_shares", "Weight against other containers.")
        case .memory: .gauge("container_spec_memory_limit_bytes", "The limit of memory; 0 is none.")
        case .memoryReservation:
            .gauge("container_spec_memory_reservation_limit_bytes", "Memory that is kept for it; 0 is none.")
        case .memoryAndSwap:
            .gauge("container_spec_memory_swap_limit_bytes", "The limit of memory and swap together; 0 is none.")
        case .machineProcessors: .gauge("machine_cpu_cores", "Processors of the machine.")
        case .machineMemory: .gauge("machine_memory_bytes", "Memory of the machine.")
        case .machineSwap: .gauge("machine_swap_bytes", "Swap space of the machine.")
        }
    }
}
