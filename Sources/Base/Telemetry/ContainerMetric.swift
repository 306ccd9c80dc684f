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
        case .lastSeen: .gauge("container_last_seen", "Time when the container was last seen, in Unix seconds.")
        case .startTime: .gauge("container_start_time_seconds", "Start time of the container, in Unix seconds.")
        case .processorTime: .counter("container_cpu_usage_seconds_total", "Total CPU time used by the container.")
        case .userTime: .counter("container_cpu_user_seconds_total", "CPU time used by the container in user mode.")
        case .systemTime:
            .counter("container_cpu_system_seconds_total", "CPU time used by the container in kernel mode.")
        case .periods:
            .counter("container_cpu_cfs_periods_total", "Elapsed enforcement periods of the container's CPU quota.")
        case .throttledPeriods:
            .counter(
                "container_cpu_cfs_throttled_periods_total", "CPU quota periods in which the container was throttled.")
        case .throttledTime:
            .counter("container_cpu_cfs_throttled_seconds_total", "Time the container was throttled by its CPU quota.")
        case .memory: .gauge("container_memory_usage_bytes", "Memory used by the container, including the page cache.")
        case .workingSet:
            .gauge("container_memory_working_set_bytes", "Memory of the container that cannot be reclaimed at once.")
        case .residentMemory: .gauge("container_memory_rss", "Anonymous memory of the container, in bytes.")
        case .cache: .gauge("container_memory_cache", "Page cache used by the container, in bytes.")
        case .mappedFiles: .gauge("container_memory_mapped_file", "Memory-mapped files of the container, in bytes.")
        case .swap: .gauge("container_memory_swap", "Swap used by the container, in bytes.")
        case .pageFaults: .counter("container_memory_failures_total", "Page faults in the container.")
        case .peakMemory: .gauge("container_memory_max_usage_bytes", "Peak memory usage of the container.")
        // A counter in cAdvisor, but its name lacks the `_total` suffix that OpenMetrics requires of counters.
        case .memoryLimitHits:
            .gauge("container_memory_failcnt", "Times the container has hit its memory limit since it started.")
        case .outOfMemoryKills:
            .counter("container_oom_events_total", "Processes of the container killed for lack of memory.")
        case .threads: .gauge("container_threads", "Threads in the container.")
        case .processes: .gauge("container_processes", "Processes in the container.")
        case .openFiles:
            .gauge("container_file_descriptors", "Open file descriptors in the container; requires Linux 6.2.")
        }
    }
}

/// Pressure stall information (PSI), for containers on cgroup v2 and for the machine.
public enum PressureMetric: Metric, CaseIterable {
    case processorWaiting, processorStalled, memoryWaiting, memoryStalled, diskWaiting, diskStalled

    public var definition: MetricDefinition {
        switch self {
        case .processorWaiting:
            .counter(
                "container_pressure_cpu_waiting_seconds_total",
                "Time in which at least one process of the container waited for a CPU.")
        case .processorStalled:
            .counter(
                "container_pressure_cpu_stalled_seconds_total",
                "Time in which all non-idle processes of the container waited for a CPU.")
        case .memoryWaiting:
            .counter(
                "container_pressure_memory_waiting_seconds_total",
                "Time in which at least one process of the container waited for memory.")
        case .memoryStalled:
            .counter(
                "container_pressure_memory_stalled_seconds_total",
                "Time in which all non-idle processes of the container waited for memory.")
        case .diskWaiting:
            .counter(
                "container_pressure_io_waiting_seconds_total",
                "Time in which at least one process of the container waited for disk I/O.")
        case .diskStalled:
            .counter(
                "container_pressure_io_stalled_seconds_total",
                "Time in which all non-idle processes of the container waited for disk I/O.")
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
        case .receivedBytes:
            .counter("container_network_receive_bytes_total", "Network bytes received by the container.")
        case .receivedPackets:
            .counter("container_network_receive_packets_total", "Network packets received by the container.")
        case .receiveErrors:
            .counter("container_network_receive_errors_total", "Network receive errors of the container.")
        case .receiveDrops:
            .counter(
                "container_network_receive_packets_dropped_total",
                "Incoming packets of the container that were dropped.")
        case .sentBytes: .counter("container_network_transmit_bytes_total", "Network bytes sent by the container.")
        case .sentPackets:
            .counter("container_network_transmit_packets_total", "Network packets sent by the container.")
        case .sendErrors:
            .counter("container_network_transmit_errors_total", "Network transmit errors of the container.")
        case .sendDrops:
            .counter(
                "container_network_transmit_packets_dropped_total",
                "Outgoing packets of the container that were dropped.")
        case .readBytes: .counter("container_fs_reads_bytes_total", "Bytes read from disk by the container.")
        case .writtenBytes: .counter("container_fs_writes_bytes_total", "Bytes written to disk by the container.")
        case .reads: .counter("container_fs_reads_total", "Disk read operations of the container.")
        case .writes: .counter("container_fs_writes_total", "Disk write operations of the container.")
        case .diskUsage:
            .gauge("container_fs_usage_bytes", "Space used on the file system that holds the node's state.")
        case .diskSize: .gauge("container_fs_limit_bytes", "Size of the file system that holds the node's state.")
        case .inodes:
            .gauge("container_fs_inodes_total", "Total inodes of the file system that holds the node's state.")
        case .freeInodes:
            .gauge("container_fs_inodes_free", "Free inodes of the file system that holds the node's state.")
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
        case .threads: .gauge("container_threads_max", "Thread limit of the container; 0 means unlimited.")
        case .processorPeriod:
            .gauge("container_spec_cpu_period", "Period of the container's CPU quota, in microseconds.")
        case .processorQuota:
            .gauge("container_spec_cpu_quota", "CPU time the container may use per quota period, in microseconds.")
        case .processorShares:
            .gauge("container_spec_cpu_shares", "CPU weight of the container relative to other containers.")
        case .memory: .gauge("container_spec_memory_limit_bytes", "Memory limit of the container; 0 means unlimited.")
        case .memoryReservation:
            .gauge(
                "container_spec_memory_reservation_limit_bytes", "Memory reservation of the container; 0 means none.")
        case .memoryAndSwap:
            .gauge(
                "container_spec_memory_swap_limit_bytes",
                "Limit of the container's memory plus swap; 0 means unlimited.")
        case .machineProcessors: .gauge("machine_cpu_cores", "Number of CPUs of the machine.")
        case .machineMemory: .gauge("machine_memory_bytes", "Total memory of the machine.")
        case .machineSwap: .gauge("machine_swap_bytes", "Swap space of the machine.")
        }
    }
}
