"""A bind's folder is created once, and its task stays with it. Each node has a disk of its own."""

import unittest
from typing import Any

from bound_folders import COUNT, DATA, OTHER, DiskCase
from postgres import POSTGRES, build_postgres
from replica_data import service

from harness import Fault, slow


class CreatedFolders(DiskCase):
    budget_seconds, at_once = 60, 4

    def test_shared_and_nested_folders_are_created_on_one_node(self) -> None:
        self.on("n2", "mkdir", self.disk / "project")
        data = f"{self.disk}/project/a/data"
        services = {
            "writer": service(f"{data}:/d", script=COUNT),
            "reader": service(f"{data}:/d:ro"),
            "inner": service(f"{data}/inner:/d", deploy={"replicas": 2}),
            "agent": service(f"{self.disk}/state:/d", deploy={"mode": "global"}),
        }
        self.assertIn(f"Created folder {data} on node n2", self.up(**services))
        self.assertEqual([self.holders("project"), self.holders("state")], [["n2"], ["n1", "n2"]])
        self.becomes(lambda: self.starts("reader"), 1)
        self.assertNotRegex(self.up(**services), "Updating|Created folder")
        records = self.bed.get("/swarm/volumes/folders", stack=self.name)["Records"]
        self.assertEqual({(r["Node"], r["Created"]) for r in records if r["Path"] == data}, {("n2", True)})

    def test_a_folder_is_created_again_only_after_the_removal_of_its_stack(self) -> None:
        app = service(f"{self.disk}/data:/d", script=COUNT)
        self.up(app=app)
        [home] = self.holders("data")
        self.becomes(lambda: self.starts("app"), 1)
        self.on(home, "rm", "-r", self.disk / "data")
        self.swarmctl("service", "update", "-d", "--force", f"{self.name}_app")
        self.says("app", f"is missing on node {home}")
        self.assertEqual(self.holders("data"), [])
        self.down()
        self.up(app=app)
        self.becomes(lambda: self.starts("app"), 1)

    def test_a_moved_project_starts_empty_only_on_request(self) -> None:
        def app(project: str) -> dict[str, Any]:
            binds = f"{self.disk}/{project}/data:/d", f"{self.disk}/config.json:/config.json"
            return service(*binds, script=COUNT, user="1234:5")

        self.assertIn("config.json, which is named like a file", self.up(app=app("old")))
        [home] = self.holders("old")
        self.becomes(lambda: self.starts("app"), 1)
        self.on(home, "mkdir", "-p", self.disk / "empty/data")
        for project in ("new", "empty"):
            with self.assertRaisesRegex(Fault, f"has kept /d in {self.disk}/old/data on node {home}"):
                self.up(app=app(project))
        self.assertIn("it starts without them", self.up("--new-volumes", app=app("new")))
        self.assertEqual(self.holders("new"), [home])

    def test_files_and_sockets_are_not_created(self) -> None:
        binds = {"file": "/www/index.html", "app.sock": "/app.sock", "read": "/read:ro"}
        services = {
            name[:3]: service(f"{self.disk}/data-{name[:3]}:/d", f"{self.disk}/{name}:{target}")
            for name, target in binds.items()
        }
        self.up("--detach", **services)
        for name in binds:
            self.says(name[:3], f"does not exist: {self.disk}/{name}")
        self.assertEqual([self.on(node, "ls", self.disk).text for node in self.nodes], ["", ""])

    def test_tasks_go_straight_to_their_files_and_devices(self) -> None:
        self.on("n1", "touch", self.disk / "conf")
        self.on("n2", "mknod", self.disk / "stick", "c", "1", "3")
        services = {
            "first": service("a:/d"),
            "file": service("a:/d", f"{self.disk}/conf:/conf:ro", depends_on=["first"]),
            "device": service("b:/d", devices=[f"{self.disk}/stick:/dev/ttyUSB0"]),
        }
        self.deploy({"services": services, "volumes": {"a": {}, "b": {}}})
        self.assertEqual([self.places(key) for key in services], [["n1"], ["n1"], ["n2"]])
        self.assertNotIn("Rejected", self.swarmctl("stack", "ps", self.name).text)

    def test_the_volume_of_a_failed_attempt_holds_nothing(self) -> None:
        app = service("a:/d", f"{self.disk}/conf:/conf:ro", node="n1")
        self.deploy({"services": {"app": app}, "volumes": {"a": {}}}, "--detach")
        self.says("app", "Rejected")
        self.on("n2", "touch", self.disk / "conf")
        self.swarmctl("service", "update", "-d", "--constraint-rm=node.hostname==n1", f"{self.name}_app")
        self.becomes(lambda: self.places("app"), ["n2"])


