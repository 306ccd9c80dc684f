#!/usr/bin/env python3
"""wide.py PROGRAMS: times every everyday command and page, at a usual size and at ten times that, beside Docker.

swarm and Docker each have a machine (machines.py), which wide_steps.py fills from SEED (1). They take turns for ROUNDS
(5) rounds at each size. swarm is used through swarmctl, Docker's client and the dashboard. Prints two tables of
medians: the time until a command returns, and the processor time of the whole machine meanwhile, which other load
hardly changes. Exits with 1 if a command fails, or its processor time grows more than twice as fast as the size.

ROWS is a regular expression that chooses rows. baseline.py describes BASELINE and PEERS.
"""
import json
import os
import sys

from baseline import fail, find_sides, in_order
from cluster import SHORT, median, setting
from machines import Machine, booted, print_table, rounded, systems

ROUNDS = setting("ROUNDS", 5, 1)
SIZES = (1, 2 if SHORT else 10)
MEASURES = {"elapsed": "median ms, usual / ten times", "processor": "processor ms, usual / ten times"}
# The medians at each size, by measure, row and column.
Medians = dict[str, dict[str, dict[str, list[float]]]]


def measure(machines: list[Machine], size: int, medians: Medians) -> None:
    for machine in machines:
        machine.do(f"grow {size}")
    for number in range(ROUNDS):
        for step in ("commands swarmctl", "commands docker", "pages"):
            for machine in in_order(machines, number):
                machine.do(step)
    for machine in machines:
        for key, values in machine.figures.items():
            kind, client, row = key.split(" ", 2)
            column = machine.name + (", Docker's client" if client == "docker" and machine.name != "Docker" else "")
            medians[kind].setdefault(row, {}).setdefault(column, []).append(round(median(values), 2))
        machine.figures.clear()
    print(f"size {size}: load {os.getloadavg()[0]:.1f}", file=sys.stderr)


def report(medians: Medians) -> None:
    for kind, heading in MEASURES.items():
        columns = list(dict.fromkeys(column for cells in medians[kind].values() for column in cells))
        print_table([heading, *columns], [
            [row, *(" / ".join(map(rounded, cells.get(column, []))) for column in columns)]
            for row, cells in medians[kind].items()])
        print()
    print(json.dumps(medians))


def main() -> None:
    wanted = [system for system in systems(find_sides(optional_peers=True)) if system[1] in ("Swarm", "Docker")]
    medians: Medians = {kind: {} for kind in MEASURES}
    with booted(wanted, "wide_steps.py") as machines:
        for size in SIZES:
            measure(machines, size, medians)
    if not medians["processor"]:
        fail("ROWS matches no row")
    report(medians)
    steep = [row for row, cells in medians["processor"].items() if cells["swarm"][1] > 2 * SIZES[1] * cells["swarm"][0]]
    if steep and not SHORT:
        fail(f"these grow faster than their job: {', '.join(steep)}")


main()
