"""The base class of scenarios: a lab for each class, and the commands that people type."""

import contextlib
import itertools
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from .commands import TIMEOUT_SECONDS, eventually, run
from .forge import Forge
from .lab import ROOT, Lab, add_libraries
from .networks import NetworkProfile
from .testbed import MANAGER, Testbed

# Busybox, with "hello" in /www/index.html. With the host's /usr mounted, it also runs PYTHON.
IMAGE = "box:1"
CLIENTS = ("swarmctl", "docker")
DOCKER_CLIENTS = ROOT / ".build/docker-clients"
DOCKER = shutil.which(DOCKER_CLIENTS / "usr/bin/docker") or shutil.which("docker")
# Every lab is in a network namespace of its own, so all can have the same addresses.
PREFIX = "10.213.70"
IPV6_PREFIX = "fd99:22"
REQUEST_SECONDS = 10
NUMBERS = itertools.count(100)


def basic(case: Any) -> Any:
    """Moves a class, but not its subclasses, from `make test-cluster` to `make test`."""
    case.is_basic = True
    return case


def slow(test: Any) -> Any:
    """Leaves a class or a test to `make test-all`: it takes minutes, or a minute for an event that is rare."""
    test.is_slow = True
    return test


@dataclass(frozen=True)
class Result:
    status: int
    stdout: str
    stderr: str

    @property
    def text(self) -> str:
        """The standard output without the white space around it."""
        return self.stdout.strip()

    @property
    def output(self) -> str:
        return self.stdout + self.stderr


