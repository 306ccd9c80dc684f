#!/bin/sh -e
[ "$1" = serve ] || exec "$@"
if [ "${MIGRATE:-yes}" = yes ]; then
    until nc -w 1 db 5432 </dev/null 2>/dev/null; do sleep 1; done
    python3 -m django migrate
fi
exec python3 -m gunicorn --bind :8000 --preload notes.site
