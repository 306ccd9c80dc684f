"""Network profiles: the shapes of networks that people rent, built inside a lab's own namespaces."""

import shutil
import unittest
from abc import ABC, abstractmethod

from .commands import eventually
from .testbed import MANAGER, Testbed


class NetworkProfile(ABC):
    """A lab begins as one flat network, with `outside` as its gateway. A profile changes that before `init`."""

    @abstractmethod
    def wire(self, bed: Testbed) -> None:
        """Adds links, routes and rules. They end with the lab's namespaces."""

    def options(self, bed: Testbed, node: str) -> list[str]:
        """What a user in this network adds to `init` or `join`."""
        return []

    def entrances(self, bed: Testbed) -> list[str]:
        """The nodes that visitors reach, at `bed.address(node)`."""
        return bed.lab.nodes

    def apply(self, bed: Testbed) -> None:
        """Replaces the lab's cluster with one that is formed in this network."""
        lab = bed.lab
        for node in reversed(lab.nodes):
            lab.on(node, "leave", "--force")
        self.wire(bed)
        lab.on(MANAGER, "init", *self.options(bed, MANAGER))
        for index, node in enumerate(lab.nodes[1:], 1):
            token = lab.on(MANAGER, "token", "manager" if index < lab.managers else "worker", "-q").strip()
            lab.on(node, "join", *self.options(bed, node), token)
        bed.wait_for_nodes()


class PrivateBesidePublic(NetworkProfile):
    """Each node has a public eth0, and an eth1 with a /32 address and a route to the private network."""

    subnet, gateway = "10.0.0.0/16", "10.0.0.1"
    # Other machines of the private network. `outside` plays them and the router.
    hosts = ("10.0.1.50", "10.0.16.50", "10.0.200.50")

    def address(self, node: str) -> str:
        return f"10.0.0.{1 + int(node[1:])}"

    def options(self, bed: Testbed, node: str) -> list[str]:
        return ["--advertise-addr", self.address(node)] if node == MANAGER else []

    def wire(self, bed: Testbed) -> None:
        router = [f"ip address add {address}/32 dev lo" for address in (self.gateway, *self.hosts)]
        for node in bed.lab.nodes:
            script(
                bed,
                node,
                f"ip link add eth1 type veth peer name to-{node} netns outside",
                f"ip address add {self.address(node)}/32 dev eth1",
                "ip link set eth1 up",
                f"ip route add {self.gateway} dev eth1",
                f"ip route add {self.subnet} via {self.gateway} dev eth1",
            )
            router += [
                f"ip link set to-{node} up",
                f"ip route add {self.address(node)} dev to-{node}",
                f"echo 1 >/proc/sys/net/ipv4/conf/to-{node}/forwarding",
            ]
        script(bed, "outside", *router)
        rule = f"type filter hook prerouting priority 0; iifname eth0 ip daddr {self.subnet} drop;"
        bed.on("outside", "nft", f"table ip private {{ chain public {{ {rule} }}; }}")


class OneToOneNAT(NetworkProfile):
    """Each node is in a cloud of its own: it has a private address, to which a router translates the public one."""

    def address(self, node: str) -> str:
        return f"172.31.{node[1:]}.2"

    def options(self, bed: Testbed, node: str) -> list[str]:
        return ["--advertise-addr", bed.address(node)] if node in bed.lab.nodes[: bed.lab.managers] else []

    def wire(self, bed: Testbed) -> None:
        for node in bed.lab.nodes:
            add_router(bed, node, self.address(node))
            inward = chain("nat", "prerouting", f"ip daddr {bed.address(node)} dnat to {self.address(node)}")
            on_router(bed, node, inward, chain("nat", "postrouting", f"oifname wan snat to {bed.address(node)}"))


