#!/bin/sh
{ # With these braces, a truncated download fails without running anything.
# Installs or upgrades swarmd @VERSION@, after it has verified the release's signature by the key
# @FINGERPRINT@.
set -eu
# deploy/release/release.sh fills these in, and names the result install.sh.
version='@VERSION@' address='@ADDRESS@' key='@KEY@'
connect_timeout_seconds=30 stall_timeout_seconds=60 apt_lock_timeout_seconds=300
usage="usage: sh install.sh [--client] [ADDRESS]
  ADDRESS   the URL or folder of the release${address:+; by default $address}
  --client  install only swarmctl, to /usr/local/bin"

fail() {
    echo "install.sh: $*" >&2
    exit 1
}
has() { command -v "$1" >/dev/null; }
need() { for tool; do has "$tool" || fail "$tool is missing: install it, and try again"; done; }

apt_install() {
    # One unreachable source must not stop the installation.
    apt-get update -qq || true
    DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install -qy --no-remove -o Dpkg::Options::=--force-confold \
        -o DPkg::Lock::Timeout=$apt_lock_timeout_seconds "$@"
}

fetch() { # fetch NAME
    from=${address%/}/$1
    if [ "${from#*://}" = "$from" ]; then
        cp "$from" "$work/$1"
    elif has curl; then
        curl -fsSLg --connect-timeout $connect_timeout_seconds --speed-time $stall_timeout_seconds -o "$work/$1" "$from"
    elif has wget; then
        wget -nv --tries 1 --timeout $stall_timeout_seconds -O "$work/$1" "$from"
    else
        fail "cannot download the release: install curl or wget"
    fi || fail "cannot get $from: check the address, and try again"
}

fetch_verified() { # fetch_verified NAME
    need awk base64 sha256sum
    has gpgv || { has apt-get && apt_install gpgv && has gpgv; } || fail "cannot verify the release without gpgv: install GnuPG"
    fetch SHA256SUMS
    fetch SHA256SUMS.asc
    echo "$key" | base64 -d >"$work/key.gpg"
    advice="Nothing was installed. Try again, and tell the release's publisher if this persists"
    gpgv --homedir "$work" --keyring "$work/key.gpg" "$work/SHA256SUMS.asc" "$work/SHA256SUMS" ||
        fail "SHA256SUMS is not signed by the release's key. $advice"
    signed=$(awk -v name="$1" '$2 == name { print $1 }' "$work/SHA256SUMS")
    [ -n "$signed" ] || fail "the release at $address has no $1: use one of version $version for $(uname -m), or build from source"
    fetch "$1"
    [ "$(sha256sum <"$work/$1")" = "$signed  -" ] || fail "$1 differs from the file that was signed. $advice"
}

fetch_archive() { # fetch_archive PROGRAM: unpacks it in the work folder, and checks that the program starts
    need tar gzip
    archive=swarm-$version-$(uname -m).tar.gz
    fetch_verified "$archive"
    tar -C "$work" -xzf "$work/$archive"
    "$work/usr/local/bin/$1" --version ||
        fail "$1 does not start here. It needs a 64-bit system with glibc 2.34, and swarmd also needs nftables"
}

# place FILE...: replaces no file until all are on the disk, so that a full disk leaves the former version whole.
place() {
    for file; do
        install -D -m "$(stat -c %a "$work/$file")" "$work/$file" "/$file.new" && sync "/$file.new" && continue
        for written; do rm -f "/$written.new"; done
        fail "cannot write /$file, so the installed files are unchanged: make room, and try again"
    done
    for file; do mv "/$file.new" "/$file"; done
}

refuse_downgrade() { # refuse_downgrade SWARMD
    present=$("$1" --version 2>/dev/null | sed 's/.* //')
    printf '%s\n' "$present" "$version" | sort -CV ||
        fail "swarmd $present is installed, and $version may not read its data: use the install.sh of a newer release"
}

install_client() {
    ! has swarmd || fail "this machine has swarmd, whose swarmctl is upgraded with it: leave out --client"
    fetch_archive swarmctl
    place usr/local/bin/swarmctl
    echo "swarmctl is installed. Next: swarmctl context create NAME --host ssh://USER@MANAGER"
}

install_package() {
    [ ! -e /usr/local/bin/swarmctl ] || fail "/usr/local/bin/swarmctl would hide the package's swarmctl: remove it, and try again"
    refuse_downgrade /usr/bin/swarmd
    package=swarmd_${version}_$(dpkg --print-architecture).deb
    fetch_verified "$package"
    # apt reads the file as a user of its own.
    chmod 755 "$work"
    apt_install --reinstall "$work/$package"
}

install_archive() {
    [ -w /usr ] || fail "/usr is read-only: install with \`swarmctl init MACHINE\` or \`swarmctl node add MACHINE\` instead"
    need systemd-sysusers
    refuse_downgrade /usr/local/bin/swarmd
    fetch_archive swarmd
    # Tells an interrupted first installation from a unit that an administrator has disabled.
    unfinished=/var/cache/swarm-install-unfinished
    [ -n "$unit" ] || : >$unfinished
    # shellcheck disable=SC2046 # one word for each
    place $(tar -tzf "$work/$archive")
    systemd-sysusers swarmd.conf
    /usr/local/lib/swarm/sshd-setup on || true
    raise_limits
    systemctl daemon-reload
    end_dashboard_unit
    if [ -e $unfinished ]; then systemctl enable --now swarmd; else systemctl try-restart swarmd; fi
    rm -f $unfinished
    echo "swarmd is installed. On a new machine, continue with \`swarmctl init\` or \`swarmctl join TOKEN\`."
}

. deploy/package/common.sh

main() {
    only_client=
    for argument; do
        case $argument in
        --client) only_client=yes ;;
        -h | --help) echo "$usage" && exit ;;
        -*) fail "there is no option $argument; $usage" ;;
        *) address=$argument ;;
        esac
    done
    [ -n "$address" ] || fail "name the release's address; $usage"
    [ "$(uname -s)" = Linux ] || fail "the programs run only on Linux: use the release's image of swarmctl"
    [ "$(id -u)" = 0 ] || fail "only root can install: run this with sudo"
    umask 022
    PATH=$PATH:/usr/local/bin:/usr/sbin:/sbin
    # /tmp may be small, or forbid programs.
    work=$(mktemp -d /var/cache/swarm-install.XXXXXX)
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM
    if [ -n "$only_client" ]; then
        install_client
        return
    fi
    [ -d /run/systemd/system ] || fail "a node needs systemd, which does not run here. --client installs only swarmctl"
    # `swarmctl init`, `node add` and `upgrade` hold the same lock.
    need flock
    lock=/run/swarmctl-machine.lock
    (umask 077 && : >>$lock)
    exec 9>>$lock
    flock -n 9 || fail "$(cat $lock) is changing this machine: try again when it has ended"
    echo install.sh >$lock
    check_version_step "$version"
    # An upgrade keeps the kind of the installation.
    unit=$(unit_file)
    if [ -z "$unit" ]; then
        if has apt-get; then install_package; else install_archive; fi
    elif starts "$unit" /usr/bin/swarmd; then
        install_package
    elif starts "$unit" /usr/local/bin/swarmd; then
        install_archive
    else
        fail "$unit starts a swarmd that no release replaces: upgrade it the way it was installed"
    fi
    # A package installs successfully even if its daemon fails.
    case $(systemctl is-active swarmd) in
    active) ;;
    inactive) echo "swarmd is stopped: \`systemctl enable --now swarmd\` starts it." ;;
    *) fail "swarmd $version is installed, but does not start: \`journalctl --unit swarmd\` says why" ;;
    esac
}

# Standard input may be this script, which apt must not read.
main "$@" </dev/null
}
