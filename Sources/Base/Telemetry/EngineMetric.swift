/// Metrics of this node's daemon, with `engine_daemon_…` and `swarm_node_…` as named by `dockerd`.
public enum EngineMetric: Metric, CaseIterable {
    case info, processors, memory, containerStates
    case containerActions, healthChecks, failedHealthChecks
    case isManager, node, certificateEnd, rootEnd
    case requests, requestLatency
    case pullLatency, failedPulls
    case processTime, processMemory, processAddresses, processStart, processFiles, processFilesLimit
    case omitted

    public var definition: MetricDefinition {
        switch self {
        case .info: .gauge("engine_daemon_engine_info", "Version of the daemon and its system, as labels; always 1.")
        case .processors: .gauge("engine_daemon_engine_cpus_cpus", "Number of CPUs of the machine.")
        case .memory: .gauge("engine_daemon_engine_memory_bytes", "Total memory of the machine.")
        case .containerStates: .gauge("engine_daemon_container_states_containers", "Containers of the node by state.")
        case .containerActions:
            .histogram(
                "engine_daemon_container_actions_seconds",
                "Time to create, start or delete a container, including containers of tasks.")
        case .healthChecks: .counter("engine_daemon_health_checks_total", "Container health checks run on this node.")
        case .failedHealthChecks:
            .counter("engine_daemon_health_checks_failed_total", "Container health checks that failed or timed out.")
        case .isManager: .gauge("swarm_node_manager", "Whether the node is a manager.")
        case .node: .gauge("swarm_node_info", "IDs of the node and its cluster, as labels; always 1.")
        case .certificateEnd:
            .gauge("swarm_node_certificate_expiry_seconds", "When the node's certificate expires, seconds since 1970.")
        case .rootEnd:
            .gauge("swarm_node_root_expiry_seconds", "When the cluster's root certificate expires, seconds since 1970.")
        case .requests:
            .counter("swarm_api_requests_total", "Requests that the API has answered, by route and status.")
        case .requestLatency:
            .histogram(
                "swarm_api_request_latency_seconds", "Time from an API request to the start of its response, by route.")
        case .pullLatency: .histogram("swarm_image_pull_latency_seconds", "Duration of successful image pulls.")
        case .failedPulls: .counter("swarm_image_pull_failures_total", "Pulls of images that failed.")
        case .processTime: .counter("process_cpu_seconds_total", "CPU time used by the daemon.")
        case .processMemory: .gauge("process_resident_memory_bytes", "Resident memory of the daemon.")
        case .processAddresses:
            .gauge("process_virtual_memory_bytes", "Virtual memory size of the daemon.")
        case .processFiles: .gauge("process_open_fds", "Open file descriptors of the daemon.")
        case .processFilesLimit: .gauge("process_max_fds", "Limit of open file descriptors of the daemon.")
        case .processStart:
            .gauge("process_start_time_seconds", "When the daemon was started, seconds since 1970.")
        case .omitted:
            .gauge(
                "swarm_metrics_omitted",
                "Containers, services and nodes omitted from the metrics because there are too many.")
        }
    }
}
