#!/bin/bash
# notices.sh PROGRAMS [PACKAGE...]: prints the licences and notices of everything that the programs contain or that the
# archive ships, and of these further packages of Debian.
set -euo pipefail
cd "$(dirname "$0")/../.."
export LC_ALL=C

fail() {
    echo "notices.sh: $*" >&2
    exit 1
}
section() { # section TITLE FILE
    [ -s "$2" ] || fail "the notice of $1 is missing ($2): make deps"
    printf '\n======== %s\n\n' "$1"
    cat "$2"
}

for checkouts in "$1"/../mirror/.build/{,demo/}checkouts "$1/../../checkouts" \
    "$(deploy/build/cache-folder.sh)"/{,arm64/}swarm/.build/{,demo/}checkouts ""; do
    [ ! -d "$checkouts" ] || break
done
[ -n "$checkouts" ] || fail "the sources of the Swift packages are not there: make build"
command -v swift >/dev/null || fail "swift is not in PATH, and its runtime's licence is needed"
runtime=$(swift -print-target-info | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')

echo "swarmd, swarmctl and container-init contain code of the projects below. swarmd also loads the machine's libnftables"
echo "(GPL-2.0), which is not shipped with it."
section "Swift's runtime, Foundation and Dispatch" "$runtime/../../share/swift/LICENSE.txt"
for package in "$checkouts"/*; do
    files=$(find "$package" \( -name .git -o -name Tests \) -prune -o -type f \( -name 'LICENSE*' -o -name 'NOTICE*' \) -print | sort)
    [ -n "$files" ] || fail "$package has no licence"
    while read -r file; do section "${file#"$checkouts"/}" "$file"; done <<<"$files"
done

# Debian's packages of the linked libraries. container-init contains glibc.
for name in libarchive-dev libbz2-dev libc6-dev libisal2 liblzma-dev libseccomp-dev libsodium-dev libzstd-dev zlib1g-dev \
    libstdc++6 libyaml-dev libtomlplusplus-dev node-xterm libjs-codemirror "${@:2}"; do
    section "$name" "/usr/share/doc/$name/copyright"
done
# Debian's notices refer to these files, which other systems lack.
for name in Apache-2.0 GPL-2 GPL-3 LGPL-2.1; do section "$name" "/usr/share/common-licenses/$name"; done
