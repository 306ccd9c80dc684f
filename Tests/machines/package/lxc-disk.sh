#!/bin/bash
# lxc-disk.sh TREE PROGRAMS SCENARIO: adds the container `node` to the Debian in TREE, with a copy of that Debian as its root.
# It is set up as Proxmox sets up an unprivileged container with nesting.
set -euo pipefail
tree=$1 programs=$2 scenario=$3
node=$tree/var/lib/lxc/node
root=$node/rootfs
rm -rf "$node"
mkdir -p "$root"
for unit in lxc-net haproxy; do ln -sf /dev/null "$tree/etc/systemd/system/$unit.service"; done
tar -C "$tree" --exclude={./var/lib/lxc,./usr/lib/modules,'./etc/apparmor.d/*lxc*','./dev/*','*.deb',checks.service} -c . | tar -C "$root" -x
for unit in lxc lxc-monitord networking; do ln -sf /dev/null "$root/etc/systemd/system/$unit.service"; done
echo node >"$root/etc/hostname"
echo "127.0.0.1 localhost node" >"$root/etc/hosts"
: >"$root/etc/fstab"
for library in $(ldd "$programs/swarmd" "$programs/swarmctl" | awk '$3 ~ /swift/ { print $3 }' | sort -u); do
    install -D -m 644 "$library" "$root$library"
done
if [ "$scenario" = lxc-shop ]; then
    [ -e .build/shop/images.tar ] || Tests/scenarios/shop/shop.sh "$programs"
    cp -r deploy/examples/shop "$root/"
    cp -r .build/shop/images.tar .build/shop/source/secrets "$root/shop/"
fi

/usr/bin/python3 - "$root" <<'END'
import os, pathlib, sys
root = pathlib.Path(sys.argv[1])
for path, status in [(path, path.lstat()) for path in (root, *root.rglob("*"))]:
    os.lchown(path, status.st_uid + 100000, status.st_gid + 100000)
    if not path.is_symlink():
        path.chmod(status.st_mode)
END
chmod 755 "$tree/var/lib/lxc"
echo root:100000:65536 | tee "$tree/etc/subuid" >"$tree/etc/subgid"
cat >"$node/config" <<END
lxc.include = /usr/share/lxc/config/common.conf
lxc.include = /usr/share/lxc/config/userns.conf
lxc.idmap = u 0 100000 65536
lxc.idmap = g 0 100000 65536
lxc.apparmor.profile = generated
lxc.apparmor.allow_nesting = 1
lxc.cgroup2.memory.max = 1792M
lxc.mount.auto = sys:mixed
lxc.rootfs.path = dir:/var/lib/lxc/node/rootfs
lxc.uts.name = node
lxc.mount.entry = /checks checks none bind,ro,create=dir
lxc.net.0.type = veth
lxc.net.0.link = vmbr0
lxc.net.0.name = eth0
lxc.net.0.flags = up
lxc.net.0.ipv4.address = 192.0.2.11/24
lxc.net.0.ipv4.gateway = 192.0.2.1
END
