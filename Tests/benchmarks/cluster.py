"""A lab cluster of built programs, used by the benchmarks: the API of each node, its processes and their memory."""
import http.client
import json
import os
import queue
import socket
import statistics
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
import urllib.parse

HERE = os.path.dirname(os.path.abspath(__file__))
# Debian's Python, which every machine has.
PYTHON = "/usr/bin/python3"
# web-load.py answers at once, on a machine that is not overloaded.
ANSWER_SECONDS = 60

# If set, each benchmark is only a smoke test of a minute or two, and its figures are meaningless.
SHORT = os.environ.get("BENCH_SHORT", "") not in ("", "0")


def setting(name, usual, short):
    """Returns the number in an environment variable, or else the default for a normal or a short run."""
    return type(usual)(os.environ.get(name, short if SHORT else usual))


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
                {name: value if isinstance(value, str) else json.dumps(value) for name, value in query.items()})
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


def service(name, network, replicas, image="box:1"):
    """A spec of sleeping tasks that find each other by round-robin names."""
    return {
        "Name": name,
        "TaskTemplate": {
            "ContainerSpec": {"Image": image, "Args": ["sleep", "1000000"], "Init": True, "StopGracePeriod": 1000000000},
            "Networks": [{"Target": network}],
        },
        "Mode": {"Replicated": {"Replicas": replicas}},
        "EndpointSpec": {"Mode": "dnsrr"},
    }


def status_kb(pid, field):
    for line in open(f"/proc/{pid}/status"):
        if line.startswith(field + ":"):
            return int(line.split()[1])
    return 0


def pss_kb(pid):
    for line in open(f"/proc/{pid}/smaps_rollup"):
        if line.startswith("Pss:"):
            return int(line.split()[1])
    return 0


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


class Lab:
    """`swarmctl lab up` with a small image on every node; `with` takes it down again."""

    def __init__(self, programs, managers=3, workers=0, folder="/run/swarm-bench", prefix="10.213.48", options=()):
        self.swarmctl = os.path.join(os.path.abspath(programs), "swarmctl")
        self.folder, self.prefix, self.managers, self.workers, self.options = folder, prefix, managers, workers, options

    def __enter__(self):
        started = time.monotonic()
        self.run("lab", "up", "--managers", str(self.managers), "--workers", str(self.workers), "--prefix", self.prefix,
                 "--dir", self.folder, *self.options)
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
            subprocess.run([f"{HERE}/../../deploy/examples/web/image.sh", work], check=True)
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

    def weigh_by_nodes(self):
        """Gives the lab's cgroup the default CPU weight once for each node. Call when a container runs.

        On real machines, each node's containers, proxy and network process have that weight against other programs. In
        a lab, all nodes share it.
        """
        with open(f"/proc/{self.daemon('n1')}/cmdline") as file:
            words = file.read().split("\0")
        group = os.path.dirname(words[words.index("--cgroup-parent") + 1])
        # The file and its default value in cgroup v1 and v2.
        for path, weight in ((f"/sys/fs/cgroup/cpu{group}/cpu.shares", 1024), (f"/sys/fs/cgroup{group}/cpu.weight", 100)):
            if os.path.exists(path):
                with open(path, "w") as file:
                    file.write(str(weight * len(self.nodes)))

    def supervisors(self):
        return processes("container-init", self.daemon("n1"))


def add_libraries(image):
    """Adds the symlinks to an open archive that the host's programs need to find their libraries in a mounted /usr."""
    for name in ("lib", "lib64"):
        if os.path.islink(f"/{name}"):
            link = tarfile.TarInfo(name)
            link.type, link.linkname = tarfile.SYMTYPE, f"usr/{name}"
            image.addfile(link)


class Diary:
    """A log of the steps applied to the cluster, with monotonic timestamps."""

    def __init__(self):
        self.began, self.steps = time.monotonic(), []

    def say(self, step):
        self.steps.append((time.monotonic(), step))
        print(f"{time.monotonic() - self.began:7.1f} s  {step}", flush=True)

    def during(self, begin, end):
        """Returns the step that was in progress at `begin`, and those that started before `end`."""
        before = [step for at, step in self.steps if at <= begin]
        return "; ".join(before[-1:] + [step for at, step in self.steps if begin < at <= end])


class Load:
    """Runs web-load.py on a host of the lab; a thread reads its output."""

    def __init__(self, lab, host, rate, ways, diary, inside=None, reuses_ports=False):
        enter = ["nsenter", f"--net=/proc/{inside}/ns/net", "--"] if inside else []
        arguments = [*(["--reuse-ports"] if reuses_ports else []), str(rate), *ways]
        self.process = subprocess.Popen(
            [lab.swarmctl, "lab", "exec", "--dir", lab.folder, host, "--", *enter, PYTHON, f"{HERE}/web-load.py", *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        # Lanes per route: new connections, keep-alive connections, and optionally reused client ports.
        self.diary, self.totals, self.lanes = diary, queue.Queue(), (3 if reuses_ports else 2) * len(ways)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            message = json.loads(line)
            if "total" in message:
                self.totals.put(message["total"])
                continue
            lost = message["lost"]
            print(f"{lost['begin'] - self.diary.began:7.1f} s  LOST ({lost['way']}): {lost['reason']}; "
                  f"went on: {self.diary.during(lost['begin'], lost['end'])}", flush=True)

    def count(self):
        """Returns the lanes' totals since the previous call."""
        self.process.stdin.write("\n")
        self.process.stdin.flush()
        try:
            return [self.totals.get(timeout=ANSWER_SECONDS) for _ in range(self.lanes)]
        except queue.Empty:
            raise RuntimeError(f"web-load.py tells nothing for {ANSWER_SECONDS} s") from None

    def end(self):
        self.process.stdin.close()
        self.reader.join()
        if self.process.wait() != 0:
            raise RuntimeError(f"web-load.py ended with {self.process.returncode}")
        return [self.totals.get_nowait() for _ in range(self.lanes)]


def refuse_memory(folder):
    """Exits if the directory is not backed by a disk."""
    kind = subprocess.run(["stat", "-f", "-c", "%T", folder], capture_output=True, text=True).stdout.strip()
    if kind == "tmpfs":
        sys.exit(f"{folder} is in memory: name a folder on a disk with FOLDER=…")


def percentile(values, share):
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(share * len(ordered)))]


def median(values):
    return statistics.median(values) if values else 0


def table(rows):
    widths = [max(len(str(row[column])) for row in rows) for column in range(len(rows[0]))]
    for row in rows:
        print("  ".join(str(cell).ljust(width) for cell, width in zip(row, widths)).rstrip())
