# shellcheck shell=bash disable=SC2034 # The scripts that source this file use the variables.
# Describes the machines that the programs in the folder $programs are for. Source it in the project's root.
#
#   machine    the kernel's name of their architecture
#   sysroot    the folder with their system's libraries; empty if these are this machine's own
#   strip      the strip that knows them
#   emulator   the words to put before one of them to run it here
machine=$(uname -m) sysroot='' strip=strip emulator=()
# 183 is ARM64 in the field e_machine of an ELF file.
if [ "$machine" != aarch64 ] && [ "$(od -An -tu2 -j 18 -N 2 "${programs:?}/swarmctl" 2>/dev/null | tr -d ' ')" = 183 ]; then
    machine=aarch64 sysroot=$(deploy/build/cache-folder.sh)/arm64/toolchain/root/arm64 strip=aarch64-linux-gnu-strip
    emulator=(qemu-aarch64 -cpu cortex-a72 -L "$sysroot")
    if [ ! -d "$sysroot" ] || ! hash $strip qemu-aarch64; then
        echo "the programs in $programs are for ARM64, and the tools for them are missing: make build-arm64" >&2
        exit 1
    fi
fi

debian_architecture() { if [ -n "$sysroot" ]; then echo arm64; else dpkg --print-architecture; fi; }
programs_version() { "${emulator[@]}" "$programs/swarmctl" --version | sed 's/.* //'; }
