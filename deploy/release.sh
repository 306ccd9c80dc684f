#!/bin/bash
# release.sh PROGRAMS FOLDER KEY [PROGRAMS...]: writes a release to the new FOLDER. It has a package, an archive, an SBOM and the
# client's image for each architecture's PROGRAMS, their checksums, an install script and an apt repository. KEY names the
# secret key in GnuPG's keyring that signs them, and RELEASE_URL the install script's default address. `make release` calls it.
set -euo pipefail
export LC_ALL=C
umask 022
# The archive's requirements, as docs/start/install.md states them.
newest_glibc=2.34
allowed_libraries='^(libc\.so\.6|libm\.so\.6|ld-linux-.*|libgcc_s\.so\.1|libisal\.so\.2|libnftables\.so\.1)$'

fail() {
    echo "release.sh: $*" >&2
    exit 1
}

[ $# -ge 3 ] || fail "usage: release.sh PROGRAMS FOLDER KEY [PROGRAMS...]"
folder=$2 key=$3 address=${RELEASE_URL:-}
deploy=$(realpath "$(dirname "$0")")
[[ $address =~ ^(https?://[][A-Za-z0-9._~:/%+-]+)?$ ]] ||
    fail "RELEASE_URL must be the http:// or https:// address of a folder, without a login or a query"
[ ! -e "$folder" ] || fail "$folder exists, and a release is never overwritten: remove it, or choose another folder"
command -v gpg >/dev/null || fail "gpg is missing: apt install gnupg"
fingerprint=$(gpg --batch --with-colons --list-secret-keys -- "$key" 2>/dev/null |
    awk -F : '$1 == "sec" { getline; print $10 }' || true)
[ "$(wc -w <<<"$fingerprint")" = 1 ] ||
    fail "\"$key\" must name exactly one secret key: \`gpg --list-secret-keys\` shows their fingerprints"

mkdir -p "$(dirname "$folder")"
work=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$work"' EXIT
for programs in "$1" "${@:4}"; do
    "$deploy/package.sh" "$programs" "$work" >/dev/null
    "$deploy/client/image.sh" "$programs" "$work"
done
field() { for package in "$work"/*.deb; do dpkg-deb --field "$package" "$1"; done | sort -u | paste -sd ' '; }
version=$(field Version) architectures=$(field Architecture)
[[ $version != *" "* && $(wc -w <<<"$architectures") = $(($# - 2)) ]] ||
    fail "the folders of programs must have one version and different architectures, but have $version for $architectures"

for programs in "$1" "${@:4}"; do
    (
        programs=$(realpath --no-symlinks "$programs") target=$(realpath "$work")
        cd "$deploy/.."
        . deploy/target.sh
        deploy/sbom.py "$programs" "$version" "$sysroot" >"$target/swarm-$version-$machine.cdx.json"
    )
done

for archive in "$work"/*.tar.gz; do
    mkdir "$work/unpacked"
    tar -C "$work/unpacked" -xzf "$archive" usr/local/bin usr/local/lib/swarm
    headers=$(objdump -p "$work"/unpacked/usr/local/{bin/*,lib/swarm/*.so.*})
    rm -r "$work/unpacked"
    others=$(sed -n 's/^ *NEEDED *//p' <<<"$headers" | sort -u | grep -Ev "$allowed_libraries" || true)
    [ -z "$others" ] || fail "the programs need ${others//$'\n'/, }, which other systems lack: make build"
    glibc=$(grep -o 'GLIBC_2\.[0-9]*' <<<"$headers" | sort -uV | tail -n 1)
    dpkg --compare-versions "${glibc#GLIBC_}" le $newest_glibc ||
        fail "the programs need glibc ${glibc#GLIBC_}, and the manual promises $newest_glibc: build them on Debian 12"
done

(
    cd "$work"
    sign() { gpg --quiet --local-user "$fingerprint" --digest-algo SHA512 "$@"; }
    gpg --batch --export "$fingerprint" >swarm-keyring.gpg
    public_key=$(gpg --batch --export-options export-minimal --export "$fingerprint" | base64 -w 0)
    sed -e "s|@VERSION@|$version|; s|@ADDRESS@|$address|; s|@FINGERPRINT@|$fingerprint|; s|@KEY@|$public_key|" \
        -e "/^\. deploy\/common.sh$/{r $deploy/common.sh" -e 'd}' "$deploy/get.sh" >install.sh
    sha256sum -- *.deb *.tar.gz *.tgz *.cdx.json install.sh >SHA256SUMS
    sign --armor --detach-sign --output SHA256SUMS.asc SHA256SUMS

    # A flat repository, which any web server can serve.
    mkdir apt
    cp -- *.deb apt/
    cd apt
    digest() { sha256sum <"$1" | cut -d ' ' -f 1; }
    for package in *.deb; do
        dpkg-deb --field "$package"
        printf '%s\n' "Filename: ./$package" "Size: $(stat -c %s "$package")" "SHA256: $(digest "$package")" ""
    done >Packages
    printf '%s\n' "Origin: swarm" "Label: swarm" "Date: $(date -Ru)" "Architectures: $architectures" \
        "SHA256:" " $(digest Packages) $(stat -c %s Packages) Packages" | sign --clearsign --output InRelease
)
chmod 755 "$work"
mv "$work" "$folder"
echo "signed by $fingerprint:"
find "$folder" -type f | sort
