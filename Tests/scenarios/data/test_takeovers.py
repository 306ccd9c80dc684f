"""When a standby copy takes over, and what keeps a task running until then."""

import time

from planned_events import LEASE_SECONDS, VOLUMES, PlannedCase

from harness import IMAGE, eventually, slow
from harness.disks import replace_disk

LEASE_DURATION = 17


class TakeoverCase(PlannedCase):
    managers, workers = 1, 2

    def place(self) -> list[str]:
        return [self.bed.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"] for task in self.tasks(self.name)]

    def bring_back(self, node: str) -> None:
        self.bed.control("heal")
        self.start(node)
        self.bed.wait_for_nodes()


@slow
class OrderlyEnds(TakeoverCase):
    def check_takeover(self, *command: str) -> None:
        self.protect("n2", "n3")
        self.assert_runs("n2", 3)
        self.swarmctl(*command, node="n2")
        ended = time.monotonic()
        self.becomes(self.place, ["n3"])
        self.assertLess(time.monotonic() - ended, LEASE_DURATION, "the copy has waited for the lease")
        self.becomes(self.starts, 2)
        self.assertNotIn("data-lost", str(self.bed.get("/swarm/problems")), "an orderly end loses nothing")

    def test_shutdown(self) -> None:
        self.check_takeover("system", "stop")
        self.kill("n2")
        self.bring_back("n2")

    def test_leave(self) -> None:
        self.check_takeover("leave")


@slow
class CopyOnTheOnlyManager(TakeoverCase):
    budget_seconds = 250

    def test_task_outlasts_a_slow_start_of_the_daemon(self) -> None:
        self.protect("n2", "n1")
        self.assert_runs("n2", 3)
        self.kill("n1")
        # swarmd reads this file just before its log, and now waits there as it would for a large one.
        mark = "/var/lib/swarm/identity/raft-begun"
        self.on("n1", "sh", "-ec", f"mv {mark} {mark}.kept; mkfifo {mark}")
        start = self.spawn([str(self.lab.swarmctl), "lab", "start", "--dir", self.lab.folder, "n1"])
        feed = f"exec 3>{mark}; sleep {LEASE_SECONDS}; mv {mark}.kept {mark}; cat {mark} >&3"
        self.on("n1", "sh", "-ec", feed)
        start.wait()
        self.assert_outlasts([], "n2", 0)

    def test_copy_moves_to_a_worker(self) -> None:
        self.protect("n2", "n1")
        self.allow("n3")
        eventually(lambda: self.await_copy("n3"), 240)
        self.becomes(lambda: self.name in self.on("n1", "ls", VOLUMES).text.split(), False)
        self.assert_runs("n2", 3)
        self.switch_off("n1")
        self.assert_outlasts(["n1"], "n2", LEASE_SECONDS)


@slow
class DaemonAway(TakeoverCase):
    """0.5.0 let the copy take over from a node that had lost only its swarmd. The service was available then, too."""

    budget_seconds = 200

    def test_task_that_ends_is_taken_over_beside_another(self) -> None:
        other = f"other{self.name}"
        mount = f"src={other},dst=/data,volume-label=swarm.standby=1s"
        options = ["--name", other, "--constraint", f"node.labels.{self.name}==yes", "--mount", mount]
        self.allow("n2")
        command = [IMAGE, "sh", "-c", "touch /data/rows; exec sleep 1d"]
        self.swarmctl("service", "create", "-d", "--init", "--no-resolve-image", *options, *command)
        self.becomes(lambda: len(self.tasks(other)), 1)
        self.protect("n2", "n3")
        self.assert_runs("n2", 3)
        container = self.tasks(self.name)[0]["Status"]["ContainerStatus"]["PID"]
        self.kill("n2")
        self.on("n2", "kill", "-9", container)
        self.becomes(self.starts, 2)


@slow
class PlainContainers(TakeoverCase):
    def test_writer_ends_when_its_node_learns_of_the_takeover(self) -> None:
        self.protect("n2", "n3")
        options = ["-d", "--init", "--name", "writer", "--restart=always", "-v", f"{self.name}:/data"]
        self.swarmctl("run", *options, IMAGE, "sleep", "1d", node="n2")
        self.bed.control("partition", "n2")
        self.becomes(self.place, ["n3"])
        self.bed.control("heal")
        self.becomes(lambda: self.swarmctl("ps", "-qf", "status=running", node="n2").text, "")
        refusal = self.swarmctl("run", "--rm", "-v", f"{self.name}:/data", IMAGE, "true", node="n2", must_succeed=False)
        self.assertIn("remove writer", refusal.stderr)
        self.swarmctl("rm", "--force", "writer", node="n2")
        self.await_copy("n2")


@slow
class LargeFileOnExt4(TakeoverCase):
    """Refreshes that freeze the task for long are rarer than in 0.5.0. The copy still does what it did then."""

    budget_seconds = 250

    def test_copy_takes_over_with_a_recent_row(self) -> None:
        replace_disk(self.lab, "n2", "ext4", 1024)
        write = "while sleep 0.1; do date | dd of=/data/table conv=notrunc status=none; done"
        script = f"echo started >>/data/starts; fallocate -l 300M /data/table; ({write} &)"
        self.create("n2", script, ",volume-label=swarm.standby=1s")
        self.allow("n3")
        self.await_copy("n3")
        for row in range(3):
            self.swarmctl("exec", f"{self.name}.1", "sh", "-c", f"echo {row} >/data/row")
            self.becomes(lambda: self.on("n3", "cat", f"{VOLUMES}/{self.name}/_data/row").text, str(row))
        self.switch_off("n2")
        self.becomes(self.starts, 2)
        self.assertEqual(self.page("/row"), "2")
