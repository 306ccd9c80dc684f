"""Shared by the benchmarks of volumes: a lab on a disk, its nodes' volumes, and the task that uses them."""
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from cluster import Lab, refuse_memory

FOLDER = os.environ.get("FOLDER", "/var/tmp")
PREFIX = os.environ.get("PREFIX", "10.213.48")
MANAGER = "n1"
# Timeout for a step that copies no data, such as a task's start.
STEP_SECONDS = 180


class Fault(Exception):
    """A failed check, or a step that failed or timed out."""


def require(*programs):
    for program in programs:
        if not shutil.which(program):
            raise Fault(f"{program} is missing: make bench-deps")


def wait(what, condition, seconds=STEP_SECONDS, interval=0.1):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Fault(f"not so after {seconds:.0f} s: {what}")
        time.sleep(interval)
    return result


def run(*command, timeout=STEP_SECONDS):
    try:
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout)
    except subprocess.TimeoutExpired:
        raise Fault(f"{' '.join(command)}: not finished after {timeout:.0f} s") from None
    if result.returncode != 0:
        raise Fault(f"{' '.join(command)}: exit code {result.returncode}: {result.stdout}{result.stderr}")
    return result.stdout


def files(root):
    """Maps the path of each file below a folder, relative to it, to its status."""
    return {os.path.join(folder, name)[len(root) + 1:]: os.lstat(os.path.join(folder, name))
            for folder, _, names in os.walk(root) for name in names}


class VolumeLab(Lab):
    """A lab of one manager and some workers. A node's /var/lib/swarm is NODE/lib in the lab's folder."""

    def __init__(self, programs, work, workers):
        super().__init__(programs, managers=1, workers=workers, folder=f"{work}/lab", prefix=PREFIX)
        self.work = work

    def address(self, node):
        return f"{self.prefix}.{11 + self.nodes.index(node)}"

    def command(self, what, *nodes):
        self.run("lab", what, "--dir", self.folder, *nodes)

    def entering(self, node):
        """The words that run the following ones on a node."""
        return [self.swarmctl, "lab", "exec", "--dir", self.folder, node, "--"]

    def get(self, path, node=MANAGER, **query):
        api = self.api(node)
        with contextlib.closing(api.connection):
            return api.call("GET", path, query=query)

    def data(self, node, volume):
        return f"{self.folder}/{node}/lib/volumes/{volume}/_data"

    def kept_aside(self, node, volume):
        found = self.get("/volumes", node, filters={"label": [f"swarm.volume.aside-of={volume}"]})
        return [kept["Name"] for kept in found["Volumes"] or [] if "swarm.volume.expires" not in kept["Labels"]]

    def transfer(self, volume):
        """Returns the volume's move or standby copy, or None. Cancelled ones stay listed for a while, and do not count."""
        transfers = self.get("/swarm/volumes", detail="stored")["Transfers"]
        return next((found for found in transfers if volume in found["Volumes"] and found["Phase"] != "cancelled"), None)

    def task(self, service):
        """Returns the service's running task, with its node's name as "Node", or None."""
        tasks = self.get("/tasks", filters={"service": [service], "desired-state": ["running"]})
        for task in tasks:
            if task["Status"]["State"] == "running":
                return {**task, "Node": self.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"]}
        return None

    def wait_ready(self):
        wait("all nodes are ready", lambda: all(node["Status"]["State"] == "ready" for node in self.get("/nodes")))


@contextlib.contextmanager
def lab_on_disk(programs, workers, needed_bytes):
    refuse_memory(FOLDER)
    free = shutil.disk_usage(FOLDER).free
    if free < needed_bytes:
        raise Fault(f"{FOLDER} has {free / 1e9:.1f} GB free, and this run needs {needed_bytes / 1e9:.1f} GB: "
                    "name another folder with FOLDER=…")
    # SIGTERM must not leave the lab and its gigabytes behind.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix="swarm-volumes.", dir=os.path.abspath(FOLDER)) as work:
        with VolumeLab(programs, work, workers) as lab:
            try:
                yield lab
            except (Fault, RuntimeError):
                for node in lab.nodes:
                    print(f"The log of {node} ends with:\n" + run("tail", "-n", "10", f"{lab.folder}/{node}/swarmd.log"), flush=True)
                raise
