#!/bin/bash
# lab-suite.sh PROGRAMS SUITE BUDGET_SECONDS: runs a class of scenarios, Matrix, Machines or Compose for test.sh. Ends it
# after four times its budget. In .build/test-run: SUITE.log, SUITE.xml, and SUITE.result with "SECONDS STATUS".
set -u
cd "$(dirname "$0")/../../.." || exit
programs=$1 suite=$2 budget=$3
work=.build/test-run
mkdir -p $work
start=$SECONDS
inside=(timeout --signal KILL $((4 * budget)) Tests/harness/inside.sh)
case $suite in
# The matrix starts hundreds of tasks, which must not delay the daemons of the other suites.
Matrix) command=("${inside[@]}" nice Tests/scenarios/matrix/matrix.py "$programs") ;;
Machines) command=("${inside[@]}" Tests/machines/ssh/machines.py "$programs" quick) ;;
Compose) command=("${inside[@]}" Tests/peers/migration/compose.py "$programs" quick) ;;
# A class of scenarios gets its namespaces and its timeout from their runner.
*) command=(Tests/scenarios/run.py "$programs" "$suite" ${SLOW_SCENARIOS:+--all}) ;;
esac
"${command[@]}" --xunit "$work/$suite.xml" >"$work/$suite.log" 2>&1
status=$?
echo "$((SECONDS - start)) $status" >"$work/$suite.result"
exit $status
