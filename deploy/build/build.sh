#!/bin/bash
# build.sh [--product PROGRAM]: builds the three installed programs, or this one, into .build/release.
# build.sh --unoptimized: builds the three into .build/unoptimized.
set -eu
cd "$(dirname "$0")/../.."
tree=.build folder=.build/release
[ "$*" != --unoptimized ] || tree=.build/demo folder=.build/unoptimized
if [ $# = 0 ] || [ "$*" = --unoptimized ]; then
    export PROGRAMS_ONLY=1
    programs=(swarmd swarmctl container-init)
else
    programs=("${2:?usage: build.sh [--product PROGRAM | --unoptimized]}")
fi
results=()
for program in "${programs[@]}"; do results+=(--fetch "$tree/release/$program" "$folder/"); done
exec deploy/build/mirror.py "${results[@]}" -- "$@"
