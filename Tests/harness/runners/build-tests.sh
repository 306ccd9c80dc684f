#!/bin/bash
# build-tests.sh lab|unit|unoptimized: builds these tests as .build/test/KIND.xctest, next to the programs that they start.
#
# `lab` and `unit` link the objects of `make build`. `unoptimized` has all tests in a tree of its own, which is faster to
# rebuild after a change; it starts the programs of the last `make build`. Whole-module builds without optimization are
# the fastest. DEBUG is off, because it makes ArgumentParser validate a command's options for seconds on each call.
# Only one product is built: `--build-tests` would also compile the protobuf compiler.
set -eu
cd "$(dirname "$0")/../../.."
kind=${1:?lab, unit or unoptimized}
tree=.build/release
options=()
if [ "$kind" = unoptimized ]; then
    tree=.build/unoptimized/release
    options=(--scratch-path .build/unoptimized -Xswiftc -Onone -Xswiftc -assert-config -Xswiftc Debug -Xcc -O0)
else
    export TESTS=$kind
fi
results=(--fetch $tree/swarmPackageTests.xctest ".build/test/$kind.xctest")
if [ "$kind" != lab ]; then
    for name in simulator network-node overlay-bench 'swarm_*.resources'; do results+=(--fetch "$tree/$name" .build/test/); done
fi
deploy/build/mirror.py "${results[@]}" -- "${options[@]}" --product swarmPackageTests
# The benchmarks, which no test depends on. SwiftPM may reuse the plan above, which has all programs of the dependencies.
[ "$kind" != unit ] || deploy/build/mirror.py --fetch "$tree/*-bench" .build/release/ -- --disable-build-manifest-caching

for program in swarmd swarmctl container-init; do
    if [ ! -e .build/release/$program ]; then
        echo "tests that start $program need: make build" >&2
    elif [ ! .build/release/$program -ef .build/test/$program ]; then
        ln -f .build/release/$program .build/test/
    fi
done
