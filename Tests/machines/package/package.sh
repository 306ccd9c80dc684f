#!/bin/bash
# package.sh [SCENARIO]: tests the Debian package on a fresh machine. Boots Debian with systemd in a virtual machine (QEMU
# in software, as KVM is not always available) and runs Tests/machines/package/checks.sh there. The scenarios, by default all but the last five:
#   files          the contents of package and archive, without a machine
#   release        a signed release, which apt verifies; without a machine
#   first-boot     the user data of `swarmctl token --format`, run against a lab; without a machine
#   lifecycle      installation, upgrade, reboot and removal
#   installations  the package alongside `make install` and a handwritten unit
#   reboot         the order in which an application and its database stop and start
#   cloud-init     Debian's cloud-init installs the package, and joins a lab
#   lxc            a node in an unprivileged container of Debian's LXC, alone and with a second node
#   lxc-shop       the shop in that container
#   small          512 MB: first without the memory controller and PSI, as on a Raspberry Pi, then with them
# DEBIAN_SUITE=trixie boots Debian 13, with its own kernel.
# Needs root to create the machine's files. The last line is "package: N passed, N failed".
set -eu
cd "$(dirname "$0")/../../.."
programs=${PROGRAMS:-.build/release}
timeout_seconds=${PACKAGE_TIMEOUT_SECONDS:-1800}
scenario=${1:-all}
suite=${DEBIAN_SUITE:-bookworm}
work=.build/package/$suite
[ "$scenario" != cloud-init ] || work+=-cloud-init
[[ $scenario != lxc* ]] || work+=-lxc
kernel=.build/cgroup2/kernel
mirror=${DEBIAN_MIRROR:-http://deb.debian.org/debian}
# Added to a minimal Debian: init, networking, and the package's dependencies, so that the machine needs no internet.
packages=systemd,systemd-sysv,dbus,udev,kmod,ifupdown,iproute2,nftables,procps,curl
packages+=,libisal2,libnftables1,ca-certificates,tzdata
# Those that it recommends, which apt would fetch.
packages+=,apparmor,git,haproxy,openssh-client,restic
# It restarts services after upgrades, as on Ubuntu.
packages+=,needrestart
# debootstrap does not resolve the virtual packages that python3-cffi-backend provides.
[ "$scenario" != cloud-init ] || packages+=,cloud-init,python3-cffi-backend
[[ $scenario != lxc* ]] || packages+=,lxc,lxcfs,uidmap
memory=2048 options="console=ttyS0 net.ifnames=0 panic=-1 systemd.show_status=1"
[ "$scenario" != small ] || memory=512
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin

fail() {
    echo "package.sh: $*" >&2
    echo "package: 0 passed, 1 failed"
    exit 1
}

case $scenario in
all | lifecycle | reboot | small) boots="1 2" ;;
installations | lxc | lxc-shop | cloud-init) boots=1 ;;
files | release | first-boot) boots= ;;
*) fail "there is no scenario $scenario, only: files release first-boot lifecycle installations reboot lxc lxc-shop cloud-init small" ;;
esac
[ "$(id -u)" = 0 ] || fail "only root can make the machine's files"
[ "$(uname -m)" = x86_64 ] || fail "the virtual machine runs programs for x86_64, this machine's are for $(uname -m)"
for tool in qemu-system-x86_64 debootstrap mkfs.ext4 cpio busybox dpkg-deb zsh fish; do
    command -v $tool >/dev/null || fail "$tool is missing: make package-deps"
done
[ -z "$boots" ] || [ "$suite" != bookworm ] || Tests/machines/cgroup2/cgroup2.sh fetch || fail "there is no kernel for the virtual machine"

finish() {
    passed=$(grep -c '^ok ' $work/console || true)
    failed=$(grep -c '^not ok ' $work/console || true)
    if [ "$failed" != 0 ]; then
        for file in console $(for number in $boots; do echo "boot.$number"; done); do
            echo "--- the end of $work/$file"
            tail -n 40 "$work/$file"
        done
    fi
    echo "package: $passed passed, $failed failed"
    exit $((failed != 0))
}

# --- the package -----------------------------------------------------------------------------------------------------

