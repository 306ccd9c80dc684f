#!/usr/bin/env python3
"""containers.py PROGRAMS: measures the cost of idle plain containers on a lab node. Starts them one by one through the
API, then measures the CPU use of swarmd, the network process and the supervisors, both idle and while `docker stats`
follows some of the containers.

CONTAINERS (1000) sets their number, FOLLOWED (100) how many `docker stats` shows, MEASURE_SECONDS (20) the length of
each measurement, and LAB_DIR and LAB_PREFIX the lab's location.
Then, on two nodes, it compares `service logs` of LINES (500,000) lines with `docker logs`.
"""
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time

from baseline import in_sequence
from bulk import measure_logs
from cluster import Lab, median, processes, pss_kb, setting, status_kb, table

CONTAINERS = setting("CONTAINERS", 1000, 10)
FOLLOWED = min(CONTAINERS, setting("FOLLOWED", 100, 3))
MEASURE_SECONDS = setting("MEASURE_SECONDS", 20.0, 2)
FOLDER = os.environ.get("LAB_DIR", "/run/swarm-bench-containers")
PREFIX = os.environ.get("LAB_PREFIX", "10.213.49")
# Time for background work to finish after the last start, and for supervisors to release memory.
SETTLE_SECONDS = 12
TICKS = os.sysconf("SC_CLK_TCK")


def used_seconds(pids):
    """Returns the CPU seconds used by the processes, which may exit meanwhile."""
    total = 0
    for pid in pids:
        try:
            fields = open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()
        except OSError:
            continue
        total += int(fields[11]) + int(fields[12])
    return total / TICKS


def load(groups):
    """Percent of one processor that each group of processes uses."""
    started, before = time.monotonic(), {name: used_seconds(pids) for name, pids in groups.items()}
    time.sleep(MEASURE_SECONDS)
    elapsed = time.monotonic() - started
    return {name: 100 * (used_seconds(pids) - before[name]) / elapsed for name, pids in groups.items()}


def start_all(api):
    """Returns the containers' ids and the duration of each start."""
    ids, seconds = [], []
    for number in range(CONTAINERS):
        started = time.monotonic()
        made = api.call("POST", "/containers/create", {"Image": "box:1", "Cmd": ["sleep", "1000000"]},
                        {"name": f"idle{number}"})
        api.call("POST", f"/containers/{made['Id']}/start")
        ids.append(made["Id"])
        seconds.append(time.monotonic() - started)
    return ids, seconds


def follow(lab, ids, groups):
    """Returns the groups' CPU use while `docker stats` runs."""
    with tempfile.NamedTemporaryFile() as output:
        client = subprocess.Popen(
            ["docker", "--host", f"unix://{lab.folder}/n1/swarm.sock", "stats", "--format", "{{.Name}} {{.CPUPerc}}", *ids],
            stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
        try:
            # Wait for the first figures; earlier lines have none.
            while b"%" not in open(output.name, "rb").read():
                if client.poll() is not None:
                    raise RuntimeError(f"docker stats has ended: {open(output.name).read()[-300:]}")
                time.sleep(0.2)
            return load(groups)
        finally:
            client.kill()
            client.wait()


def main(programs):
    if not shutil.which("docker"):
        sys.exit("containers.py: there is no docker here: make bench-deps")
    with Lab(programs, managers=1, folder=FOLDER, prefix=PREFIX) as lab:
        lab.import_image()
        daemon = lab.daemon("n1")
        before = status_kb(daemon, "VmRSS")
        ids, seconds = start_all(lab.api("n1"))
        time.sleep(SETTLE_SECONDS)
        supervisors = lab.supervisors()
        groups = {"swarmd": [daemon], "network process": processes("swarm-network", daemon), "supervisors": supervisors}
        idle = load(groups)
        followed = follow(lab, ids[:FOLLOWED], groups)
        memory = status_kb(daemon, "VmRSS")
        sizes = [pss_kb(pid) for pid in supervisors]
    hundred = min(100, CONTAINERS)
    first, last = (1000 * median(part) for part in (seconds[:hundred], seconds[-hundred:]))
    table([
        ("what", "figure"),
        (f"{CONTAINERS} containers started", f"{sum(seconds):.1f} s"),
        (f"one of the first {hundred}, one of the last: p50", f"{first:.0f}, {last:.0f} ms"),
        ("swarmd before and with them: VmRSS", f"{before / 1024:.1f}, {memory / 1024:.1f} MB"),
        ("a supervisor: PSS, p50 and largest", f"{median(sizes):.0f}, {max(sizes)} kB"),
        *((f"{name}, at rest", f"{share:.2f} % of a processor") for name, share in idle.items()),
        *((f"{name}, docker stats of {FOLLOWED}", f"{share:.2f} % of a processor") for name, share in followed.items()),
    ])
    figures = {
        "containers": CONTAINERS, "seconds": round(sum(seconds), 1), "first_ms": round(first), "last_ms": round(last),
        "swarmd_mb": round(memory / 1024, 1), "supervisor_kb": round(median(sizes)),
        "idle_percent": {name: round(share, 2) for name, share in idle.items()}, "followed": FOLLOWED,
        "stats_percent": {name: round(share, 2) for name, share in followed.items()},
    }
    with Lab(programs, managers=1, workers=1, folder=FOLDER, prefix=PREFIX) as lab:
        lab.import_image()
        figures["logs"] = measure_logs(lab)
    print(json.dumps(figures))
    return figures


in_sequence(main)
