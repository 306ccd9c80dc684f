# The file server "nas" of checks.sh: a network namespace behind a veth pair, so that it can leave the network.
# The shell prefers busybox's ip, which has no netns.
ip() { /bin/ip "$@"; }
on_nas() { ip netns exec nas "$@"; }
listens() { on_nas netstat -ltn | grep -q ":$1 "; } # listens PORT

make_nas() {
    printf '%s\n' "127.0.0.1 localhost vm" "10.0.3.2 nas" >/etc/hosts
    printf '%s\n' "shop:x:1000:1000::/:/bin/false" "nobody:x:65534:65534::/:/bin/false" >>/etc/passwd
    printf '%s\n' root:x:0: shop:x:1000: nogroup:x:65534: >/etc/group
    ln -s ../run /var/run
    ip netns add nas
    ip link add to-nas type veth peer name eth0 netns nas
    ip addr add 10.0.3.1/24 dev to-nas
    ip link set to-nas up
    ip -n nas link set lo up
    ip -n nas link set eth0 up
    connect_nas
    # NFS exports only file systems on a device, and the path to them must be exportable too.
    mkdir /srv
    truncate -s 64M /tmp/disk
    mke2fs -F /tmp/disk >/dev/null
    mount -t ext4 -o loop /tmp/disk /srv
    mkdir /srv/nfs /srv/cifs /srv/sftp
    chown shop /srv/cifs
}

connect_nas() { ip -n nas addr add 10.0.3.2/24 dev eth0; }
disconnect_nas() { ip -n nas addr flush dev eth0; }

# Does what Debian's nfs-server.service does, for NFSv4 only, which needs no rpcbind.
start_nfs() {
    mkdir -p /var/lib/nfs/v4recovery
    touch /var/lib/nfs/etab
    modprobe nfsd
    # The grace period would hold up the first write for 90 s.
    on_nas sh -ec 'mount -t nfsd nfsd /proc/fs/nfsd
        exportfs -ra
        rpc.mountd -N 2 -N 3
        rpc.nfsd -N 3 --grace-time 10 2' && wait_for 60 "listens 2049"
}

start_samba() { # start_samba PASSWORD
    mkdir -p /var/lib/samba/private /var/log/samba /var/cache/samba /run/samba
    printf '%s\n' "$1" "$1" | smbpasswd -s -a shop >/dev/null && on_nas smbd && wait_for 60 "listens 445"
}

start_sftp() { # start_sftp PASSWORD
    on_nas rclone serve sftp /srv/sftp --addr :22 --dir-cache-time 0 --user shop --pass "$1" >>/run/sftp.log 2>&1 &
    wait_for 120 "listens 22"
}
