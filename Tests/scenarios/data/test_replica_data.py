"""Replicas keep their own volumes, and the services of a compose file see each other's files on several nodes."""

import re
from typing import Any

from replica_data import service

from harness import IMAGE, LabCase, Result, eventually, slow
from harness.hosts import HostCase

# The first task on a volume leaves its host name there.
MARK = "[ -e /d/mark ] || hostname >/d/mark"


class DataCase(LabCase):
    managers, workers = 1, 1

    def places(self, key: str) -> list[str]:
        """The nodes of a service's running tasks, by slot."""
        names = {
            node["ID"]: node["Description"]["Hostname"]
            for node in self.bed.get("/nodes")
        }
        tasks = sorted(self.tasks(f"{self.name}_{key}"), key=lambda task: task["Slot"])
        return [names[task["NodeID"]] for task in tasks]

    def read(self, task: str, *paths: str) -> str:
        return self.swarmctl("exec", f"{self.name}_{task}", "cat", *paths).text


class SharedFiles(DataCase):
    budget_seconds, at_once = 60, 3

    def test_services_that_a_later_one_joins_start_where_it_may_run(self) -> None:
        keys = ["a", "b", "c"]
        services = {
            key: service(f"{key}:/v", script=f"echo {key} >/v/f") for key in keys
        }
        services["all"] = service(
            *[f"{key}:/{key}" for key in keys], node="n2", depends_on=keys
        )
        file = {"services": services, "volumes": {key: {} for key in keys}}
        self.deploy(file)
        self.becomes(lambda: self.read("all.1", "/a/f", "/b/f", "/c/f").split(), keys)
        self.assertNotIn("Updating", self.deploy(file).output)

    def test_a_missing_read_only_folder_ends_the_deployment_with_the_remedy(
        self,
    ) -> None:
        failed = self.deploy(
            {"services": {"app": service("./inbox:/inbox:ro")}},
            "--timeout=50s",
            must_succeed=False,
        )
        self.assertNotEqual(failed.status, 0)
        self.assertIn("mkdir", failed.stderr.splitlines()[-1])
        self.assertNotIn("not complete after", failed.stderr)
        (self.folder / "inbox").mkdir()
        self.deploy({"services": {"app": service("./inbox:/inbox:ro")}})

    @slow
    def test_a_folder_that_another_service_creates_is_waited_for(self) -> None:
        (self.folder / "data").mkdir()
        maker = service("./data:/data", script="sleep 6; mkdir /data/inbox")
        self.deploy(
            {"services": {"maker": maker, "app": service("./data/inbox:/inbox:ro")}}
        )

    @slow
    def test_a_folder_that_only_one_node_has_is_found(self) -> None:
        for node in self.nodes:
            self.on(node, "mkdir", f"/var/lib/swarm/only-{node}")
            (self.folder / node).symlink_to(f"/var/lib/swarm/only-{node}")
        self.deploy(
            {"services": {node: service(f"./{node}:/d") for node in self.nodes}}
        )
        self.assertEqual([self.places(node) for node in self.nodes], [["n1"], ["n2"]])

    def test_a_writer_and_a_reader_stay_with_their_bind(self) -> None:
        bind = {"type": "bind", "source": f"/var/lib/swarm/{self.name}", "target": "/d"}
        bind["bind"] = {"create_host_path": True}
        for version, lines in [("1", ["1"]), ("2", ["1", "2"])]:
            writer = service(bind, script=f"echo {version} >>/d/log")
            self.deploy(
                {
                    "services": {
                        "writer": writer,
                        "reader": service(bind | {"read_only": True}),
                    }
                }
            )
            self.becomes(lambda: self.read("reader.1", "/d/log").split(), lines)

    @slow
    def test_a_job_sees_the_volume_of_its_service(self) -> None:
        job = {
            "image": IMAGE,
            "command": "touch /d/migrated",
            "volumes": ["d:/d"],
            "depends_on": ["db"],
        }
        job["deploy"] = {"mode": "replicated-job"}
        self.deploy(
            {"services": {"db": service("d:/d"), "migrate": job}, "volumes": {"d": {}}}
        )
        self.read("db.1", "/d/migrated")

    def test_a_renamed_service_is_noticed_at_another_target(self) -> None:
        self.deploy({"services": {"db": service(f"{self.folder}:/old")}})
        refused = self.deploy(
            {"services": {"store": service(f"{self.folder}:/new")}}, must_succeed=False
        )
        self.assertIn(f"together with {self.name}_db", refused.stderr)


class ReplicaVolumes(DataCase):
    budget_seconds = 120

    def up(self, **keys: Any) -> Result:
        members = service("d:/d", script=MARK, deploy={"replicas": 2}, **keys)
        return self.deploy(
            {
                "services": {"m": members},
                "volumes": {"d": {"name": self.name + "-{{.Task.Slot}}"}},
            }
        )

    def marks(self) -> list[str]:
        return [self.read(f"m.{slot}", "/d/mark") for slot in (1, 2)]

    def begin(self, **keys: Any) -> list[str]:
        """Returns the replicas' data, once the managers know their volumes."""
        self.assertEqual("x-sticky" in self.up(**keys).stderr, not keys)
        self.assertEqual(sorted(self.places("m")), ["n1", "n2"])
        self.becomes(
            lambda: self.swarmctl("volume", "ls", "--cluster", "-q").text.count(
                self.name
            ),
            2,
        )
        return eventually(self.marks)

    def boot(self, node: str) -> None:
        self.kill(node)
        self.start(node)
        self.bed.wait_for_nodes()

    def test_a_replica_waits_for_a_reboot_and_moves_in_a_drain(self) -> None:
        marks = self.begin()
        self.swarmctl("system", "stop", node="n2")
        listing = ("service", "ps", "--no-trunc", f"{self.name}_m")
        self.becomes(
            lambda: "n2, which was shut down" in self.swarmctl(*listing).text, True
        )
        self.boot("n2")
        self.becomes(self.marks, marks)
        self.addCleanup(self.swarmctl, "node", "update", "--availability=active", "n2")
        self.swarmctl("node", "update", "--availability=drain", "n2")
        self.becomes(lambda: self.places("m"), ["n1", "n1"])
        self.becomes(self.marks, marks)

    def test_replicas_keep_anonymous_volumes_after_an_outage(self) -> None:
        members = service("/d", node="n2", deploy={"replicas": 2})
        # Stopping takes longer than a node waits for the handover of a volume.
        script = f"{MARK}; trap 'sleep 12; hostname >>/d/ended; exit' TERM; sleep 1d & wait"
        members |= {"command": ["sh", "-c", script], "stop_grace_period": "30s"}
        self.deploy({"services": {"m": members}})
        marks, name = eventually(self.marks), f"{self.name}_m"
        self.bed.control("partition", "n2")
        try:
            self.becomes(lambda: self.tasks(name), [])
        finally:
            self.bed.control("heal")
        self.becomes(lambda: len(self.tasks(name)), 2)
        self.assertEqual(self.marks(), marks)
        self.assertEqual([self.read(f"m.{slot}", "/d/ended") for slot in (1, 2)], marks)
        tasks = self.bed.get("/tasks", filters={"service": [name]})
        self.assertNotIn("failed", [task["Status"]["State"] for task in tasks])

    @slow
    def test_a_cache_does_not_wait(self) -> None:
        self.begin(**{"x-sticky": False})
        self.addCleanup(self.boot, "n2")
        self.swarmctl("system", "stop", node="n2")
        self.becomes(lambda: self.places("m"), ["n1", "n1"])

    @slow
    def test_new_replicas_start_on_their_restored_volumes(self) -> None:
        marks, places, repository = (
            self.begin(),
            self.places("m"),
            self.folder / "repository",
        )
        self.swarmctl(
            "volume", "repository", "add", repository, RESTIC_PASSWORD="secret"
        )
        volumes = [f"{self.name}-{slot}" for slot in (1, 2)]
        for volume in volumes:
            self.swarmctl("volume", "backup", volume, "--to", repository)
        self.swarmctl("stack", "rm", self.name)
        for volume, node in zip(volumes, places, strict=True):
            eventually(
                lambda volume=volume, node=node: self.swarmctl(
                    "volume", "rm", volume, node=node
                )
            )
        for volume in volumes:
            self.swarmctl("volume", "restore", f"n2/{volume}", "--from", repository)
        self.up()
        self.becomes(self.marks, marks)


class AnonymousVolumes(DataCase, HostCase):
    """Nodes report an anonymous volume only once it is written, which may be after the next task has got its node."""

    budget_seconds = 60

    def availability(self, node: str, state: str) -> None:
        self.swarmctl("node", "update", f"--availability={state}", node)

    def begin_on_the_fuller_node(self, replicas: int, *volumes: str) -> list[str]:
        """Returns the host names, which the tasks write when they stop."""
        script = "trap 'hostname >>/d/ended; exit' TERM; sleep 1d & wait"
        member = service("/d", *volumes, deploy={"replicas": replicas}) | {"command": ["sh", "-c", script]}
        self.addCleanup(self.availability, "n1", "active")
        self.availability("n1", "pause")
        services = {"m": member, "filler": service(deploy={"replicas": 3})}
        self.deploy({"services": services, "volumes": {volume.split(":")[0]: {} for volume in volumes}})
        self.availability("n1", "active")
        return [self.read(f"m.{slot + 1}", "/etc/hostname") for slot in range(replicas)]

    def update_after_first_write(self, replicas: int) -> None:
        names = self.begin_on_the_fuller_node(replicas)
        self.swarmctl("service", "update", "--force", f"{self.name}_m")
        self.assertEqual([self.read(f"m.{slot + 1}", "/d/ended") for slot in range(replicas)], names)

    def test_an_update_keeps_what_a_task_first_writes_when_it_stops(self) -> None:
        self.update_after_first_write(replicas=1)

    def drain_before_first_write(self, *volumes: str) -> None:
        names = self.begin_on_the_fuller_node(1, *volumes)
        self.addCleanup(self.availability, "n2", "active")
        self.availability("n2", "drain")
        self.becomes(lambda: self.places("m"), ["n1"])
        self.assertEqual([self.read("m.1", "/d/ended")], names)

    def test_a_drain_moves_what_a_task_first_writes_when_it_stops(self) -> None:
        self.drain_before_first_write()

    @slow
    def test_it_follows_a_named_volume_too(self) -> None:
        self.drain_before_first_write("rows:/rows")

    def test_a_volume_with_the_images_files_is_renewed_until_it_is_written(self) -> None:
        script = "trap '[ ! -e /save ] || hostname >/bin/ended; exit' TERM; sleep 1d & wait"
        self.deploy({"services": {"m": service("/bin", node="n2") | {"command": ["sh", "-c", script]}}})
        self.swarmctl("exec", f"{self.name}_m.1", "touch", "/save")
        name = self.read("m.1", "/etc/hostname")
        self.swarmctl("service", "update", "--force", f"{self.name}_m")
        self.assertEqual(self.read("m.1", "/bin/ended"), name)

    @slow
    def test_replicas_keep_their_volumes_if_their_node_reboots_during_an_update(self) -> None:
        def marks() -> list[str]:
            return [self.read(f"m.{slot}", "/d/mark") for slot in (1, 2, 3)]

        def versions() -> list[str]:
            return [self.swarmctl("exec", f"{name}.{slot}", "sh", "-c", "echo $VERSION").text for slot in (1, 2, 3)]

        def is_updating() -> bool:
            return len(self.bed.get("/tasks", filters={"service": [name]})) > 3

        name = f"{self.name}_m"
        pace = {"replicas": 3, "update_config": {"parallelism": 3, "failure_action": "continue"}}
        self.deploy({"services": {"m": service("/d", script=MARK, node="n2", deploy=pace)}})
        before = eventually(marks)
        self.becomes(lambda: self.swarmctl("volume", "ls", "--cluster").text.count(name), 3)
        # The node prepares the update's tasks while the managers restart the old version.
        self.crash_node("n2")
        self.swarmctl("service", "update", "--detach", "--env-add=VERSION=2", name)
        self.becomes(is_updating, True)
        self.start("n2")
        self.becomes(versions, ["2"] * 3)
        self.assertEqual(marks(), before)

    def test_replicas_keep_it_too_and_scaling_reports_no_loss(self) -> None:
        self.update_after_first_write(replicas=2)
        for replicas in (1, 2):
            scaled = self.swarmctl("service", "scale", f"{self.name}_m={replicas}")
            self.assertNotIn("has gone on without", scaled.output)

    @slow
    def test_a_renamed_service_names_the_former_one_that_still_writes(self) -> None:
        def file(key: str) -> dict[str, Any]:
            return {"services": {key: service("/d", script=MARK)}}

        self.deploy(file("db"))
        mark = eventually(lambda: self.read("db.1", "/d/mark"))
        self.becomes(lambda: f"{self.name}_db" in self.swarmctl("volume", "ls", "--cluster").text, True)
        refused = self.deploy(file("store"), "--prune", must_succeed=False).stderr
        self.swarmctl(*re.findall("`swarmctl (volume use [^`]+)`", refused)[-1].split(), "--detach")
        listing = ("service", "ps", "--no-trunc", f"{self.name}_store")
        self.becomes(lambda: f"`swarmctl service rm {self.name}_db`" in self.swarmctl(*listing).text, True)
        self.swarmctl("service", "rm", f"{self.name}_db")
        self.becomes(lambda: self.read("store.1", "/d/mark"), mark)
