#!/bin/bash
# benchmarks.sh [PROGRAMS [NAME...]]: runs the benchmarks in sequence in their short form (BENCH_SHORT=1), as root, and
# prints each one's duration. It checks only that they work, not their figures. PROGRAMS (.build/release) must also
# contain raft-bench and the other tools. The longest ones leave out the release, unless BASELINE names one.
set -u
cd "$(dirname "$0")/../.."
programs=$(realpath "${1:-${PROGRAMS:-.build/release}}")
shift
# Take the list from the Makefile, so that a new benchmark needs no change here.
if [ $# = 0 ]; then
    for name in $(grep -oP '^bench-\K[a-z]+(?=:)|Tests/benchmarks/\K[a-z]+(?=\.py)' Makefile | awk '!seen[$0]++'); do
        [ ! -e "Tests/benchmarks/$name.py" ] || set -- "$@" "$name"
    done
fi
logs=.build/benchmarks
limit=300
mkdir -p "$logs"
failed=0
for name; do
    start=$SECONDS
    case $name in
    snapshot) baseline=none ;;
    control | failover | freezes | growth | move | rollout | standby | wide) baseline=${BASELINE:-none} ;;
    *) baseline=${BASELINE:-} ;;
    esac
    # The timeout runs inside the namespaces, so that the benchmark gets SIGTERM and can clean up.
    if BASELINE=$baseline BENCH_SHORT=1 Tests/harness/inside.sh timeout --kill-after 30 $limit "Tests/benchmarks/$name.py" "$programs" \
        >"$logs/$name.log" 2>&1; then
        grep "skipped: " "$logs/$name.log"
        echo "bench-$name: $((SECONDS - start)) s${baseline:+, BASELINE=$baseline}"
    else
        echo "bench-$name: failed after $((SECONDS - start)) s:"
        tail -n 10 "$logs/$name.log" | cut -c 1-1000
        failed=$((failed + 1))
    fi
done
echo "$(($# - failed)) benchmarks ran, $failed failed"
[ "$failed" = 0 ]
