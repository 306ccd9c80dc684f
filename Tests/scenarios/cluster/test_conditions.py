"""Each condition of a node is in `swarmctl status` within 30 s, sends one message, and ends."""

import os
import shlex
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path

from full_disks import FILL, FILLER, INODES, STATE, SmallDiskCase
from hangs import HangCase
from memory import holding

from harness import IMAGE, LabCase, eventually, slow
from harness.disks import replace_disk
from harness.receiver import Receivers

LISTED_SECONDS = 30
WALL = "table ip wall { chain input { type filter hook input priority -10; udp dport 4789 drop; }; }"


class ConditionCase(LabCase):
    notifies = True

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        if cls.notifies:
            cls.hook = cls.enterClassContext(Receivers(cls.host_address)).hook("ops")
            cls.lab.on("n1", "notify", "add", "ops", cls.hook.url)

    def problems(self, node: str, through: str = "n1") -> list[dict]:
        return [each for each in self.bed.get("/swarm/problems", through)["Problems"] if each["Name"] == node]

    def listed(self, node: str, kind: str, through: str = "n1") -> dict:
        began = time.monotonic()
        self.becomes(lambda: [each["Kind"] for each in self.problems(node, through)], [f"node-{kind}"], LISTED_SECONDS)
        print(f"{kind} is listed after {time.monotonic() - began:.0f} s")
        return self.problems(node, through)[0]

    def told(self, node: str, kind: str, *events: str) -> None:
        if self.notifies:
            expected = [f"{event} node-{kind} {node}" for event in events]
            self.becomes(lambda: [each for each in self.hook.events() if each.endswith(f" {node}")], expected)

    def log(self, node: str) -> str:
        return Path(self.lab.folder, node, "swarmd.log").read_text()

    def comes_and_goes(self, node: str, kind: str, cure: Callable[[], object]) -> None:
        problem = self.listed(node, kind)
        self.assertIn(problem["Summary"], self.swarmctl("status", must_succeed=False).stdout)
        self.assertIn(f"conditions.{kind}", self.swarmctl("node", "inspect", "--pretty", node).stdout)
        self.assertRegex(self.swarmctl("node", "ls").stdout, rf"{node} +Ready +Active")
        self.assertIn(f"this node has the condition {kind}", self.log(node))
        self.assertRegex("".join(map(self.log, self.nodes)), rf"node {node} \S+ has conditions: {kind}")
        program, *words = shlex.split(problem["Remedies"][0]["Command"])
        if program == "swarmctl" and kind != "overlay":
            self.swarmctl(*words, node=node)
        self.told(node, kind, "problem")
        self.before_cure()
        cure()
        self.becomes(lambda: self.problems(node), [])
        self.told(node, kind, "problem", "resolved")

    def before_cure(self) -> None:
        """Runs once the condition is listed and reported."""

    def shrink(self, node: str, size: str = "100m") -> None:
        self.kill(node)
        mount = f"mount -t tmpfs -o size={size},nr_inodes={INODES},mode=700 tmpfs {STATE}"
        self.on(node, "sh", "-ec", f"{mount}; cp -a {self.lab.folder}/{node}/lib/. {STATE}; mkdir {FILLER}")
        self.start(node)

    def run_out(self, node: str, resource: str, kind: str) -> None:
        self.on(node, "sh", "-c", f"! {FILL[resource]}")
        self.comes_and_goes(node, kind, lambda: self.on(node, "find", FILLER, "-type", "f", "-delete"))

    def cut_off(self, node: str) -> None:
        self.on(node, "nft", WALL)
        self.comes_and_goes(node, "overlay", lambda: self.on(node, "nft", "delete table ip wall"))


class Conditions(ConditionCase):
    workers, budget_seconds, at_once, notifies = 2, 40, 2, False

    def test_tiny_disk_is_full_only_when_it_is(self) -> None:
        self.shrink("n2", "12m")
        self.run_out("n2", "space", "disk")
        self.assertNotIn("disk is full", self.swarmctl("info", node="n2").output)

    def test_overlay_without_traffic(self) -> None:
        self.cut_off("n3")


class LoadedCase(ConditionCase, HangCase):
    """Each test has a worker to itself, all nodes get requests, and the leader is lost between the messages."""

    managers, workers, at_once, budget_seconds = 3, 4, 4, 300

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.unreported, cls.election, cls.lost_leaders = set(), threading.Lock(), []

    def before_cure(self) -> None:
        self.unreported.remove(self.name)
        self.becomes(lambda: self.unreported, set())
        with self.election:
            if self.lost_leaders:
                return
            self.becomes(lambda: self.bed.get("/receivers")[0]["Pending"], 0)
            leader = self.lab.leader()
            self.lost_leaders.append(leader)
            self.kill(leader)
            # By this message, the new leader has had the time to repeat the others.
            self.told(leader, "down", "problem")
            self.start(leader)
            self.bed.wait_for_nodes()

    def setUp(self) -> None:
        self.unreported.add(self.name)
        self.addCleanup(self.unreported.discard, self.name)
        addresses = " ".join(self.bed.address(node) for node in self.nodes)
        requests = f"while sleep 0.2; do curl -sm1 --noproxy '*' -H 'Host: web.test' {addresses}; done"
        self.spawn(["sh", "-c", requests], stdout=subprocess.DEVNULL)

    def tearDown(self) -> None:
        self.assertNotIn("this node has the condition", self.log("n1"))


