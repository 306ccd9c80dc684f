"""Large packets on narrow paths between nodes, and the paths in `network check`."""

import json
from typing import Any

from harness import IMAGE, PYTHON, LabCase, eventually, slow
from harness.networks import NarrowPath, SlowLossyPath, drop_on_arrival, script

# A network's usual MTU, and the overlay's headers over IPv4.
FULL_MTU = 1398 + 82
PORT = 7000
ECHO = f"""
import socket, threading
def stream(client):
    with client:
        while data := client.recv(65536): client.sendall(data)
def streams():
    server = socket.create_server(("::", {PORT}), family=socket.AF_INET6, dualstack_ipv6=True)
    while True: threading.Thread(target=stream, args=server.accept()[:1]).start()
udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
udp.bind(("::", {PORT}))
threading.Thread(target=streams).start()
while True: udp.sendto(*udp.recvfrom(65536))
"""
# Takes a host and IP versions. The datagrams fill a packet of IPv6, one of IPv4, and several.
CLIENT = f"""
import os, socket, sys
for version in sys.argv[2:]:
    family = socket.AF_INET if version == "4" else socket.AF_INET6
    for kind, sizes in ((socket.SOCK_STREAM, [50000] * 4), (socket.SOCK_DGRAM, [100, 1350, 1370, 9000])):
        with socket.socket(family, kind) as link:
            link.settimeout(5)
            link.connect((sys.argv[1], {PORT}))
            for size in sizes:
                print(version, kind.name, size, flush=True)
                sent, received = os.urandom(size), b""
                link.sendall(sent)
                while len(received) < size and (data := link.recv(65536)): received += data
                assert received == sent
"""


class PathCase(LabCase):
    managers, workers = 1, 1

    def path(self, node: str, peer: str) -> dict[str, Any]:
        answer = self.swarmctl("network", "check", "--format=json", node=node, must_succeed=False)
        return next((path for path in json.loads(answer.stdout)["Paths"] if path["Hostname"] == peer), {})

    def measures(self, mtu: int, first: str = "n1", second: str = "n2") -> None:
        self.becomes(lambda: [self.path(*pair).get("MTU") for pair in ((first, second), (second, first))], [mtu, mtu])

    def deploy_echo(self, client: str = "n1", server: str = "n2") -> None:
        def pinned(node: str, *command: str) -> dict[str, object]:
            deploy = {"placement": {"constraints": [f"node.hostname=={node}"]}}
            return {"image": IMAGE, "init": True, "command": command, "volumes": ["/usr:/usr:ro"], "deploy": deploy}

        echo = pinned(server, PYTHON, "-c", ECHO) | {"ports": [f"{PORT}:{PORT}", f"{PORT}:{PORT}/udp"]}
        services = {"echo": echo, "client": pinned(client, "sleep", "1d")}
        self.deploy({"services": services, "networks": {"default": {"enable_ipv6": True}}}, stack="paths")

    def exchange(self, entrance: str = "n1") -> None:
        self.swarmctl("exec", "paths_client", PYTHON, "-c", CLIENT, "echo", 4, 6)
        self.on(entrance, PYTHON, "-c", CLIENT, self.bed.address(entrance), 4)


@slow
class NarrowPaths(PathCase):
    profile, budget_seconds = NarrowPath(), 90

    def test_large_packets_arrive_and_the_check_shows_the_mtu(self) -> None:
        self.deploy_echo()
        self.measures(1280)
        eventually(self.exchange)
        line = r"n2: path to n1: direct, round trip [\d.]+ ms, loss \d+ of \d+, MTU 1280 \(larger packets are split\)\n"
        eventually(lambda: self.assertRegex(self.swarmctl("network", "check", "--all").stdout, line))
        eventually(lambda: self.assertRegex(self.swarmctl("network", "check", "--paths", node="n2").stdout, line))
        self.becomes(lambda: self.swarmctl("network", "check").output, "n1: no differences\n")

    @slow
    def test_path_widens_and_narrows_again(self) -> None:
        self.deploy_echo()
        for mtu in (1400, 1500, 1280):
            routes = [f"ip route replace {self.bed.address(node)} dev eth0 mtu lock {mtu}" for node in self.nodes]
            script(self.bed, "outside", *routes)
            eventually(self.exchange)
            self.measures(min(mtu, FULL_MTU))
            self.exchange()


@slow
class NarrowRelayedPath(PathCase):
    workers, profile = 2, NarrowPath()

    def test_large_packets_arrive_through_a_relay(self) -> None:
        self.deploy_echo("n2", "n3")
        self.measures(1280, "n2", "n3")
        for node, peer in (("n2", "n3"), ("n3", "n2")):
            script(self.bed, node, drop_on_arrival(f"ip saddr {self.bed.address(peer)}"))
        self.measures(1260, "n2", "n3")
        eventually(lambda: self.exchange("n2"))
        self.assertIn("n2: path to n3: relayed by n1, ", self.swarmctl("network", "check", "--all").stdout)


@slow
class LossyWidePath(PathCase):
    profile = SlowLossyPath()

    def test_loss_does_not_narrow_the_path(self) -> None:
        self.deploy_echo()
        self.spawn(self.command("swarmctl", "exec", "paths_client", "ping", "-q", "-i0.2", "-s1300", "tasks.echo"))
        seen = []

        def has_many_rounds() -> bool:
            seen.append(self.path("n1", "n2"))
            return seen[-1].get("Probes", 0) >= 30

        self.becomes(has_many_rounds, True, seconds=120)
        self.assertEqual([path for path in seen if path.get("Narrow")], [])
        self.assertEqual(seen[-1]["MTU"], FULL_MTU)
        self.assertGreater(seen[-1]["RoundTrip"], 70e6)


class ClosedOverlayPort(PathCase):
    budget_seconds = 60

    def test_check_of_all_nodes_fails_before_any_service_runs(self) -> None:
        self.measures(FULL_MTU)
        script(self.bed, "n2", drop_on_arrival("udp dport 4789"))

        def fails() -> None:
            check = self.swarmctl("network", "check", "--all", must_succeed=False)
            self.assertEqual(check.status, 1)
            self.assertIn(f"n2 is up, but does not answer n1 at {self.bed.address('n2')}:4789/udp", check.stderr)

        eventually(fails)
        # One node alone cannot tell a closed port from a machine that is switched off.
        self.assertEqual(self.swarmctl("network", "check").output, "n1: no differences\n")
        self.on("n2", "nft", "delete table ip profile")
        eventually(lambda: self.assertIn("n1: path to n2: direct", self.swarmctl("network", "check", "--all").stdout))
