# How, where and how long services run.
services:
  full:
    image: a
    deploy:
      mode: replicated
      replicas: 6
      update_config:
        {parallelism: 3, delay: 10s, failure_action: continue, monitor: 60s, max_failure_ratio: 0.3, order: start-first}
      rollback_config:
        {parallelism: 0, delay: 1ms, failure_action: continue, monitor: 1h, max_failure_ratio: 0.31, order: stop-first}
      resources:
        limits: {cpus: '0.001', memory: 50M, pids: 100}
        reservations:
          cpus: '0.0001'
          memory: 20mb
          generic_resources:
            - discrete_resource_spec: {kind: gpu, value: 2}
            - discrete_resource_spec: {kind: ssd, value: 1}
      restart_policy: {condition: on-failure, delay: 5s, max_attempts: 3, window: 120s}
      placement:
        constraints: [node.role == manager, "engine.labels.operatingsystem==ubuntu 14.04", node.labels.a!=b]
        max_replicas_per_node: 5
        preferences: [{spread: node.labels.az}, {spread: node.labels.rack}]
      endpoint_mode: dnsrr
  partial:
    image: a
    deploy:
      update_config: {delay: 5s}
      rollback_config: {}
      restart_policy: {delay: 1.5h}
      resources: {limits: {memory: 1g}, reservations: {cpus: "2.50"}}
  zero:
    image: a
    deploy: {replicas: 0, update_config: {parallelism: 0, monitor: 0s}, restart_policy: {condition: none, window: 0s}}
  sizes:
    image: a
    deploy: {resources: {limits: {memory: "104857600"}, reservations: {memory: 1.5kB}}}
  global: {image: a, deploy: {mode: global}}
  job: {image: a, deploy: {mode: replicated-job, replicas: 3}}
  global-job: {image: a, deploy: {mode: global-job, restart_policy: {condition: none}}}
  restart-no: {image: a, restart: "no"}
  restart-failure: {image: a, restart: "on-failure:5"}
  restart-policy: {image: a, restart: always, deploy: {restart_policy: {condition: on-failure}}}
  health:
    image: a
    healthcheck: {test: echo "hello world", interval: 100ms, timeout: 1h2m3s, retries: 5, start_period: 15s}
  health-list: {image: a, healthcheck: {test: ["CMD", "curl", "-f", "http://localhost"], start_interval: 1s}}
  health-none: {image: a, healthcheck: {test: ["NONE"]}}
  health-disabled: {image: a, healthcheck: {disable: true}}
  logging: {image: a, logging: {driver: syslog, options: {syslog-address: "tcp://192.168.0.42:123"}}}
  logging-none: {image: a, logging: {driver: none}}
