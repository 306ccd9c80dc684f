# shellcheck shell=bash
# A machine like a small Raspberry Pi: 512 MB, no swap, and no memory controller. checks.sh sources this file.
small_machine() {
    local remedy=cgroup_enable=memory
    phase "a small machine"
    same "it has no memory controller" "" "$(grep -ow memory /sys/fs/cgroup/cgroup.controllers)"
    # Emulated, apt needs many minutes for the checksums of the uncompressed package.
    does "the package is installed" dpkg -i first.deb
    says "check names the remedy" $remedy "$(swarmctl check 2>&1)"
    says "so does init" $remedy "$(swarmctl init 2>&1)"
    does "an image" swarmctl image import image.tar box:1
    comes_true "the node reports it" 60 sh -c 'swarmctl node inspect self | grep -q memory-limit'
    echo 'services: {web: {mem_limit: 32m}}' >limit.yml
    says "a deployment with a limit names it" $remedy \
        "$(swarmctl stack deploy --resolve-image never -c stack.yml -c limit.yml s 2>&1)"
    comes_true "the stack answers" 60 answers
    comes_true "its other task runs" 60 has_begun 1
    says "status names it" $remedy "$(swarmctl status --all 2>&1)"
    # shellcheck disable=SC2034  # went_on reads it.
    before=$(running)
    phase "a busy machine"
    does "a container that reads more than the cache holds is spared" swarmctl run --rm box:1 sh -c \
        'head -c 500000000 /dev/zero >/file && { timeout 30 sh -c "while cat /file; do :; done" >/dev/null; [ $? = 143 ]; }'
    runs_out_of_memory
    systemctl reboot
}

with_memory_controller() {
    phase "with the remedy"
    comes_true "the stack is there again" 300 has_begun 2
    comes_true "it answers again" 120 answers
    same "its limit counts" 1 "$(grep -rx --include memory.max 33554432 /sys/fs/cgroup 2>/dev/null | wc -l)"
    # shellcheck disable=SC2016
    comes_true "the advice has ended" 60 sh -c 'said=$(swarmctl status --all 2>&1) && ! echo "$said" | grep cgroup_enable'
    # shellcheck disable=SC2034
    before=$(running)
    runs_out_of_memory
}

runs_out_of_memory() {
    takes_all_memory "at once" 'tail /dev/zero'
    # Each step needs a program from the disk, so the shortage slows its own cause.
    takes_all_memory "step by step" 'while head -c 2000000 /dev/zero; do usleep 50000; done | tail'
}

takes_all_memory() { # takes_all_memory NAME SCRIPT
    local daemon
    daemon=$(systemctl show --property MainPID --value swarmd)
    phase "a container takes all memory $1"
    timeout 300 swarmctl run --rm box:1 sh -c "$2" >/dev/null 2>&1
    same "$1: it is killed" 137 $?
    echo "# kills by swarmd so far: $(journalctl -u swarmd | grep -c 'memory ran out')"
    comes_true "$1: the stack answers" 60 answers
    went_on "$1: the other containers went on"
    same "$1: so did the daemon" "$daemon" "$(systemctl show --property MainPID --value swarmd)"
}
