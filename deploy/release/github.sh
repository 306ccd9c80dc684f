#!/bin/bash
# github.sh STEP: the steps of .github/workflows/release.yml that need neither Swift nor the programs.
#   check               fails unless the sources and the changelog are ready for the tag, and the key can sign
#   sign FILES FOLDER   writes the release to FOLDER, from the folders of release-files.sh in FILES
#   publish FOLDER      attaches its files to the tag's release on GitHub
# They read RELEASE_TAG and GITHUB_REPOSITORY. The first two also read RELEASE_KEY, and RELEASE_KEY_PASSPHRASE if it has one.
set -euo pipefail
export LC_ALL=C
root=$(realpath "$(dirname "$0")/../..")

fail() {
    echo "github.sh: $*" >&2
    exit 1
}

tag=${RELEASE_TAG:-}
[[ $tag =~ ^v[0-9]+\.[0-9]+\.[0-9]+$ ]] || fail "RELEASE_TAG is \"$tag\": a release's tag is a v and its version, such as v1.2.3"
[ -n "${GITHUB_REPOSITORY:-}" ] || fail "GITHUB_REPOSITORY is not set: set it to OWNER/NAME"
version=${tag#v} repository=${GITHUB_SERVER_URL:-https://github.com}/$GITHUB_REPOSITORY
export RELEASE_URL=$repository/releases/download/$tag
work=$(mktemp -d)
trap '[ ! -d "$work/gnupg" ] || gpgconf --homedir "$work/gnupg" --kill gpg-agent; rm -rf "$work"' EXIT

# Prints the version's section of the changelog, with links that work on the release's page.
changes() {
    awk -v heading="## $version" '/^## / { inside = $0 == heading; next } inside' "$root/CHANGELOG.md" |
        sed -E "s|\]\(([^):#][^):]*)\)|]($repository/blob/$tag/\1)|g" | grep -A 1 --no-group-separator . ||
        fail "CHANGELOG.md has no section \"## $version\": write it, or remove \"(unreleased)\" from its heading, and move the tag"
}

# Imports the key into a keyring that ends with this script, and sets `fingerprint`.
import_key() {
    local advice="deploy/releases.md says how to set it"
    [ -n "${RELEASE_KEY:-}" ] || fail "the secret RELEASE_KEY is empty: $advice"
    command -v gpg >/dev/null || fail "gpg is missing: apt install gnupg"
    export GNUPGHOME=$work/gnupg
    mkdir -m 700 "$GNUPGHOME"
    printf '%s\n' "${RELEASE_KEY_PASSPHRASE:-}" >"$GNUPGHOME/passphrase"
    printf '%s\n' batch "pinentry-mode loopback" "passphrase-file $GNUPGHOME/passphrase" >"$GNUPGHOME/gpg.conf"
    # gpg's errors quote the lines of a damaged key.
    printf '%s\n' "$RELEASE_KEY" | gpg --import >/dev/null 2>&1 || fail "gpg cannot import the secret RELEASE_KEY: $advice"
    unset RELEASE_KEY RELEASE_KEY_PASSPHRASE
    fingerprint=$(gpg --with-colons --list-secret-keys 2>/dev/null | awk -F : '$1 == "sec" { getline; print $10 }')
    [ "$(wc -w <<<"$fingerprint")" = 1 ] || fail "RELEASE_KEY must have exactly one secret key: $advice"
    gpg --quiet --local-user "$fingerprint" --sign </dev/null >/dev/null ||
        fail "the key $fingerprint does not sign: check the secret RELEASE_KEY_PASSPHRASE, and that the key has not expired"
}

check() {
    local current
    current=$(sed -n 's/.* current = EngineVersion(\(.*\))/\1/p' "$root/Sources/Cluster/ClusterModel/EngineVersion.swift")
    current=${current//, /.}
    [ "$current" = "$version" ] || fail "the tag is $tag, but the sources have version $current: tag this commit v$current"
    changes >/dev/null
    import_key
    echo "$tag will be signed by $fingerprint"
}

sign() { # sign FILES FOLDER
    local sources=("$1"/*/) source
    for source in "${sources[@]}"; do
        compgen -G "${source}swarmd_${version}_*.deb" >/dev/null || fail "$source has no package of version $version: make release-files"
    done
    import_key
    "$root/deploy/release/release.sh" "${sources[0]}" "$2" "$fingerprint" "${sources[@]:1}"
}

# The release stays a draft until it has all of its files, so users never see a part of it.
publish() { # publish FOLDER
    local files state
    command -v gh >/dev/null || fail "gh is missing: apt install gh"
    grep -qsF "address='$RELEASE_URL'" "$1/install.sh" || fail "$1 has no release for $RELEASE_URL: make release-sign"
    # The files of a release on GitHub have no folders, which leaves out the apt repository.
    mapfile -t files < <(find "$1" -maxdepth 1 -type f | sort)
    { printf '%s\n' "Install or upgrade with:" "" "    curl -fsSL $RELEASE_URL/install.sh | sudo sh" "" && changes; } >"$work/notes.md"
    release() { gh release "$1" "$tag" --repo "$GITHUB_REPOSITORY" "${@:2}"; }
    state=$(release view --json isDraft --jq .isDraft 2>"$work/error") || grep -q 'release not found' "$work/error" ||
        fail "cannot ask GitHub for the release $tag: $(cat "$work/error"). Run the job again"
    case $state in
    false)
        release download --pattern SHA256SUMS --dir "$work" || fail "cannot compare the published $tag with these files: run the job again"
        cmp -s "$work/SHA256SUMS" "$1/SHA256SUMS" ||
            fail "$tag is published with other files, and is never overwritten: tag a new version, or delete that release"
        echo "$tag is already published"
        return
        ;;
    true) release delete --yes ;;
    esac
    release create --draft --verify-tag --title "$version" --notes-file "$work/notes.md" "${files[@]}" ||
        fail "cannot upload the files of $tag: run the job again, which replaces the draft"
    release edit --draft=false || fail "cannot publish the draft of $tag: run the job again"
}

case ${1:-}/$# in
check/1 | sign/3 | publish/2) "$@" ;;
*) fail "usage: github.sh check | sign FILES FOLDER | publish FOLDER" ;;
esac