class OtherFolders(DiskCase):
    budget_seconds = 60

    def test_a_start_on_the_files_of_another_node_is_named(self) -> None:
        def named() -> list[str]:
            advice = self.bed.get("/swarm/problems").get("Advice", [])
            return sorted(row["ID"] for row in advice if row["Kind"] == "other-folder")

        for node in self.nodes:
            self.on(node, "sh", "-c", f"cd {self.disk}; mkdir one two; touch one/log two/log file")
        # Files of one size and one second count as copies.
        self.on("n2", "sh", "-c", f"echo newer >{self.disk}/file")
        self.write("shared/log", "")
        self.set("n1", "pause")
        self.up(
            one=service(f"{self.disk}/one:/d"),
            two=service(f"{self.disk}/two:/d", deploy={"replicas": 2}),
            file=service(f"{self.disk}/file:/d/log"),
            reader=service(f"{self.disk}/two:/d:ro"),
            shared=service(f"{self.folder}/shared:/d", script=COUNT),
        )
        self.set("n1", "active")
        self.assertEqual(named(), [])
        self.assertIn(f"{self.name}_two ({self.disk}/two)", self.swarmctl("node", "drain", "n2").stderr)
        keys = ("one", "two", "file", "reader", "shared")
        self.becomes(lambda: [node for key in keys for node in self.places(key)], ["n1"] * 6)
        ids = [f"other-folder/{self.name}_{key}{self.disk}/{key}" for key in ("file", "one", "two")]
        self.becomes(named, ids)
        self.set("n2", "active")
        self.becomes(lambda: self.swarmctl("status", must_succeed=False).status, 0)
        self.swarmctl("status", "--dismiss", ids[2])
        self.assertNotIn(f"({self.disk}/two)", self.swarmctl("node", "drain", "n1").stderr)


class DrainedFolders(DiskCase):
    budget_seconds = 60

    def test_a_drain_moves_only_the_tasks_that_no_folder_holds(self) -> None:
        def anywhere(name: str, target: str = "/d") -> dict[str, Any]:
            bind = {"type": "bind", "source": f"{self.disk}/{name}", "target": target}
            return bind | {"bind": {"create_host_path": True}}

        self.set("n1", "pause")
        self.up(
            made=service(f"{self.disk}/made:/d", script=COUNT),
            db=service(anywhere("db", DATA), script=f"touch {DATA}/PG_VERSION"),
            cache=service(anywhere("cache")),
            shared=service(f"{self.folder}/shared:/d", script=COUNT),
        )
        self.on("n2", "touch", self.disk / "cache/from-its-operator")
        self.on("n1", "mkdir", self.disk / "made")
        self.set("n1", "active")
        self.drain("n2")
        for key in ("made", "db"):
            self.says(key, "is on node n2, which is drained")
        self.becomes(lambda: [self.places(key) for key in ("made", "db", "cache", "shared")], [[], [], ["n1"], ["n1"]])
        self.becomes(lambda: self.starts("shared"), 2)
        self.becomes(lambda: f"{self.name}_cache has left a folder behind" in self.status(), True)
        self.assertNotIn(f"{self.name}_shared", self.status())
        self.becomes(lambda: f"volume release {self.name}_db n2" in self.status(), True)
        self.swarmctl("service", "update", "-d", "--label-add=swarm.sticky=false", f"{self.name}_db")
        self.becomes(lambda: self.places("db"), ["n1"])
        self.set("n2", "active")
        self.becomes(lambda: self.starts("made"), 2)
        # The folder that was given up does not get its task back.
        self.swarmctl("service", "update", "--label-rm=swarm.sticky", "--force", f"{self.name}_db")
        self.assertEqual(self.places("db"), ["n1"])
        # A task follows a copy of its folder, and returns to the original only on request.
        self.set("n2", "drain")
        self.becomes(lambda: self.places("made"), [])
        self.on("n1", "touch", self.disk / "made/log")
        self.says("made", "the copy on node n1 differs")
        self.copy("made", "n1")
        self.becomes(lambda: (self.places("made"), self.starts("made")), (["n1"], 3))
        self.set("n2", "active")
        self.on("n2", "touch", self.disk / "made")
        self.drain("n1")
        self.says("made", "the copy on node n2 differs")
        self.follow_advice("made")
        self.becomes(lambda: (self.places("made"), self.starts("made")), (["n2"], 3))


