#!/bin/sh
# Runs swarmctl with a copy of the SSH keys and settings that are mounted at /ssh. ssh would refuse the originals if they
# have another owner, the open modes of a Windows folder, or its line ends.
set -eu
if [ -d /ssh ]; then
    (
        umask 077
        cd /ssh
        find -L . -type f | while IFS= read -r file; do
            copy=$HOME/.ssh/$file
            # A file that is there already may be the user's own, from another mount.
            [ ! -e "$copy" ] || continue
            mkdir -p "${copy%/*}"
            {
                # Only the ssh of macOS knows this option.
                [ "$file" != ./config ] || echo 'IgnoreUnknown UseKeychain'
                tr -d '\r' <"$file"
            } >"$copy"
        done
    )
fi
exec swarmctl "$@"
