#!/bin/sh
# Starts etcd. A member that has lost its data first joins as a new one, because etcd refuses it under its old id.
set -eu
control() { etcdctl --endpoints=etcd1:2379,etcd2:2379,etcd3:2379 "$@"; }

# A start that has failed to join leaves the folder `member` without a log.
if [ ! -d "$ETCD_DATA_DIR/member/wal" ] && members=$(control member list 2>/dev/null); then
    rm -rf "$ETCD_DATA_DIR/member"
    own=$(echo "$members" | grep -F "$ETCD_INITIAL_ADVERTISE_PEER_URLS") || own=""
    case $own in
    "" | *"$ETCD_ADVERTISE_CLIENT_URLS"*)
        [ -z "$own" ] || control member remove "${own%%,*}"
        control member add "$ETCD_NAME" --peer-urls="$ETCD_INITIAL_ADVERTISE_PEER_URLS"
        export ETCD_INITIAL_CLUSTER_STATE=existing
        ;;
    # An earlier start has added the member, and was interrupted.
    *unstarted*) export ETCD_INITIAL_CLUSTER_STATE=existing ;;
    esac
fi
exec etcd