@slow
class CopiedFolders(DiskCase):
    budget_seconds = 200

    def test_an_outdated_copy_does_not_replace_a_lost_one(self) -> None:
        self.set("n2", "pause")
        self.up(app=service(f"{self.disk}/data:/d", script=COUNT))
        self.set("n2", "active")
        self.drain("n1")
        self.says("app", "which is drained")
        self.copy("data", "n2", "--touch")
        self.becomes(lambda: (self.places("app"), self.starts("app")), (["n2"], 2))
        self.on("n1", "chmod", "-R", "g+w", self.disk / "data")
        self.set("n1", "active")
        self.kill("n2")
        self.says("app", "on node n1 is older than the copy")
        self.start("n2")
        self.becomes(lambda: self.places("app"), ["n2"])

    def test_a_prepared_task_gets_a_replaced_source(self) -> None:
        app = service(f"{self.disk}/data:/d", script=COUNT, node="n1", deploy={"restart_policy": {"delay": "15s"}})
        self.up(app=app)
        [task] = self.tasks(f"{self.name}_app")
        self.on("n1", "kill", "-9", task["Status"]["ContainerStatus"]["PID"])
        self.becomes(lambda: "ready" in [task["Status"]["State"] for task in self.bed.get("/tasks")], True)
        self.on("n1", "sh", "-c", f"cd {self.disk}; mv data old; mkdir data; seq 5 >data/log")
        self.becomes(lambda: self.starts("app"), 6)


@slow
class MirroredFolders(DiskCase):
    budget_seconds = 200

    def test_a_database_follows_the_copies_of_its_operator(self) -> None:
        self.on("n1", "mkdir", self.disk / "db")
        self.up(db=service(f"{self.disk}/db:{DATA}", script=f"echo 15 >{DATA}/PG_VERSION", node="n1"))
        self.copy("db", "n2")
        self.on("n2", "touch", self.disk / "db/converted")
        self.up(db=service(f"{self.disk}/db:{DATA}", node="n2"))
        self.set("n1", "pause")
        self.up(db=service(f"{self.disk}/db:{DATA}"))
        self.set("n1", "active")
        self.on("n2", "touch", self.disk / "db/row")
        self.copy("db", "n1")
        self.kill("n2")
        self.addCleanup(self.start, "n2")
        self.becomes(lambda: self.places("db"), ["n1"])


@slow
class RefusedMoves(DiskCase):
    budget_seconds = 200

    def test_a_volume_stays_with_the_folder_of_its_task(self) -> None:
        app = service("v:/d", f"{self.disk}/data:/data", script=f"{COUNT}; touch /data/file")
        self.deploy({"services": {"app": app}, "volumes": {"v": {}}})
        [home] = self.holders("data")
        self.drain(home)
        self.becomes(lambda: f"on node {home}, which is drained" in self.status(), True)
        self.set(home, "active")
        self.becomes(lambda: (self.places("app"), self.starts("app")), ([home], 2))

    def test_the_advice_moves_a_volume_and_a_folder_off_a_drained_node(self) -> None:
        app = service("v:/d", f"{self.disk}/data:/data", script=f"{COUNT}; echo kept >>/data/file")
        self.deploy({"services": {"app": app}, "volumes": {"v": {}}})
        [home] = self.holders("data")
        self.drain(home)
        self.becomes(lambda: f"copy {self.disk}/data to another node with" in self.status(), True)
        self.copy("data", OTHER[home])
        self.swarmctl("volume", "move", f"{self.name}_v", OTHER[home])
        self.becomes(lambda: self.places("app"), [OTHER[home]])
        self.becomes(lambda: self.starts("app"), 2)
        self.becomes(lambda: self.swarmctl("exec", f"{self.name}_app.1", "cat", "/data/file").text, "kept\nkept")

    def test_a_rebalance_leaves_replicas_with_their_folder(self) -> None:
        self.up(app=service(f"{self.disk}/data:/d", script=COUNT, deploy={"replicas": 2}))
        [home] = self.holders("data")
        stopped = self.swarmctl("service", "rebalance", f"{self.name}_app", must_succeed=False, seconds=200)
        self.assertIn(f"node {OTHER[home]} lacks its files", stopped.output)
        self.assertEqual(self.starts("app"), 2)


