"""Backups on the storages that restic reaches by HTTP. TEST_RESTIC names another version of that program."""

import json
import os
import shutil
import unittest
from pathlib import Path

from harness import IMAGE, LabCase, Result, eventually, slow
from harness.storages import ACCESS, Storages
from harness.volumes import QUIET_FILES, VolumeCase

RESTIC = os.environ.get("TEST_RESTIC") or shutil.which("restic")
REFUSAL = "forbids deletion"


@unittest.skipUnless(RESTIC, "there is no restic command: make test-deps")
class StorageCase(LabCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        folder = cls.bed.work / "storages"
        folder.mkdir()
        cls.storages = cls.enterClassContext(Storages(cls.host_address, folder).running())
        variables = " ".join(f"{name}={value}" for name, value in cls.storages.variables.items())
        (folder / "restic").write_text(f'#!/bin/sh\nexec env {variables} {RESTIC} "$@"\n')
        (folder / "restic").chmod(0o755)
        cls.bed.on("n1", "mount", "--bind", str(folder), "/usr/local/sbin")

    def begin(self, kind: str, *command: str) -> Result:
        """Runs a command that ends with the location of a new repository."""
        start, variables = ACCESS[kind]
        self.location = start + self.name
        words = (*(command or ("volume", "repository", "add")), self.location, "--cacert", self.storages.certificate)
        return self.swarmctl(*words, RESTIC_PASSWORD="some-password", **variables)

    def protect(self, *folders: str) -> None:
        self.storages.protected.update(f"{self.name}/{folder}" for folder in folders)

    def snapshots(self) -> set[str]:
        return set(self.storages.sizes(f"{self.name}/snapshots/"))


class NewBuckets(StorageCase):
    at_once, budget_seconds = 2, 40

    def test_an_empty_bucket_gets_a_repository(self) -> None:
        self.assertEqual(self.begin("swift").stderr, "")
        self.assertIn(f"{self.name}/config", self.storages.files)
        self.assertEqual(self.snapshots(), set())

    def test_a_kit_names_a_bucket_that_forbids_deletion(self) -> None:
        self.protect("snapshots", "index", "data")
        result = self.begin("s3", "kit", "create", "shop.kit", "--to")
        self.assertIn(f"{self.location} {REFUSAL}", result.stderr)
        self.assertIn("Saved the cluster's state", result.stdout)


@slow
class EveryStorage(StorageCase):
    budget_seconds = 300

    def test_a_volume_comes_back_from_a_storage_that_forbids_deletion(self) -> None:
        for kind in ACCESS:
            with self.subTest(kind):
                self.name = f"in-{kind}"
                self.protect("snapshots", "index", "data")
                self.assertIn(REFUSAL, self.begin(kind).stderr)
                self.swarmctl("run", "--rm", "-v", f"{kind}:/data", IMAGE, "sh", "-c", f"echo {kind} >/data/rows")
                self.becomes(lambda name=kind: name in self.swarmctl("volume", "ls", "--cluster").text.split(), True)
                self.swarmctl("volume", "backup", "--to", self.location, kind)
                self.swarmctl("volume", "restore", "--from", self.location, "--as", self.name, kind)
                rows = self.swarmctl("run", "--rm", "-v", f"{self.name}:/data", IMAGE, "cat", "/data/rows")
                self.assertEqual(rows.text, kind)
                self.swarmctl("volume", "repository", "check", self.location)


@slow
class QuietVolumes(StorageCase, VolumeCase):
    budget_seconds = 120

    def test_a_first_refusal_to_delete_leaves_one_consistent_backup(self) -> None:
        self.require_visible_writes()
        self.begin("rest")
        self.protect("snapshots", "index", "data")
        self.swarmctl("run", "--detach", "--init", "--volume=many:/data", IMAGE, "sleep", "1000")
        data = Path(self.lab.folder, "n1/lib/volumes/many/_data")
        for number in range(QUIET_FILES):
            (data / str(number)).touch()
        self.write_mark("n1", "many", "saved")
        self.await_volume_list("many")
        self.await_quiet(data)
        saved = self.swarmctl("volume", "backup", "many")
        self.assertEqual(saved.stderr, "")
        listed = self.swarmctl("volume", "ls", "--backups", "--format", "{{.ID}} {{.Kind}}").text
        self.assertEqual(listed, f"{saved.text.split()[-1]} manual")
        self.assertEqual(len(self.snapshots()), 2, "only the tentative snapshot stays with the backup")
        self.swarmctl("volume", "restore", "--as", "again", "many")
        self.assertEqual(self.mark("n1", "again"), "saved")


@slow
class OldBackups(StorageCase):
    at_once, budget_seconds = 3, 300

    def back_up_each_minute(self) -> None:
        command = ["sh", "-c", "while :; do date >/data/rows; sleep 5; done"]
        service = {"image": IMAGE, "init": True, "command": command, "volumes": ["data:/data"]}
        policy = {"to": self.location, "at": "* * * * *", "keep": "1", "freeze": False}
        self.deploy({"services": {"web": service}, "volumes": {"data": {"x-backup": policy}}})
        self.addCleanup(self.swarmctl, "stack", "rm", self.name)

    def test_they_are_removed_with_their_data(self) -> None:
        self.begin("rest")
        self.back_up_each_minute()
        self.becomes(lambda: len(self.snapshots()), 1)
        first = self.snapshots() | set(self.storages.sizes(f"{self.name}/data/"))
        self.becomes(lambda: first & set(self.storages.sizes(self.name)), set(), 200)

    def test_a_refusal_is_named_and_not_provoked_again(self) -> None:
        self.begin("s3")
        self.protect("snapshots")
        self.back_up_each_minute()
        eventually(lambda: self.assertIn(f"{self.name} {REFUSAL}", json.dumps(self.bed.get("/swarm/problems"))), 200)

        def attempts() -> int:
            return sum(name.startswith(self.name) for name in self.storages.refused)

        before, saved = attempts(), len(self.snapshots())
        self.becomes(lambda: len(self.snapshots()) >= saved + 2, True, 200)
        self.assertEqual(attempts(), before)
        self.swarmctl("volume", "repository", "check", self.location)

    def test_a_bucket_that_keeps_even_locks_is_named(self) -> None:
        self.protect("")
        self.assertIn("at least in locks/", self.begin("s3").stderr)
        # A second lock would be an exclusive one.
        self.assertEqual(len(self.storages.sizes(f"{self.name}/locks/")), 1)
