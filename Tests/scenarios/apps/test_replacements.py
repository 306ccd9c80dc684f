"""No request to a virtual IP or a published port is lost while tasks are replaced."""

import os
import subprocess
import time

from harness import IMAGE, PYTHON, ROOT, SUPPORT, TIMEOUT_SECONDS, LabCase, basic, eventually, slow
from harness.capture import capturing

PEERS = SUPPORT / "replacement_peers.py"
ROUNDS = int(os.environ.get("REPLACEMENT_ROUNDS", "3"))


class ReplacementCase(LabCase):
    def start_stack(self, replicas: int, **settings: object) -> None:
        common = {"image": IMAGE, "init": True}
        web = {"x-readiness": {"tcp": 80}, "deploy": {"replicas": replicas, "update_config": {"monitor": "500ms"}}}
        client = {"command": "sleep 1d", "deploy": {"placement": {"constraints": ["node.hostname==n1"]}}}
        self.deploy({"services": {"web": common | web | settings, "client": common | client}})
        self.web = f"{self.name}_web"
        pid = self.tasks(f"{self.name}_client")[0]["Status"]["ContainerStatus"]["PID"]
        self.client_namespace = f"/proc/{self.lab.daemon('n1')}/root/proc/{pid}/ns/net"
        self.becomes(lambda: len(self.virtual_ips()), min(replicas, 2))

    def node_namespace(self, node: str) -> str:
        return f"/proc/{self.lab.daemon(node)}/root/run/swarm/network/node.netns"

    def inside(self, namespace: str, *command: object) -> str:
        return self.execute("nsenter", f"--net={namespace}", *command).text

    def virtual_ips(self) -> list[str]:
        return self.inside(self.client_namespace, "dig", "+short", "@127.0.0.11", "web").split()

    def start_client(self, role: str, namespace: str, address: str, port: int = 80) -> subprocess.Popen:
        command = ["nsenter", f"--net={namespace}", PYTHON, str(PEERS), role, address, str(port)]
        return self.spawn(command, text=True, stderr=subprocess.STDOUT)

    def expect_no_loss(self, *clients: subprocess.Popen) -> None:
        ends = [(client.communicate(timeout=TIMEOUT_SECONDS)[0], client.returncode) for client in clients]
        self.assertTrue(all(end == ("", 0) for end in ends), ends)

    def running(self) -> list[dict]:
        """Includes the tasks that are stopping."""
        tasks = self.bed.get("/tasks", filters={"service": [self.web]})
        return [task for task in tasks if task["Status"]["State"] == "running"]


@basic
class ReplacedFlows(ReplacementCase):
    budget_seconds = 60

    def setUp(self) -> None:
        volumes = ["/usr:/usr:ro", f"{PEERS}:/peers.py:ro"]
        self.start_stack(1, command=[PYTHON, "/peers.py", "serve"], volumes=volumes, ports=[f"{self.port}:80"])

    def reuse_ports(self, translating: str, *way: object) -> None:
        """A client reuses its ports while the node removes their former flows from the namespace `translating`."""
        eventually(lambda: self.expect_no_loss(self.start_client("once", *way)))
        (old,) = self.running()
        client = self.start_client("reuse", *way)
        self.assertEqual(client.stdout.readline(), "closed\n")

        def has_old_flows() -> bool:
            addresses = [network["Addresses"][0].split("/")[0] for network in old["NetworksAttachments"]]
            return any(self.inside(translating, "conntrack", "-L", "--reply-src", address) for address in addresses)

        self.assertTrue(has_old_flows())
        self.swarmctl("service", "update", "--detach", "--force", "--update-order=start-first", self.web)
        self.becomes(lambda: [task["ID"] == old["ID"] for task in self.running()], [False])
        print(file=client.stdin, flush=True)
        self.becomes(has_old_flows, False)
        self.expect_no_loss(client)

    def test_reused_ports_are_answered_at_a_virtual_ip(self) -> None:
        self.reuse_ports(self.client_namespace, self.client_namespace, self.virtual_ips()[0])

    def test_reused_ports_are_answered_at_a_published_port(self) -> None:
        self.reuse_ports(self.node_namespace("n1"), "/proc/self/ns/net", self.bed.address("n1"), self.port)

    def test_connection_that_begins_while_the_rules_change_is_answered(self) -> None:
        """Such a packet finds the new chain empty. That lasts under a microsecond, so the test empties the chain."""
        way = (self.client_namespace, self.virtual_ips()[0])
        eventually(lambda: self.expect_no_loss(self.start_client("once", *way)))
        self.inside(self.client_namespace, "nft", "flush chain ip swarm_services among1")
        self.expect_no_loss(self.start_client("once", *way))


class DrainTimes(ReplacementCase):
    """The servers run on n2, and their client on n1."""

    workers, budget_seconds = 1, 60
    FULL_SECONDS = 2

    def start_servers(self, replicas: int) -> None:
        deploy = {"replicas": replicas, "placement": {"constraints": ["node.hostname==n2"]}}
        self.start_stack(replicas, command="httpd -f -h /tmp", deploy=deploy)

    def seconds_to_remove_one(self) -> float:
        left, began = len(self.running()) - 1, time.monotonic()
        self.swarmctl("service", "scale", "--detach", f"{self.web}={left}")
        self.becomes(lambda: len(self.running()), left)
        return time.monotonic() - began

    def test_a_task_with_a_connection_drains_in_full(self) -> None:
        self.start_servers(2)
        for task in self.running():
            address = task["NetworksAttachments"][0]["Addresses"][0].split("/")[0]
            script = f"exec 3<>/dev/tcp/{address}/80 && echo connected && read -r"
            client = self.spawn(["nsenter", f"--net={self.client_namespace}", "bash", "-c", script], text=True)
            self.assertEqual(client.stdout.readline(), "connected\n")
        self.assertGreaterEqual(self.seconds_to_remove_one(), self.FULL_SECONDS)

    def test_a_task_whose_address_was_looked_up_drains_in_full(self) -> None:
        self.start_servers(2)
        lookup = ("dig", "+short", "@127.0.0.11", "tasks.web")
        self.becomes(lambda: len(self.inside(self.client_namespace, *lookup).split()), 2)
        self.assertGreaterEqual(self.seconds_to_remove_one(), self.FULL_SECONDS)


@slow
class CapturedReplacements(ReplacementCase):
    workers, budget_seconds = 2, 30 + 30 * ROUNDS

    def test_updates_scaling_and_drains_lose_no_request(self) -> None:
        self.start_stack(2, command="httpd -f -h /www")
        # With few ports, a client soon reuses them.
        self.inside(self.client_namespace, "sysctl", "net.ipv4.ip_local_port_range=40000 41000")
        namespaces = {node: self.node_namespace(node) for node in self.nodes} | {"client": self.client_namespace}
        drained = self.bed.get("/nodes/n3")["ID"]
        for _ in range(ROUNDS):
            with capturing(namespaces, ROOT / ".build/scenarios/replacements"):
                clients = [self.start_client("browse", self.client_namespace, ip) for ip in self.virtual_ips()]
                self.swarmctl("service", "update", "--force", self.web)
                for replicas in (1, 3):
                    self.swarmctl("service", "scale", f"{self.web}={replicas}")
                self.swarmctl("node", "update", "--availability=drain", "n3")
                self.becomes(lambda: [task["NodeID"] == drained for task in self.running()], [False] * 3)
                self.swarmctl("node", "update", "--availability=active", "n3")
                self.swarmctl("service", "scale", f"{self.web}=2")
                self.expect_no_loss(*clients)
