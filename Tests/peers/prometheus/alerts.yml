# `promtool test rules Tests/peers/prometheus/alerts.yml`: each alert of deploy/examples/observe fires when it should, and then alone.
rule_files: [../../../deploy/examples/observe/alerts.yml]
evaluation_interval: 1m

tests:
  - name: nothing is wrong
    interval: 1m
    input_series:
      - {series: 'up{job="swarm",node="n1"}', values: "1x60"}
      - {series: 'swarm_manager_node_up{hostname="n1",node="n1"}', values: "1x60"}
      # A manager that has just been started has not heard from everybody yet.
      - {series: 'swarm_manager_node_up{hostname="n1",node="n2"}', values: "0x60"}
      - {series: 'swarm_raft_has_leader{node="n1"}', values: "1x60"}
      - {series: 'swarm_raft_has_leader{node="n2"}', values: "0x60"}
      - {series: 'swarm_raft_voters{node="n1"}', values: "3x60"}
      - {series: 'swarm_raft_reachable_voters{node="n1"}', values: "3x60"}
      - {series: 'swarm_raft_sync_latency_seconds_bucket{node="n1",le="0.01"}', values: "0+100x60"}
      - {series: 'swarm_raft_sync_latency_seconds_bucket{node="n1",le="+Inf"}', values: "0+100x60"}
      - {series: 'swarm_raft_snapshot_failures_total{node="n1"}', values: "0x60"}
      - {series: 'swarm_node_certificate_expiry_seconds{node="n1"}', values: "7776000x60"}
      - {series: 'swarm_node_root_expiry_seconds{node="n1"}', values: "630720000x60"}
      - {series: 'swarm_service_desired_tasks{service="web",mode="replicated"}', values: "3x60"}
      - {series: 'swarm_service_running_tasks{service="web",mode="replicated"}', values: "3 2 2 2 3x56"}
      # A job that has run lacks nothing.
      - {series: 'swarm_service_desired_tasks{service="job",mode="replicated-job"}', values: "1x60"}
      - {series: 'swarm_service_running_tasks{service="job",mode="replicated-job"}', values: "0x60"}
      # Nor does a service that runs once.
      - {series: 'swarm_service_desired_tasks{service="once",mode="replicated"}', values: "1x4 0x55"}
      - {series: 'swarm_service_running_tasks{service="once",mode="replicated"}', values: "1x4 0x55"}
      - {series: 'swarm_service_ended_tasks_total{service="web",state="failed"}', values: "0 0 1x58"}
      - {series: 'swarm_service_ended_tasks_total{service="job",state="complete"}', values: "0+1x60"}
      # Nor one that waits for its schedule.
      - {series: 'swarm_service_update_info{service="job",mode="replicated-job",state="completed"}', values: "1x60"}
      - {series: 'swarm_service_update_info{service="web",mode="replicated",state="completed"}', values: "1x60"}
      - {series: 'container_fs_usage_bytes{id="/",node="n1",device="/dev/sda"}', values: "50x60"}
      - {series: 'container_fs_limit_bytes{id="/",node="n1",device="/dev/sda"}', values: "100x60"}
      - {series: 'container_fs_inodes_free{id="/",node="n1",device="/dev/sda"}', values: "50x60"}
      - {series: 'container_fs_inodes_total{id="/",node="n1",device="/dev/sda"}', values: "100x60"}
      - {series: 'container_memory_working_set_bytes{id="/",node="n1"}', values: "50x60"}
      - {series: 'machine_memory_bytes{node="n1"}', values: "100x60"}
      - {series: 'container_memory_working_set_bytes{id="/docker/a",name="web.1",node="n1"}', values: "50x60"}
      # 0 is without limit.
      - {series: 'container_spec_memory_limit_bytes{id="/docker/a",name="web.1",node="n1"}', values: "0x60"}
      - {series: 'container_oom_events_total{id="/docker/a",name="web.1",node="n1"}', values: "2x60"}
      - {series: 'swarm_overlay_dropped_total{node="n1",reason="not_authentic"}', values: "0x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"}) or vector(0)', eval_time: 60m, exp_samples: [{labels: "{}", value: 0}]}

  - name: a node is down
    interval: 1m
    input_series:
      - {series: 'swarm_manager_node_up{hostname="n3",node="n1"}', values: "1 1 0x20"}
      - {series: 'swarm_manager_node_up{hostname="n3",node="n2"}', values: "1 1 0x20"}
      - {series: 'up{job="swarm",node="n3"}', values: "1 1 0x20"}
    alert_rule_test:
      - {eval_time: 2m, alertname: NodeDown}
      - eval_time: 4m
        alertname: NodeDown
        exp_alerts:
          - exp_labels: {hostname: n3}
            exp_annotations: {summary: "The managers do not hear from n3: its tasks go to other nodes."}
      - eval_time: 8m
        alertname: NoMetrics
        exp_alerts:
          - exp_labels: {job: swarm, node: n3}
            exp_annotations: {summary: "n3 tells no metrics: is swarmd up, with --metrics-address?"}

  - name: managers
    interval: 1m
    input_series:
      - {series: 'swarm_raft_has_leader{node="n1"}', values: "0x80"}
      - {series: 'swarm_raft_voters{node="n1"}', values: "3x80"}
      - {series: 'swarm_raft_reachable_voters{node="n1"}', values: "2x80"}
      - {series: 'swarm_raft_sync_latency_seconds_bucket{node="n1",le="0.5"}', values: "0x80"}
      - {series: 'swarm_raft_sync_latency_seconds_bucket{node="n1",le="1.0"}', values: "0+100x80"}
      - {series: 'swarm_raft_sync_latency_seconds_bucket{node="n1",le="+Inf"}', values: "0+100x80"}
      - {series: 'swarm_raft_snapshot_failures_total{node="n1"}', values: "0x30 1x50"}
      - {series: 'swarm_node_certificate_expiry_seconds{node="n1"}', values: "90000x80"}
      - {series: 'swarm_node_root_expiry_seconds{node="n1"}', values: "5184000x80"}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 75m
        exp_samples:
          - {labels: '{alertname="NoLeader"}', value: 1}
          - {labels: '{alertname="QuorumAtRisk"}', value: 1}
          - {labels: '{alertname="SlowLog"}', value: 1}
          - {labels: '{alertname="SnapshotsFail"}', value: 1}
          - {labels: '{alertname="CertificateExpires"}', value: 1}
          - {labels: '{alertname="RootCertificateExpires"}', value: 1}

  - name: services
    interval: 1m
    input_series:
      # As two managers tell of it.
      - {series: 'swarm_service_desired_tasks{service="web",mode="replicated",node="n1"}', values: "3x60"}
      - {series: 'swarm_service_desired_tasks{service="web",mode="replicated",node="n2"}', values: "3x60"}
      - {series: 'swarm_service_running_tasks{service="web",mode="replicated",node="n1"}', values: "1x60"}
      - {series: 'swarm_service_running_tasks{service="web",mode="replicated",node="n2"}', values: "1x60"}
      - {series: 'swarm_service_ended_tasks_total{service="web",state="failed",node="n1"}', values: "0+1x60"}
      - {series: 'swarm_service_ended_tasks_total{service="web",state="failed",node="n2"}', values: "0+1x60"}
      - {series: 'swarm_service_update_info{service="web",mode="replicated",state="paused",node="n1"}', values: "1x60"}
      - {series: 'swarm_service_update_info{service="web",mode="replicated",state="paused",node="n2"}', values: "1x60"}
      - {series: 'swarm_service_update_info{service="job",mode="replicated-job",state="paused",node="n1"}', values: "1x60"}
      - {series: 'swarm_service_update_info{service="job",mode="replicated-job",state="paused",node="n2"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 6m
        alertname: TasksMissing
        exp_alerts:
          - exp_labels: {service: web}
            exp_annotations: {summary: "Fewer tasks of web run than are wanted, 1 in all: `swarmctl service ps web`."}
      - eval_time: 6m
        alertname: JobFailed
        exp_alerts:
          - exp_labels: {service: job}
            exp_annotations: {summary: "The job job has failed and is not tried again: `swarmctl service ps job`."}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="TasksMissing"}', value: 1}
          - {labels: '{alertname="TasksFail"}', value: 1}
          - {labels: '{alertname="UpdatePaused"}', value: 1}
          - {labels: '{alertname="JobFailed"}', value: 1}

  - name: nodes
    interval: 1m
    input_series:
      - {series: 'container_fs_usage_bytes{id="/",node="n1",device="/dev/sda"}', values: "95x60"}
      - {series: 'container_fs_limit_bytes{id="/",node="n1",device="/dev/sda"}', values: "100x60"}
      - {series: 'container_fs_inodes_free{id="/",node="n2",device="/dev/sda"}', values: "5x60"}
      - {series: 'container_fs_inodes_total{id="/",node="n2",device="/dev/sda"}', values: "100x60"}
      - {series: 'container_memory_working_set_bytes{id="/",node="n1"}', values: "97x60"}
      - {series: 'machine_memory_bytes{node="n1"}', values: "100x60"}
      - {series: 'container_memory_working_set_bytes{id="/docker/a",name="web.1",node="n1"}', values: "97x60"}
      - {series: 'container_spec_memory_limit_bytes{id="/docker/a",name="web.1",node="n1"}', values: "100x60"}
      - {series: 'container_oom_events_total{id="/docker/a",name="web.1",node="n1"}', values: "0x20 1x40"}
      - {series: 'swarm_overlay_dropped_total{node="n1",reason="not_authentic"}', values: "0+600x60"}
    promql_expr_test:
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="DiskFull", node="n1"}', value: 1}
          - {labels: '{alertname="FilesFull", node="n2"}', value: 1}
          - {labels: '{alertname="MemoryFull", node="n1"}', value: 1}
          - {labels: '{alertname="ContainerNearItsLimit", node="n1"}', value: 1}
          - {labels: '{alertname="OutOfMemory", node="n1"}', value: 1}
          - {labels: '{alertname="ForeignPackets", node="n1"}', value: 1}

  - name: http
    interval: 1m
    input_series:
      - {series: 'swarm_http_certificate_expiry_timestamp_seconds{host="soon",node="n1"}', values: "86400x60"}
      - {series: 'swarm_http_certificate_expiry_timestamp_seconds{host="late",node="n1"}', values: "8640000x60"}
      - {series: 'swarm_http_node_serving{hostname="n1",node="n1"}', values: "1x60"}
      - {series: 'swarm_http_node_serving{hostname="n2",node="n1"}', values: "0x60"}
    promql_expr_test:
      - expr: 'count by (alertname, host, hostname) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="HostCertificateExpires", host="soon"}', value: 1}
          - {labels: '{alertname="FrontDoorDown", hostname="n2"}', value: 1}

  - name: volumes
    interval: 1m
    input_series:
      - {series: 'swarm_volume_backup_overdue{hostname="n1",volume="late",node="n1"}', values: "1x60"}
      - {series: 'swarm_volume_backup_overdue{hostname="n1",volume="saved",node="n1"}', values: "0x60"}
      - {series: 'swarm_volume_standby_stale{hostname="n1",volume="stale",node="n1"}', values: "1x60"}
      - {series: 'swarm_volume_problem{hostname="n1",volume="stale",kind="standby-stale"}', values: "1x60"}
      - {series: 'swarm_volume_problem{hostname="n1",volume="bare",kind="standby-lacks-image"}', values: "1x60"}
      # A short interruption of a copy is no alert.
      - {series: 'swarm_volume_standby_stale{hostname="n1",volume="brief",node="n1"}', values: "0x27 1x3 0x28"}
    promql_expr_test:
      - expr: 'count by (alertname, volume) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="BackupOverdue", volume="late"}', value: 1}
          - {labels: '{alertname="StandbyStale", volume="stale"}', value: 1}
          - {labels: '{alertname="VolumeUnprotected", volume="bare"}', value: 1}
