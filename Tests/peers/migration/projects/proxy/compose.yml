services:
  nginx:
    image: nginx:1
    restart: always
    ports: ["8080:80"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    networks: [edge]
networks:
  edge: {external: true}
