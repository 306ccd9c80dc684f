"""`volume rm` keeps the data of a stopped stack."""

from harness import IMAGE, LabCase, eventually


class StoppedVolumes(LabCase):
    managers, workers, budget_seconds = 1, 1, 60

    def row(self) -> str:
        return self.swarmctl("exec", f"{self.name}_db.1", "sh", "-c", "cat /data/row || true").text

    def test_a_worker_asks_the_managers_and_only_force_deletes(self) -> None:
        deploy = {"placement": {"constraints": ["node.hostname==n2"]}, "update_config": {"monitor": "100ms"}}
        db = {"image": IMAGE, "init": True, "command": "sleep 999", "volumes": ["data:/data"], "deploy": deploy}
        self.deploy({"services": {"db": db}, "volumes": {"data": {}}})
        self.swarmctl("exec", f"{self.name}_db.1", "sh", "-c", "echo kept >/data/row")
        self.swarmctl("stack", "stop", self.name)
        removal = ("volume", "rm", f"{self.name}_data")
        self.fails_with(f"in use by {self.name}_db, stopped", self.docker, *removal, node="n2")
        self.swarmctl("volume", "create", "other", node="n2")
        self.swarmctl("volume", "rm", "other", node="n2")

        self.kill("n1")
        self.fails_with("a stopped service may use this volume", self.swarmctl, *removal, node="n2")
        self.start("n1")
        self.bed.wait_for_nodes()
        self.swarmctl("stack", "start", self.name)
        self.assertEqual(self.row(), "kept")

        self.swarmctl("stack", "stop", self.name)
        eventually(lambda: self.swarmctl(*removal, "--force", node="n2"))
        self.swarmctl("stack", "start", self.name)
        self.assertEqual(self.row(), "")
