"""Nodes are identified by their certificates, so their addresses may change without harm to their tasks."""

from functools import partial

from harness import eventually, slow
from harness.managers import ManagerCase
from harness.network_checks import SLEEPER

RECONNECT_SECONDS = 40


@slow
class ChangedAddresses(ManagerCase):
    managers, workers, budget_seconds = 3, 1, 150

    def setUp(self) -> None:
        self.create_service(self.name, "--constraint=node.role==worker", *SLEEPER)
        self.addCleanup(self.swarmctl, "service", "rm", self.name)
        self.before = self.processes(self.name)

    def move(self, node: str, address: str) -> None:
        route = f"ip route replace default via {self.bed.address('outside')}"
        self.script(node, f"ip address flush dev eth0; ip address add {address}/24 dev eth0; {route}")

    def await_addresses(self, addresses: dict[str, str], manager: str = "n1") -> None:
        """Waits until the nodes are ready, and the cluster has recorded their addresses."""

        def check() -> None:
            nodes = {node["Description"]["Hostname"]: node for node in self.bed.get("/nodes", manager)}
            for name, address in addresses.items():
                status = nodes[name]["Status"]
                self.assertEqual((status["State"], status.get("Addr")), ("ready", address), name)
                if name in self.manager_names:
                    self.assertEqual(nodes[name].get("ManagerStatus", {}).get("Addr"), f"{address}:2377")

        eventually(check, RECONNECT_SECONDS)

    def write_at_all_managers(self) -> None:
        for node in self.manager_names:
            self.change_state(node)

    def check_quorum_without_n1(self, moved: str) -> None:
        self.kill("n1")
        eventually(partial(self.change_state, moved))
        self.start("n1")
        eventually(self.write_at_all_managers)

    def test_r25b_nodes_rejoin_after_their_address_changed_while_offline(self) -> None:
        addresses = {"n3": f"{self.prefix}.63", "n4": f"{self.prefix}.64"}
        for node, address in addresses.items():
            self.kill(node)
            self.move(node, address)
            self.start(node)
        self.await_addresses(addresses)
        self.assertEqual(self.processes(self.name), self.before)
        self.check_quorum_without_n1("n3")

    def test_r25b_running_nodes_reconnect_after_an_address_change(self) -> None:
        """As with a new DHCP lease."""
        addresses = {"n2": f"{self.prefix}.52", "n4": f"{self.prefix}.54"}
        for node, address in addresses.items():
            self.move(node, address)
        self.await_addresses(addresses)
        self.assertEqual(self.processes(self.name), self.before)
        self.check_quorum_without_n1("n2")

    def test_r25b_cluster_recovers_after_all_addresses_changed(self) -> None:
        """One manager is given the others' addresses, and the worker that of one manager."""
        addresses = {node: f"{self.prefix}.7{node[1:]}" for node in self.nodes}
        for node in self.nodes:
            self.kill(node)
        for node, address in addresses.items():
            self.move(node, address)
        self.start("n2")
        self.start("n3")
        self.start("n4", "--manager", f"{addresses['n1']}:2377")
        self.start("n1", "--manager", f"{addresses['n2']}:2377", "--manager", f"{addresses['n3']}:2377")
        for node in self.manager_names:
            self.await_addresses(addresses, node)
        self.write_at_all_managers()
        self.assertEqual(self.processes(self.name), self.before)
        # Later starts need no options.
        for node in self.nodes:
            self.kill(node)
        for node in self.nodes:
            self.start(node)
        eventually(self.write_at_all_managers, RECONNECT_SECONDS)
        self.await_addresses(addresses, "n2")
        self.assertEqual(self.processes(self.name), self.before)
