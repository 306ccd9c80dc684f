# Checks layers stored as file system images, on a kernel that mounts them through loop devices. Sourced by checks.sh.
images=/var/lib/swarm/images

# add_blob FILE: gives the registry a blob, and prints its digest.
add_blob() {
    local digest
    digest=sha256:$(sha256sum <"$1" | cut -d' ' -f1)
    cp "$1" "/run/registry/v2/box/blobs/$digest"
    echo "$digest"
}
described() { # described TYPE FILE: as a manifest names it
    echo "{\"mediaType\":\"application/vnd.oci.image.$1\",\"digest\":\"$(add_blob "$2")\",\"size\":$(stat -c %s "$2")}"
}

# Serves static files as a registry, which is enough for a pull. The image is busybox plus a layer that hides one file
# and adds another.
start_registry() {
    local layers
    mkdir -p /run/registry/v2/box/blobs /run/registry/v2/box/manifests /run/lower /run/upper/etc
    tar -C /run/lower -xf /image.tar
    touch /run/lower/etc/hidden /run/upper/etc/.wh.hidden
    echo "of the upper layer" >/run/upper/etc/upper
    for layer in lower upper; do tar -C /run/$layer -cf /run/$layer.tar .; done
    layers="\"$(add_blob /run/lower.tar)\",\"$(add_blob /run/upper.tar)\""
    echo "{\"architecture\":\"amd64\",\"os\":\"linux\",\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[$layers]}}" >/run/config
    echo "{\"schemaVersion\":2,\"config\":$(described config.v1+json /run/config),\"layers\":[$(
        described layer.v1.tar /run/lower.tar
    ),$(described layer.v1.tar /run/upper.tar)]}" >/run/registry/v2/box/manifests/1
    httpd -p 127.0.0.1:5000 -h /run/registry
}

stop_swarmd() { # stop_swarmd SIGNAL
    kill "$1" $daemon
    wait $daemon 2>/dev/null
}
# The layers' mounts, one a line: DEVICE FILE-SYSTEM.
layer_mounts() { grep " $images/layer-images/mounts/" /proc/mounts | sed 's/[0-9]* .* erofs ro,.*/ erofs/' | sort; }
loop_devices() { cat /sys/block/loop*/loop/backing_file 2>/dev/null | grep -vx /tmp/disk | sort; }
layer_files() { find $images/layer-images -maxdepth 1 -type f | sort; }
both_mounted="/dev/loop erofs
/dev/loop erofs"
box=127.0.0.1:5000/box:1
request() { curl -sS --request "$1" --unix-socket /run/swarm/swarm.sock "http://swarm$2" 2>&1; } # request METHOD PATH
layered_log() { api "/containers/layered/logs?stdout=1&stderr=1"; }

phase "layers as file system images"
start_registry
stop_swarmd -TERM
start_swarmd --layer-images || not_ok "swarmd starts with --layer-images" "see its log"
layer_folders=$(ls $images/layers)
contains "an image is pulled" "$(request POST "/images/create?fromImage=$box")" "Downloaded newer image"
same "each layer is a file" 2 "$(layer_files | wc -l)"
same "none is a folder" "$layer_folders" "$(ls $images/layers)"
same "they are mounted through loop devices" "$both_mounted" "$(layer_mounts)"
same "each has one device" "$(layer_files)" "$(loop_devices)"
swarmctl run --detach --name layered --hostname layered $box sh -c '
    cat /etc/upper; ls /etc/hidden; until [ -e /tmp/go ]; do usleep 100000; done
    cat /etc/upper; exec sleep 1000' >/run/layered 2>&1
EVIDENCE="cat /run/layered"
sees_both() { layered_log | grep -q "/etc/hidden: No such file"; }
comes_true "a container sees both layers" 60 sees_both

phase "the same after a restart of swarmd"
stop_swarmd -KILL
start_swarmd --layer-images || not_ok "swarmd starts again with --layer-images" "see its log"
same "the layers are mounted again" "$both_mounted" "$(layer_mounts)"
runs layered && touch "/proc/$pid/root/tmp/go"
reads_twice() { [ "$(layered_log | grep -c "of the upper layer")" = 2 ]; }
comes_true "the container still reads them" 30 reads_twice
same "another one is made of them" "of the upper layer" "$(swarmctl run --rm $box cat /etc/upper 2>&1)"

phase "a user namespace"
mkdir /var/lib/swarm/bound
swarmctl run --detach --name mapped --userns required --sysctl kernel.msgmax=4321 -v /var/lib/swarm/bound:/bound \
    --mount type=image,src=box:1,dst=/image $box sleep 1000
swarmctl cp /run/config mapped:/bound/copied
same "a container has one, and its files have their owners" "1048576 4321 0 0 0" "$(swarmctl exec mapped sh -ec '
    echo more >>/etc/upper; touch /bound/own; chown 7 /bound/own; read -r _ _ count </proc/1/uid_map
    echo $count $(cat /proc/sys/kernel/msgmax; stat -c %u /etc/upper /image/bin /bound/copied)' 2>&1)"
same "the node sees the same owners" "0 7" "$(stat -c %u /var/lib/swarm/bound/* | xargs)"
mkdir /memory
mount -t tmpfs none /memory
contains "a bind on tmpfs runs without one" "$(swarmctl run --rm --userns auto -v /memory:/far $box true 2>&1)" \
    "runs without a user namespace: the node cannot map the owners of /far"
same "that container is removed" "" "$(request DELETE "/containers/mapped?force=1")"

phase "their removal"
same "the container is removed" "" "$(request DELETE "/containers/layered?force=1")"
contains "the image is removed" "$(request DELETE "/images/$box")" '"Deleted"'
same "no mount of a layer is left" "" "$(layer_mounts)"
same "no file of a layer is left" "" "$(layer_files)"
EVIDENCE="cat /sys/block/loop*/loop/backing_file"
all_free() { [ -z "$(loop_devices)" ]; }
comes_true "no loop device is left" 30 all_free
