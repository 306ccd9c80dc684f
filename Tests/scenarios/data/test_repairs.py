"""Repairs on a node's disk never let a task start on less than its data unasked."""

import shutil
import unittest

from harness import IMAGE, LabCase, slow
from harness.disks import VOLUMES


class RepairCase(LabCase):
    def begin(self) -> None:
        """Starts a service that counts its starts in its volume."""
        options = ["-d", "--init", "--no-resolve-image", "--name", self.name, "--mount", f"src={self.name},dst=/data"]
        self.swarmctl("service", "create", *options, IMAGE, "sh", "-c", "echo start >>/data/log; exec sleep 1d")
        self.await_log("start")
        slots = {"service": [self.name]}
        self.becomes(lambda: self.bed.get("/swarm/volumes/slots", filters=slots)[0]["Written"], True)

    @property
    def data(self) -> str:
        return f"{VOLUMES}/{self.name}/_data"

    def await_log(self, *lines: str) -> None:
        self.becomes(lambda: self.swarmctl("exec", f"{self.name}.1", "cat", "/data/log").text.split(), list(lines))

    def stop(self) -> None:
        self.swarmctl("service", "scale", "-d", f"{self.name}=0")
        self.becomes(lambda: self.swarmctl("ps", "-qf", f"name={self.name}").text, "")

    def resume(self) -> None:
        self.swarmctl("service", "scale", "-d", f"{self.name}=1")

    def assert_waits(self) -> None:
        self.resume()
        self.becomes(lambda: "volume use" in self.swarmctl("service", "ps", "--no-trunc", self.name).output, True)
        self.assertEqual(self.tasks(self.name), [])


@slow
@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class RepairsWithBackups(RepairCase):
    budget_seconds = 150

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.repository = cls.bed.work / "repository"
        cls.repository.mkdir()
        cls.bed.on("n1", "swarmctl", "volume", "repository", "add", str(cls.repository))

    def back_up(self) -> None:
        self.swarmctl("volume", "backup", self.name, "--to", self.repository)

    def test_files_deleted_by_hand_wait_for_their_backup(self) -> None:
        self.begin()
        self.back_up()
        self.stop()
        self.on("n1", "rm", f"{self.data}/log")
        self.assert_waits()
        self.swarmctl("volume", "restore", self.name)
        self.await_log("start", "start")

    def test_container_may_empty_a_volume_with_a_backup(self) -> None:
        self.begin()
        self.back_up()
        self.stop()
        self.swarmctl("run", "--rm", "-v", f"{self.name}:/data", IMAGE, "rm", "/data/log")
        self.resume()
        self.await_log("start")

    def test_disk_from_before_a_restore_is_mounted_again(self) -> None:
        self.swarmctl("volume", "create", self.name)
        self.on("n1", "mount", "-t", "tmpfs", "tmpfs", self.data)
        self.begin()
        self.back_up()
        self.swarmctl("exec", f"{self.name}.1", "sh", "-c", "echo mistake >>/data/log")
        self.stop()
        self.assertIn("/etc/fstab", self.swarmctl("volume", "restore", self.name).stderr)
        self.resume()
        self.await_log("start", "start")
        self.stop()
        # As a reboot does with the former line of fstab.
        aside = f"{VOLUMES}/{self.name}-aside-*/_data"
        self.on("n1", "sh", "-ec", f"mount --bind {aside} {self.data}; umount {aside}")
        self.assert_waits()
        self.unmount("n1", self.data)
        self.await_log("start", "start", "start")


@slow
@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class BackupsAfterAMove(RepairCase):
    workers = 1

    def test_list_shows_the_backup_of_the_former_node(self) -> None:
        def backups() -> dict[str, str | None]:
            volumes = self.bed.get("/swarm/volumes")["Volumes"]
            return {volume["Node"]: volume.get("Backup", {}).get("SavedAt") for volume in volumes}

        self.swarmctl("volume", "repository", "add", self.folder / "repository", RESTIC_PASSWORD="secret")
        self.begin()
        self.swarmctl("volume", "backup", self.name, "--to", self.folder / "repository")
        self.becomes(lambda: all(backups().values()), True)
        ((source, time),) = backups().items()
        (target,) = set(self.nodes) - {source}
        self.swarmctl("volume", "move", self.name, target)
        self.becomes(backups, {target: time})


@slow
class FilledByAHelper(RepairCase):
    def test_helper_container_stays_after_it_has_brought_the_data(self) -> None:
        self.begin()
        self.stop()
        self.becomes(lambda: self.swarmctl("volume", "rm", self.name).status, 0)
        helper = self.swarmctl("run", "-d", "--init", "-v", f"{self.name}:/data", IMAGE, "sleep", "1d").text
        self.swarmctl("cp", self.write("log", "brought\n"), f"{helper}:/data/log")
        self.resume()
        self.await_log("brought", "start")

    def test_helper_container_stays_after_it_has_replaced_lost_data(self) -> None:
        self.begin()
        self.stop()
        self.on("n1", "sh", "-c", f"mv {self.data} {self.data}.lost; mkdir {self.data}")
        helper = self.swarmctl("run", "-d", "--init", "-v", f"{self.name}:/data", IMAGE, "sleep", "1d").text
        self.swarmctl("cp", self.write("log", "brought\n"), f"{helper}:/data/log")
        self.resume()
        self.await_log("brought", "start")
