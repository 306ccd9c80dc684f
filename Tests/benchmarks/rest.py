#!/usr/bin/env python3
"""rest.py PROGRAMS: measures the wakeups, processor time and own memory of a machine at rest with six containers.

A release's lab runs at the same time. MEASURE_SECONDS (60) sets the length of the measurement, and MANAGERS (1) and
WORKERS (0) the cluster, whose sums are shown.
"""

import json
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

from baseline import compare, find_sides
from cluster import Lab, processes, setting, status_kb, table

MEASURE_SECONDS = setting("MEASURE_SECONDS", 60.0, 2)
# Time in which the closer watch after a deployment ends, and supervisors release memory.
SETTLE_SECONDS = setting("SETTLE_SECONDS", 60.0, 2)
SIZE = {"managers": setting("MANAGERS", 1, 1), "workers": setting("WORKERS", 0, 0)}
PROGRAMS = ("swarmd", "swarm-network", "swarm-http", "container-init")
SERVER = {"image": "box:1", "init": True, "command": "httpd -f -h /bin"}
SERVICES = {
    "web": SERVER | {"deploy": {"replicas": 2}, "x-http": {"host": "web.test", "port": 80, "certificate": "none"}},
    "api": SERVER | {"ports": ["8080:80"], "healthcheck": {"test": "true"}},
    "db": SERVER | {"command": "sh -c 'echo >/data/file; exec httpd -f -h /data'", "volumes": ["data:/data"]},
    "worker": SERVER | {"command": "sleep 1000000", "deploy": {"replicas": 2}},
}


def deploy(lab: Lab) -> list[int]:
    """Returns the project's own processes."""
    lab.import_image()
    with tempfile.NamedTemporaryFile("w") as file:
        print(json.dumps({"services": SERVICES, "volumes": {"data": {}}}), file=file, flush=True)
        lab.on("n1", "stack", "deploy", "--resolve-image=never", "-c", file.name, "rest")
    return [pid for name in PROGRAMS for pid in processes(name, lab.daemon("n1"))]


def sleeps(pids: list[int]) -> dict[str, int]:
    """How often each thread has gone to sleep. Threads that end take their count along."""
    counts = {}
    for thread in (path.name for pid in pids for path in Path(f"/proc/{pid}/task").iterdir()):
        with suppress(FileNotFoundError, ProcessLookupError):
            counts[thread] = status_kb(thread, "voluntary_ctxt_switches")
    return counts


def used_seconds(pids: list[int]) -> float:
    """Reads the clocks of clock_getcpuclockid(3), because the ticks in /proc are too coarse."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def main() -> None:
    sides, figures = find_sides(), {}
    with ExitStack() as labs:
        own = {side: deploy(labs.enter_context(side.lab("/run/swarm-rest", "10.213.64", **SIZE))) for side in sides}
        time.sleep(SETTLE_SECONDS)
        before = {side: (sleeps(pids), used_seconds(pids)) for side, pids in own.items()}
        time.sleep(MEASURE_SECONDS)
        for side, pids in own.items():
            counts, seconds = before[side]
            wakeups = sum(count - counts.get(thread, 0) for thread, count in sleeps(pids).items())
            figures[side.label("wakeups per second")] = wakeups / MEASURE_SECONDS
            figures[side.label("% of a processor")] = 100 * (used_seconds(pids) - seconds) / MEASURE_SECONDS
            figures[side.label("own memory, MB")] = sum(status_kb(pid, "RssAnon") for pid in pids) / 1024
    table([("what", "figure"), *((name, f"{value:.2f}") for name, value in figures.items())])
    print(json.dumps({name: round(value, 2) for name, value in figures.items()} | compare(sides, figures)))


main()
