#!/bin/sh
# Two nodes and a container on each, in network namespaces of the caller's own one:
#
#   ca ── br0+tap (na) ── underlay bridge (here) ── (nb) br0+tap ── cb
#
# Run it inside `unshare --mount --net --pid --fork --kill-child`: it changes nothing outside, and leaves nothing.
# usage: pair.sh PROGRAM MODE   MODE: check | carry | flows | bench | relayed | sides | wireguard
# environment: SECONDS_EACH, UNDERLAY_MTU, INNER_MTU (what fits), CIPHER, THREADS_A and THREADS_B (1), WIREGUARD_GO
set -eu
program=$1
mode=$2
each=${SECONDS_EACH:-3}
underlay=${UNDERLAY_MTU:-1500}
cipher=${CIPHER:-auto}
overhead=82
[ "$mode" != relayed ] || overhead=102
mtu=${INNER_MTU:-$((underlay - overhead))}
threads_a=${THREADS_A:-1}
threads_b=${THREADS_B:-1}
mount -t tmpfs none /run
mkdir -p /run/netns /run/pair
cd /run/pair

in_ns() {
    ns=$1; shift
    if [ "$ns" = self ]; then "$@"; else nsenter --net=/run/netns/"$ns" -- "$@"; fi
}

# start NAME SPACE ROLE…: in the background, until it says that it is ready. The job is the program itself.
start() {
    name=$1; space=$2; shift 2
    rm -f "$name.out"
    if [ "$space" = self ]; then
        "$program" "$@" >"$name.out" 2>&1 &
    else
        nsenter --net=/run/netns/"$space" -- "$program" "$@" >"$name.out" 2>&1 &
    fi
    eval "${name}_job=$!"
    ready "$name"
}
finish() { # NAME [LABEL]
    eval "wait \$${1}_job" || true
    sed "s/^/${2:-$1}: /" "$1.out" | grep -v ': ready$'
}
ready() {
    tries=0
    until grep -q ready "$1.out" 2>/dev/null; do
        tries=$((tries + 1))
        [ $tries -lt 500 ] || { echo "$1 did not start"; cat "$1.out"; exit 1; }
        sleep 0.02
    done
}

ip link set lo up
ip link add sw type bridge
ip link set sw mtu "$underlay" up
for n in a b; do
    ip netns add n$n
    ip netns add c$n
    in_ns n$n ip link set lo up
    in_ns c$n ip link set lo up
    ip link add u$n mtu "$underlay" type veth peer name eth0 netns n$n
    ip link set u$n mtu "$underlay" master sw up
    in_ns n$n ip link set eth0 mtu "$underlay" up
    in_ns n$n ip link add br0 type bridge
    eval "threads=\$threads_$n"
    in_ns n$n ip tuntap add tap0 mode tap vnet_hdr $([ "$threads" = 1 ] || echo multi_queue)
    in_ns n$n ip link set tap0 mtu $mtu master br0 up
    in_ns n$n ip link add v0 mtu $mtu type veth peer name eth0 netns c$n
    in_ns n$n ip link set v0 mtu $mtu master br0 up
    in_ns n$n ip link set br0 mtu $mtu up
done
in_ns na ip addr add 192.0.2.1/24 dev eth0
in_ns nb ip addr add 192.0.2.2/24 dev eth0
in_ns ca ip link set eth0 address 02:42:0a:4d:00:02 mtu $mtu up
in_ns cb ip link set eth0 address 02:42:0a:4d:00:03 mtu $mtu up
in_ns ca ip addr add 10.77.0.2/24 dev eth0
in_ns cb ip addr add 10.77.0.3/24 dev eth0

nodes_up() { # [RELAY]
    rm -f stop
    start na na node a 192.0.2.1 192.0.2.2 tap0 $mtu "$cipher" "$threads_a" stop "$@"
    start nb nb node b 192.0.2.2 192.0.2.1 tap0 $mtu "$cipher" "$threads_b" stop "$@"
}
nodes_down() {
    touch stop
    finish na
    finish nb
}
stream() { # LABEL FROM TO ADDRESS
    label=$1; from=$2; to=$3; address=$4
    start sink "$to" sink 5201
    in_ns "$from" "$program" source "$address" 5201 "$each" >source.out || { cat source.out; exit 1; }
    finish sink "$label"
}
datagrams() { # LABEL FROM TO ADDRESS [COUNT]
    label=$1; from=$2; to=$3; address=$4; shift 4
    start sink "$to" udpsink 5203
    in_ns "$from" "$program" udpsource "$address" 5203 "$each" "$@" >source.out || { cat source.out; exit 1; }
    finish sink "$label"
}

