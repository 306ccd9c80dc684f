#!/bin/sh -e
# shellcheck source=/dev/null
. /usr/local/bin/common.sh
[ "$1" = postgres ] || exec "$@"
become_server "$PGDATA" "$@"
export PGUSER="${POSTGRES_USER:-postgres}"
[ -z "${POSTGRES_PASSWORD_FILE:-}" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
cd /tmp

create() {
    echo "${POSTGRES_PASSWORD:?the database is uninitialized, and the superuser has no password}" >password
    initdb -D "$1" -U "$PGUSER" --pwfile password --auth-local trust --auth-host scram-sha-256 --locale C -E UTF8 --no-sync
    echo "listen_addresses = '*'" >>"$1/postgresql.conf"
}

admit_clients() {
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
}

if [ ! -s "$PGDATA/PG_VERSION" ]; then
    create "$PGDATA"
    admit_clients
    pg_ctl -o "-c listen_addresses=''" -w start
    database=${POSTGRES_DB:-$PGUSER}
    [ "$database" = postgres ] || createdb "$database"
    initialize psql -v ON_ERROR_STOP=1 "$database"
    pg_ctl -m fast -w stop
elif old=$(cat "$PGDATA/PG_VERSION") && [ "$old" -lt "$PG_MAJOR" ] && [ -n "${POSTGRES_AUTO_UPGRADE:-}" ]; then
    # The official image refuses older files. This converts them in place, as the image pgautoupgrade does.
    mkdir -m 700 "$PGDATA/.old"
    mv "$PGDATA"/* "$PGDATA/.old"
    gate conversion
    create "$PGDATA/.new"
    pg_upgrade --link --no-sync -b "/usr/lib/postgresql/$old/bin" -d "$PGDATA/.old" -D "$PGDATA/.new"
    mv "$PGDATA"/.new/* "$PGDATA"
    rm -r "$PGDATA/.old" "$PGDATA/.new"
    admit_clients
fi
exec "$@"
