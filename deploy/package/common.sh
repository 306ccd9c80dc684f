# POSIX sh functions shared by activate.sh, the package's maintainer scripts and get.sh. deploy/package/package.sh and
# deploy/release/release.sh inline them.

# unit_file: prints the unit file in effect for swarmd.service, if any. Asks systemd first, if it is running.
unit_file() {
    for file in "$(systemctl show --property FragmentPath --value swarmd.service 2>/dev/null)" \
        /etc/systemd/system/swarmd.service /usr/local/lib/systemd/system/swarmd.service \
        /usr/lib/systemd/system/swarmd.service /lib/systemd/system/swarmd.service; do
        # An empty file masks the service. Skip it to find the unit that would apply without the mask.
        if [ -s "$file" ]; then
            echo "$file"
            return
        fi
    done
}

# command_of UNIT: prints the unit's ExecStart command with its options.
command_of() {
    sed -e ':next' -e '/\\$/{N;s/ *\\\n */ /;b next' -e '}' "$1" |
        sed -n 's/^ExecStart *= *[-@:+!]*\([^ ]\)/\1/p' | tail -n 1
}

# starts UNIT PROGRAM
starts() {
    case "$(command_of "$1") " in
    "$2 "*) ;;
    *) return 1 ;;
    esac
}

# other_unit PROGRAM: prints the unit file in effect for swarmd.service if it starts a different program.
other_unit() {
    unit=$(unit_file)
    if [ -n "$unit" ] && ! starts "$unit" "$1"; then echo "$unit"; fi
}

# is_installed UNIT PROGRAM: whether the unit was installed with this program, or is a copy of that unit made by
# `systemctl edit --full`.
is_installed() { starts "$1" "$2" && grep -q '^Requires=swarm-cgroup' "$1"; }

# say_how_to_replace UNIT PROGRAM: prints instructions for when the unit in effect was not installed with the program.
say_how_to_replace() {
    command=$(command_of "$1")
    other=${command%% *}
    if [ "$other" = "$2" ]; then
        echo "swarmd: the unit of this installation has no effect while there is $1."
    else
        echo "swarmd: this installation has no effect while $1 starts $other."
    fi
    written=
    grep -q '^Requires=swarm-cgroup' "$1" || written=yes
    # An edited copy of the package's unit needs no uninstall: only the file is removed, below.
    if [ -z "$written" ] && [ "$other" != /usr/bin/swarmd ]; then
        echo "To change over:"
        echo "    make uninstall PREFIX=${other%/bin/swarmd}    # in its source; stops the containers"
        echo "    systemctl enable --now swarmd"
        return
    fi
    if [ -n "$written" ] && [ "$command" != "$other" ]; then
        echo "Copy its options to SWARMD_OPTIONS in /etc/swarm/swarmd.conf:${command#"$other"}"
    fi
    files=$1
    case $other in
    "$2" | /usr/bin/swarmd) ;;
    # Remove the other installation's programs too, or its `swarmctl` would still be used.
    */swarmd) files="$files $other ${other%/*}/swarmctl ${other%/*}/container-init" ;;
    esac
    echo "To change over; containers go on:"
    echo "    rm $files"
    echo "    systemctl daemon-reload && systemctl reenable swarmd && systemctl restart swarmd"
} >&2

# end_services UNIT...: stops the containers, each with its stop signal and grace period, then the daemon, then the
# given units.
end_services() {
    if systemctl --quiet is-active swarmd.service swarm-containers.service; then
        # Start both units first: containers outlive the daemon, and only the daemon knows how to stop each one.
        # Stopping swarm-containers asks it to do so.
        timeout 60 systemctl start swarmd.service swarm-containers.service || true
    fi
    systemctl stop swarm-containers.service swarmd.service || true
    systemctl stop "$@" || true
}

