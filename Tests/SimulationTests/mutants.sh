#!/bin/bash
# Builds each deliberate bug (`#if MUTANT_NAME`) into the simulator and checks that it is found: first with the seed in
# the ledger, then with the first SEEDS seeds. That seed must pass without the bug, because a checker that rejects
# everything would find every bug.
#
# The programs are not optimized, since that takes longer than the runs. Assertions are off: the checkers have to find the bugs.
set -u
cd "$(dirname "$0")/../.."
seeds=${SEEDS:-1000}
# Grouped by module, so that each module is rebuilt without a bug only once.
mutants=${MUTANTS:-$(grep -rohE '#if !?MUTANT_[A-Z_]+' Sources | sed 's/.*MUTANT_//' | awk '!seen[$0]++')}
ledger=Tests/SimulationTests/testdata/ledger.txt
folder=.build/mutants
simulator=$folder/release/simulator
unchanged=$folder/unchanged
found=0
all=0
# New ledger lines, for bugs that the recorded seeds do not find.
new=
log=$(mktemp)
trap 'rm -f "$log"' EXIT
row() { printf '%-32s %-8s %-8s %s\n' "$@"; }

# Builds with the bug $1, none if empty.
build() {
    local target
    if [ -n "$1" ]; then
        # Paths are Sources/SUBJECT/TARGET/... Rebuilding only the bug's targets takes seconds instead of minutes.
        target=$(grep -rlw "MUTANT_$1" Sources | cut -d / -f 3 | sort -u | paste -sd ,)
        [ -n "$target" ] || { echo "error: no MUTANT_$1 in Sources" >"$log"; return 1; }
        export MUTANT=$target/$1
    else
        unset MUTANT
    fi
    CORE_ONLY=1 swift build -c release --scratch-path "$folder" --product simulator \
        -Xswiftc -Onone -Xswiftc -assert-config -Xswiftc Release >"$log" 2>&1
}

# Whether a checker fails for seed $1 with $2 seconds of faults. A crash does not count.
finds() {
    "$simulator" "$1" --fault-seconds "$2" >"$log" 2>/dev/null
    case $? in 1 | 2) ;; *) return 1 ;; esac
}

# The first seed that finds the bug, with the length of its phase of faults.
search() {
    "$simulator" --seeds "$seeds" --until-failure >"$log" 2>/dev/null
    case $? in 1 | 2) ;; *) return 1 ;; esac
    seed=$(sed -n 's/^seed \([0-9]*\) failed: .*/\1/p' "$log" | head -n 1)
    length=$("$simulator" "$seed" 2>/dev/null | sed -n 's/^options: .*faultSeconds=\([0-9]*\).*/\1/p')
    finds "$seed" "$length"
}

row mutant seed seconds "what the checkers saw"
if ! build ""; then
    row "(none)" - - "does not build: $(grep -m 1 error: "$log")"
    exit 1
fi
cp "$simulator" "$unchanged"

for mutant in $mutants; do
    all=$((all + 1))
    begin=$(date +%s)
    if ! build "$mutant"; then
        row "$mutant" - - "does not build: $(grep -m 1 error: "$log")"
        continue
    fi
    read -r seed length _ <<<"$(grep -m 1 -w "$mutant" "$ledger")"
    if [ -z "$seed" ] || ! finds "$seed" "$length"; then
        if ! search; then
            row "$mutant" none $(($(date +%s) - begin)) "not found in $seeds seeds: $(tail -n 1 "$log" | cut -c 1-90)"
            continue
        fi
        new="$new$seed $length $mutant"$'\n'
    fi
    what=$(sed -nE 's/^(safety|liveness): //p' "$log" | cut -c 1-110)
    if "$unchanged" "$seed" --fault-seconds "$length" >/dev/null 2>&1; then
        found=$((found + 1))
        row "$mutant" "$seed" $(($(date +%s) - begin)) "$what"
    else
        row "$mutant" "$seed" $(($(date +%s) - begin)) "the seed fails without the bug, too: $what"
    fi
done
[ -z "$new" ] || printf 'for %s, whose seeds find these bugs no more:\n%s' "$ledger" "$new"
echo "$found of $all found"
[ "$found" = "$all" ] && [ -z "$new" ]
