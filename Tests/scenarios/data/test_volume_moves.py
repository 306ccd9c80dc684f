"""Volumes that move to another node while their task writes."""

from harness import IMAGE, Result, slow, wait_for
from harness.disks import STATE, VOLUMES
from harness.volumes import CounterCase

TREE = r"""
mkdir -p tree/empty; cd tree; head -c 20000000 /dev/urandom >file; ln file link; ln -s /etc/passwd symlink
truncate -s 50G sparse; echo end >>sparse; mkfifo pipe; echo odd >"$(printf 'name\377')"
chown 70:80 file empty; chmod 4750 file; chmod 1777 empty
python3 -c 'import os; os.setxattr("file", "user.note", b"kept")'
"""
# Prints everything in that tree that a move must preserve.
LISTING = r"""
cd tree
find . -printf '%p %y %m %U:%G %n %T@ %l\n' | LC_ALL=C sort | cat -v
find . -type f -size -100M -exec md5sum {} + | LC_ALL=C sort | cat -v
python3 -c 'import os; print(os.getxattr("file", "user.note"))'
python3 -c 'import os; sparse = os.stat("sparse"); print(sparse.st_size, sparse.st_blocks < 1000)'
"""


class MoveCase(CounterCase):
    def move(self, node: str, *options: str) -> Result:
        return self.swarmctl("volume", "move", *options, self.data, node)

    def await_copied(self, node: str, mebibytes: int) -> None:
        self.until(
            f"{mebibytes} MiB have arrived", lambda: int(self.in_data(node, "du -m file").split()[0]) >= mebibytes
        )

    def refused_use(self, node: str) -> str:
        return self.refusal(node, f"swarmctl run --rm -v {self.data}:/d {IMAGE} true")