class TwoHomes(NetworkProfile):
    """The last two nodes are behind routers that forward no port, and give each connection a random one."""

    # Both homes have the same model of router, so their nodes have the same address.
    private_address = "192.168.1.2"

    def homes(self, bed: Testbed) -> list[str]:
        return bed.lab.nodes[bed.lab.managers :][-2:]

    def entrances(self, bed: Testbed) -> list[str]:
        return [node for node in bed.lab.nodes if node not in self.homes(bed)]

    def wire(self, bed: Testbed) -> None:
        for node in self.homes(bed):
            add_router(bed, node, self.private_address)
            outward = chain("nat", "postrouting", "oifname wan masquerade fully-random")
            on_router(bed, node, outward, chain("filter", "input", "iifname wan drop"))

    def forget(self, bed: Testbed, node: str) -> None:
        """The node's router loses its mappings, as in a restart."""
        on_router(bed, node, "conntrack --flush")

    def renumber(self, bed: Testbed, node: str) -> str:
        """The node's router gets a new public address, which this returns. Packets to the former one vanish."""
        former = on_router(bed, node, "ip -4 -brief address show wan").split()[-1].removesuffix("/24")
        address = f"{bed.lab.prefix}.{int(former.split('.')[-1]) + 20}"
        on_router(bed, node, "ip -4 address flush wan", *uplink(bed, "wan", address))
        self.forget(bed, node)
        return address


class Ufw(NetworkProfile):
    """Debian's ufw runs on each node, with its defaults and these ports. `ufw` on a node changes only that node."""

    def __init__(self, ports: tuple[str, ...] = ("2377/tcp", "4789/udp", "80,443/tcp")):
        self.ports = ports

    def wire(self, bed: Testbed) -> None:
        for node in bed.lab.nodes:
            script(
                bed,
                node,
                # Each node has its own mounts, so the machine's settings are neither used nor changed.
                "mount -t tmpfs -o mode=755 tmpfs /etc/ufw",
                "cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw",
                "mkdir /etc/ufw/applications.d",
                "touch /etc/ufw/sysctl.conf",
                *(f"ufw allow {port}" for port in self.ports),
                "ufw --force enable",
            )


class Firewalld(NetworkProfile):
    """Debian's firewalld runs on each node, with its defaults and these ports. `firewall-cmd` there changes only it."""

    folders = ("/etc/firewalld", "/run/dbus", "/run/firewalld")

    def __init__(self, ports: tuple[str, ...] = ("2377/tcp", "4789/udp", "80/tcp", "443/tcp")):
        self.ports = ports

    def wire(self, bed: Testbed) -> None:
        if not shutil.which("firewalld"):
            raise unittest.SkipTest("there is no firewalld: make client-deps")
        for node in bed.lab.nodes:
            script(
                bed,
                node,
                # Each node has its own mounts, so it gets its own settings and its own message bus.
                "settings=$(cat /etc/firewalld/firewalld.conf)",
                *(f"mount --mkdir -t tmpfs -o mode=755 tmpfs {folder}" for folder in self.folders),
                'echo "$settings" >/etc/firewalld/firewalld.conf',
                "dbus-daemon --system --nopidfile --nosyslog </dev/null >/dev/null 2>&1",
                "firewalld --nofork --nopid --log-target=console </dev/null >/run/firewalld/log 2>&1 &",
            )
        for node in bed.lab.nodes:
            eventually(lambda node=node: bed.on(node, "firewall-cmd", "--state"))
            ports = " ".join(f"--add-port={port}" for port in self.ports)
            script(bed, node, f"firewall-cmd --permanent {ports}", "firewall-cmd --reload")


