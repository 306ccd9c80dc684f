"""The names that a deployer's service may have in the network of another stack."""

from harness import IMAGE, LabCase, run

TASK = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL"}


class GuestNames(LabCase):
    budget_seconds = 30

    def join(self, owner: dict[str, object], guests: dict[str, object]) -> str:
        """Deploys the owner's services, and then the guests as a deployer. Returns the refusal, if there is one."""
        team, network = f"team{self.port}", f"{self.name}_default"
        self.deploy({"services": owner}, "-d")
        words = self.swarmctl("user", "add", team, "--deploy", team).stdout.split()
        self.swarmctl("stack", "allow", team, "--network", network)
        folder = {"DOCKER_CONFIG": str(self.folder)}
        run(self.lab.swarmctl, "context", "add", "lab", next(w for w in words if w.startswith("SWMINV-")), **folder)
        networks = {"default": {"external": True, "name": network}}
        path = self.write("team.yml", {"services": guests, "networks": networks})
        deploy = ("--context", "lab", "stack", "deploy", "-d", "--resolve-image=never", "-c", path, team)
        result = run(self.lab.swarmctl, *deploy, must_succeed=False, **folder)
        return result.stdout if result.returncode else ""

    def test_host_names_that_are_only_labels_stay_free(self) -> None:
        labelled, numbered = TASK | {"hostname": "shop"}, TASK | {"hostname": "web{{.Task.Slot}}"}
        owner = {"exporter": labelled, "proxy": numbered}
        self.assertEqual(self.join(owner, {"shop": TASK, "worker": labelled, "site": numbered}), "")

    def test_the_names_of_members_and_replicas_are_refused(self) -> None:
        owner = {"a": TASK | {"hostname": "zoo", "x-quorum": "z"}, "b": TASK | {"hostname": "pg{{.Task.Slot}}"}}
        refusal = self.join(owner, {"other": TASK | {"hostname": "zoo"}, "pg1": TASK})
        for name in ("zoo", "pg1"):
            self.assertIn(f"the name {name} would answer others", refusal)
