#!/bin/bash
# release.sh PROGRAMS FOLDER KEY [PROGRAMS...]: writes a release to the new FOLDER. It has a package, an archive, an SBOM and the
# client's image for each architecture's PROGRAMS, their checksums, an install script and an apt repository. KEY names the
# secret key in GnuPG's keyring that signs them, and RELEASE_URL the install script's default address. `make release` calls it.
# A folder that release-files.sh has written can take the place of PROGRAMS. Signing it needs no Swift, and runs none of its files.
# If such a folder has the swarm-manual.zip of `make docs`, the release has it too.
set -euo pipefail
export LC_ALL=C
umask 022

fail() {
    echo "release.sh: $*" >&2
    exit 1
}

[ $# -ge 3 ] || fail "usage: release.sh PROGRAMS FOLDER KEY [PROGRAMS...]"
folder=$2 key=$3 address=${RELEASE_URL:-}
deploy=$(realpath "$(dirname "$0")/..")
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
    if compgen -G "$programs/*.deb" >/dev/null; then
        cp "$programs"/*.{deb,tar.gz,tgz,cdx.json} "$work/"
        [ ! -e "$programs/swarm-manual.zip" ] || cp "$programs/swarm-manual.zip" "$work/"
    else
        "$deploy/release/release-files.sh" "$programs" "$work"
    fi
done
field() { for package in "$work"/*.deb; do dpkg-deb --field "$package" "$1"; done | sort -u | paste -sd ' '; }
version=$(field Version) architectures=$(field Architecture)
[[ $version != *" "* && $(wc -w <<<"$architectures") = $(($# - 2)) ]] ||
    fail "the folders of programs must have one version and different architectures, but have $version for $architectures"

(
    cd "$work"
    sign() { gpg --quiet --local-user "$fingerprint" --digest-algo SHA512 "$@"; }
    gpg --batch --export "$fingerprint" >swarm-keyring.gpg
    public_key=$(gpg --batch --export-options export-minimal --export "$fingerprint" | base64 -w 0)
    sed -e "s|@VERSION@|$version|; s|@ADDRESS@|$address|; s|@FINGERPRINT@|$fingerprint|; s|@KEY@|$public_key|" \
        -e "/^\. deploy\/package\/common.sh$/{r $deploy/package/common.sh" -e 'd}' "$deploy/release/get.sh" >install.sh
    sha256sum -- *.deb *.tar.gz *.tgz *.cdx.json install.sh >SHA256SUMS
    [ ! -e swarm-manual.zip ] || sha256sum swarm-manual.zip >>SHA256SUMS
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
