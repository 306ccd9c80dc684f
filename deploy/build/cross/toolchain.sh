#!/bin/bash
# toolchain.sh FOLDER: lays out a compiler for ARM64 in FOLDER, from Debian's packages. It installs nothing, and keeps its
# downloads after an interruption.
#
#   root/              Debian sid for x86-64 with swiftlang; build.sh enters it with chroot
#   root/arm64/        Debian 12 for ARM64: the libraries that the programs link, and the tools of the client's image
#   root/arm64-swift/  the ARM64 standard library and Foundation of the same swiftlang
#
# The compiler is Debian's, because binary modules fit only the compiler that made them, and only sid has both
# architectures of a version that can build this package.
set -euo pipefail
mkdir -p "$1"
folder=$(realpath "$1")
root=$folder/root downloads=$folder/apt
cd "$(dirname "$0")/../../.."
. deploy/build/cross/debian.sh

fail() {
    echo "toolchain.sh: $*" >&2
    exit 1
}

tools=(swiftlang swiftlang-dev libc6-dev libstdc++-15-dev bash dash coreutils git python3)
libraries=(libc6-dev libstdc++-12-dev libsodium-dev libseccomp-dev libarchive-dev libisal-dev libnftables-dev libzstd-dev
    liblzma-dev libbz2-dev zlib1g-dev libyaml-dev libtomlplusplus-dev openssh-client busybox-static)
unused=(--exclude='*lldb*' --exclude='*sourcekit*' --exclude='*/clangd' --exclude='*/embedded/*')
[ "$(cat "$folder/complete" 2>/dev/null)" != "${tools[*]} ${libraries[*]}" ] || exit 0
rm -f "$folder/complete"

echo "downloading a cross compiler of 1.4 GB to $folder" >&2
private_apt sid amd64 install --download-only "${tools[@]}"
private_apt sid arm64 download swiftlang libswiftlang
private_apt bookworm arm64 install --download-only "${libraries[@]}"

echo "unpacking it" >&2
new_root "$root"
for package in "$(packages_of sid amd64)"/*.deb; do
    case ${package##*/} in cpp* | gcc-*-x86* | *perl* | lib*san[0-9]* | git-man*) continue ;; esac
    unpack "$package" "$root" "${unused[@]}"
done
new_root "$root/arm64"
for package in "$(packages_of bookworm arm64)"/*.deb; do
    case ${package##*/} in libicu* | icu* | lib*san[0-9]*) continue ;; esac
    unpack "$package" "$root/arm64"
done
# Absolute links would lead to the libraries for x86-64.
find "$root/arm64" -type l -lname '/*' | while read -r link; do ln -sfnr "$root/arm64$(readlink "$link")" "$link"; done
mkdir "$root/arm64-swift"
for package in "$(packages_of sid arm64)"/*.deb "$(packages_of sid amd64)"/swiftlang-dev*.deb; do
    unpack "$package" "$root/arm64-swift" "${unused[@]}" --exclude='*/bin/*' --exclude='*/host/*'
done
# The driver looks for swiftrt.o in the target's root, whatever -resource-dir says.
for name in swift swift_static; do ln -sfn /arm64-swift/usr/libexec/swift/lib/$name "$root/arm64/usr/lib/$name"; done
echo "${tools[*]} ${libraries[*]}" >"$folder/complete"
