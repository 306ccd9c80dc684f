"""Each row of the table in docs/data/restore.md happens to a stack, whose volume starts on n2."""

import itertools
import re
from enum import StrEnum
from typing import Any

from harness import IMAGE, ROOT, Result, eventually, slow
from harness.disks import STATE, VOLUMES
from harness.volumes import VolumeCase, needs_restic

STANDBY = {"x-standby": "1s"}
# Each task appends its node and the data that it finds.
PROGRAM = "echo $$(hostname) $$(cat /data/mark || echo empty) >>/starts; exec sleep 9999"


class Row(StrEnum):
    NODE_LOST = "the node is lost; there is a standby copy"
    SECOND_NODE_LOST = "the node that took over is lost too, and the first is back"
    SHUTDOWN = "the node was shut down while that of the copy was away"
    DISK_WITH_COPY = "the disk is lost; there is a standby copy"
    DISK_WITH_BACKUP = "the disk is lost; there is a backup"
    DISK_ALONE = "the disk is lost; there is nothing else"
    DISK_UNMOUNTED = "the disk was not mounted"
    RENAMED = "a [protected](volumes.md#when-a-task-waits-for-its-data) volume has a new name in the stack"
    MISTAKE = "rows were deleted by mistake"
    MANAGERS_RESTORED = "the managers were [restored](#restore-only-the-managers) from before a move"


def table() -> list[list[str]]:
    """The cells of each row: what happened, what you see, what you type, and what is lost."""
    lines = (ROOT / "docs/data/restore.md").read_text().partition("\n| what happened")[2].splitlines()[2:]
    rows = itertools.takewhile(lambda line: line.startswith("|"), lines)
    return [[cell.strip() for cell in row.strip("|").split("|")] for row in rows]


class BadDayCase(VolumeCase):
    managers, workers = 1, 2

    def begin(self, keys: dict[str, Any] | None = None, is_sticky: bool = False) -> None:
        """Deploys the stack with these keys of its volume, whose mark is "first"."""
        self.service, self.volume, self.starts = f"{self.name}_db", f"{self.name}_data", self.write("starts", "")
        self.bed.wait_for_nodes()
        self.swarmctl("volume", "create", self.volume, node="n2")
        self.write_mark("n2", self.volume, "first")
        eventually(lambda: self.assertIn(self.volume, str(self.bed.get("/swarm/volumes", detail="stored"))))
        self.deploy_db("data", keys, is_sticky)
        self.assert_starts("n2 first")
        if keys == STANDBY:
            self.await_state("standby on n3, as of")

    def deploy_db(self, volume: str, keys: dict[str, Any] | None, is_sticky: bool, **options: Any) -> Result:
        db = {
            "image": IMAGE,
            "init": True,
            "hostname": "{{.Node.Hostname}}",
            "command": ["sh", "-c", PROGRAM],
            "volumes": [f"{volume}:/data", f"{self.starts}:/starts"],
            "deploy": {"placement": {"constraints": ["node.role==worker"]}, "restart_policy": {"delay": "1s"}},
        } | ({"x-sticky": True} if is_sticky else {})
        return self.deploy({"services": {"db": db}, "volumes": {volume: keys or {}}}, "--quiet", **options)

    def await_state(self, text: str) -> None:
        eventually(lambda: self.assertIn(text, self.volume_list(f"--filter=name={self.volume}")))

    def reboot_after(self, script: str) -> None:
        """Crashes n2, runs a script in the folder of its volumes, and starts it."""
        self.crash_node("n2")
        self.script("n2", f"cd {VOLUMES}; {script}")
        self.start("n2")

    def follow(self, row: Row) -> None:
        """Waits for the row's text in `service ps`, and runs its commands with the placeholders taken from there."""
        (cells,) = (cells for cells in table() if cells[0] == row)
        signs, commands = (re.findall("`(.*?)`", cell.replace("shop_", f"{self.name}_")) for cell in cells[1:3])

        def shown() -> str:
            text = self.swarmctl("service", "ps", "--no-trunc", self.service).output
            self.assertIn(signs[0], text)
            return text

        seen = eventually(shown)
        patterns = {"n2/ASIDE": rf"\s(n2/{self.volume}-aside-\S+)", "ID": r"--backup\s+(\S+)"}
        values = {word: found[1] for word, pattern in patterns.items() if (found := re.search(pattern, seen))}
        for command in commands:
            if command.startswith("swarmctl "):
                self.script("n1", " ".join(values.get(word, word) for word in command.split()))

    def assert_starts(self, *endings: str) -> None:
        """How the tasks so far have begun. A task that began like its predecessor is left out."""

        def starts() -> list[str]:
            lines = [line for line, _ in itertools.groupby(self.starts.read_text().splitlines())]
            self.assertGreaterEqual(len(lines), len(endings), f"tasks have begun with {lines}, not {endings}")
            return lines

        found = eventually(starts)
        self.assertTrue(len(found) == len(endings) and all(map(str.endswith, found, endings)), found)


