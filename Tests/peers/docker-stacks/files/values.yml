# Single values, and the ways to write them.
x-common: &common
  environment: &variables {A: 1, B: "2"}
  deploy: {replicas: 2, labels: [a=b]}
services:
  anchors:
    <<: *common
    image: redis
    environment: {<<: *variables, B: 3}
  environment:
    image: redis:7@sha256:0000000000000000000000000000000000000000000000000000000000000001
    environment:
      INTEGER: 12
      FLOAT: 1.5
      WORD: yes
      QUOTED: "012"
      EMPTY: ""
      DOLLAR: a$$b
      DEFAULT: ${NONE:-fallback}
      OTHER: ${NONE-a b}
      INSIDE: $HOME/x${DOMAIN}y
      MUST: ${DOMAIN?is not set}
      NOTHING:
      HOME:
      SPACES: " a b "
      FOLDED: >
        one
        two
      LITERAL: |
        one
          two
      UNICODE: "grün ✓"
      TEMPLATE: '{{index .Service.Labels "a"}}'
  list:
    image: localhost:5000/team/app
    environment: [A=1, A=2, B, DOMAIN, C=, D=a=b, "E=x y", F="quoted", G='single', "H=#hash"]
    env_file: [./one.env, two.env]
  labels:
    image: docker.io/redis
    labels: [a, b=, c=1, "d=x=y", "e.f/g=h"]
    deploy:
      labels: {one: 1, two: 2.5, three: , four: "true", five: "{{.Node.Hostname}}"}
  line:
    image: index.docker.io/library/redis
    command: sh -c "echo 'a b' $$HOME \"x\"" --flag=a\ b '' x#y
    entrypoint: /bin/sh -c
    user: "1000"
    working_dir: /srv
    hostname: h-{{.Task.Slot}}
  lines:
    image: registry.example:443/a/b:c
    command: |
      --first
      # --second
      --third="a b"   # why
    entrypoint: ["/run me", ""]
  words:
    image: redis
    command: [a, "b c", "3", "$$x", "${DOMAIN}x"]
  empty:
    image: redis
    command: ""
    entrypoint: []
    environment: {}
    labels: []
    ports: []
    volumes: []
    deploy: {}
    healthcheck: {}
    logging: {}
    hostname: ""
    user: ""
  flags:
    image: redis
    init: true
    tty: true
    stdin_open: true
    read_only: true
    stop_signal: SIGUSR1
    stop_grace_period: 1m30s
    cap_add: [NET_ADMIN, cap_chown]
    cap_drop: [mknod]
    sysctls: {net.core.somaxconn: 1024, net.ipv4.tcp_syncookies: "0"}
    ulimits: {nproc: 65535, nofile: {soft: 20000, hard: 40000}}
    dns: 8.8.8.8
    dns_search: [a.example, b.example]
    extra_hosts: {a: 10.0.0.1, b: "::1", c: host-gateway}
  lists:
    image: redis
    sysctls: [net.core.somaxconn=1024]
    cap_drop: [ALL]
    dns: [8.8.8.8, 9.9.9.9]
    dns_search: a.example
    extra_hosts: ["a:10.0.0.1", "b:::1", "c=10.0.0.2", "d:[::1]"]
    restart: always
