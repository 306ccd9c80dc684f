#!/bin/bash
# test.sh [all]: runs the runtime tests on cgroup v2 in a virtual machine while the lab's tests compile, then those (as
# root) while the other tests compile, then the unit and simulation tests. All tests use the optimized code of
# `make build`, which users get. `all` adds the slow scenarios, and the lab suites that `lab-budgets` reserves for it.
# test.sh all PART runs one part, and builds nothing: unit, simulation, cgroup2, or `lab K N`, the Kth of N shares.
# Prints each step's duration and its budget, which assumes two cores. The last line is "N passed, N failed";
# skipped tests are in neither number.
set -u
cd "$(dirname "$0")/../../.."
here=Tests/harness/runners
work=.build/test-run
# The directory with the tests and the programs, which the tests expect next to them.
export PROGRAMS=.build/test
# Number of lab suites run in parallel: each has its own cluster and mostly waits. More gain no time while the compiler
# needs the rest of the processors, and delay the daemons by seconds.
lanes=${LAB_LANES:-3}
# The commands' tests mostly wait, because swarmctl watches each new service for 6 s. So several processes share them.
command_lanes=5
runs=${1:-each} part=${2:-} share=${3:-1} shares=${4:-1}
[ "$runs" != all ] || export SEEDS=${SEEDS:-400} SLOW_SCENARIOS=1
mkdir -p "$work"
rm -rf "$work"/* .build/lab-logs
passed=0
failed=0

took() { # took NAME SECONDS BUDGET_SECONDS
    local remark=
    [ "$2" -le "$3" ] || remark=" (over its budget)"
    echo "$1: $2 of $3 s$remark"
}

count() { # count FILE NAME: adds up an xunit file
    local file=$1 name=$2 good bad skipped
    if [ ! -s "$file" ]; then
        echo "$name: the tests did not run to their end"
        failed=$((failed + 1))
        return
    fi
    # A test has one <failure> for each failed check.
    read -r good bad skipped < <(grep -oE '<(testcase|failure|skipped)\b' "$file" | awk '
        $0 == "<testcase" { state[++tests] = $0; next } { state[tests] = $0 }
        END { for (test in state) sum[state[test]]++; print sum["<testcase"] + 0, sum["<failure"] + 0, sum["<skipped"] + 0 }')
    passed=$((passed + good))
    failed=$((failed + bad))
    echo "$name: $good passed, $bad failed$([ "$skipped" = 0 ] || echo ", $skipped skipped")"
}

# Prints a log's lines about failed or skipped tests, with the details of failed checks.
problems() {
    awk '/recorded an issue/ { rest = 5 } rest-- > 0 || /✘|Fatal error/' "$1" | cut -c 1-1000 | head -60
    # Tests that run in a second process are skipped here without a reason.
    grep -E 'skipped: |known fault: ' "$1" | cut -c 1-1000 | head -60
}

# Ends the run. Its readers often get only the end of its output.
finish() {
    $here/failures.py "$work"
    echo "$passed passed, $failed failed"
    exit $((failed > 0))
}

fail() { # fail NAME: counts a failure that NAME.log describes
    echo "0 1" >"$work/$1.result"
    failed=$((failed + 1))
}

root=
[ "$(id -u)" = 0 ] && root=yes
[ -n "$root" ] && $here/host-state.sh >"$work/before"

build() { # build lab|unit [COMMAND...]: KIND-build.result gets "SECONDS STATUS"
    local kind=$1 start=$SECONDS status
    shift
    "$@" $here/build-tests.sh "$kind" >"$work/$kind-build.log" 2>&1
    status=$?
    echo "$((SECONDS - start)) $status" >"$work/$kind-build.result"
}

report_build() { # report_build lab|unit BUDGET_SECONDS: ends the run if the build has failed
    local seconds status
    read -r seconds status <"$work/$1-build.result"
    took "build of the $1 tests" "$seconds" "$2"
    [ "$status" != 0 ] || return 0
    grep -E "error:" "$work/$1-build.log" | sort -u | head -40
    tail -n 20 "$work/$1-build.log"
    failed=$((failed + 1))
    finish
}

# The lab's tests are one module, whose build leaves a processor to the virtual machine.
has_machine=
[ "$(uname -m)" = x86_64 ] && command -v qemu-system-x86_64 >/dev/null && has_machine=yes
machine() {
    local start=$SECONDS
    CGROUP2_TIMEOUT_SECONDS=${CGROUP2_TIMEOUT_SECONDS:-800} PROGRAMS=.build/release Tests/machines/cgroup2/cgroup2.sh >"$work/cgroup2.log" 2>&1
    echo "$((SECONDS - start)) $?" >"$work/cgroup2.result"
}

# "SUITE BUDGET LAB", those with the largest budget first; one that is not in the list has 100 s.
suites() {
    # The formatter may spread a suite's declaration over several lines.
    awk '/^@Suite/ { text = "" } text != "-" { text = text " " $0 } text ~ /^ @Suite.*[ )]struct / { print text; text = "-" }' \
        Tests/Lab/*.swift |
        sed -nE 's/.*\.lab\("([a-z-]+)".*struct ([^ :]+).*/\2 \1/p; t; s/.*struct ([^ :]+).*/\1 -/p' |
        cat - <(printf '%s -\n' Matrix Machines) | while read -r name lab; do
        read -r budget when < <(awk -v name="$name" '$1 == name { print $2, $3 }' $here/lab-budgets)
        [ "${when:-$runs}" != "$runs" ] || echo "$name ${budget:-100} $lab"
    done | cat - "$work/scenarios" | sort -k 2,2nr -k 1,1 | sed -n "$share~${shares}p"
}