@unittest.skipUnless(POSTGRES.exists(), "needs PostgreSQL: make bench-deps")
class DatabaseCase(DiskCase):
    budget_seconds = 300

    def setUp(self) -> None:
        super().setUp()
        build_postgres(self)

    def database(self, source: object) -> dict[str, Any]:
        return {
            "image": "postgres:15",
            "environment": {"POSTGRES_PASSWORD_FILE": "/www/index.html"},
            "volumes": [f"{source}:{DATA}"],
        }

    def begin(self, db: dict[str, Any]) -> None:
        """Starts the database on n2, with one row."""
        self.set("n1", "pause")
        self.up(db=db)
        self.set("n1", "active")
        self.becomes(lambda: self.sql("create table photos as select 42"), "SELECT 1")

    def sql(self, text: str) -> str:
        return self.swarmctl("exec", f"{self.name}_db.1", "psql", "-U", "postgres", "-Atc", text).text

    def has_its_row(self, node: str) -> None:
        self.becomes(lambda: (self.places("db"), self.sql("select * from photos")), ([node], "42"))


@slow
class BoundDatabases(DatabaseCase):
    def test_a_shared_folder_moves(self) -> None:
        (self.folder / "db").mkdir()
        self.begin(self.database("./db"))
        self.drain("n2")
        self.has_its_row("n1")
        self.assertNotIn("gone on without", self.status())

    def test_a_database_waits_for_the_whole_copy(self) -> None:
        self.begin(self.database("./disk/db"))
        self.copy("db", "n1")
        self.sql("create table later as select 43")
        self.drain("n2")
        self.says("db", "the copy on node n1 differs")
        self.on("n1", "rm", "-r", self.disk / "db")
        self.says("db", "copy the folder to another node")
        self.copy("db", "n1", "--exclude=pg_xact")
        self.says("db", "the copy on node n1 differs")
        self.copy("db", "n1", "--skip-old-files")
        self.has_its_row("n1")
        self.assertEqual(self.sql("select * from later"), "43")

    def test_a_database_never_gets_an_empty_folder(self) -> None:
        db = self.database("./disk/db")
        self.begin(db)

        self.drain("n2")
        self.becomes(lambda: "swarmctl node update --availability active n2" in self.status(), True)
        self.down()
        self.up("--detach", db=db)
        self.says("db", "is on node n2, which is drained")
        self.swarmctl("node", "update", "--availability", "active", "n2")
        self.has_its_row("n2")

        self.kill("n2")
        self.says("db", "is on node n2, which is down")
        self.start("n2")
        self.has_its_row("n2")

        # A reboot after which the disk is mounted late.
        self.swarmctl("system", "stop", node="n2")
        self.kill("n2")
        (self.folder / "away").mkdir()
        self.on("n2", "mount", "--bind", self.disk, self.folder / "away")
        self.on("n2", "umount", self.disk)
        self.start("n2")
        self.says("db", "is not mounted on node n2")
        self.on("n2", "mount", "--bind", self.folder / "away", self.disk)
        self.has_its_row("n2")
        self.assertEqual(self.holders("db"), ["n2"])

        self.down()
        self.on("n2", "rm", "-r", self.disk / "db")
        self.begin(db)

        self.swarmctl("system", "stop", node="n2")
        self.swarmctl("node", "rm", "--force", "n2")
        self.says("db", "is on node n2, which was removed")
        self.on("n1", "sh", "-c", f"cd {self.disk}; mkdir db; echo 15 >db/PG_VERSION")
        self.says("db", "on node n1 may be incomplete")
        self.copy("db", "n1")
        self.says("db", "on node n1 is still being written")
        self.on("n1", "touch", self.disk / "db")
        self.has_its_row("n1")
