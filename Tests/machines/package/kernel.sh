#!/bin/bash
# kernel.sh TREE MIRROR FOLDER: gives the Debian that debootstrap has made in TREE the modules of its own kernel.
# FOLDER gets that kernel, and the modules that it needs to mount its disk.
set -euo pipefail
tree=$1 mirror=$2 folder=$3
field() { sed -n "/^Package: $1\$/,/^\$/s/^$2: //p" "$tree"/var/lib/apt/lists/*_Packages | tail -n 1; }

package=$(field linux-image-amd64 Depends | grep -o 'linux-image-[0-9][^ ,]*')
version=${package#linux-image-}
work=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$work"' EXIT
curl -fsSL -o "$work/kernel.deb" "$mirror/$(field "$package" Filename)"
echo "$(field "$package" SHA256)  $work/kernel.deb" | sha256sum --check --quiet
dpkg-deb -x "$work/kernel.deb" "$work"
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
