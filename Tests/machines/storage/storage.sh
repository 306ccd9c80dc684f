#!/bin/bash
# storage.sh: runs the examples of docs/data/shared-storage.md against Linux's NFS server, Samba and rclone's
# volume plugin.
# Tests/machines/storage/checks.sh does that in a virtual machine, because not every kernel has nfs and cifs.
# The last line is "storage: N passed, N failed".
set -eu
cd "$(dirname "$0")/../../.."
programs=${PROGRAMS:-.build/release}
timeout_seconds=${STORAGE_TIMEOUT_SECONDS:-1200}
timeout_variable=STORAGE_TIMEOUT_SECONDS
title=storage
work=.build/storage
. Tests/machines/qemu/machine.sh

tools="ip exportfs rpc.nfsd rpc.mountd smbd smbpasswd rclone fusermount3"
for tool in $tools; do
    command -v $tool >/dev/null || fail "$tool is missing: make storage-deps"
done
fetch_kernel || fail "cannot make a kernel for the virtual machine"
make_root $tools
# The rclone of Debian 12 calls it by this name.
ln -s fusermount3 $root/bin/fusermount
cp /etc/{netconfig,protocols,services} $root/etc/

# Each example is a fenced block whose first line is a comment with its file name.
for file in app.yml nfs.yml cifs.yml rclone.yml /etc/exports /etc/samba/smb.conf; do
    mkdir -p "$(dirname "$root/$file")"
    sed -n "\\|^# $file\$|,/^\`\`\`/p" docs/data/shared-storage.md | sed '$d' >"$root/$file"
    [ -s "$root/$file" ] || fail "docs/data/shared-storage.md has no example $file"
done
cp Tests/machines/storage/{checks,servers}.sh $root/
run_machine
