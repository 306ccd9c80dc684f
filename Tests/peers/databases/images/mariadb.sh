#!/bin/sh -e
# shellcheck source=/dev/null
. /usr/local/bin/common.sh
[ "$1" = mariadbd ] || exec "$@"
data=/var/lib/mysql
become_server $data "$@"
[ -z "${MARIADB_ROOT_PASSWORD_FILE:-}" ] || MARIADB_ROOT_PASSWORD=$(cat "$MARIADB_ROOT_PASSWORD_FILE")

start_temporary_server() {
    mariadbd --skip-networking "$@" &
    until mariadb -u root -e 'DO 1' 2>/dev/null; do
        kill -0 $!
        sleep 0.5
    done
}

stop_temporary_server() {
    kill $!
    wait $!
}

if [ ! -d $data/mysql ]; then
    : "${MARIADB_ROOT_PASSWORD:?the database is uninitialized, and root has no password}"
    mariadb-install-db --rpm --cross-bootstrap --auth-root-authentication-method=normal --skip-test-db
    echo "$MARIADB_MAJOR" >$data/major
    start_temporary_server
    grant="GRANT ALL ON $MARIADB_DATABASE.* TO $MARIADB_USER IDENTIFIED BY '$MARIADB_PASSWORD';"
    mariadb -u root -e "CREATE DATABASE $MARIADB_DATABASE;
        ${MARIADB_USER:+$grant}
        GRANT ALL ON *.* TO root IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
        SET PASSWORD = PASSWORD('$MARIADB_ROOT_PASSWORD')"
    initialize mariadb -u root -p"$MARIADB_ROOT_PASSWORD" "$MARIADB_DATABASE"
    stop_temporary_server
elif [ "$(cat $data/major)" -lt "$MARIADB_MAJOR" ] && [ -n "${MARIADB_AUTO_UPGRADE:-}" ]; then
    start_temporary_server --skip-grant-tables
    gate conversion
    MYSQL_PWD=$MARIADB_ROOT_PASSWORD mariadb-upgrade -u root --upgrade-system-tables
    echo "$MARIADB_MAJOR" >$data/major
    stop_temporary_server
fi
exec "$@"
