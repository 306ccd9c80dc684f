# Debian's servers, with the variables, folders, ports and first set-up of the official images.
# FILES is an imported archive of fetch.py.
ARG FILES
FROM ${FILES} AS base
RUN ["/bin/busybox", "sh", "-ec", "/bin/busybox --install -s /bin; mkdir -p /etc /tmp /var/run/postgresql /run/mysqld; \
    chmod 1777 /tmp /var/run/postgresql /run/mysqld; \
    printf '%s::/tmp:/bin/sh\\n' root:x:0:0 server:x:999:999 >/etc/passwd; printf '%s\\n' root:x:0: server:x:999: >/etc/group"]
COPY common.sh /usr/local/bin/
ENTRYPOINT ["docker-entrypoint.sh"]

FROM base AS postgres
ARG VERSION
ENV PG_MAJOR=${VERSION} PATH=/usr/lib/postgresql/${VERSION}/bin:/usr/local/bin:/bin PGDATA=/var/lib/postgresql/data
COPY postgres.sh /usr/local/bin/docker-entrypoint.sh
RUN mkdir -p /var/lib/postgresql/data && chown server:server /var/lib/postgresql/data
VOLUME /var/lib/postgresql/data
STOPSIGNAL SIGINT
EXPOSE 5432
CMD ["postgres"]

FROM base AS mariadb
ARG VERSION
ENV MARIADB_MAJOR=${VERSION}
COPY my.cnf /etc/
COPY mariadb.sh /usr/local/bin/docker-entrypoint.sh
RUN printf '#!/bin/sh\nnetstat -ltn | grep -q :3306\n' >/bin/healthcheck.sh && chmod +x /bin/healthcheck.sh
RUN mkdir -p /var/lib/mysql && chown server:server /var/lib/mysql
VOLUME /var/lib/mysql
EXPOSE 3306
CMD ["mariadbd"]

FROM base AS redis
ARG VERSION
ENV REDIS_MAJOR=${VERSION}
COPY redis.sh /usr/local/bin/docker-entrypoint.sh
WORKDIR /data
RUN mkdir -p /data && chown server:server /data
VOLUME /data
EXPOSE 6379
CMD ["redis-server"]

FROM base AS notes
COPY notes /app/notes
COPY notes.sh /usr/local/bin/docker-entrypoint.sh
WORKDIR /app
ENV DJANGO_SETTINGS_MODULE=notes.settings
# Compiles the modules once, instead of at each start.
RUN python3 -c 'import notes.site, gunicorn.app.wsgiapp, django.core.management.commands.migrate'
ARG VERSION
ENV RELEASE=${VERSION}
RUN [ "$RELEASE" != 1 ] || rm notes/migrations/0002_copy.py
EXPOSE 8000
CMD ["serve"]

FROM base AS django
ENTRYPOINT []
RUN python3 -c 'import django.core.management.commands.migrate, django.core.wsgi, gunicorn.app.wsgiapp, pymysql'

FROM base AS nginx
ENTRYPOINT []
RUN mkdir -p /var/lib/nginx /var/log/nginx
STOPSIGNAL SIGQUIT
EXPOSE 80
CMD ["nginx", "-g", "daemon off;"]

FROM base AS box
ENTRYPOINT []
CMD ["sh"]
