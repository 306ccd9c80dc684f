"""A year of three managers with small disks, in minutes. The daemons run throughout, so that their leaks add up."""

import ctypes
import itertools
import json
import mmap
import operator
import os
import shlex
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from functools import partial
from pathlib import Path

from figures import FILLER, STATE, measure, metrics
from growth import MIB, growing
from harness import IMAGE, ROOT, LabCase, eventually, run
from harness.forge import Repository

FULL_MINUTES = 20
SECONDS = int(float(os.environ.get("YEAR_MINUTES", FULL_MINUTES)) * 60)
DAEMON_OPTIONS = shlex.split(os.environ.get("YEAR_OPTIONS", ""))
RESULTS = ROOT / ".build/year"
REPORT = RESULTS / "report.txt"
DISK_BYTES = 512 * MIB
MANAGER_BYTES = 150_000_000
# The clocks jump between periods. Within a deployment, a jump would end its grace periods.
PERIODS = 36
PERIOD_SECONDS = 366 * 86400 // PERIODS
ENTRIES_BETWEEN_SNAPSHOTS = 10_000
# Enough for five snapshots at the full length.
ENTRIES = 52_000 * SECONDS // (FULL_MINUTES * 60)
WRITERS = 8
STACKS = {"shop": 8081, "blog": 8082, "wiki": 8083}
REVISIONS = 10
# Each revision has 1 MiB, packed and unpacked. The rest is for the base image, shipped folders and the live preview.
HISTORY_BYTES = (len(STACKS) * REVISIONS * 2 + 15) * MIB
COMPILE = ("gcc", "-shared", "-fPIC", "-O2", "-o")
SERVER = {"command": "httpd -f -v -h /www", "stop_signal": "KILL"}


def pinned(node: str, order: str) -> dict[str, object]:
    """Tasks that wander would move each node's figures by more than a leak does."""
    return {
        "placement": {"constraints": [f"node.hostname=={node}"]},
        "update_config": {"order": order, "monitor": "1ms"},
    }


