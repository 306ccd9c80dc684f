"""What two machines cannot survive is said, and the advised commands help."""

import shlex

from harness import IMAGE, LabCase, basic, slow


@basic
class TwoMachines(LabCase):
    workers, budget_seconds = 1, 60

    def advice(self, name: str) -> list[dict]:
        return [item for item in self.bed.get("/swarm/problems").get("Advice") or [] if item["ID"] == name]

    def follow(self, name: str) -> None:
        self.becomes(lambda: len(self.advice(name)), 1)
        self.swarmctl(*shlex.split(self.advice(name)[0]["Remedies"][0]["Command"])[1:])
        self.becomes(lambda: self.advice(name), [])

    def crowd(self, **keys: object) -> None:
        """Deploys two replicas while only one node takes tasks."""
        deploy = {"replicas": 2, "update_config": {"monitor": "100ms"}}
        web = {"image": IMAGE, "command": "sleep 1d", "init": True, "deploy": deploy}
        self.swarmctl("node", "update", "--availability=pause", "n2")
        self.deploy({"services": {"web": web | keys}})
        self.assertEqual(self.advice(f"one-node/{self.name}_web"), [])
        self.swarmctl("node", "update", "--availability=active", "n2")

    def node_count(self) -> int:
        return len({task["NodeID"] for task in self.tasks(f"{self.name}_web")})

    def test_replicas_on_one_node(self) -> None:
        self.crowd(**{"x-swarm-defaults": False})
        self.follow(f"one-node/{self.name}_web")
        self.becomes(self.node_count, 2)

    @slow
    def test_replicas_spread_again(self) -> None:
        self.crowd()
        self.becomes(self.node_count, 2, seconds=300)

    def test_a_second_manager(self) -> None:
        self.assertEqual(self.advice("two-managers/cluster"), [])
        self.swarmctl("node", "promote", "n2")
        self.becomes(lambda: "Reachable" in self.swarmctl("node", "ls").text, True)
        self.follow("two-managers/cluster")
        self.becomes(lambda: self.bed.get("/nodes/n2").get("ManagerStatus"), None)

    def test_a_standby_copy(self) -> None:
        db = {"image": IMAGE, "command": "sleep 1d", "init": True, "volumes": ["data:/data"]}
        self.deploy({"services": {"db": db}, "volumes": {"data": {"x-standby": "30s"}}})
        self.becomes(lambda: len(self.advice(f"no-failover/{self.name}_data")), 1)
        self.assertIn("If manager n1 dies", self.swarmctl("status", "--all", must_succeed=False).stdout)


class RemovalWithoutANode(LabCase):
    workers, budget_seconds = 2, 60

    def test_the_wait_names_the_node(self) -> None:
        deploy = {"placement": {"constraints": ["node.role==worker"]}}
        db = {"image": IMAGE, "command": "sleep 1d", "init": True, "volumes": ["data:/data"], "deploy": deploy}
        self.deploy({"services": {"db": db}, "volumes": {"data": {"x-standby": "30s"}}})
        node = self.bed.get(f"/nodes/{self.tasks(f'{self.name}_db')[0]['NodeID']}")["Description"]["Hostname"]
        self.kill(node)
        self.becomes(lambda: self.bed.get(f"/nodes/{node}")["Status"]["State"], "down")
        output = self.swarmctl("stack", "rm", "--timeout=6s", self.name, must_succeed=False).output
        self.assertIn(f"node {node} is down", output)
        self.swarmctl(*shlex.split(output.split("`")[1])[1:])
        self.assertNotIn(self.name, self.swarmctl("network", "ls").text)
