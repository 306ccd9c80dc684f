#!/bin/sh
# Usage: run.sh PROGRAMS [TEST...]. The download comes first, because a lab reaches no mirror.
set -eu
here=$(dirname "$0")
PYTHONPATH=$here/../.. python3 -B -m peers.daemons.fetch
exec "$here/../../scenarios/run.py" --folder "$here" "$@"
