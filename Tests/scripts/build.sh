#!/bin/bash
# build.sh [--product PROGRAM]: builds the three installed programs, or this one, into .build/release.
set -eu
cd "$(dirname "$0")/../.."
if [ $# = 0 ]; then
    export PROGRAMS_ONLY=1
    programs=(swarmd swarmctl container-init)
else
    programs=("${2:?usage: build.sh [--product PROGRAM]}")
fi
results=()
for program in "${programs[@]}"; do results+=(--fetch ".build/release/$program" .build/release/); done
exec Tests/scripts/mirror.py "${results[@]}" -- "$@"
