"""Containers keep reaching each other when the route between their nodes changes."""

import re
from pathlib import Path

from harness import IMAGE, PYTHON, LabCase, basic, eventually, releases, slow
from harness.networks import TwoHomes, on_router

# The manual's limit for a router that forgets its mappings or gets a new address.
RECOVERY_SECONDS = 30
LARGE_BYTES = 2_000_000
FLOOD_SECONDS = 8
# Each call sends 60 small datagrams (UDP_SEGMENT).
FLOOD = f"""
import socket, time
link, target = socket.socket(type=socket.SOCK_DGRAM), (socket.gethostbyname("on-n5"), 9)
link.setsockopt(socket.SOL_UDP, 103, 100)
end = time.monotonic() + {FLOOD_SECONDS}
while time.monotonic() < end: link.sendto(bytes(6000), target)
"""


class RouteCase(LabCase):
    """Each node has a container `on-NODE` in one network, which serves a large file."""

    managers, workers = 1, 2

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.lab.on("n1", "network", "create", "--driver=overlay", "--attachable", "mesh")
        serve = f"head -c {LARGE_BYTES} /dev/urandom >/www/large; exec httpd -f -h /www"
        for node in cls.nodes:
            cls.lab.on(node, "run", "-d", "--init", "--network=mesh", f"--name=on-{node}", IMAGE, "sh", "-c", serve)

    def inside(self, node: str, script: str) -> str:
        return self.swarmctl("exec", f"on-{node}", "sh", "-ec", script, node=node).text

    def assert_all_reach_each_other(self, seconds: float = 120) -> None:
        others = {node: [other for other in self.nodes if other != node] for node in self.nodes}
        pings = {node: "; ".join(f"ping -c1 -W1 on-{other}" for other in others[node]) for node in self.nodes}
        eventually(lambda: [self.inside(node, pings[node]) for node in self.nodes], seconds)
        for node in self.nodes:
            sizes = self.inside(node, "; ".join(f"wget -qO- on-{other}/large | wc -c" for other in others[node]))
            self.assertEqual(sizes.split(), [str(LARGE_BYTES)] * len(others[node]))

    def path(self, node: str, other: str) -> dict[str, str]:
        paths = self.bed.get("/swarm/network/check", node).get("Paths", [])
        return next((path for path in paths if path["Hostname"] == other), {})

    def route(self, node: str, other: str) -> str | None:
        """The relay's name, or else the path's state."""
        path = self.path(node, other)
        return path["Relay"] if path.get("State") == "relayed" else path.get("State")

    def routes_become(self, node: str, other: str, there: str, back: str) -> None:
        self.becomes(lambda: (self.route(node, other), self.route(other, node)), (there, back))

    def block(self, sender: str, receiver: str) -> None:
        rule = f"type filter hook input priority -10; ip saddr {self.bed.address(sender)} udp dport 4789 drop;"
        self.on(receiver, "nft", f"table ip wall {{ chain in {{ {rule} }}; }}")

    def unblock(self, receiver: str) -> None:
        self.on(receiver, "nft", "delete table ip wall")

    def replace_daemon(self, node: str, programs: Path) -> None:
        self.kill(node)
        self.bed.control("start", f"--swarmd={programs.resolve()}/swarmd", node)
        self.bed.wait_for_nodes()


@basic
class BrokenPair(RouteCase):
    budget_seconds = 60

    def test_pair_is_relayed_until_its_direct_route_works_again(self) -> None:
        self.assert_all_reach_each_other()
        self.block("n2", "n3")
        self.block("n3", "n2")
        self.assert_all_reach_each_other()
        self.routes_become("n2", "n3", "n1", "n1")
        self.unblock("n2")
        self.unblock("n3")
        self.routes_become("n2", "n3", "direct", "direct")
        self.assert_all_reach_each_other()

    @slow
    def test_only_the_broken_direction_is_relayed(self) -> None:
        self.block("n2", "n3")
        self.addCleanup(self.unblock, "n3")
        self.assert_all_reach_each_other()
        self.routes_become("n2", "n3", "n1", "direct")


@slow
class LostRelay(RouteCase):
    managers = 3

    def test_another_manager_takes_over(self) -> None:
        self.block("n4", "n5")
        self.block("n5", "n4")
        self.assert_all_reach_each_other()
        self.becomes(lambda: self.path("n4", "n5").get("State"), "relayed")
        relay = self.route("n4", "n5")
        self.bed.control("partition", relay)
        eventually(lambda: self.inside("n4", "ping -c1 -W1 on-n5"), RECOVERY_SECONDS)
        eventually(lambda: self.assertIn(self.route("n4", "n5"), {"n1", "n2", "n3"} - {relay}))


