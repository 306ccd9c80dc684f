# shellcheck shell=bash
# Downloads and unpacks Debian's packages of any suite and architecture, without installing them and without changing the
# machine's apt settings. The caller defines `fail`, and sets `downloads` to an absolute folder.
# SID_MIRROR replaces the mirror of sid, for example by a moment of snapshot.debian.org, whose packages never change.
: "${downloads:?}"

packages_of() { echo "$downloads/$1-$2/cache/archives"; } # packages_of SUITE ARCHITECTURE

private_apt() { # private_apt SUITE ARCHITECTURE ARGUMENT...
    local state=$downloads/$1-$2 keyring=/usr/share/keyrings/debian-archive-keyring.gpg mirror validity=
    if [ ! -e "$state/updated" ]; then
        [ -r $keyring ] || fail "$keyring is missing: apt install debian-archive-keyring"
        # shellcheck disable=SC2016 # apt expands it.
        mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Identifier: Packages' | sed -n 1p)}
        # A snapshot's index expires after a week.
        [ "$1" != sid ] || [ -z "${SID_MIRROR:-}" ] || mirror=$SID_MIRROR validity=no
        mkdir -p "$state"/{lists/partial,cache/archives/partial,empty}
        : >"$state/status"
        echo "deb [arch=$2 signed-by=$keyring${validity:+ check-valid-until=$validity}] ${mirror:-http://deb.debian.org/debian} $1 main" \
            >"$state/sources.list"
        cat >"$state/apt.conf" <<END
Dir::State "$state"; Dir::State::status "$state/status"; Dir::Cache "$state/cache"; Dir::Cache::pkgcache "pkgcache.bin";
Dir::Etc::sourcelist "$state/sources.list"; Dir::Etc::sourceparts "$state/empty"; Dir::Etc::preferencesparts "$state/empty";
#clear APT::Architectures;
APT::Architecture "$2"; APT::Architectures { "$2"; }; APT::Install-Recommends "false"; APT::Sandbox::User "$(id -un)";
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
END
        apt-get -qq -c "$state/apt.conf" --error-on=any update
        touch "$state/updated"
    fi
    (cd "$(packages_of "$1" "$2")" && apt-get -qq -y -c "$state/apt.conf" "${@:3}") ||
        fail "cannot download packages of Debian $1 for $2. If Debian has replaced them, remove $downloads and try again"
}

new_root() { # new_root FOLDER: an empty root with a merged /usr
    local name
    rm -rf --one-file-system "$1"
    mkdir -p "$1"/{usr/{bin,sbin,lib,lib64},proc,dev,tmp,root}
    for name in bin sbin lib lib64; do ln -s usr/$name "$1/$name"; done
}

unpack() { # unpack PACKAGE FOLDER [OPTION OF TAR...]
    dpkg-deb --fsys-tarfile "$1" | tar -x --keep-directory-symlink --no-same-owner -C "$2" --exclude=./usr/share/locale "${@:3}"
}
