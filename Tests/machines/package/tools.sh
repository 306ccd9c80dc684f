#!/bin/bash
# tools.sh: unpacks Debian's cloud-init and ignition to .build/first-boot. Installed, they would act at this machine's boot.
set -eu
cd "$(dirname "$0")/../../.."
[ ! -d .build/first-boot ] || exit 0
rm -rf .build/first-boot.new
mkdir -p .build/first-boot.new
cd .build/first-boot.new
apt-get download -qq -o "APT::Sandbox::User=$(id -un)" cloud-init ignition
for package in *.deb; do dpkg-deb --extract "$package" .; done
mv ../first-boot.new ../first-boot
