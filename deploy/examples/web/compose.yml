# Two services: a web server on a published port, and a client that finds it by name.
services:
  web:
    image: web:${VERSION:-1}
    command: ["sh", "-c", "hostname > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"]
    init: true
    ports: ["8080:8080"]
    networks: [front]
    configs:
      - source: greeting
        target: /www/greeting
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8080/"]
      interval: 1s
      timeout: 2s
      retries: 3
    deploy:
      replicas: 3
      resources:
        limits: {cpus: "0.5", memory: 32M, pids: 50}
      update_config: {parallelism: 2, order: start-first, monitor: 1s}
  client:
    image: web:1
    command: ["sh", "-c", "until wget -q -O /dev/null http://web:8080/index.html; do sleep 1; done 2>/dev/null; while true; do wget -q -O /dev/null http://web:8080/index.html && echo answered || echo LOST; usleep 20000; done"]
    init: true
    networks: [front]
networks:
  front: {}
configs:
  greeting:
    file: greeting.txt
