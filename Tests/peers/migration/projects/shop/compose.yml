# A shop as people run it under Compose. Nothing here is written for swarmd.
x-app: &app
  build: app
  environment:
    PASSWORD: ${PASSWORD}
services:
  db:
    image: postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: ${PASSWORD}
    volumes: ["./pgdata:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1 -U app, interval: 1s, retries: 60}
  stock:
    image: mariadb:10
    container_name: warehouse
    restart: always
    env_file: stock.env
    volumes: ["stock:/var/lib/mysql"]
  # Its image has a VOLUME.
  cache:
    image: redis:7
    command: redis-server --appendonly yes
    restart: unless-stopped
  migrate:
    <<: *app
    command: sh -c 'python3 -m django migrate && cat release >>/log/migrations'
    volumes: ["./log:/log"]
    depends_on:
      db: {condition: service_healthy}
  web:
    <<: *app
    restart: unless-stopped
    networks: [default, edge]
    depends_on:
      migrate: {condition: service_completed_successfully}
      stock: {condition: service_started}
      cache: {condition: service_started}
  reports:
    image: box:1
    profiles: [reports]
    init: true
    command: sleep 1000000
    restart: on-failure:3
  debug:
    image: box:1
    profiles: [debug]
    command: touch /log/debug
    volumes: ["./log:/log"]
volumes:
  stock:
networks:
  edge: {external: true}
