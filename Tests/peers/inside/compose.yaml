# Each service is one case of the comparison. The shell records the signals, because Python changes them at its start.
x-probe: &probe
  image: django:3
  command: [sh, -c, 'exec python3 /probe.py main "$$(grep ^Sig /proc/self/status)"']
  healthcheck:
    test: [CMD, sh, -c, 'exec python3 /probe.py health "$$(grep ^Sig /proc/self/status)"']
    interval: 15s
    timeout: 120s
  volumes: [./probe.py:/probe.py:ro, ./out:/out]
  restart: unless-stopped
  stop_grace_period: 60s

services:
  plain: {<<: *probe, environment: {CASE: plain}}
  init: {<<: *probe, environment: {CASE: init}, init: true}
  user: {<<: *probe, environment: {CASE: user}, user: "1000"}
  init-user: {<<: *probe, environment: {CASE: init-user}, init: true, user: server}
  cap-add: {<<: *probe, environment: {CASE: cap-add}, cap_add: [NET_ADMIN, SYS_ADMIN, SYS_PTRACE]}
  cap-drop: {<<: *probe, environment: {CASE: cap-drop}, cap_drop: [ALL], security_opt: ["no-new-privileges:true"]}
  privileged: {<<: *probe, environment: {CASE: privileged}, privileged: true}
  read-only: {<<: *probe, environment: {CASE: read-only}, read_only: true, tmpfs: [/tmp, /run]}
  tty: {<<: *probe, environment: {CASE: tty}, tty: true}
  init-tty: {<<: *probe, environment: {CASE: init-tty}, init: true, tty: true, stdin_open: true, user: "1000:1000"}
  net-host: {<<: *probe, environment: {CASE: net-host}, network_mode: host}
  net-none: {<<: *probe, environment: {CASE: net-none}, network_mode: none}
  net-bridge: {<<: *probe, environment: {CASE: net-bridge}, network_mode: bridge}
  net-service: {<<: *probe, environment: {CASE: net-service}, network_mode: "service:peer"}
  settings:
    <<: *probe
    environment: {CASE: settings, EMPTY: ""}
    hostname: settings
    domainname: shop.test
    working_dir: /new/folder
    group_add: ["2000"]
    stdin_open: true
    stop_signal: SIGUSR1
    mem_limit: 256m
    cpus: 1
    pids_limit: 500
    shm_size: 16m
    ulimits: {nofile: 2000, core: {soft: 0, hard: 0}, memlock: {soft: 4096, hard: 8192}}
    sysctls: {net.core.somaxconn: 2000}
    extra_hosts: ["mail.test:192.0.2.25"]
    dns_search: [shop.test]
    dns_opt: ["timeout:1"]
    devices: ["/dev/zero:/dev/sensor"]
    networks: {default: {aliases: [alias]}, second: {}}
    volumes: [./probe.py:/probe.py:ro, ./out:/out, data:/data, /anonymous, {type: tmpfs, target: /memory}]
    secrets: [password]
    configs: [settings]
  # Answers to its name, and lends its network.
  peer: {image: django:3, command: [sleep, "3600"], init: true, restart: unless-stopped}

networks: {second: {}}
volumes: {data: {}}
secrets: {password: {file: ./probe.py}}
configs: {settings: {content: text}}
