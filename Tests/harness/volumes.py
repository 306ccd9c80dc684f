"""Scenarios that read and write the volumes on the nodes of a lab."""

import shutil
import time
import unittest
from pathlib import Path
from typing import Any

from .case import IMAGE
from .commands import TIMEOUT_SECONDS, eventually
from .disks import VOLUMES, replace_disk
from .hosts import HostCase, Task

needs_restic = unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
# As in BackupLimits.swift.
QUIET_FILES, QUIET_SECONDS = 10_000, 10
COUNTER = (
    "trap exit TERM; i=$$(tail -n 1 /data/rows 2>/dev/null || echo 0); "
    "while :; do i=$$((i+1)); echo $$i >>/log/rows; echo $$i >>/data/rows; usleep 10000; done"
)


def data_of(volume: str) -> str:
    """The folder of a volume's files on its node."""
    return f"{VOLUMES}/{volume}/_data"


class VolumeCase(HostCase):
    def write_mark(self, node: str, volume: str, text: str) -> None:
        self.script(node, f"echo {text} >{data_of(volume)}/mark")

    def mark(self, node: str, volume: str) -> str:
        """What `write_mark` has written. The volume's name may be a pattern of the shell."""
        return self.script(node, f"cat {data_of(volume)}/mark")

    def containers(self, node: str) -> list[str]:
        """The IDs of the containers that run on a node."""
        return [container["Id"] for container in self.bed.get("/containers/json", node)]

    def volume_list(self, *options: str) -> str:
        return self.swarmctl("volume", "ls", "--cluster", *options).text

    def await_volume_list(self, *texts: str) -> str:
        """Returns the list of the cluster's volumes once it has one of the texts."""

        def check() -> str:
            listing = self.volume_list()
            self.assertTrue(any(text in listing for text in texts), f"none of {texts} is in:\n{listing}")
            return listing

        return str(eventually(check))

    def require_visible_writes(self) -> None:
        if self.script("n1", f"stat --file-system --format=%T {VOLUMES}") not in ("ext2/ext3", "xfs", "btrfs"):
            self.skipTest("the lab's file system may hide writes through mappings")

    def await_quiet(self, data: Path) -> None:
        """Waits until a backup may read the volume in place. Its file `mark` has changed last."""
        last = max(path.stat().st_ctime for path in (data, data / "mark"))
        self.until("the volume is quiet", lambda: time.time() > last + QUIET_SECONDS)

    def limit_volumes(self, node: str, mebibytes: int) -> None:
        """Restarts a node's swarmd with a small disk for its volumes."""
        replace_disk(self.lab, node, "tmpfs", mebibytes)
        self.bed.wait_for_nodes()


class CounterCase(VolumeCase):
    """Each test has a stack whose task appends 1, 2, 3, … to a file in two volumes, first in `log`, then in `data`."""

    def setUp(self) -> None:
        self.service, self.data, self.log = (f"{self.name}_{part}" for part in ("db", "data", "log"))

    def start_counter(self, node: str, keys: dict[str, Any] | None = None, data: dict[str, Any] | None = None) -> None:
        """Deploys while all other nodes are paused. Takes further keys of the service, and those of the volume."""
        db = {"image": IMAGE, "command": ["sh", "-c", COUNTER], "volumes": ["data:/data", "log:/log"]} | (keys or {})
        others = [other for other in self.nodes if other != node]
        for other in others:
            self.swarmctl("node", "update", "--availability=pause", other)
        self.deploy({"services": {"db": db}, "volumes": {"data": data or {}, "log": {}}}, "--quiet")
        for other in others:
            self.swarmctl("node", "update", "--availability=active", other)
        self.await_writing(node)

    def in_data(self, node: str, script: str) -> str:
        return self.script(node, f"cd {data_of(self.data)}\n{script}")

    def rows(self, node: str, volume: str = "") -> list[int]:
        """The numbers in a volume, by default in `data`. Empty if the node does not have it."""
        lines = self.attempt(node, "cat", f"{data_of(volume or self.data)}/rows").stdout.split()
        return [int(line) for line in lines if line.isdigit()]

    def task(self) -> Task:
        tasks = self.running_tasks(self.service)
        self.assertEqual(len(tasks), 1, tasks)
        return tasks[0]

    def await_writing(self, node: str, seconds: float = TIMEOUT_SECONDS) -> None:
        self.becomes(lambda: self.task().node, node, seconds)
        before = len(self.rows(node))
        self.until("the task writes", lambda: len(self.rows(node)) > before + 3)

    def assert_no_gap(self, node: str, at_least: int) -> None:
        rows = self.rows(node)
        self.assertGreaterEqual(len(rows), max(at_least, 1))
        self.assertIsNone(next((place for place, row in enumerate(rows, 1) if row != place), None), "a row is missing")

    def volumes(self, node: str) -> list[str]:
        """The stack's volumes and copies on a node."""
        names = self.swarmctl("volume", "ls", "--quiet", node=node).text.split()
        return [name for name in names if name.startswith(f"{self.name}_")]
