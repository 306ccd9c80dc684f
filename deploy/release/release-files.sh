#!/bin/bash
# release-files.sh PROGRAMS FOLDER: writes the unsigned files of a release for one architecture to FOLDER: the package, the
# archive, the SBOM and the client's image. Refuses programs that would not start on all systems that the manual names.
set -euo pipefail
export LC_ALL=C
umask 022
# The archive's requirements, as docs/start/install.md states them.
newest_glibc=2.34
allowed_libraries='^(libc\.so\.6|libm\.so\.6|ld-linux-.*|libgcc_s\.so\.1|libisal\.so\.2|libnftables\.so\.1)$'

fail() {
    echo "release-files.sh: $*" >&2
    exit 1
}

[ $# = 2 ] || fail "usage: release-files.sh PROGRAMS FOLDER"
mkdir -p "$2"
programs=$(realpath --no-symlinks "$1") folder=$(realpath "$2")
cd "$(dirname "$0")/../.."
. deploy/package/target.sh
version=${PACKAGE_VERSION:-$(programs_version)}
[ "${RELEASE_TAG:-v$version}" = "v$version" ] || fail "the tag is $RELEASE_TAG, but the programs have version $version: tag this commit v$version"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

deploy/package/package.sh "$programs" "$work/files" >/dev/null
tar -C "$work" -xzf "$work"/files/*.tar.gz usr/local/bin usr/local/lib/swarm
headers=$(objdump -p "$work"/usr/local/{bin/*,lib/swarm/*.so.*})
others=$(sed -n 's/^ *NEEDED *//p' <<<"$headers" | sort -u | grep -Ev "$allowed_libraries" || true)
[ -z "$others" ] || fail "the programs need ${others//$'\n'/, }, which other systems lack: make build"
glibc=$(grep -o 'GLIBC_2\.[0-9]*' <<<"$headers" | sort -uV | tail -n 1)
dpkg --compare-versions "${glibc#GLIBC_}" le $newest_glibc ||
    fail "the programs need glibc ${glibc#GLIBC_}, and the manual promises $newest_glibc: build them on Debian 12"

deploy/release/client/image.sh "$programs" "$work/files"
deploy/release/sbom.py "$programs" "$version" "$sysroot" >"$work/files/swarm-$version-$machine.cdx.json"
mv "$work"/files/* "$folder/"
