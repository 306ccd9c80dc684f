#!/bin/bash
# shop.sh [PROGRAMS [TRIAL]]: the acceptance test "the shop loses nothing". Runs a real application of several services on a lab of three nodes
# and works on its cluster under load: shop.py says how. The application is in deploy/examples/shop. Its packages
# and images are kept in .build/shop. Needs root, debootstrap and python3-pip. TRIAL is a class of test_shop.py to run in place of shop.py.
set -eu
cd "$(dirname "$0")/../../.."
programs=$(realpath "${1:-${PROGRAMS:-.build/release}}")
shop=deploy/examples/shop
work=$PWD/.build/shop
limit_seconds=1800

fail() {
    echo "shop.sh: $*" >&2
    exit 1
}

[ "$(id -u)" = 0 ] || fail "only root can start a lab"
[ -x "$programs/swarmd" ] || fail "there is no swarmd in $programs: make build"
export PATH=$PATH:/usr/sbin:/sbin
command -v debootstrap >/dev/null || fail "debootstrap is missing: make package-deps"

# Fetched and built once for each state of its files.
state=$(cd "$shop" && find . -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum)
if [ "$(cat "$work/state" 2>/dev/null)" != "$state" ]; then
    rm -rf "$work"
    mkdir -p "$work"
    cp -r "$shop" "$work/source"
    "$work/source/fetch.sh" >"$work/fetch.log" 2>&1 || {
        tail -n 5 "$work/fetch.log" >&2
        fail "cannot get the shop's packages"
    }
    mkdir -p "$work/source/secrets"
    echo s3cret-one >"$work/source/secrets/db_password.txt"
    echo 'services: {nginx: {deploy: {replicas: 2}}}' >"$work/source/two.yml"
    echo "$state" >"$work/state"
fi

export AGAIN=1
[ $# -lt 2 ] || exec Tests/scenarios/run.py "$programs" --folder Tests/scenarios/shop --all "$2"

folder=$(mktemp -d)
trap 'rmdir "$folder"' EXIT
# Use a tmpfs (about 4 GB), because removing three nodes' images takes minutes on some disks. The timeout runs inside
# the namespaces, so that the test gets SIGTERM and can clean up.
Tests/harness/inside.sh sh -c 'mount -t tmpfs tmpfs "$1" && shift && exec "$@"' sh "$folder" \
    timeout --kill-after 60 $limit_seconds Tests/scenarios/shop/shop.py "$programs" "$work/source" "$folder"
