"""A network process or proxy that hangs is replaced, and a slow one is not."""

import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from hangs import HangCase, parent

from harness import slow
from harness.lab import PYTHON
from harness.upgrades import ReleaseCase

# Longer than swarmd takes to find a hang.
PAUSE_SECONDS = 35
# Longer than two timeouts of the network process's socket.
STARVED_SECONDS = 12
# Stops one thread with PTRACE_SEIZE and PTRACE_INTERRUPT, and waits (__WALL) until it is killed.
STOP_THREAD = """
import ctypes, os, sys
thread = int(sys.argv[1])
for request in (0x4206, 0x4207):
    assert ctypes.CDLL(None).ptrace(request, thread, None, None) == 0
while os.WIFSTOPPED(os.waitpid(thread, 0x40000000)[1]):
    pass
"""


class Hangs(HangCase):
    workers, budget_seconds, at_once = 1, 50, 2

    def test_stopped_carrier_is_replaced(self) -> None:
        # Waiting until n2 serves would take as long as the other test, which stops the entry node's proxy.
        self.becomes(lambda: len(self.pids("n2", "swarm-network")), 2)
        pair = self.pids("n2", "swarm-network")
        os.kill(pair[1], signal.SIGSTOP)
        self.is_replaced("n2", "swarm-network", pair)

    def test_stopped_proxy_worker_is_replaced(self) -> None:
        self.stop("n1", "haproxy", 1)


@slow
class MoreHangs(HangCase):
    workers, budget_seconds, at_once = 5, 80, 5

    def stop_thread(self, node: str, name: str) -> None:
        pair = self.pair(node, "swarm-network")
        threads = [path for path in Path(f"/proc/{pair[1]}/task").iterdir() if path.name != str(pair[1])]
        thread = next(path.name for path in threads if (path / "comm").read_text().strip() == name)
        self.spawn([PYTHON, "-c", STOP_THREAD, thread], stderr=subprocess.STDOUT, stdout=None)
        self.is_replaced(node, "swarm-network", pair)

    def test_keeper_and_carrier(self) -> None:
        self.stop("n2", "swarm-network", 0, 1)

    def test_proxy_master_and_its_keeper(self) -> None:
        os.kill(parent(self.pair("n3", "haproxy")[0]), signal.SIGSTOP)
        self.stop("n3", "haproxy", 0)

    def test_proxy_worker_that_a_starting_daemon_would_reload(self) -> None:
        pair = self.pair("n6", "haproxy")
        self.kill("n6")
        os.kill(pair[1], signal.SIGSTOP)
        self.start("n6")
        self.is_replaced("n6", "haproxy", pair)

    def test_resolver_thread(self) -> None:
        self.stop_thread("n4", "names")

    def test_data_path_thread(self) -> None:
        self.stop_thread("n5", "swarm-network")


@slow
class NoHangs(HangCase):
    workers, budget_seconds, at_once = 5, 150, 4

    def programs_of(self, node: str) -> list[int]:
        return self.pair(node, "swarm-network") + self.pair(node, "haproxy")

    def test_paused_machine_whose_daemon_resumes_first(self) -> None:
        before = self.programs_of("n2")
        daemon = self.lab.daemon("n2")
        # The pause begins and ends with an unanswered probe.
        for pids, number, seconds in (
            (before, signal.SIGSTOP, 5),
            ([daemon], signal.SIGSTOP, PAUSE_SECONDS),
            ([daemon], signal.SIGCONT, 3),
            (before, signal.SIGCONT, 0),
        ):
            for pid in pids:
                os.kill(pid, number)
            time.sleep(seconds)
        self.assertEqual((self.programs_of("n2")[:3], self.hangs("n2")), (before[:3], 0))

    @contextlib.contextmanager
    def starving(self, pid: int) -> Iterator[None]:
        groups = dict(line.split(":")[1:] for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines())
        legacy = next((name for name in groups if "cpu" in name.split(",")), "")
        group = Path(f"/sys/fs/cgroup/{legacy}{groups[legacy]}")
        if legacy:
            (group / "cpu.cfs_period_us").write_text("1000000")
        quota, least, most = ("cpu.cfs_quota_us", "1000", "-1") if legacy else ("cpu.max", "1000 1000000", "max")
        (group / quota).write_text(least)
        # These use up the group's millisecond per second.
        rivals = [self.spawn(["sh", "-c", f"echo 0 >{group}/cgroup.procs && while :; do :; done"]) for _ in range(8)]
        try:
            pids = {str(rival.pid) for rival in rivals}
            self.becomes(lambda: pids <= set((group / "cgroup.procs").read_text().split()), True)
            yield
            self.assertEqual({rival.poll() for rival in rivals}, {None})
        finally:
            for rival in rivals:
                rival.kill()
            (group / quota).write_text(most)

    def test_starting_daemon_waits_for_a_process_that_gets_no_cpu(self) -> None:
        before = self.pair("n6", "swarm-network")
        self.kill("n6")
        # The keeper would otherwise preempt its rivals, and it needs less than a millisecond to answer.
        os.sched_setscheduler(before[0], os.SCHED_IDLE, os.sched_param(0))
        with self.starving(before[0]):
            start = self.spawn([str(self.lab.swarmctl), "lab", "start", "--dir", str(self.lab.folder), "n6"])
            time.sleep(STARVED_SECONDS)
        self.becomes(start.poll, 0)
        self.assertEqual(self.pair("n6", "swarm-network"), before)

    def test_processes_that_get_no_cpu(self) -> None:
        before = self.programs_of("n3")
        with self.starving(before[0]):
            self.await_two_hangs("n5")
        self.assertEqual((self.programs_of("n3")[:3], self.hangs("n3")), (before[:3], 0))


@slow
class NoHangsAfterAnUpgrade(ReleaseCase, HangCase):
    workers, checks_rest = 1, False

    def test_proxy_of_the_last_release(self) -> None:
        master = self.pair("n2", "haproxy")[0]
        for node in self.nodes:
            self.upgrade(node)
        self.await_two_hangs("n2")
        self.assertEqual((self.pair("n2", "haproxy")[0], self.hangs("n2")), (master, 1))
