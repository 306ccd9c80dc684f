/// Cluster metrics from a manager: `swarm_manager_…` as named by `dockerd`, and series per service and node.
public enum ClusterMetric: Metric, CaseIterable {
    case leader, nodes, services, tasks, networks, secrets, configs
    case nodeUp
    case wantedTasks, runningTasks, endedTasks, updates
    case sessions, startDelay
    case backupTime, backupOverdue, standbyAge, standbyStale, volumeProblem
    case certificateExpiry, doorServing
    case problems, problem

    public var definition: MetricDefinition {
        switch self {
        case .leader: .gauge("swarm_manager_leader", "Whether this manager is the Raft leader (1) or not (0).")
        case .nodes: .gauge("swarm_manager_nodes", "Nodes of the cluster by state.")
        case .services: .gauge("swarm_manager_services_total", "Services of the cluster.")
        case .tasks:
            .gauge(
                "swarm_manager_tasks_total",
                "Tasks of the cluster by state, including finished tasks kept as history.")
        case .networks: .gauge("swarm_manager_networks_total", "Networks of the cluster.")
        case .secrets: .gauge("swarm_manager_secrets_total", "Secrets of the cluster.")
        case .configs: .gauge("swarm_manager_configs_total", "Configs of the cluster.")
        case .nodeUp:
            .gauge("swarm_manager_node_up", "Whether the managers receive a node's heartbeats (1) or not (0).")
        case .wantedTasks:
            .gauge(
                "swarm_service_desired_tasks",
                "Desired number of tasks of a service, excluding completed tasks that will not restart.")
        case .runningTasks: .gauge("swarm_service_running_tasks", "Running tasks of a service.")
        case .endedTasks:
            .counter(
                "swarm_service_ended_tasks_total",
                "Tasks that ended while their desired state was running, by outcome, since this manager started.")
        case .updates: .gauge("swarm_service_update_info", "State of a service's last update, as a label; always 1.")
        case .sessions: .gauge("swarm_dispatcher_sessions", "Agents connected to this manager while it is the leader.")
        case .startDelay:
            .histogram("swarm_dispatcher_scheduling_delay_seconds", "Time from the creation of a task until it runs.")
        case .backupTime:
            .gauge("swarm_volume_backup_timestamp_seconds", "Unix time of the data in a volume's last backup.")
        case .backupOverdue:
            .gauge(
                "swarm_volume_backup_overdue",
                "Whether a volume's scheduled backup is over an hour late (1) or not (0).")
        case .standbyAge: .gauge("swarm_volume_standby_age_seconds", "Age of the data in a volume's standby copy.")
        case .standbyStale:
            .gauge(
                "swarm_volume_standby_stale",
                "Whether a volume's standby copy is missing, too old or failing (1) or not (0).")
        case .volumeProblem:
            .gauge(
                "swarm_volume_problem", "A problem of a volume's backups or copy, with its kind as a label; always 1.")
        case .certificateExpiry:
            .gauge(
                "swarm_http_certificate_expiry_timestamp_seconds",
                "Unix time at which a host's certificate expires; 0 while it has none.")
        case .doorServing:
            .gauge("swarm_http_node_serving", "Whether a node answers at the reverse proxy's ports (1) or not (0).")
        case .problems: .gauge("swarm_problems", "Problems in swarmctl status by severity, without their consequences.")
        case .problem: .gauge("swarm_problem", "A problem or a consequence in swarmctl status; always 1.")
        }
    }
}

/// Consensus between managers.
public enum RaftMetric: Metric, CaseIterable {
    case term, commitIndex, appliedIndex, hasLeader, voters, reachableVoters
    case transactionLatency, syncLatency, snapshotLatency, failedSnapshots

    public var definition: MetricDefinition {
        switch self {
        case .term: .gauge("swarm_raft_term", "Current Raft term, which increases with each election.")
        case .commitIndex:
            .gauge("swarm_raft_commit_index", "Index of the last Raft entry that this manager knows to be committed.")
        case .appliedIndex:
            .gauge("swarm_raft_applied_index", "Index of the last Raft entry that this manager has applied.")
        case .hasLeader: .gauge("swarm_raft_has_leader", "Whether this manager knows a Raft leader (1) or not (0).")
        case .voters: .gauge("swarm_raft_voters", "Managers that vote in Raft and count toward the quorum.")
        case .reachableVoters:
            .gauge(
                "swarm_raft_reachable_voters", "Voting managers that the leader can reach; reported only by the leader."
            )
        case .transactionLatency:
            .histogram(
                "swarm_raft_transaction_latency_seconds", "Time from a Raft proposal to its outcome, on the leader.")
        case .syncLatency:
            .histogram(
                "swarm_raft_sync_latency_seconds", "Time to write entries to the Raft log and sync them to disk.")
        case .snapshotLatency:
            .histogram("swarm_raft_snapshot_latency_seconds", "Time to write a snapshot of the cluster state.")
        case .failedSnapshots:
            .counter("swarm_raft_snapshot_failures_total", "Raft snapshots that could not be written.")
        }
    }
}
