"""The base classes of the tests of `swarmctl migrate compose`, and the checks that they share."""
import collections
import contextlib
import json
import os
import re
import signal
import subprocess
import threading
import time
import unittest.mock
from pathlib import Path

from compose_machine import IMAGES, compose_machine, missing
from machines import newest, wait
from visitors import Orders

OPTION = {"swarmd": "--take-over", "docker": "--back"}
OTHER = {"docker": "swarmd", "swarmd": "docker"}
PASSWORD = "s3cret-of-the-shop"
DATABASES = {"postgres", "mariadbd", "redis-server"}
PROGRAMS = DATABASES | {"python3", "nginx"}


class Watcher(threading.Thread):
    """Asks the kernel, and neither daemon, in which containers the shop's programs run."""

    def __init__(self, machine):
        super().__init__(daemon=True)
        self.pattern = re.compile(rf":{machine.cgroup}/(docker|swarm)/(.+)")
        self.overlaps, self.is_over = [], threading.Event()

    def running(self):
        """Returns a side, a program and a cgroup for each container."""
        found = set()
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (program := (process / "comm").read_text().strip()) in PROGRAMS:
                    if match := self.pattern.search((process / "cgroup").read_text()):
                        found.add(({"swarm": "swarmd"}.get(match[1], match[1]), program, match[2]))
        return found

    def sides(self):
        return {side for side, _, _ in self.running()}

    def run(self):
        before = set()
        while not self.is_over.wait(0.1):
            now = self.running()
            # A scan takes time, so only containers that two scans have seen ran at the same moment.
            both, before = now & before, now
            servers = collections.Counter(program for _, program, _ in both if program in DATABASES)
            if len({side for side, _, _ in both}) > 1 or max(servers.values(), default=0) > 1:
                self.overlaps.append(sorted(both))


class ComposeCase(unittest.TestCase):
    """Each test has a new machine."""

    images = ("box:1",)
    maxDiff = None
    machine_options = {}
    # Set by compose.py.
    programs: Path

    def setUp(self):
        if reason := missing():
            self.skipTest(reason)
        if self.machine_options.get("is_todays") and not newest.DEBIAN.is_dir():
            self.skipTest("today's Docker is missing: make newest-deps")
        self.enterContext(unittest.mock.patch.dict(os.environ))
        self.host = self.enterContext(compose_machine(self.programs, self.images, **self.machine_options))
        self.machine, self.home = self.host.machine, self.host.home
        self.addCleanup(self.print_state)

    def print_state(self):
        self.sh("docker ps -a; swarmctl ps -a; swarmctl status --all; tail -n 30 ../m1/daemons.log", status=None)

    def sh(self, script, folder=".", status=0):
        print(f"{time.strftime('%T')} $ {script}", flush=True)
        output = self.host.sh(script, folder, status)
        print(output, flush=True)
        return output

    def ask(self, script):
        """Returns the words of a command that only looks, and keeps it out of the log."""
        return self.host.sh(script).split()

    def write(self, name, content):
        (self.home / name).parent.mkdir(parents=True, exist_ok=True)
        (self.home / name).write_text(content if isinstance(content, str) else json.dumps(content))

    def up(self, project, services, **keys):
        """Starts a project whose services sleep in busybox, unless they say otherwise."""
        sleeper = {"image": "box:1", "init": True, "command": "sleep 1000000", "restart": "always"}
        self.write(f"{project}/compose.yml", {"services": {key: sleeper | services[key] for key in services}, **keys})
        self.sh("docker compose up -d", project)

    def migrate(self, words="", status=0):
        output = self.sh(f"swarmctl migrate compose {words}", status=status)
        self.assertNotIn(PASSWORD, output)
        return output

    def containers(self, docker="docker"):
        """The containers of Compose, with all that a take-over may change."""
        ids = self.ask(f"{docker} ps -aq --filter label=com.docker.compose.oneoff=False")
        found = {}
        for container in json.loads(self.host.sh(f"{docker} inspect {' '.join(ids)}")) if ids else []:
            policy = container["HostConfig"]["RestartPolicy"]
            restart = f"{policy['Name'] or 'no'}:{policy['MaximumRetryCount']}"
            found[container["Name"][1:]] = (container["Id"], container["State"]["Status"], restart)
        return found

    def services(self):
        """The running and the desired tasks of each service."""
        lines = self.host.sh("swarmctl service ls --format '{{.Name}} {{.Replicas}}'").splitlines()
        return dict(line.split()[:2] for line in lines)

    def tasks(self):
        return sorted(task for name in self.services() for task in self.ask(f"swarmctl service ps -q {name}"))

    def refused(self, words, *texts):
        """The plan and the take-over name the obstacle, and change nothing. Returns their output."""
        before, outputs = (self.containers(), self.services(), self.ask("swarmctl volume ls -q")), []
        for option in ("", "--take-over"):
            outputs.append(self.migrate(f"{option} {words}", status=1))
            for text in texts:
                self.assertIn(text, outputs[-1].split("Obstacles:")[-1])
        self.assertEqual((self.containers(), self.services(), self.ask("swarmctl volume ls -q")), before)
        return "\n".join(outputs)

    def next_deployments(self, output):
        """Returns the commands that a take-over has printed, by their stack."""
        lines = re.findall(r"^ +(cd .* && .*swarmctl .*stack deploy .*)$", output, re.MULTILINE)
        return {line.split()[-1]: line for line in lines}

    def deploy_unchanged(self, output, *stacks):
        commands, tasks, services = self.next_deployments(output), self.tasks(), self.services()
        self.assertEqual(sorted(commands), sorted(stacks))
        for command in commands.values():
            self.sh(command)
        self.assertEqual((self.tasks(), self.services()), (tasks, services))

    @contextlib.contextmanager
    def migrating(self, words):
        """Yields a running command, and kills it at the end."""
        command = [*self.machine.inside(self.home), "swarmctl", "migrate", "compose", *words.split()]
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        print(f"{time.strftime('%T')} $ swarmctl migrate compose {words}", flush=True)
        with subprocess.Popen(command, text=True, start_new_session=True, **streams) as process:
            try:
                yield process
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)

    def timed(self, words):
        """Runs the command to its end, and returns each line with its time."""
        lines = []
        with self.migrating(words) as process:
            for line in process.stdout:
                print(line, end="", flush=True)
                lines.append((line, time.monotonic()))
            self.assertEqual(process.wait(), 0, "".join(line for line, _ in lines))
        return lines


