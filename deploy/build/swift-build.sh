#!/bin/bash
# swift-build.sh [--unoptimized] OPTION...: the `swift build` of mirror.py. Programs, tests and benchmarks all use these
# options, so that each module is compiled once. Package.swift says how each module is optimized and linked.
# --unoptimized is for the demo and the tests of a new clone, and has a tree of its own.
#
# Debug information takes a twentieth of the time, and installed programs are stripped; DEBUG_INFO=dwarf adds it. XCTest
# is off, because finding its tests needs an index of all sources.
set -eu
cd "$(dirname "$0")/../.."
options=(-c release --disable-xctest -debug-info-format "${DEBUG_INFO:-none}")
tree=.build c_level=-O2
if [ "${1:-}" = --unoptimized ]; then
    shift
    tree=.build/demo c_level=-O0
    options+=(--scratch-path "$tree" -Xcc "$c_level")
    # Without optimization, the compiler would read each module a second time to write its interface.
    for word in -Onone -assert-config Release -no-emit-module-separately-wmo -Xfrontend -disable-llvm-verify; do
        options+=(-Xswiftc "$word")
    done
fi

# BoringSSL's 526 C++ files spend two fifths of their time on the same standard headers, so these are compiled once.
# Clang refuses the result unless its options are those of the files, which are known only for Swift 6.3's own Clang.
precompile_headers() {
    local info header
    header=$(pwd -P)/$tree/standard-headers
    info=$(swift -print-target-info)
    [[ $info == *"Swift version 6.3"* && -z ${CC:-} && " $* " != *" -Xcc "* ]] || return 0
    field() { sed -n "s/.*\"$1\": \"\(.*\)\".*/\1/p" <<<"$info"; }
    mkdir -p "$tree"
    [ -e "$header.hh" ] ||
        printf '#include <%s>\n' algorithm array atomic functional memory optional string string_view utility >"$header.hh"
    # Compile it each time: it is invalid once the system's headers have changed.
    "$(field runtimeResourcePath)/../../bin/clang" -target "$(field triple)" "$c_level" -fblocks -fPIC -std=c++17 \
        -fpch-instantiate-templates -x c++-header "$header.hh" -o "$header.$$" || return 0
    if cmp -s "$header.$$" "$header.pch"; then rm "$header.$$"; else mv "$header.$$" "$header.pch"; fi
    options+=(-Xcxx -include-pch -Xcxx "$header.pch")
}

# The compiler is faster with this allocator. The loader prints an error if it is not installed.
[ -n "$(env LD_PRELOAD=libjemalloc.so.2 true 2>&1)" ] || export LD_PRELOAD=${LD_PRELOAD:-libjemalloc.so.2}
# It gains again from huge pages, and from keeping freed memory until it ends.
export MALLOC_CONF=${MALLOC_CONF:-thp:always,metadata_thp:always,dirty_decay_ms:-1}

precompile_headers "$@"
exec swift build "${options[@]}" "$@"
