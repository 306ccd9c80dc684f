#!/bin/bash
# cgroup2.sh [fetch]: containers on cgroup v2 alone. Boots Debian's kernel in a virtual machine (QEMU in software, as KVM
# is not everywhere) with the built programs and runs Tests/machines/cgroup2/checks.sh there. `fetch` gets the kernel only.
# The last line is "cgroup v2: N passed, N failed".
set -eu
cd "$(dirname "$0")/../../.."
programs=${PROGRAMS:-.build/test}
timeout_seconds=${CGROUP2_TIMEOUT_SECONDS:-300}
timeout_variable=CGROUP2_TIMEOUT_SECONDS
title="cgroup v2"
work=.build/cgroup2
. Tests/machines/qemu/machine.sh

fetch_kernel || fail "cannot make a kernel for the virtual machine"
[ "${1:-}" != fetch ] || exit 0
make_root
cp Tests/machines/cgroup2/{checks.sh,layers.sh,stack.yml} $root/
run_machine
