#!/bin/bash
# apparmor.sh: containers under AppArmor. Boots Debian's kernel, which has it, in a virtual machine with the built programs,
# and runs Tests/machines/apparmor/checks.sh there. The last line is "AppArmor: N passed, N failed".
set -eu
cd "$(dirname "$0")/../../.."
programs=${PROGRAMS:-.build/test}
timeout_seconds=${APPARMOR_TIMEOUT_SECONDS:-900}
timeout_variable=APPARMOR_TIMEOUT_SECONDS
title="AppArmor"
work=.build/apparmor
. Tests/machines/qemu/machine.sh

fetch_kernel || fail "cannot make a kernel for the virtual machine"
# The package is only unpacked: installing it would load profiles on this machine.
if [ ! -x $work/package/sbin/apparmor_parser ]; then
    mkdir -p $work/package
    (cd $work/package && apt-get download -qq apparmor && dpkg-deb -x apparmor_*.deb .) || fail "cannot download the package apparmor"
fi
make_root "$PWD/$work/package/sbin/apparmor_parser"
cp -r $work/package/etc/apparmor $root/etc/
mkdir -p $root/usr/share
cp -r $work/package/usr/share/apparmor-features $root/usr/share/
cp Tests/machines/apparmor/checks.sh $root/
run_machine