class Year(LabCase):
    managers, budget_seconds = 3, max(SECONDS, FULL_MINUTES * 60)

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        # `lab start --clock-offset` would need restarts, which hide leaks.
        offset, library, daemon = (cls.bed.work / name for name in ("offset", "clock.so", "swarmd"))
        offset.write_bytes(bytes(8))
        with offset.open("r+b") as file:
            cls.clock_offset = ctypes.c_int64.from_buffer(mmap.mmap(file.fileno(), 0))
        run(*COMPILE, library, f'-DOFFSET_FILE="{offset}"', Path(__file__).with_name("clock.c"))
        program = shlex.quote(f"{cls.programs}/swarmd")
        daemon.write_text(f'#!/bin/sh\nexec env -u SWARM_CHECK_INVARIANTS LD_PRELOAD={library} {program} "$@"\n')
        daemon.chmod(0o755)
        for node in cls.nodes:
            cls.bed.control("kill", node)
            mount = f"mount -t tmpfs -o size={DISK_BYTES},mode=700 tmpfs {STATE}"
            cls.bed.on(node, "sh", "-ec", f"{mount}; cp -a --sparse=never {cls.lab.folder}/{node}/lib/. {STATE}")
            cls.bed.control("start", "--swarmd", str(daemon), node, "--", *DAEMON_OPTIONS)
        cls.bed.wait_for_nodes()

    def settle_in(self) -> None:
        self.pages: dict[str, list[str]] = {stack: [] for stack in STACKS}
        self.samples: dict[str, list[dict[str, int]]] = {node: [] for node in self.nodes}
        self.swarmctl("image", "push", IMAGE)
        create = ("service", "create", "--detach", "--no-resolve-image", "--mount=dst=/data")
        job = ("--mode=global-job", IMAGE, "sh", "-c", "date | tee /data/file")
        first, second = (f"--constraint=node.hostname=={node}" for node in self.nodes[:2])
        self.swarmctl(*create, "--name=nightly", first, "--label=swarm.job.schedule=0 3 * * *", *job)
        self.swarmctl(*create, "--name=job", *job)
        self.swarmctl(*create, "--name=crash", second, "--restart-delay=2s", IMAGE, "false")
        self.swarmctl(*create, "--name=steady", "--mode=global", IMAGE, "sh", "-c", "echo up; exec sleep 99999")
        self.swarmctl("stack", "allow", "site", "--http-host=site.test")
        self.repository = Repository(self.forge.folder / "site")
        web = SERVER | {"build": ".", "secrets": ["key"], "volumes": ["data:/data"]}
        web |= {"x-http": {"host": "site.test", "port": 80}, "deploy": pinned("n3", "stop-first")}
        file = {"services": {"web": web}, "secrets": {"key": {"file": "key"}}, "volumes": {"data": {}}}
        dockerfile = f"FROM {IMAGE}\nCOPY blob /\n"
        self.repository.commit({"compose.yml": json.dumps(file), "Dockerfile": dockerfile, "blob": "", "key": "key"})
        previews = ("--previews=try*", "--preview-domain=site.test", "--interval=2s")
        self.swarmctl("git", "follow", "site", self.forge.url("site"), *previews)
        self.becomes(lambda: len(self.tasks("steady")), len(self.nodes))

    def release(self, stack: str) -> None:
        """Deploys a new image, shipped folder, secret and config. One manager builds them, and another runs them."""
        page, position = f"{stack} {len(self.pages[stack])}", list(STACKS).index(stack)
        self.write(f"{stack}/web/Dockerfile", f"FROM {IMAGE}\nCOPY . /www\nRUN cp /www/page /www/index.html\n")
        self.write(f"{stack}/web/page", page).with_name("blob").write_bytes(os.urandom(MIB))
        key = {"key": {"file": str(self.write(f"{stack}/static/page", page))}}
        web = SERVER | {
            "build": f"{stack}/web",
            "volumes": [f"./{stack}/static:/static:ro"],
            "secrets": ["key"],
            "configs": ["key"],
            "ports": [f"{STACKS[stack]}:80"],
            "x-http": {"host": f"{stack}.test", "port": 80},
            "deploy": pinned(self.nodes[position - 1], "start-first"),
        }
        file = {"services": {"web": web}, "secrets": key, "configs": key}
        self.deploy(file, "--quiet", "--ship-files", stack=stack, node=self.nodes[position])
        self.becomes(lambda: self.page(port=STACKS[stack]), page)
        self.pages[stack].append(page)

    def release_until(self, stack: str, deadline: float) -> None:
        self.release(stack)
        while time.monotonic() < deadline:
            self.release(stack)

    def replace_preview(self, period: int) -> None:
        self.repository.git("checkout", "-q", "-b", f"try{period}", "main")
        self.repository.commit({"blob": os.urandom(MIB // 4).hex(), "key": str(period)})
        if period > 1:
            self.repository.git("branch", "-D", f"try{period - 1}")
        expected = {"site": "deployed", f"site--try{period}": "deployed"}
        self.becomes(lambda: {view["Stack"]: view["State"] for view in self.bed.get("/sources")}, expected)

    def abort_streams(self, node: str) -> None:
        container = self.bed.get("/containers/json", node, filters={"name": ["steady"]})[0]["Id"]
        for words in (
            ("service", "logs", "--follow", "steady"),
            ("logs", "--follow", container),
            ("events", "--since=1"),
            ("stats", container),
            ("exec", "-i", container, "sh", "-c", "echo up; cat"),
        ):
            with self.spawn(self.command("swarmctl", *words, node=node)) as client:
                first = client.stdout.read(1)
                client.kill()
                self.assertTrue(first, f"{words}: {client.stderr.read()}")

    def write_until(self, index: int) -> None:
        """Adds small entries to the Raft log, because the deployments alone lead to too few snapshots."""
        api, version = self.lab.api(self.lab.leader()), 0
        for count in itertools.count():
            if version >= index:
                break
            config = api.call("POST", "/configs/create", {"Name": os.urandom(8).hex(), "Data": "eA=="})
            path = f"/configs/{config['ID']}"
            if count % 10 == 0:
                version = api.call("GET", path)["Version"]["Index"]
            api.call("DELETE", path)
        api.connection.close()

    def advance_clocks(self, seconds: int) -> None:
        """Waits until the nightly job has run at the new date, and the certificates outlast the next jumps."""
        now = time.time() + seconds
        self.clock_offset.value = seconds

        def check() -> None:
            runs = self.bed.get("/tasks", filters={"service": ["nightly"]})
            done = [datetime.fromisoformat(one["CreatedAt"]) for one in runs if one["Status"]["State"] == "complete"]
            self.assertTrue(done and max(done).timestamp() >= now, f"the nightly job has completed at {done}")
            for node in self.nodes:
                expiry = metrics(self.bed, node)["swarm_node_certificate_expiry_seconds"]
                self.assertGreater(expiry, now + 3 * PERIOD_SECONDS, f"the certificate of {node} is not renewed")

        eventually(check)

    def work(self, period: int, deadline: float) -> None:
        parts = [
            *(partial(self.release_until, stack, deadline) for stack in STACKS),
            *[partial(self.write_until, ENTRIES * period // PERIODS)] * WRITERS,
            partial(self.replace_preview, period),
            partial(self.swarmctl, "service", "run", "job"),
            *(partial(self.abort_streams, node) for node in self.nodes),
        ]
        with ThreadPoolExecutor(len(parts)) as pool:
            list(pool.map(operator.call, parts))

    def fill_disks(self) -> None:
        """Brings the disks to the collector's threshold, which a short or slow run would not reach."""
        for node in self.nodes:
            blocks, size = map(int, self.on(node, "stat", "-f", "-c", "%a %S", STATE).text.split())
            if (spare := blocks * size - DISK_BYTES * 15 // 100) > 0:
                self.on(node, "fallocate", "-l", spare, f"{STATE}/{FILLER}")

    def live(self) -> None:
        began = time.monotonic()
        for period in range(1, PERIODS + 1):
            self.work(period, began + SECONDS * period / PERIODS)
            self.advance_clocks(period * PERIOD_SECONDS)
            for node in self.nodes:
                self.samples[node].append(measure(self.bed, node))
            (RESULTS / "samples.json").write_text(json.dumps(self.samples))
            if period == PERIODS // 3:
                self.fill_disks()

    def judge(self) -> None:
        days = len(self.samples["n1"]) * PERIOD_SECONDS // 86400
        lines = [f"{days} days with {sum(map(len, self.pages.values()))} deployments, besides previews"]
        for node, samples in self.samples.items():
            with self.subTest("growth", node=node):
                self.assertEqual(growing(samples), {})
            with self.subTest("snapshots and memory", node=node):
                snapshots = metrics(self.bed, node)["swarm_raft_snapshot_latency_seconds_count"]
                peak = max(sample["memory resident"] for sample in samples)
                lines.append(f"{node}: {snapshots:.0f} snapshots, at most {peak / 1e6:.0f} MB resident")
                self.assertGreaterEqual(snapshots, ENTRIES // ENTRIES_BETWEEN_SNAPSHOTS)
                self.assertLess(peak, MANAGER_BYTES)
        REPORT.write_text("\n".join(lines))

    def check_remains(self) -> None:
        """The collector keeps the images' folder level even if files leak there, so look at what a prune leaves."""
        for node in self.nodes:
            self.swarmctl("system", "prune", "--all", "--force", node=node)
            self.assertLess(measure(self.bed, node)["disk images"], HISTORY_BYTES, node)

    def check_histories(self) -> None:
        for stack, port in STACKS.items():
            oldest = self.bed.get(f"/stacks/{stack}/revisions")[-1]["Number"]
            self.swarmctl("stack", "rollback", "--to", oldest, stack)
            self.becomes(partial(self.page, port=port), self.pages[stack][-REVISIONS])

    def test_daemon_does_not_start_without_its_arguments(self) -> None:
        source = '#include <stdlib.h>\n__attribute__((constructor)) void begin(void) { setenv("ADDED", "1", 1); }'
        self.execute(*COMPILE, "adds.so", self.write("adds.c", source))
        command = ("env", f"LD_PRELOAD={self.folder}/adds.so", self.programs / "swarmd", "--version")
        self.assertRegex(self.on("n1", *command, must_succeed=False).output, r"cannot read its options|swarmd version")

    def test_year(self) -> None:
        self.settle_in()
        steady = {task["ID"] for task in self.tasks("steady")}
        try:
            self.live()
        finally:
            # What has grown may explain why the year has ended early.
            self.judge()
        self.assertEqual({task["ID"] for task in self.tasks("steady")}, steady)
        self.swarmctl("service", "rm", "crash")
        eventually(self.check_remains)
        self.check_histories()
        for node in self.nodes:
            self.on(node, "rm", "-f", f"{STATE}/{FILLER}")
        eventually(lambda: self.swarmctl("status"))
