#!/bin/bash
# docker-py.sh PROGRAMS [PYTEST OPTIONS]: runs docker-py's integration suite against a swarmd, in namespaces without a route out.
# A test may fail only if Tests/peers/docker-py/exceptions lists it, and then it must. Needs root, pip and busybox-static.
set -eu
root=$(realpath "$(dirname "$0")/../../..")
# Later releases on PyPI come without their tests. This one needs a `requests` before 2.32.
release=7.0.0
checksum=323736fb92cd9418fc5e7133bc953e11a9da04f4483f828b527db553f1e7e5a3
packages=(pytest==7.4.2 pytest-timeout==2.1.0 requests==2.31.0 urllib3==2.0.7 websocket-client==1.7.0 paramiko==3.5.1)
# Later versions of the API lack fields that these tests read, also with Docker.
api=1.43
test_timeout_seconds=90
suite=$root/.build/docker-py-$release

fetch() {
    local new=$suite.new
    rm -rf "$new"
    python3 -m pip download --quiet --no-binary docker --no-deps --dest "$new" "docker==$release"
    echo "$checksum  $new/docker-$release.tar.gz" | sha256sum --check --quiet
    tar -xf "$new/docker-$release.tar.gz" -C "$new" --strip-components 1
    python3 -m pip install --quiet --root-user-action ignore --no-warn-conflicts --target "$new/packages" "${packages[@]}"
    mv "$new" "$suite"
}

# Namespaces end with their processes, cgroups do not.
clean_up() {
    local folder
    for folder in /sys/fs/cgroup/"$cgroup" /sys/fs/cgroup/*/"$cgroup"; do
        [ ! -d "$folder" ] || find "$folder" -depth -type d -delete
    done
    rm -rf "$work"
}

# Busybox, with the user and the folder that the tests expect of Alpine.
make_image() {
    "$root/deploy/examples/web/image.sh" "$work"
    mkdir -p "$work/alpine/var/opt"
    tar -xf "$work/web.tar" -C "$work/alpine"
    echo 'postgres:x:70:70::/:/bin/sh' >>"$work/alpine/etc/passwd"
    tar -cf "$work/alpine.tar" -C "$work/alpine" .
}

run_inside() {
    mount -t tmpfs tmpfs /run
    # `swarm init` needs an address. Both ends of this link are here.
    ip link add eth0 up type veth peer name peer0
    ip link set peer0 up
    ip address add 198.51.100.1/24 dev eth0
    make_image
    "$programs/swarmd" --state "$work/state" --cgroup-parent "/$cgroup" >"$suite/swarmd.log" 2>&1 &
    for _ in $(seq 300); do
        ! "$programs/swarmctl" -H unix:///run/swarm/swarm.sock version >/dev/null 2>&1 || break
        sleep 0.1
    done
    # Without this file, docker-py stores contexts in the working directory, where the next run would find them.
    mkdir "$work/.docker"
    echo '{}' >"$work/.docker/config.json"
    cd "$suite"
    env -i PATH="$PATH" HOME="$work" TMPDIR="$work" DOCKER_HOST=unix:///run/swarm/swarm.sock DOCKER_TEST_API_VERSION=$api \
        BUSYBOX_ARCHIVE="$work/alpine.tar" PYTHONPATH="$suite/packages:$root/Tests/peers/docker-py" PYTHONDONTWRITEBYTECODE=1 \
        "$(python3 -c 'import sys; print(sys.executable)')" -m pytest -p offline -rfEs --timeout $test_timeout_seconds \
        --ignore tests/integration/credentials tests/integration "$@"
}

programs=$(realpath "${1:?usage: docker-py.sh PROGRAMS [PYTEST OPTIONS]}")
shift
work=${DOCKER_PY_WORK:-}
if [ -z "$work" ]; then
    [ -d "$suite" ] || fetch
    work=$(mktemp -d -t docker-py-XXXXXX)
fi
cgroup=$(basename "$work")
if [ -n "${DOCKER_PY_WORK:-}" ]; then
    run_inside "$@"
else
    trap clean_up EXIT
    DOCKER_PY_WORK=$work "$root/Tests/harness/inside.sh" "$root/Tests/peers/docker-py/docker-py.sh" "$programs" "$@"
fi
