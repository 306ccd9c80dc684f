#!/bin/bash
# build.sh OPTION...: `swift build` in .build/release. Programs, tests and benchmarks all use these options, so that each
# module is compiled once. Package.swift says how each module is optimized and linked.
#
# Debug information takes a twentieth of the time, and installed programs are stripped; DEBUG_INFO=dwarf adds it. XCTest
# is off, because finding its tests needs an index of all sources.
set -eu
cd "$(dirname "$0")/../.."
exec swift build -c release --disable-xctest -debug-info-format "${DEBUG_INFO:-none}" "$@"
