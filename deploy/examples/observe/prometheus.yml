global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [alerts.yml]

scrape_configs:
  # Every node: the cluster, Raft, the overlay, and all containers there.
  - job_name: swarm
    dockerswarm_sd_configs:
      - {host: "unix:///var/run/docker.sock", role: nodes, port: 9323}
    relabel_configs:
      - {source_labels: [__meta_dockerswarm_node_hostname], target_label: node}

  # Services that say where they have metrics: `deploy: {labels: {prometheus.port: "8080"}}`, in the network `observe_watched`.
  - job_name: services
    dockerswarm_sd_configs:
      - {host: "unix:///var/run/docker.sock", role: tasks}
    relabel_configs:
      - {source_labels: [__meta_dockerswarm_task_desired_state], regex: running, action: keep}
      - {source_labels: [__meta_dockerswarm_network_name], regex: ".*_watched", action: keep}
      - {source_labels: [__meta_dockerswarm_service_label_prometheus_port], regex: ".+", action: keep}
      - source_labels: [__address__, __meta_dockerswarm_service_label_prometheus_port]
        regex: "(.+):[0-9]+;([0-9]+)"
        target_label: __address__
        replacement: "$1:$2"
      - {source_labels: [__meta_dockerswarm_service_name], target_label: service}
      - {source_labels: [__meta_dockerswarm_task_slot], target_label: slot}
