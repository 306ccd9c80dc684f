"""Network profiles: the shapes of networks that people rent, built inside a lab's own namespaces."""

from abc import ABC, abstractmethod

from .testbed import MANAGER, Testbed


class NetworkProfile(ABC):
    """A lab begins as one flat network, with `outside` as its gateway. A profile changes that before `init`."""

    @abstractmethod
    def wire(self, bed: Testbed) -> None:
        """Adds links, routes and rules. They end with the lab's namespaces."""

    def options(self, bed: Testbed, node: str) -> list[str]:
        """What a user in this network adds to `init` or `join`."""
        return []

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


def script(bed: Testbed, host: str, *lines: str) -> None:
    bed.on(host, "sh", "-ec", "\n".join(lines))
