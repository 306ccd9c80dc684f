"""A cluster whose machines reach each other only over IPv6."""

from harness import eventually, slow
from harness.case import IPV6_PREFIX
from harness.network_checks import CURL, SERVER, SLEEPER, url
from harness.traffic import TrafficCase


@slow
class IPv6Hosts(TrafficCase):
    managers, workers, budget_seconds = 1, 1, 150
    prefix = IPV6_PREFIX

    def assert_pings(self, container: str, target: str, seconds: int, node: str = "n1") -> None:
        self.assertIn(" 0% packet loss", self.in_container(node, container, f"ping6 -c 1 -W {seconds} {target}").text)

    def test_nodes_advertise_their_ipv6_addresses(self) -> None:
        self.assertEqual(self.script("n1", "ip -4 -o address show dev eth0"), "", "the lab has IPv6 alone")
        manager = f"[{IPV6_PREFIX}::11]:2377"
        self.assertEqual(self.bed.get("/nodes/n1")["ManagerStatus"]["Addr"], manager)
        for node in self.nodes:
            self.assertEqual(self.bed.get(f"/nodes/{node}")["Status"]["Addr"], self.bed.address(node))
            self.assertEqual(self.bed.get("/info", node)["Swarm"]["NodeAddr"], self.bed.address(node))
        token = self.swarmctl("token", "worker", "-q").text
        self.assertTrue(token.endswith(f"-{manager}"), token)

    def test_containers_of_both_nodes_talk_and_ports_answer(self) -> None:
        self.swarmctl("network", "create", "front")
        self.check_names_lead_to_every_task("front")
        self.create_service("web", "--publish=8080:80", "--init", *SERVER)
        self.check_port_answers_everywhere(8080)
        for node in self.nodes:
            self.await_network_matches(node)
        # The manager passes the command on to the other node.
        self.create_service("far", "--constraint=node.hostname==n2", *SLEEPER)
        self.assertEqual(self.swarmctl("exec", "far.1", "echo", "here").text, "here")
        self.swarmctl("service", "rm", "web", "far")

    def test_containers_on_a_dual_stack_network_get_ipv6(self) -> None:
        self.swarmctl("network", "create", "--ipv6", "--subnet=fd00:9::/64", "dual")
        self.assertEqual(self.bed.get("/networks/dual")["IPAM"]["Config"][-1]["Subnet"], "fd00:9::/64")
        self.create_service("pair", "--network=dual", "--replicas=2", *SLEEPER)
        self.assertEqual({task.node for task in self.running_tasks("pair")}, set(self.nodes))
        template = "{{range .NetworkSettings.Networks}}{{.GlobalIPv6Address}}{{end}}"
        first, second = (self.swarmctl("inspect", f"pair.{slot}", "--format", template).text for slot in (1, 2))
        self.assertNotEqual(first, second)
        for task, other in (("pair.1", second), ("pair.2", first)):
            self.assertRegex(other, "^fd00:9::")
            self.assert_pings(task, other, 5)
            self.assert_pings(task, self.bed.address("outside"), 5)
        self.swarmctl("service", "rm", "pair")

    def test_virtual_ip_of_a_dual_stack_network_works_over_ipv6(self) -> None:
        """A virtual IP has the same host number in both subnets, as a container does."""
        self.swarmctl("network", "create", "--ipv6", "--attachable", "--subnet=fd00:8::/64", "both")
        client = self.start_container("n2", "client", "--network=both", *SLEEPER)
        options = ("--network=both", "--endpoint-mode=vip", "--mode=global", "--init", "--update-monitor=1s")
        self.create_service("shared", *options, "--readiness-tcp=80", *SERVER)
        # As in Docker, the API reports one address per network.
        (reported,) = (entry["Addr"] for entry in self.bed.get("/services/shared")["Endpoint"]["VirtualIPs"])
        self.assertRegex(reported, r"^[\d.]+/\d+$")
        address = f"fd00:8::{int(reported.partition('/')[0].rpartition('.')[2]):x}"
        self.becomes(lambda: self.resolve("shared", "n2", client, "AAAA"), {address})
        self.assertEqual(self.count_servers(address, "n2", client), 2)
        self.assert_pings("client", "shared", 2, node="n2")
        for node in self.nodes:
            self.assertEqual(self.count_servers(address, node, self.task_pid("shared", node)), 2, f"from {node}")
        with self.losing_no_request("n2", 80, address, inside=client):
            self.replace_tasks("shared")
        self.swarmctl("service", "rm", "shared")
        self.swarmctl("rm", "--force", "client", node="n2")

    def test_bridge_networks_have_ipv6_and_are_isolated(self) -> None:
        """They are local, as `docker network create --ipv6` creates them."""
        for name, number in (("six", 20), ("apart", 21)):
            self.swarmctl("network", "create", "--driver=bridge", "--ipv6", f"--subnet=fd00:{number}::/64", name)
        address = "fd00:20::77"
        self.start_container("n1", "web", "--network=six", f"--ip6={address}", "--publish=8095:80", *SERVER)
        self.start_container("n1", "other", "--network=apart", *SLEEPER)
        for container in ("web", "other"):
            self.assert_pings(container, self.bed.address("outside"), 1)
        ping = self.in_container("n1", "other", f"ping6 -c 1 -W 1 {address}", must_succeed=False)
        self.assertNotEqual(ping.status, 0, "the networks are apart by IPv6, too")
        eventually(lambda: self.on("n1", *CURL, url(address)))
        self.await_port("n1", 8095)
        self.await_network_matches("n1")
        self.swarmctl("rm", "--force", "web", "other")
        self.swarmctl("network", "rm", "six", "apart")

    def test_node_comes_back_after_a_restart(self) -> None:
        self.kill("n2")
        self.until("the manager misses n2", lambda: self.node_state("n2") != "ready")
        self.start("n2")
        self.becomes(lambda: self.node_state("n2"), "ready")
