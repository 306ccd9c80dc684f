#!/bin/bash
# package.sh PROGRAMS FOLDER: builds a Debian package, and an archive for other distributions, from the built programs.
# The output is reproducible: timestamps are SOURCE_DATE_EPOCH, or the time of the last commit that changed the inputs.
# Without git's history they are the time of the newest input.
# `make package` calls it.
set -euo pipefail
cd "$(dirname "$0")/../.."
programs=$(realpath "$1")
mkdir -p "$2"
folder=$(realpath "$2")
export LC_ALL=C TZ=UTC
umask 022
inputs=(Sources Protocols Package.swift deploy docs)
: "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct -- "${inputs[@]}" 2>/dev/null || true)}"
: "${SOURCE_DATE_EPOCH:=$(find "${inputs[@]}" -type f -printf '%Ts\n' | sort -n | tail -n 1)}"
export SOURCE_DATE_EPOCH
. deploy/package/target.sh
version=${PACKAGE_VERSION:-$(programs_version)}
architecture=$(debian_architecture)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Prints lines "NAME => PATH". For programs of another architecture these are this machine's libraries, whose packages
# have the same names.
library_paths() {
    if [ -n "$sysroot" ]; then
        /sbin/ldconfig -p | awk '{ print $1, "=>", $NF }'
    else
        ldd "$programs/swarmd" && ldd "$programs/swarmctl"
    fi
}

# Prints the Debian packages that provide the programs' shared libraries, and the required glibc version. Fails on a
# library that no package provides, unless the target machine is known to have it (FOREIGN_LIBRARIES=1).
libraries() {
    local name path file owner owners=()
    for name in $(objdump -p "$programs/swarmd" "$programs/swarmctl" | sed -n 's/^ *NEEDED *//p' | sort -u); do
        path=$(library_paths | awk -v name="$name" '$1 == name && $2 == "=>" && !found++ { print $3 }')
        # The dynamic loader has no such entry; it is part of libc6.
        [ -n "$path" ] || continue
        file=$(realpath "$path")
        # A package may have been made before /lib became a link to /usr/lib.
        if owner=$(dpkg -S "$file" 2>/dev/null || dpkg -S "${file#/usr}" 2>/dev/null); then
            owners+=("${owner%%:*}")
        elif [ -z "${FOREIGN_LIBRARIES:-}" ]; then
            echo "package.sh: the programs need $file, which no package of Debian's has: make build" >&2
            return 1
        fi
    done
    printf '%s\n' "${owners[@]}" | sort -u | grep -vx libc6 || true
    echo "libc6 (>= $(objdump -p "$programs/swarmd" "$programs/swarmctl" | grep -o 'GLIBC_2\.[0-9]*' | sort -uV | tail -n 1 | sed 's/GLIBC_//'))"
}

deploy/package/notices.sh "$programs" | gzip -9n >"$work/notices.gz"
add_notices() { # add_notices PREFIX
    install -D -m 644 LICENSE "$1/share/doc/swarmd/copyright"
    install -m 644 "$work/notices.gz" "$1/share/doc/swarmd/"
}

# --- the Debian package, named swarmd because Debian's `swarm` is a bioinformatics tool -------------------------------

root=$work/root
deploy/package/install.sh "$programs" "$root" /usr
add_notices "$root/usr"
gzip -9n <CHANGELOG.md >"$root/usr/share/doc/swarmd/changelog.gz"
# postinst copies this file to /etc/swarm if there are no settings yet.
install -D -m 644 "$root/etc/swarm/swarmd.conf" "$root/usr/share/swarmd/swarmd.conf"
rm -r "$root/etc/swarm"
# postinst links this file into sysctl.d. If the package had a file there, Debian 13 would apply all of the machine's
# sysctl files again at each upgrade, and so reset what was changed since.
mv "$root/usr/lib/sysctl.d/00-swarmd.conf" "$root/usr/share/swarmd/sysctl.conf"
rmdir "$root/usr/lib/sysctl.d"
mkdir "$root/DEBIAN"
for script in preinst postinst postrm prerm; do
    sed -e "s|@VERSION@|$version|" -e '/^\. deploy\/package\/common.sh$/{r deploy/package/common.sh' -e 'd}' \
        "deploy/package/debian/$script" >"$root/DEBIAN/$script"
    chmod 755 "$root/DEBIAN/$script"
done
(cd "$root" && find etc -type f | sort | sed 's|^|/|') >"$root/DEBIAN/conffiles"
needed=$(libraries)
cat >"$root/DEBIAN/control" <<END
Package: swarmd
Version: $version
Architecture: $architecture
Maintainer: The swarm project <swarm@localhost>
Installed-Size: $(find "$root" -path "$root/DEBIAN" -prune -o -type f -printf '%s\n' | awk '{ sum += int(($1 + 1023) / 1024) } END { print sum }')
Depends: ${needed//$'\n'/, }, ca-certificates, init-system-helpers (>= 1.54)
Recommends: apparmor, curl, git, haproxy (>= 2.6), kmod, nftables, openssh-client, restic, tzdata
Section: admin
Priority: optional
Description: container cluster orchestrator
 Managers keep the desired state of services and agree on it by Raft. Every
 node runs an agent with its own container runtime. The nouns, the flags and
 the HTTP API are those of Docker and Docker Swarm.
END
(cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum) >"$root/DEBIAN/md5sums"
find "$root" -print0 | xargs -0 touch --no-dereference --date "@$SOURCE_DATE_EPOCH"
package=$folder/swarmd_${version}_$architecture.deb
# One thread, because the compressed bytes depend on the thread count.
dpkg-deb --root-owner-group --threads-max=1 "-Z${PACKAGE_COMPRESSION:-xz}" -z1 --build "$root" "$package" >/dev/null

# --- the archive: to be unpacked at / ----------------------------------------------------------------------------------

tree=$work/tree
deploy/package/install.sh "$programs" "$tree" /usr/local
add_notices "$tree/usr/local"
# Debian has no static libisal, and other systems often none at all. swarmd looks for it in ../lib/swarm.
libdir=${sysroot:+$sysroot/usr/lib/$machine-linux-gnu}
install -D -m 644 "${libdir:-$(pkg-config --variable=libdir libisal)}/libisal.so.2" "$tree/usr/local/lib/swarm/libisal.so.2"
# Unpacking a newer archive must not overwrite existing settings.
mv "$tree/etc/swarm/swarmd.conf" "$tree/etc/swarm/swarmd.conf.example"
archive=$folder/swarm-$version-$machine.tar.gz
# Omit directories: tar would apply their modes to the machine's own, and replace a symlink such as /usr/local on Fedora
# CoreOS.
(cd "$tree" && find usr etc -type f | sort) |
    tar --create --directory "$tree" --files-from - --owner=0 --group=0 --numeric-owner --mtime "@$SOURCE_DATE_EPOCH" --format=gnu |
    gzip -6n >"$archive"
ls -l "$package" "$archive" | awk '{ printf "%s: %.1f MB\n", $NF, $5 / 1000000 }'
