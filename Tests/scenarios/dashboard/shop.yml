# The stacks of the screenshots. All images contain busybox, which plays each part.
x-part: &part
  init: true
  command: [sleep, "86400"]
services:
  web:
    <<: *part
    image: shop/web:2.4
    x-http: {host: shop.test, port: 8080}
    command: [httpd, -f, -p, "8080", -h, /www, -vv]
    deploy: {replicas: 5}
  api:
    <<: *part
    image: shop/api:1.9
    command:
      - sh
      - -c
      - |
        while sleep 1; do
          head -c $$((RANDOM * 100)) /dev/zero | gzip >/dev/null
          [ $$((RANDOM % 9)) = 0 ] && echo "WARN the payment service took $$((RANDOM % 900 + 900)) ms"
          echo "INFO order $$RANDOM is stored"
        done
    deploy: {replicas: 3}
  db:
    <<: *part
    image: shop/db:16
    command: [sh, -c, "while sleep 2; do dd if=/dev/zero of=/data/wal bs=64 count=$$RANDOM conv=fsync 2>/dev/null; done"]
    volumes: ["data:/data"]
    secrets: [db_password]
  cache:
    <<: *part
    image: shop/cache:7
  mailer:
    <<: *part
    image: shop/mailer:1.2
    environment: [MAIL_HOST, MAIL_PASSWORD]
    command: [sh, -c, "echo INFO connecting to smtp:587; echo ERROR the login was refused; exit 1"]
    deploy:
      restart_policy: {delay: 60s}
volumes:
  data:
secrets:
  db_password: {external: true}
