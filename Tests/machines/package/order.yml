# The stack of Tests/machines/package/reboot.sh. The database is slow to start, and the application is slow to stop.
services:
  db:
    image: box:1
    volumes: ["/srv:/srv"]
    healthcheck: {test: "wget -qO- http://127.0.0.1/passwd", start_period: 5m, start_interval: 2s}
    command:
      - sh
      - -c
      - |
        trap 'echo db-stops >>/srv/order; exit 0' TERM
        sleep 10
        echo db-starts >>/srv/order
        httpd -f -h /etc & wait
  app:
    image: box:1
    volumes: ["/srv:/srv"]
    depends_on: {db: {condition: service_healthy}}
    stop_grace_period: 60s
    deploy: {restart_policy: {condition: on-failure, max_attempts: 1}}
    command:
      - sh
      - -c
      - |
        use() { wget -qO- http://db/passwd && echo app-$$1 >>/srv/order || { echo app-fails >>/srv/order; exit 1; }; }
        trap 'sleep 5; use saves; exit 0' TERM
        use loads
        sleep 1000000 & wait
