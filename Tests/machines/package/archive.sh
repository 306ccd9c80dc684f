#!/bin/bash
# archive.sh PACKAGES FOLDER: starts the programs of the archive in PACKAGES in a root that has only what
# docs/start/install.md names, and checks the notices. FOLDER is its scratch directory. Needs root.
cd "$(dirname "$0")/../../.." || exit
. Tests/machines/package/support.sh
archive=$(realpath "$1"/*.tar.gz) package=$(realpath "$1"/*.deb)
root=$2
rm -rf "$root"
mkdir -p "$root/proc"
tar -C "$root" -xzf "$archive"

add() { cp --dereference --parents --target-directory "$root" "$@"; }
library() { ldconfig -p | awk -v name="$1" '$1 == name { print $NF; exit }'; }
# LD_BIND_NOW resolves every symbol at the start.
inside() { LD_BIND_NOW=1 unshare --mount --net --pid --fork --root "$root" --mount-proc "/usr/local/bin/$1" "${@:2}" 2>&1; }

echo "# the archive in a root with glibc alone"
# glibc itself needs libgcc_s.
add "$(library libgcc_s.so.1)"
add "$(library libc.so.6)" "$(library libm.so.6)" "$(readelf -l "$root/usr/local/bin/swarmd" | sed -n 's/.*interpreter: \(.*\)]/\1/p')"
says "swarmctl starts" "swarmctl version" "$(inside swarmctl --version)"
same "container-init needs no library" "" "$(objdump -p "$root/usr/local/bin/container-init" | grep NEEDED)"
refuses "swarmd names the library that it lacks" libnftables.so.1 inside swarmd --version
nftables=$(library libnftables.so.1)
mapfile -t its_libraries < <(ldd "$nftables" | awk '$2 == "=>" { print $3 }')
add "$nftables" "${its_libraries[@]}"
says "swarmd starts with it" "swarmd version" "$(inside swarmd --version)"
newest=$(objdump -p "$root"/usr/local/{bin/*,lib/swarm/*.so.*} | grep -o 'GLIBC_2\.[0-9]*' | sort -uV | tail -n 1)
does "no symbol is newer than glibc 2.34" dpkg --compare-versions "${newest#GLIBC_}" le 2.34
newest=$(objdump -p "$root"/usr/local/bin/* | grep -oE '\bGCC_[0-9.]*' | sort -uV | tail -n 1)
does "or than GCC 11, of that time" dpkg --compare-versions "${newest#GCC_}" lt 12

echo "# notices"
notices=$(zcat "$root/usr/local/share/doc/swarmd/notices.gz")
same "the package has the archive's" "$(sha256sum <<<"$notices")" \
    "$(dpkg-deb --fsys-tarfile "$package" | tar -xO ./usr/share/doc/swarmd/notices.gz | zcat | sha256sum)"
lacking() { while read -r name; do grep -q "^======== $name" <<<"$notices" || echo "$name"; done; }
same "every Swift package has its own" "" "$(sed -n 's|.*\.package(url: ".*/\([^/"]*\)".*|\1/LICENSE|p' Package.swift | lacking)"
same "every static library has its own" "" \
    "$(grep -ohE 'lib[a-z0-9+]+\.a' Sources/Base/StaticLibraries/* | sed -e 's/^libz\.a/zlib/' -e 's/\.a$//' | lacking)"
rm -rf "$root"
