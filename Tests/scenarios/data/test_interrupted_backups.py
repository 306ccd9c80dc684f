"""A backup or restore whose client goes leaves its volume whole."""

import os
import shutil
import subprocess
import unittest
from pathlib import Path

from harness import IMAGE, LabCase, slow, wait_for

# Holds a node's next backup until it is interrupted, and keeps what it could have read last.
HELD_RESTIC = """#!/bin/sh
case " $* " in *" backup "*) ;; *) exec {folder}/restic "$@" ;; esac
mkdir {folder}/began 2>/dev/null || exec {folder}/restic "$@"
trap 'cp {rows} {folder}/rows-at-the-end; exit 130' INT
while :; do sleep 0.1; done
"""


@slow
@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class InterruptedBackups(LabCase):
    budget_seconds = 150

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.repository, cls.volumes = cls.bed.work / "repository", Path(cls.lab.folder, "n1/lib/volumes")
        cls.repository.mkdir()
        cls.bed.on("n1", "swarmctl", "volume", "repository", "add", str(cls.repository))

    def test_a_restore_replaces_all_files_or_none(self) -> None:
        self.swarmctl("volume", "create", self.name)
        files = [self.volumes / self.name / f"_data/{number}" for number in range(50)]
        for file in files:
            file.write_bytes(os.urandom(400_000))
        self.swarmctl("volume", "backup", self.name)
        for file in files:
            file.write_text("new")
        before = set(self.volumes.glob(".*/"))
        client = self.spawn(self.command("swarmctl", "volume", "restore", self.name))
        (staging,) = wait_for("the download", lambda: set(self.volumes.glob(".*/")) - before)
        client.kill()
        self.becomes(staging.exists, False)
        self.assertIn({file.stat().st_size for file in files}, [{3}, {400_000}])

    def backups(self, volume: str) -> int:
        return self.swarmctl("volume", "ls", "--backups").text.count(volume)

    def hold_backup(self) -> subprocess.Popen:
        """Starts the backup of an unused volume, and returns its client."""
        restic = shutil.which("restic")
        shutil.copy(restic, self.folder)
        rows = f"/var/lib/swarm/volumes/{self.name}/_data/rows"
        wrapper = self.write("held", HELD_RESTIC.format(folder=self.folder, rows=rows))
        wrapper.chmod(0o755)
        self.on("n1", "mount", "--bind", wrapper, restic)
        self.addCleanup(self.on, "n1", "umount", "--lazy", restic)
        self.swarmctl("volume", "create", self.name)
        (self.volumes / self.name / "_data/rows").write_text("old")
        self.becomes(lambda: self.name in self.swarmctl("volume", "ls", "--cluster").text, True)
        client = self.spawn(self.command("swarmctl", "volume", "backup", self.name))
        self.becomes((self.folder / "began").exists, True)
        return client

    def test_a_backup_ends_before_a_container_can_write_and_is_repeated(self) -> None:
        client = self.hold_backup()
        self.swarmctl("run", "-d", f"--volume={self.name}:/d", IMAGE, "sh", "-c", "echo new >/d/rows; exec sleep 999")
        self.becomes(client.poll, 0)
        self.assertEqual((self.folder / "rows-at-the-end").read_text(), "old")
        self.assertEqual(self.backups(self.name), 1)

    def test_a_backup_is_repeated_after_a_writer_that_came_and_went(self) -> None:
        client = self.hold_backup()
        self.swarmctl("run", "--rm", f"--volume={self.name}:/d", IMAGE, "touch", "/d/other")
        self.becomes(client.poll, 0)
        self.assertEqual(self.backups(self.name), 1)
        (self.volumes / self.name / "_data/rows").unlink()
        self.swarmctl("volume", "restore", self.name)
        self.assertEqual((self.volumes / self.name / "_data/rows").read_text(), "old")

    def test_a_long_backup_ends_when_its_client_goes(self) -> None:
        self.hold_backup().kill()
        # A node makes one backup at a time.
        self.swarmctl("volume", "backup", self.name)
        self.assertEqual(self.backups(self.name), 1)

    def test_a_dump_is_finished_and_saved(self) -> None:
        dump = "echo begin >/d/dump; until [ -e /d/go ]; do sleep 0.1; done; sleep 2; echo end >>/d/dump"
        web = {"image": IMAGE, "command": "sleep 999", "volumes": ["data:/d"]}
        backup = {"to": str(self.repository), "before": dump}
        self.deploy({"services": {"web": web}, "volumes": {"data": {"x-backup": backup}}})
        volume = f"{self.name}_data"
        go, written = (self.volumes / volume / "_data" / name for name in ("go", "dump"))
        go.touch()
        self.becomes(lambda: volume in self.swarmctl("volume", "ls", "--backups").text, True)
        go.unlink()
        client = self.spawn(self.command("swarmctl", "volume", "backup", volume))
        self.becomes(written.read_text, "begin\n")
        client.kill()
        go.touch()
        self.becomes(written.read_text, "begin\nend\n")
        self.swarmctl("volume", "backup", volume)
        self.assertEqual(self.backups(volume), 3)