lab_tests() {
    [ -n "$root" ] || { echo "skipped: the lab's tests need root"; return; }
    start=$SECONDS
    Tests/scenarios/run.py $PROGRAMS --list ${SLOW_SCENARIOS:+--all} >"$work/scenarios" 2>"$work/list.log" || fail list
    $here/old-releases.py --missing
    suites >"$work/suites"
    awk '{ print $1, $2 }' "$work/suites" | xargs -P "$lanes" -L 1 $here/lab-suite.sh
    while read -r suite budget lab; do
        read -r seconds status <"$work/$suite.result"
        problems "$work/$suite.log"
        before=$failed
        count "$work/$suite.xml" "$suite"
        [ "$status" = 0 ] || [ $failed -gt $before ] || failed=$((failed + 1))
        took "$suite" "$seconds" "$budget"
        [ "$status" != 0 ] || continue
        [[ $suite != test_* ]] || grep -v '^✔' "$work/$suite.log" | cut -c 1-1000 | head -120
        for log in .build/lab-logs/lab-"$lab"/*; do
            [ -e "$log" ] || continue
            echo "--- $log"
            tail -n 25 "$log"
        done
    done <"$work/suites"
    took "lab" $((SECONDS - start)) 1300
    $here/host-state.sh >"$work/after"
    # Ignore the cgroups of labs from other runs, which may disappear meanwhile.
    if diff <(grep -v /swarm-lab- "$work/before") <(grep -vxFf <(grep /swarm-lab- "$work/before") "$work/after") \
        >"$work/leaks.log"; then
        passed=$((passed + 1))
    else
        sed -i '1i ✘ the machine is not as it was before (< before, > after):' "$work/leaks.log"
        fail leaks
    fi
}

run() { # run NAME BUDGET_SECONDS OPTION...: runs tests that need no lab; NAME.result gets "SECONDS STATUS"
    local name=$1 budget=$2 start=$SECONDS
    shift 2
    timeout --signal KILL $((4 * budget)) $PROGRAMS/unit.xctest --testing-library swift-testing "$@" \
        --xunit-output "$work/$name.xml" >"$work/$name.log" 2>&1
    echo "$((SECONDS - start)) $?" >"$work/$name.result"
}

report() { # report NAME BUDGET_SECONDS
    local name=$1 seconds status before=$failed
    read -r seconds status <"$work/$name.result"
    problems "$work/$name.log"
    count "$work/$name.xml" "$name"
    [ "$status" = 0 ] || [ $failed -gt $before ] || failed=$((failed + 1))
    took "$name" "$seconds" "$2"
}

unit_tests() {
    # Tests that wait for programs in namespaces block a thread, and there is only one thread per CPU. So they run in a
    # separate process.
    waiting='\.(TwoNodesTests|PairTests|VolumeLaneTests|RootLaneTests)/'
    # Among parallel tests, one that awaits resumes only after those that occupy the threads meanwhile. That can take
    # longer than the product's timeouts, so the tests of modules with async tests run one after the other.
    awaiting=$(grep -rlE 'func .*\basync\b' Tests/Unit/*/*Tests | cut -d / -f 4 | sort -u | grep -vx SimulationTests)
    run "namespaces" 150 --filter "$waiting" &
    run "unit" 120 --skip SimulationTests --skip "$waiting" --skip "^($(paste -sd '|' <<<"$awaiting"))\."
    wait
    for name in "unit 120" "namespaces 150"; do report $name; done
    others=$(grep -vx SwarmCommandsTests <<<"$awaiting")
    # Slow tests are neighbours, so they are dealt out one by one.
    $PROGRAMS/unit.xctest --testing-library swift-testing --list-tests 2>"$work/commands.log" |
        sed 's/(.*/\\(/' | sort -u | grep '^SwarmCommandsTests\.' >"$work/commands" || fail commands
    for lane in $(seq $command_lanes); do
        run SwarmCommandsTests-$lane 200 --no-parallel \
            --filter "^SwarmCommandsTests\.($(sed -n "$lane~${command_lanes}s/^[^.]*\.//p" "$work/commands" | paste -sd '|'))" &
    done
    for module in $others; do run "$module" 100 --no-parallel --filter "^$module\." --skip "$waiting"; done
    wait
    for lane in $(seq $command_lanes); do report SwarmCommandsTests-$lane 200; done
    for module in $others; do report "$module" 100; done
}

