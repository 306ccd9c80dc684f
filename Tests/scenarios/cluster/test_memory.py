"""The order in which containers are killed when a node's memory runs out."""

import resource
from pathlib import Path

from memory import holding

from harness import IMAGE, LabCase, slow

OWN, FIRST = "/proc/self/oom_score_adj", "/proc/1/oom_score_adj"


class MemoryCase(LabCase):
    def create(self, *options: str, script: str = "exec sleep 9999") -> str:
        """Starts a service, and returns its container."""
        self.swarmctl(
            "service", "create", "--detach", "--name", self.name, "--no-resolve-image", "--stop-grace-period=0s",
            *options, IMAGE, "sh", "-c", script,
        )
        self.addCleanup(self.swarmctl, "service", "rm", self.name)
        self.becomes(lambda: len(self.tasks(self.name)), 1)
        return self.tasks(self.name)[0]["Status"]["ContainerStatus"]["ContainerID"]

    def read(self, container: str, *files: str) -> list[str]:
        return self.swarmctl("exec", container, "cat", *files).text.split()


class MemoryScores(MemoryCase):
    budget_seconds, at_once = 25, 5

    def test_exec_and_health_check_follow_a_task_without_reservation(self) -> None:
        container = self.create(f"--health-cmd=cat {OWN} >>/tmp/checks", "--health-interval=1s")
        self.assertEqual(self.read(container, FIRST, OWN, "/tmp/checks")[:3], ["500"] * 3)
        self.assertEqual(self.bed.get(f"/containers/{container}/json")["HostConfig"]["OomScoreAdj"], 0)

    def test_build_step_has_the_highest_score(self) -> None:
        self.write("Dockerfile", f"FROM {IMAGE}\nRUN echo score=$(cat {OWN})\n")
        self.assertIn("score=1000", self.swarmctl("build", ".").output)

    def follows_its_use(self, container: str) -> None:
        self.assertEqual(self.read(container, FIRST, OWN), ["0", "0"])
        self.swarmctl("exec", container, "dd", "if=/dev/zero", "of=/dev/shm/data", "bs=1M", "count=30")
        self.becomes(lambda: self.read(container, FIRST), ["500"])
        self.swarmctl("exec", container, "rm", "/dev/shm/data")
        self.becomes(lambda: self.read(container, FIRST), ["0"])

    def test_task_is_protected_only_within_its_reservation(self) -> None:
        self.follows_its_use(self.create("--reserve-memory=20M"))

    def test_plain_container_is_protected_only_within_its_reservation(self) -> None:
        self.follows_its_use(self.swarmctl("run", "-d", "--memory-reservation=20M", IMAGE, "sleep", "9999").text)


class ExplicitMemoryScores(MemoryCase):
    budget_seconds = 25

    def test_a_container_with_a_score_is_killed_before_those_without(self) -> None:
        def run(*options: str) -> str:
            return self.swarmctl("run", "-d", *options, IMAGE, "sleep", "9999").text

        earlier = self.create()
        usual = self.read(earlier, FIRST)
        marked = []
        for score in (300, 1):
            marked.append(run(f"--oom-score-adj={score}"))
            self.assertEqual(self.read(marked[-1], FIRST, OWN), [str(score)] * 2)
            for other in (earlier, run()):
                self.becomes(lambda other=other, score=score: int(self.read(other, FIRST)[0]) < score, True)
        self.swarmctl("rm", "--force", *marked)
        self.becomes(lambda: self.read(earlier, FIRST), usual)


@slow
class MemoryShortage(MemoryCase):
    budget_seconds = 60

    def limit_node(self, size: str) -> None:
        """A limit on the node's cgroup stands for the machine's memory."""
        words = Path(f"/proc/{self.lab.daemon('n1')}/cmdline").read_text().split("\0")
        group = words[words.index("--cgroup-parent") + 1]
        legacy = Path(f"/sys/fs/cgroup/memory{group}/memory.limit_in_bytes")
        file = legacy if legacy.exists() else Path(f"/sys/fs/cgroup{group}/memory.max")
        self.addCleanup(file.write_text, file.read_text())
        file.write_text(size)

    def test_largest_process_survives_within_its_reservation(self) -> None:
        if len(Path("/proc/swaps").read_text().splitlines()) > 1:
            self.skipTest("this machine would swap")
        container = self.create("--reserve-memory=150M", script=holding(110))
        self.becomes(lambda: int(self.read(container, "/proc/1/statm")[1]) * resource.getpagesize() > 110 << 20, True)
        self.limit_node("200M")
        hungry = "dd if=/dev/zero of=/dev/null bs=100M count=1"
        self.write("Dockerfile", f"FROM {IMAGE}\nRUN {hungry}\n")
        self.assertIn("memory ran out", self.swarmctl("build", ".", must_succeed=False).output)
        self.assertEqual(self.swarmctl("run", "--rm", IMAGE, *hungry.split(), must_succeed=False).status, 137)
        self.assertEqual(self.read(container, FIRST), ["0"])
