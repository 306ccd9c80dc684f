# Runs the examples of docs/data/shared-storage.md in the virtual machine of Tests/machines/storage/storage.sh. Each kind of
# storage is a stack of its name.
. /support.sh
. /servers.sh
kinds="nfs cifs rclone"
password=secret
EVIDENCE="swarmctl service ls; tail -n 5 /run/rclone.log; swarmctl node ps --no-trunc"

deploy() { # deploy KIND [STACK]
    swarmctl stack deploy --detach --resolve-image never -c /app.yml -c "/$1.yml" "${2:-$1}" >/run/deploy 2>&1 ||
        not_ok "the stack ${2:-$1} is deployed" "$(cat /run/deploy)"
}
folder_of() { if [ "$1" = rclone ]; then echo /srv/sftp; else echo "/srv/$1"; fi; } # folder_of KIND: on the server
# Each task writes its host name to a file of that name.
written() { cat "$(folder_of "$1")"/* 2>/dev/null; } # written KIND
has_tasks() { [ "$(written "$1" | wc -l)" -ge "$2" ]; } # has_tasks KIND COUNT
has_read() { swarmctl service logs --raw "$1_app" 2>&1 | grep -qx "$2"; } # has_read KIND LINE
fails_with() { api /tasks | grep -o '"Err":"[^"]*' | grep -q "$EXPECTED"; }
reports() { # reports NAME PATTERN: a task's error
    EXPECTED=$2
    comes_true "$1" 120 fails_with
}
is_unmounted() { ! grep -qE '/(swarm/volumes|docker-volumes)/' /proc/mounts; }
has_no_tasks() { [ -z "$(ls /var/lib/swarm/tasks)" ]; }
remove() { # remove STACK...
    swarmctl stack rm "$@" >/dev/null && wait_for 120 has_no_tasks || not_ok "the stacks $* are removed" "$(sh -c "$EVIDENCE")"
}

start_plugin() {
    modprobe fuse
    rclone config create nas sftp host=nas user=shop pass=$password >/dev/null 2>&1
    rclone serve docker >>/run/rclone.log 2>&1 &
    wait_for 120 "test -S /run/docker/plugins/rclone.sock"
}

phase "servers and a node"
touch /run/swarmd.log
tail -f /run/swarmd.log >/dev/ttyS1 &
make_nas
for step in start_nfs "start_samba $password" "start_sftp $password" start_plugin start_swarmd \
    "swarmctl init --advertise-addr 10.0.2.15" "swarmctl image import /image.tar busybox:1"; do
    $step >/run/step 2>&1 && continue
    not_ok "$step" "$(cat /run/step /run/*.log)"
    exit
done
export NAS_PASSWORD=$password

phase "the server is away"
disconnect_nas
for kind in $kinds; do deploy "$kind"; done
reports "nfs: an absent server is reported" "volume nfs_data: mount -t nfs .*10.0.3.2:/srv/nfs: no route to host"
reports "cifs: an absent server is reported" "volume cifs_data: mount -t cifs .*//nas/shop: no route to host"
reports "rclone: an absent server is reported" "volume plugin rclone, VolumeDriver.Create: .*no route to host"

phase "the server is back"
connect_nas
for kind in $kinds; do
    comes_true "$kind: the task starts by itself, and its data is on the server" 240 "has_tasks $kind 1"
done

phase successors
for kind in $kinds; do
    first=$(written "$kind" | head -n 1)
    swarmctl service update --detach --force "${kind}_app" >/dev/null
    comes_true "$kind: the successor's data is on the server" 120 "has_tasks $kind 2"
    comes_true "$kind: the successor reads the data of the first task" 60 "has_read $kind ${first:-nothing}"
done

phase removal
remove $kinds
comes_true "nothing stays mounted" 60 is_unmounted
same "the volumes are removed" "nfs_data cifs_data rclone_data" "$(swarmctl volume rm nfs_data cifs_data rclone_data 2>&1 | xargs)"
for kind in $kinds; do at_least "$kind: the server keeps the data" 2 "$(written "$kind" | wc -l)"; done

# The node has forgotten the volumes, so it is in the position of another node.
phase "new volumes"
for kind in $kinds; do
    echo "from-the-server" >"$(folder_of "$kind")/greeting"
    deploy "$kind"
done
for kind in $kinds; do comes_true "$kind: a task reads what the server wrote" 120 "has_read $kind from-the-server"; done
remove $kinds

phase "wrong settings"
NAS_PASSWORD=mistaken deploy cifs wrong-cifs
reports "cifs: a wrong password is reported, and not shown" 'volume wrong-cifs_data: .*password=\*\*\*.*: permission denied'
deploy cifs wrong-cifs
comes_true "cifs: the task starts once the password is corrected" 120 "has_read wrong-cifs from-the-server"
sed 's|/srv/nfs|/srv/cifs|' /nfs.yml >/unexported.yml
deploy unexported
reports "nfs: a path that is not exported is reported" "volume unexported_data: .*/srv/cifs: no such file or directory"
rclone config create wrong sftp host=nas user=shop pass=mistaken >/dev/null 2>&1
sed 's|nas:|wrong:|' /rclone.yml >/wrong-rclone.yml
deploy wrong-rclone
reports "rclone: a wrong password is reported" "volume plugin rclone, VolumeDriver.Create: .*unable to authenticate"
same "the log of swarmd has no password" "" "$(grep -E "mistaken|password=$password" /run/swarmd.log)"
phase end
