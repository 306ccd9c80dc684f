name: shop

x-app: &app
  image: shop/web:${TAG:-1}
  env_file: app.env
  secrets: [db_password]
  networks: [back]

services:
  db:
    image: shop/postgres:15
    build: {context: postgres, additional_contexts: {debs: ./debs}}
    environment:
      POSTGRES_USER: shop
      POSTGRES_DB: shop
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets: [db_password]
    volumes: ["pgdata:/var/lib/postgresql/data"]
    networks: [back]
    stop_grace_period: 1m
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -U shop -h 127.0.0.1"]
      interval: 5s
      retries: 5
      start_period: 30s
    deploy:
      resources: {limits: {cpus: "1.0", memory: 512M}, reservations: {memory: 128M}}

  redis:
    image: shop/redis:7
    build: {context: redis, additional_contexts: {debs: ./debs}}
    volumes: ["redisdata:/data"]
    networks: [back]
    healthcheck: {test: [CMD, redis-cli, ping], interval: 5s}

  migrate:
    <<: *app
    command: python migrate.py
    restart: "no"
    depends_on: {db: {condition: service_healthy}}

  web:
    <<: *app
    build: {context: web, args: {VERSION: "${TAG:-1}"}, additional_contexts: {debs: ./debs, wheels: ./wheels}}
    networks: [front, back]
    depends_on:
      db: {condition: service_healthy}
      redis: {condition: service_healthy}
      migrate: {condition: service_completed_successfully}
    deploy:
      replicas: 2
      update_config: {parallelism: 1, order: start-first, failure_action: rollback, delay: 2s}
      resources: {limits: {cpus: "0.5", memory: 256M}}

  worker:
    <<: *app
    command: python worker.py
    healthcheck: {disable: true}
    depends_on:
      migrate: {condition: service_completed_successfully}
      redis: {condition: service_started}

  nginx:
    image: shop/nginx:1
    build: {context: nginx, additional_contexts: {debs: ./debs}}
    ports: ["8080:80"]
    networks: [front]
    configs: [{source: site, target: /etc/nginx/sites-enabled/default}]
    depends_on: [web]
    healthcheck: {test: [CMD, curl, -fsS, "http://127.0.0.1/nginx-health"], interval: 5s}

networks:
  front: {}
  back: {internal: true}
volumes:
  pgdata: {}
  redisdata: {}
configs:
  site: {file: nginx/site.conf}
secrets:
  db_password: {file: secrets/db_password.txt}
