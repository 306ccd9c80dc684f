#!/bin/bash
# Uses the package as an administrator would: install, create a cluster, upgrade, reboot, remove. Runs in the virtual
# machine of Tests/machines/package/package.sh, once after each boot. Each check prints a line: "ok NAME" or "not ok NAME: why".
export LC_ALL=C DEBIAN_FRONTEND=noninteractive HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# As on Ubuntu, where needrestart restarts services without asking.
export NEEDRESTART_MODE=a
cd /checks || exit
. ./support.sh
. ./installations.sh
. ./reboot.sh
. ./lxc.sh
. ./cloud-init.sh
. ./small.sh
words=/var/lib/swarm/volumes/s_last-words/_data

phase() { echo "# $(cut -d' ' -f1 /proc/uptime) s: $1"; }
comes_true() { # comes_true NAME SECONDS COMMAND...: waits for it
    local name=$1 end=$((SECONDS + $2))
    shift 2
    until "$@" >/dev/null 2>&1; do
        if [ $SECONDS -ge $end ]; then
            not_ok "$name" "$("$@" 2>&1); $(swarmctl stack ps --no-trunc s 2>&1)"
            return
        fi
        sleep 0.3
    done
    ok "$name"
}
api() { curl -sS --unix-socket /run/swarm/swarm.sock "http://swarm$1"; }
answers() { curl -sS --max-time 5 http://127.0.0.1:8080/ | grep -q .; }
offers_metrics() { curl -sSf -o /dev/null http://127.0.0.1:9323/metrics; }
plain_runs() { api /containers/plain/json | grep -q '"Running":true'; }
has_begun() { [ "$(wc -l <"$words/begin")" = "$1" ]; } # has_begun TIMES
# Prints the pid, start time and cgroup of the first process of the container with this name or id.
process() {
    local pid
    pid=$(api "/containers/$1/json" | grep -o '"Pid":[0-9]*' | head -n 1 | cut -d: -f2)
    echo "$pid $(sed 's/.*) //' "/proc/$pid/stat" | cut -d' ' -f20) $(sed -n 's/^0:://p' "/proc/$pid/cgroup")"
}
# Lists all containers, including those of tasks, with their processes, and the invocation ids of the units whose stop
# would end them.
running() {
    local id
    for id in $(api /containers/json | grep -o '"Id":"[0-9a-f]*"' | cut -d'"' -f4 | sort); do echo "container $id: $(process "$id")"; done
    for id in swarm-cgroup swarm-containers; do echo "$id: $(systemctl show --property InvocationID --value $id)"; done
}
went_on() { # went_on NAME: what ran when $before was noted
    local now end=$((SECONDS + 30))
    until now=$(running 2>&1) && [ "$now" = "$before" ]; do
        if [ $SECONDS -ge $end ]; then
            # Diagnostics for the failure.
            swarmctl stack ps --no-trunc s 2>&1
            journalctl --no-pager -o short-monotonic -n 100 -u 'swarm*' 2>&1
            not_ok "$1" "$(diff <(echo "$before") <(echo "$now"))"
            return
        fi
        sleep 1
    done
    ok "$1"
}
said_goodbye() { # said_goodbye NAME: since this was asked last
    same "$1" "asked the network is there done" "$(tr '\n' ' ' <"$words/end" | sed 's/ $//')"
    rm -f "$words/end"
}

first_start() {
    phase "the package"
    does "it is installed" apt-get install -y ./first.deb
    same "its service runs" active "$(systemctl is-active swarmd)"
    same "it runs after the next start" enabled "$(systemctl is-enabled swarmd)"
    same "the group swarm may use its socket" "swarm 660" "$(stat -c '%G %a' /run/swarm/swarm.sock)"
    same "docker is swarmctl where there is no other" swarmctl "$(readlink /usr/bin/docker)"
    does "its manual is there" test -e /usr/share/man/man1/swarmctl-service-create.1.gz
    same "its commands are completed" create "$(bash -c '. /usr/share/bash-completion/completions/swarmctl
        COMP_WORDS=(swarmctl service cr) COMP_CWORD=2
        _swarmctl && echo "${COMPREPLY[*]}"')"
    same "containers can watch more files" 1048576 "$(cat /proc/sys/fs/inotify/max_user_watches)"
    does "nothing keeps a node from working here" swarmctl check
    phase "a cluster"
    does "init" swarmctl init
    does "an image" swarmctl image import image.tar box:1
    does "a stack" swarmctl stack deploy --resolve-image never -c stack.yml s
    comes_true "it answers" 60 answers
    does "a plain container" docker run -d --restart always --name plain box:1 sleep 1000000
    comes_true "the stack's other task runs" 60 has_begun 1
    before=$(running)
    same "all three run" 3 "$(echo "$before" | grep -c ^container)"
    same "containers are where systemd leaves them alone" 3 "$(echo "$before" | grep -c ' /system.slice/swarm-cgroup.service/containers/')"
    the_dashboard
    # The kernel counts all processes of a user together, whatever container they are in.
    same "a user's containers share no limit of processes" unlimited \
        "$(awk '/^Max processes/ { print $3 }' "/proc/$(docker inspect -f '{{.State.Pid}}' plain)/limits")"
    phase "settings"
    sysctl -q fs.inotify.max_user_watches=3000000
    echo fs.inotify.max_user_instances=20000 >/etc/sysctl.d/10-own.conf
    echo "SWARMD_OPTIONS=--metrics-address 127.0.0.1:9323" >/etc/swarm/swarmd.conf
    does "the daemon starts again" systemctl restart swarmd
    comes_true "it offers metrics" 30 offers_metrics
    went_on "containers went on"
    phase "upgrades"
    says "it is upgraded, and needrestart leaves it alone" "No services need to be restarted" "$(apt-get install -y ./second.deb 2>&1)"
    same "the service runs" active "$(systemctl is-active swarmd)"
    went_on "containers went on during the upgrade"
    comes_true "settings stay" 30 offers_metrics
    same "higher limits stay" "20000 3000000" "$(cd /proc/sys/fs/inotify && echo "$(cat max_user_instances) $(cat max_user_watches)")"
    comes_true "the dashboard answers again" 60 shows_dashboard
    same "the unit of 0.9.0 is stopped and disabled" "inactive absent" \
        "$(systemctl is-active swarm-dashboard) $([ -L $old_link ] || echo absent)"
    does "the same version is installed again" apt-get install -y --reinstall ./second.deb
    went_on "containers went on once more"
    phase "a daemon that cannot start"
    mkdir /run/systemd/system/swarmd.service.d
    printf '[Service]\nExecStart=\nExecStart=/bin/false\n' >/run/systemd/system/swarmd.service.d/broken.conf
    systemctl daemon-reload
    systemctl restart swarmd 2>/dev/null
    sleep 15
    rm /run/systemd/system/swarmd.service.d/broken.conf
    systemctl daemon-reload
    comes_true "it starts as soon as it can" 60 systemctl is-active swarmd
    comes_true "the cluster has its manager again" 60 swarmctl node ls
    went_on "containers went on without it"
    phase "the machine starts again"
    systemctl reboot
}

old_link=/etc/systemd/system/multi-user.target.wants/swarm-dashboard.service
shows_dashboard() { curl -sSfk -o /dev/null "https://$(hostname):8443/"; }

# As docs/cluster/dashboard.md has it.
the_dashboard() {
    phase "the dashboard"
    does "it is enabled" swarmctl dashboard enable
    comes_true "it answers" 60 shows_dashboard
    # For 0.9.0: a stand-in for its unit, which the upgrade ends.
    printf '[Service]\nExecStart=/bin/sleep 1d\n[Install]\nWantedBy=multi-user.target\n' \
        >/run/systemd/system/swarm-dashboard.service
    systemctl daemon-reload
    does "a unit as in 0.9.0" systemctl enable --now swarm-dashboard
}

second_start() {
    phase "after the start"
    said_goodbye "the containers had their signal, their time and their network before the end"
    comes_true "the stack is there again" 120 has_begun 2
    comes_true "it answers again" 60 answers
    comes_true "so is the plain container" 60 plain_runs
    same "the administrator's limits count" 20000 "$(cat /proc/sys/fs/inotify/max_user_instances)"
    phase "removal"
    does "the package is removed" apt-get remove -y swarmd
    said_goodbye "the containers had their signal and their time"
    same "no container runs" "" "$(pgrep -f 'container-init|swarm-network')"
    same "no network is left" "" "$(ip -o link show swarm0 2>/dev/null; nft list tables | grep swarm)"
    # Hold the lock, as a daemon started without systemd would.
    exec 9>>/var/lib/swarm/lock
    flock 9
    says "data that a daemon uses are not purged" "they are also those of a swarmd that runs" "$(apt-get purge -y swarmd 2>&1)"
    exec 9>&-
    does "the data stay" test -e /var/lib/swarm/identity
    does "settings stay" test -e /etc/swarm/swarmd.conf
    does "the service may come from elsewhere, as from make install" test ! -L /etc/systemd/system/swarmd.service
    does "the package comes back" apt-get install -y ./second.deb
    comes_true "and with it the cluster" 120 has_begun 3
    does "the group of the containers starts again" systemctl restart swarm-cgroup
    said_goodbye "they had their signal and their time before"
    comes_true "and are there again" 120 has_begun 4
    does "all of it is purged" apt-get purge -y swarmd
    same "nothing is left" "" "$(ls -d /var/lib/swarm /run/swarm /etc/swarm /usr/bin/docker /etc/needrestart/conf.d/swarm* \
        /etc/systemd/system/*/swarm* /usr/lib/sysctl.d/*swarm* 2>/dev/null)"
}

scenario=$(cat scenario)
phase "Linux $(uname -r)"
if [ "$scenario" = all ] || [ "$scenario" = lifecycle ]; then
    if [ ! -e /begun ]; then
        touch /begun
        first_start
        exit
    fi
    second_start
fi
if [ "$scenario" = reboot ]; then
    if [ ! -e /begun ]; then
        touch /begun
        before_reboot
        exit
    fi
    after_reboot
fi
[ "$scenario" != lxc ] || node_in_lxc
[ "$scenario" != lxc-shop ] || shop_in_lxc
if [ "$scenario" = small ]; then
    if [ ! -e /begun ]; then
        touch /begun
        small_machine
        exit
    fi
    with_memory_controller
fi
[ "$scenario" != cloud-init ] || joins_by_cloud_init
if [ "$scenario" = all ] || [ "$scenario" = installations ]; then
    own_installation
    own_unit
fi
echo "the checks have ended"
systemctl poweroff
