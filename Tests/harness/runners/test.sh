#!/bin/bash
# test.sh basic PROGRAMS   `make test`: the basic scenarios (as root) and the scripts' tests while the unit tests compile,
#                          then those with a short simulation. PROGRAMS is .build/release or .build/unoptimized.
# test.sh cluster          `make test-cluster`: all other tests of each change, on the optimized programs.
# test.sh all PART         one part of both with the slow tests, and without a build: unit, simulation, cgroup2, or
#                          `lab K N`, the Kth of N shares.
# Prints each step's duration, and a budget that it exceeds; budgets assume two cores. The last line is "N passed, N failed";
# skipped tests are in neither number.
set -u
cd "$(dirname "$0")/../../.."
here=Tests/harness/runners
work=.build/test-run
# Number of suites run in parallel: each has its own cluster and mostly waits. Beside the compiler of `make test`, a
# fourth gains no time, and delays the daemons by seconds.
lanes=${LAB_LANES:-$([ "${1:-}" = basic ] && echo 3 || echo 4)}
# The commands' tests mostly wait, because swarmctl watches each new service for 6 s. So several processes share them.
command_lanes=8
progress_interval_seconds=60
unit=(.build/test/unit.xctest --testing-library swift-testing)
long=$(grep -v '^#' $here/long-unit-tests)
# Options that keep tests out of each `run`.
left_out=()
runs=${1:-} part=${2:-} share=${3:-1} shares=${4:-1}
[ "$runs" != all ] || export SEEDS=${SEEDS:-400} SLOW_SCENARIOS=1
mkdir -p "$work"
rm -rf "$work"/*
passed=0
failed=0
counted=

took() { # took NAME SECONDS BUDGET_SECONDS
    local remark=
    [ "$2" -le "$3" ] || remark=" (its budget is $3 s)"
    echo "$1: ${counted:+$counted, }$2 s$remark"
    counted=
}

count() { # count FILE: adds up an xunit file, for the line that `took` prints next
    local file=$1 good bad skipped
    if [ ! -s "$file" ]; then
        counted="the tests did not run to their end"
        failed=$((failed + 1))
        return
    fi
    # A test has one <failure> for each failed check.
    read -r good bad skipped < <(grep -oE '<(testcase|failure|skipped)\b' "$file" | awk '
        $0 == "<testcase" { state[++tests] = $0; next } { state[tests] = $0 }
        END { for (test in state) sum[state[test]]++; print sum["<testcase"] + 0, sum["<failure"] + 0, sum["<skipped"] + 0 }')
    passed=$((passed + good))
    failed=$((failed + bad))
    counted="$good passed, $bad failed$([ "$skipped" = 0 ] || echo ", $skipped skipped")"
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

build() { # build unit|simulator|benchmarks PROGRAMS [COMMAND...]: KIND-build.result gets "SECONDS STATUS"
    local kind=$1 programs=$2 start=$SECONDS status
    shift 2
    "$@" $here/build-tests.sh "$kind" "$programs" >"$work/$kind-build.log" 2>&1
    status=$?
    echo "$((SECONDS - start)) $status" >"$work/$kind-build.result"
}

# Waits for all background jobs, and meanwhile prints the progress of the unit tests' build.
await_unit_build() {
    local next=$SECONDS
    until [ -e "$work/unit-build.result" ]; do
        sleep 1
        [ $SECONDS -ge $next ] || continue
        echo "compiling the unit tests: $(grep -E '^\[[0-9]+/[0-9]+\] |^waiting for' "$work/unit-build.log" | tail -n 1 | cut -d ' ' -f 1-5)"
        next=$((SECONDS + progress_interval_seconds))
    done
    wait
}

report_build() { # report_build unit|simulator|benchmarks BUDGET_SECONDS: ends the run if the build has failed
    local seconds status
    read -r seconds status <"$work/$1-build.result"
    took "$1-build" "$seconds" "$2"
    [ "$status" != 0 ] || return 0
    grep -E "error:" "$work/$1-build.log" | sort -u | head -40
    tail -n 20 "$work/$1-build.log"
    failed=$((failed + 1))
    finish
}

has_machine=
[ "$(uname -m)" = x86_64 ] && command -v qemu-system-x86_64 >/dev/null && has_machine=yes
machine() {
    local start=$SECONDS
    CGROUP2_TIMEOUT_SECONDS=${CGROUP2_TIMEOUT_SECONDS:-800} PROGRAMS=.build/release Tests/machines/cgroup2/cgroup2.sh >"$work/cgroup2.log" 2>&1
    echo "$((SECONDS - start)) $?" >"$work/cgroup2.result"
}

report_suite() { # report_suite SUITE PROGRESS
    local suite budget seconds status before=$failed
    read -r suite budget < <(awk -v name="$1" '$1 == name' "$work/suites")
    read -r seconds status <"$work/$suite.result"
    problems "$work/$suite.log"
    count "$work/$suite.xml"
    [ "$status" = 0 ] || [ $failed -gt $before ] || failed=$((failed + 1))
    took "$2 $suite" "$seconds" "$budget"
    [ "$status" != 0 ] || return 0
    grep -v '^✔' "$work/$suite.log" | cut -c 1-1000 | head -120
}

lab_tests() { # lab_tests PROGRAMS BUDGET_SECONDS OPTION...: the options choose the scenarios
    [ -n "$root" ] || { echo "skipped: the tests on clusters need root"; return; }
    local start=$SECONDS ended=0 suite total
    Tests/scenarios/run.py "$1" --list "${@:3}" >"$work/scenarios" 2>"$work/list.log" || fail list
    if [ "$runs" != basic ]; then
        $here/old-releases.py --missing
        # These make their own clusters.
        printf '%s\n' "Matrix 450" "Machines 280" "Compose 125" >>"$work/scenarios"
    fi
    # Those with the largest budget start first.
    sort -k 2,2nr -k 1,1 "$work/scenarios" | sed -n "$share~${shares}p" >"$work/suites"
    total=$(wc -l <"$work/suites")
    echo "running $total suites on clusters, $lanes at a time; their logs are in $work"
    while read -r suite; do
        ended=$((ended + 1))
        report_suite "$suite" "[$ended/$total]"
    done < <(xargs -r -a "$work/suites" -P "$lanes" -L 1 sh -c '"$0" "$@"; echo "$2"' $here/lab-suite.sh "$1")
    [ $ended = "$total" ] || { echo "✘ only $ended of $total suites have run" >"$work/suites.log" && fail suites; }
    took "all suites on clusters" $((SECONDS - start)) "$2"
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
    nice -n "${niceness:-0}" timeout --signal KILL $((4 * budget)) "${unit[@]}" "${left_out[@]}" "$@" \
        --xunit-output "$work/$name.xml" >"$work/$name.log" 2>&1
    echo "$((SECONDS - start)) $?" >"$work/$name.result"
}

report() { # report NAME BUDGET_SECONDS
    local name=$1 seconds status before=$failed
    read -r seconds status <"$work/$name.result" || seconds=0 status=1
    problems "$work/$name.log"
    count "$work/$name.xml"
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
    # Tests without a wait have no timeouts either, so they get the processor time that the others leave.
    {
        niceness=19 run "unit" 300 --skip SimulationTests --skip "$waiting" --skip "^($(paste -sd '|' <<<"$awaiting"))\."
        [ "$runs" != basic ] || niceness=19 run "simulation" 300 --filter SimulationTests
    } &
    computing=$!
    echo "running the unit tests; the first results take two minutes"
    # Slow tests are neighbours, so they are dealt out one by one.
    "${unit[@]}" --list-tests 2>"$work/commands.log" |
        sed 's/(.*/\\(/' | sort -u | grep '^SwarmCommandsTests\.' >"$work/commands" || fail commands
    others=$(grep -vx SwarmCommandsTests <<<"$awaiting")
    local missing=$((1 + command_lanes + $(wc -l <<<"$others")))
    while read -r name; do
        missing=$((missing - 1))
        report "$name" 200
    done < <(
        for lane in $(seq $command_lanes); do
            tests=$(sed -n "$lane~${command_lanes}s/^[^.]*\.//p" "$work/commands" | paste -sd '|')
            { niceness=5 run SwarmCommandsTests-$lane 200 --no-parallel --filter "^SwarmCommandsTests\.($tests)"; echo SwarmCommandsTests-$lane; } &
        done
        run "namespaces" 200 --filter "$waiting"
        echo namespaces
        for lane in 1 2; do
            for module in $others; do
                # The lane that is free first takes the next module.
                mkdir "$work/$module.taken" 2>/dev/null || continue
                run "$module" 200 --no-parallel --filter "^$module\." --skip "$waiting"
                echo "$module"
            done &
        done
        wait
    )
    [ $missing = 0 ] || { echo "✘ $missing groups of unit tests have not run" >"$work/groups.log" && fail groups; }
    wait $computing
    report "unit" 300
    [ "$runs" != basic ] || report "simulation" 300
}

