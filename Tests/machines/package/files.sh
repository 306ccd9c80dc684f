#!/bin/bash
# files.sh PROGRAMS PACKAGES FOLDER: checks the files of `make install`, and of the package and archive in PACKAGES;
# needs no virtual machine. FOLDER is its scratch directory. Tests/machines/package/package.sh calls it with the variables that
# PACKAGES were built with.
cd "$(dirname "$0")/../../.." || exit
. Tests/machines/package/support.sh
programs=$(realpath "$1") packages=$(realpath "$2")
rm -rf "$3"
mkdir -p "$3"
work=$(realpath "$3")
clone=$work/clone installed=$work/installed
archive=$(ls "$packages"/*.tar.gz)

echo "# the same files elsewhere"
# Includes uncommitted changes, but not untracked files.
does "a clone of the source" git clone --quiet "file://$PWD" "$clone"
git diff --binary HEAD | git -C "$clone" apply --allow-empty
mkdir "$work/again"
# This file must reach neither the package nor the installation.
echo secret >"$clone/deploy/examples/wordpress/password"
(umask 077 && cd / && TZ=Asia/Tokyo LC_ALL=C.UTF-8 "$clone/deploy/package/package.sh" "$programs" "$work/again" >/dev/null)
for file in "$packages"/*; do
    does "the same programs make the same ${file##*.}, whoever does it and where" cmp "$file" "$work/again/${file##*/}"
done

same "the package starts no trigger of sysctl.d" "" "$(dpkg-deb --contents "$packages"/*.deb | grep -F sysctl.d)"

echo "# manual and examples"
dpkg-deb --extract "$packages"/*.deb "$work/unpacked"
doc=$work/unpacked/usr/share/doc/swarmd
does "the package has the manual" test -s "$doc/manual/README.md"
does "and the examples, with executable scripts" test -x "$doc/examples/patroni/start.sh"
dead_links() {
    grep -roP --include='*.md' '\]\(\K[\w./-]+(?=[#)])' "$doc" | while IFS=: read -r page target; do
        [ -e "${page%/*}/$target" ] || echo "$page: $target"
    done
}
same "their links lead to installed files" "" "$(dead_links)"

echo "# make install"
# The programs are there: nothing is built.
make=(make -C "$clone" --no-print-directory "DESTDIR=$installed" "RELEASE=$programs" SWIFT_RELEASE=true)
shipped_only='/(copyright|notices.gz|libisal.so.2)$'
files() { (cd "$installed" && find . -type f | sed 's|^\./||' | sort); }
mkdir -p "$installed/etc/swarm"
echo SWARMD_OPTIONS=--mine >"$installed/etc/swarm/swarmd.conf"
for time in "" " again"; do
    does "it installs$time" "${make[@]}" install
    same "settings stay$time" SWARMD_OPTIONS=--mine "$(cat "$installed/etc/swarm/swarmd.conf")"
    same "it installs what the archive has$time" "$(tar -tzf "$archive" | grep -Ev "$shipped_only" | sed 's/\.example$//' | sort)" "$(files)"
done

echo "# completions"
share=$installed/usr/local/share
# Prints the candidates that zsh gets for the last word; zsh filters them by prefix itself.
told() { # told PROGRAM WORD...
    zsh -f -c '_describe() { print -l -- "${(@P)argv[-1]}"; }
        compadd() { _describe "$@"; }
        words=("${@:2}") CURRENT=$(($# - 1))
        source "$1"' zsh "$share/zsh/site-functions/_$1" "$@" 2>&1
}
says "zsh completes swarmctl" create: "$(told swarmctl service cr)"
says "zsh completes swarmd" --state: "$(told swarmd --sta)"
completed() { fish --no-config -c "source $share/fish/vendor_completions.d/$1.fish; complete -C '$*'" 2>&1 | cut -f 1 | tr '\n' ' '; }
same "fish completes swarmctl" "create " "$(completed swarmctl service cr)"
says "zsh completes a value" drain "$(told swarmctl node update --availability dr)"
same "fish completes a value" "drain " "$(completed swarmctl node update --availability dr)"
same "fish completes an argument's value" "worker " "$(completed swarmctl token w)"
offered() { # offered WORD...
    bash -c 'source "$0"; COMP_WORDS=(swarmctl "$@") COMP_CWORD=$#; _swarmctl; echo "${COMPREPLY[*]}"' \
        "$share/bash-completion/completions/swarmctl" "$@"
}
same "bash completes a value" drain "$(offered node update --availability dr)"
same "bash completes a value after =" "active pause drain" "$(offered node update --availability =)"
same "fish completes swarmd" "--state " "$(completed swarmd --sta)"

echo "# make uninstall"
does "it uninstalls" "${make[@]}" uninstall
same "only settings stay" etc/swarm/swarmd.conf "$(files)"
rm -rf "$work"
