#!/bin/bash
# built-programs.sh: prints the folder of the programs that the demo and the tests use. These are the optimized ones if
# this machine has built them before, and otherwise unoptimized ones, which build much faster.
set -eu
cd "$(dirname "$0")/../.."
if [ -e .build/release/swarmd ] || [ -e "$(deploy/build/cache-folder.sh)/swarm/.build/release/swarmd" ]; then
    echo .build/release
else
    echo .build/unoptimized
fi
