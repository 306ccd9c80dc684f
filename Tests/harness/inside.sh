#!/bin/bash
# Runs a command, as root, in a mount, network and pid namespace of its own: what it leaves there ends with it.
exec unshare --mount --net --pid --fork --kill-child --mount-proc sh -c '
    mount --make-rprivate / && ip link set lo up && exec "$@"' sh "$@"
