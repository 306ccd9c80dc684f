"""How people restore clusters and databases, and fill volumes by hand."""

import shutil
import unittest

from habits import DATABASE, HabitCase
from harness import IMAGE, eventually, slow

needs_restic = unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")


class RestoreCase(HabitCase):
    def state(self, node: str) -> str:
        return self.bed.get(f"/nodes/{node}")["Status"]["State"]

    def switch_off(self, node: str) -> None:
        self.type("system", "stop", node=node)
        self.kill(node)

    def back_up_cluster(self) -> None:
        self.type("backup", "--key-file", "key", "backup")

    def restore_cluster(self) -> None:
        self.type("leave", "--force")
        self.type("restore", "--key-file", "key", "--advertise-addr", self.bed.address("n1"), "backup")

    def back_up_volume(self) -> None:
        self.type("volume", "repository", "add", self.folder / "repository", RESTIC_PASSWORD="secret")
        self.type("volume", "backup", self.data, "--to", self.folder / "repository")


@slow
class RestoreBesideARetiredWorker(RestoreCase):
    managers, workers = 1, 2

    def test_database_starts_when_its_machine_is_back(self) -> None:
        """Nobody has removed n3, which was switched off before the database existed."""
        self.switch_off("n3")
        self.becomes(lambda: self.state("n3"), "down")
        self.begin(image=DATABASE, deploy={"placement": {"constraints": ["node.role==worker"]}})
        self.back_up_cluster()
        self.switch_off("n2")
        self.restore_cluster()
        self.start("n2")
        self.becomes(lambda: len(self.containers(self.web, "n2")), 1)
        self.shows("v1: v1")
        self.becomes(lambda: "older or empty data" in self.swarmctl("status", must_succeed=False).output, True)
        self.type("node", "rm", "n3")
        status = self.swarmctl("status", "--all", must_succeed=False).output
        self.assertIn("may have gone to n3", " ".join(status.split()))


@slow
class RestoreWithoutTheWorker(RestoreCase):
    managers, workers = 1, 1

    def test_data_of_a_lost_worker_comes_from_an_archive(self) -> None:
        self.type("node", "update", "--availability=pause", "n1")
        self.begin(image=DATABASE, node="")
        self.type("node", "update", "--availability=active", "n1")
        self.by_hand("tar -cf /here/data.tar -C /data .", f"{self.data}:/data", node="n2")
        self.back_up_cluster()
        former = self.type("node", "ls", "-q").text.split()
        self.switch_off("n2")
        self.restore_cluster()
        self.by_hand("tar -xf /here/data.tar -C /data; touch /data/brought", f"{self.data}:/data")
        self.type("node", "rm", "--force", *former)
        self.shows("v1: brought v1")


@slow
class SpareMachine(RestoreCase):
    managers, workers = 1, 1

    def test_constraint_leads_to_the_copy_that_was_made_by_hand(self) -> None:
        self.begin(image=DATABASE, node="n2")
        self.by_hand("tar -cf /here/data.tar -C /data .", f"{self.data}:/data", node="n2")
        self.by_hand("tar -xf /here/data.tar -C /data", f"{self.data}:/data")
        self.becomes(lambda: self.type("volume", "ls", "--cluster").text.count(self.data), 2)
        self.update("--env-add=V=v2")
        self.shows("v2: v1 v2")
        self.switch_off("n2")
        self.type("node", "rm", "--force", "n2")
        self.up(web=self.service("v3", DATABASE, node="n1"))
        self.shows("v3: v1 v3")


@slow
@needs_restic
class EmptiedAfterABackup(RestoreCase):
    at_once = 2

    def empty(self) -> None:
        self.begin(image=DATABASE)
        self.back_up_volume()
        self.stop()
        self.on("n1", "find", self.mountpoint(), "-mindepth", "1", "-delete")

    def test_files_of_another_server_are_put_in(self) -> None:
        self.empty()
        self.on("n1", "touch", f"{self.mountpoint()}/brought")
        self.resume("v2")
        self.shows("v2: brought v2")

    def test_volume_is_removed_too(self) -> None:
        self.empty()
        self.remove_volume(self.data)
        self.resume("v2")
        self.shows("v2: v2")


class NeighborsOfADatabase(HabitCase):
    """A database becomes a service, and the plain containers around it stay."""

    at_once = 4

    def beside(self, script: str, mount: str) -> None:
        self.type("run", "-d", "--init", "--network=none", f"--volume={mount}", IMAGE, "sh", "-ec", script)

    def fill(self, volume: str) -> None:
        self.by_hand("echo line >/data/log", f"{volume}:/data")

    def await_report(self, volume: str) -> None:
        eventually(lambda: self.assertIn(volume, self.type("volume", "ls", "--cluster").text))

    def test_log_shipper_has_the_volume_read_only(self) -> None:
        self.fill(self.data)
        self.beside("exec tail -f /data/log", f"{self.data}:/data:ro")
        self.await_report(self.data)
        self.up(web=self.service("v1", DATABASE))
        self.shows("v1: log v1")

    @slow
    def test_log_shipper_could_write_too(self) -> None:
        self.fill(self.data)
        self.beside("exec tail -f /data/log", f"{self.data}:/data")
        self.await_report(self.data)
        self.up(web=self.service("v1", DATABASE))
        self.shows("v1: log v1")

    @slow
    def test_container_writes_to_its_volume_of_dumps(self) -> None:
        dumps = f"{self.name}-dumps"
        self.fill(dumps)
        self.beside("while date >>/dumps/log; do sleep 1; done", f"{dumps}:/dumps")
        self.await_report(dumps)
        service = self.service("v1", DATABASE)
        service["volumes"].append("dumps:/dumps")
        self.deploy({"services": {"web": service}, "volumes": {"data": {}, "dumps": {"name": dumps}}})
        self.shows("v1: v1")