@slow
class DiskAtRest(ConditionCase):
    workers, budget_seconds, notifies = 1, 150, False

    def test_disk_may_sleep_and_its_faults_are_found(self) -> None:
        for node in self.nodes:
            replace_disk(self.lab, node, "ext4", 500, STATE)
        self.bed.wait_for_nodes()
        self.deploy({"services": {"idle": {"image": IMAGE, "command": "sleep 9999", "deploy": {"mode": "global"}}}})
        for node in self.nodes:
            changed = ("find", STATE, "-xdev", "-newerct", "20 seconds ago")
            self.becomes(lambda node=node, changed=changed: self.on(node, *changed).text, "")
        # The faults must hit the lab's own file system.
        self.assertRegex(self.on("n2", "df", "--output=source", STATE).text, "/dev/loop")
        self.on("n2", "fsfreeze", "--freeze", STATE)
        try:
            self.assertIn("does not answer", str(self.listed("n2", "read-only")))
        finally:
            self.on("n2", "fsfreeze", "--unfreeze", STATE)
        self.becomes(lambda: self.problems("n2"), [])
        self.on("n2", "mount", "-o", "remount,abort", STATE)
        self.assertIn("cannot write", str(self.listed("n2", "read-only")))


@slow
class ConditionsOfResources(LoadedCase):
    def test_disk(self) -> None:
        self.shrink("n4")
        self.run_out("n4", "space", "disk")

    def test_inodes(self) -> None:
        self.shrink("n5")
        self.run_out("n5", "inodes", "inodes")

    def test_read_only(self) -> None:
        def cure() -> None:
            self.assertIn("condition read-only", self.swarmctl("info", node="n6").output)
            self.on("n6", "umount", "-l", STATE)

        self.on("n6", "mount", "-o", "bind,ro", STATE, STATE)
        self.comes_and_goes("n6", "read-only", cure)

    def test_memory(self) -> None:
        words = Path(f"/proc/{self.lab.daemon('n7')}/cmdline").read_text().split("\0")
        group = words[words.index("--cgroup-parent") + 1]
        self.serves("n7")
        self.swarmctl("run", "-d", "--name=hog", IMAGE, "sh", "-c", holding(300), node="n7")
        legacy = Path(f"/sys/fs/cgroup/memory{group}/memory.limit_in_bytes")
        limit = legacy if legacy.exists() else Path(f"/sys/fs/cgroup{group}/memory.max")
        # The pipe is full only after the whole block has been read.
        self.becomes(lambda: self.swarmctl("exec", "hog", "head", "-c1", "/tmp/pipe", node="n7").stdout, "\0")
        counts = dict(line.split() for line in limit.with_name("memory.stat").read_text().splitlines())
        limit.write_text(str(int(counts.get("total_rss") or counts["anon"]) * 108 // 100))
        self.comes_and_goes("n7", "memory", lambda: self.swarmctl("rm", "-f", "hog", node="n7"))


@slow
class ConditionsOfTheNetwork(LoadedCase):
    def hang(self, node: str, program: str, kind: str) -> None:
        os.kill(self.pair(node, program)[1], signal.SIGSTOP)
        self.comes_and_goes(node, kind, lambda: self.serves(node))
        events = [event for request in self.hook.accepted() for event in request.json["Events"]]
        self.assertIn("was started again", str([event["Details"] for event in events if event["Name"] == node]))

    def test_overlay(self) -> None:
        self.cut_off("n4")

    def test_network_process(self) -> None:
        self.hang("n5", "swarm-network", "network-process")

    def test_proxy(self) -> None:
        self.hang("n6", "haproxy", "proxy")

    def test_clock(self) -> None:
        def restart(offset: int) -> None:
            self.kill("n7")
            self.bed.control("start", f"--clock-offset={offset}", "n7")

        restart(120)
        self.comes_and_goes("n7", "clock", lambda: restart(0))


@slow
class ConditionsAmongManagers(ConditionCase, SmallDiskCase):
    managers, workers, budget_seconds = 3, 1, 300

    def test_condition_outlasts_its_daemon_and_the_leader(self) -> None:
        self.fill("n4")
        since = self.listed("n4", "disk")["Since"]
        self.told("n4", "disk", "problem")
        leader = self.lab.leader()
        for node in ("n4", leader):
            self.kill(node)
        self.start("n4")
        self.listed("n4", "disk", through="n2" if leader == "n1" else "n1")
        self.start(leader)
        self.becomes(lambda: self.log("n4").count("this node has the condition disk"), 2)
        self.assertEqual(self.listed("n4", "disk")["Since"], since)
        self.free("n4")
        self.told("n4", "disk", "problem", "resolved")

    def test_suspended_manager_is_one_problem(self) -> None:
        node = "n3" if self.lab.leader() == "n2" else "n2"
        self.fill(node)
        self.exhaust(node)

        def check() -> None:
            problems = self.bed.get("/swarm/problems")["Problems"]
            self.assertEqual([(each["Kind"], each["Severity"]) for each in problems], [("node-disk", "failure")])
            self.assertIn("the manager is suspended", problems[0]["Details"][0])

        eventually(check, LISTED_SECONDS)
        self.free(node)
        self.becomes(lambda: self.swarmctl("status").status, 0)