class VolumeMoves(MoveCase):
    managers, workers, budget_seconds = 1, 2, 200

    def tearDown(self) -> None:
        self.swarmctl("stack", "rm", self.name)

    def test_a_move_under_writes_loses_nothing_and_leaves_an_old_copy(self) -> None:
        self.start_counter("n2")
        self.in_data("n2", TREE)
        before, written = self.in_data("n2", LISTING), len(self.rows("n2"))
        self.assertIn(self.log, self.move("n3").output, "it names the volume that goes along")
        # The old node keeps its volume until the task has run for 10 s, and nothing may use it.
        old = len(self.rows("n2"))
        self.assertGreater(old, written)
        wait_for("the old node says that the volume has moved", lambda: "has moved" in self.refused_use("n2"))
        self.assertEqual(self.task().node, "n3")
        self.assertEqual(self.in_data("n3", LISTING), before)
        self.await_writing("n3")
        self.assert_no_gap("n3", old + 1)
        self.becomes(lambda: [name.partition("-old-")[1] for name in self.volumes("n2")], ["-old-"] * 2)
        self.assertEqual(len(self.rows("n2", self.volumes("n2")[0])), old)

    def test_two_nodes_are_drained_in_quick_succession_after_a_cancelled_move(self) -> None:
        self.start_counter("n2")
        self.in_data("n2", "head -c 24000000 /dev/urandom >file")
        self.move("n3", "--detach", "--bwlimit=512K")
        self.swarmctl("volume", "move", "--cancel", self.data)
        self.addCleanup(self.swarmctl, "node", "activate", "n1", "n2", "n3")
        self.swarmctl("node", "update", "--availability=pause", "n1")
        for drained, other in (("n2", "n3"), ("n3", "n2")):
            written = len(self.rows(drained))
            self.swarmctl("node", "activate", other)
            self.swarmctl("node", "drain", drained)
            self.await_writing(other)
            self.assert_no_gap(other, written)

    def test_a_move_survives_both_daemons_and_can_be_cancelled(self) -> None:
        self.start_counter("n2")
        digest = self.in_data("n2", "head -c 24000000 /dev/urandom >file; md5sum file")
        first = self.task().id
        # The limits keep each move from ending before the test has interrupted it.
        self.move("n3", "--detach", "--bwlimit=512K")
        self.await_copied("n3", 1)
        self.assertIn("is a copy", self.refused_use("n3"))
        self.swarmctl("volume", "move", "--cancel", self.data)
        self.becomes(lambda: self.volumes("n3"), [])
        self.assertEqual(self.task().id, first)

        self.move("n3", "--detach", "--bwlimit=1M")
        for mebibytes, node in ((2, "n3"), (6, "n2")):
            self.await_copied("n3", mebibytes)
            self.restart_daemon(node)
        self.assertEqual(self.task().id, first)
        written = len(self.rows("n2"))
        self.await_writing("n3")
        self.assertEqual(self.in_data("n3", "md5sum file"), digest)
        self.assert_no_gap("n3", written)

    def test_a_move_names_the_address_that_it_cannot_reach(self) -> None:
        self.start_counter("n2")
        rule = f"ip saddr {self.bed.address('n2')} tcp dport 2377 reject with tcp reset"
        self.on("n3", "nft", f"table ip wall {{ chain input {{ type filter hook input priority -10; {rule}; }}; }}")
        self.addCleanup(self.on, "n3", "nft", "delete table ip wall")
        self.move("n3", "--detach")
        self.await_volume_list(f"it does not answer at {self.bed.address('n3')}:2377")
        self.swarmctl("volume", "move", "--cancel", self.data)

    def test_a_task_that_cannot_start_on_the_target_keeps_running(self) -> None:
        self.start_counter("n2")
        self.on("n2", "mkdir", f"{STATE}/only-here")
        update = ("service", "update", "--no-resolve-image", self.service)
        self.swarmctl(*update, "--update-monitor=0s", f"--mount-add=type=bind,src={STATE}/only-here,dst=/here")
        first = self.task().id
        self.fails_with("only-here", self.swarmctl, "volume", "move", self.data, "n3")
        self.becomes(lambda: self.volumes("n3"), [])
        self.assertEqual(self.task().id, first)
        # The volume is unlocked again.
        self.swarmctl(*update, "--force")
        self.await_writing("n2")
        self.assert_no_gap("n2", 1)

    def test_a_sticky_task_waits_for_its_drained_node_and_prune_keeps_its_volumes(self) -> None:
        self.start_counter("n3", {"x-sticky": True})
        drained = self.swarmctl("node", "update", "--availability=drain", "n3")
        move = f"`swarmctl volume move {self.data} NODE`"
        self.assertRegex(drained.stderr, f"{self.service} stops: its volumes .* stay on n3; {move}")
        reason = "its volumes are on node n3, which is drained"
        self.until(reason, lambda: any(task.error.startswith(reason) for task in self.task_history(self.service)))
        self.swarmctl("service", "scale", f"{self.service}=0")
        self.becomes(lambda: self.bed.get("/containers/json", "n3", all="1", filters={"name": [self.service]}), [])
        self.swarmctl("volume", "prune", "--all", "--force", node="n3")
        self.assertEqual(self.volumes("n3"), [self.data, self.log])

        # Volumes move without tasks too, and the next task follows them.
        written = len(self.rows("n3"))
        self.move("n2")
        self.assertIn("is on n2 already", self.swarmctl("volume", "move", self.log, "n2").stdout)
        self.swarmctl("node", "update", "--availability=active", "n3")
        self.swarmctl("service", "scale", f"{self.service}=1")
        self.await_writing("n2")
        self.assert_no_gap("n2", written + 1)


@slow
class MoveFaults(MoveCase):
    managers, workers, budget_seconds = 1, 1, 150

    def test_a_move_waits_for_room_on_its_target_before_and_during_the_copy(self) -> None:
        filler = f"{VOLUMES}/.filler"
        self.limit_volumes("n2", 64)
        self.start_counter("n1")
        digest = self.in_data("n1", "head -c 36000000 /dev/urandom >file; md5sum file")
        first = self.task().id

        self.on("n2", "fallocate", "-l", "50M", filler)
        self.move("n2", "--detach", "--bwlimit=2M")
        self.assertIn("its disk has room for 10 MiB", self.await_volume_list("its move to n2 waits: cannot copy"))
        self.assertEqual(self.volumes("n2"), [])

        self.on("n2", "rm", filler)
        self.await_copied("n2", 2)
        self.assertIn("No space left", self.refusal("n2", f"cat /dev/zero >{filler}"))
        listing = self.await_volume_list("cannot write", "its disk has room for 0 MiB")
        self.assertIn("swarmctl system df", listing)
        self.assertNotIn(" 0B left", listing, "the source stops at the target's error")
        self.assertEqual(self.task().id, first)
        self.await_writing("n1")

        written = len(self.rows("n1"))
        self.on("n2", "rm", filler)
        self.await_writing("n2")
        self.assertEqual(self.in_data("n2", "md5sum file"), digest)
        self.assert_no_gap("n2", written)
