/// Cluster metrics from a manager: `swarm_manager_…` as named by `dockerd`, and series per service and node.
public enum ClusterMetric: Metric, CaseIterable {
    case leader, nodes, services, tasks, networks, secrets, configs
    case nodeUp
    case wantedTasks, runningTasks, endedTasks, updates
    case sessions, startDelay

    public var definition: MetricDefinition {
        switch self {
        case .leader: .gauge("swarm_manager_leader", "Whether this manager leads.")
        case .nodes: .gauge("swarm_manager_nodes", "Nodes of the cluster by state.")
        case .services: .gauge("swarm_manager_services_total", "Services of the cluster.")
        case .tasks:
            .gauge(
                "swarm_manager_tasks_total",
                "Tasks of the cluster by state, those that are kept after their end included.")
        case .networks: .gauge("swarm_manager_networks_total", "Networks of the cluster.")
        case .secrets: .gauge("swarm_manager_secrets_total", "Secrets of the cluster.")
        case .configs: .gauge("swarm_manager_configs_total", "Configs of the cluster.")
        case .nodeUp: .gauge("swarm_manager_node_up", "Whether the managers hear from a node.")
        case .wantedTasks:
            .gauge(
                "swarm_service_desired_tasks",
                "Tasks that a service is to have, without those that have done their work and do not start again.")
        case .runningTasks: .gauge("swarm_service_running_tasks", "Tasks of a service that run.")
        case .endedTasks:
            .counter(
                "swarm_service_ended_tasks_total",
                "Tasks that ended although they were to run, by how, since this manager was started.")
        case .updates: .gauge("swarm_service_update_info", "Where a service's last update stands, always 1.")
        case .sessions: .gauge("swarm_dispatcher_sessions", "Agents that are connected to this manager, which leads.")
        case .startDelay:
            .histogram("swarm_dispatcher_scheduling_delay_seconds", "From the creation of a task until it runs.")
        }
    }
}

/// Consensus between managers.
public enum RaftMetric: Metric, CaseIterable {
    case term, commitIndex, appliedIndex, hasLeader, voters, reachableVoters
    case transactionLatency, syncLatency, snapshotLatency, failedSnapshots

    public var definition: MetricDefinition {
        switch self {
        case .term: .gauge("swarm_raft_term", "The term of Raft, which grows with each election.")
        case .commitIndex: .gauge("swarm_raft_commit_index", "The last entry that counts, as far as is known here.")
        case .appliedIndex: .gauge("swarm_raft_applied_index", "The last entry that this manager has applied.")
        case .hasLeader: .gauge("swarm_raft_has_leader", "Whether this manager knows a leader.")
        case .voters: .gauge("swarm_raft_voters", "Managers that count for the quorum.")
        case .reachableVoters:
            .gauge("swarm_raft_reachable_voters", "Those of them that the leader hears from; told by the leader alone.")
        case .transactionLatency:
            .histogram("swarm_raft_transaction_latency_seconds", "From a proposal to its outcome, on the leader.")
        case .syncLatency:
            .histogram("swarm_raft_sync_latency_seconds", "To write entries to the log and make them durable.")
        case .snapshotLatency: .histogram("swarm_raft_snapshot_latency_seconds", "To write a snapshot of the state.")
        case .failedSnapshots: .counter("swarm_raft_snapshot_failures_total", "Snapshots that could not be written.")
        }
    }
}
