#!/bin/bash
# packages.sh FOLDER DOCKERFILE...: gets from Debian what the Dockerfiles need, because a lab reaches no other machine.
# FOLDER/base.tar stands in for the image in their FROM line, and FOLDER/mirror has the packages that they install.
# Both are kept until you remove FOLDER. Needs root and debootstrap.
set -euo pipefail
suite=trixie
# The test serves FOLDER/mirror here, on the machine's address in the lab.
mirror=http://10.213.70.1:8099
export PATH=$PATH:/usr/sbin:/sbin DEBIAN_FRONTEND=noninteractive
mkdir -p "$1/mirror/partial"
folder=$(realpath "$1")
shift
root=$folder/root

if [ ! -e "$folder/base.tar" ]; then
    echo "fetching Debian $suite into $folder"
    rm -rf --one-file-system "$root"
    # debootstrap mounts /proc; the namespace removes that mount however it ends.
    unshare --mount debootstrap --variant=minbase "$suite" "$root" >"$folder/debootstrap.log" ||
        { tail -n 5 "$folder/debootstrap.log" >&2; exit 1; }
    rm -f "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/*_*
    # As in Debian's own image, packages start no service, and apt keeps no download.
    install -m 755 <(printf '#!/bin/sh\nexit 101\n') "$root/usr/sbin/policy-rc.d"
    echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/container"
    echo 'APT::Keep-Downloaded-Packages "false";' >"$root/etc/apt/apt.conf.d/container"
    cp "$root/etc/apt/sources.list" "$folder/sources.list"
    echo "deb [trusted=yes] $mirror ./" >"$root/etc/apt/sources.list"
    tar -C "$root" -cf "$folder/base.tar.new" .
    mv "$folder/base.tar.new" "$folder/base.tar"
fi

# This machine's apt, with its proxy settings, resolves the packages against the base's.
apt_get() {
    apt-get -qq -o Dir::Etc::SourceList="$folder/sources.list" -o Dir::Etc::SourceParts=- -o Dir::Cache="$root/var/cache/apt" \
        -o Dir::State="$root/var/lib/apt" -o Dir::State::status="$root/var/lib/dpkg/status" \
        -o Dir::Cache::Archives="$folder/mirror" -o APT::Sandbox::User=root -o Debug::NoLocking=true "$@"
}

# One line for each `apt-get install`.
lists=$(cat "$@" | sed -z 's/\\\n//g' | grep -oP -- '--no-install-recommends\K[^&]*')
while read -ra packages -u 3; do
    mark=$folder/fetched-$(sha256sum <<<"${packages[*]}" | cut -c 1-16)
    [ ! -e "$mark" ] || continue
    echo "fetching ${packages[*]}"
    apt_get update
    apt_get install --download-only --no-install-recommends "${packages[@]}"
    (cd "$folder/mirror" && apt-ftparchive --db ../index.db packages . >Packages)
    touch "$mark"
done 3<<<"$lists"
