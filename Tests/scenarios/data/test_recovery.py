"""Backups have the data that they seem to have, and a second cluster restores them without harm to the first."""

import re
import shutil
import unittest
from functools import partial
from typing import Any

from habits import DATA, DATABASE, HabitCase
from harness import Result, eventually, slow

HOOK = {"x-pre-deploy": "touch /data/schema"}
EMPTY = {"labels": {"swarm.stack.await-backups": "false"}}


@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class RecoveryCase(HabitCase):
    def setUp(self) -> None:
        super().setUp()
        self.saved = {"x-backup": str(self.folder / "repository")}
        self.added = self.add_repository("n1")

    def add_repository(self, node: str) -> Result:
        return self.type("volume", "repository", "add", self.folder / "repository", node=node, RESTIC_PASSWORD="secret")

    def advice(self, service: str) -> str:
        tasks = self.bed.get("/tasks", "n2", filters={"service": [service]})
        return " ".join(task["Status"].get("Err", "") for task in tasks if task["Status"]["State"] == "pending")

    def follow(self, verb: str, text: str) -> None:
        """Runs the advised command on the second cluster."""
        commands = re.findall(f"`swarmctl (volume {verb} [^`]+)`", text)
        self.assertTrue(commands, text)
        self.type(*commands[-1].split(), node="n2")

    def copy_has(self, files: str, service: str = "") -> None:
        name = f"com.docker.swarm.service.name={service or self.web}"

        def listing() -> set[str]:
            rows = self.bed.get("/containers/json", "n2", filters={"label": [name]})
            return {" ".join(self.type("exec", row["Id"], "ls", "/data", node="n2").text.split()) for row in rows}

        self.becomes(listing, {files})


@slow
class BackupsThatMissData(RecoveryCase):
    at_once = 3

    def is_reported(self) -> bool:
        problems = self.bed.get("/swarm/problems")["Problems"]
        return any(row["Kind"] == "backup-incomplete" and self.data in row["Summary"] for row in problems)

    def mend(self, outer: str, inner: str) -> None:
        self.up(web=self.service("v1", DATABASE, volumes=[f"data:{outer}"]), volume=self.saved)
        self.becomes(self.is_reported, True)
        self.assertIn(f"its backups lack {DATA[DATABASE]}", self.type("volume", "backup", self.data).output)
        service = self.service("v2", DATABASE, volumes=[f"data:{outer}", inner + DATA[DATABASE]])
        self.deploy({"services": {"web": service}, "volumes": {"data": self.saved, "inner": self.saved}})
        self.shows("v2: v1 v2")
        self.becomes(self.is_reported, False)

    def test_volume_of_the_image_lies_inside(self) -> None:
        self.mend("/var/lib/postgresql", "inner:")

    def test_volume_is_mounted_at_a_wrong_path(self) -> None:
        self.mend("/var/lib/postgres", "inner:")

    def test_inner_volume_needs_no_backup(self) -> None:
        self.mend("/var/lib/postgresql", "")

    def test_repository_on_the_disk_of_the_volumes(self) -> None:
        self.assertIn("on the same disk", self.added.output)
        self.on("n1", "mount", "--mkdir", "-t", "tmpfs", "tmpfs", str(self.folder / "share"))
        other = self.type("volume", "repository", "add", self.folder / "share", RESTIC_PASSWORD="secret")
        self.assertNotIn("on the same disk", other.output)


class CopyCase(RecoveryCase):
    workers, at_once, budget_seconds = 1, 3, 200

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.lab.on("n2", "leave")
        cls.lab.on("n2", "init", "--advertise-addr", cls.bed.address("n2"))

    def setUp(self) -> None:
        super().setUp()
        self.begin(volume=self.saved)
        self.type("volume", "backup", self.data)
        self.add_repository("n2")

    def deploy_copy(self, *options: str, **keys: Any) -> Result:
        stack = {"services": {"web": self.service("copy", node="", **keys)}, "volumes": {"data": self.saved}}
        words = ("stack", "deploy", "--resolve-image=never", "-c", self.write("copy.yml", stack), self.name)
        return self.type(*words, *options, node="n2", must_succeed=False)


