#!/usr/bin/env python3
"""growth.py PROGRAMS: measures what single operations cost at 1, 10 and 100 times of what is there.

Three managers begin with AGENTS (10) simulated nodes and TASKS (1,000) tasks of SERVICES (100) services. Nodes and
tasks are then multiplied by ten, twice. A small service on nodes of its own is scaled, updated and listed ROUNDS (7)
times at each size. Afterwards a real node starts containers beside CONTAINERS (10) others, and ten and a hundred times
as many. Prints the medians in milliseconds.
"""
import contextlib
import itertools
import json
import os
import subprocess
import sys
import tempfile
import time

from baseline import in_sequence
from cluster import Lab, median, refuse_memory, setting, table

AGENTS = setting("AGENTS", 10, 1)
TASKS = setting("TASKS", 1000, 10)
SERVICES = setting("SERVICES", 100, 5)
CONTAINERS = setting("CONTAINERS", 10, 1)
ROUNDS = setting("ROUNDS", 7, 1)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
FACTORS = (1, 10, 100)
# The measured service. Its nodes have the label of a pool, and their containers take next to no time.
PROBE_TASKS, PROBE_NODES, PROBE_STEP_MILLISECONDS = 10, 5, 2
WAIT_SECONDS = 300
# Time for the snapshot that follows a deployment.
REST_SECONDS = setting("REST_SECONDS", 5.0, 0)


def wait(what, condition, pause=0.002):
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"growth.py: not so after {WAIT_SECONDS} s: {what}")
        time.sleep(pause)


def milliseconds(action, before=lambda: None):
    """Returns the median duration of the action. `before` prepares each round, and is not timed."""
    seconds = []
    for _ in range(ROUNDS):
        before()
        began = time.monotonic()
        action()
        seconds.append(time.monotonic() - began)
    return round(1000 * median(seconds), 1)


def spec(name, replicas, constraint):
    return {
        "Name": name, "Mode": {"Replicated": {"Replicas": replicas}},
        "TaskTemplate": {"ContainerSpec": {"Image": "box:1"}, "Placement": {"Constraints": [constraint]}},
        "UpdateConfig": {"Parallelism": 0, "Monitor": 100_000_000},
    }


@contextlib.contextmanager
def simulated_nodes(lab, count, *options):
    token = lab.on("n1", "token", "worker", "--quiet").strip()
    tool = os.path.abspath(f"{sys.argv[1]}/control-bench")
    command = [lab.swarmctl, "lab", "exec", "--dir", lab.folder, "outside", "--", tool,
               "--token", token, "--agents", str(count), *options]
    # control-bench prints a line when all its nodes have a session, and ends with its input.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        if not process.stdout.readline():
            sys.exit(f"growth.py: control-bench ended with {process.wait()}")
        yield


class Probe:
    """The operations on the measured service."""

    def __init__(self, lab):
        self.lab, self.api = lab, lab.api("n1")

    def service(self):
        return self.api.call("GET", "/services/probe")

    def settle(self):
        """Waits until the service has its usual size, and no update is under way."""
        if self.service()["Spec"]["Mode"]["Replicated"]["Replicas"] != PROBE_TASKS:
            self.api.scale("probe", PROBE_TASKS)
        self.await_tasks(PROBE_TASKS)
        wait("the update is over", lambda: self.service().get("UpdateStatus", {}).get("State") != "updating")

    def await_tasks(self, count):
        query = {"filters": {"service": ["probe"], "desired-state": ["running"], "_up-to-date": ["true"]}}
        wait(f"{count} tasks of the newest version run", lambda: [
            task["Status"]["State"] for task in self.api.call("GET", "/tasks", query=query)] == ["running"] * count)

    def scale(self):
        self.api.scale("probe", PROBE_TASKS + 1)
        self.await_tasks(PROBE_TASKS + 1)

    def update(self):
        found = self.service()
        found["Spec"]["TaskTemplate"]["ForceUpdate"] = found["Spec"]["TaskTemplate"].get("ForceUpdate", 0) + 1
        self.api.call("POST", "/services/probe/update", found["Spec"], {"version": str(found["Version"]["Index"])})
        self.await_tasks(PROBE_TASKS)

    def command(self, *words):
        return milliseconds(lambda: self.lab.run("-H", f"unix://{self.lab.folder}/n1/swarm.sock", *words))

    def metrics(self):
        self.api.connection.request("GET", "/metrics")
        answer = self.api.connection.getresponse()
        answer.read()
        if answer.status != 200:
            sys.exit(f"growth.py: GET /metrics: {answer.status}")

    def measure(self):
        return {
            "scale by one task": milliseconds(self.scale, self.settle),
            f"update of {PROBE_TASKS} tasks": milliseconds(self.update, self.settle),
            "service ps": self.command("service", "ps", "probe"),
            "service ls": self.command("service", "ls"),
            "node ls": self.command("node", "ls"),
            "GET /metrics": milliseconds(self.metrics),
        }