# For 0.9.0: stops and disables its swarm-dashboard.service, whose options swarmctl no longer has, and says what to run.
end_dashboard_unit() {
    link=/etc/systemd/system/multi-user.target.wants/swarm-dashboard.service
    [ -L $link ] || systemctl --quiet is-active swarm-dashboard.service 2>/dev/null || return 0
    systemctl stop swarm-dashboard.service 2>/dev/null || true
    rm -f $link
    cat >&2 <<END
swarm-dashboard.service and its shared password are gone. Once all nodes are upgraded, run one of these commands,
which prints a link for the first personal login:
    swarmctl dashboard enable    # at https://MANAGER:8443
    swarmctl dashboard enable --listen 127.0.0.1:8000 --host-name swarm.example.com    # behind your own reverse proxy
END
}

# Applies the inotify limits from sysctl.d, including the administrator's, but never lowers a current value.
raise_limits() {
    before=$(cd /proc/sys/fs/inotify && grep . max_user_instances max_user_watches)
    /lib/systemd/systemd-sysctl --prefix=/fs/inotify || true
    for limit in $before; do
        file=/proc/sys/fs/inotify/${limit%:*}
        [ "$(cat "$file")" -ge "${limit#*:}" ] || echo "${limit#*:}" >"$file" || true
    done
}

# The oldest version that works in one cluster with these programs, as EngineVersion.lastRelease.
last_release=0.9.0
daemon_timeout_seconds=20

# is_before VERSION OTHER
is_before() { ! printf '%s\n' "$2" "$1" | sort -CV; }

# ask_daemon WORD...: runs the installed swarmctl against this machine's daemon, whatever root's context is.
ask_daemon() {
    socket=$(sed -n 's/^SWARM_HOST=//p' /etc/swarm/swarmd.conf 2>/dev/null | tail -n 1 | tr -d "\"'")
    timeout $daemon_timeout_seconds swarmctl "$@" --host "${socket:-unix:///run/swarm/swarm.sock}" 2>/dev/null
}

# Containers outlive the daemon, so this looks for their supervisors.
has_containers() { grep -qsaP '^container-init\x00monitor\x00' /proc/[0-9]*/cmdline; }

# check_version_step VERSION: fails, and names the ways on, if VERSION would start in a running cluster of several
# nodes that has one before the last release. A worker knows only its own version.
check_version_step() (
    command -v swarmctl >/dev/null || exit 0
    if info=$(ask_daemon info --format '{{.ServerVersion}} {{.Swarm.LocalNodeState}}'); then
        own=${info% *}
        [ "${info#* }" != inactive ] || exit 0
    else
        has_containers || exit 0
        # 0.1.0 has no --version.
        own=$(swarmctl --version 2>/dev/null || echo 0.1.0)
        own=${own##* }
    fi
    is_before "$own" "$1" || exit 0
    if nodes=$(ask_daemon node ls --format '{{.Hostname}} {{.EngineVersion}}'); then
        [ "$(echo "$nodes" | wc -l)" -gt 1 ] || exit 0
    else
        nodes=
    fi
    behind=$(echo "${nodes:-$(uname -n) $own}" | while read -r name number; do
        if [ -n "$number" ] && is_before "$number" $last_release; then printf ', %s runs %s' "$name" "$number"; fi
    done)
    [ -n "$behind" ] || exit 0
    cat >&2 <<END
swarmd $1 was not installed: it works only with nodes of $last_release or later, and${behind#,}. Choose one way:
  - Upgrade all nodes to $last_release first. Containers keep running. \`swarmctl node rm\` removes a node that is gone.
  - Make a backup, and run \`systemctl stop swarm-containers\` on all nodes. Then install $1, which starts the node:
    first on the nodes with data, then on the others. For a node of 0.1.0, see the changelog of 0.2.0.
END
    if [ -z "$info" ] || [ "${info#* }" = locked ]; then
        echo "If this is the only node, start or unlock swarmd, so that it can say so, and install again." >&2
    fi
    exit 1
)
