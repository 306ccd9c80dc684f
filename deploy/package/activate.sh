#!/bin/bash
# activate.sh install|uninstall|forget ROOT PREFIX: updates this machine's systemd after `make install` (install),
# before the files are removed (uninstall), or after that (forget).
# activate.sh check ROOT PREFIX PROGRAMS: fails if the cluster's versions forbid installing these programs.
# Does nothing if ROOT is set (another machine or a package), if not run as root, or without systemd.
set -eu
cd "$(dirname "$0")/../.."
. deploy/package/common.sh
[ -z "$2" ] && [ "$(id -u)" = 0 ] && [ -d /run/systemd/system ] || exit 0
program=$3/bin/swarmd
units=(deploy/package/systemd/*.service)
units=("${units[@]##*/}")
case $1 in
check) check_version_step "$("$4/swarmctl" --version | sed 's/.* //')" ;;
install)
    systemd-sysusers swarmd.conf
    "$3/lib/swarm/sshd-setup" on || true
    systemctl daemon-reload
    raise_limits
    unit=$(unit_file)
    if ! is_installed "$unit" "$program"; then
        say_how_to_replace "$unit" "$program"
        exit
    fi
    end_dashboard_unit
    # Restart the daemon, which still runs the old program. Containers keep running.
    case $(systemctl is-active swarmd || true) in
    inactive | failed) echo "Next: systemctl enable --now swarmd && swarmctl init" ;;
    *) systemctl restart swarmd ;;
    esac
    ;;
uninstall)
    [ ! -x "$3/lib/swarm/sshd-setup" ] || "$3/lib/swarm/sshd-setup" off || true
    # Leave the services of another installation running.
    [ -z "$(other_unit "$program")" ] || exit 0
    systemctl disable "${units[@]}" 2>/dev/null || true
    end_services "${units[@]}" 2>/dev/null
    ;;
forget) systemctl daemon-reload ;;
esac
