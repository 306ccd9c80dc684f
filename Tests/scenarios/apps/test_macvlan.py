"""Containers on the LAN of their nodes, which here is the lab's."""

from harness import eventually, slow
from harness.hosts import in_network_of
from harness.network_checks import CURL, SERVER, SLEEPER, NetworkCase, url


@slow
class Macvlan(NetworkCase):
    managers, workers, budget_seconds = 1, 1, 120

    def configure(self, node: str) -> None:
        ipv4 = (f"--subnet={self.prefix}.0/24", f"--ip-range={self.prefix}.128/25", f"--gateway={self.prefix}.2")
        ipv6 = ("--ipv6", "--subnet=fd00:23::/64")
        self.swarmctl("network", "create", "--config-only", *ipv4, *ipv6, "-o", "parent=eth0", "office", node=node)

    def test_service_and_container_are_reached_on_the_lan_of_their_nodes(self) -> None:
        create = (
            "network",
            "create",
            "--driver=macvlan",
            "--scope=swarm",
            "--attachable",
            "--config-from=office",
            "lan",
        )
        self.fails_with("no config-only network office", self.swarmctl, *create)
        self.configure("n1")
        self.swarmctl(*create)
        self.create_service("web", "--detach", "--mode=global", "--init", "--network=lan", "--publish=8094:80", *SERVER)
        self.until(
            "the worker says what it lacks",
            lambda: any(
                task.node == "n2" and "needs a config-only network office" in task.error
                for task in self.task_history("web")
            ),
        )
        self.configure("n2")
        self.becomes(lambda: {task.node for task in self.running_tasks("web")}, set(self.nodes))
        client = self.start_container("n2", "asks", "--network=lan", *SLEEPER)
        ipv4 = self.await_addresses("web", 2, "n2", client)
        self.assertEqual({address.rpartition(".")[0] for address in ipv4}, {self.prefix})
        ipv6 = self.resolve("web", "n2", client, "AAAA")
        self.assertEqual(len(ipv6), 2, ipv6)
        self.script("outside", "ip address add fd00:23::fe/64 dev eth0 nodad")
        # From another machine of the LAN, and between both nodes.
        for address in (*ipv4, *ipv6):
            eventually(lambda address=address: self.on("outside", *CURL, url(address)))
            self.on("n2", *in_network_of(client), *CURL, url(address))

        # The published port is served by the tasks of all nodes in turn, including the local one.
        self.check_port_answers_everywhere(8094)
        for node in self.nodes:
            for _ in range(8):
                self.on("outside", *CURL, url(self.bed.address(node), 8094))
        for node in self.nodes:
            self.await_network_matches(node)

        self.on("n2", *in_network_of(client), "ip", "link", "delete", "eth0")
        check, repair = ("network", "check", "--all"), r"(?m)^n2: repaired .* on the LAN of eth0 is missing$"
        eventually(lambda: self.assertRegex(self.swarmctl(*check, must_succeed=False).stdout, repair), 20)

        # A restarted daemon leaves the interfaces unchanged.
        self.restart_daemon("n2")
        self.await_network_matches("n2")
        for address in ipv4:
            self.on("outside", *CURL, url(address))
        self.swarmctl("network", "disconnect", "lan", "asks", node="n2")
        self.assertNotIn("eth0", self.on("n2", *in_network_of(client), "ip", "-brief", "link").text)
        self.swarmctl("rm", "--force", "asks", node="n2")
        self.swarmctl("service", "rm", "web")
