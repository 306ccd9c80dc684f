#!/bin/bash
# power.sh: cuts the power of a virtual machine in which PostgreSQL writes to a volume with a standby copy. All three
# nodes lose their page cache, and the database's node does not return. Tests/machines/power/checks.sh runs before and after.
# Each of the two boots ends with the line "power: N passed, N failed".
set -eu
cd "$(dirname "$0")/../../.."
programs=${PROGRAMS:-.build/release}
timeout_seconds=${POWER_TIMEOUT_SECONDS:-700}
timeout_variable=POWER_TIMEOUT_SECONDS
title=power
work=.build/power
disk=$work/disk
postgres=/usr/lib/postgresql/15
. Tests/machines/qemu/machine.sh

[ -x $postgres/bin/postgres ] || fail "PostgreSQL 15 is missing: make bench-deps"
fetch_kernel || fail "cannot make a kernel for the virtual machine"
seed=$(mktemp -d)
trap 'rm -rf "$seed" "$disk"' EXIT
chown 65534 "$seed"
(cd / && setpriv --reuid 65534 --regid 65534 --clear-groups \
    $postgres/bin/initdb --pgdata "$seed/pg" --username postgres --locale C --auth trust --data-checksums >/dev/null)
mkdir -p $work
rm -f $disk
mke2fs -q -t ext4 -d "$seed" $disk 2G >/dev/null

for _ in before after; do
    make_root ip nft nsenter unshare setsid mount findmnt ls rm find env sh $postgres/bin/{postgres,psql,pgbench}
    mkdir -p "$root$postgres"/{bin,lib}
    mv "$root/bin/postgres" "$root$postgres/bin/"
    touch "$root"/etc/{resolv.conf,hosts,hostname}
    cp -r --parents /usr/share/postgresql/15/timezonesets "$root"
    # The image has busybox's shell, and the lab needs the host's.
    tar -C "$root/bin" --transform 's|^ash$|./bin/sh|' -rf "$root/image.tar" ash
    cp Tests/machines/power/{checks.sh,stack.yml} "$root/"
    run_machine
done
