# The virtual machine of cgroup2.sh, power.sh, storage.sh and runtimes.sh, which source this file: Debian's kernel, the built
# programs and busybox, in QEMU without KVM, which is not available everywhere. It has no network device, and a disk only
# if the variable disk names its image.
# The caller sets title (for the last line), work (a folder), programs, timeout_seconds and timeout_variable (its name in
# the environment), and then calls fetch_kernel, make_root and run_machine.
kernel=.build/cgroup2/kernel
root=$work/root
# Kernel modules, copied with their dependencies and loaded on demand.
modules="overlay erofs loop veth bridge tun dummy crc32c_generic nf_tables nft_*"
# For package.sh, whose machine has a disk.
modules+=" virtio_pci virtio_blk virtio_net virtio_rng ext4"
# For storage.sh: file systems, and the ciphers and character set that cifs loads at run time.
modules+=" nfsd nfsv4 fuse cifs nls_utf8 cmac ccm gcm ctr ecb ghash-generic sha512_generic"
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin

fail() {
    echo "$(basename "$0"): $*" >&2
    echo "$title: 0 passed, 1 failed"
    exit 1
}

for tool in qemu-system-x86_64 cpio depmod dpkg-deb xz strip busybox curl; do
    command -v $tool >/dev/null || fail "$tool is missing: make test-deps"
done
[ "$(uname -m)" = x86_64 ] || fail "the virtual machine runs programs for x86_64, this machine's are for $(uname -m)"

# --- the kernel ----------------------------------------------------------------------------------------------------

# Prints the unsigned integer of $3 bytes at offset $2 in the file $1.
number() { od -An "-tu$3" -j "$2" -N "$3" "$1" | tr -d ' '; }

# Takes the kernel out of its compressed image: decompressing it in software takes longer than booting it.
# (Linux's Documentation/arch/x86/boot.rst: setup_sects, payload_offset, payload_length.)
unpack_kernel() {
    local image=$1 start
    start=$((($(number "$image" $((0x1f1)) 1) + 1) * 512 + $(number "$image" $((0x248)) 4)))
    tail -c "+$((start + 1))" "$image" | head -c "$(number "$image" $((0x24c)) 4)" | xz -dc --single-stream >"$2"
}

# Copies the modules and what they depend on, from tree $1 to tree $2.
copy_modules() {
    local pattern
    depmod -b "$1" "$version"
    for pattern in $modules; do
        find "$1/lib/modules/$version/kernel" -name "$pattern.ko" -printf '%P\n' | sed 's|^|kernel/|'
    done | while read -r path; do
        # "path: path path": all that it needs (modules.dep(5)).
        grep "^$path:" "$1/lib/modules/$version/modules.dep" | tr -d ':' | tr ' ' '\n'
    done | sort -u | grep . | while read -r path; do
        install -D -m 644 "$1/lib/modules/$version/$path" "$2/lib/modules/$version/$path"
    done
    cp "$1/lib/modules/$version"/modules.{order,builtin,builtin.modinfo} "$2/lib/modules/$version/"
    depmod -b "$2" "$version"
}

# Prints the name of Debian 12's kernel package, if this machine's apt has it.
offered_kernel() { apt-cache depends linux-image-amd64 2>/dev/null | sed -n 's/.*Depends: \(linux-image-6\.1\..*\)/\1/p' | head -n 1; }

