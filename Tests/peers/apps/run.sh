#!/bin/bash
# run.sh PROGRAMS [EXAMPLE...]: takes the stacks of deploy/examples, or those in the named folders, through the steps
# of example.py, and prints their downtime. Packages and images are kept in .build/apps. Needs root and `make apps-deps`.
set -eu
programs=$(realpath "$1")
shift
cd "$(dirname "$0")/../../.."
declare -A classes=(
    [patroni]=Patroni [rabbitmq]=RabbitMQ [redis-cluster]=RedisCluster [redis-sentinel]=RedisSentinel [wordpress]=WordPress
)
[ $# -gt 0 ] || set -- "${!classes[@]}"
[ "$(id -u)" = 0 ] || { echo "run.sh: only root can start a lab" >&2; exit 1; }

names=() figures=()
for example in "$@"; do
    names+=("${classes[$example]:?is not an example; there are ${!classes[*]}}")
    figures+=(".build/apps/$example.downtime")
    Tests/peers/apps/packages.sh .build/apps "deploy/examples/$example/Dockerfile"
done
rm -f "${figures[@]}"
Tests/scenarios/run.py "$programs" --folder Tests/peers/apps --logs .build/apps/logs --lanes 1 "${names[@]}"
cat "${figures[@]}"
