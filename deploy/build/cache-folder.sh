#!/bin/bash
# cache-folder.sh: creates and prints the folder that all checkouts of this user share, for objects and test results.
# BUILD_CACHE names another one, relative to the checkout. A user without a writable home gets the checkout's .build.
set -eu
cd "$(dirname "$0")/../.."
if [ -n "${BUILD_CACHE:-}" ]; then
    folder=$BUILD_CACHE
else
    # Root's does not depend on HOME, which sudo and CI runners set differently.
    folder=/var/cache/swarm-build
    [ "$(id -u)" = 0 ] || folder=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/swarm-build
    if ! mkdir -p "$folder" 2>/dev/null || [ ! -w "$folder" ]; then folder=.build; fi
fi
mkdir -p "$folder"
realpath "$folder"
