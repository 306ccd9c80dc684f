"""The lab that the matrix runs in: one manager and two workers, with the image and the files that settings mount."""

import contextlib
import io
import itertools
import os
import subprocess
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from cluster import PYTHON, Lab, add_libraries
from setting import Fault
from settings import SETTINGS

HERE = Path(__file__).resolve().parent
MANAGER = "n1"
WORKERS = {"n2": "a", "n3": "b"}
# The worker whose disk fills up. Its tasks' records are on a small file system of their own.
FULL = "n2"
SMALL_DISK = "/var/lib/swarm/small-disk"
MOUNT_SMALL_DISK = f"""
    mkdir -p {SMALL_DISK} /var/lib/swarm/records && mount -t tmpfs -o size=32m tmpfs {SMALL_DISK} &&
    cp -a /var/lib/swarm/records {SMALL_DISK} && mount --bind {SMALL_DISK}/records /var/lib/swarm/records"""
# The links keep the disk full when swarmd removes a record.
FILL_SMALL_DISK = f"cd {SMALL_DISK} && mkdir ballast && (cp -al records ballast; ! cat /dev/zero >ballast/zeros)"
DAEMON_OPTIONS = ("--generic-resource", "ssd=1000", "--label", "rack=1")
# Limit for a command or a condition, which normally takes seconds.
TIMEOUT_SECONDS = int(os.environ.get("MATRIX_TIMEOUT_SECONDS", "120"))
POLL_SECONDS = 0.25


