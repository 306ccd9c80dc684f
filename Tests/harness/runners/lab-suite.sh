#!/bin/bash
# lab-suite.sh SUITE [BUDGET_SECONDS]: runs one suite of the lab's tests, as root, in namespaces that end with it. Ends it
# after four times its budget. In .build/test-run: SUITE.log, SUITE.xml, and SUITE.result with "SECONDS STATUS".
set -u
cd "$(dirname "$0")/../../.."
suite=$1
budget=${2:-$(awk -v name="$1" '$1 == name { print $2 }' Tests/harness/runners/lab-budgets)}
work=.build/test-run
bundle=${PROGRAMS:-.build/test}/lab.xctest
mkdir -p $work
start=$SECONDS
# Run the bundle directly, because `swift test` would block the other suites.
command=("$bundle" --testing-library swift-testing --no-parallel --xunit-output "$work/$suite.xml" --filter "LabTests\.$suite/")
# The matrix starts hundreds of tasks, which must not delay the daemons of the other suites.
[ "$suite" != Matrix ] || command=(nice Tests/scenarios/matrix/matrix.py "${bundle%/*}" --xunit "$work/$suite.xml")
[ "$suite" != Machines ] || command=(Tests/machines/ssh/machines.py "${bundle%/*}" quick --xunit "$work/$suite.xml")
command=(timeout --signal KILL $((4 * ${budget:-100})) Tests/harness/inside.sh "${command[@]}")
# A class of scenarios gets its namespaces and its timeout from their runner.
[[ $suite != test_* ]] || command=(Tests/scenarios/run.py "${bundle%/*}" "$suite" ${SLOW_SCENARIOS:+--all} --xunit "$work/$suite.xml")
"${command[@]}" >"$work/$suite.log" 2>&1
status=$?
echo "$((SECONDS - start)) $status" >"$work/$suite.result"
exit $status
