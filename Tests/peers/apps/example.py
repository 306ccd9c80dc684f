"""What every example goes through, while a client on the manager writes to it."""

import hashlib
import itertools
import os
import re
import secrets
import shutil
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from harness import IMAGE, PYTHON, ROOT, LabCase, Result, eventually, run, wait_for

# Filled by packages.sh, which also names the port.
CACHE = ROOT / ".build/apps"
MIRROR_PORT = 8099
BASE_IMAGE = "debian:13"
DEPLOYMENT_SECONDS = 600
RECOVERY_SECONDS = 300
# A longer time between two confirmed writes counts as downtime.
PAUSE_SECONDS = 1.5
# This many confirmed writes show that the example works again.
WRITES = 10
# Ends a node as a power cut does, except that the kernel still writes its caches to the disk.
CRASH = """
    kill -9 $(cat "$1/swarmd.pid") $(grep -l "/$2/" /proc/[0-9]*/cgroup | cut -d / -f 3)
    umount -l /run/swarm/network/*.netns
    rm -rf /run/swarm/*
    ip link del swarm0
    nft flush ruleset
"""


class Mirror(SimpleHTTPRequestHandler):
    def __init__(self, *connection: Any):
        super().__init__(*connection, directory=CACHE / "mirror")

    def log_message(self, *_: object) -> None:
        """Stays silent: the build's output names each download."""


