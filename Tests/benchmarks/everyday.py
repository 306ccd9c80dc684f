#!/usr/bin/env python3
"""everyday.py PROGRAMS: times the commands that users type, until each returns, beside Docker, Nomad and Podman.

Each system has a machine of its own (machine.sh) with default settings and a registry, and is used through its own
client. They take turns at each step of systems.py. A step is repeated until it has its rounds, or until a system has
used the step's seconds. Prints the medians as a table for the manual. Exits with 1 if a command fails, or returns
before its result.

STEPS chooses some of deploy, scale, update, route, services, containers, restart and tasks. UPDATED (10) and LISTED
(1,000) are numbers of tasks. baseline.py describes BASELINE and PEERS, and newest.py where the peers come from.
"""
import json
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

import newest
from baseline import WITH_PEERS, fail, find_sides, in_order
from cluster import SHORT, median
from machines import Machine, booted, print_table, rounded, systems


class Step(NamedTuple):
    name: str
    rounds: int = 1
    seconds: int = 0


STEPS = [
    Step("start"), Step("deploy", 3, 30), Step("scale", 5, 15), Step("update workers", 3, 35),
    *[Step("update servers"), Step("route stop-first", 3, 60)] * (not SHORT), Step("route default", 3, 60),
    Step("hold"), Step("services", 40, 5), Step("containers", 15, 8), Step("restart", 5, 15), Step("fill"),
    Step("tasks", 30, 3)]
PREPARATIONS = ("start", "hold", "fill")


def take_turns(machines: list[Machine], step: Step) -> None:
    used = dict.fromkeys(machines, 0.0)
    for number in range(1 if SHORT else step.rounds):
        for machine in in_order(machines, number):
            if number == 0 or used[machine] * (number + 1) / number <= step.seconds:
                began = time.monotonic()
                machine.do(step.name)
                used[machine] += time.monotonic() - began
    print(f"{step.name}: {sum(used.values()):.0f} s, load {os.getloadavg()[0]:.1f}", file=sys.stderr)


def report(machines: list[Machine]) -> None:
    own = machines[0].figures

    def cell(row: str, figures: dict[str, list[float]]) -> str:
        if row not in figures:
            return ""
        ratio = median(figures[row]) / median(own[row])
        return rounded(median(figures[row])) + ("" if figures is own else f" ({rounded(ratio)}×)")

    print_table(["median", *(machine.name for machine in machines)],
                [[row, *(cell(row, machine.figures) for machine in machines)] for row in own])
    versions = [["docker", "--version"]]
    if WITH_PEERS:
        versions += [newest.wrap(program, "--version") for program in ("dockerd", "runc", "podman", "crun")]
        versions += [[str(newest.NOMAD), "--version"]] * newest.NOMAD.exists()
    print("", *(subprocess.check_output(command, text=True).splitlines()[0] for command in versions), sep="\n")
    if not Path("/proc/net/ip_vs").exists():
        print("This kernel lacks IPVS, which Docker's virtual addresses and routing mesh need. No step uses them.")
    print(json.dumps({
        machine.name: {row: [round(value, 3) for value in values] for row, values in machine.figures.items()}
        for machine in machines}))


def main() -> None:
    known = {step.name.split()[0] for step in STEPS}
    chosen = {*os.environ.get("STEPS", "").split()} or known
    if unknown := chosen - known:
        fail(f"STEPS has no {', '.join(sorted(unknown))}")
    with booted(systems(find_sides(optional_peers=True)), "systems.py") as machines:
        for step in STEPS:
            if step.name in PREPARATIONS or step.name.split()[0] in chosen:
                take_turns(machines, step)
    report(machines)


main()