# The tests of the project's own scripts: test_*.py in any folder of Tests except those with scenarios.
script_tests() {
    local folder name start status
    for folder in $(find Tests -name 'test_*.py' -printf '%h\n' | sort -u | grep -vxE "Tests/(scenarios|scenarios/shop|peers/.*)"); do
        name=python-${folder##*/} start=$SECONDS
        timeout --kill-after 30 240 $here/python-tests.py "$folder" "$work/$name.xml" >"$work/$name.log" 2>&1
        status=$?
        echo "$((SECONDS - start)) $status" >"$work/$name.result"
        [ $status = 0 ] || tail -n 60 "$work/$name.log"
        report "$name" 60
    done
}

# Run the simulations alone: they occupy all threads for so long that other tests would time out.
simulations() {
    run "simulation" 100 --filter SimulationTests
    report "simulation" 100
}

report_machine() {
    [ -n "$has_machine" ] || { echo "skipped: cgroup v2 needs qemu-system-x86 on x86-64 (make test-deps)"; return; }
    read -r seconds status <"$work/cgroup2.result"
    grep -vE '^(ok|#) ' "$work/cgroup2.log"
    counts=$(sed -n 's/^cgroup v2: \([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p' "$work/cgroup2.log")
    counts=${counts:-0 0}
    before=$failed
    passed=$((passed + ${counts%% *}))
    failed=$((failed + ${counts##* }))
    [ $status = 0 ] || [ $failed -gt $before ] || failed=$((failed + 1))
    took "cgroup v2, in a virtual machine" "$seconds" 200
}

case $part in
"")
    [ -z "$has_machine" ] || machine &
    build lab
    wait
    report_build lab 200
    # The compiler gets only the processor time and the disk that the lab leaves unused.
    build unit chrt --idle 0 ionice --class idle &
    lab_tests
    wait
    report_build unit 1200
    unit_tests
    script_tests
    simulations
    report_machine
    ;;
lab) lab_tests ;;
unit) unit_tests; script_tests ;;
simulation) simulations ;;
cgroup2)
    [ -n "$has_machine" ] || { report_machine; exit; }
    machine
    report_machine
    ;;
*) echo "test.sh: there is no part $part, only: lab unit simulation cgroup2" >&2; exit 2 ;;
esac

finish
