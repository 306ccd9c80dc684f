"""Requests at a constant rate, and the step of the test during which one was lost."""

import json
import os
import queue
import subprocess
import threading
import time
from pathlib import Path

from .commands import Fault
from .lab import PYTHON
from .testbed import Testbed

PROGRAM = Path(__file__).with_name("web-load.py")
# web-load.py answers at once, on a machine that is not overloaded.
ANSWER_SECONDS = 60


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

    def __init__(self, lab, host, rate, ways, diary, inside=None, reuses_ports=False, hang_seconds=None):
        lab.weigh_by_nodes()
        enter = ["nsenter", f"--net=/proc/{inside}/ns/net", "--"] if inside else []
        arguments = [*(["--reuse-ports"] if reuses_ports else []), str(rate), *ways]
        self.process = subprocess.Popen(
            [lab.swarmctl, "lab", "exec", "--dir", lab.folder, host, "--", *enter, PYTHON, PROGRAM, *arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=os.environ | ({"HANG_SECONDS": str(hang_seconds)} if hang_seconds else {}),
        )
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
            print(
                f"{lost['begin'] - self.diary.began:7.1f} s  LOST ({lost['way']}): {lost['reason']}; "
                f"went on: {self.diary.during(lost['begin'], lost['end'])}",
                flush=True,
            )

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

    def end_without_loss(self) -> int:
        """Returns the number of requests."""
        lanes = self.end()
        requests, lost = (sum(lane[key] for lane in lanes) for key in ("requests", "lost"))
        if lost or not requests:
            raise Fault(f"{lost} of {requests} requests are lost")
        return requests


def visitors(bed: Testbed, rate: float, target: str, diary: Diary) -> Load:
    """Starts to request PORT/PATH from outside of the cluster, at all nodes in turn."""
    return Load(bed.lab, "outside", rate, [f"web={','.join(map(bed.address, bed.lab.nodes))}:{target}"], diary)
