#!/bin/bash
# clone.sh [PROGRAMS]: follows a new user's steps. Clones the project by its URL, builds it, installs it below another
# PREFIX, then starts a cluster and a stack from a separate directory. With PROGRAMS it takes these instead of building:
# CI builds a clone for each change. Needs root; the daemon and the installed files vanish with its namespaces.
set -eu
if [ "${1:-}" != inside ]; then
    cd "$(dirname "$0")/../../.."
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    git clone --quiet "file://$PWD" "$work/source"
    if [ $# = 0 ]; then
        make --no-print-directory -C "$work/source" build >"$work/build.log" 2>&1 || { tail -n 20 "$work/build.log"; exit 1; }
    else
        mkdir -p "$work/source/.build/release"
        cp "$1"/{swarmd,swarmctl,container-init} "$work/source/.build/release/"
    fi
    "$work/source/Tests/harness/inside.sh" "$work/source/Tests/harness/runners/clone.sh" inside "$work"
    echo "a stack runs with what make install has installed from a clone"
    exit
fi

work=$2
mkdir -p "$work"/{layers,stack}
mount -t tmpfs tmpfs "$work/layers"
for folder in /etc /var/lib; do
    mkdir -p "$work/layers$folder"/{upper,work}
    mount -t overlay -o "lowerdir=$folder,upperdir=$work/layers$folder/upper,workdir=$work/layers$folder/work" overlay $folder
done
mkdir -p /var/lib/swarm
mount -t tmpfs tmpfs /var/lib/swarm
mount -t tmpfs tmpfs /run
# Give the namespace an address, as a real machine has.
ip link add eth0 type veth peer name other
ip address add 192.0.2.1/24 dev eth0
ip link set eth0 up
ip link set other up
ip route add default via 192.0.2.254

# As after `make build && sudo make install`: root's PATH has no Swift.
PATH=/usr/sbin:/usr/bin:/sbin:/bin make --no-print-directory -C "$work/source" install PREFIX="$work/prefix" >"$work/install.log" 2>&1 || { tail -n 20 "$work/install.log"; exit 1; }
export PATH=$work/prefix/bin:$PATH
cd "$work/stack"
swarmd >"$work/swarmd.log" 2>&1 &
daemon=$!
trap 'status=$?; [ $status = 0 ] || tail -n 20 "$work/swarmd.log"; kill $daemon; wait $daemon || true; exit $status' EXIT
for _ in $(seq 100); do
    swarmctl version >/dev/null 2>&1 && break
    sleep 0.1
done
swarmctl init
"$work/source/deploy/examples/web/image.sh" .
swarmctl image import web.tar web:1
cat >compose.yml <<END
services:
  web:
    image: web:1
    command: httpd -f -p 80 -h /www
    ports: ["8080:80"]
END
swarmctl stack deploy -c compose.yml shop
[ "$(curl --silent --show-error --max-time 10 http://127.0.0.1:8080/)" = hello ]
swarmctl stack rm shop
