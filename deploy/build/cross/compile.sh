#!/bin/bash
# compile.sh: the `swift build` of build.sh, which runs it inside the root that toolchain.sh lays out.
set -eu
export HOME=/root PATH=/usr/libexec/swift/bin:/usr/bin PROGRAMS_ONLY=1 PUBLIC_IMPORTS=1
target=aarch64-unknown-linux-gnu
options=(-c release --triple "$target" --sdk /arm64 -debug-info-format none --skip-update --disable-index-store)
swift_options() { for word; do options+=(-Xswiftc "$word"); done; }

swift_options -sdk /arm64 -resource-dir /arm64/usr/lib/swift_static -use-ld=lld
# Debian's compiler is built with assertions, and would verify each of its own steps.
for option in -sil-verify-none -disable-llvm-verify -disable-ast-verifier; do
    swift_options -Xfrontend $option
done

clang -target $target --sysroot /arm64 -O2 -fPIC -c cross/newer-glibc.c -o .build/newer-glibc.o
# BoringSSL's C++ files would spend most of their time on the same standard headers.
header=$PWD/.build/standard-headers-O2
if [ ! "$header.pch" -nt /arm64-swift ]; then
    printf '#include <%s>\n' algorithm array atomic functional memory optional string string_view utility >"$header.hh"
    clang -target $target --sysroot /arm64 -O2 -fblocks -std=c++17 -fpch-instantiate-templates -x c++-header \
        "$header.hh" -o "$header.pch"
fi
exec swift-build "${options[@]}" -Xcxx -include-pch -Xcxx "$header.pch" -Xlinker "$PWD/.build/newer-glibc.o"
