#!/bin/bash
# kernel.sh TREE SUITE FOLDER: gives the Debian that debootstrap has made in TREE the modules of its own kernel.
# FOLDER gets that kernel, and the modules that it needs to mount its disk.
set -euo pipefail
tree=$1 suite=$2 folder=$3
work=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$work"' EXIT
downloads=$work/apt
. deploy/build/cross/debian.sh

fail() {
    echo "kernel.sh: $*" >&2
    exit 1
}

archives=$(packages_of "$suite" amd64)
private_apt "$suite" amd64 download linux-image-amd64
package=$(dpkg-deb --field "$archives"/linux-image-amd64_*.deb Depends | grep -o 'linux-image-[0-9][^ ,]*')
version=${package#linux-image-}
private_apt "$suite" amd64 download "$package"
unpack "$archives/$package"_*.deb "$work"
rm -rf "$tree/usr/lib/modules" "$folder"
mv "$work/usr/lib/modules" "$tree/usr/lib/"
depmod -b "$tree" "$version"

modules=$folder/lib/modules/$version
mkdir -p "$modules"
cp "$tree/usr/lib/modules/$version"/modules.{order,builtin,builtin.modinfo} "$modules/"
# Busybox loads only uncompressed modules.
modprobe -d "$tree" -S "$version" --show-depends -a crc32c_generic virtio_pci virtio_blk ext4 |
    while read -r verb path _; do
        [ "$verb" != insmod ] || xz -dcf "$path" >"$modules/$(basename "$path" .xz)"
    done
depmod -b "$folder" "$version"
mv "$work/boot/vmlinuz-$version" "$folder/vmlinux"
