"""What the benchmarks share: the lab, settings, load, memory figures and tables."""
import json
import os
import queue
import statistics
import subprocess
import sys
import threading
import time

sys.path.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness.lab import API, PYTHON, Lab, UnixConnection, add_libraries, processes  # noqa: E402, F401

HERE = os.path.dirname(os.path.abspath(__file__))
# web-load.py answers at once, on a machine that is not overloaded.
ANSWER_SECONDS = 60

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
        lab.weigh_by_nodes()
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


def spread(values, digits=0):
    return f"{min(values):,.{digits}f} to {max(values):,.{digits}f} ({median(values):,.{digits}f})"


def table(rows):
    widths = [max(len(str(row[column])) for row in rows) for column in range(len(rows[0]))]
    for row in rows:
        print("  ".join(str(cell).ljust(width) for cell, width in zip(row, widths)).rstrip())