# The kernel is Debian 12's on every machine: Debian 13 compresses its own differently, and keeps its modules elsewhere.
fetch_kernel() {
    local package made version archives downloads work=${kernel%/*}
    package=$(offered_kernel)
    if [ -e $kernel/made-of ]; then
        # If apt offers none, any kernel that was fetched earlier will do.
        made=$(cat $kernel/made-of)
        [ "$made" != "${package:-${made%%:*}}: $modules" ] || return 0
    fi
    rm -rf $work
    mkdir -p $work/package $work/part
    archives=$work/package
    if [ -z "$package" ] || ! (cd $archives && apt-get download -qq "$package" >/dev/null 2>&1); then
        downloads=$PWD/$work/package/apt
        . deploy/build/cross/debian.sh
        archives=$(packages_of bookworm amd64)
        private_apt bookworm amd64 download linux-image-amd64
        package=$(dpkg-deb --field "$archives"/linux-image-amd64_*.deb Depends | grep -o 'linux-image-[0-9][^ ,]*')
        private_apt bookworm amd64 download "$package"
    fi
    dpkg-deb -x "$archives/$package"_*.deb $work/package
    version=${package#linux-image-}
    unpack_kernel "$work/package/boot/vmlinuz-$version" $work/part/vmlinux || fail "cannot unpack the kernel of $package"
    copy_modules $work/package $work/part || fail "cannot copy the modules of $package"
    echo "$package: $modules" >$work/part/made-of
    mv $work/part $kernel
    rm -rf $work/package
}

# --- the machine's files -------------------------------------------------------------------------------------------

copy() { # copy PROGRAM: with its libraries, without its symbols
    strip -s -o "$root/bin/$(basename "$1")" "$1"
    # A static program has none.
    (ldd "$1" 2>/dev/null || true) | sed -n 's/.*=> \(\/[^ ]*\).*/\1/p; s/^\t\(\/[^ ]*\) (.*/\1/p' >>$work/libraries
}

make_root() { # make_root PROGRAM...: with these programs of the host in addition
    local program library applet image
    rm -rf $root
    mkdir -p $root/{bin,sbin,tmp,etc}
    cp -r $kernel/lib $root/

    : >$work/libraries
    for program in swarmd swarmctl container-init; do
        [ -x "$programs/$program" ] || fail "$programs/$program is not there: swift build"
        copy "$programs/$program"
    done
    copy "$(command -v curl)"
    copy "$(readlink -f "$(command -v modprobe)")"
    for program in "$@"; do copy "$(command -v "$program")"; done
    sort -u $work/libraries | while read -r library; do
        mkdir -p "$root$(dirname "$library")"
        cp -L "$library" "$root$library"
    done
    cp "$(command -v busybox)" $root/bin/busybox
    for applet in $(busybox --list | grep -vx busybox); do
        [ -e "$root/bin/$applet" ] || ln -s busybox "$root/bin/$applet"
    done
    # The kernel calls modprobe. Use kmod's: busybox's does not wait for a module that another process is loading.
    ln -s ../bin/kmod $root/sbin/modprobe
    echo 'root:x:0:0:root:/:/bin/sh' >$root/etc/passwd

    # The one image: busybox again.
    image=$work/image
    rm -rf $image
    mkdir -p $image/{bin,etc,tmp}
    cp -a $root/bin/busybox $image/bin/
    find $root/bin -type l -exec cp -P {} $image/bin/ \;
    cp $root/etc/passwd $image/etc/
    tar -C $image --owner 0 --group 0 -cf $root/image.tar .
    rm -rf $image

    install -m 755 Tests/machines/qemu/init $root/init
    cp Tests/machines/qemu/support.sh $root/
}

# --- the run -------------------------------------------------------------------------------------------------------

# Boots the machine, which runs $root/checks.sh, and prints the results.
run_machine() {
    local status passed failed file
    (cd $root && find . -mindepth 1 | cpio --quiet -o -H newc -R 0:0) >$work/initramfs
    rm -rf $root
    # With a thread for each CPU, QEMU 7.2 can miss that the kernel patches its own code, and the machine hangs.
    timeout "$timeout_seconds" qemu-system-x86_64 -nodefaults -no-user-config -no-reboot -display none -monitor none \
        -accel tcg,thread=single -cpu max -smp 2 -m 2048 -serial stdio -serial "file:$work/swarmd.log" \
        ${disk:+-drive "file=$disk,format=raw,if=virtio"} \
        -kernel $kernel/vmlinux -initrd $work/initramfs -append "console=ttyS0 quiet loglevel=1 panic=-1" \
        </dev/null 2>$work/qemu.log | sed -u 's/\r//g' | tee $work/console |
        { grep --line-buffered -E '^(ok |not ok |# )' || true; }
    status=${PIPESTATUS[0]}
    rm -f $work/initramfs
    passed=$(grep -c '^ok ' $work/console || true)
    failed=$(grep -c '^not ok ' $work/console || true)
    if ! grep -q '^the checks have ended$' $work/console; then
        failed=$((failed + 1))
        case $status in
        0) echo "not ok the checks run to their end: the virtual machine stopped before" ;;
        124) echo "not ok the checks run to their end: not in $timeout_seconds s ($timeout_variable)" ;;
        *) echo "not ok the virtual machine runs: QEMU ended with $status: $(tail -n 3 $work/qemu.log)" ;;
        esac
    fi
    if [ "$failed" != 0 ]; then
        for file in console swarmd.log; do # the latter with the kernel's last words
            echo "--- the end of $work/$file"
            tail -n 40 "$work/$file"
        done
    fi
    echo "$title: $passed passed, $failed failed"
    [ "$failed" = 0 ]
}
