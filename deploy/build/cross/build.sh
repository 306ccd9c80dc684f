#!/bin/bash
# build.sh: builds the three programs for ARM64 into .build/arm64, on an x86-64 machine. It continues after an
# interruption, and other builds wait for it. `make package ARCH=arm64` calls it.
set -euo pipefail
cd "$(dirname "$0")/../../.."

fail() {
    echo "build.sh: $*" >&2
    exit 1
}

[ "$(uname -m)" = x86_64 ] || fail "the cross compiler runs only on x86-64"
[ "$(id -u)" = 0 ] || fail "only root can enter the cross compiler's folder with chroot: run this with sudo"
command -v swift >/dev/null || fail "swift is not in PATH, and is needed to fetch the Swift packages"
cache=$(deploy/build/cache-folder.sh)
exec 9>>"$cache/lock"
flock --nonblock 9 || { echo "waiting for another build" >&2 && flock 9; }
root=$cache/arm64/toolchain/root mirror=$cache/arm64/swarm
deploy/build/cross/toolchain.sh "$cache/arm64/toolchain"

# Unchanged files keep their times, by which SwiftPM decides what to compile.
copy() { rsync --recursive --copy-links --executability --checksum --delete --mkpath "$@"; }
# Package.swift makes imports public for this build, and the compiler then refuses a mix with narrower ones.
copy Sources "$cache/arm64/"
find "$cache/arm64/Sources" -name '*.swift' -exec sed -Ei 's/^(package|internal) import /import /' {} +
copy Package.swift "$cache/arm64/Sources" deploy/build/cross "$mirror/"
# Only version 5 of xterm.js has the add-on.
copy --ignore-missing-args /usr/share/nodejs/xterm{,-addon-canvas} "$root/usr/share/nodejs/"
copy /usr/share/javascript/codemirror "$root/usr/share/javascript/"
# Fetch outside of the chroot, where git has this machine's settings and certificates.
PROGRAMS_ONLY=1 swift package --package-path "$mirror" resolve

echo "building for ARM64" >&2
# The mirror keeps its path inside, because git's checkouts contain it. stoppable.py ends the build when this script ends.
# shellcheck disable=SC2016 # The inner shell expands them.
exec 8> >(exec python3 deploy/build/stoppable.py unshare --mount --net sh -ec '
    ip link set lo up
    mkdir -p "$1$2"
    mount --bind "$2" "$1$2"
    mount -t proc proc "$1/proc"
    for device in /dev/null /dev/urandom; do touch "$1$device" && mount --bind $device "$1$device"; done
    exec chroot "$1" /usr/bin/env -i -C "$2" cross/compile.sh' sh "$root" "$mirror")
wait $! || fail "the build failed. If the sources are not the cause, remove $cache/arm64"
copy "$mirror"/.build/release/{swarmd,swarmctl,container-init} .build/arm64/
