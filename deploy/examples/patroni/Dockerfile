FROM debian:13 AS etcd
RUN apt-get update \
    && apt-get install -y --no-install-recommends etcd-client etcd-server \
    && rm -rf /var/lib/apt/lists/*
RUN install -d -o etcd -g etcd -m 700 /data
COPY --chmod=755 start-etcd.sh /usr/local/bin/
USER etcd
CMD ["start-etcd.sh"]

FROM debian:13 AS postgres
# Patroni creates the database, so the package must not.
RUN mkdir -p /etc/postgresql-common/createcluster.d \
    && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/patroni.conf \
    && apt-get update \
    && apt-get install -y --no-install-recommends patroni postgresql-17 python3-etcd \
    && rm -rf /var/lib/apt/lists/*
RUN install -d -o postgres -g postgres -m 700 /data
COPY --chmod=644 patroni.yml /etc/patroni/config.yml
COPY --chmod=755 start.sh ready.sh create-database.sh /usr/local/bin/
ENV LANG=C.UTF-8 PATRONICTL_CONFIG_FILE=/etc/patroni/config.yml
USER postgres
ENTRYPOINT ["start.sh"]
CMD ["patroni", "/etc/patroni/config.yml"]
