"""Nodes that return with an earlier state of a volume, or of its standby copy."""

import itertools
import shutil
from pathlib import Path

from harness import CLIENTS, IMAGE, LabCase, slow

SOURCE, COPY = "n2", "n3"
OLD, NEW = ["old"], ["old", "new"]
PROBLEM = "older data than its copy"


class StandbyCase(LabCase):
    """Each test has a service with the row "old", on SOURCE, and a standby copy on COPY."""

    managers, workers = 1, 2

    def setUp(self) -> None:
        self.swarmctl("volume", "create", self.name, node=SOURCE)
        (self.volume(SOURCE) / "_data/rows").write_text("old\n")
        self.becomes(lambda: SOURCE in self.listing(), True)
        self.create()
        self.addCleanup(self.swarmctl, "service", "rm", self.name)
        self.becomes(lambda: self.copy_state(COPY), "complete")
        self.becomes(self.served, (SOURCE, OLD))

    def create(self) -> None:
        self.swarmctl(
            "service", "create", "--detach", "--name", self.name, "--no-resolve-image", "--init",
            "--restart-delay=100ms", "--constraint", "node.role==worker",
            "--mount", f"src={self.name},dst=/d,volume-label=swarm.standby=1s", IMAGE, "sleep", "9999",
        )

    def root(self, node: str) -> Path:
        return Path(self.lab.folder, node, "lib")

    def volume(self, node: str) -> Path:
        return self.root(node) / "volumes" / self.name

    def rows(self, node: str, suffix: str = "") -> list[str]:
        return self.execute("sh", "-c", f"cat {self.volume(node)}{suffix}/_data/rows").text.split()

    def copy_state(self, node: str) -> str | None:
        return (self.bed.get(f"/volumes/{self.name}", node)["Labels"] or {}).get("swarm.volume.copy")

    def listing(self) -> str:
        return self.swarmctl("volume", "ls", "--cluster", "--filter", f"name={self.name}").output

    def served(self) -> tuple[str, list[str]] | None:
        for task in self.tasks(self.name):
            node = self.bed.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"]
            return node, self.swarmctl("exec", f"{self.name}.1", "cat", "/d/rows").text.split()
        return None

    def await_refreshes(self) -> None:
        """Waits until the managers know of a refresh that began after this call."""

        def times() -> list[str]:
            transfers = self.bed.get("/swarm/volumes")["Transfers"]
            return [each.get("DataTime") for each in transfers if self.name in each["Volumes"]]

        for _ in range(2):
            before = times()
            self.becomes(lambda before=before: times() != before, True)

    def add_row(self, row: str, copy: str = COPY) -> None:
        self.swarmctl("exec", f"{self.name}.1", "sh", "-c", f"echo {row} >>/d/rows")
        self.becomes(lambda: self.rows(copy)[-1:], [row])
        self.await_refreshes()

    def scale(self, replicas: int) -> None:
        self.swarmctl("service", "scale", "--detach", f"{self.name}={replicas}")
        if not replicas:
            self.becomes(lambda: self.swarmctl("ps", "-q", "--filter", f"name={self.name}.", node=SOURCE).text, "")

    def snapshot(self, path: Path, *options: str) -> None:
        # The daemon replaces its files meanwhile, which can fail an attempt.
        command = f"rm -rf {self.spare('snapshot')}; cp -ax {' '.join(options)} {path} {self.spare('snapshot')}"
        self.becomes(lambda: self.execute("sh", "-c", command).status, 0)

    def spare(self, name: str) -> Path:
        """A path on the nodes' file system."""
        return Path(self.lab.folder, f"{self.name}-{name}")

    def revert(self, path: Path) -> None:
        path.rename(self.spare("newest"))
        self.spare("snapshot").rename(path)

    def assert_waits(self) -> None:
        self.becomes(lambda: PROBLEM in self.listing(), True)

        def reasons() -> list[bool]:
            tasks = self.bed.get("/tasks", filters={"service": [self.name]})
            states = [task["Status"] for task in tasks if task["Status"]["State"] in ("pending", "running")]
            return [PROBLEM in status.get("Err", "") for status in states]

        self.becomes(reasons, [True])
        self.assertEqual(self.rows(COPY, "*"), NEW)

    def choose(self, node: str) -> None:
        command = f"volume use {self.name}.1 {node}/{self.name}"
        self.assertIn(f"`swarmctl {command}`", self.listing())
        self.swarmctl(*command.split())

    def assert_protected(self, node: str, rows: list[str]) -> None:
        self.becomes(self.served, (node, rows))
        self.add_row("next", COPY if node == SOURCE else SOURCE)
        self.assertNotIn(PROBLEM, self.listing())


