# Each writer counts the lines of its volume, appends that number there, and to a witness outside of both daemons.
# Lost data, or a writer on both sides, repeats a number in the witness.
version: "3.8"
x-writer: &writer
  image: box:1
  command:
    - sh
    - -c
    - |
      trap 'stop=1' TERM
      touch /data/log
      until [ "$$stop" ]; do
        n=$$(wc -l </data/log)
        echo $$n >>/data/log; echo $$n >>/witness/$$NAME
        rm -f /data/last-$$((n - 1)); touch /data/last-$$n
        sleep 0.5
      done
services:
  db:
    <<: *writer
    environment: {NAME: db}
    volumes: ["data:/data", "${WITNESS}:/witness"]
    secrets: [{source: key, uid: "7", mode: 0400}]
    configs: [site]
    deploy: {endpoint_mode: dnsrr}
  unnamed:
    <<: *writer
    environment: {NAME: unnamed}
    volumes: [/data, "${WITNESS}:/witness"]
    networks: [default, shared]
    deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.labels.disk==ssd]}}
  web:
    image: box:1
    command: httpd -f -p 80 -h /etc
    stop_signal: SIGKILL
    ports: [{target: 80, published: 8081, mode: host}]
    deploy: {mode: global, endpoint_mode: dnsrr}
  once:
    image: box:1
    command: sh -c 'echo ran >>/witness/once'
    volumes: ["${WITNESS}:/witness"]
    deploy: {endpoint_mode: dnsrr, restart_policy: {condition: none}}
volumes: {data: {}}
networks: {shared: {external: true}}
secrets: {key: {external: true}}
configs: {site: {external: true}}