def grow_services(api, tasks):
    existing = {service["Spec"]["Name"] for service in api.call("GET", "/services")}
    for number in range(SERVICES):
        name, share = f"service-{number}", tasks // SERVICES + (number < tasks % SERVICES)
        if name in existing:
            api.scale(name, share)
        else:
            api.call("POST", "/services/create", spec(name, share, "engine.labels.pool!=0"))
    wait(f"{tasks} tasks run", pause=0.5, condition=lambda: tasks + PROBE_TASKS == sum(
        service["ServiceStatus"]["RunningTasks"] for service in api.call("GET", "/services?status=true")))
    time.sleep(REST_SECONDS)


def measure_cluster(programs):
    """Yields the figures of each size."""
    with contextlib.ExitStack() as stack:
        work = stack.enter_context(tempfile.TemporaryDirectory(prefix="swarm-growth.", dir=FOLDER))
        lab = stack.enter_context(Lab(programs, folder=f"{work}/lab"))
        for node in lab.nodes:
            lab.on("n1", "node", "update", "--availability", "pause", node)
        stack.enter_context(simulated_nodes(lab, PROBE_NODES, "--pools", "1", "--step", str(PROBE_STEP_MILLISECONDS)))
        lab.api("n1").call("POST", "/services/create", spec("probe", PROBE_TASKS, "engine.labels.pool==0"))
        for earlier, factor in itertools.pairwise((0, *FACTORS)):
            stack.enter_context(simulated_nodes(lab, AGENTS * (factor - earlier)))
            grow_services(lab.api("n1"), TASKS * factor)
            began = time.monotonic()
            yield Probe(lab).measure()
            print(f"cluster_{factor}: {time.monotonic() - began:.1f} s", flush=True)


def measure_node(programs):
    """Yields the figures of each size."""
    with Lab(programs, managers=1) as lab:
        lab.import_image()
        api, started = lab.api("n1"), []

        def start():
            made = api.call("POST", "/containers/create", {"Image": "box:1", "Cmd": ["sleep", "1000000"]})
            api.call("POST", f"/containers/{made['Id']}/start")
            started.append(made)

        for factor in FACTORS:
            while len(started) < CONTAINERS * factor:
                start()
            yield {"container start": milliseconds(start)}


def main(programs):
    refuse_memory(FOLDER)
    cluster = list(measure_cluster(programs))
    sizes = [first | second for first, second in zip(cluster, measure_node(programs), strict=True)]
    rows = [(name, *(size[name] for size in sizes)) for name in sizes[0]]
    table([("ms", *(f"{factor}×" for factor in FACTORS)), *rows])
    figures = {f"{factor}x": size for factor, size in zip(FACTORS, sizes, strict=True)}
    print(json.dumps(figures))
    return figures


in_sequence(main)