class OlderFolders(StandbyCase):
    at_once = 5

    def prune_aside_volumes(self) -> str:
        own = f"--filter=label=swarm.volume.aside-of={self.name}"
        return self.swarmctl("volume", "prune", "--all", "--force", own, node=COPY).stderr

    def test_a_volume_of_another_node_is_removed_there(self) -> None:
        for client, verb in set(itertools.product(CLIENTS, ("rm", "inspect"))) - {("swarmctl", "rm")}:
            refused = self.client(client, "volume", verb, f"{COPY}/{self.name}", must_succeed=False)
            self.assertEqual(refused.status, 1)
            self.assertRegex(refused.stderr, f"(?i)no such volume: {COPY}/{self.name}")
            if client == "swarmctl":
                self.assertIn(f"`swarmctl volume {verb} {self.name}` on the node {COPY}", refused.stderr)

    def test_a_folder_that_goes_back_under_its_task_is_used_only_by_choice(self) -> None:
        self.snapshot(self.volume(SOURCE) / "_data")
        self.add_row("new")
        self.revert(self.volume(SOURCE) / "_data")
        self.assert_waits()
        self.choose(SOURCE)
        self.assert_protected(SOURCE, OLD)
        self.assertEqual(self.rows(COPY, "-aside-*"), NEW)
        # A prune spares the aside volume until the nodes' reports show the managers that it is not the newest.
        folder = self.volume(COPY).parent
        self.becomes(lambda: (self.prune_aside_volumes(), list(folder.glob(f"{self.name}-aside-*"))), ("", []))

    def test_the_task_continues_when_its_disk_covers_the_old_folder_again(self) -> None:
        data = self.volume(SOURCE) / "_data"
        self.snapshot(data, "--no-preserve=xattr")
        self.add_row("new")
        self.revert(data)
        self.assert_waits()
        self.assertIn(PROBLEM, self.swarmctl("volume", "move", self.name, COPY, must_succeed=False).stderr)
        inside = f"/var/lib/swarm/volumes/{self.name}/_data"
        self.spare("newest").rename(self.root(SOURCE) / self.name)
        self.on(SOURCE, "mount", "--bind", f"/var/lib/swarm/{self.name}", inside)
        self.assert_protected(SOURCE, NEW)

    def test_a_new_service_does_not_start_on_the_older_data(self) -> None:
        self.snapshot(self.volume(SOURCE) / "_data")
        self.add_row("new")
        self.revert(self.volume(SOURCE) / "_data")
        self.assert_waits()
        self.swarmctl("service", "rm", self.name)
        self.becomes(lambda: self.rows(COPY, "-aside-*"), NEW)
        self.assertIn("newest data", self.prune_aside_volumes())
        self.becomes(lambda: "-aside-" in self.listing(), True)
        self.assertIn("newest data", self.prune_aside_volumes())
        self.create()
        self.assert_waits()
        (aside,) = self.volume(COPY).parent.glob(f"{self.name}-aside-*")
        self.swarmctl("volume", "use", self.name, f"{COPY}/{aside.name}")
        self.becomes(self.served, (COPY, NEW))

    def test_files_that_are_repaired_by_hand_reach_the_copy(self) -> None:
        self.add_row("new")
        self.scale(0)
        (self.volume(SOURCE) / "_data/rows").write_text("old\n")
        self.scale(1)
        self.assert_protected(SOURCE, OLD)

    @slow
    def test_a_folder_that_is_replaced_by_hand_does_not_erase_the_copy(self) -> None:
        self.add_row("new")
        self.scale(0)
        self.spare("snapshot").mkdir()
        (self.spare("snapshot") / "rows").write_text("other\n")
        self.revert(self.volume(SOURCE) / "_data")
        self.scale(1)
        self.assert_protected(SOURCE, ["other"])
        self.assertEqual(self.rows(COPY, "-aside-*"), NEW)

    @slow
    def test_a_deletion_by_hand_does_not_reach_the_copy_halfway(self) -> None:
        self.swarmctl("exec", f"{self.name}.1", "sh", "-c", "cd /d; touch $(seq 40)")
        self.add_row("new")
        self.scale(0)
        script = "for file in rows $(seq 40); do rm $file; sleep 0.1; done"
        self.execute("sh", "-ec", script, cwd=self.volume(SOURCE) / "_data")
        self.scale(1)
        self.becomes(self.served, (COPY, NEW))

    def test_files_of_another_volume_may_be_copied_in(self) -> None:
        other = f"other{self.port}"
        self.swarmctl("volume", "create", other, node=SOURCE)
        data = self.root(SOURCE) / "volumes" / other / "_data"
        (data / "rows").write_text("other\n")
        self.becomes(lambda: other in self.swarmctl("volume", "ls", "--cluster").output, True)
        self.swarmctl("volume", "move", other, COPY)
        self.add_row("new")
        self.execute("cp", "-a", f"{self.root(COPY)}/volumes/{other}/_data/.", self.volume(SOURCE) / "_data")
        self.assert_protected(SOURCE, ["other"])


