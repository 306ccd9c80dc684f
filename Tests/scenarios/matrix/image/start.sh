#!/bin/sh
# The program of the matrix's tasks: reports what it sees of its settings, then serves, or ends if it is a job.
[ "$VERSION" != broken ] || exit 3
/matrix/probe.sh "$@"
[ -n "${IS_JOB:-}" ] || exec /usr/bin/python3 -IS /matrix/server.py
