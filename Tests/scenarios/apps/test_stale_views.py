"""A node whose swarmd is away forwards by what it knew. That must never lead to another service."""

from typing import Any

from harness import IMAGE, LabCase, eventually
from harness.commands import Fault


class StaleViews(LabCase):
    managers, workers, budget_seconds = 1, 1, 70

    def release(self, name: str, version: int) -> None:
        # With start-first, the tasks that still drain could take all free addresses of the small subnet.
        update = {"order": "stop-first", "monitor": "100ms"}
        web: dict[str, Any] = {
            "image": IMAGE,
            "init": True,
            "command": ["sh", "-c", f"echo {name} >/tmp/index.html; exec httpd -f -h /tmp"],
            "environment": {"V": str(version)},
            "ports": [f"{self.port + (name == 'wiki')}:80"],
            "networks": ["small"],
            "deploy": {"placement": {"constraints": ["node.hostname==n1"]}, "update_config": update},
        }
        self.deploy({"services": {"web": web}, "networks": {"small": {"external": True}}}, stack=name)

    def addresses(self, name: str) -> set[str]:
        (task,) = self.tasks(f"{name}_web")
        return {address for network in task["NetworksAttachments"] for address in network["Addresses"]}

    def shop_at_n2(self) -> str:
        try:
            return self.bed.request("n2", self.port, "/", seconds=0.5).body.strip()
        except Fault:
            return "no answer"

    def test_an_address_goes_to_no_other_service_while_a_node_knows_it(self) -> None:
        # The updates use up the subnet, and must go on all the same.
        self.swarmctl("network", "create", "--driver=overlay", "--subnet=10.77.0.0/28", "small")
        self.release("shop", 0)
        self.release("wiki", 0)
        self.becomes(self.shop_at_n2, "shop")
        known = self.addresses("shop")
        self.kill("n2")
        self.addCleanup(self.start, "n2")
        # No task's record tells the next leader of these addresses.
        self.swarmctl("stack", "rm", "shop")
        self.becomes(lambda: len(self.bed.get("/tasks")), 1)
        self.kill("n1")
        self.start("n1")
        eventually(lambda: self.swarmctl("node", "ls"))
        for version in range(1, 11):
            self.release("wiki", version)
            self.assertFalse(self.addresses("wiki") & known, version)
            if version < 4:
                self.assertEqual(self.shop_at_n2(), "no answer")
