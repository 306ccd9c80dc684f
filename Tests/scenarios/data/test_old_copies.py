"""A node keeps the data that a move or a standby copy no longer needs, and nobody is the worse for it."""

import re

from planned_events import PlannedCase

from harness import eventually
from harness.disks import VOLUMES, replace_disk

SMALL_DISK_MEBIBYTES = 64


class OldCopies(PlannedCase):
    """Each task appends a line to the file `starts` in its volume. The volumes of n3 are on a small disk."""

    managers, workers, budget_seconds, at_once = 1, 3, 120, 4

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        replace_disk(cls.lab, "n3", "tmpfs", SMALL_DISK_MEBIBYTES)
        cls.bed.wait_for_nodes()

    def old_copies(self, node: str) -> list[str]:
        names = self.swarmctl("volume", "ls", "--quiet", node=node).text.split()
        return [name for name in names if name.startswith(f"{self.name}-old-")]

    def await_old_copy(self, node: str) -> str:
        """Returns its name, once the managers list it."""

        def listed() -> str:
            listing = self.swarmctl("volume", "ls", "--cluster", f"--filter=name={self.name}").text
            line = rf"{node} +({self.name}-old-\S+) .*old copy, kept until"
            self.assertRegex(listing, line)
            return re.findall(line, listing)[0]

        return eventually(listed)

    def begin(self, node: str, first: str = "true") -> None:
        self.create(node, f"{first}; echo started >>/data/starts")
        self.becomes(self.starts, 1)

    def move(self, node: str) -> None:
        self.allow(node)
        self.swarmctl("volume", "move", self.name, node)

    def test_it_brings_the_data_back_that_the_target_of_a_move_has_lost(self) -> None:
        self.begin("n1", "test -e /data/orders || echo $HOSTNAME >/data/orders")
        orders = self.page("/orders")
        self.move("n2")
        old = self.await_old_copy("n1")
        self.swarmctl("service", "scale", f"{self.name}=0")
        self.on("n2", "rm", "-r", f"{VOLUMES}/{self.name}/_data")
        self.swarmctl("service", "scale", "--detach", f"{self.name}=1")

        def advice() -> list[str]:
            offer = self.swarmctl("volume", "use", self.name).stdout
            self.assertIn("waits for its data", offer)
            return re.findall(r"old copy, earlier state .* swarmctl (volume use .*)", offer)[0].split()

        command = eventually(advice)
        own = f"--filter=label=swarm.volume.aside-of={self.name}"
        self.assertIn("newest data", self.swarmctl("volume", "prune", "--all", "--force", own).stderr)
        self.assertIn(f"n1/{old}", command)
        self.swarmctl(*command)
        self.becomes(lambda: self.page("/orders"), orders)
        self.assertNotIn("swarm.volume.expires", self.bed.get(f"/volumes/{self.name}")["Labels"] or {})

    def test_it_keeps_no_task_from_starting_anew(self) -> None:
        self.begin("n1")
        self.move("n2")
        self.becomes(self.starts, 2)
        old = self.await_old_copy("n1")
        self.swarmctl("service", "scale", f"{self.name}=0")
        eventually(lambda: self.swarmctl("volume", "rm", "--force", self.name, node="n2"))
        self.swarmctl("node", "update", "--label-rm", self.name, "n2")
        self.swarmctl("service", "scale", f"{self.name}=1")
        self.becomes(self.starts, 1)
        self.assertEqual(self.old_copies("n1"), [old])
        self.swarmctl("volume", "rm", old)

    def test_it_gives_way_to_a_move_and_to_other_files(self) -> None:
        self.begin("n3", f"test -e /data/large || head -c {SMALL_DISK_MEBIBYTES * 5 // 8 << 20} /dev/zero >/data/large")
        self.move("n2")
        self.await_old_copy("n3")
        self.move("n3")
        self.becomes(self.starts, 3)
        self.assertEqual(self.old_copies("n3"), [])

        self.move("n2")
        self.becomes(lambda: len(self.old_copies("n3")), 1)
        self.on("n3", "fallocate", "-l", f"{SMALL_DISK_MEBIBYTES // 4}M", f"{VOLUMES}/.filler")
        self.becomes(lambda: self.old_copies("n3"), [])

    def test_a_drain_leaves_one_of_a_standby_copy(self) -> None:
        self.protect("n2", "n4")
        self.allow("n1")
        self.swarmctl("node", "drain", "n4")
        self.await_copy("n1")
        old = self.await_old_copy("n4")
        self.assertEqual(self.on("n4", "cat", f"{VOLUMES}/{old}/_data/starts").text, "started")