class NarrowPath(NetworkProfile):
    """The nodes' links have 1,500 bytes. The path between them has 1,280, and drops ICMP and fragments."""

    mtu = 1280

    def wire(self, bed: Testbed) -> None:
        addresses = {node: bed.address(node) for node in bed.lab.nodes}
        script(
            bed,
            "outside",
            "echo 1 >/proc/sys/net/ipv4/conf/eth0/forwarding",
            *(f"ip route add {address} dev eth0 mtu lock {self.mtu}" for address in addresses.values()),
            chain("filter", "postrouting", "ip protocol icmp drop"),
        )
        for node in addresses:
            routes = [f"ip route add {addresses[other]} via {bed.lab.prefix}.2" for other in addresses if other != node]
            script(bed, node, *routes, drop_on_arrival("ip frag-off & 0x3fff != 0"))


class SlowLossyPath(NetworkProfile):
    """A packet takes 40 ms from one node to another, and 1 % of those that arrive at a node are lost."""

    delay_milliseconds, loss_percent = 40, 1

    def wire(self, bed: Testbed) -> None:
        for node in bed.lab.nodes:
            detach(bed, node)
            on_router(
                bed,
                node,
                "ip link add switch up type bridge",
                "ip tuntap add line mode tap",
                *(f"ip link set {link} master switch up" for link in ("wan", "line")),
            )
            # Not every kernel has netem. A packet passes the lines of two nodes.
            line = f"vde_plug tap://eth0 = wirefilter --delay {self.delay_milliseconds // 2}"
            script(
                bed,
                node,
                "ip tuntap add eth0 mode tap",
                f"dpipe {line} = {in_router(node)} vde_plug tap://line </dev/null >/dev/null 2>&1 &",
                *uplink(bed, "eth0", bed.address(node)),
                drop_on_arrival(f"numgen random mod 100 < {self.loss_percent}"),
            )
            eventually(lambda node=node: bed.on(node, "busybox", "ping", "-c1", "-W1", f"{bed.lab.prefix}.2"))


def chain(kind: str, hook: str, rule: str, priority: int = 0) -> str:
    """The command that adds a base chain with one rule."""
    return f"nft 'table ip profile {{ chain {hook} {{ type {kind} hook {hook} priority {priority}; {rule}; }}; }}'"


def drop_on_arrival(condition: str) -> str:
    # The kernel reassembles fragments at the priority -400.
    return chain("filter", "prerouting", f"iifname eth0 {condition} drop", -450)


def uplink(bed: Testbed, link: str, address: str) -> list[str]:
    """The commands that connect a link to the lab's network."""
    return [
        f"ip address add {address}/24 dev {link}",
        f"echo 1 >/proc/sys/net/ipv4/conf/{link}/arp_notify",
        f"ip link set {link} up",
        f"ip route replace default via {bed.lab.prefix}.2",
    ]


def detach(bed: Testbed, node: str) -> None:
    """Moves the node's eth0 into a new namespace for its router, as `wan`."""
    script(bed, node, f"ip netns add router-{node}", f"ip link set eth0 netns router-{node}")
    on_router(bed, node, "ip link set eth0 name wan")


def add_router(bed: Testbed, node: str, private_address: str) -> None:
    """Gives the node's address to a router, and the node a private one, to which no other host has a route."""
    network = private_address.rpartition(".")[0]
    detach(bed, node)
    script(bed, node, f"ip link add eth0 up type veth peer name lan netns router-{node}")
    lan = [f"ip address add {network}.1/24 dev lan", "ip link set lan up", "echo 1 >/proc/sys/net/ipv4/ip_forward"]
    on_router(bed, node, *uplink(bed, "wan", bed.address(node)), *lan)
    script(bed, node, f"ip address add {private_address}/24 dev eth0", f"ip route add default via {network}.1")
    script(bed, "outside", f"ip route replace blackhole {network}.0/24")


def in_router(node: str) -> str:
    return f"nsenter --net=/run/netns/router-{node}"


def on_router(bed: Testbed, node: str, *lines: str) -> str:
    return bed.on(node, *in_router(node).split(), "sh", "-ec", "\n".join(lines))


def script(bed: Testbed, host: str, *lines: str) -> None:
    bed.on(host, "sh", "-ec", "\n".join(lines))
