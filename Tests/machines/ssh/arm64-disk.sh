#!/bin/bash
# arm64-disk.sh: writes kernel, initramfs and disk of the emulated machine of mixed.py to .build/arm64-machine. It has
# Debian 12 with systemd and sshd, on Debian 13's kernel with pages of 16 KiB, as a Raspberry Pi 5 has. The packages are
# only unpacked and entered into dpkg's database, because their scripts would run for long in the emulator.
set -euo pipefail
cd "$(dirname "$0")/../../.."
work=$PWD/.build/arm64-machine
downloads=$work/apt root=$work/root start=$work/start
PATH=$PATH:/usr/sbin:/sbin
. deploy/build/cross/debian.sh

fail() {
    echo "arm64-disk.sh: $*" >&2
    exit 1
}

[ ! "$work/disk" -nt Tests/machines/ssh/arm64-disk.sh ] || exit 0
private_apt bookworm arm64 install --download-only '?essential' usr-is-merged apt mawk systemd openssh-server kmod iproute2 \
    procps busybox-static ca-certificates libisal2 libnftables1
private_apt trixie arm64 download linux-image-arm64-16k
kernel=$(dpkg-deb --field "$(packages_of trixie arm64)"/linux-image-arm64-16k_*.deb Depends | grep -o 'linux-image-[^ ,]*')
private_apt trixie arm64 download "$kernel"
version=${kernel#linux-image-}

new_root "$root"
mkdir -p "$root"/var/lib/dpkg/info
for package in "$(packages_of bookworm arm64)"/*.deb; do
    unpack "$package" "$root"
    { dpkg-deb --field "$package" && printf 'Status: install ok installed\n\n'; } >>"$root/var/lib/dpkg/status"
    : >"$root/var/lib/dpkg/info/$(dpkg-deb --field "$package" Package).list"
done
unpack "$(packages_of trixie arm64)/$kernel"_*.deb "$root"
cd "$root"
mv "boot/vmlinuz-$version" "$work/kernel"
# depmod would decompress thousands of drivers.
find usr/lib/modules -name '*.ko.xz' -regextype egrep -regex '.*/(drivers|sound)/.*' \
    ! -regex '.*/drivers/(virtio|block|net)/[^/]*' -delete
depmod -b . "$version"

for name in passwd group; do cp usr/share/base-passwd/$name.master etc/$name; done
echo 'sshd:*:100:65534::/run/sshd:/usr/sbin/nologin' >>etc/passwd
ln -s mawk usr/bin/awk
rm -rf var/run usr/lib/systemd/system/*.wants usr/lib/systemd/system-generators
ln -s ../run var/run
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
echo pi >etc/hostname
echo '127.0.0.1 localhost pi' >etc/hosts
echo 'nameserver 127.0.0.1' >etc/resolv.conf
cat usr/share/ca-certificates/mozilla/*.crt >etc/ssl/certs/ca-certificates.crt
ssh-keygen -q -t ed25519 -N '' -f etc/ssh/ssh_host_ed25519_key
echo 'PasswordAuthentication no' >etc/ssh/sshd_config
printf '%s\n' '[Unit]' 'Wants=lab-sshd.service systemd-journald.service' >etc/systemd/system/lab.target
printf '%s\n' '[Service]' 'RuntimeDirectory=sshd' 'ExecStart=/usr/sbin/sshd -D -e' >etc/systemd/system/lab-sshd.service

new_root "$start"
cp bin/busybox "$start/bin/"
modprobe -d . -S "$version" --show-depends -a crc32c_generic virtio_pci virtio_blk virtio_net ext4 |
    awk '$1 == "insmod" && !seen[$2]++ { print NR + 100, $2 }' | while read -r order module; do xz -dc "$module" >"$start/$order.ko"; done
# The variables come from the kernel's command line.
cat >"$start/init" <<'END'
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t devtmpfs devtmpfs /dev
for module in /*.ko; do insmod $module; done
mount -t ext4 /dev/vda /root
ip address add $ADDRESS/24 dev eth0
ip link set eth0 up
ip route add default via ${ADDRESS%.*}.1
mkdir /root/root/.ssh
echo "ssh-ed25519 $KEY" >/root/root/.ssh/authorized_keys
# On a whole Debian, kmod-static-nodes.service provides this device.
mkdir /dev/net && mknod -m 666 /dev/net/tun c 10 200
mount --move /dev /root/dev
exec switch_root /root /lib/systemd/systemd --unit=lab.target
END
chmod 755 "$start/init"
(cd "$start" && find . -mindepth 1 | cpio --quiet -o -H newc -R 0:0) >"$work/initramfs"
cd "$work"
rm -f disk.part
mkfs.ext4 -q -d "$root" disk.part 8G
mv disk.part disk
rm -rf "$root" "$start"
