#!/bin/sh
# Runs swarmctl with a copy of the SSH keys and settings that are mounted at /ssh. ssh would refuse the originals if they
# have another owner, the open modes of a Windows folder, or its line ends. LAPTOP_HOME is the folder that has the original .ssh.
set -eu

# Rewrites paths below the laptop's .ssh to those of the copies. macOS and Windows ignore case, and Windows takes both slashes.
slash='[/\\]+'
laptop=$(printf %s "${LAPTOP_HOME:-$HOME}" | sed -E "s#$slash#/#g; s#/\$##"'; s/[][*.^$+?(){}|#]/\\&/g; s#/#[/\\\\]+#g')
rewrite="s#([[:blank:]=\"'])($laptop|~|%d)$slash\\.ssh$slash#\\1$HOME/.ssh/#gI"
# Except on Windows, a backslash in the rest of the path is an escape.
case ${LAPTOP_HOME:-} in *\\*) rewrite=$rewrite'; :next; s#(/\.ssh/[^\\"]*)\\+#\1/#; t next' ;; esac

if [ -d /ssh ]; then
    (
        umask 077
        cd /ssh
        find -L . -type l | sed 's|^\./\(.*\)|WARNING: ~/.ssh/\1 is a link that the container cannot follow: replace it with a copy|' >&2
        find -L . -type f | while IFS= read -r file; do
            copy=$HOME/.ssh/$file
            # A file that is there already may be the user's own, from another mount.
            [ ! -e "$copy" ] || continue
            mkdir -p "${copy%/*}"
            {
                # The laptop's ssh may know more options, such as UseKeychain of macOS.
                [ "$file" != ./config ] || echo 'IgnoreUnknown *'
                tr -d '\r' <"$file" | sed -E "$rewrite"
            } >"$copy"
        done
    )
fi
exec swarmctl "$@"
