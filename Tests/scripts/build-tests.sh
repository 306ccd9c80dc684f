#!/bin/bash
# Builds the tests, and links them into .build/test together with the programs of the last `make build`.
#
# Whole-module builds without optimization are the fastest. DEBUG is off, because it makes ArgumentParser validate a
# command's options for seconds on each call. XCTest is off, because finding its tests needs an index of all sources.
# Only this product is built: `--build-tests` would also compile the protobuf compiler, which takes longer than all the
# rest.
set -eu
cd "$(dirname "$0")/../.."
swift build -c release --scratch-path .build/unoptimized --disable-xctest -debug-info-format none -Xswiftc -Onone \
    -Xswiftc -enable-testing -Xswiftc -assert-config -Xswiftc Debug -Xcc -O0 --product swarmPackageTests
mkdir -p .build/test
ln -f .build/unoptimized/release/{swarmPackageTests.xctest,simulator,network-node,overlay-bench} .build/test/
for program in swarmd swarmctl container-init; do
    if [ -e .build/release/$program ]; then
        ln -f .build/release/$program .build/test/
    else
        echo "tests that start $program need: make build" >&2
    fi
done
