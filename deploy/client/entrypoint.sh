#!/bin/sh
# Runs swarmctl with a copy of the SSH keys and settings that are mounted at /ssh. ssh would refuse the originals if they
# have another owner, the open modes of a Windows folder, or its line ends.
set -eu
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
                tr -d '\r' <"$file"
            } >"$copy"
        done
    )
fi
exec swarmctl "$@"