@slow
class SaturatedRelay(RouteCase):
    managers = 3

    def terms(self) -> list[str]:
        curl = ["curl", "-fsS", "http://node/metrics", "--unix-socket"]
        pages = [self.execute(*curl, self.bed.socket(node).removeprefix("unix://")).stdout for node in self.nodes[:3]]
        return [re.findall(r"^swarm_raft_term (\d+)", page, re.MULTILINE)[0] for page in pages]

    def test_leader_that_relays_at_its_limit_keeps_its_term(self) -> None:
        leader = self.lab.leader()
        for other in set(self.nodes) - {leader, "n4"}:
            self.block("n4", other)
        eventually(lambda: self.inside("n4", "ping -c1 -W1 on-n5"))
        self.becomes(lambda: self.route("n4", "n5"), leader)
        before = self.terms()
        self.swarmctl("run", "--rm", "--network=mesh", "-v/usr:/usr:ro", IMAGE, PYTHON, "-c", FLOOD, node="n4")
        self.swarmctl("node", "update", "--label-add=flooded=yes", "n5")
        self.assertEqual(self.terms(), before)
        self.assertGreater(self.bed.get("/swarm/network/check", leader)["Dropped"]["relay_limit"], 0)


@slow
class WithoutIngress(RouteCase):
    """The manager has no container, and so no network."""

    budget_seconds = 100

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.lab.on("n1", "rm", "-f", "on-n1")
        cls.lab.on("n1", "network", "rm", "ingress")

    def test_check_finds_a_broken_idle_path(self) -> None:
        self.routes_become("n2", "n3", "direct", "direct")
        self.addCleanup(self.unblock, "n3")
        for sender in ("n1", "n2"):
            self.block(sender, "n3")
        self.becomes(lambda: self.route("n2", "n3"), "silent", RECOVERY_SECONDS)

    def test_idle_manager_relays(self) -> None:
        self.addCleanup(self.unblock, "n3")
        self.block("n2", "n3")
        eventually(lambda: self.inside("n2", "ping -c1 -W1 on-n3"), RECOVERY_SECONDS)
        self.becomes(lambda: self.route("n2", "n3"), "n1")

    def test_join_tests_its_paths(self) -> None:
        self.swarmctl("rm", "-f", "on-n3", node="n3")
        self.swarmctl("leave", node="n3")
        self.swarmctl("node", "rm", "--force", "n3")
        joined = self.swarmctl("join", self.swarmctl("token", "worker", "-q").text, node="n3")
        self.assertIn("traffic to and from n", joined.stderr)


@slow
class HomeRouters(RouteCase):
    profile, budget_seconds = TwoHomes(), 200

    def setUp(self) -> None:
        self.assert_all_reach_each_other()

    def test_only_the_two_homes_need_the_relay(self) -> None:
        self.routes_become("n1", "n2", "direct", "direct")
        self.routes_become("n2", "n3", "n1", "n1")

    def test_routers_forget_their_mappings(self) -> None:
        former = [self.path("n1", home)["Address"] for home in ("n2", "n3")]
        for home in ("n2", "n3"):
            self.profile.forget(self.bed, home)
        self.assert_all_reach_each_other(RECOVERY_SECONDS)
        self.assertNotEqual([self.path("n1", home)["Address"] for home in ("n2", "n3")], former)

    def test_router_gets_a_new_address(self) -> None:
        address = self.profile.renumber(self.bed, "n2")
        self.assert_all_reach_each_other(RECOVERY_SECONDS)
        self.becomes(lambda: self.path("n1", "n2").get("Address", "").partition(":")[0], address)

    def test_line_returns_after_an_outage(self) -> None:
        on_router(self.bed, "n3", "echo 0 >/proc/sys/net/ipv4/ip_forward")
        self.routes_become("n1", "n3", "silent", "silent")
        self.profile.forget(self.bed, "n3")
        on_router(self.bed, "n3", "echo 1 >/proc/sys/net/ipv4/ip_forward")
        self.assert_all_reach_each_other(RECOVERY_SECONDS)

    def test_network_process_of_either_side_is_killed(self) -> None:
        for node in ("n1", "n2"):
            self.on(node, "sh", "-c", "kill -KILL $(pgrep --ns $$ --nslist net -x swarm-network)")
            self.assert_all_reach_each_other(RECOVERY_SECONDS)

    def test_either_side_hands_its_sessions_to_a_new_program(self) -> None:
        self.execute("cp", *(self.programs.resolve() / name for name in releases.PROGRAMS), self.folder)
        for node in ("n1", "n2"):
            self.replace_daemon(node, self.folder)
            self.assert_all_reach_each_other(RECOVERY_SECONDS)
