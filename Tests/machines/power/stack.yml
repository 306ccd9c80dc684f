services:
  db:
    image: box:1
    command: [/usr/lib/postgresql/15/bin/postgres, -D, /data/pg, -k, /socket, -c, listen_addresses=]
    user: "65534"
    volumes: ["data:/data", "/disk/socket:/socket", "/usr:/usr:ro", "/lib:/lib:ro", "/lib64:/lib64:ro"]
    deploy: {placement: {constraints: [node.role==worker]}}
volumes:
  data: {x-standby: 2s}
