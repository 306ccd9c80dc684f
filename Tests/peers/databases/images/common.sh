#!/bin/sh
# Functions of the entry points.

# become_server FOLDER COMMAND...: as root, hands the folder to the server's user, and starts again as that user.
become_server() {
    [ "$(id -u)" = 0 ] || return 0
    chown -R server "$1"
    chmod 700 "$1"
    shift
    exec su server -c "PATH=$PATH exec $0 $*"
}

# gate STEP: makes a step last for as long as the test wants, as a lot of data would.
gate() {
    [ -z "${GATE:-}" ] || wget -qO /dev/null "$GATE/$1"
}

# initialize CLIENT...: runs the user's SQL files.
initialize() {
    gate set-up
    for file in /docker-entrypoint-initdb.d/*.sql; do
        [ ! -e "$file" ] || "$@" <"$file"
    done
}
