#!/bin/sh -e
# shellcheck source=/dev/null
. /usr/local/bin/common.sh
[ "$1" = redis-server ] || exec "$@"
become_server /data "$@"
# Redis has no such steps, so the gates delay its start. Version 8 converts the file when it saves.
if [ ! -e dump.rdb ]; then
    gate set-up
elif [ "$REDIS_MAJOR $(head -c 9 dump.rdb)" = "8 REDIS0010" ]; then
    gate conversion
fi
exec "$@" --protected-mode no
