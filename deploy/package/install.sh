#!/bin/bash
# install.sh PROGRAMS ROOT PREFIX: installs the programs, systemd units, manual, man pages, completions, settings and
# examples to PREFIX below the directory ROOT. `make install` and deploy/package/package.sh call it.
# install.sh --remove ROOT PREFIX: removes them, except for the settings.
set -eu
cd "$(dirname "$0")/../.."

# Debian's zsh has a separate directory for completions from packages.
zsh_folder() { [ "$1" = /usr ] && echo share/zsh/vendor-completions || echo share/zsh/site-functions; }
# The parent directory of systemd/, sysusers.d/ and sysctl.d/ for a prefix.
system_folder() {
    case $1 in
    /usr | /usr/local) echo "$1/lib" ;;
    *) echo /etc ;;
    esac
}
# The package and a local installation use different files, so that each is removed with its own programs.
needrestart_file() { [ "$1" = /usr ] && echo etc/needrestart/conf.d/swarmd.conf || echo etc/needrestart/conf.d/swarmd-local.conf; }

# Fails with a hint to use sudo if the directory is not writable.
may_write() {
    local folder=$1
    until [ -e "$folder" ]; do folder=$(dirname "$folder"); done
    [ -w "$folder" ] || { echo "install.sh: $(id -un) may not write to $folder: run this with sudo" >&2; exit 1; }
}

# install_folder FROM TO: in a clone it copies only tracked files, because trying an example can leave passwords there.
install_folder() {
    local file mode
    (cd "$1" && { git ls-files --error-unmatch . 2>/dev/null || find . -type f; }) | while read -r file; do
        if [ -x "$1/$file" ]; then mode=755; else mode=644; fi
        install -D -m $mode "$1/$file" "$2/$file"
    done
}

if [ "$1" = --remove ]; then
    may_write "${2%/}$3/bin"
    for unit in deploy/package/systemd/*.service; do rm -f "${2%/}$(system_folder "$3")/systemd/system/$(basename "$unit")"; done
    (cd "${2%/}$(system_folder "$3")" && rm -f sysusers.d/swarmd.conf sysctl.d/{00,60}-swarmd.conf)
    rm -f "${2%/}/$(needrestart_file "$3")"
    cd "${2%/}$3"
    rm -rf share/doc/swarmd/{examples,manual}
    rm -f lib/swarm/{sshd-setup,dns-lexicon}
    # Only the archive has these.
    rm -f share/doc/swarmd/{copyright,notices.gz} lib/swarm/libisal.so.2
    rmdir share/doc/swarmd lib/swarm 2>/dev/null || true
    rm -f bin/{swarmd,swarmctl,container-init} share/man/man1/swarmctl{,-*}.1.gz share/man/man8/swarmd.8.gz \
        share/bash-completion/completions/{swarmd,swarmctl} share/fish/vendor_completions.d/{swarmd,swarmctl}.fish \
        "$(zsh_folder "$3")"/_{swarmd,swarmctl}
    exit
fi
programs=$1 root=${2%/} prefix=$3
to=$root$prefix
system=$root$(system_folder "$prefix")
may_write "$to/bin"
. deploy/package/target.sh
for program in swarmd swarmctl container-init; do
    [ -x "$programs/$program" ] || { echo "install.sh: $programs/$program is not there: make build" >&2; exit 1; }
    # Stripping is safe: Swift's metadata is in loaded sections, which strip keeps.
    install -D -m 755 "$programs/$program" "$to/bin/$program.new"
    "$strip" --strip-all "$to/bin/$program.new"
    # Replace atomically, because the program may be running.
    mv "$to/bin/$program.new" "$to/bin/$program"
done
for unit in deploy/package/systemd/*.service; do
    install -d "$system/systemd/system"
    sed "s|@BIN@|$prefix/bin|" "$unit" >"$system/systemd/system/$(basename "$unit")"
done
install -D -m 644 deploy/package/sysusers.conf "$system/sysusers.d/swarmd.conf"
install -D -m 755 deploy/package/sshd-setup "$to/lib/swarm/sshd-setup"
install -D -m 755 deploy/package/dns-lexicon "$to/lib/swarm/dns-lexicon"
# Later files win, so the prefix 00 lets any file of the administrator override this one.
install -D -m 644 deploy/package/sysctl.conf "$system/sysctl.d/00-swarmd.conf"
rm -f "$system/sysctl.d/60-swarmd.conf"
install -D -m 644 deploy/package/needrestart.conf "$root/$(needrestart_file "$prefix")"
doc=$to/share/doc/swarmd
rm -rf "$doc/manual"
install_folder docs "$doc/manual"
install_folder deploy/examples "$doc/examples"
# Links between manual and examples follow the new names. A link to the rest of the source becomes its path there.
# shellcheck disable=SC2016 # The backticks are Markdown.
find "$doc" -name '*.md' -exec sed -i -E -e 's|\.\./\.\./docs/|../manual/|g' -e 's|\.\./deploy/examples/|../examples/|g' \
    -e 's@\[([^]]*)\]\((\.\./)+((Sources|Tests|Protocols|deploy|README|CONTRIBUTING|CHANGELOG)[^)#]*)[^)]*\)@\1 (`\3` in the source)@g' {} +
# Keep existing settings.
[ -e "$root/etc/swarm/swarmd.conf" ] || install -D -m 644 deploy/package/swarmd.conf "$root/etc/swarm/swarmd.conf"

help=$(mktemp -d)
trap 'rm -rf "$help"' EXIT
for program in swarmctl swarmd; do
    "${emulator[@]}" "$programs/$program" --experimental-dump-help >"$help/$program.json"
    deploy/manual/help.py "$help/$program.json" "$(programs_version)" "$help"
done
for page in "$help"/*.[18]; do
    install -d "$to/share/man/man${page##*.}"
    gzip -9n <"$page" >"$to/share/man/man${page##*.}/$(basename "$page").gz"
done
for program in swarmctl swarmd; do
    install -D -m 644 "$help/$program.bash" "$to/share/bash-completion/completions/$program"
    install -D -m 644 "$help/$program.fish" "$to/share/fish/vendor_completions.d/$program.fish"
    install -D -m 644 "$help/$program.zsh" "$to/$(zsh_folder "$prefix")/_$program"
done