@slow
class BadDays(BadDayCase):
    """The rows that wait for no timeout."""

    budget_seconds = 200

    def test_every_row_is_known(self) -> None:
        self.assertEqual([cells[0] for cells in table()], list(Row))

    def test_a_task_waits_for_its_disk_and_starts_empty_only_if_asked(self) -> None:
        self.begin()
        self.write_mark("n2", self.volume, "second")
        self.reboot_after(f"mv {self.volume} ../unmounted")
        self.follow(Row.DISK_UNMOUNTED)
        self.reboot_after(f"mv -T ../unmounted {self.volume}")
        self.assert_starts("n2 first", "n2 second")
        self.reboot_after(f"rm -r {self.volume}")
        self.follow(Row.DISK_ALONE)
        self.assert_starts("n2 first", "n2 second", "empty")
        self.swarmctl("stack", "rm", self.name)

    def test_a_copy_replaces_a_lost_disk(self) -> None:
        self.begin(STANDBY)
        self.reboot_after(f"rm -r {self.volume}")
        self.follow(Row.DISK_WITH_COPY)
        self.assert_starts("n2 first", "n3 first")
        self.swarmctl("stack", "rm", self.name)

    def test_a_renamed_volume_keeps_its_data(self) -> None:
        self.begin(is_sticky=True)
        self.write_mark("n2", self.volume, "second")
        self.assertIn("swarmctl volume use", self.deploy_db("rows", {}, is_sticky=True, must_succeed=False).output)
        self.follow(Row.RENAMED)
        self.assert_starts("n2 first", "n2 second")
        self.assertEqual(self.mark("n2", f"{self.name}_rows"), "second")
        self.swarmctl("stack", "rm", self.name)

    @needs_restic
    def test_backups_undo_a_mistake_and_replace_a_lost_disk(self) -> None:
        repository = str(self.folder / "repository")
        self.swarmctl("volume", "repository", "add", repository)
        self.begin({"x-backup": {"to": repository}})
        eventually(lambda: self.assertIn(self.volume, self.swarmctl("volume", "ls", "--backups").stdout))
        self.write_mark("n2", self.volume, "second")
        self.swarmctl("volume", "backup", self.volume)
        self.write_mark("n2", self.volume, "mistake")
        self.follow(Row.MISTAKE)
        self.assert_starts("n2 first", "n2 second")
        self.assertEqual(self.mark("n2", f"{self.volume}-aside-*"), "mistake")
        self.write_mark("n2", self.volume, "third")
        self.swarmctl("volume", "backup", self.volume)
        self.reboot_after(f"rm -r {self.volume}*")
        self.follow(Row.DISK_WITH_BACKUP)
        self.assert_starts("n2 first", "n2 second", "third")


@slow
class LostNodeDays(BadDayCase):
    """The rows in which nodes are down."""

    budget_seconds = 400

    def test_the_copy_and_then_the_aside_volume_continue(self) -> None:
        self.begin(STANDBY)
        self.crash_node("n2")
        self.write_mark("n2", self.volume, "uncopied")
        self.follow(Row.NODE_LOST)
        self.assert_starts("n2 first", "n3 first")
        self.crash_node("n3")
        self.start("n2")
        self.follow(Row.SECOND_NODE_LOST)
        self.assert_starts("n2 first", "n3 first", "n2 uncopied")
        self.start("n3")
        self.swarmctl("stack", "rm", self.name)

    def test_a_stale_copy_does_not_take_over_after_a_shutdown(self) -> None:
        self.begin(STANDBY)
        self.crash_node("n3")
        self.write_mark("n2", self.volume, "uncopied")
        self.swarmctl("system", "stop", node="n2")
        self.crash_node("n2")
        self.start("n3")
        # The list offers this option once the managers have decided against the copy.
        self.await_state("--force")
        self.follow(Row.SHUTDOWN)
        self.start("n2")
        self.assert_starts("n2 first", "n2 uncopied")
        self.swarmctl("stack", "rm", self.name)

    def test_restored_managers_find_a_moved_volume(self) -> None:
        self.begin()
        self.swarmctl("backup", "--key-file=key", "cluster.backup")
        self.swarmctl("volume", "move", self.volume, "n3")
        self.assert_starts("n2 first", "n3 first")
        self.write_mark("n3", self.volume, "second")
        self.crash_node("n1")
        self.script("n1", f"find {STATE} -mindepth 1 -maxdepth 1 ! -name images -exec rm -rf {{}} +")
        self.start("n1")
        self.swarmctl("restore", "--key-file=key", "--advertise-addr", self.bed.address("n1"), "cluster.backup")
        self.assert_starts("n2 first", "n3 first", "n3 second")
        self.follow(Row.MANAGERS_RESTORED)
