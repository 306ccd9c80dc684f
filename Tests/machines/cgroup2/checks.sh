# Checks containers on cgroup v2, from the host and from inside. Runs in the virtual machine of
# Tests/machines/cgroup2/cgroup2.sh. Each check prints a line: "ok NAME" or "not ok NAME: why".
. /support.sh
groups=/sys/fs/cgroup/swarm/containers
tasks=/var/lib/swarm/tasks

# The command whose output is shown when a condition times out.
EVIDENCE="swarmctl stack ps --no-trunc s"

field() { sed -n "s/^$2 //p" "$1"; } # field FILE NAME: of lines "NAME VALUE"
log() { cat "$tasks/$1/container-json.log" 2>/dev/null; }

# The first process of the container with this host name, as a pid of the machine.
pid_of() {
    local pid
    for pid in $(cat $groups/*/cgroup.procs 2>/dev/null); do
        [ "$(sed -n 's/^NSpid:.*\t//p' "/proc/$pid/status" 2>/dev/null)" = 1 ] || continue
        cat "/proc/$pid/environ" 2>/dev/null | tr '\0' '\n' | grep -qx "HOSTNAME=$1" && echo "$pid" && return
    done
    return 1
}
id_of() { sed -n 's|^0::/swarm/containers/||p' "/proc/$1/cgroup"; } # id_of PID
start_time() { sed 's/.*) //' "/proc/$1/stat" | cut -d' ' -f20; }
runs() { pid=$(pid_of "$1") && id=$(id_of "$pid"); } # sets pid and id

# Lists the programs of all processes, except for kmod, which the kernel may be running to load a module.
programs() {
    for link in /proc/[0-9]*/exe; do readlink "$link"; done >/run/programs
    grep -v /kmod /run/programs | sort | uniq -c
}
mounts() { cut -d' ' -f2,3 /proc/mounts | sort; }
# The network process is a member both before and after.
members() { cat /sys/fs/cgroup/swarm/*/cgroup.procs | sort; }

deploy() { # deploy GENERATION
    GENERATION=$1 swarmctl stack deploy --detach --resolve-image never -c /stack.yml s >/run/deploy 2>&1 ||
        not_ok "the stack is deployed" "$(cat /run/deploy)"
}

phase "a node"
# This kernel has idmapped mounts for ext4, and not for tmpfs.
truncate -s 4G /tmp/disk
modprobe -a loop ext4
mke2fs -F -I 256 -i 262144 /tmp/disk >/dev/null
mount -t ext4 -o loop /tmp/disk /var/lib || not_ok "the node has a disk" "see the console"
touch /run/swarmd.log
tail -f /run/swarmd.log >/dev/ttyS1 &
if ! start_swarmd || ! phase init || ! swarmctl init --advertise-addr 10.0.2.15 >/dev/null ||
    ! phase image || ! swarmctl image import /image.tar box:1 >/dev/null; then
    not_ok "a node comes up" "see the log of swarmd"
    exit
fi
contains "the node says that it has cgroup v2" "$(api /info)" '"CgroupVersion":"2"'
# Record the state without containers; it must be the same at the end.
mounts_before=$(mounts)
programs_before=$(programs)
members_before=$(members)
phase "a stack"
deploy 1

phase "limits"
limited_looked() { runs limited && log "$id" | grep -q looked; }
comes_true "a container with limits runs" 60 limited_looked
[ -n "$id" ] || exit
group=$groups/$id
same "cpu.max is the CPU limit" "50000 100000" "$(cat "$group/cpu.max")"
same "memory.max is the memory limit" 67108864 "$(cat "$group/memory.max")"
same "pids.max is the limit of processes" 20 "$(cat "$group/pids.max")"
text=$(log "$id")
contains "the CPU limit is seen inside" "$text" "inside cpu.max 50000 100000"
contains "the memory limit is seen inside" "$text" "inside memory.max 67108864"
contains "swap is limited beside it" "$text" "inside memory.swap.max 67108864"
contains "the limit of processes is seen inside" "$text" "inside pids.max 20"
contains "the container is at the root of its groups" "$text" 'group 0::/\n'
contains "its own group alone is mounted inside" "$text" 'mounted / /sys/fs/cgroup\n'
contains "a limit cannot be lifted from inside" "$text" "can't create /sys/fs/cgroup/pids.max: Read-only"
contains "a foreign device can be made" "$text" 'made\n'
contains "a foreign device cannot be read" "$text" "can't open /tmp/kmsg: Operation not permitted"
contains "a foreign device cannot be written" "$text" "can't create /tmp/kmsg: Operation not permitted"
contains "a usual device can be read" "$text" "zeroes 2"
contains "no process can be started beyond the limit" "$text" "can't fork: Resource temporarily unavailable"
at_least "the kernel counted it" 1 "$(field "$group/pids.events" max)"
throttled() { [ "$(field "$group/cpu.stat" nr_throttled)" -gt 0 ]; }
comes_true "the CPU limit throttles" 30 throttled
touch "/proc/$pid/root/tmp/enough"
# The usage counters that the runtime reads.
at_least "CPU time is counted" 1 "$(field "$group/cpu.stat" usage_usec)"
at_least "memory is counted" 1 "$(cat "$group/memory.current")"
at_least "page cache is told apart" 0 "$(field "$group/memory.stat" inactive_file)"

phase "out of memory"
out_of_memory() { says "task: non-zero exit (137): out of memory"; }
comes_true "an out-of-memory kill is named" 60 out_of_memory

phase "health"
seen() { runs checked && [ -e "/proc/$pid/root/tmp/seen" ]; }
comes_true "a health check is run" 60 seen
same "it runs in the container's group" "0::/" "$(cat "/proc/$pid/root/tmp/seen")"
rm "/proc/$pid/root/tmp/well"
unhealthy() { says "unhealthy container"; }
comes_true "one that fails is named" 60 unhealthy

phase "stopping"
waits() { runs "$1" && log "$id" | grep -q waits; }
polite_waits() { waits polite; }
deaf_waits() { waits deaf; }
comes_true "a container that stops when asked runs" 60 polite_waits
polite_pid=$pid polite_id=$id
comes_true "a container that does not runs" 60 deaf_waits
deaf_pid=$pid deaf_id=$id
{
    while [ -e "/proc/$deaf_pid" ]; do usleep 200000; done
    cut -d ' ' -f 1 /proc/uptime | tr -d . >/tmp/deaf-gone
} &
# The old tasks and their logs stay in the history.
deploy 2
both_gone() { [ ! -e "/proc/$polite_pid" ] && [ -s /tmp/deaf-gone ]; }
comes_true "both are gone" 60 both_gone
contains "one that stops when asked had the time to" "$(log "$polite_id")" ready
# A busy host delays every report, so each bound uses the times that a delay cannot push beyond it. The signal came after
# the last tick but one before "asked", and before "asked". The times are hundredths of a second.
text=$(log "$deaf_id")
ticks() { sed -n 's/.*tick \([0-9]*\);.*/\1/p'; }
before=$(echo "$text" | sed '/asked/q' | ticks | tail -n 2 | head -n 1)
asked=$(echo "$text" | sed -n 's/.*asked \([0-9]*\);.*/\1/p')
last=$(echo "$text" | ticks | tail -n 1)
gone=$(cat /tmp/deaf-gone)
if [ -n "$before" ] && [ -n "$asked" ] && [ $((gone - before)) -ge 300 ] && [ $((last - asked)) -lt 700 ]; then
    ok "one that does not is killed after its grace period"
else
    not_ok "one that does not is killed after its grace period" "asked between $before and $asked, ended between $last and $gone"
fi

phase "a restart of swarmd"
runs counter
started=$(start_time "$pid")
kill -9 $daemon
wait $daemon 2>/dev/null
lines=$(log "$id" | wc -l)
more_lines() { [ "$(log "$id" | wc -l)" -gt $((lines + 3)) ]; }
comes_true "a container runs on without swarmd" 20 more_lines
start_swarmd || not_ok "swarmd starts again" "see its log"
ready() { api /nodes | grep -q '"State":"ready"'; }
comes_true "the node is ready again" 60 ready
before="$pid $id $started"
runs counter
same "process, container and start time are the same after it" "$before" "$pid $id $(start_time "$pid")"
numbers=$(log "$id" | sed -n 's/.*line \([0-9]*\);.*/\1/p')
same "no line of its log is lost or doubled" "$(seq 0 $(($(echo "$numbers" | wc -l) - 1)) | md5sum)" \
    "$(echo "$numbers" | md5sum)"
swarmctl stack ps --no-trunc s --format '{{.Name}}|{{.CurrentState}}|{{.Error}}' >/run/tasks
cat /run/tasks
same "its task was not replaced" 1 "$(grep -c '^s_counter.1|Running' /run/tasks)"
contains "service ps names the out-of-memory kill" "$(grep ^s_hungry /run/tasks)" "(137): out of memory"
contains "service ps names the failed health check" "$(grep ^s_checked /run/tasks)" "unhealthy container"

phase "removal"
swarmctl stack rm s >/run/removal 2>&1 || not_ok "the stack is removed" "$(cat /run/removal)"
EVIDENCE="ls $tasks; find $groups -mindepth 1 -type d"
removed() { [ -z "$(ls $tasks)" ]; }
comes_true "no folder of a container is left" 60 removed
same "no cgroup of a container is left" "" "$(find $groups -mindepth 1 -type d)"
as_before() { [ "$(programs)" = "$programs_before" ]; }
wait_for 10 as_before
same "no process is left" "$programs_before" "$(programs)"
same "no member of a group is left" "$members_before" "$(members)"
same "no mount is left" "$mounts_before" "$(mounts)"

. /layers.sh