@slow
class StagingWithProductionsFile(CopyCase):
    def starts_empty(self, files: str = "copy", *, deploy: dict[str, Any], **keys: Any) -> None:
        result = self.deploy_copy(deploy=deploy | EMPTY, **keys)
        self.assertEqual(result.status, 0, result.output)
        self.assertRegex(result.output, "has its backup .*: it starts empty")
        if files:
            self.copy_has(files)

    def test_replicas(self) -> None:
        self.starts_empty(deploy={"replicas": 2})

    def test_replicas_with_a_hook(self) -> None:
        self.starts_empty("copy schema", deploy={"replicas": 2}, **HOOK)

    def test_global_service(self) -> None:
        self.starts_empty(deploy={"mode": "global"})

    def test_job(self) -> None:
        job = {"mode": "replicated-job", "update_config": None, "rollback_config": None}
        self.starts_empty("", deploy=job, command="touch /data/ran", ports=[])


@slow
class SecondCluster(CopyCase):
    def test_production_restores_its_own_backup_after_a_drill(self) -> None:
        self.type("volume", "restore", self.data, node="n2")
        self.assertEqual(self.deploy_copy().status, 0)
        self.type("volume", "backup", self.data, node="n2")
        self.resume("v2")
        self.type("volume", "backup", self.data)
        self.type("volume", "backup", self.data, node="n2")
        self.stop()
        self.type("volume", "restore", self.data)
        self.resume("v3")
        self.shows("v3: v1 v2 v3")

    def test_production_prefers_its_own_backup_to_a_later_drill(self) -> None:
        self.type("volume", "restore", self.data, node="n2")
        self.deploy_copy()
        self.type("volume", "backup", self.data, node="n2")
        self.stop()
        plan = ("volume", "restore", "--dry-run", self.data)
        eventually(lambda: self.assertIn("is later, but", self.type(*plan).output))
        self.type("volume", "restore", self.data)
        self.resume("v2")
        self.shows("v2: v1 v2")

    def test_data_moves_there_and_back(self) -> None:
        self.stop()
        self.type("volume", "restore", self.data, node="n2")
        self.deploy_copy()
        self.type("volume", "backup", self.data, node="n2")
        self.type("volume", "restore", self.data)
        self.resume("v2")
        self.shows("v2: copy v1 v2")

    def test_deployment_with_a_hook_goes_on_after_the_restore(self) -> None:
        result = self.deploy_copy("--detach", **HOOK)
        self.assertEqual(result.status, 0)
        self.follow("restore", result.output)
        self.copy_has("copy schema v1")

    def test_hook_runs_on_an_empty_volume_if_asked(self) -> None:
        self.follow("create", self.deploy_copy(**HOOK).stderr)
        self.assertEqual(self.deploy_copy(**HOOK).status, 0)
        self.copy_has("copy schema")

    def test_label_lets_a_hook_start_empty(self) -> None:
        result = self.deploy_copy(deploy=EMPTY, **HOOK)
        self.assertIn("it starts empty", result.output)
        self.copy_has("copy schema")

    def test_advice_after_an_empty_start_outlasts_the_next_backup(self) -> None:
        warning = self.deploy_copy(deploy={"replicas": 2} | EMPTY).output
        eventually(lambda: self.type("volume", "backup", self.data, node="n2"))
        self.type("service", "scale", f"{self.web}=0", node="n2")
        eventually(partial(self.follow, "restore", warning))
        self.type("service", "scale", f"{self.web}=2", node="n2")
        self.copy_has("copy v1")

    def test_replicas_wait(self) -> None:
        self.follow("restore", self.deploy_copy(deploy={"replicas": 2}).stderr)
        self.copy_has("copy v1")

    def test_global_service_waits(self) -> None:
        self.follow("restore", self.deploy_copy(deploy={"mode": "global"}).stderr)
        self.copy_has("copy v1")

    def test_service_without_backups_starts_empty(self) -> None:
        self.deploy_copy("--detach", deploy={"replicas": 2})
        self.saved = {"x-backup": "false"}
        self.deploy_copy("--detach", deploy={"replicas": 2})
        self.copy_has("copy")


