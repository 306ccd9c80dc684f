# Published ports.
services:
  short:
    image: a
    ports:
      - 3000
      - "3001"
      - "8000:8000"
      - "9090-9091:8080-8081"
      - "6060:6060/udp"
      - "49100:22"
      - "3002-3003"
      - "7000-7002:70"
      - 53:53/udp
      - 53:53/tcp
  address:
    image: a
    ports: ["127.0.0.1:8001:8001", "0.0.0.0:8002:8002"]
  long:
    image: a
    ports:
      - {target: 80, published: 8080, protocol: tcp, mode: host}
      - {target: 81}
      - {target: 82, published: 8082}
      - {target: 83, published: 8083, protocol: udp}
  dnsrr:
    image: a
    ports: [{target: 80, published: 8090, mode: host}]
    deploy: {endpoint_mode: dnsrr}
  vip:
    image: a
    expose: ["3000", 8000]
    deploy: {endpoint_mode: vip}
