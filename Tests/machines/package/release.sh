#!/bin/bash
# release.sh PROGRAMS: signs a release with a new key, and lets apt and gpgv verify it. apt gets state folders of its
# own, and installs nothing.
cd "$(dirname "$0")/../../.." || exit
. Tests/machines/package/support.sh
work=$(mktemp -d)
export GNUPGHOME=$work/gnupg
trap 'gpgconf --kill gpg-agent; rm -rf "$work"' EXIT
mkdir -m 700 "$GNUPGHOME"
for name in signer stranger; do gpg --quiet --batch --passphrase '' --quick-generate-key "test $name" ed25519 sign 2>/dev/null; done
release=$work/release

echo "# a release"
refuses "an unknown key is refused" "exactly one secret key" deploy/release/release.sh "$1" "$release" nobody
refuses "so is a name of two keys" "exactly one secret key" deploy/release/release.sh "$1" "$release" test
refuses "and an address that is no URL" RELEASE_URL env "RELEASE_URL=it's here" deploy/release/release.sh "$1" "$release" signer
refuses "and programs of another version than the tag" "the tag is v0.0.1" env RELEASE_TAG=v0.0.1 deploy/release/release.sh "$1" "$release" signer
# The workflow's way, in two steps. Tests/machines/ssh/release.py signs programs in one.
does "its files are written" env "RELEASE_TAG=v$("$1/swarmctl" --version | sed 's/.* //')" deploy/release/release-files.sh "$1" "$work/files"
does "and signed without Swift" env PATH=/usr/bin:/bin deploy/release/release.sh "$work/files" "$release" signer
refuses "it is not overwritten" "never overwritten" deploy/release/release.sh "$1" "$release" signer
cd "$release" || exit
package=$(echo *.deb)
does "its checksums are signed" gpgv --keyring ./swarm-keyring.gpg SHA256SUMS.asc SHA256SUMS
same "they are those of package, archive, image, SBOM and install script" 5 "$(sha256sum --check SHA256SUMS | grep -c ': OK$')"
contained() { # contained PROGRAM NAME...: prints the names that the SBOM lists for the program
    python3 -c 'import json, sys
parts = next(item["dependsOn"] for item in json.load(sys.stdin)["dependencies"] if item["ref"] == sys.argv[1])
print(*(name for name in sys.argv[2:] if any(f"/{name}@" in part for part in parts)))' "$@" <"$(echo *.cdx.json)"
}
names=(swift swift-nio boringssl libarchive xz-utils node-xterm glibc)
same "the SBOM has what swarmd contains" "swift swift-nio boringssl libarchive xz-utils" "$(contained swarmd "${names[@]}")"
parts=(node-xterm codemirror-js tomlplusplus)
same "the libraries that are compiled into swarmctl" "${parts[*]}" "$(contained swarmctl "${parts[@]}")"
same "and what container-init contains" "swift glibc" "$(contained container-init "${names[@]}")"

# Downloads the package from a copy of the repository, after CHANGE has run in that copy.
download() { # download KEYRING CHANGE...
    local state=$work/apt
    rm -rf "$state"
    mkdir -p "$state"/{etc/apt/{apt.conf,preferences,sources.list}.d,var/lib/apt/lists/partial,var/cache/apt/archives/partial}
    cp -r "$release/apt" "$state/repository"
    (cd "$state/repository" && "${@:2}") || return
    echo "deb [signed-by=$1] copy:$state/repository ./" >"$state/etc/apt/sources.list"
    printf '%s\n' "Dir \"$state\";" 'Dir::State::status "/dev/null";' "APT::Sandbox::User \"$(id -un)\";" >"$state/apt.conf"
    (cd "$state" && export APT_CONFIG=$state/apt.conf && apt-get update --error-on=any && apt-get download swarmd)
}
keyring=$release/swarm-keyring.gpg
overwrite() { printf X | dd "of=$1" bs=1 seek=1000 conv=notrunc status=none; }
does "apt accepts the repository" download "$keyring" true
does "and gets the package" cmp "$package" "$work/apt/$package"
refuses "apt refuses a changed package" "Hash Sum mismatch" download "$keyring" overwrite "$package"
refuses "a changed index" "Hash Sum mismatch" download "$keyring" sed -i 's/^Section: admin/Section: games/' Packages
refuses "a changed InRelease" BADSIG download "$keyring" sed -i 's/^Label: swarm/Label: other/' InRelease
gpg --export stranger >"$work/stranger.gpg"
refuses "and another key" NO_PUBKEY download "$work/stranger.gpg" true
