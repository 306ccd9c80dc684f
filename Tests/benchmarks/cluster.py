"""What the benchmarks share: the lab, settings, load, memory figures and tables."""
import os
import statistics
import subprocess
import sys

sys.path.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness.lab import API, PYTHON, Lab, UnixConnection, add_libraries, processes  # noqa: E402, F401
from harness.load import Diary, Load  # noqa: E402, F401

HERE = os.path.dirname(os.path.abspath(__file__))

# If set, each benchmark is only a smoke test of a minute or two, and its figures are meaningless.
SHORT = os.environ.get("BENCH_SHORT", "") not in ("", "0")


def setting(name, usual, short):
    """Returns the number in an environment variable, or else the default for a normal or a short run."""
    return type(usual)(os.environ.get(name, short if SHORT else usual))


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


def spread(values, digits=0):
    return f"{min(values):,.{digits}f} to {max(values):,.{digits}f} ({median(values):,.{digits}f})"


def table(rows):
    widths = [max(len(str(row[column])) for row in rows) for column in range(len(rows[0]))]
    for row in rows:
        print("  ".join(str(cell).ljust(width) for cell, width in zip(row, widths)).rstrip())
