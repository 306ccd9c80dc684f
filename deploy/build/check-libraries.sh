#!/bin/bash
# check-libraries.sh: names each library and tool that the build lacks. The linker would report some of them only at the
# end of the build.
set -eu
missing=()
need() { # need DESCRIPTION COMMAND...
    "${@:2}" >/dev/null 2>&1 || missing+=("$1")
}

for tool in git pkg-config python3 cc; do need "the command $tool" command -v $tool; done
if command -v pkg-config >/dev/null; then
    for name in libsodium libseccomp libarchive libisal libnftables libzstd liblzma zlib yaml-0.1 tomlplusplus; do
        need "the development files of $name" pkg-config --exists $name
    done
fi
if command -v "${CC:-cc}" >/dev/null; then
    for file in lib{sodium,seccomp,archive,zstd,lzma,bz2,z,yaml,stdc++,c}.a; do
        # The compiler prints the bare name of a file that it does not find.
        need "the static library $file" test "$("${CC:-cc}" -print-file-name="$file")" != "$file"
    done
fi
xterm=/usr/share/nodejs/xterm
if [ ! -f $xterm/lib/public/Terminal.js ]; then
    need "xterm.js 3.8 or 5 in $xterm, such as npm's xterm@5.3.0" test -f $xterm/lib/xterm.js
    need "for xterm.js 5, its add-on in $xterm-addon-canvas, such as npm's xterm-addon-canvas@0.5.0" test -d $xterm-addon-canvas/lib
fi
codemirror=/usr/share/javascript/codemirror
need "CodeMirror 5 in $codemirror, such as npm's codemirror@5" test -f $codemirror/lib/codemirror.js
[ ${#missing[@]} != 0 ] || exit 0

{
    echo "The build needs these, and this machine lacks them:"
    printf '    %s\n' "${missing[@]}"
    if command -v apt-get >/dev/null; then
        echo "Install them with: sudo make deps"
    else
        echo "Install them with your system's package manager, or let Docker or Podman build the packages: see docs/start/install.md"
    fi
} >&2
exit 1
