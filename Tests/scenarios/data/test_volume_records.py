"""The cluster remembers a volume and its protection until somebody takes them away."""

from harness import IMAGE, LabCase, basic, slow

# Each task appends a line, so the file shows how many have started on this data.
COUNT = "echo start >>/data/log; exec sleep 9999"


class RecordCase(LabCase):
    workers = 1

    def file(self, volume: dict, **keys: object) -> dict:
        db = {
            "image": IMAGE,
            "init": True,
            "command": ["sh", "-c", COUNT],
            "volumes": ["data:/data"],
        }
        db["deploy"] = {"update_config": {"monitor": "1s"}}
        return {
            "version": "3.8",
            "services": {"db": db | keys},
            "volumes": {"data": volume},
        }

    def create(self, name: str, *words: str) -> str:
        options = [
            "-d",
            "--no-resolve-image",
            "--init",
            "--name",
            name,
            "--mount",
            f"src={name},dst=/data",
            *words,
        ]
        return self.swarmctl(
            "service", "create", *options, IMAGE, "sh", "-c", COUNT
        ).stderr

    def mount(self, service: str) -> dict:
        return self.bed.get("/swarm/volumes/slots", filters={"service": [service]})[0]

    def await_starts(self, service: str, count: int) -> None:
        self.becomes(
            lambda: self.swarmctl(
                "exec", f"{service}.1", "cat", "/data/log"
            ).text.split(),
            ["start"] * count,
        )

    def await_binding(self, service: str) -> None:
        self.becomes(lambda: "NodeID" in self.mount(service), True)

    def await_wait(self, service: str) -> None:
        self.becomes(
            lambda: (
                "was removed; "
                in self.swarmctl("service", "ps", "--no-trunc", service).text
            ),
            True,
        )
        self.assertEqual(self.tasks(service), [])

    def create_on_worker(self, services: dict[str, tuple[str, ...]]) -> None:
        self.swarmctl("node", "update", "--availability", "pause", "n1")
        for name, words in services.items():
            self.create(name, *words)
        for name in services:
            self.await_starts(name, 1)
            self.await_binding(name)
        self.swarmctl("node", "update", "--availability", "active", "n1")


