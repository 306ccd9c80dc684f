#!/bin/bash
# docker-clients.sh: gets today's docker CLI with its plugins compose and buildx, from Debian 13, into .build/docker-clients.
# Debian 12 has older ones, so these are unpacked and not installed. To use them:
#   DOCKER_CONFIG=.build/docker-clients/config .build/docker-clients/usr/bin/docker compose ls
set -eu
cd "$(dirname "$0")/../.."
release=trixie
packages=(docker-cli docker-compose docker-buildx)
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
target=$PWD/.build/docker-clients
work=$target.new

from_conda() { # from_conda FOLDER PACKAGE...
    local folder=$PWD/.build/$1
    shift
    [ ! -e "$folder" ] && command -v micromamba >/dev/null || return 0
    micromamba create --yes --quiet --prefix "$folder" --override-channels --channel conda-forge "$@" || rm -rf "$folder"
}
# Only conda-forge has these. The matrix uses the CLI 29, and the tests of `migrate compose` use Compose 5.
from_conda docker-29 docker-cli=29.5.2
from_conda compose-5 docker-compose=5.5.1

[ ! -d "$target" ] || exit 0
without_clients() {
    echo "docker-clients.sh: cannot get the docker CLI of Debian 13, because $*" >&2
    rm -rf "$work"
    exit 1
}
command -v apt-get >/dev/null || without_clients "this system has no apt"
# Ubuntu has this package too, but does not install it by default.
[ -f $keyring ] || without_clients "Debian's keys are missing: apt-get install debian-archive-keyring"
echo "getting the docker CLI and its plugins: ${packages[*]}"
rm -rf "$work"
mkdir -p "$work"/apt/{lists,archives}/partial "$work/config/cli-plugins"
echo "deb [signed-by=$keyring] http://deb.debian.org/debian $release main" >"$work/apt/sources.list"

# Use separate lists and caches, so that the machine's apt never sees the other release.
apt() {
    apt-get -qq -o "Dir::Etc::sourcelist=$work/apt/sources.list" -o Dir::Etc::sourceparts=- \
        -o "Dir::State::lists=$work/apt/lists" -o "Dir::Cache=$work/apt" -o APT::Sandbox::User="$(id -un)" "$@"
}
apt update --error-on=any || without_clients "deb.debian.org is unreachable, or the package debian-archive-keyring is too old"
(cd "$work/apt" && apt download "${packages[@]}")
for package in "$work"/apt/*.deb; do dpkg -x "$package" "$work"; done
rm -r "$work/apt"
for plugin in compose buildx; do
    [ -x "$work/usr/libexec/docker/cli-plugins/docker-$plugin" ] || {
        echo "docker-clients.sh: Debian's package has no plugin $plugin" >&2
        exit 1
    }
    ln -s "../../usr/libexec/docker/cli-plugins/docker-$plugin" "$work/config/cli-plugins/"
done
mv "$work" "$target"