rm -rf $work/first $work/second
mkdir -p $work
: >$work/console
version=$("$programs/swarmctl" --version | sed 's/.* //')
export FOREIGN_LIBRARIES=1 PACKAGE_COMPRESSION=none
PACKAGE_VERSION=$version deploy/package/package.sh "$programs" $work/first >/dev/null
# The file for needrestart is this project's own.
tar -tzf $work/first/*.tar.gz | grep -vx etc/needrestart/conf.d/swarmd-local.conf | grep -E '/$|^etc/.*\.conf$' &&
    fail "unpacking the archive would change these folders or settings of the machine"
without_machine() { # without_machine SCENARIO COMMAND...
    [ "$scenario" = all ] || [ "$scenario" = "$1" ] || return 0
    PACKAGE_VERSION=$version "${@:2}" | tee -a $work/console
    [ "${PIPESTATUS[0]}" = 0 ] || fail "${*:2} did not run to its end"
}
without_machine files Tests/machines/package/files.sh "$programs" $work/first $work/files
without_machine files Tests/machines/package/archive.sh $work/first $work/files
without_machine release Tests/machines/package/release.sh "$programs"
without_machine first-boot Tests/machines/package/tools.sh
without_machine first-boot Tests/harness/inside.sh Tests/machines/package/first-boot.sh "$programs" $work/first
[ -n "$boots" ] || finish

# --- the machine's disk --------------------------------------------------------------------------------------------

# Rebuilt only when the list of packages changes.
if [ "$(cat $work/tree/packages 2>/dev/null)" != "$packages" ]; then
    rm -rf $work/tree
    mkdir -p $work
    debootstrap --variant=minbase --include="$packages" "$suite" $work/tree "$mirror" >$work/debootstrap.log 2>&1 || {
        tail -n 5 $work/debootstrap.log >&2
        fail "cannot make a Debian in $work/tree"
    }
    echo "$packages" >$work/tree/packages
fi
rm -rf $work/start $work/disk
if [ "$suite" = bookworm ]; then
    cp -r $kernel/lib/modules $work/tree/usr/lib/
else
    kernel=$work/tree/boot/own
    [ -e $kernel/vmlinux ] || Tests/machines/package/kernel.sh $work/tree "$suite" $kernel ||
        fail "cannot get the kernel of $suite"
fi
# The checks run its stages themselves.
[ "$scenario" != cloud-init ] || touch $work/tree/etc/cloud/cloud-init.disabled
echo vm >$work/tree/etc/hostname
echo "127.0.0.1 localhost vm" >$work/tree/etc/hosts
echo "nameserver 10.0.2.3" >$work/tree/etc/resolv.conf
echo "/dev/vda / ext4 defaults 0 0" >$work/tree/etc/fstab
printf '%s\n' "auto lo eth0" "iface lo inet loopback" "iface eth0 inet static" "    address 10.0.2.15/24" "    gateway 10.0.2.2" \
    >$work/tree/etc/network/interfaces
install -m 644 Tests/machines/package/checks.service $work/tree/etc/systemd/system/
ln -sf ../checks.service $work/tree/etc/systemd/system/multi-user.target.wants/
[[ $scenario != lxc* ]] || Tests/machines/package/lxc-disk.sh $work/tree "$programs" "$scenario"

# --- what it starts with -------------------------------------------------------------------------------------------

start=$work/start
mkdir -p $start/{bin,checks}
cp -r $kernel/lib $start/
cp "$(command -v busybox)" $start/bin/busybox
install -m 755 Tests/machines/package/init $start/init
install -m 644 Tests/machines/package/{checks,support,installations,reboot,lxc,cloud-init,small}.sh Tests/machines/package/{stack,order}.yml $start/checks/
echo "$scenario" >$start/checks/scenario
mkdir $start/checks/source
cp -r deploy $start/checks/source/
# Programs that were built for tests need Swift's libraries, which are in no package.
for library in $(ldd "$programs/swarmd" "$programs/swarmctl" | awk '$3 ~ /swift/ { print $3 }' | sort -u); do
    install -D -m 644 "$library" "$start/swift$library"
done
if [[ $scenario != lxc* && $scenario != small ]]; then
    PACKAGE_VERSION=$version+1 deploy/package/package.sh "$programs" $work/second >/dev/null
    mv $work/second/*.deb $start/checks/second.deb
fi
mv $work/first/*.deb $start/checks/first.deb
mv $work/first/*.tar.gz $start/checks/archive.tar.gz
# The one image: busybox.
mkdir -p $start/image/{bin,etc,tmp}
cp $start/bin/busybox $start/image/bin/
for applet in $(busybox --list | grep -vx busybox); do ln -s busybox "$start/image/bin/$applet"; done
echo 'root:x:0:0:root:/:/bin/sh' >$start/image/etc/passwd
tar -C $start/image --owner 0 --group 0 -cf $start/checks/image.tar .
rm -rf $start/image
# The packages go on the disk: a small machine has no memory for them.
rm -rf $work/tree/checks
mv $start/checks $work/tree/
[ ! -e $start/swift ] || mv $start/swift $work/tree/checks/
mkfs.ext4 -q -d $work/tree $work/disk 8G
rm -rf $work/tree/checks
(cd $start && find . -mindepth 1 | cpio --quiet -o -H newc -R 0:0) >$work/initramfs
rm -rf $start $work/first $work/second

# --- the run -------------------------------------------------------------------------------------------------------

boot() { # boot NUMBER: until the machine powers off or starts again
    local options=$options
    [ "$scenario $1" != "small 1" ] || options+=" cgroup_disable=memory psi=0"
    # machine.sh says why there is a single thread.
    timeout "$timeout_seconds" qemu-system-x86_64 -nodefaults -no-user-config -no-reboot -display none -monitor none \
        -accel tcg,thread=single -cpu max -smp 2 -m $memory -serial "file:$work/boot.$1" -serial stdio \
        -drive "file=$work/disk,format=raw,if=virtio,cache=unsafe" -device virtio-rng-pci \
        -netdev user,id=net,restrict=on -device virtio-net-pci,netdev=net \
        -kernel $kernel/vmlinux -initrd $work/initramfs -append "$options" \
        </dev/null 2>$work/qemu.log | sed -u 's/\r//g' | tee -a $work/console |
        { grep --line-buffered -E '^(ok |not ok |# )' || true; }
    [ "${PIPESTATUS[0]}" != 124 ] || fail "start $1 took more than $timeout_seconds s: raise PACKAGE_TIMEOUT_SECONDS"
}
for number in $boots; do boot "$number"; done
rm -f $work/disk $work/initramfs
grep -q '^the checks have ended$' $work/console ||
    echo "not ok the checks run to their end: $(tail -n 3 $work/qemu.log)" | tee -a $work/console
finish
