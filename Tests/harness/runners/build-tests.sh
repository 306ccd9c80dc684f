#!/bin/bash
# build-tests.sh unit|unoptimized [PROGRAMS]: builds the unit tests as .build/test/KIND.xctest, next to the programs that they start.
# build-tests.sh simulator: builds the simulator, which also judges the histories that scenarios record.
# build-tests.sh benchmarks: builds the benchmarks' programs, on which no test depends.
#
# The tests link the objects of PROGRAMS, which is .build/release or .build/unoptimized, and so compile no module of the
# product. `unoptimized` is for changing code: it always links unoptimized objects, which are much faster to rebuild.
# Only one product is built: `--build-tests` would also compile the protobuf compiler.
set -eu
cd "$(dirname "$0")/../../.."
kind=${1:?unit, unoptimized, simulator or benchmarks} programs=${2:-.build/release}
[ "$kind" != simulator ] || exec deploy/build/build.sh --product simulator
if [ "$kind" = benchmarks ]; then
    # SwiftPM may reuse the plan of the tests, which has all programs of the dependencies.
    exec deploy/build/mirror.py --fetch ".build/release/*-bench" .build/release/ -- --disable-build-manifest-caching
fi
tree=.build/release
options=()
if [ "$kind" = unoptimized ] || [ "$programs" = .build/unoptimized ]; then
    tree=.build/demo/release
    options=(--unoptimized)
fi
results=(--fetch "$tree/swarmPackageTests.xctest" ".build/test/$kind.xctest")
for name in simulator network-node overlay-bench 'swarm_*.resources'; do results+=(--fetch "$tree/$name" .build/test/); done
deploy/build/mirror.py "${results[@]}" -- "${options[@]}" --product swarmPackageTests

for program in swarmd swarmctl container-init; do
    if [ ! -e "$programs/$program" ]; then
        echo "tests that start $program need: make build" >&2
    elif [ ! "$programs/$program" -ef .build/test/$program ]; then
        ln -f "$programs/$program" .build/test/
    fi
done