class PutBack(StandbyCase):
    """The operator scales the service to 0, and puts last night's `cp -a` back."""

    at_once = 4

    def stop_after_a_mistake(self, path: Path) -> None:
        self.snapshot(path)
        self.add_row("new")
        self.scale(0)
        self.await_refreshes()

    def assert_goes_back(self) -> None:
        self.scale(1)
        self.assert_protected(SOURCE, OLD)
        self.assertEqual(self.rows(COPY, "-aside-*"), NEW)

    def test_files_are_copied_back(self) -> None:
        data = self.volume(SOURCE) / "_data"
        self.stop_after_a_mistake(data)
        self.execute("cp", "-a", f"{self.spare('snapshot')}/.", data)
        self.assert_goes_back()

    def test_the_whole_folder_is_put_back(self) -> None:
        self.stop_after_a_mistake(self.volume(SOURCE))
        self.revert(self.volume(SOURCE))
        self.assert_goes_back()

    def test_a_script_still_confirms_its_choice(self) -> None:
        self.stop_after_a_mistake(self.volume(SOURCE) / "_data")
        self.revert(self.volume(SOURCE) / "_data")
        self.becomes(lambda: any(text in self.listing() for text in (PROBLEM, "-aside-")), True)
        self.swarmctl("volume", "use", self.name, f"{SOURCE}/{self.name}")
        self.assert_goes_back()

    def test_an_older_disk_that_is_mounted_instead_waits(self) -> None:
        self.stop_after_a_mistake(self.volume(SOURCE) / "_data")
        self.spare("snapshot").rename(self.root(SOURCE) / self.name)
        inside = f"/var/lib/swarm/volumes/{self.name}/_data"
        self.on(SOURCE, "mount", "--bind", f"/var/lib/swarm/{self.name}", inside)
        self.scale(1)
        self.assert_waits()
        self.on(SOURCE, "umount", "--lazy", inside)
        self.assert_protected(SOURCE, NEW)


@slow
class OlderDisks(StandbyCase):
    def test_a_snapshot_waits_although_the_copy_is_out_of_reach(self) -> None:
        self.snapshot(self.volume(SOURCE))
        self.add_row("new")
        self.scale(0)
        self.kill(COPY)
        self.kill(SOURCE)
        self.revert(self.volume(SOURCE))
        self.scale(1)
        self.start(SOURCE)
        try:
            self.assert_waits()
        finally:
            self.start(COPY)
        self.bed.wait_for_nodes()
        self.choose(COPY)
        self.assert_protected(COPY, NEW)
        self.assertEqual(self.rows(SOURCE, "-aside-*"), OLD)

    def test_a_volume_may_be_copied_to_another_disk(self) -> None:
        self.add_row("new")
        self.scale(0)
        for option in ("--preserve=xattr", "--no-preserve=xattr"):
            self.kill(SOURCE)
            self.snapshot(self.volume(SOURCE), option)
            self.revert(self.volume(SOURCE))
            shutil.rmtree(self.spare("newest"))
            self.start(SOURCE)
            self.await_refreshes()
        self.scale(1)
        self.assert_protected(SOURCE, NEW)


@slow
class OlderMachines(StandbyCase):
    budget_seconds = 250

    def test_killed_daemons_raise_no_alarm(self) -> None:
        self.swarmctl("exec", "-d", f"{self.name}.1", "sh", "-c", "while usleep 50000; do date >>/d/log; done")
        for node in (SOURCE, COPY) * 4:
            self.kill(node)
            self.start(node)
            self.await_refreshes()
        self.assert_protected(SOURCE, OLD)

    def test_a_drain_does_not_take_the_older_data_along(self) -> None:
        self.snapshot(self.volume(SOURCE))
        self.add_row("new")
        self.kill(SOURCE)
        self.swarmctl("node", "update", "--availability", "drain", SOURCE)
        self.addCleanup(self.swarmctl, "node", "update", "--availability", "active", SOURCE)
        self.revert(self.volume(SOURCE))
        self.start(SOURCE)
        self.assert_waits()
        (copy,) = self.volume(COPY).parent.glob(f"{self.name}*")
        self.swarmctl("volume", "use", self.name, f"{COPY}/{copy.name}")
        self.becomes(self.served, (COPY, NEW))

    def test_an_older_copy_takes_over_only_by_force(self) -> None:
        self.snapshot(self.volume(COPY))
        self.add_row("new")
        self.bed.control("partition", SOURCE)
        self.kill(COPY)
        self.revert(self.volume(COPY))
        self.start(COPY)
        self.becomes(lambda: "has gone back in time" in self.listing(), True)
        self.assertEqual(self.copy_state(COPY), "complete")
        self.swarmctl("volume", "move", "--force", f"{SOURCE}/{self.name}", COPY)
        self.bed.control("heal")
        self.assert_protected(COPY, OLD)
        self.assertEqual(self.rows(SOURCE, "-aside-*"), NEW)
