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
        case .info: .gauge("engine_daemon_engine_info", "The version of the daemon and its system, always 1.")
        case .processors: .gauge("engine_daemon_engine_cpus_cpus", "Processors of the machine.")
        case .memory: .gauge("engine_daemon_engine_memory_bytes", "Memory of the machine.")
        case .containerStates: .gauge("engine_daemon_container_states_containers", "Containers of the node by state.")
        case .containerActions:
            .histogram(
                "engine_daemon_container_actions_seconds",
                "To create, start and delete containers, those of tasks included.")
        case .healthChecks: .counter("engine_daemon_health_checks_total", "Health checks of containers.")
        case .failedHealthChecks:
            .counter("engine_daemon_health_checks_failed_total", "Health checks that failed or took too long.")
        case .isManager: .gauge("swarm_node_manager", "Whether the node is a manager.")
        case .node: .gauge("swarm_node_info", "The node's id and that of its cluster, always 1.")
        case .certificateEnd:
            .gauge("swarm_node_certificate_expiry_seconds", "When the node's certificate expires, seconds since 1970.")
        case .rootEnd:
            .gauge("swarm_node_root_expiry_seconds", "When the cluster's root certificate expires, seconds since 1970.")
        case .requests:
            .counter("swarm_api_requests_total", "Requests that the API has answered, by route and status.")
        case .requestLatency:
            .histogram("swarm_api_request_latency_seconds", "From a request to the beginning of its answer, by route.")
        case .pullLatency: .histogram("swarm_image_pull_latency_seconds", "Pulls of images that succeeded.")
        case .failedPulls: .counter("swarm_image_pull_failures_total", "Pulls of images that failed.")
        case .processTime: .counter("process_cpu_seconds_total", "Processor time of the daemon.")
        case .processMemory: .gauge("process_resident_memory_bytes", "Memory of the daemon.")
        case .processAddresses:
            .gauge("process_virtual_memory_bytes", "Address space of the daemon.")
        case .processFiles: .gauge("process_open_fds", "Open file descriptors of the daemon.")
        case .processFilesLimit: .gauge("process_max_fds", "How many it may have.")
        case .processStart:
            .gauge("process_start_time_seconds", "When the daemon was started, seconds since 1970.")
        case .omitted:
            .gauge("swarm_metrics_omitted", "Containers, services and nodes without figures, as there are too many.")
        }
    }
}
