"""The names that a deployer's service may have in the network of another stack."""

from harness import IMAGE, LabCase, run

TASK = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL"}


class GuestNames(LabCase):
    budget_seconds = 60

    def join(self, owner: dict[str, object], guests: dict[str, object]) -> str:
        """Deploys the owner's services, and then the guests as a deployer. Returns the refusal, if there is one."""
        team, network = f"team{self.port}", f"{self.name}_default"
        self.deploy({"services": owner}, "-d")
        words = self.swarmctl("user", "add", team, "--deploy", team).stdout.split()
        self.swarmctl("stack", "allow", team, "--network", network)
        folder = {"DOCKER_CONFIG": str(self.folder)}
        run(self.lab.swarmctl, "context", "add", "lab", next(w for w in words if w.startswith("SWMINV-")), **folder)
        return self.deploy_guests(guests)

    def deploy_guests(self, guests: dict[str, object]) -> str:
        team, folder = f"team{self.port}", {"DOCKER_CONFIG": str(self.folder)}
        networks = {"default": {"external": True, "name": f"{self.name}_default"}}
        path = self.write("team.yml", {"services": guests, "networks": networks})
        deploy = ("--context", "lab", "stack", "deploy", "-d", "--resolve-image=never", "-c", path, team)
        result = run(self.lab.swarmctl, *deploy, must_succeed=False, **folder)
        self.printed = result.stdout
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

    def test_guest_that_has_the_name_of_a_replica_is_updated(self) -> None:
        self.assertEqual(self.join({"db": TASK}, {"pg1": TASK}), "")
        self.deploy({"services": {"db": TASK | {"hostname": "pg{{.Task.Slot}}"}}}, "-d")
        self.assertEqual(self.deploy_guests({"pg1": TASK | {"environment": ["V=2"]}}), "")

    def test_both_are_warned_and_the_guest_takes_no_second_name(self) -> None:
        self.join({"db": TASK}, {"pg1": TASK})
        replicas = TASK | {"hostname": "pg{{.Task.Slot}}", "deploy": {"replicas": 2}}
        warning = f"the name pg1 leads to the service team{self.port}_pg1"
        self.assertIn(warning, self.deploy({"services": {"db": replicas}}, "-d").output)
        self.deploy_guests({"pg1": TASK | {"environment": ["V=2"]}})
        self.assertIn(warning, self.printed)
        self.assertIn("the name pg2 would answer others", self.deploy_guests({"pg1": TASK, "pg2": TASK}))