class ShopCase(ComposeCase):
    """The projects shop and proxy run, and a client orders until the test ends."""

    images = tuple(IMAGES)
    # The client of the daemon on which Compose runs, and that daemon's side.
    docker, origin = "docker", "docker"
    SERVICES = {"shop_migrate": "0/0"} | dict.fromkeys(
        ("proxy_nginx", "shop_cache", "shop_db", "shop_reports", "shop_stock", "shop_web"), "1/1")

    def setUp(self):
        super().setUp()
        if self.origin == "swarmd":
            self.sh(f"docker save {' '.join(IMAGES)} | swarmctl image load")
        self.host.start_shop(self.docker)
        self.release, self.migrations = "1", ["1"]
        self.watcher, self.orders = Watcher(self.machine), Orders(self.machine.address)
        self.watcher.start()
        self.orders.start()
        self.addCleanup(self.watcher.is_over.set)
        self.addCleanup(setattr, self.orders, "is_over", True)
        self.orders.await_more()
        self.original = self.containers(self.docker)
        self.check("docker")

    def get(self, path):
        return self.host.sh(f"curl -fsS --max-time 20 localhost:8080{path}")

    def check(self, side):
        """The shop runs under Compose, for the side `docker`, or as stacks. It has every acknowledged order."""
        self.orders.await_more()
        acknowledged = {item for item, _ in self.orders.acknowledged}
        lost = {store: sorted(acknowledged - set(items)) for store, items in json.loads(self.get("/orders")).items()}
        self.assertEqual(lost, {"postgres": [], "mariadb": [], "redis": [], "receipts": []})
        self.assertEqual(self.watcher.overlaps[:1], [], "both sides have run")
        self.assertEqual(self.watcher.sides(), {self.origin if side == "docker" else side})
        self.assertEqual(self.get("/"), f"welcome to release {self.release}")
        self.assertEqual((self.home / "shop/log/migrations").read_text().split(), self.migrations)
        self.assertFalse((self.home / "shop/log/debug").exists(), "an inactive profile has run")
        stopped = {name: (container, "exited", "no:0") for name, (container, _, _) in self.original.items()}
        self.assertEqual(self.containers(self.docker), self.original if side == "docker" else stopped)
        wait(f"the services of the side {side}", lambda: self.services() == (self.SERVICES if side == "swarmd" else {}))
        for client in ("docker", "swarmctl"):
            self.assertEqual(self.ask(f"{client} ps -aq --filter label=swarm.migration.helper"), [])

    def move(self, side, words=""):
        output = self.migrate(f"{OPTION[side]} {words} shop proxy")
        self.check(side)
        return output

    def remove_returned_volumes(self):
        """A return leaves the volumes here, and the next take-over would not replace them."""
        for name in self.ask("swarmctl volume ls -q"):
            wait(f"{name} is removed", lambda n=name: self.host.sh(f"swarmctl volume rm {n}", status=None) == n)
