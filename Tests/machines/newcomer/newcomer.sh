#!/bin/bash
# newcomer.sh SUITE PROGRAMS: follows the README in a minimal Debian of this suite, with this machine's Swift. It takes
# PROGRAMS instead of compiling them. Needs root, debootstrap and Debian's mirror.
set -euo pipefail

step() { # step DESCRIPTION COMMAND...
    if "${@:2}" >/tmp/output 2>&1; then
        echo "ok $1"
    else
        tail -n 30 /tmp/output
        echo "not ok $1"
        exit 1
    fi
}

refuses() { # refuses TEXT COMMAND...
    local answer
    ! answer=$("${@:2}" 2>&1) && echo "$answer" && [[ $answer == *"$1"* && $answer != *installing* ]]
}

if [ "${1:-}" = inside ]; then
    cd /root/swarm
    step "make asks for Swift before it installs anything" refuses "needs Swift 6.3" make demo
    export PATH=/opt/swift/usr/bin:$PATH
    # Swift's own installation brings these.
    step "Swift's libraries install" deploy/build/install.sh "for Swift" libcurl4-openssl-dev libedit2 libncurses6 libsqlite3-0 libxml2-dev
    step "make names the missing libraries" refuses "sudo make deps" make build
    step "the packages of make test install" make basic-test-deps
    step "the build finds all that it needs" make check-tools
    step "this system's xterm.js is embedded" python3 Sources/Tools/EmbedPage/embed.py /tmp/page.swift /usr/share/nodejs/xterm
    step "the package is made" deploy/package/package.sh .build/release .build/packages
    step "the package installs" apt-get install -y --no-install-recommends ./.build/packages/swarmd_*.deb
    step "the demo runs on the installed programs" Tests/harness/inside.sh deploy/build/demo.sh /usr/bin
    step "the packages and the kernel of make test-cluster install" make test-deps
    echo "newcomer: $(grep -c '^ *step "' "$0") passed, 0 failed"
    exit
fi

suite=${1:?usage: newcomer.sh SUITE PROGRAMS} programs=$(realpath "${2:?usage: newcomer.sh SUITE PROGRAMS}")
cd "$(dirname "$0")/../../.."
work=$(mktemp -d -p /var/tmp)
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root
# debootstrap mounts /proc; the namespace removes that mount however it ends.
unshare --mount debootstrap --variant=minbase --include=make "$suite" "$root" "${DEBIAN_MIRROR:-http://deb.debian.org/debian}" \
    >"$work/log" 2>&1 || { tail -n 5 "$work/log" >&2; exit 1; }
mkdir -p "$root"/{root/swarm/.build/{release,mirror/.build/checkouts},opt/swift/usr,old}
git ls-files -z | tar --create --null --files-from - | tar -C "$root/root/swarm" --extract
cp "$programs"/{swarmd,swarmctl,container-init} "$root/root/swarm/.build/release/"
cp /etc/hosts "$root/etc/"
toolchain=$(swift -print-target-info | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')/../..
# The package has the licences of the Swift packages.
checkouts=$(deploy/build/cache-folder.sh)/swarm/.build/checkouts
[ -d "$checkouts" ] || { echo "newcomer.sh: $checkouts is missing: make build" >&2; exit 1; }

# Containers cannot start below a chroot, so the folder becomes the root of a mount namespace.
# shellcheck disable=SC2016 # The inner shell expands them.
unshare --mount --pid --fork --kill-child bash -ec '
    mount --bind "$1" "$1"
    cd "$1"
    mount --bind -o ro "$2" opt/swift/usr
    mount --bind -o ro "$3" root/swarm/.build/mirror/.build/checkouts
    mount -t proc proc proc
    mount -t tmpfs tmpfs run
    for folder in sys dev; do mount --rbind /$folder $folder; done
    pivot_root . old
    umount --lazy /old
    exec env -i HOME=/root PATH=/usr/sbin:/usr/bin /root/swarm/Tests/machines/newcomer/newcomer.sh inside
' bash "$root" "$toolchain" "$checkouts"