@slow
class VolumeNamedAfterItsNode(RecoveryCase):
    def test_new_cluster_waits_or_without_defaults_warns(self) -> None:
        def stack(name: str, version: str) -> dict[str, Any]:
            volume = self.saved | {"name": name + "-{{.Node.Hostname}}"}
            web = self.service(version, node="", ports=[]) | {"x-swarm-defaults": name != "plain"}
            return {"services": {"web": web}, "volumes": {"data": volume}}

        for name in ("plain", "dated"):
            self.deploy(stack(name, "v1"), stack=name)
            eventually(partial(self.type, "volume", "backup", f"{name}-n1"))
        self.type("leave", "--force")
        eventually(lambda: self.type("volume", "rm", "--force", "plain-n1", "dated-n1"))
        self.type("init", "--advertise-addr", self.bed.address("n1"))
        self.add_repository("n1")
        self.assertRegex(self.deploy(stack("plain", "v2"), stack="plain").output, "has its backup .*: it starts empty")
        printed = self.deploy(stack("dated", "v2"), "--detach", stack="dated").output
        self.assertIn("wait for `swarmctl volume restore dated-n1`", printed)
        eventually(lambda: self.assertIn("volume restore", self.type("service", "ps", "--no-trunc", "dated_web").text))
        self.type("volume", "restore", "dated-n1")
        self.becomes(lambda: self.type("exec", "dated_web.1", "ls", "/data").text.split(), ["v1", "v2"])


@slow
class NodeThatWasCutOff(RecoveryCase):
    workers = 1

    def test_new_cluster_takes_the_data_that_has_replaced_it(self) -> None:
        """n2 continues the data of n1, as after a takeover, and then n1 saves its own once more."""
        self.begin(volume=self.saved)
        self.type("volume", "backup", self.data)
        self.stop()
        self.type("volume", "restore", self.data, "--as", "spare")
        eventually(lambda: self.type("volume", "backup", "spare"))
        self.type("volume", "rm", "spare")
        eventually(lambda: self.type("volume", "restore", "n2/spare", "--as", self.data))
        self.by_hand("touch /data/newer", f"{self.data}:/data", node="n2")
        eventually(lambda: self.type("volume", "backup", f"n2/{self.data}"))
        self.type("volume", "backup", f"n1/{self.data}")
        self.type("volume", "rm", self.data, node="n2")
        self.type("leave", "--force", node="n2")
        self.type("init", "--advertise-addr", self.bed.address("n2"), node="n2")
        self.add_repository("n2")
        eventually(lambda: self.type("volume", "restore", self.data, node="n2"))
        self.assertEqual(self.by_hand("ls /data", f"{self.data}:/data", node="n2").split(), ["newer", "v1"])


@slow
class RestoredCluster(RecoveryCase):
    workers, budget_seconds = 1, 200

    def test_nothing_that_a_kit_has_saved_starts_empty(self) -> None:
        self.type("leave", node="n2")
        self.type("node", "rm", "--force", "n2")
        disk = self.folder / "disk"
        for node in self.nodes:
            self.on(node, "mount", "--mkdir", "-t", "tmpfs", "tmpfs", str(disk))

        def stack(name: str) -> dict[str, Any]:
            modes: dict[str, Any] = {"one": {}, "two": {"replicas": 2}, "all": {"mode": "global"}}
            services = {
                key: self.service("v1", node="", ports=[], volumes=[f"{key}:/data"], deploy=mode)
                for key, mode in modes.items()
            }
            services["bind"] = self.service("v1", node="", ports=[], volumes=[f"{disk}/{name}:/data"])
            return {"services": services, "volumes": {key: {} for key in modes}}

        def fill(name: str) -> None:
            self.deploy(stack(name), stack=name)
            for key in stack(name)["services"]:
                self.type("exec", self.containers(f"{name}_{key}")[0], "touch", "/data/orders")
            self.becomes(lambda: sum(name in row["Name"] for row in self.bed.get("/swarm/coverage")["Items"]), 4)

        fill("elder")
        self.type("kit", "create", "kit", "--to", self.folder / "repository", RESTIC_PASSWORD="secret")
        self.type("backup", "--key-file", "key", "backup")
        fill("younger")
        self.type("kit", "backup")
        lost = self.type("node", "ls", "-q").text
        self.type("leave", "--force")
        self.type("restore", "--key-file", "key", "--advertise-addr", self.bed.address("n2"), "backup", node="n2")
        self.becomes(lambda: self.bed.get(f"/nodes/{lost}", "n2")["Status"]["State"], "down")
        file = self.write("younger.yml", stack("younger"))
        self.type("stack", "deploy", "--detach", "--resolve-image=never", "-c", file, "younger", node="n2")

        def bring_back(service: str) -> None:
            eventually(lambda: self.assertIn("volume restore", self.advice(service)))
            self.follow("restore", self.advice(service))
            self.copy_has("orders v1", service)

        for service in ("younger_two", "younger_all", "younger_bind", "elder_two", "elder_all", "elder_bind"):
            bring_back(service)
        self.type("node", "rm", "--force", lost, node="n2")
        bring_back("younger_one")
        offers = self.type("volume", "use", "elder_one", node="n2").text
        self.type(*re.findall("swarmctl (volume use .* --backup .*)", offers)[0].split(), node="n2")
        self.copy_has("orders v1", "elder_one")


