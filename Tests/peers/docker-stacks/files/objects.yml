# Networks, secrets and configs.
services:
  web:
    image: a
    networks: {front: {aliases: [www]}, back: , outer: {aliases: [x]}}
    secrets:
      - plain
      - {source: named, target: /etc/named, uid: "103", gid: "104", mode: 0440}
      - {source: outer}
      - {source: plain, target: sub/second, mode: 288}
    configs:
      - plain
      - {source: named, target: /etc/named, uid: "103", gid: "104", mode: 0o440}
      - {source: outer}
      - {source: template, target: sub/second}
  other: {image: a, networks: [front, named, old]}
  default: {image: a}
  host: {image: a, networks: [hostnet]}
networks:
  front: {driver: overlay, internal: true, attachable: true, labels: {a: b}, driver_opts: {encrypted: "true"}}
  back: {ipam: {config: [{subnet: 10.28.0.0/16}]}}
  named: {name: own-network}
  outer: {external: true}
  old: {external: {name: older}}
  hostnet: {external: true, name: host}
  unused: {driver: overlay}
secrets:
  plain: {file: ./secret.txt, labels: [a=b]}
  named: {name: own-secret, file: ./secret.txt}
  outer: {external: true, name: outer-secret}
configs:
  plain: {file: ./config.txt}
  named: {name: own-config, file: ./config.txt}
  outer: {external: true}
  template: {file: ./config.txt, template_driver: golang}
