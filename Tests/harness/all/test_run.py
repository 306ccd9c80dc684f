"""Tests of run.py from outside, in a small project whose pieces are shell commands."""

import fcntl
import os
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path

from sandbox import CGROUPS
from workspace import git

HERE = Path(__file__).resolve().parent
TIMEOUT_SECONDS = 120
MAKEFILE = """build:
\tmkdir -p .build/release; echo built >.build/release/swarmd; chmod +x .build/release/swarmd
"""


@unittest.skipUnless(os.geteuid() == 0, "namespaces need root")
class RunTests(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="swarm-test-all.", dir="/tmp")))
        self.project = self.folder / "project"
        self.records = self.folder / "cache/test-all"
        self.copy = self.records / "copy/project"
        shutil.copytree(HERE, self.project / "Tests/harness/all", ignore=shutil.ignore_patterns("__pycache__"))
        (self.project / "deploy/build").mkdir(parents=True)
        shutil.copy(HERE.parents[2] / "deploy/build/cache-folder.sh", self.project / "deploy/build")
        (self.project / "Makefile").write_text(MAKEFILE)
        (self.project / ".gitignore").write_text(".build/\n__pycache__/\n")
        git(self.project, "init", "--quiet")

    def commit(self, **commands: str) -> str:
        (self.project / "Tests/harness/all/pieces.py").write_text(
            "from planner import Piece\n"
            f"def all_pieces(root): return [Piece(name, command, 60) for name, command in {commands}.items()]\n"
        )
        git(self.project, "add", "--all")
        git(self.project, "-c", "user.name=t", "-c", "user.email=t@t.test", "commit", "--no-gpg-sign", "-m", "Change")
        return git(self.project, "rev-parse", "--short=8", "HEAD")

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        environment = ["env", "--default-signal", f"BUILD_CACHE={self.records.parent}"]
        command = [*environment, f"{self.project}/Tests/harness/all/run.py", *arguments]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(process.terminate)
        return process

    def output(self, process: subprocess.Popen[str], status: int = 0) -> str:
        text = process.communicate(timeout=TIMEOUT_SECONDS)[0]
        self.assertEqual(process.returncode, status, text)
        return text

    def wait_for(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)

    def test_another_checkout_continues(self) -> None:
        first = self.commit(a="sleep 0.1", b="false")
        self.assertIn("1 steps passed, 0 failed, 1 not run", self.output(self.start("--minutes", "1.001")))
        self.project = self.project.rename(self.folder / "other")
        second = self.commit(a="sleep 0.1", b="false", c="true")
        text = self.output(self.start("b", "c"), 1)
        self.assertRegex(text, rf"\na +passed +{first} .*\nb +FAILED +{second} .*\nc +passed +{second} ")
        (self.records / "c.json").write_text("{")
        self.assertIn("planned: c a b\n", self.output(self.start(), 1))

    def test_running_nothing_is_no_success(self) -> None:
        self.commit(a="true")
        self.assertRegex(self.output(self.start("--minutes", "0.5"), 2), r"\na .* no time\n")
        self.assertFalse((self.project / ".build").exists())

    def test_the_checkout_is_free(self) -> None:
        report = "echo $(cat new .build/release/swarmd; git rev-parse --short=8 HEAD)"
        commit = self.commit(a=f"touch ready; until [ -e go ]; do sleep 0.05; done; {report}")
        (self.project / "new").write_text("uncommitted\n")
        process = self.start()
        self.wait_for((self.copy / "ready").exists)
        self.assertIn("another run is under way", self.output(self.start(), 2))
        for name in ("new", ".build/release/swarmd"):
            (self.project / name).write_text("changed\n")
        self.commit()
        shutil.rmtree(self.project)
        (self.copy / "go").touch()
        self.assertRegex(self.output(process), rf": uncommitted built {commit}\n.*\na +passed +{commit}\+ ")

    def test_an_interrupt_leaves_nothing(self) -> None:
        is_v1 = (CGROUPS / "freezer").exists()
        group = CGROUPS / ("freezer" if is_v1 else "") / self.folder.name
        freeze = f"echo FROZEN >{group}/freezer.state" if is_v1 else f"echo 1 >{group}/cgroup.freeze"
        temporary, ready = Path("/var/tmp", self.folder.name), self.copy / "ready"
        # A frozen daemon in a session of its own, which ignores signals and holds a lock.
        self.commit(
            a="set -e; trap '' INT TERM HUP; exec 9>held; flock 9; setsid sleep 1000 & "
            f"mkdir {group}; echo $! >{group}/cgroup.procs; {freeze}; touch {temporary} ready; wait"
        )
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            process = self.start()
            self.wait_for(ready.exists)
            ready.unlink()
            foreign = group.with_name(f"{group.name}-{number}")
            foreign.mkdir()
            self.addCleanup(foreign.rmdir)
            process.send_signal(number)
            self.assertRegex(self.output(process, 128 + number), r"\na +- .* interrupted\n")
            with (self.copy / "held").open() as held:
                fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
            self.assertEqual([path for path in (group, temporary, foreign) if path.exists()], [foreign])
