#!/usr/bin/env python3
"""scale.py PROGRAMS: 3 -> 43 tasks of one service on an overlay network of a 3-manager lab, until the API says all run.

Also measures memory: the leader's (VmRSS) with 5 services of 3 tasks after 120 s without requests, and a supervisor's
(PSS, the largest of the 40). SETTLE_SECONDS shortens the wait; ROUNDS (3) sets how often tasks are added. The
BASELINE runs in a second lab.
"""
import contextlib
import json
import time

from baseline import compare, find_sides, in_order
from cluster import median, pss_kb, service, setting, status_kb, table

ROUNDS = setting("ROUNDS", 3, 1)
SETTLE_SECONDS = setting("SETTLE_SECONDS", 120.0, 2)


class Bench:
    """A lab with 5 services of 3 tasks, and its figures."""

    def __init__(self, lab):
        self.lab, self.rounds = lab, []
        lab.import_image()
        api = lab.api("n1")
        network = api.call("POST", "/networks/create", {"Name": "bench", "Driver": "overlay"})["Id"]
        started = time.monotonic()
        api.call("POST", "/services/create", service("first", network, 3))
        api.wait_running("first", 3)
        self.first = time.monotonic() - started
        for number in range(4):
            api.call("POST", "/services/create", service(f"more{number}", network, 3))
            api.wait_running(f"more{number}", 3)
        self.leader = lab.daemon(lab.leader())
        self.busy = status_kb(self.leader, "VmRSS")

    def scale(self):
        lab, api = self.lab, self.lab.api("n1")
        started = time.monotonic()
        api.scale("first", 43)
        api.wait_running("first", 43)
        self.rounds.append(time.monotonic() - started)
        self.supervisors = [pss_kb(pid) for pid in lab.supervisors()]
        api.scale("first", 3)
        api.wait_running("first", 3)
        deadline = time.monotonic() + 60
        while len(lab.supervisors()) > 15:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{len(lab.supervisors())} supervisors are left of 15 after 60 s")
            time.sleep(0.1)
        self.peak = status_kb(self.leader, "VmHWM")

    def rows(self):
        return [
            ("lab of 3 managers up", f"{self.lab.up_seconds:.2f} s"),
            ("first 3 tasks of a new service on a new network", f"{self.first:.2f} s"),
            ("3 -> 43 tasks, each round", ", ".join(f"{seconds:.2f}" for seconds in self.rounds) + " s"),
            ("leader, 5 services with 15 tasks: VmRSS", f"{self.busy / 1024:.1f} MB"),
            (f"leader after {SETTLE_SECONDS:.0f} s without requests: VmRSS", f"{self.idle / 1024:.1f} MB"),
            ("leader after all rounds: highest VmRSS", f"{self.peak / 1024:.1f} MB"),
            (f"supervisor of a container, largest of {len(self.supervisors)}: PSS", f"{max(self.supervisors)} kB"),
        ]

    def figures(self):
        return {"seconds": round(median(self.rounds), 2), "manager_rss_mb": round(self.idle / 1024, 1),
                "supervisor_pss_kb": max(self.supervisors)}


def main():
    sides = find_sides()
    with contextlib.ExitStack() as stack:
        benches = [Bench(stack.enter_context(side.lab())) for side in sides]
        time.sleep(SETTLE_SECONDS)
        for bench in benches:
            bench.idle = status_kb(bench.leader, "VmRSS")
        for number in range(ROUNDS):
            for bench in in_order(benches, number):
                bench.scale()
    table([("what", *(side.release or "figure" for side in sides))]
          + [(cells[0][0], *(figure for _, figure in cells)) for cells in zip(*(bench.rows() for bench in benches))])
    baseline = compare(sides, {
        side.label(name): value for side, bench in zip(sides, benches) for name, value in bench.figures().items()})
    print(json.dumps({"tasks": 40, **benches[0].figures(), **baseline}))


main()
