# WordPress with MariaDB, a certificate from Let's Encrypt, and a backup every night. See README.md.
services:
  wordpress:
    build: {context: ., target: wordpress}
    environment:
      SITE: ${SITE:?the site's host name, such as blog.example.com}
      ADMIN_EMAIL: ${ADMIN_EMAIL:?the administrator's address}
    depends_on:
      mariadb: {condition: service_healthy}
    secrets: [wordpress_db_password, wordpress_admin_password, wordpress_key]
    volumes: ["content:/var/lib/wordpress/wp-content"]
    cap_drop: [ALL]
    x-http: ${SITE}
    x-pre-deploy: php /etc/wordpress/install.php
    deploy:
      resources: {reservations: {memory: 256M}}
      update_config: {order: start-first}

  mariadb:
    build: {context: ., target: mariadb}
    secrets: [wordpress_db_password]
    volumes: ["database:/var/lib/mysql"]
    cap_drop: [ALL]
    stop_grace_period: 2m
    x-readiness: {exec: [mariadb-admin, status]}
    deploy:
      resources: {reservations: {memory: 512M}}

volumes:
  content:
    x-backup: &nightly
      to: ${BACKUP_TO:?a repository, such as s3:s3.amazonaws.com/BUCKET}
      at: "0 3 * * *"
      keep: 7d 4w 12m
  database:
    x-backup: *nightly

secrets:
  wordpress_db_password: {external: true}
  wordpress_admin_password: {external: true}
  wordpress_key: {external: true}