def eventually(check: Callable[[], object], seconds: float = TIMEOUT_SECONDS) -> None:
    """Repeats a check until it raises no Fault."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            check()
            return
        except Fault as fault:
            if time.monotonic() > deadline:
                raise Fault(f"still after {seconds} s: {fault}") from None
        time.sleep(POLL_SECONDS)


def run(*command: str, must_succeed: bool = True, **environment: str) -> subprocess.CompletedProcess[str]:
    """Runs a command, with both of its streams in `stdout`."""
    words = " ".join([Path(command[0]).name, *(word for word in command[1:] if "/" not in word and word != "-H")])
    try:
        result = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
            errors="replace",
            timeout=TIMEOUT_SECONDS,
            env=os.environ | environment,
        )
    except subprocess.TimeoutExpired as error:
        raise Fault(f"`{words}` has not ended after {TIMEOUT_SECONDS} s: {(error.stdout or b'')[-400:]!r}") from None
    if must_succeed and result.returncode != 0:
        raise Fault(f"`{words}` exits with {result.returncode}: {result.stdout[-600:]}")
    return result


def add_program(archive: str) -> None:
    with tarfile.open(archive, "a") as image:
        add_libraries(image)
        image.add(HERE / "image", "matrix")
        image.add(HERE / "traffic.py", "matrix/traffic.py")
        files = {f"matrix/probes/{name}": row.probe[0] for name, row in SETTINGS.items() if row.probe}
        for path, text in (files | {"data/file": "image", "seeded/file": "image"}).items():
            content = text.replace("@N@", "${NUMBER}").encode()
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            image.addfile(entry, io.BytesIO(content))


class Testbed:
    def __init__(self, lab: Lab, work: Path):
        self.lab, self.work = lab, work
        self.drained: set[str] = set()
        self.lost: set[str] = set()
        # Only the lost node's swarmd is away, not its network.
        self.is_daemon_away = False
        # Services' numbers are part of their ports and subnets.
        self.numbers = itertools.cycle(range(100, 250))
        # The socket of the container that sends requests to services' names.
        self.caller = work / "caller/socket"
        self.hostnames = {node["ID"]: node["Description"]["Hostname"] for node in self.get("/nodes")}

    @property
    def reachable(self) -> list[str]:
        return [node for node in self.lab.nodes if node not in self.lost]

    def address(self, node: str) -> str:
        return f"{self.lab.prefix}.{10 + int(node[1:])}"

    def socket(self, node: str = MANAGER) -> str:
        return f"unix://{self.lab.folder}/{node}/swarm.sock"

    def call(self, method: str, path: str, body: object = None, node: str = MANAGER, **query: object) -> Any:
        api = self.lab.api(node)
        try:
            return api.call(method, path, body, query)
        except (OSError, RuntimeError) as error:
            raise Fault(f"{node}: {error}") from None
        finally:
            api.connection.close()

    def get(self, path: str, node: str = MANAGER, **query: object) -> Any:
        return self.call("GET", path, node=node, **query)

    def swarmctl(self, *words: str, node: str = MANAGER, must_succeed: bool = True) -> subprocess.CompletedProcess[str]:
        return run(self.lab.swarmctl, "-H", self.socket(node), *words, must_succeed=must_succeed)

    def control(self, action: str, *words: str) -> str:
        return run(self.lab.swarmctl, "lab", action, "--dir", self.lab.folder, *words).stdout

    def on(self, node: str, *command: str) -> str:
        return self.control("exec", node, "--", *command)

    def wait_for_nodes(self) -> None:
        def check() -> None:
            states = {node["Description"]["Hostname"]: node["Status"]["State"] for node in self.get("/nodes")}
            if states != {node: "down" if node in self.lost else "ready" for node in self.lab.nodes}:
                raise Fault(f"the nodes are {states}")

        eventually(check)

    def start_daemon(self, node: str) -> None:
        self.control("start", node, "--", *DAEMON_OPTIONS)

    def restart_daemons(self) -> None:
        for node in self.lab.nodes:
            self.control("kill", node)
            self.start_daemon(node)
        self.wait_for_nodes()

    @contextlib.contextmanager
    def full_disk(self) -> Iterator[None]:
        self.on(FULL, "sh", "-c", FILL_SMALL_DISK)
        try:
            yield
        finally:
            self.on(FULL, "rm", "-r", f"{SMALL_DISK}/ballast")

    def create_on_manager(self, name: str, *words: str) -> None:
        options = ("--no-resolve-image", "--init", "--update-monitor", "1s", "--constraint", "node.role==manager")
        self.swarmctl("service", "create", "--name", name, *options, *words)

    def start_caller(self, networks: list[str]) -> None:
        self.caller.parent.mkdir(exist_ok=True)
        self.caller.unlink(missing_ok=True)
        self.create_on_manager(
            "caller",
            *(f"--network={network}" for network in networks),
            # A name without tasks is not looked up outside the container.
            "--dns=127.0.0.53",
            "--mount=type=bind,src=/usr,dst=/usr,readonly",
            f"--mount=type=bind,src={self.caller.parent},dst=/caller",
            "box:1",
            *(PYTHON, "-IS", "/matrix/caller.py", f"/caller/{self.caller.name}"),
        )

        def listens() -> None:
            if not self.caller.exists():
                raise Fault(f"the caller does not listen: {self.swarmctl('service', 'logs', 'caller').stdout}")

        eventually(listens)

    def prepare(self) -> None:
        self.lab.import_image(add_program)
        self.on(FULL, "sh", "-c", MOUNT_SMALL_DISK)
        self.restart_daemons()
        for node, zone in WORKERS.items():
            self.swarmctl("node", "update", "--label-add", f"zone={zone}", node)
        self.create_on_manager("bystander", "box:1", "sleep", "1000000")
        self.bystander = self.bystanders()

    def bystanders(self) -> list[tuple[str, str]]:
        """The tasks of a service that no operation concerns."""
        return [
            (task["ID"], task["Status"]["State"]) for task in self.get("/tasks", filters={"service": ["bystander"]})
        ]


@contextlib.contextmanager
def testbed(programs: str, number: int) -> Iterator[Testbed]:
    """Labs with different numbers can run side by side."""
    prefix = f"10.213.{60 + number}"
    with tempfile.TemporaryDirectory(prefix="swarm-matrix.", dir="/var/tmp") as folder:
        work = Path(folder)
        work.chmod(0o755)
        below = work / "bind/below"
        below.mkdir(parents=True)
        (work / "text").write_text("text")
        run("mount", "-t", "tmpfs", "tmpfs", str(below))
        (below / "file").write_text("below\n")
        try:
            with Lab(programs, managers=1, workers=len(WORKERS), folder=f"/run/{work.name}", prefix=prefix) as lab:
                bed = Testbed(lab, work)
                bed.prepare()
                yield bed
        finally:
            run("umount", str(below))
