# Every manager tells of the whole cluster: `max by` makes one of what they say.
groups:
  - name: cluster
    rules:
      - alert: NodeDown
        expr: max by (hostname) (swarm_manager_node_up) == 0
        for: 1m
        annotations: {summary: "The managers do not hear from {{ $labels.hostname }}: its tasks go to other nodes."}
      - alert: NoMetrics
        expr: up{job="swarm"} == 0
        for: 5m
        annotations: {summary: "{{ $labels.node }} tells no metrics: is swarmd up, with --metrics-address?"}
      - alert: NoLeader
        expr: sum(swarm_raft_has_leader) == 0
        for: 1m
        annotations: {summary: "The managers have no leader: nothing can be changed, containers go on."}
      - alert: QuorumAtRisk
        expr: max(swarm_raft_reachable_voters) < max(swarm_raft_voters) and max(swarm_raft_reachable_voters) <= floor(max(swarm_raft_voters) / 2) + 1
        for: 5m
        annotations: {summary: "One more manager that is lost leaves the cluster without a leader."}
      - alert: SlowLog
        expr: histogram_quantile(0.99, sum by (node, le) (rate(swarm_raft_sync_latency_seconds_bucket[5m]))) > 0.5
        for: 10m
        annotations: {summary: "The disk of the manager {{ $labels.node }} takes {{ $value | humanizeDuration }} for a write: leaders may be lost."}
      - alert: SnapshotsFail
        expr: increase(swarm_raft_snapshot_failures_total[1h]) > 0
        annotations: {summary: "{{ $labels.node }} cannot write snapshots of the state, and its log grows: is the disk full?"}
      - alert: CertificateExpires
        expr: swarm_node_certificate_expiry_seconds - time() < 7 * 86400
        for: 1h
        annotations: {summary: "The certificate of {{ $labels.node }} has not been renewed and expires in {{ $value | humanizeDuration }}."}
      - alert: RootCertificateExpires
        expr: min(swarm_node_root_expiry_seconds) - time() < 90 * 86400
        for: 1h
        annotations: {summary: "The cluster's root certificate expires in {{ $value | humanizeDuration }}, and no node can connect after that: `swarmctl ca rotate`."}

  - name: services
    rules:
      - alert: TasksMissing
        expr: max by (service) (swarm_service_running_tasks{mode=~"replicated|global"}) < max by (service) (swarm_service_desired_tasks{mode=~"replicated|global"})
        for: 5m
        annotations: {summary: "Fewer tasks of {{ $labels.service }} run than are wanted, {{ $value }} in all: `swarmctl service ps {{ $labels.service }}`."}
      - alert: TasksFail
        expr: max by (service) (increase(swarm_service_ended_tasks_total{state=~"failed|rejected"}[15m])) > 3
        annotations: {summary: "Tasks of {{ $labels.service }} fail again and again: `swarmctl service logs {{ $labels.service }}`."}
      - alert: UpdatePaused
        expr: max by (service, state) (swarm_service_update_info{state=~"paused|rollback_paused",mode=~"replicated|global"}) == 1
        annotations: {summary: "The update of {{ $labels.service }} has stopped half-way, as its new tasks fail."}
      - alert: JobFailed
        expr: max by (service) (swarm_service_update_info{state="paused",mode=~"replicated-job|global-job"}) == 1
        annotations: {summary: "The job {{ $labels.service }} has failed and is not tried again: `swarmctl service ps {{ $labels.service }}`."}

  - name: volumes
    rules:
      - alert: BackupOverdue
        expr: max by (hostname, volume) (swarm_volume_backup_overdue) == 1
        annotations: {summary: "The backup of {{ $labels.hostname }}/{{ $labels.volume }} is over an hour late: `swarmctl volume ls --cluster`."}
      - alert: StandbyStale
        expr: max by (hostname, volume) (swarm_volume_standby_stale) == 1
        for: 5m
        annotations: {summary: "The standby copy of {{ $labels.hostname }}/{{ $labels.volume }} is missing, too old or failing: `swarmctl volume ls --cluster`."}
      # The kinds that are left out have an alert above, leave the protection working, or are part of a long first copy or move.
      - alert: VolumeUnprotected
        expr: max by (hostname, volume, kind) (swarm_volume_problem{kind!~"backup-overdue|move-waiting|standby-(unplaced|stale|failing|incomplete|freezes)"}) == 1
        for: 15m
        annotations: {summary: "The protection of {{ $labels.hostname }}/{{ $labels.volume }} does not work ({{ $labels.kind }}): `swarmctl volume ls --cluster`."}

  - name: http
    rules:
      # The expiry is 0 while a host has no certificate.
      - alert: HostCertificateExpires
        expr: max by (host) (swarm_http_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 30m
        annotations: {summary: "The certificate of {{ $labels.host }} is missing or expires within a week: `swarmctl http ls`."}
      - alert: FrontDoorDown
        expr: max by (hostname) (swarm_http_node_serving) == 0
        for: 5m
        annotations: {summary: "{{ $labels.hostname }} does not answer at ports 80 and 443: `swarmctl http ls`."}

  - name: nodes
    rules:
      - alert: DiskFull
        expr: container_fs_usage_bytes{id="/"} / container_fs_limit_bytes{id="/"} > 0.9
        for: 5m
        annotations: {summary: "The disk of {{ $labels.node }} is used by {{ $value | humanizePercentage }}: `swarmctl system df`."}
      - alert: FilesFull
        expr: container_fs_inodes_free{id="/"} / container_fs_inodes_total{id="/"} < 0.1
        for: 5m
        annotations: {summary: "The disk of {{ $labels.node }} has inodes for hardly any more files: `df -i`."}
      - alert: MemoryFull
        expr: container_memory_working_set_bytes{id="/"} / on (node) machine_memory_bytes > 0.95
        for: 5m
        annotations: {summary: "{{ $labels.node }} has hardly any memory left."}
      - alert: ContainerNearItsLimit
        expr: container_memory_working_set_bytes{name!=""} / (container_spec_memory_limit_bytes{name!=""} > 0) > 0.95
        for: 5m
        annotations: {summary: "{{ $labels.name }} on {{ $labels.node }} is about to be killed: it has used up its memory."}
      - alert: OutOfMemory
        expr: increase(container_oom_events_total{name!=""}[15m]) > 0
        annotations: {summary: "A process of {{ $labels.name }} on {{ $labels.node }} was killed: the container had used up its memory."}
      - alert: ForeignPackets
        expr: rate(swarm_overlay_dropped_total{reason=~"clear_vxlan|not_authentic|replayed"}[5m]) > 1
        for: 5m
        annotations: {summary: "{{ $labels.node }} drops packets that no member has sealed ({{ $labels.reason }})."}
