"""A request ends a volume's protection by what it declares, whichever client sends it."""

from harness import CLIENTS, IMAGE, LabCase, eventually, slow

# Its swarmctl declares no more than its spec.
STICKY = {"x-sticky": True}


class DeclaredProtection(LabCase):
    budget_seconds, at_once = 40, 3

    def setUp(self) -> None:
        # A stack with its folder's name gets a label, which would tell the clients apart too.
        self.name = f"{self.folder.name}-stack"

    def file(self, *names: str, **keys: object) -> dict:
        service = {"image": IMAGE, "init": True, "command": "sleep 9999", "volumes": ["data:/data"]} | keys
        return {"version": "3.8", "services": dict.fromkeys(names or ["db"], service), "volumes": {"data": {}}}

    def sticky(self) -> str | None:
        return self.bed.get(f"/services/{self.name}_db")["Spec"]["Labels"].get("swarm.sticky")

    def test_swarmctl_ends_it_with_a_file_without_the_key(self) -> None:
        self.deploy(self.file(**STICKY), "--detach")
        self.deploy(self.file(**STICKY), client="docker")
        self.assertEqual(self.sticky(), "true")
        self.deploy(self.file(), "--detach")
        self.assertIsNone(self.sticky())

    def test_dockers_client_ends_it_by_removing_the_label(self) -> None:
        self.deploy(self.file(**STICKY), "--detach")
        self.docker("service", "update", "-d", "--no-resolve-image", "--label-rm", "swarm.sticky", f"{self.name}_db")
        self.assertIsNone(self.sticky())

    def test_mount_keeps_its_standby_copy_at_another_target(self) -> None:
        def labels() -> dict:
            (mount,) = self.bed.get(f"/services/{self.name}")["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"]
            return mount.get("VolumeOptions", {}).get("Labels") or {}

        options = ["-d", "--no-resolve-image"]
        mount = f"src={self.name},dst=/0,volume-label=swarm.standby=30s"
        words = ["--init", "--name", self.name, "--mount", mount, IMAGE, "sleep", "1d"]
        self.swarmctl("service", "create", *options, *words)
        for old, client in enumerate(CLIENTS):
            words = [f"--mount-rm=/{old}", f"--mount-add=src={self.name},dst=/{old + 1}", self.name]
            answer = eventually(lambda c=client, w=words: self.client(c, "service", "update", *options, *w))
            self.assertIn("keeps its standby copy", answer.stderr)
            self.assertEqual(labels(), {"swarm.standby": "30s"})
        answer = self.swarmctl("service", "update", *options, f"--mount-add=src={self.name},dst=/2", self.name)
        self.assertIn("no longer asks for its standby copy", answer.stderr)
        self.assertEqual(labels(), {})

    def test_swarmctl_adds_an_equal_worker(self) -> None:
        self.deploy(self.file(**STICKY), "--detach")
        self.becomes(lambda: len(self.tasks(f"{self.name}_db")), 1)
        self.deploy(self.file("db", "second", **STICKY), "--detach")
        self.becomes(lambda: len(self.tasks(f"{self.name}_second")), 1)

    def test_service_that_dockers_client_renames_waits(self) -> None:
        keys = {"deploy": {"labels": {"swarm.sticky": "true"}}}
        self.deploy(self.file(**keys), client="docker")
        self.becomes(lambda: len(self.tasks(f"{self.name}_db")), 1)
        self.deploy(self.file("new", **keys), client="docker")
        listing = ["service", "ps", "--no-trunc", f"{self.name}_new"]
        self.becomes(lambda: "two writers" in self.swarmctl(*listing).text, True)
        self.assertEqual(self.tasks(f"{self.name}_new"), [])
        self.assertNotIn(f"twin-writers/{self.name}_data", self.swarmctl("status", "--all", must_succeed=False).text)

    def test_service_that_dockers_client_renames_and_changes_is_advice(self) -> None:
        def advice() -> list[dict]:
            own = f"joined-writer/{self.name}_data"
            return [item for item in self.bed.get("/swarm/problems").get("Advice", []) if item["ID"] == own]

        def add(file: dict, name: str, client: str) -> None:
            self.deploy(file, client=client)
            self.becomes(lambda: len(self.tasks(f"{self.name}_{name}")), 1)

        file = self.file()
        add(file, "db", "docker")
        file["services"] |= self.file("worker", command="sleep 2d")["services"]
        add(file, "worker", "swarmctl")
        self.assertEqual(advice(), [])
        add(self.file("new", command="sleep 1d", environment=["A=1"]), "new", "docker")
        (item,) = advice()
        formers = [f"{self.name}_{name}" for name in ("db", "worker")]
        removals = [remedy["Command"] for remedy in item["Remedies"][:2]]
        self.assertEqual(removals, [f"swarmctl service rm {name}" for name in formers])
        self.swarmctl("service", "rm", *formers)
        self.assertEqual(advice(), [])

    def test_twins_on_an_unprotected_volume_run_and_are_advice(self) -> None:
        def remedies() -> list[str]:
            own = f"twin-writers/{self.name}_data"
            advice = self.bed.get("/swarm/problems").get("Advice", [])
            return [remedy["Command"] for item in advice if item["ID"] == own for remedy in item["Remedies"]]

        def add(name: str, **keys: object) -> None:
            self.deploy(self.file(name, **keys), client="docker")
            self.becomes(lambda: len(self.tasks(f"{self.name}_{name}")), 1)

        add("db")
        add("helper", command="sleep 1d")
        self.assertEqual(remedies(), [])
        for index, (former, name) in enumerate([("db", "second"), ("second", "third")]):
            add(name)
            self.assertIn(f"volume {self.name}_data", self.swarmctl("status", "--all", must_succeed=False).stdout)
            words = remedies()[index].split()
            self.assertEqual(words[-1], f"{self.name}_{former}")
            self.swarmctl(*words[1:])
            self.assertEqual(remedies(), [])


@slow
class EqualWorkers(LabCase):
    """Docker's client creates the services of one file in any order, and does not say that they belong together."""

    def test_both_of_one_file_run_on_a_protected_volume(self) -> None:
        worker = {"image": IMAGE, "init": True, "command": "sleep 9999", "volumes": ["data:/data"]}
        worker["deploy"] = {"labels": {"swarm.sticky": "true"}}
        file = {"version": "3.8", "services": {"first": worker, "second": worker}, "volumes": {"data": {}}}
        for stack in (f"{self.name}-{number}" for number in range(3)):
            self.deploy(file, stack=stack, client="docker")
            self.becomes(lambda at=stack: [len(self.tasks(f"{at}_{name}")) for name in file["services"]], [1, 1])
