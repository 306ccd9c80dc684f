# start.sh adds the member's name, its addresses and the passwords.
scope: postgres

etcd3:
  hosts: [etcd1:2379, etcd2:2379, etcd3:2379]

restapi:
  listen: 0.0.0.0:8008

# Used once, when the first member creates the database. Change `dcs` later with `patronictl edit-config`.
bootstrap:
  dcs:
    ttl: 30
    loop_wait: 5
    retry_timeout: 10
    # A commit is confirmed only when a second member has it, and only such a member can become the primary.
    synchronous_mode: true
    synchronous_mode_strict: true
    # The primary keeps working without etcd as long as it reaches all other members.
    failsafe_mode: true
    # The primary keeps the WAL for an absent member this long.
    member_slots_ttl: 7d
    postgresql:
      use_pg_rewind: true
      parameters:
        # An absent member must not fill the primary's disk.
        max_slot_wal_keep_size: 4GB
  initdb: [data-checksums, encoding: UTF8]
  post_bootstrap: create-database.sh

postgresql:
  listen: 0.0.0.0:5432
  bin_dir: /usr/lib/postgresql/17/bin
  data_dir: /data/postgres
  # Otherwise a new member waits minutes for the primary's next checkpoint.
  basebackup: {checkpoint: fast}
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  pg_hba:
    - local all postgres peer
    - host replication replicator all scram-sha-256
    - host all all all scram-sha-256

watchdog:
  mode: "off"
