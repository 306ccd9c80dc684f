# Prometheus and Grafana for a cluster whose nodes each have `--metrics-address ADDRESS:9323` among SWARMD_OPTIONS in /etc/swarm/swarmd.conf,
# with the address by which the other nodes reach them: see docs/cluster/monitoring.md#prometheus-and-grafana.
#
#   GRAFANA_PASSWORD=… swarmctl stack deploy -c compose.yml observe
services:
  prometheus:
    image: prom/prometheus:v2.42.0
    command: ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus", "--storage.tsdb.retention.time=15d"]
    # Root alone may ask the managers' API, which says what nodes and tasks there are.
    user: root
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
      - history:/prometheus
    configs:
      - {source: prometheus, target: /etc/prometheus/prometheus.yml}
      - {source: alerts, target: /etc/prometheus/alerts.yml}
    networks: [default, watched]
    x-sticky: true
    deploy:
      placement: {constraints: [node.role == manager]}

  grafana:
    image: grafana/grafana:10.4.2
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/password
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/boards/board.json
    ports: ["3000:3000"]
    secrets: [{source: password, uid: "472", mode: 0400}]
    configs:
      - {source: datasource, target: /etc/grafana/provisioning/datasources/swarm.yml}
      - {source: boards, target: /etc/grafana/provisioning/dashboards/swarm.yml}
      - {source: board, target: /etc/grafana/boards/board.json}

networks:
  default: {}
  # Services that have metrics of their own join this one, and say at which port: see prometheus.yml.
  watched: {attachable: true}

volumes:
  history: {}

configs:
  prometheus: {file: prometheus.yml}
  alerts: {file: alerts.yml}
  board: {file: board.json}
  datasource:
    content: |
      apiVersion: 1
      datasources: [{name: Prometheus, uid: prometheus, type: prometheus, url: "http://prometheus:9090", isDefault: true}]
  boards:
    content: |
      apiVersion: 1
      providers: [{name: swarm, type: file, options: {path: /etc/grafana/boards}}]

secrets:
  password: {environment: GRAFANA_PASSWORD}
