#!/bin/bash
# member server | ready | hand-over | form | cli ARGUMENT...
set -euo pipefail
REDISCLI_AUTH=$(cat /run/secrets/redis_cluster_password)
export REDISCLI_AUTH

info() { redis-cli -t 2 "$@" | tr -d '\r'; }
address() { getent ahostsv4 "$1" | sed -n '1s/ .*//p'; }
is_master() { grep -qx role:master <<<"$(info info replication)"; }
has_slots() { [ -n "$(info "$@" cluster nodes | awk '/myself/ {print $9}')" ]; }

server() {
    exec redis-server - <<CONF
requirepass "$REDISCLI_AUTH"
masterauth "$REDISCLI_AUTH"
appendonly yes
maxmemory $MAXMEMORY
repl-diskless-sync-delay 0
cluster-enabled yes
cluster-node-timeout 5000
CONF
}

ready() {
    grep -qx cluster_state:ok <<<"$(info cluster info)"
    has_slots || grep -qx master_link_status:up <<<"$(info info replication)"
}

# Swaps roles with a replica before a master stops. Redis loses no write in such a failover.
hand_over() {
    is_master || return 0
    local replica
    replica=$(info info replication | sed -nE 's/^slave[0-9]+:ip=([^,]+),.*state=online.*/\1/p' | sed -n 1p)
    [ -n "$replica" ] || return 0
    for _ in {1..3}; do
        redis-cli -t 2 -h "$replica" cluster failover
        # Redis gives a failover up after 5 s.
        for _ in {1..30}; do
            # The server stays for a moment, to redirect its clients.
            is_master || exec sleep 2
            sleep 0.2
        done
    done
    return 1
}

# Tells the servers of an existing cluster each other's addresses, which are new if the stack was removed.
reunite() {
    local host master
    local -A addresses
    for host in redis{1..6}; do addresses[$(info -h "$host" cluster myid)]=$(address "$host"); done
    for host in redis{2..6}; do redis-cli -e -h redis1 cluster meet "$(address "$host")" 6379; done
    # A server learns its own address when another one meets it.
    redis-cli -e -h redis2 cluster meet "$(address redis1)" 6379
    # A replica that hears of its master's address from a third server keeps calling the old one.
    for host in redis{1..6}; do
        master=$(info -h "$host" cluster nodes | awk '/myself/ {print $4}')
        [ "$master" != - ] || continue
        until grep -q "^$master ${addresses[$master]}:" <<<"$(info -h "$host" cluster nodes)"; do sleep 1; done
        if ! grep -qx "master_host:${addresses[$master]}" <<<"$(info -h "$host" info replication)"; then
            redis-cli -e -h "$host" cluster replicate "$master"
        fi
    done
}

# Makes each server that has lost its data the replica of a master that has none.
adopt_empty() {
    local host master
    local -A roles
    for host in redis{1..6}; do roles[$host]=$(info -h "$host" cluster nodes | awk '/myself/ {print $4}'); done
    for host in redis{1..6}; do
        if [ "${roles[$host]}" != - ] || has_slots -h "$host"; then continue; fi
        until grep -qx cluster_state:ok <<<"$(info -h "$host" cluster info)"; do sleep 1; done
        for master in $(info -h "$host" cluster nodes | awk 'NF > 8 {print $1}'); do
            [[ ${roles[*]} != *$master* ]] || continue
            redis-cli -e -h "$host" cluster replicate "$master"
            roles[$host]=$master
            break
        done
    done
}

# Removes the former ids of such servers.
forget_lost() {
    local host id
    for host in redis{1..6}; do
        for id in $(info -h "$host" cluster nodes | awk '$3 ~ /noaddr/ && NF == 8 {print $1}'); do
            info -h "$host" cluster forget "$id"
        done
    done
}

# Joins six new servers into three masters with a replica each.
form() {
    local host new=0
    for host in redis{1..6}; do
        until [ "$(info -h "$host" ping)" = PONG ]; do sleep 1; done
        if grep -qx cluster_known_nodes:1 <<<"$(info -h "$host" cluster info)"; then new=$((new + 1)); fi
    done
    if [ $new = 6 ]; then
        exec redis-cli --cluster create redis{1..6}:6379 --cluster-replicas 1 --cluster-yes
    fi
    reunite
    adopt_empty
    forget_lost
}

case $1 in
server) server ;;
ready) ready ;;
hand-over) hand_over ;;
form) form ;;
cli) exec redis-cli "${@:2}" ;;
*) echo "member: there is no command $1" >&2 && exit 2 ;;
esac