class Example(LabCase):
    """The tests are the steps of one story. A subclass is named like its client in client.py."""

    managers, workers, budget_seconds = 1, 3, 600
    # Its folder in deploy/examples, and the stack's name in its README.
    example: str
    stack: str
    # The number of tasks of each service, with 0 for a job.
    services: dict[str, int]
    # The client gets the first one.
    secret_names: tuple[str, ...]
    variables: dict[str, str] = {}
    # Whether the others take writes while a node is lost.
    fails_over = True
    # A crash may lose the writes that were confirmed this long before it.
    unsafe_seconds = 0

    def busiest_node(self) -> str:
        """The node whose loss hurts most, such as the primary's."""
        raise NotImplementedError

    def assert_whole(self) -> None:
        """Asks the software itself whether all its members work together."""
        raise NotImplementedError

    def overrides(self) -> dict[str, dict[str, Any]]:
        """Settings of services that only this machine needs."""
        return {}

    def client_options(self) -> list[str]:
        return ["--network", f"{self.stack}_default"]

    @classmethod
    def setUpClass(cls) -> None:
        # The lab is in /run. Removing its nodes' images from a disk would take minutes.
        run("mount", "-t", "tmpfs", "tmpfs", "/run")
        super().setUpClass()
        cls.source = shutil.copytree(ROOT / "deploy/examples" / cls.example, cls.bed.work / cls.example)
        cls.ledger = cls.bed.work / "ledger"
        cls.ledger.mkdir()
        for name in ("confirmed", "errors"):
            (cls.ledger / name).touch()
        shutil.copy(Path(__file__).with_name("client.py"), cls.ledger)
        cls.unsafe_times, cls.downtimes, cls.broken_by = [], {}, ""
        recipe = (cls.source / "Dockerfile").read_bytes() + str((CACHE / "base.tar").stat().st_mtime).encode()
        cls.images = CACHE / f"{cls.example}.{hashlib.sha256(recipe).hexdigest()[:12]}.images"
        mirror = cls.enterClassContext(ThreadingHTTPServer((cls.host_address, MIRROR_PORT), Mirror))
        threading.Thread(target=mirror.serve_forever, daemon=True).start()

    @classmethod
    def tearDownClass(cls) -> None:
        figures = ", ".join(f"{step} {seconds:.0f}" for step, seconds in cls.downtimes.items())
        line = f"{cls.example}: seconds of downtime: {figures}; load {os.getloadavg()[1]:.0f} on {os.cpu_count()} cores"
        (CACHE / f"{cls.example}.downtime").write_text(line + "\n")

    def deploy_command(self, version: int) -> list[str]:
        """Deploys the example's own file. The second one keeps it off the manager, and makes new images."""
        services = {}
        for name in self.services:
            build = {"labels": {"version": str(version)}, "cache_from": [f"cached-{name}:1"]}
            placement = {"constraints": ["node.role==worker"]}
            services[name] = {"build": build, "deploy": {"placement": placement}} | self.overrides().get(name, {})
        files = ("-c", "compose.yml", "-c", str(self.write("lab.yml", {"services": services})))
        return ["stack", "deploy", *files, f"--timeout={DEPLOYMENT_SECONDS}s", self.stack]

    def deploy_example(self, version: int) -> None:
        self.swarmctl(*self.deploy_command(version), cwd=self.source, seconds=DEPLOYMENT_SECONDS, **self.variables)

    def first_deployment(self) -> None:
        for name in self.secret_names:
            self.swarmctl("secret", "create", name, "-", input=secrets.token_hex(24) + "\n")
        self.deploy_example(version=1)

    def provide_images(self) -> None:
        """Gives the manager the base image, and images from which a deployment takes the steps that are unchanged."""
        self.swarmctl("import", CACHE / "base.tar", BASE_IMAGE)
        if self.images.exists():
            self.swarmctl("load", "-i", self.images)
            return
        stages = re.findall(r"^FROM .* AS (\S+)", (self.source / "Dockerfile").read_text(), re.MULTILINE)
        for name in self.services:
            target = [f"--target={name}"] if name in stages else []
            self.swarmctl("build", *target, f"--tag=cached-{name}:1", self.source, seconds=DEPLOYMENT_SECONDS)
        for old in CACHE.glob(f"{self.example}.*.images"):
            old.unlink()
        part = self.images.with_suffix(".part")
        self.swarmctl("save", "-o", part, *(f"cached-{name}:1" for name in self.services))
        part.rename(self.images)

    def start_client(self) -> None:
        self.swarmctl(
            *("service", "create", "--name=client", "--no-resolve-image", "--constraint=node.role==manager", "--init"),
            *("--mount=type=bind,src=/usr,dst=/usr,ro", f"--mount=type=bind,src={self.ledger},dst=/ledger"),
            *(f"--secret=src={self.secret_names[0]},target=password", *self.client_options()),
            *(IMAGE, PYTHON, "/ledger/client.py", type(self).__name__, "write"),
        )

    def inside(self, task: str, *command: str) -> Result:
        return self.swarmctl("exec", f"{self.stack}_{task}", *command)

    def node_of(self, service: str, slot: int | str = 1) -> str:
        (task,) = [task for task in self.tasks(f"{self.stack}_{service}") if task["Slot"] == int(slot)]
        return self.bed.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"]

    def task_ids(self) -> set[str]:
        return {task["ID"] for name in self.services for task in self.tasks(f"{self.stack}_{name}")}

    def confirmed(self) -> dict[str, float]:
        """The time at which each number was confirmed."""
        lines = (self.ledger / "confirmed").read_text().split("\n")[:-1]
        return {number: float(at) for number, at in map(str.split, lines)}

    def stored(self) -> set[str]:
        command = self.command("swarmctl", "exec", "client.1", PYTHON, "/ledger/client.py", type(self).__name__, "read")
        return set(eventually(lambda: run(*command)).stdout.split())

    def await_writes(self) -> None:
        wanted = len(self.confirmed()) + WRITES
        wait_for("the client writes", lambda: len(self.confirmed()) >= wanted, seconds=RECOVERY_SECONDS)

    def await_recovery(self) -> None:
        def count() -> dict[str, int]:
            return {name: len(self.tasks(f"{self.stack}_{name}")) for name in self.services}

        self.becomes(count, self.services, RECOVERY_SECONDS)
        self.await_writes()
        eventually(self.assert_whole, RECOVERY_SECONDS)
        self.await_writes()

    def assert_nothing_lost(self) -> None:
        confirmed = self.confirmed()
        missing = {number: confirmed[number] for number in confirmed.keys() - self.stored()}
        print(f"{len(confirmed)} writes were confirmed, and {len(missing)} of them are missing")
        lost = [at for at in missing.values() if not any(start < at < end for start, end in self.unsafe_times)]
        self.assertEqual([time.strftime("%T", time.localtime(at)) for at in sorted(lost)], [], "lost writes")

    def crash(self, *nodes: str) -> None:
        """Takes the nodes' network away first, so that their peers get no resets."""
        began = time.time()
        self.bed.control("partition", *[node for node in nodes if node != "n1"])
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(
                pool.map(lambda node: self.on(node, "sh", "-c", CRASH, "sh", f"{self.lab.folder}/{node}", node), nodes)
            )
        if self.unsafe_seconds:
            self.unsafe_times.append((began - self.unsafe_seconds, time.time()))

    def boot(self, *nodes: str) -> None:
        self.bed.control("heal")
        for node in nodes:
            self.start(node)
        self.bed.lost = set()
        self.bed.wait_for_nodes()

    def explain(self) -> None:
        print((self.ledger / "errors").read_text()[-6000:])
        logs = [("service", "logs", "--timestamps", "--tail=40", f"{self.stack}_{name}") for name in self.services]
        for words in [("stack", "ps", "--no-trunc", self.stack), *logs]:
            print(run(*self.command("swarmctl", *words), must_succeed=False).stdout)

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        """Ends when the example is whole again and has lost nothing. Records its downtime."""
        self.assertFalse(self.broken_by, "an earlier step has failed")
        type(self).broken_by = name
        before = list(self.confirmed().values())[-1:]
        print(f"{time.strftime('%T')} === {name}")
        try:
            yield
            self.await_recovery()
            self.assert_nothing_lost()
        except Exception:
            self.explain()
            raise
        type(self).broken_by = ""
        if before:
            times = [at for at in self.confirmed().values() if at >= before[0]]
            pauses = [(start, end - start) for start, end in itertools.pairwise(times) if end - start > PAUSE_SECONDS]
            for start, seconds in pauses:
                print(f"no write for {seconds:.1f} s from {time.strftime('%T', time.localtime(start))}")
            self.downtimes[name] = sum(seconds for _, seconds in pauses)

    def test_deployment(self) -> None:
        with self.step("deployment"):
            self.provide_images()
            self.first_deployment()
            self.start_client()

    def test_update(self) -> None:
        with self.step("update"):
            old = self.task_ids()
            self.deploy_example(version=2)
            self.assertEqual(self.task_ids() & old, set())

    def test_drain(self) -> None:
        with self.step("drain"):
            node = self.busiest_node()
            self.swarmctl("node", "drain", node, seconds=RECOVERY_SECONDS)
            self.becomes(lambda: self.bed.get("/containers/json", node), [], RECOVERY_SECONDS)
            self.await_writes()
            self.swarmctl("node", "activate", node)

    def test_lost_node(self) -> None:
        with self.step("lost node"):
            node = self.busiest_node()
            self.crash(node)
            self.bed.lost = {node}
            self.bed.wait_for_nodes()
            if self.fails_over:
                self.await_writes()
                self.assert_nothing_lost()
            self.boot(node)

    def test_restart_of_everything(self) -> None:
        with self.step("restart"):
            old = self.task_ids()
            self.crash(*self.nodes)
            self.boot(*self.nodes)
            self.becomes(lambda: self.task_ids() & old, set())
