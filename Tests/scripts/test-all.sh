#!/bin/bash
# test-all.sh [STEP...]: runs all tests with the programs of `make build`, as root, or only the named steps. A failed step
# does not stop the others. Prints each step's duration and last line; its whole output is in .build/test-all/STEP.log.
# The last line begins with "test-all: N steps passed, N failed".
set -u
cd "$(dirname "$0")/../.." || exit
here=Tests/scripts
programs=.build/release
logs=.build/test-all

# `tests` runs alone, because it compiles, and compares the machine before and after. So does the matrix: beside its lab,
# a virtual machine's node misses its heartbeats and replaces its tasks. Then two lanes run side by side, since the
# virtual machines use only one processor. The steps that start Docker's daemon share a lane.
alone=(tests matrix release)
first_lane=(oracle docker-py shop benchmarks)
second_lane=(package storage runtimes clone demo dashboard)
steps="${alone[*]} ${first_lane[*]} ${second_lane[*]}"

run() { # run STEP
    case $1 in
    tests) $here/test.sh all ;;
    matrix) $here/inside.sh Tests/matrix/matrix.py $programs --all --shrink ;;
    release) $here/inside.sh Tests/matrix/matrix.py $programs --seed 2 --release ;;
    oracle) Tests/oracle/oracle.py $programs ;;
    docker-py) $here/docker-py.sh $programs ;;
    demo) $here/inside.sh deploy/demo.sh $programs ;;
    dashboard) $here/inside.sh Tests/dashboard/screenshots.sh $programs .build/screenshots ;;
    benchmarks) $here/benchmarks.sh $programs ;;
    # The virtual machines take twice as long beside a lab.
    package) PACKAGE_TIMEOUT_SECONDS=3600 $here/package.sh ;;
    storage) STORAGE_TIMEOUT_SECONDS=2400 $here/storage.sh ;;
    runtimes) RUNTIMES_TIMEOUT_SECONDS=1200 ROUNDS=1 RUNS=2 $here/runtimes.sh ;;
    clone) $here/clone.sh $programs ;;
    shop) $here/shop.sh $programs ;;
    esac
}

lane() { # lane STEP...: STEP.status gets the exit code of each chosen one
    local step start status
    for step; do
        [[ " $chosen " == *" $step "* ]] || continue
        start=$SECONDS
        run "$step" >"$logs/$step.log" 2>&1 </dev/null
        status=$?
        echo $status >"$logs/$step.status"
        if [ $status = 0 ]; then
            echo "$step passed in $((SECONDS - start)) s: $(tail -n 1 "$logs/$step.log")"
            grep -E 'skipped: ' "$logs/$step.log" | cut -c 1-300
        else
            echo "$step FAILED after $((SECONDS - start)) s; $logs/$step.log ends with:"
            tail -n 20 "$logs/$step.log" | cut -c 1-1000
        fi
    done
}

interrupt() {
    local job
    for job in $(jobs -p); do kill -INT -- "-$job"; done
    exit 130
}

chosen=${*:-$steps}
for step in $chosen; do
    [[ " $steps " == *" $step "* ]] || { echo "test-all.sh: there is no step $step, only: $steps" >&2; exit 2; }
done
mkdir -p $logs
rm -f $logs/*.status
lane "${alone[@]}"
# With job control, the lanes are process groups that an interrupt can end, unless this script's caller ignores SIGINT.
set -m
trap interrupt INT TERM HUP
lane "${first_lane[@]}" &
lane "${second_lane[@]}" &
wait

passed=0
failed=
for step in $chosen; do
    if grep -qsx 0 "$logs/$step.status"; then passed=$((passed + 1)); else failed+=" $step"; fi
done
echo "test-all: $passed steps passed, $(wc -w <<<"$failed") failed${failed:+:$failed}, in $SECONDS s"
[ -z "$failed" ]
