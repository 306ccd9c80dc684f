#!/bin/bash
# demo.sh PROGRAMS: starts a cluster on this machine and runs typical commands on it. `make demo` calls it.
set -eu
programs=$(cd "$1" && pwd)
dir=${LAB_DIR:-/run/swarm-demo}
export PATH=$programs:$PATH
example=$(cd "$(dirname "$0")/../examples/web" && pwd)

say() { printf '\n\033[1m$ %s\033[0m\n' "$*"; }
run() { say "$*"; "$@"; }
# Prints a command and runs it on a node.
on() {
    local node=$1
    shift
    say "$* # on $node"
    swarmctl lab exec --dir "$dir" "$node" -- "$@"
}

clean() { swarmctl lab down --dir "$dir" >/dev/null 2>&1 || true; }
trap 'echo "interrupted: removing the cluster"; clean; exit 130' INT TERM
trap 'status=$?; [ $status = 0 ] || [ $status = 130 ] || { echo "the demo failed"; clean; }; rm -rf "${work:-}"; exit $status' EXIT

swarmctl lab ls --dir "$dir" >/dev/null 2>&1 && clean
started=$(date +%s)
run swarmctl lab up --managers 3 --no-cluster --dir "$dir"
on n1 swarmctl init
token=$(swarmctl lab exec --dir "$dir" n1 -- swarmctl token manager --quiet)
on n2 swarmctl join "$token"
on n3 swarmctl join "$token"
on n1 swarmctl node ls

# Build a small image locally, because the machine may be offline. The cluster itself is its registry.
work=$(mktemp -d)
"$example/image.sh" "$work"
on n1 swarmctl image import "$work/web.tar" web:1
on n1 swarmctl image tag web:1 web:2
for version in 1 2; do on n1 swarmctl image push "web:$version"; done

# The stack gets the name of its folder.
mkdir "$work/shop"
cp "$example"/{compose.yml,greeting.txt} "$work/shop"
cd "$work/shop"
on n1 swarmctl stack deploy -c compose.yml
on n2 swarmctl service scale web=5
# Check that `top` lists every task, on whichever node it runs.
listed=$(swarmctl lab exec --dir "$dir" n2 -- swarmctl top shop_web | grep -c '^shop_web\.[1-5] on n' || true)
[ "$listed" = 5 ] || { echo "swarmctl top shop_web lists $listed of 5 tasks"; exit 1; }

say "requests from outside to the published port of every node, while version 2 is rolled out"
swarmctl lab exec --dir "$dir" outside -- python3 "$example/requests.py" \
    10.213.47.11,10.213.47.12,10.213.47.13 8080 14 >"$work/outside" 2>&1 &
load=$!
on n2 env VERSION=2 swarmctl stack deploy -c compose.yml
wait $load
cat "$work/outside"
answered=$(swarmctl lab exec --dir "$dir" n1 -- swarmctl service logs --raw shop_client | grep -c answered || true)
lost=$(swarmctl lab exec --dir "$dir" n1 -- swarmctl service logs --raw shop_client | grep -c LOST || true)
echo "requests by service name from a container: $answered, lost: $lost"

say "the leader is killed; its containers go on, another manager takes over"
run swarmctl lab kill --dir "$dir" n1
run swarmctl lab start --dir "$dir" n1
on n2 swarmctl service scale web=6

on n3 swarmctl stack services shop
on n3 swarmctl service ps web
on n2 swarmctl node ls
total=$(sed -n 's/.*lost: //p' "$work/outside")
echo
echo "requests lost: $((total + lost))"
echo "up after $(($(date +%s) - started)) s. Go on with: $programs/swarmctl lab exec --dir $dir n1 -- swarmctl node ls"
echo "Remove it with: make demo-down"
[ "$((total + lost))" = 0 ]