long_unit_tests() {
    local pattern names
    names=$("${unit[@]}" --list-tests)
    while read -r pattern; do
        grep -qE "^$pattern" <<<"$names" || echo "✘ no test matches $pattern in long-unit-tests"
    done <<<"$long" >"$work/long-list.log"
    [ ! -s "$work/long-list.log" ] || fail long-list
    run "long" 100 --no-parallel --filter "^($(grep -v ^SimulationTests <<<"$long" | paste -sd '|'))"
    report "long" 100
    simulations --filter "^($(grep ^SimulationTests <<<"$long" | paste -sd '|'))"
}

# The tests of the project's own scripts: test_*.py in any folder of Tests except those with scenarios.
script_tests() {
    local folder name start status
    for folder in $(find Tests -name 'test_*.py' -printf '%h\n' | sort -u | grep -vxE "Tests/(scenarios|peers)/.*"); do
        name=python-${folder##*/} start=$SECONDS
        timeout --kill-after 30 240 $here/python-tests.py "$folder" "$work/$name.xml" >"$work/$name.log" 2>&1
        status=$?
        echo "$((SECONDS - start)) $status" >"$work/$name.result"
        [ $status = 0 ] || tail -n 60 "$work/$name.log"
        report "$name" 60
    done
}

# Run the simulations alone: they occupy all threads for so long that other tests would time out.
simulations() { # simulations OPTION...
    run "simulation" 100 "$@"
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

# The compiler gets only the processor time and the disk that the labs leave unused.
idle=(chrt --idle 0 ionice --class idle)
case "$runs $part" in
"basic "?*)
    echo "testing the programs in $part; the unit tests compile meanwhile"
    build unit "$part" "${idle[@]}" &
    lab_tests "$part" 700 --basic
    script_tests
    await_unit_build
    report_build unit 900
    left_out=(--skip "^($(paste -sd '|' <<<"$long"))")
    unit_tests
    ;;
"cluster ")
    build simulator .build/release
    report_build simulator 200
    { build unit .build/release "${idle[@]}"; build benchmarks .build/release "${idle[@]}"; } &
    [ -z "$has_machine" ] || machine
    lab_tests .build/release 1100 --no-basic
    await_unit_build
    report_build unit 1200
    report_build benchmarks 200
    long_unit_tests
    report_machine
    ;;
"all lab") lab_tests .build/release 1300 --all ;;
"all unit") unit_tests; script_tests ;;
"all simulation") simulations --filter SimulationTests ;;
"all cgroup2")
    [ -n "$has_machine" ] || { report_machine; exit; }
    machine
    report_machine
    ;;
*) echo "usage: test.sh basic PROGRAMS | cluster | all unit|simulation|cgroup2|lab K N" >&2; exit 2 ;;
esac

finish
