"""Plain containers in an attachable overlay network, together with services on other nodes."""

import json

from harness import IMAGE, Fault, eventually
from harness.hosts import in_network_of
from harness.network_checks import SERVER, SLEEPER, NetworkCase


class AttachableNetworks(NetworkCase):
    managers, workers, budget_seconds = 1, 1, 100

    def get(self, node: str, container: str, host: str) -> str:
        return self.in_container(node, container, f"wget -q -O - http://{host}/").text

    def attachment(self, verb: str, container: str, network: str) -> None:
        """Sends the request of `docker network connect` or `disconnect`, whose answer is empty."""
        self.assertIsNone(self.bed.call("POST", f"/networks/{network}/{verb}", {"Container": container}))

    def test_containers_and_services_reach_each_other_across_nodes(self) -> None:
        def own_lines() -> str:
            return self.in_container("n1", "tool", "grep -c $(hostname) /etc/hosts").text

        def await_both_tasks(node: str, container: str) -> None:
            ask = "for i in 1 2 3 4; do wget -q -O - http://web/; done"
            self.becomes(lambda: len(set(self.in_container(node, container, ask).text.splitlines())), 2)

        self.swarmctl("network", "create", "--attachable", "--subnet=10.50.0.0/24", "shop")
        self.swarmctl("network", "create", "closed")
        self.create_service("web", "--network=shop", "--mode=global", "--init", *SERVER)
        # A worker knows the networks of its tasks.
        containers = self.swarmctl("network", "inspect", "--format={{json .Containers}}", "shop", node="n2").text
        self.assertIn('"web.', containers)
        self.assertIn('"10.50.0.', containers)
        self.assertIn("ingress", self.swarmctl("network", "ls", node="n2").text)
        self.fails_with("remove it on a manager", self.swarmctl, "network", "rm", "shop", node="n2")

        # One container starts on the worker, which asks the manager. Another connects on the manager while it runs.
        address = "10.50.0.77"
        self.start_container("n2", "db", "--network=shop", "--network-alias=store", f"--ip={address}", *SERVER)
        self.start_container("n1", "tool", *SLEEPER)
        self.attachment("connect", "tool", "shop")
        self.assertEqual(own_lines(), "2", "it finds itself in both networks")
        await_both_tasks("n1", "tool")
        await_both_tasks("n2", "db")
        for name in ("db", "store", address):
            self.assertTrue(self.get("n1", "tool", name), name)
        for node in self.nodes:
            pid = self.task_pid("web", node)
            self.assertEqual(self.resolve("store", node, pid), {address})
            self.on(node, *in_network_of(pid), "/bin/busybox", "wget", "-q", "-O", "-", f"http://{address}/")

        closed = "Could not attach to network closed: network closed not manually attachable"
        self.fails_with(closed, self.swarmctl, "run", "--network=closed", IMAGE, "true", node="n2")
        self.assertRaisesRegex(Fault, closed, self.attachment, "connect", "tool", "closed")
        self.fails_with(
            "Address already in use", self.swarmctl, "run", "--network=shop", "--ip", address, IMAGE, "true"
        )

        # The network is in use until the last container has left.
        self.swarmctl("service", "rm", "web")
        self.attachment("disconnect", "tool", "shop")
        with self.assertRaisesRegex(Fault, "tool is not connected to network shop"):
            self.attachment("disconnect", "tool", "shop")
        self.assertEqual(own_lines(), "1")
        # The refusal names one user, which may be `tool` until the manager has heard that it has left.
        eventually(lambda: self.fails_with("in use by container db on node n2", self.swarmctl, "network", "rm", "shop"))
        self.swarmctl("rm", "--force", "db", node="n2")
        eventually(lambda: self.swarmctl("network", "rm", "shop"))
        self.swarmctl("rm", "--force", "tool")

    def test_attachment_survives_a_daemon_restart(self) -> None:
        self.swarmctl("network", "create", "--attachable", "kept")
        self.start_container("n2", "lasting", "--network=kept", *SERVER)
        self.start_container("n1", "client", "--network=kept", *SLEEPER)
        eventually(lambda: self.get("n1", "client", "lasting"))
        self.restart_daemon("n2")
        eventually(lambda: self.get("n1", "client", "lasting"))
        eventually(lambda: self.bed.get("/info", "n2"))
        self.swarmctl("restart", "--time=0", "lasting", node="n2")
        eventually(lambda: self.get("n1", "client", "lasting"))
        self.swarmctl("rm", "--force", "lasting", node="n2")
        self.swarmctl("rm", "--force", "client")

    def test_container_reattaches_to_a_recreated_network(self) -> None:
        """Deploying a stack again recreates its network under a new id."""
        self.swarmctl("network", "create", "--attachable", "--subnet=10.51.0.0/24", "anew")
        self.swarmctl("run", "--init", "--name=back", "--network=anew", IMAGE, "true", node="n2")
        eventually(lambda: self.swarmctl("network", "rm", "anew"))
        self.fails_with("anew was removed from the cluster", self.swarmctl, "start", "back", node="n2")
        self.swarmctl("network", "create", "--attachable", "--subnet=10.52.0.0/24", "anew")
        self.swarmctl("start", "--attach", "back", node="n2")
        networks = self.bed.get("/containers/back/json", "n2")["NetworkSettings"]["Networks"]
        self.assertIn(self.bed.get("/networks/anew")["Id"], json.dumps(networks))
        self.swarmctl("rm", "back", node="n2")
        self.swarmctl("network", "rm", "anew")

    def test_r6_address_that_moves_to_another_node_is_reached_there_at_once(self) -> None:
        """The moved container sends nothing, so peers cannot learn its new location from traffic."""

        def start_server(node: str) -> None:
            self.swarmctl("rm", "--force", "moved", node=node, must_succeed=False)
            self.start_container(node, "moved", "--network=moves", "--ip=10.53.0.9", *SERVER)

        self.swarmctl("network", "create", "--attachable", "--subnet=10.53.0.0/24", "moves")
        for node in self.nodes:
            self.start_container(node, "asks", "--network=moves", *SLEEPER)
        ask = "timeout 1 wget -q -O - http://10.53.0.9/"
        for node in ("n1", "n2", "n1"):
            # The managers may not have heard yet that the address is free.
            eventually(lambda node=node: start_server(node))
            for other in self.nodes:
                eventually(lambda other=other: self.in_container(other, "asks", ask), 5)
            self.swarmctl("rm", "--force", "moved", node=node)
        for node in self.nodes:
            self.swarmctl("rm", "--force", "asks", node=node)