class LabCase(unittest.TestCase):
    """The tests of a class share one lab, and start in the order in which they are written."""

    managers, workers = 1, 0
    # What the class takes on two busy cores. The runner ends it after four times as long.
    budget_seconds = 100
    # How many tests run at the same time. More than one suits tests that leave the nodes alone.
    at_once = 1
    # Each test goes on from the state that the previous one has left, so a failure skips the rest.
    is_story = False
    # Keeps the nodes' files on a tmpfs, because removing large images takes minutes on some disks.
    is_in_memory = False
    docker_program = DOCKER
    # A test's measurements, which the runner prints when it passes.
    figures = ""
    # For `swarmctl lab up`, such as "--no-cluster", or the `program_options` of a release.
    lab_options: tuple[str, ...] = ()
    # With IPV6_PREFIX, the hosts have no IPv4 address.
    prefix = PREFIX
    # After the last test, a busy thread in an idle daemon fails the class.
    checks_rest = False
    # The network in which the cluster is formed; by default a flat one.
    profile: NetworkProfile | None = None
    # The address at which nodes and containers reach a server of the test.
    host_address = f"{PREFIX}.1"
    # Set by the runner.
    programs: Path
    # Set by `setUpClass`.
    lab: Lab
    bed: Testbed
    nodes: list[str]
    image_archive: Path

    @classmethod
    def setUpClass(cls) -> None:
        work = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="swarm-scenario.", dir="/var/tmp")))
        work.chmod(0o755)
        # The clients must not see the contexts and credentials of whoever runs the tests.
        for name in [name for name in os.environ if name.startswith(("DOCKER_", "XDG_")) or name == "SWARM_HOST"]:
            del os.environ[name]
        os.environ.update(HOME=str(work), SWARM_CHECK_INVARIANTS="1")
        (work / ".docker").mkdir()
        (work / ".docker/cli-plugins").symlink_to(DOCKER_CLIENTS / "config/cli-plugins")
        if cls.is_in_memory:
            run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
        lab = Lab(cls.programs, cls.managers, cls.workers, f"/run/{work.name}", cls.prefix, cls.lab_options)
        cls.lab = cls.enterClassContext(lab)
        cls.bed, cls.nodes = Testbed(lab, work), lab.nodes
        cls.addClassCleanup(cls.bed.check_for_crashes)
        if cls.checks_rest:
            cls.addClassCleanup(cls.bed.control, "check")
        if cls.profile:
            cls.profile.apply(cls.bed)

        def extend(archive: str) -> None:
            with tarfile.open(archive, "a") as image:
                add_libraries(image)
            cls.image_archive = Path(shutil.copy(archive, work / "box.tar"))

        lab.import_image(extend)
        lab.weigh_by_nodes()

    @classmethod
    def start_forge(cls) -> Forge:
        """Starts the git server of the class. Call it in `setUpClass`."""
        return cls.enterClassContext(Forge(cls.bed.work / "forge", cls.host_address))

    @cached_property
    def name(self) -> str:
        """A name for stacks, services and volumes, which no other test of the lab has."""
        return f"app{next(NUMBERS)}"

    @cached_property
    def port(self) -> int:
        """A port to publish, which no other test of the lab has."""
        return 20000 + next(NUMBERS)

    @cached_property
    def folder(self) -> Path:
        """The test's own folder, in which its commands run. The nodes see it too."""
        folder = self.bed.work / self.name
        folder.mkdir()
        return folder

    def write(self, name: str, content: str | dict[str, Any]) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content, indent=1))
        return path

    def execute(self, *command: object, **options: Any) -> Result:
        """Takes the options of `run`: must_succeed, input, seconds, cwd, and VARIABLE="value"."""
        done = run(*command, **{"cwd": self.folder, "stderr": subprocess.PIPE} | options)
        result = Result(done.returncode, done.stdout, done.stderr or "")
        words = " ".join(map(str, command))
        sys.stdout.write(
            f"{time.strftime('%T')} {self._testMethodName}: {words[:500]}: {result.status}\n{result.output[-1000:]}\n"
        )
        return result

    def command(self, client: str, *words: object, node: str = MANAGER) -> list[str]:
        """The command line of one of CLIENTS at a node's socket. Skips the test if that client is missing."""
        program = {"swarmctl": self.lab.swarmctl, "docker": self.docker_program}[client]
        if not program:
            self.skipTest("there is no docker command: make test-deps")
        return [str(word) for word in (program, "-H", self.bed.socket(node), *words)]

    def command_of(self, user: str, client: str, *words: object) -> list[str]:
        """The command line of a user whom `self.bed.enrol` has added."""
        program = self.command(client)[0]
        return ["env", f"DOCKER_CONFIG={self.bed.work / user}", program, "--context", "lab", *map(str, words)]

    def client(self, client: str, *words: object, node: str = MANAGER, **options: Any) -> Result:
        return self.execute(*self.command(client, *words, node=node), **options)

    def swarmctl(self, *words: object, **options: Any) -> Result:
        return self.client("swarmctl", *words, **options)

    def docker(self, *words: object, **options: Any) -> Result:
        return self.client("docker", *words, **options)

    def on(self, host: str, *command: object, **options: Any) -> Result:
        """Runs a command on a node, or on `outside`."""
        return self.execute(self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, host, "--", *command, **options)

    def spawn(self, command: list[str], **options: Any) -> subprocess.Popen:
        """Starts a process that ends with the test. Takes Popen's options; by default, its streams are pipes."""
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        process = subprocess.Popen(command, **pipes | {"cwd": self.folder} | options)

        def end() -> None:
            with contextlib.suppress(BrokenPipeError), process:
                process.kill()

        self.addCleanup(end)
        return process

    def deploy(
        self, file: str | dict[str, Any], *words: object, stack: str = "", client: str = "swarmctl", **options: Any
    ) -> Result:
        """Deploys a compose file, by default as the stack `self.name`. Docker's client does not wait for the tasks."""
        stack = stack or self.name
        path = self.write(f"{stack}.yml", file)
        return self.client(client, "stack", "deploy", "--resolve-image=never", "-c", path, *words, stack, **options)

    def tasks(self, service: str, node: str = MANAGER) -> list[dict[str, Any]]:
        """The service's tasks that run and are meant to."""
        tasks = self.bed.get("/tasks", node, filters={"service": [service], "desired-state": ["running"]})
        return [task for task in tasks if task["Status"]["State"] == "running"]

    def page(self, path: str = "/", port: int = 0, node: str = MANAGER) -> str:
        """What a visitor gets at a published port, by default at `self.port`."""
        answer = self.bed.request(node, port or self.port, path, seconds=REQUEST_SECONDS)
        self.assertEqual(answer.status, 200, path)
        return answer.body.strip()

    def fails_with(self, text: str, client: Callable[..., Result], *words: object, **options: Any) -> None:
        """Calls a method such as `self.swarmctl`, whose command must fail with this text in its standard error."""
        result = client(*words, must_succeed=False, **options)
        self.assertNotEqual(result.status, 0, result.output)
        self.assertIn(text, result.stderr)

    def becomes(self, value: Callable[[], object], expected: object, seconds: float = TIMEOUT_SECONDS) -> None:
        """Waits until a function returns the expected value. Its commands may fail until then."""
        eventually(lambda: self.assertEqual(value(), expected), seconds)

    def unmount(self, node: str, path: object) -> None:
        """Waits for a moment in which the node's daemon does not have the folder open."""
        eventually(lambda: self.on(node, "umount", path))

    def kill(self, node: str) -> None:
        """Kills a node's swarmd. Its containers keep running."""
        self.bed.control("kill", node)

    def start(self, node: str, *daemon_options: str) -> None:
        self.bed.control("start", node, *(("--", *daemon_options) if daemon_options else ()))
