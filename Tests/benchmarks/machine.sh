#!/bin/bash
# machine.sh FOLDER CGROUP COMMAND...: the first process of a machine of machines.py, in new namespaces. The machine has no route
# out, and keeps what it writes to /etc and /var/lib in FOLDER. With DEBIAN set, it sees that folder's /usr over the host's.
set -eu
home=$1 group=$2
if [ -z "${JOINED:-}" ]; then
    while read -r _ tree type _; do
        [[ $type == cgroup* ]] || continue
        for folder in "$tree/${group%/*}" "$tree/$group"; do
            mkdir -p "$folder"
            [[ $tree != */cpuset ]] || for file in cpuset.cpus cpuset.mems; do cat "$tree/$file" >"$folder/$file"; done
        done
        echo $$ >"$tree/$group/cgroup.procs"
    done </proc/mounts
    JOINED=1 exec unshare --cgroup "$0" "$@"
fi
shift 2

mount --make-rprivate /
trees=$(awk '$3 ~ /^cgroup/ {print $2, $3, $4}' /proc/mounts)
umount -Rl /sys
mount -t sysfs sysfs /sys
mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
while read -r tree type options; do
    # crun refuses a machine with both versions of cgroups.
    [[ $group == */Podman && $type == cgroup2 && $tree != /sys/fs/cgroup ]] && continue
    mkdir -p "$tree"
    mount -t "$type" -o "$options" "$type" "$tree"
done <<<"$trees"

hostname node
ip link add eth0 type veth peer name far0
ip address add "$ADDRESS/24" dev eth0
for link in lo eth0 far0; do ip link set "$link" up; done

mkdir -p "$home"/{etc,etc.work,lib}
mount -t tmpfs tmpfs /run
mount --bind "$home/lib" /var/lib
[ -z "${DEBIAN:-}" ] || cp -a "$DEBIAN"/etc/{containers,containerd} "$home/etc"
mount -t overlay etc -o "lowerdir=/etc,upperdir=$home/etc,workdir=$home/etc.work" /etc
[ -z "${DEBIAN:-}" ] || mount -t overlay usr -o "lowerdir=$DEBIAN/usr:/usr" /usr
rm -f /etc/resolv.conf /etc/hosts /etc/docker/daemon.json
echo "nameserver $ADDRESS" >/etc/resolv.conf
printf '127.0.0.1 localhost\n%s node\n' "$ADDRESS" >/etc/hosts
mount --make-rshared /
ulimit -n "$(ulimit -Hn)"
cd "$home"
# This shell stays, and reaps the daemons' orphans.
"$@" <&0 &
wait $!
