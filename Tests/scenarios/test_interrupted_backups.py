"""A backup or restore whose client goes leaves its volume whole."""

import os
import shutil
import unittest
from pathlib import Path

from harness import IMAGE, LabCase, slow, wait_for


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

    def test_a_dump_is_not_cut_off(self) -> None:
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
