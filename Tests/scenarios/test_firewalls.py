"""A firewall closes the overlay's port in one direction, while the managers still hear the node."""

from harness import IMAGE, LabCase
from harness.commands import eventually

# Half of all requests would go to the other node, so this many cannot succeed by chance.
REQUESTS = 20


class OneWayFirewall(LabCase):
    managers, workers, budget_seconds = 1, 1, 60

    def answering_nodes(self) -> set[str]:
        return {self.page("/hostname") for _ in range(REQUESTS)}

    def test_clients_avoid_a_node_that_sends_but_cannot_receive(self) -> None:
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /etc", "hostname": "{{.Node.Hostname}}"}
        web |= {"ports": [f"{self.port}:80"], "deploy": {"mode": "global"}}

        def pinned(node: str, command: str) -> dict[str, object]:
            deploy = {"placement": {"constraints": [f"node.hostname=={node}"]}}
            return {"image": IMAGE, "init": True, "command": ["sh", "-c", command], "deploy": deploy}

        sender = pinned("n2", "until ping -q -i 0.05 tasks.receiver; do sleep 1; done")
        self.deploy({"services": {"web": web, "sender": sender, "receiver": pinned("n1", "sleep 1d")}})
        self.becomes(self.answering_nodes, {"n1", "n2"})

        self.on("n2", "nft", "table ip wall { chain in { type filter hook input priority 0; udp dport 4789 drop; }; }")
        eventually(
            lambda: self.assertIn("does not answer", self.swarmctl("network", "check", must_succeed=False).output)
        )
        self.becomes(self.answering_nodes, {"n1"})
        self.assertEqual(self.answering_nodes(), {"n1"})

        self.on("n2", "nft", "delete table ip wall")
        self.becomes(self.answering_nodes, {"n1", "n2"})
