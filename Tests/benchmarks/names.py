#!/usr/bin/env python3
"""names.py PROGRAMS: measures the queries per second of a container's resolver, compared with Docker's (newest.py)
if that runs here, and how long a change takes to reach the answers on all nodes.

Throughput: a container of each daemon in turn queries a name that has 6 containers, ROUNDS (5) times for SECONDS (3),
with 100 queries in flight. The resolver's CPU time, including system time, is reported too. Propagation: a lab of 3
managers runs a service of 10 tasks, and CHANGES (20) times one task is killed and replaced. FOLDER is the location of
the files (/var/tmp).
"""
import datetime
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

from baseline import compare, find_sides
from cluster import Lab, median, percentile, processes, refuse_memory, service, setting, table
from daemons import IMAGE, prepared

ROUNDS = setting("ROUNDS", 5, 1)
SECONDS = setting("SECONDS", 3, 1)
CHANGES = setting("CHANGES", 20, 2)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
HERE = os.path.dirname(os.path.abspath(__file__))
RECORDS, REPLICAS = 6, 10
CHANGE_SECONDS = 60


class Resolver:
    """A container that resolves the name of the daemon's other containers; `server` is the resolver program."""

    def __init__(self, daemon, program, server):
        daemon.must("docker", "network", "create", "names")
        run = ["docker", "run", "--detach", "--network", "names"]
        for _ in range(RECORDS):
            daemon.must(*run, "--network-alias", "web", IMAGE, "sleep", "1000000")
        daemon.must(*run, "--name", "client", IMAGE, "sleep", "1000000")
        container = daemon.must("docker", "inspect", "--format", "{{.State.Pid}}", "client").strip()
        # The first process in the daemon's namespaces.
        unshare = daemon.process.pid
        with open(f"/proc/{unshare}/task/{unshare}/children") as children:
            self.first = children.read().split()[0]
        self.command = [
            "nsenter", "--target", self.first, "--mount", "--pid", "--", "nsenter", f"--net=/proc/{container}/ns/net", "--", program,
            "127.0.0.11", str(SECONDS), "web"]
        self.server = server

    def processor_seconds(self):
        ticks = 0
        for pid in processes(self.server, self.first):
            with open(f"/proc/{pid}/stat") as stat:
                ticks += sum(int(field) for field in stat.read().rsplit(")", 1)[1].split()[11:13])
        return ticks / os.sysconf("SC_CLK_TCK")

    def measure(self):
        """Returns queries per second, and CPU microseconds per query."""
        before = self.processor_seconds()
        run = subprocess.run(self.command, capture_output=True, text=True)
        if run.returncode != 0:
            raise RuntimeError(f"names-bench: {run.stdout}{run.stderr}")
        found = json.loads(run.stdout)
        if found["empty"] or not found["answered"]:
            raise RuntimeError(f"{self.server} did not answer all with a record: {found}")
        return found["answered"] / found["seconds"], (self.processor_seconds() - before) * 1_000_000 / found["answered"]


def measure_resolvers(sides, folder):
    """Returns the results of all rounds, by daemon."""
    subprocess.run([f"{HERE}/../../deploy/examples/web/image.sh", folder], check=True)
    with prepared(sides, folder, f"{folder}/web.tar") as (swarms, docker):
        program = f"{sides[0].programs}/names-bench"
        resolvers = {daemon.name: Resolver(daemon, program, "swarm-network") for daemon in swarms.values()}
        if docker:
            resolvers[docker.name] = Resolver(docker, program, "dockerd")
        rounds = {name: [] for name in resolvers}
        for number in range(ROUNDS):
            for name in list(resolvers)[::1 if number % 2 == 0 else -1]:
                rounds[name].append(resolvers[name].measure())
        return rounds