@slow
class UnawaitedData(RecoveryCase):
    workers, budget_seconds = 1, 300

    def stack(self, name: str) -> dict[str, Any]:
        def service(volume: str, **keys: Any) -> dict[str, Any]:
            return self.service("v1", node="", ports=[], volumes=[f"{volume}:/data"], **keys)

        services = {"id": service("id", deploy={"mode": "global"}), "free": service("free") | {"x-sticky": False}}
        return {"services": services, "volumes": {"id": {"name": name + "_id-{{.Node.ID}}"}, "free": {}}}

    def fill(self, name: str) -> None:
        self.deploy(self.stack(name), stack=name)
        for key in ("id", "free"):
            self.type("exec", self.container(f"{name}_{key}"), "touch", "/data/orders")
        self.becomes(lambda: sum(name in row["Name"] for row in self.bed.get("/swarm/coverage")["Items"]), 2)

    def test_each_empty_start_is_announced_with_its_remedy(self) -> None:
        self.type("leave", node="n2")
        self.type("node", "rm", "--force", "n2")
        self.fill("elder")
        self.type("kit", "create", "kit", "--to", self.folder / "repository", RESTIC_PASSWORD="secret")
        self.type("backup", "--key-file", "key", "backup")
        self.fill("younger")
        self.fill("youngest")
        self.type("kit", "backup")
        self.type("leave", "--force")
        words = ("restore", "--key-file", "key", "--advertise-addr", self.bed.address("n2"), "backup")
        printed = self.type(*words, node="n2").stderr
        for name in ("younger", "youngest"):
            printed += self.deploy(self.stack(name), "--detach", stack=name, node="n2").stderr
        for service in [f"{name}_{key}" for name in ("elder", "younger", "youngest") for key in ("id", "free")]:
            self.copy_has("v1", service)
            if service == "elder_free":
                eventually(lambda: self.type("volume", "backup", "n2/elder_free", node="n2"))
            warning = "".join(line for line in printed.splitlines() if service in line)
            self.assertRegex(warning, "starts? empty", printed)
            stop, start = "--replicas=0", "--replicas=1"
            if service.endswith("_id"):
                stop, start = "--constraint-add=node.role==worker", "--constraint-rm=node.role==worker"
            self.type("service", "update", "--detach", stop, service, node="n2")
            eventually(partial(self.follow, "restore", warning))
            self.type("service", "update", "--detach", start, service, node="n2")
            self.copy_has("orders v1", service)


@slow
class DataOfEachNode(RecoveryCase):
    workers, budget_seconds = 1, 200

    def test_each_node_of_a_new_cluster_gets_its_own(self) -> None:
        service = self.service("{{.Node.Hostname}}", node="", ports=[], deploy={"mode": "global"})
        self.up(web=service, volume=self.saved)
        for node in self.nodes:
            eventually(partial(self.type, "volume", "backup", f"{node}/{self.data}"))
        self.down()
        for node in reversed(self.nodes):
            self.remove_volume(self.data, node)
            self.type("leave", "--force", node=node)
        self.type("init", "--advertise-addr", self.bed.address("n2"), node="n2")
        token = self.bed.get("/swarm", "n2")["JoinTokens"]["Worker"]
        self.type("join", token)
        self.add_repository("n2")
        service["environment"] = {"V": "copy"}
        file = self.write("copy.yml", {"services": {"web": service}, "volumes": {"data": self.saved}})
        self.type("stack", "deploy", "--detach", "--resolve-image=never", "-c", file, self.name, node="n2")

        def bring_back(node: str) -> None:
            eventually(lambda: self.assertIn(f"volume restore {node}/{self.data}`", self.advice(self.web)))
            self.type("volume", "restore", f"{node}/{self.data}", node="n2")
            self.becomes(lambda: self.by_hand("ls /data", f"{self.data}:/data", node=node).split(), ["copy", node])

        for node in self.nodes:
            bring_back(node)
