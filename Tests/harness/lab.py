"""A lab cluster of built programs: the API of each node, and its processes."""

import http.client
import json
import os
import socket
import subprocess
import tarfile
import tempfile
import time
import urllib.parse
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The base classes that scenarios share, and the programs that they run in labs.
SUPPORT = ROOT / "Tests/scenarios/support"
# Debian's Python, which every machine has.
PYTHON = "/usr/bin/python3"


class UnixConnection(http.client.HTTPConnection):
    """HTTP over a unix socket."""

    def __init__(self, path):
        super().__init__("localhost", timeout=60)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


class API:
    """Docker's HTTP API on a unix socket, over one keep-alive connection."""

    def __init__(self, path):
        self.connection = UnixConnection(path)

    def call(self, method, path, body=None, query=None):
        if query:
            path += "?" + urllib.parse.urlencode(
                {name: value if isinstance(value, str) else json.dumps(value) for name, value in query.items()}
            )
        data = None if body is None else json.dumps(body)
        self.connection.request(method, path, data, {"Content-Type": "application/json"})
        answer = self.connection.getresponse()
        text = answer.read()
        if answer.status >= 300:
            raise RuntimeError(f"{method} {path}: {answer.status} {text.decode(errors='replace')[:300]}")
        return json.loads(text) if text else None

    def running(self, service):
        """Counts the service's tasks whose desired and actual state is running."""
        tasks = self.call("GET", "/tasks", query={"filters": {"service": [service], "desired-state": ["running"]}})
        return sum(task["Status"]["State"] == "running" for task in tasks)

    def wait_running(self, service, count, seconds=120):
        deadline = time.monotonic() + seconds
        while self.running(service) != count:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{service}: {self.running(service)} of {count} tasks run after {seconds} s")
            time.sleep(0.02)

    def scale(self, service, count):
        found = self.call("GET", f"/services/{service}")
        found["Spec"]["Mode"]["Replicated"]["Replicas"] = count
        self.call("POST", f"/services/{service}/update", found["Spec"], {"version": str(found["Version"]["Index"])})


def processes(name, like):
    """Pids of a program's processes in the pid namespace of another process."""
    namespace = os.readlink(f"/proc/{like}/ns/pid")
    found = []
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            word = open(f"/proc/{entry}/cmdline").read().split("\0")[0]
            if os.path.basename(word) == name and os.readlink(f"/proc/{entry}/ns/pid") == namespace:
                found.append(int(entry))
        except OSError:
            continue
    return found


def program_options(programs):
    """The options with which `lab up` and `lab start` take swarmd and container-init from a folder."""
    return tuple(f"--{name}={os.path.abspath(programs)}/{name}" for name in ("swarmd", "container-init"))


class Lab:
    """`swarmctl lab up` with a small image on every node; `with` takes it down again."""

    def __init__(self, programs, managers=3, workers=0, folder="/run/swarm-bench", prefix="10.213.48", options=()):
        self.swarmctl = os.path.join(os.path.abspath(programs), "swarmctl")
        self.folder, self.prefix, self.managers, self.workers, self.options = folder, prefix, managers, workers, options

    def __enter__(self):
        started = time.monotonic()
        self.run(
            "lab",
            "up",
            "--managers",
            str(self.managers),
            "--workers",
            str(self.workers),
            "--prefix",
            self.prefix,
            "--dir",
            self.folder,
            *self.options,
        )
        self.up_seconds = time.monotonic() - started
        # The managers first.
        self.nodes = [f"n{number + 1}" for number in range(self.managers + self.workers)]
        return self

    def __exit__(self, *failure):
        self.run("lab", "down", "--dir", self.folder)

    def run(self, *arguments):
        result = subprocess.run([self.swarmctl, *arguments], capture_output=True, text=True)
        if result.returncode != 0:
            raise RuntimeError(f"swarmctl {' '.join(arguments)}: {result.stdout}{result.stderr}")
        return result.stdout

    def on(self, node, *arguments):
        return self.run("lab", "exec", "--dir", self.folder, node, "--", "swarmctl", *arguments)

    def api(self, node):
        return API(f"{self.folder}/{node}/swarm.sock")

    def import_image(self, extend=None):
        """`extend` is called with the archive's path and may add files to it."""
        with tempfile.TemporaryDirectory() as work:
            subprocess.run([f"{ROOT}/deploy/examples/web/image.sh", work], check=True)
            if extend:
                extend(f"{work}/web.tar")
            for node in self.nodes:
                self.on(node, "image", "import", f"{work}/web.tar", "box:1")

    def leader(self):
        nodes = self.api("n1").call("GET", "/nodes")
        return next(n["Description"]["Hostname"] for n in nodes if n.get("ManagerStatus", {}).get("Leader"))

    def daemon(self, node):
        """The pid of a node's swarmd: the peer of its API socket."""
        peer = socket.socket(socket.AF_UNIX)
        peer.connect(f"{self.folder}/{node}/swarm.sock")
        credentials = peer.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
        peer.close()
        return int.from_bytes(credentials[:4], "little")

    def weigh_by_nodes(self, times=1):
        """Gives the lab's cgroup the default CPU weight `times` for each node. Call when the cluster has formed.

        On real machines, each node's containers, proxy and network process have that weight against other programs. In
        a lab, all nodes share it.
        """
        with open(f"/proc/{self.daemon('n1')}/cmdline") as file:
            words = file.read().split("\0")
        group = os.path.dirname(words[words.index("--cgroup-parent") + 1])
        # The file and its default value in cgroup v1 and v2.
        for path, weight in (
            (f"/sys/fs/cgroup/cpu{group}/cpu.shares", 1024),
            (f"/sys/fs/cgroup{group}/cpu.weight", 100),
        ):
            if os.path.exists(path):
                with open(path, "w") as file:
                    file.write(str(times * weight * len(self.nodes)))

    def supervisors(self):
        return processes("container-init", self.daemon("n1"))


def add_libraries(image):
    """Adds the symlinks to an open archive that the host's programs need to find their libraries in a mounted /usr."""
    for name in ("lib", "lib64"):
        if os.path.islink(f"/{name}"):
            link = tarfile.TarInfo(name)
            link.type, link.linkname = tarfile.SYMTYPE, f"usr/{name}"
            image.addfile(link)
