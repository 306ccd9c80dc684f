#!/bin/bash
# test-all.sh [OPTION...] [STEP...]: the command of `make test-all`. --help lists the options.
PYTHONDONTWRITEBYTECODE=1 exec "$(dirname "$0")/../all/run.py" "$@"
