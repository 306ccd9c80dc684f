# What Tests/machines/package/checks.sh looks at. `$$` is the container's `$`.
services:
  polite:
    image: box:1
    stop_grace_period: 60s
    volumes: ["last-words:/words"]
    command:
      - sh
      - -c
      - |
        trap 'echo asked >>/words/end
            sleep 4
            ping -c 1 -W 5 10.0.2.2 >/dev/null && echo "the network is there" >>/words/end
            echo done >>/words/end
            exit 0' TERM
        echo up >>/words/begin
        while true; do usleep 200000; done
  web:
    image: box:1
    ports: ["8080:80"]
    command: ["sh", "-c", "mkdir /www && hostname >/www/index.html && exec httpd -f -h /www"]
volumes:
  last-words:
