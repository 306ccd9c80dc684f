"""A task stays with a folder that it has written to, although every node has that path, as after `git clone`."""

import shlex
import shutil
import unittest
from typing import Any

from bound_folders import COUNT, DiskCase
from replica_data import service

from harness import releases, slow

STICKY = {"x-sticky": True}
STOPS_ON_REQUEST = "trap 'until [ -e /d/stop ]; do sleep 0.2; done; exit' TERM; sleep 1d & wait"


class CheckoutCase(DiskCase):
    def checkout(self, name: str, script: str = COUNT, *others: str, **keys: Any) -> dict[str, Any]:
        """A service whose folder has a tracked file on each node."""
        for node in self.nodes:
            self.on(node, "sh", "-c", f"mkdir -p {self.disk}/{name}; echo 1 >{self.disk}/{name}/settings")
        return service(f"{self.disk}/{name}:/d", *others, script=script, **keys)

    def bound_volume(self, name: str, flags: str = "bind") -> dict[str, Any]:
        """A volume whose folder has a tracked file on each node."""
        self.checkout(name)
        return {"driver_opts": {"type": "none", "o": flags, "device": f"{self.disk}/{name}"}}

    def begin_on_n2(self, volumes: dict[str, Any] | None = None, **services: dict[str, Any]) -> None:
        self.set("n1", "pause")
        self.set("n2", "active")
        share = {"driver_opts": {"type": "none", "o": "bind", "device": str(self.folder / "shared")}}
        self.deploy({"services": services, "volumes": {"v": {}, "share": share} | (volumes or {})})
        self.set("n1", "active")


class WrittenFolders(CheckoutCase):
    budget_seconds = 120

    def test_a_drain_names_and_holds_only_the_writers(self) -> None:
        self.write("shared/log", "")
        for node in self.nodes:
            self.on(node, "touch", self.disk / "file")
        # The write is deeper than a bounded search would look.
        self.on("n2", "sh", "-c", f"mkdir -p {self.disk}/media/a/b; cd {self.disk}/media/a; seq 20000 | xargs touch")
        held = {
            "vault": self.checkout("vault"),
            "logs": self.checkout("logs"),
            "media": self.checkout("media", "echo 1 >/d/a/b/film"),
            "file": service(f"{self.disk}/file:/d/log", script=COUNT),
            "reader": service(f"{self.disk}/vault:/d:ro"),
        }
        free = {
            "config": self.checkout("config", "cat /d/settings"),
            "cache": self.checkout("cache", **{"x-sticky": False}),
            "shared": service(f"{self.folder}/shared:/d", script=COUNT),
            "mounted": service("share:/d"),
        }
        saver = self.checkout("saver", f"trap '{COUNT}; exit' TERM; sleep 1d & wait")
        self.begin_on_n2(**held, **free, saver=saver)
        self.on("n2", "sh", "-c", f"echo 2 >{self.disk}/config/settings")

        drain = shlex.join(map(str, self.command("swarmctl", "node", "drain", "n2")))
        asked = self.execute("script", "-qec", drain, "/dev/null", input="n\n", must_succeed=False)
        self.assertIn("Drain anyway?", asked.output)
        self.assertEqual({key for key in held | free if f"{self.name}_{key} stops: " in asked.output}, set(held))
        self.assertRegex(asked.output, f"can damage the data of .*{self.name}_mounted")
        self.assertEqual(self.bed.get("/nodes/n2")["Spec"]["Availability"], "active")

        self.drain("n2")
        self.becomes(lambda: [self.places(key) for key in free], [["n1"]] * 4)
        for key in (*held, "saver"):
            self.says(key, "on node n1 differs")
        self.follow_advice("logs")
        for key in ("vault", "file"):
            self.copy(key, "n1")
        moved = ("logs", "vault", "reader", "file")
        self.becomes(lambda: [self.places(key) for key in moved], [["n1"]] * 4)
        self.becomes(lambda: [self.starts(key) for key in moved], [1, 2, 2, 2])
        self.set("n2", "active")
        self.becomes(lambda: [self.places(key) for key in ("media", "saver")], [["n2"]] * 2)

    def test_the_remedies_work_for_sticky_services(self) -> None:
        self.on("n2", "sh", "-c", f"cd {self.disk}; echo 1 >proxy.conf")
        self.begin_on_n2(
            proxy=service(f"{self.disk}/proxy.conf:/proxy.conf:ro", **STICKY),
            web=self.checkout("web", "true", **STICKY),
            pair=self.checkout("pair", f"{COUNT}; {STOPS_ON_REQUEST}", deploy={"replicas": 2}, **STICKY)
            | {"stop_grace_period": "2m"},
            shrunk=self.checkout("shrunk", deploy={"replicas": 2}, **STICKY),
            both=self.checkout("both", f"{COUNT}; echo kept >>/v/row", "v:/v", **STICKY),
        )
        self.on("n2", "touch", self.disk / "web/upload")
        self.swarmctl("service", "scale", f"{self.name}_shrunk=1")
        notice = self.swarmctl("node", "drain", "n2").stderr
        self.assertIn(f"{self.name}_proxy stops: no other node has {self.disk}/proxy.conf", notice)
        for key in ("web", "pair", "both"):
            self.assertRegex(notice, f"{self.name}_{key} stops: .*volume release {self.name}_{key} n2")
        self.says("web", "on node n1 differs")
        self.says("pair", "its folders are on node n2")
        self.says("both", "its volumes are on node n2")
        self.fails_with("still runs on node n2", self.swarmctl, "volume", "release", f"{self.name}_pair", "n2")
        self.on("n2", "touch", self.disk / "pair/stop")
        self.becomes(lambda: self.swarmctl("ps", "-q", node="n2").text, "")
        for path in ("proxy.conf", "web", "pair", "shrunk"):
            self.copy(path, "n1")
        for key in ("pair", "both"):
            self.swarmctl("volume", "release", "-d", f"{self.name}_{key}", "n2")
        self.swarmctl("volume", "move", f"{self.name}_v", "n1")
        self.becomes(lambda: [n for key in ("proxy", "web", "pair", "both") for n in self.places(key)], ["n1"] * 5)
        self.becomes(lambda: self.starts("pair"), 4)
        self.becomes(lambda: self.swarmctl("exec", f"{self.name}_both.1", "cat", "/v/row").text, "kept\nkept")
        # A replica that returns joins the other, and not the outdated folder.
        self.becomes(lambda: self.places("shrunk"), ["n1"])
        self.set("n2", "active")
        self.swarmctl("service", "scale", f"{self.name}_shrunk=2")
        self.assertEqual(self.places("shrunk"), ["n1", "n1"])

    def test_the_remedies_name_a_file_that_the_other_node_lacks(self) -> None:
        def file(key: str) -> str:
            self.on("n2", "sh", "-c", f"echo 1 >{self.disk}/{key}.conf")
            return f"{self.disk}/{key}.conf:/{key}.conf:ro"

        self.on("n2", "mkdir", self.disk / "data", self.disk / "logs")
        folders = (f"{self.disk}/data:/d", f"{self.disk}/logs:/logs")
        self.begin_on_n2(
            db=service("v:/d", file("db"), script=COUNT),
            site=service(*folders, file("site"), script=f"{COUNT}; touch /logs/access"),
            proxy=self.checkout("proxy", COUNT, file("proxy")),
        )
        notice = self.swarmctl("node", "drain", "n2").stderr
        move = f"volume move {self.name}_v NODE"
        self.assertRegex(notice, f"_db stops: no other node has {self.disk}/db.conf; .*{move}")
        self.assertRegex(notice, f"_site stops: its folders {self.disk}/data and {self.disk}/logs stay .*/site.conf")
        self.assertRegex(notice, "_proxy stops: .*/proxy.conf")

        self.says("site", f"{self.disk}/logs; the new node must also have {self.disk}/site.conf")
        self.becomes(lambda: self.places("site"), [])
        for path in ("data", "logs"):
            self.copy(path, "n1")
        self.says("site", f"its node must have {self.disk}/site.conf")
        self.says("proxy", f"the new node must also have {self.disk}/proxy.conf")
        self.swarmctl("volume", "release", "-d", f"{self.name}_proxy", "n2")
        self.says("proxy", f"its node must have {self.disk}/proxy.conf")
        self.says("db", f"{move}` takes them to another node; the new node must have {self.disk}/db.conf")
        self.assertNotIn("mkdir", self.swarmctl("service", "ps", "--no-trunc", f"{self.name}_db").text)

        for key in ("db", "site", "proxy"):
            self.copy(f"{key}.conf", "n1")
        self.swarmctl(*move.replace("NODE", "n1").split())
        self.becomes(lambda: [self.places(key) for key in ("db", "site", "proxy")], [["n1"]] * 3)
        self.becomes(lambda: [self.starts(key) for key in ("db", "site", "proxy")], [2, 2, 1])

    def test_a_writer_waits_for_its_lost_node_until_it_is_released(self) -> None:
        self.begin_on_n2(
            vault=self.checkout("vault"), web=self.checkout("web", **STICKY), config=self.checkout("config", "true")
        )
        # A later checkout must not pass for a mirror.
        self.on("n1", "touch", self.disk / "vault/settings")
        self.kill("n2")
        self.addCleanup(self.start, "n2")
        self.becomes(lambda: self.places("config"), ["n1"])
        self.says("vault", "n2, which is down")
        for key in ("vault", "web"):
            self.becomes(lambda key=key: f"volume release {self.name}_{key} n2" in self.status(), True)
            self.assertNotIn("n1", self.places(key))
            self.swarmctl("volume", "release", f"{self.name}_{key}", "n2")
            self.assertEqual((self.places(key), self.starts(key)), (["n1"], 1))


class VolumesOfPaths(CheckoutCase):
    """The `device` of a volume with `o: bind` or `o: loop` holds its task as the source of a bind does."""

    budget_seconds = 120

    def test_a_drain_holds_the_writers_of_local_folders(self) -> None:
        self.write("shared/log", "")
        volumes = {key: self.bound_volume(key) for key in ("config", "cache")}
        volumes |= {"vault": self.bound_volume("vault", "rw,bind"), "logs": self.bound_volume("logs", "rbind")}
        held = {key: service(f"{key}:/d", script=COUNT) for key in ("vault", "logs")}
        free = {
            "config": service("config:/d", script="cat /d/settings"),
            "cache": service("cache:/d", script=COUNT, **{"x-sticky": False}),
            "shared": service("share:/d", script=COUNT),
        }
        self.begin_on_n2(volumes, **held, **free)
        self.becomes(lambda: [self.starts(key) for key in held], [1, 1])

        self.addCleanup(self.set, "n2", "active")
        notice = self.swarmctl("node", "drain", "n2").stderr
        self.assertEqual({key for key in held | free if f"{self.name}_{key} stops: " in notice}, set(held))
        self.becomes(lambda: [self.places(key) for key in free], [["n1"]] * 3)
        for key in held:
            self.says(key, "on node n1 differs")
        self.follow_advice("logs")
        self.copy("vault", "n1")
        self.becomes(lambda: [self.places(key) for key in held], [["n1"]] * 2)
        self.becomes(lambda: [self.starts(key) for key in ("vault", "logs", "shared")], [2, 1, 2])

        self.down()
        self.swarmctl("volume", "rm", f"{self.name}_vault")
        self.assertEqual(self.holders("vault/log"), ["n1", "n2"])

    def test_a_lost_node_holds_its_writer_unless_the_folder_is_on_a_share(self) -> None:
        # Like NFS, ramfs is none of the file systems that a node takes for its own disk.
        for node in self.nodes:
            self.on(node, "sh", "-c", f"mkdir {self.disk}/nas && mount -t ramfs nas {self.disk}/nas")
        volumes = {"vault": self.bound_volume("vault"), "uploads": self.bound_volume("nas/uploads")}
        self.begin_on_n2(volumes, **{key: service(f"{key}:/d", script=COUNT) for key in volumes})
        self.becomes(lambda: len(self.bed.get("/swarm/volumes/stops", nodes="n2")), 1)
        self.kill("n2")
        self.becomes(lambda: self.places("uploads"), ["n1"])
        self.says("vault", "n2, which is down")
        self.start("n2")
        self.becomes(lambda: self.places("vault"), ["n2"])

    @unittest.skipUnless(shutil.which("mkfs.ext4"), "there is no mkfs.ext4: make test-deps")
    def test_a_task_goes_to_its_disk_image_and_follows_a_copy(self) -> None:
        image = self.disk / "disk.img"
        self.on("n2", "mkfs.ext4", "-q", image, "4M")
        volumes = {"disk": {"driver_opts": {"type": "ext4", "o": "loop", "device": str(image)}}}
        self.deploy({"services": {"vault": service("disk:/d", script=COUNT)}, "volumes": volumes})
        tasks = self.bed.get("/tasks", filters={"service": [f"{self.name}_vault"]})
        self.assertEqual((self.places("vault"), len(tasks)), (["n2"], 1))
        self.on("n1", "sh", "-c", f"mkfs.ext4 -q {image} 4M && touch -d yesterday {image}")

        self.drain("n2")
        self.says("vault", "on node n1 differs")
        self.becomes(lambda: self.on("n2", "losetup", "--associated", image).text, "")
        self.copy("disk.img", "n1")
        self.becomes(lambda: self.places("vault"), ["n1"])
        self.becomes(lambda: self.starts("vault"), 2)


class ReplicasWithWrittenFolders(CheckoutCase):
    managers, workers = 1, 2
    budget_seconds = 120

    def scale(self, replicas: int, *keys: str) -> str:
        return self.swarmctl("service", "scale", *(f"{self.name}_{key}={replicas}" for key in keys)).output

    def test_replicas_join_their_folder_and_leave_it_together(self) -> None:
        self.write("shared/log", "")
        free = {
            "cache": self.checkout("cache", **{"x-sticky": False}),
            "config": self.checkout("config", "cat /d/settings"),
            "share": service(f"{self.folder}/shared:/d", script=COUNT),
        }
        held = {
            "web": self.checkout("web"),
            "reader": service(f"{self.disk}/web:/d:ro"),
            "vault": self.checkout("vault"),
        }
        self.set("n3", "pause")
        self.begin_on_n2(**free, **held)
        self.set("n3", "active")
        self.up(**free, **held, logs=self.checkout("logs", deploy={"replicas": 3}))
        self.becomes(lambda: [self.starts(key) for key in held], [1, 1, 1])

        said = self.scale(3, *free, *held)
        self.assertEqual([self.places(key) for key in held], [["n2"] * 3] * 3)
        self.assertEqual([self.places(key) for key in (*free, "logs")], [["n1", "n2", "n3"]] * 4)
        self.assertIn(f"{self.name}_web run on node n2, because they share the folder {self.disk}/web", said)
        self.assertNotRegex(said, "replicas of .*_(cache|config) run")
        self.swarmctl("service", "update", "--force", "--update-parallelism=3", f"{self.name}_web")
        self.becomes(lambda: self.starts("web"), 6)

        self.addCleanup(self.set, "n2", "active")
        notice = self.swarmctl("node", "drain", "n2").stderr
        self.assertEqual({key for key in (*free, *held, "logs") if f"{self.name}_{key} stops: " in notice}, set(held))
        self.becomes(lambda: self.swarmctl("ps", "-q", node="n2").text, "")
        self.becomes(lambda: [len(self.places(key)) for key in (*free, "logs")], [3] * 4)
        for key in held:
            self.says(key, "differs")
        self.copy("web", "n1")
        self.becomes(lambda: [self.places(key) for key in ("web", "reader")], [["n1"] * 3] * 2)
        self.becomes(lambda: self.starts("web"), 9)
        self.swarmctl("volume", "release", f"{self.name}_vault", "n2")
        self.becomes(lambda: self.starts("vault"), 3)
        self.assertIn(self.places("vault"), (["n1"] * 3, ["n3"] * 3))

        # The folder that they have left is outdated.
        self.set("n2", "active")
        self.drain("n1")
        self.says("web", "on node n1, which is drained")
        self.becomes(lambda: self.places("web"), [])

    def test_replicas_wait_for_their_lost_node_unless_they_were_spread(self) -> None:
        web = self.checkout("web", deploy={"replicas": 2})
        self.set("n3", "pause")
        self.begin_on_n2(web=web)
        self.up(web=web, logs=self.checkout("logs", "true", deploy={"replicas": 2}))
        self.assertEqual(self.places("logs"), ["n1", "n2"])
        self.kill("n2")
        self.addCleanup(self.start, "n2")
        self.becomes(lambda: self.places("logs"), ["n1", "n1"])
        self.swarmctl("exec", f"{self.name}_logs.1", "sh", "-c", COUNT)
        self.set("n3", "active")
        self.says("web", "n2, which is down")
        self.swarmctl("volume", "release", f"{self.name}_web", "n2")
        self.becomes(lambda: self.starts("web"), 2)
        self.assertIn(self.places("web"), (["n1"] * 2, ["n3"] * 2))
        self.scale(3, "logs")
        self.assertEqual(self.places("logs"), ["n1", "n1", "n3"])


@slow
class WrittenFoldersBesideVolumes(CheckoutCase):
    budget_seconds = 200

    def test_a_volume_moves_unless_a_written_folder_holds_its_task(self) -> None:
        services = {
            "config": self.checkout("config", "touch /v/row", "a:/v"),
            "standby": self.checkout("standby", f"{COUNT}; touch /v/row", "b:/v"),
            "logs": self.checkout("logs", f"{COUNT}; touch /v/row", "c:/v"),
        }
        self.set("n1", "pause")
        self.deploy({"services": services, "volumes": {"a": {}, "b": {"x-standby": "10s"}, "c": {}}})
        self.set("n1", "active")
        notice = self.swarmctl("node", "drain", "n2").stderr
        self.assertEqual([key for key in services if f"{self.name}_{key} stops: " in notice], ["logs"])
        self.becomes(lambda: [self.places(key) for key in services], [["n1"], ["n1"], []])
        self.says("logs", "its volumes are on node n2")
        self.swarmctl("volume", "release", "-d", f"{self.name}_logs", "n2")
        self.swarmctl("volume", "move", f"{self.name}_c", "n1")
        self.becomes(lambda: self.places("logs"), ["n1"])


@slow
class WrittenFoldersThroughAnUpgrade(CheckoutCase):
    budget_seconds = 200

    @classmethod
    def setUpClass(cls) -> None:
        cls.current, cls.programs = cls.programs.resolve(), releases.programs("0.9.0")
        super().setUpClass()

    def test_writes_before_and_after_the_upgrade_hold_their_tasks(self) -> None:
        def ids() -> list[str]:
            return [task["ID"] for key in services for task in self.tasks(f"{self.name}_{key}")]

        def is_old(node: str) -> bool:
            return self.bed.get(f"/nodes/{node}")["Description"]["Engine"]["EngineVersion"] == "0.9.0"

        services = {key: self.checkout(key, "true") for key in ("before", "after", "never")}
        services["volume"] = service("bound:/d")
        self.begin_on_n2({"bound": self.bound_volume("volume")}, **services)
        # A write in the program's first milliseconds can have an earlier change time than the recorded start.
        for key in ("before", "volume"):
            self.swarmctl("exec", f"{self.name}_{key}.1", "sh", "-c", COUNT)
        before = ids()
        for node in ("n2", "n1"):
            self.kill(node)
            programs = (f"--{name}={self.current / name}" for name in ("swarmd", "container-init"))
            self.bed.control("start", *programs, node)
            self.becomes(lambda node=node: is_old(node), False)
            self.bed.wait_for_nodes()
        self.assertEqual(ids(), before)
        self.swarmctl("exec", f"{self.name}_after.1", "sh", "-c", COUNT)
        # The managers store writes only once the format is raised, and n2 has reported again.
        self.becomes(lambda: len(self.bed.get("/swarm/volumes/stops", nodes="n2")), 3)
        self.drain("n2")
        self.becomes(lambda: self.places("never"), ["n1"])
        for key in ("before", "after", "volume"):
            self.says(key, "on node n1 differs")