@basic
class VolumeRecords(RecordCase):
    budget_seconds = 60

    def interval(self) -> str | None:
        spec = self.bed.get(f"/services/{self.name}_db")["Spec"]
        return spec["TaskTemplate"]["ContainerSpec"]["Mounts"][0]["VolumeOptions"][
            "Labels"
        ].get("swarm.standby")

    def test_dockers_client_keeps_the_standby_copy(self) -> None:
        db, file = f"{self.name}_db", self.file({"x-standby": "1s"})
        self.deploy(file)
        self.await_binding(db)
        for _ in range(2):
            self.assertIn(
                "keeps its standby copy", self.deploy(file, client="docker").output
            )
            self.assertEqual(self.interval(), "1s")
        self.docker("service", "rm", db)
        self.deploy(file, client="docker")
        self.assertEqual(self.interval(), "1s")
        self.deploy(self.file({"labels": {"swarm.standby": "false"}}), client="docker")
        self.assertEqual(self.interval(), "false")
        self.docker("service", "rm", db)

    def test_dockers_client_removes_its_own_label(self) -> None:
        self.deploy(self.file({"labels": {"swarm.standby": "1s"}}), client="docker")
        self.deploy(self.file({}), client="docker")
        self.assertIsNone(self.interval())
        self.docker("service", "rm", f"{self.name}_db")

    def test_reset_of_a_database(self) -> None:
        db, file = f"{self.name}_db", self.file({}, **{"x-sticky": True})
        file["services"]["db"]["deploy"]["placement"] = {
            "constraints": ["node.hostname==n1"]
        }
        self.deploy(file)
        self.await_binding(db)
        self.swarmctl("stack", "rm", self.name)
        self.becomes(
            lambda: self.swarmctl("volume", "rm", f"{self.name}_data").status, 0
        )
        self.deploy(file)
        self.await_starts(db, 1)

    def test_unnamed_volume_of_a_database_is_recorded_before_its_first_write(
        self,
    ) -> None:
        (self.folder / "Dockerfile").write_text(
            f'FROM {IMAGE}\nVOLUME /var/lib/mysql\nCMD ["sleep", "9999"]\n'
        )
        options = [
            "-d",
            "--no-resolve-image",
            "--init",
            "--constraint",
            "node.hostname==n1",
        ]
        for name in ("mariadb", "cache"):
            self.swarmctl("build", "-q", "-t", f"{name}:idle", self.folder)
            self.swarmctl(
                "service", "create", *options, "--name", f"idle-{name}", f"{name}:idle"
            )
            self.becomes(lambda name=name: len(self.tasks(f"idle-{name}")), 1)
        mounts = self.bed.get(
            "/swarm/volumes/slots", filters={"service": ["idle-mariadb", "idle-cache"]}
        )
        self.assertEqual([mount["Service"] for mount in mounts], ["idle-mariadb"])
        self.swarmctl("service", "rm", "idle-mariadb", "idle-cache")

    def test_removed_node(self) -> None:
        sticky = ("--label", "swarm.sticky=true")
        self.create_on_worker(
            {"cache": (), "kept": sticky, "again": sticky, "reset": sticky}
        )
        self.swarmctl("service", "rm", "again", "reset")
        self.assertIn(
            "kept.1 waits until you restore",
            self.swarmctl("node", "rm", "--force", "n2").stderr,
        )
        self.assertIn("volume again had on node n2 is gone", self.create("again"))
        self.swarmctl("volume", "rm", "reset")
        self.create("reset", *sticky)
        for service in ("kept", "again"):
            self.await_wait(service)
            self.swarmctl("volume", "use", service, "--empty")
        for service in ("cache", "kept", "again", "reset"):
            self.await_starts(service, 1)
        told = [
            line.strip()
            for line in self.swarmctl("status", must_succeed=False).text.splitlines()
            if ".1 has" in line
        ]
        self.assertEqual(
            told,
            ["cache.1 has gone on without the data that volume cache had on node n2"],
        )
        update = self.swarmctl(
            "service",
            "update",
            "-d",
            "--no-resolve-image",
            "--label-add",
            "a=b",
            "cache",
        )
        self.assertIn(told[0], update.stderr)


@slow
class BackupOutlivesNode(RecordCase):
    def test_task_waits_for_the_restore(self) -> None:
        repository = self.folder / "repository"
        self.swarmctl(
            "volume", "repository", "add", repository, RESTIC_PASSWORD="secret"
        )
        self.create_on_worker({"saved": ()})
        self.swarmctl("volume", "backup", "saved", "--to", repository)
        self.becomes(lambda: self.mount("saved").get("Protected"), True)
        self.docker("node", "rm", "--force", "n2")
        self.await_wait("saved")
        self.swarmctl("volume", "restore", "n1/saved", "--from", repository)
        self.await_starts("saved", 2)


@slow
class RecordsAfterRestore(RecordCase):
    def test_removing_an_unheard_node_ends_no_wait(self) -> None:
        self.create_on_worker({"plain": ()})
        self.swarmctl("backup", "--key-file", "key", "backup")
        former = self.swarmctl("node", "ls", "-q").text.split()
        self.kill("n2")
        self.swarmctl("leave", "--force")
        self.swarmctl(
            "restore",
            "--key-file",
            "key",
            "--advertise-addr",
            self.bed.address("n1"),
            "backup",
        )
        self.docker("node", "rm", "--force", *former)
        self.await_wait("plain")
        self.swarmctl("volume", "use", "plain", "--empty")
        self.await_starts("plain", 1)


@slow
class LeavingAfterMove(RecordCase):
    def test_leave_names_only_the_volume_that_has_not_moved(self) -> None:
        # Only the first task becomes healthy, so the move keeps the old volume.
        check = ("--health-cmd", "test $(wc -l </data/log) = 1")
        timing = ("--health-interval", "1s", "--health-start-period", "10m")
        self.create_on_worker({"moved": (*check, *timing), "kept": ()})
        self.swarmctl("volume", "move", "-d", "moved", "n1")
        self.becomes(
            lambda: list(self.bed.get("/volumes/moved", "n2").get("Status") or {}),
            ["Moved"],
        )
        self.assertIn("with this node: kept. ", self.swarmctl("leave", node="n2").stderr)
