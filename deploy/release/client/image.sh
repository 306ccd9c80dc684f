#!/bin/bash
# image.sh PROGRAMS FOLDER: writes the image with swarmctl and ssh to FOLDER, as a file for `docker load`. Its other files
# are those of the Debian that the programs were linked against, so it needs no registry and no container engine.
set -euo pipefail
programs=$(realpath "$1") folder=$(realpath "$2")
cd "$(dirname "$0")/../../.."
. deploy/package/target.sh
export LC_ALL=C
umask 022
version=${PACKAGE_VERSION:-$(programs_version)}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root

add() { # add PATH: copies a program or library of the system, with the libraries that it needs
    [ ! -e "$root$1" ] || return 0
    [ -e "$sysroot$1" ] || { echo "image.sh: $sysroot$1 is missing: apt install openssh-client busybox-static" >&2; exit 1; }
    install -D "$sysroot$1" "$root$1"
    add_libraries "$root$1"
}
add_libraries() { # add_libraries FILE
    local path
    for path in $(readelf --wide --program-headers --dynamic "$1" |
        sed -n "s|.*(NEEDED).*\[\(.*\)\]|/lib/$machine-linux-gnu/\1|p; s|.*interpreter: \(.*\)\]|\1|p"); do
        add "$path"
    done
}

mkdir -p "$root"/{usr/bin,etc/{ssh,ssl/certs},root/.docker,usr/share/doc}
mkdir -m 1777 "$root/tmp"
"$strip" --strip-all -o "$root/usr/bin/swarmctl" "$programs/swarmctl"
add_libraries "$root/usr/bin/swarmctl"
add /usr/bin/ssh
add /bin/busybox
for name in $("${emulator[@]}" "$root/bin/busybox" --list | grep -vx busybox); do ln -s busybox "$root/bin/$name"; done
install deploy/release/client/entrypoint.sh "$root/usr/bin/entrypoint"
echo 'root:x:0:0:root:/root:/bin/sh' >"$root/etc/passwd"
echo 'root:x:0:' >"$root/etc/group"
# ssh adds new hosts to the first file, which is in the volume with the contexts.
echo 'UserKnownHostsFile ~/.docker/known_hosts ~/.ssh/known_hosts' >"$root/etc/ssh/ssh_config"
# This machine's own bundle may also have private authorities.
awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
install -m 644 LICENSE "$root/usr/share/doc/copyright"
libssl=libssl3
[ ! -e /usr/share/doc/libssl3t64 ] || libssl=libssl3t64
deploy/package/notices.sh "$programs" busybox-static ca-certificates libcom-err2 libkeyutils1 libkrb5-3 libpcre2-8-0 libselinux1 $libssl \
    openssh-client | gzip -9n >"$root/usr/share/doc/notices.gz"

cd "$work"
seconds=${SOURCE_DATE_EPOCH:-$(date +%s)}
pack() { tar --create --sort=name --owner=0 --group=0 --numeric-owner --mtime "@$seconds" "$@"; }
pack --directory root . >layer.tar
# swarmctl needs a folder for sockets, and /dev/shm is writable even in a read-only container.
cat >config.json <<END
{"architecture": "$(debian_architecture)", "os": "linux", "created": "$(date -u -d "@$seconds" +%FT%TZ)",
 "config": {"Entrypoint": ["/usr/bin/entrypoint"], "Env": ["PATH=/usr/bin:/bin", "HOME=/root", "TMPDIR=/dev/shm"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <layer.tar | cut -d ' ' -f 1)"]}}
END
cat >manifest.json <<END
[{"Config": "config.json", "RepoTags": ["swarmctl:${version//[^A-Za-z0-9.]/-}", "swarmctl:latest"], "Layers": ["layer.tar"]}]
END
pack manifest.json config.json layer.tar | gzip -6n >"$folder/swarmctl-image-$version-$machine.tgz"
