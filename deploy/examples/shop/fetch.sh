#!/bin/bash
# fetch.sh: gets what the Dockerfiles install, on a machine that reaches Debian and PyPI; the nodes need no way out.
# Makes debs/, wheels/ and debian12.tar. As root; needs debootstrap and python3-pip (Python 3.11, as in Debian 12).
set -eu
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debootstrap --variant=minbase --include=ca-certificates bookworm "$work/base"
tar -C "$work/base" --exclude='./var/cache/apt/archives/*.deb' --exclude='./var/lib/apt/lists/*' -cf debian12.tar .
cp /etc/resolv.conf "$work/base/etc/"
chroot "$work/base" apt-get update -qq
get() { # get FOLDER PACKAGE...
    local to=debs/$1
    shift
    rm -f "$work"/base/var/cache/apt/archives/*.deb
    mkdir -p "$to"
    DEBIAN_FRONTEND=noninteractive chroot "$work/base" apt-get install -dy -qq --no-install-recommends "$@"
    mv "$work"/base/var/cache/apt/archives/*.deb "$to/"
}
get redis redis-server
get nginx nginx-light curl
get python python3 python3-pip python3-venv curl
get postgres postgresql-15 postgresql-client-15
python3 -m pip download -q -d wheels flask gunicorn 'psycopg[binary]' redis 'async-timeout>=4.0.3'
