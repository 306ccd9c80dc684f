"""A fault of the machine gives one clear error line and a nonzero exit code, and damages nothing."""

import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path

from harness import PYTHON, raft_log, slow, wait_for
from harness.containers import ContainerCase
from harness.disks import STATE
from harness.hosts import Background
from harness.network_checks import SLEEPER

HOLD_PORT = """
import socket, sys, time
port, protocol = sys.argv[1:]
address = "0.0.0.0", int(port)
if protocol == "tcp":
    holder = socket.create_server(address)
else:
    holder = socket.socket(type=socket.SOCK_DGRAM)
    holder.bind(address)
print("bound", flush=True)
time.sleep(1000)
"""


@slow
class MachineFaults(ContainerCase):
    budget_seconds = 200

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        words = Path(f"/proc/{cls.lab.daemon('n1')}/cmdline").read_text().split("\0")
        # A daemon that a test starts has its cgroups beside the node's, where `lab down` removes them.
        cls.swarmd = ("swarmd", "--cgroup-parent", words[words.index("--cgroup-parent") + 1] + "-own")

    def refused_start(self, *options: str) -> str:
        """Runs a swarmd that must exit with 1, and returns its only error line."""
        result = self.exits_with(1, "", self.on, "n1", "timeout", 20, *self.swarmd, *options)
        # Only the daemons of tests log that they check their invariants.
        lines = [line for line in result.stderr.splitlines() if line and "SWARM_CHECK_INVARIANTS" not in line]
        self.assertEqual(len(lines), 1, lines)
        self.assertRegex(lines[0], "^swarmd: ")
        return lines[0]

    @contextlib.contextmanager
    def daemon_down(self) -> Iterator[None]:
        """Runs the block while the node's swarmd is down, then checks that all earlier writes have survived."""
        self.create_config(self.name)
        before = self.config_names()
        self.assertIn(self.name, before)
        self.kill("n1")
        try:
            yield
        finally:
            self.start("n1")
        self.await_manager()
        self.assertEqual(self.config_names(), before)

    def end(self, program: Background) -> None:
        program.stop("KILL")
        self.until("the program has ended", lambda: self.on("n1", "test", "!", "-e", f"/proc/{program.pid}"))

    def test_file_in_place_of_the_state_folder_is_named(self) -> None:
        file = self.write("file", "kept\n")
        error = self.refused_start("--state", str(file), "--run", "/run/swarm/other")
        self.assert_contains(error, str(file), "not a folder", "--state")
        self.assertEqual(file.read_text(), "kept\n")

    def test_lab_down_leaves_a_folder_that_is_no_lab(self) -> None:
        file = self.write("project/file", "kept\n")
        self.assertIn("is no lab", self.execute(self.programs / "swarmctl", "lab", "down", "--dir", file.parent).stdout)
        self.assertEqual(file.read_text(), "kept\n")

    def test_lab_down_leaves_the_files_from_before_the_lab(self) -> None:
        file, lab = self.write("p/file", "kept\n"), (self.programs / "swarmctl", "lab")
        self.execute(*lab, "up", "--dir", file.parent, "--managers=1", "--workers=0", "--prefix=10.213.251")
        self.execute(*lab, "down", "--dir", file.parent)
        self.assertEqual(list(file.parent.iterdir()), [file])

    def test_read_only_state_folder_is_named(self) -> None:
        with self.daemon_down():
            self.on("n1", "mount", "-o", "remount,ro,bind", STATE)
            try:
                self.assert_contains(self.refused_start(), STATE, "read-only", "mount it for writing")
            finally:
                self.on("n1", "mount", "-o", "remount,rw,bind", STATE)

    def check_corrupt_byte(self, segment: Path, offset: int) -> None:
        """swarmd rejects the log, reports the file and the start of the batch, and leaves the file for a repair."""
        whole = segment.read_bytes()
        raft_log.flip_byte(segment, offset)
        damaged = segment.read_bytes()
        try:
            reason = self.broken_membership("n1")
            self.assertTrue(segment.read_bytes() == damaged, "swarmd has changed the file")
        finally:
            segment.write_bytes(whole)
        self.assert_contains(
            reason, f"{STATE}/raft/{segment.name}", "`swarmctl join --renew TOKEN`", "swarmctl restore"
        )
        batch = whole.rindex(raft_log.BATCH_MARK, 0, offset)
        self.assertEqual(re.findall(r"damaged at byte (\d+)", reason)[-1:], [str(batch)], reason)

    def test_r25_corrupt_log_is_reported_and_left_unchanged(self) -> None:
        with self.daemon_down():
            self.check_corrupt_byte(raft_log.segments(self.lab, "n1")[0], 100)

    def test_r25_corrupt_last_write_is_reported_and_left_unchanged(self) -> None:
        """It was acknowledged like the others."""
        with self.daemon_down():
            segment = raft_log.segments(self.lab, "n1")[-1]
            self.check_corrupt_byte(segment, raft_log.last_written(segment.read_bytes()) - 2)

    def test_r25_torn_end_of_the_log_is_cut_off(self) -> None:
        for kind in raft_log.TORN_WRITES:
            with self.subTest(kind):
                self.create_config(f"kept-{kind}")
                before = set(self.config_names())
                # The write that gets torn is this one, or a later one that the manager has made as the leader.
                self.create_config(f"last-{kind}")
                self.kill("n1")
                is_torn = raft_log.tear_tail(self.lab, "n1", kind)
                self.assertTrue(is_torn())
                self.start("n1")
                self.await_manager()
                self.assertLessEqual(before, set(self.config_names()))
                self.create_config(f"next-{kind}")
                self.assertFalse(is_torn())

    def test_r25_manager_without_its_log_does_not_start_with_empty_state(self) -> None:
        """The only manager would form a new cluster."""
        with self.daemon_down():
            self.script("n1", f"cd {STATE}; mv raft raft.away")
            try:
                reason = self.broken_membership("n1")
            finally:
                self.script("n1", f"cd {STATE}; rm -rf raft; mv raft.away raft")
            self.assert_contains(reason, f"{STATE}/raft is gone", "swarmctl join --renew TOKEN")

    def test_r25c_only_manager_is_ready_after_an_abrupt_reboot(self) -> None:
        def running() -> set[str]:
            return {task["ID"] for task in self.tasks("rebooted")}

        self.create_service("rebooted", "--replicas=2", *SLEEPER)
        before = running()
        self.reboot_node("n1")
        self.bed.wait_for_nodes()
        self.until("its tasks are replaced", lambda: len(now := running()) == 2 and not now & before)
        self.assertEqual(self.node_state("n1"), "ready")
        # Waiting out the three heartbeats after which the node would be down takes too long.
        self.assertNotIn('"state.new":"down"', "\n".join(self.events("{{json .Actor.Attributes}}", "type=node")))
        self.swarmctl("service", "rm", "rebooted")

    def test_second_daemon_ends_and_the_first_goes_on(self) -> None:
        self.create_config("before-second")
        self.assert_contains(self.refused_start(), f"another swarmd uses the state folder {STATE}", "--state")
        self.assertIn("before-second", self.config_names())
        self.create_config("after-second")

    def check_port_in_use(self, port: int, protocol: str) -> None:
        holder = self.background("n1", PYTHON, "-c", HOLD_PORT, port, protocol)
        try:
            self.becomes(lambda: holder.output, "bound\n")
            error = self.refused_start()
        finally:
            self.end(holder)
        owner = f"in use by python3 (pid {holder.pid})"
        self.assert_contains(error, f":{port}/{protocol}", owner, "ddress already in use")

    def test_cluster_port_in_use_is_named_with_its_owner(self) -> None:
        with self.daemon_down():
            self.check_port_in_use(2377, "tcp")

    def test_overlay_port_in_use_is_named_with_its_owner(self) -> None:
        with self.daemon_down():
            # The port belongs to the node's network process, which outlives swarmd.
            find = "pgrep --ns $$ --nslist net -x swarm-network"
            self.script("n1", f"while pids=$({find}); do kill $pids || :; sleep 0.05; done")
            self.check_port_in_use(4789, "udp")

    @contextlib.contextmanager
    def daemon_on_a_small_disk(self) -> Iterator[Background]:
        with self.daemon_down(), contextlib.ExitStack() as stack:
            self.on("n1", "mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", STATE)
            stack.callback(self.on, "n1", "umount", STATE)
            daemon = self.background("n1", *self.swarmd)
            stack.callback(self.end, daemon)
            self.until("the API answers", lambda: self.bed.get("/info"))
            yield daemon

    def fill_with_configs(self, content: Path) -> set[str]:
        """Creates configs until the disk is full, and returns those that the manager has acknowledged."""
        names = [f"large-{number}" for number in range(40)]
        for count, name in enumerate(names):
            result = self.swarmctl("config", "create", name, content, must_succeed=False)
            if result.status != 0:
                self.assertEqual(result.status, 1)
                self.assertIn("the disk is full: make room", result.stderr)
                return set(names[:count])
        self.fail("the disk takes all configs")

    def test_r25_full_disk_loses_nothing_that_was_acknowledged(self) -> None:
        """The disk is full when the cluster is created, and later fills up while it runs."""
        large = self.folder / "large"
        large.write_bytes(os.urandom(900_000))
        with self.daemon_on_a_small_disk() as daemon:
            refused = self.exits_with(1, f"{STATE}/raft/", self.swarmctl, "init")
            self.assert_contains(refused.stderr, "disk is full", "make room")
            self.on("n1", "mount", "-o", "remount,size=40m", STATE)
            self.swarmctl("init")

            # An oversized image is rejected before the log runs out of space, and its partial data is removed.
            self.script("n1", "cd /run; head -c 60000000 /dev/urandom >data; tar -cf big.tar data; rm data")
            import_image = ("swarmctl", "image", "import", "/run/big.tar", "big:1")
            self.exits_with(1, "free for the cluster's state", self.on, "n1", *import_image)
            self.on("n1", "rm", "/run/big.tar")
            self.create_config("small")

            self.assertIn("No space left", self.refusal("n1", f"cat /dev/zero >{STATE}/filler"))
            acknowledged = self.fill_with_configs(large)
            self.assertGreater(len(acknowledged), 3)
            wait_for("the manager is suspended", lambda: "this manager is suspended" in daemon.output)
            self.script("n1", f"rm {STATE}/filler; mount -o remount,size=60m {STATE}")
            wait_for("the manager resumes", lambda: "and resumes" in daemon.output)
            self.await_manager()
            self.assertLessEqual(acknowledged, set(self.config_names()))
            self.swarmctl("config", "create", "after-full", large)