class Watch:
    """Records what a name resolves to in a container on a node, from the first answer on."""

    def __init__(self, lab, node, name):
        lab.on(node, "run", "--detach", "--init", "--name", "asks", "--network", "bench", "box:1", "sleep", "1000000")
        inside = lab.on(node, "inspect", "asks", "--format", "{{.State.Pid}}").strip()
        self.answers = []
        self.process = subprocess.Popen(
            [lab.swarmctl, "lab", "exec", "--dir", lab.folder, node, "--", "nsenter", f"--net=/proc/{inside}/ns/net", "--",
             "/usr/bin/python3", f"{HERE}/name-watch.py", name], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        threading.Thread(target=lambda: self.answers.extend(json.loads(line) for line in self.process.stdout), daemon=True).start()

    def first(self, since, condition):
        """Waits for the first answer at or after `since` that satisfies the condition, and returns its time."""
        deadline = time.monotonic() + CHANGE_SECONDS
        while True:
            for at, addresses in list(self.answers):
                if at >= since and condition(addresses):
                    return at
            if time.monotonic() > deadline:
                raise RuntimeError(f"the names have not changed in {CHANGE_SECONDS} s: {self.answers[-1:]}")
            time.sleep(0.01)


def address(task, network):
    return next(entry["Addresses"][0].split("/")[0] for entry in task["NetworksAttachments"] if entry["Network"]["ID"] == network)


def running(api):
    tasks = api.call("GET", "/tasks", query={"filters": {"service": ["web"], "desired-state": ["running"]}})
    return {task["Slot"]: task for task in tasks if task["Status"]["State"] == "running"}


def successor(api, former):
    deadline = time.monotonic() + CHANGE_SECONDS
    while True:
        task = running(api).get(former["Slot"], former)
        if task["ID"] != former["ID"]:
            return task
        if time.monotonic() > deadline:
            raise RuntimeError(f"task {former['ID']} was killed and has no successor after {CHANGE_SECONDS} s")
        time.sleep(0.02)


def measure_changes(programs):
    """Returns the milliseconds from a task's end until no node resolves it, and from its successor's start until all
    nodes resolve that one."""
    gone, there = [], []
    with Lab(programs) as lab:
        lab.import_image()
        api = lab.api("n1")
        network = api.call("POST", "/networks/create", {"Name": "bench", "Driver": "overlay", "Attachable": True})["Id"]
        spec = service("web", network, REPLICAS)
        spec["TaskTemplate"]["RestartPolicy"] = {"Condition": "any", "Delay": 0}
        api.call("POST", "/services/create", spec)
        api.wait_running("web", REPLICAS)
        watches = [Watch(lab, node, "tasks.web") for node in lab.nodes]
        for watch in watches:
            watch.first(0, lambda addresses: len(addresses) == REPLICAS)
        # Start the shell in advance, so that its startup is not measured.
        shell = subprocess.Popen([lab.swarmctl, "lab", "exec", "--dir", lab.folder, "n1", "--", "sh"], stdin=subprocess.PIPE, text=True)
        for number in range(CHANGES):
            former = running(api)[number % REPLICAS + 1]
            old = address(former, network)
            killed = time.time()
            shell.stdin.write(f"kill -KILL {former['Status']['ContainerStatus']['PID']}\n")
            shell.stdin.flush()
            gone.append(max(watch.first(killed, lambda found: old not in found) for watch in watches) - killed)
            task = successor(api, former)
            new = address(task, network)
            started = datetime.datetime.fromisoformat(task["Status"]["Timestamp"]).timestamp()
            there.append(max(watch.first(killed, lambda found: new in found) for watch in watches) - started)
    return {"an ended task is in no answer": gone, "a new task is in all answers": there}


def main():
    sides = find_sides()
    refuse_memory(FOLDER)
    if not shutil.which("docker"):
        sys.exit("names.py: there is no docker client here, which both daemons are asked with")
    # Stop the daemons on SIGTERM too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("names.py: ended"))
    with tempfile.TemporaryDirectory(prefix="swarm-bench-names.", dir=FOLDER, ignore_cleanup_errors=True) as folder:
        rounds = measure_resolvers(sides, folder)
    changes = {side.label(what): found for side in sides for what, found in measure_changes(side.programs).items()}
    rates = {name: [rate for rate, _ in found] for name, found in rounds.items()}
    costs = {name: round(median([cost for _, cost in found]), 2) for name, found in rounds.items()}
    table([("resolver of", "queries/s", "least, most", "processor us a query")] + [
        (name, f"{median(found):,.0f}", f"{min(found):,.0f}, {max(found):,.0f}", costs[name]) for name, found in rates.items()])
    print()
    table([("on all nodes", "p50 ms", "p90 ms", "longest ms")] + [
        (what, *(f"{value * 1000:.0f}" for value in (median(found), percentile(found, 0.9), max(found)))) for what, found in changes.items()])
    baseline = compare(sides, {f"queries/s: {name}": round(median(found)) for name, found in rates.items()}
                       | {f"processor us a query: {name}": cost for name, cost in costs.items()}
                       | {f"p50 ms, {what}": median(found) * 1000 for what, found in changes.items()})
    print(json.dumps({
        "queries_per_second": {name: round(median(found)) for name, found in rates.items()}, "processor_us": costs,
        "ratio": round(median(rates["swarmd"]) / median(rates["dockerd"]), 2) if "dockerd" in rates else None,
        "change_ms": {what: {"p50": round(median(found) * 1000), "max": round(max(found) * 1000)} for what, found in changes.items()},
        **baseline,
    }))


main()
