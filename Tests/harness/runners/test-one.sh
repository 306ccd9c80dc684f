#!/bin/bash
# test-one.sh PATTERN: builds the unit tests and runs those whose name, MODULE.SUITE/TEST, matches the regular expression. Fails if none does.
set -eu -o pipefail
cd "$(dirname "$0")/../../.."
pattern=${1:?name the tests, for example: make test-one T=EngineTests}
Tests/harness/runners/build-tests.sh unoptimized "$(deploy/build/built-programs.sh)"
tests=(.build/test/unoptimized.xctest --testing-library swift-testing)
"${tests[@]}" --list-tests | grep -E -- "$pattern" >/dev/null || {
    echo "no unit test matches $pattern; scenarios run with: Tests/scenarios/run.py .build/release --all --filter '$pattern'" >&2
    exit 1
}
exec "${tests[@]}" --filter "$pattern"