# Prints the CPU time of a node's program, in microseconds.
used() { cat /proc/"$1"/task/*/schedstat | awk '{ sum += $1 } END { printf "%d\n", sum / 1000 }'; }
measured() { # stream|datagrams LABEL: from ca to cb, and what both nodes' programs used for it
    kind=$1; measured=$2
    before_a=$(used "$na_job"); before_b=$(used "$nb_job")
    $kind "$measured" ca cb 10.77.0.3
    echo "${measured}_processor: $(($(used "$na_job") - before_a)) $(($(used "$nb_job") - before_b))"
}

# wireguard_up NODE SECRET OWN-HOST PEER-HOST PEER-KEY PEER-ADDRESS: routed, since WireGuard carries no Ethernet.
wireguard_up() {
    n=$1; secret=$2; own=$3; other=$4; key=$5; address=$6
    nsenter --net=/run/netns/n"$n" -- "$WIREGUARD_GO" -f "wg$n" >"wg$n.out" 2>&1 &
    eval "n${n}_job=$!"
    tries=0
    until [ -S "/var/run/wireguard/wg$n.sock" ]; do
        tries=$((tries + 1))
        [ $tries -lt 500 ] || { echo "$WIREGUARD_GO did not start"; cat "wg$n.out"; exit 1; }
        sleep 0.02
    done
    printf '%s\n' set=1 "private_key=$secret" listen_port=51820 "public_key=$key" "endpoint=$address:51820" \
        "allowed_ip=$other/32" '' | python3 -c '
import socket, sys
control = socket.socket(socket.AF_UNIX)
control.connect(sys.argv[1])
control.sendall(sys.stdin.buffer.read())
answer = control.recv(4096).decode().strip()
sys.exit(0 if answer == "errno=0" else "wireguard-go: " + answer)' "/var/run/wireguard/wg$n.sock"
    in_ns "n$n" ip link set "wg$n" mtu $mtu up
    in_ns "n$n" ip addr add 10.77.0.1/24 dev br0
    in_ns "n$n" ip route add "$other/32" dev "wg$n"
    in_ns "n$n" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
    in_ns "c$n" ip route add "$other/32" via 10.77.0.1
}

case $mode in
check)
    marker=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
    rm -f ended
    start underlay_capture self capture "$marker" ended
    start inside_capture ca capture "$marker" ended
    nodes_up
    in_ns ca "$program" ping 10.77.0.3 20
    start markersink cb sink 5202
    in_ns ca "$program" marker 10.77.0.3 5202 "$marker"
    finish markersink
    stream tcp ca cb 10.77.0.3
    datagrams udp ca cb 10.77.0.3 6400
    in_ns cb "$program" ping 10.77.0.2 20
    touch ended
    finish underlay_capture
    finish inside_capture
    nodes_down
    ;;
carry)
    nodes_up
    in_ns ca "$program" ping 10.77.0.3 3
    datagrams udp ca cb 10.77.0.3 200
    stream tcp ca cb 10.77.0.3
    nodes_down
    ;;
flows)
    nodes_up
    in_ns ca "$program" ping 10.77.0.3 3
    in_ns ca "$program" flows 10.77.0.3 9 64
    stream tcp ca cb 10.77.0.3
    nodes_down
    ;;
sides)
    # An unused address on a link that drops everything, and a TAP device with no receiver.
    in_ns na ip link add drop type veth peer name nowhere
    in_ns na ip addr add 198.51.100.1/24 dev drop
    in_ns na ip link set drop up
    in_ns na ip link set nowhere up
    in_ns na ip neigh add 198.51.100.2 lladdr 02:00:00:00:00:01 dev drop
    in_ns na ip tuntap add tap1 mode tap vnet_hdr multi_queue
    in_ns na ip link set tap1 mtu $mtu up
    for side in seal open; do
        for threads in 1 2; do
            in_ns na "$program" side $side $threads "$each" 198.51.100.1 198.51.100.2 tap1
        done
    done
    ;;
bench)
    stream underlay na nb 192.0.2.2
    nodes_up
    in_ns ca "$program" ping 10.77.0.3 200
    measured stream tcp
    measured datagrams udp
    nodes_down
    ;;
relayed)
    ip addr add 192.0.2.3/24 dev sw
    in_ns na ip route add blackhole 192.0.2.2
    in_ns nb ip route add blackhole 192.0.2.1
    start relay self relay 192.0.2.1 192.0.2.2 stop
    nodes_up 192.0.2.3
    # These pings are lost until the nodes have turned to the relay.
    in_ns ca "$program" ping 10.77.0.3 5 >/dev/null || true
    in_ns ca "$program" ping 10.77.0.3 200
    measured stream tcp
    measured datagrams udp
    nodes_down
    finish relay
    ;;
wireguard)
    # Keys of 32 bytes 1 and 2, and their public halves.
    one=$(printf '01%.0s' $(seq 32)); two=$(printf '02%.0s' $(seq 32))
    wireguard_up a "$one" 10.77.0.2 10.77.0.3 ce8d3ad1ccb633ec7b70c17814a5c76ecd029685050d344745ba05870e587d59 192.0.2.2
    wireguard_up b "$two" 10.77.0.3 10.77.0.2 a4e09292b651c278b9772c569f5fa9bb13d906b46ab68c9df9dc2b4409f8a209 192.0.2.1
    in_ns ca "$program" ping 10.77.0.3 200
    measured stream tcp
    measured datagrams udp
    ;;
esac
