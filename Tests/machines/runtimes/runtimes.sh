#!/bin/bash
# runtimes.sh: compares the runtime with crun and runc on cgroup v2 alone, because crun refuses machines that have
# both versions. Tests/machines/runtimes/checks.sh measures ROUNDS (3) times RUNS (20) containers each, in a virtual machine.
set -eu
cd "$(dirname "$0")/../../.."
programs=${PROGRAMS:-.build/release}
timeout_seconds=${RUNTIMES_TIMEOUT_SECONDS:-600}
timeout_variable=RUNTIMES_TIMEOUT_SECONDS
title=runtimes
work=.build/runtimes
. Tests/machines/qemu/machine.sh

[ "${BASELINE:-none}" = none ] && [ "${PEERS:-1}" = 1 ] || fail "this benchmark takes neither BASELINE nor PEERS: make bench-run does"
for tool in crun runc; do
    command -v $tool >/dev/null || fail "$tool is missing: make bench-deps"
done
fetch_kernel || fail "cannot make a kernel for the virtual machine"
make_root crun runc "$programs/runtime-bench"
echo "rounds=${ROUNDS:-3} runs=${RUNS:-20}" >$root/settings
cp Tests/machines/runtimes/checks.sh $root/
run_machine
