#!/usr/bin/env python3
"""overlay.py PROGRAMS: measures one TCP stream and one UDP stream (datagrams of 1,370 bytes) between containers on two
nodes, alternately through the encrypted overlay, its relay and, if available, wireguard-go. Each turn has fresh network
namespaces. Reports the rate, and the CPU time per gigabyte of both nodes' programs, including system time.

Then measures each side in isolation, with one and with two threads and otherwise idle CPUs: sealing in-memory frames
for an address that drops them, and opening recorded datagrams for a TAP device with no receiver. Last,
overlay_labs.py compares whole clusters with those of a release.

ROUNDS (3) sets the repetitions, SECONDS_EACH their duration, and WIREGUARD_GO the program to compare with (default:
from PATH). Use a recent one: Debian 12's is from 2022 and ten times slower than versions since 2023, which batch their
I/O.
"""
import json
import os
import re
import shutil
import subprocess
import sys

from cluster import median, setting, table
from overlay_labs import measure_labs

ROUNDS = setting("ROUNDS", 3, 1)
HERE = os.path.dirname(os.path.abspath(__file__))
PAIR = os.path.join(HERE, "../Unit/Network/NodeNetworkTests/Dataplane/pair.sh")
INSIDE = os.path.join(HERE, "../harness/inside.sh")
KINDS = ["tcp", "udp"]


def pair(program, mode, environment):
    """Runs pair.sh, and returns a function that extracts numbers from its output."""
    run = subprocess.run([INSIDE, "sh", PAIR, program, mode], env=environment, capture_output=True, text=True)
    if run.returncode != 0:
        sys.exit(f"overlay.py: {mode}: {run.stdout}{run.stderr}")

    def found(pattern):
        match = re.search(pattern, run.stdout, re.MULTILINE)
        if not match:
            sys.exit(f"overlay.py: {mode} says nothing of {pattern}: {run.stdout}")
        return [int(value) for value in match.groups()]

    return found


def sides(program, environment):
    """Returns each side's throughput by thread count, as medians of all rounds."""
    rounds = [pair(program, "sides", environment) for _ in range(ROUNDS)]
    figures = {}
    for side in ("seal", "open"):
        for threads in (1, 2):
            pattern = rf"^{side} {threads}: (\d+) packets/s (\d+) Mb/s processor (\d+) us/GB"
            packets, rate, used = (median(values) for values in zip(*(found(pattern) for found in rounds)))
            figures[f"{side}_{threads}"] = {"packets": packets, "gbps": round(rate / 1000, 2), "s_per_gb": round(used / 1e6, 3)}
        figures[f"{side}_ratio"] = round(figures[f"{side}_2"]["packets"] / figures[f"{side}_1"]["packets"], 2)
    return figures


def turn(program, mode, environment):
    """One pair of nodes: rate and processor time by kind of stream, and the ping."""
    found = pair(program, mode, environment)
    figures = {"ping_us": found(r"^ping \d+ of \d+ median (\d+) us")[0]}
    for kind in KINDS:
        received, rate = found(rf"^{kind}: received (\d+) bytes (\d+) Mb/s")
        used = found(rf"^{kind}_processor: (\d+) (\d+)")
        figures[f"{kind}_gbps"] = rate / 1000
        figures[f"{kind}_sender_s"], figures[f"{kind}_receiver_s"] = [microseconds * 1000 / received for microseconds in used]
    return figures


def main():
    program = os.path.join(os.path.abspath(sys.argv[1]), "overlay-bench")
    if os.geteuid() != 0:
        sys.exit("overlay.py: run it as root: it makes network namespaces")
    peer = shutil.which(os.environ.get("WIREGUARD_GO", "wireguard-go"))
    subjects = {"overlay": "bench", "relayed": "relayed"}
    version = None
    if peer:
        subjects["wireguard-go"] = "wireguard"
        version = subprocess.run([peer, "--version"], capture_output=True, text=True).stdout.split("\n")[0]
    else:
        print("without wireguard-go: name one with WIREGUARD_GO=…", file=sys.stderr)
    environment = dict(os.environ, WIREGUARD_GO=peer or "", SECONDS_EACH=str(setting("SECONDS_EACH", 3, 1)))
    turns = {name: [] for name in subjects}
    for number in range(ROUNDS):
        for name in list(subjects)[::1 if number % 2 == 0 else -1]:
            turns[name].append(turn(program, subjects[name], environment))
    medians = {name: {key: round(median([one[key] for one in all_]), 3) for key in all_[0]} for name, all_ in turns.items()}
    rows = [("by", "stream", "Gb/s", "least, most", "sender s/GB", "receiver s/GB", "ping ms")]
    for name, figures in medians.items():
        for kind in KINDS:
            rates = [one[f"{kind}_gbps"] for one in turns[name]]
            rows.append((
                name, kind, f"{figures[f'{kind}_gbps']:.2f}", f"{min(rates):.2f}, {max(rates):.2f}",
                f"{figures[f'{kind}_sender_s']:.2f}", f"{figures[f'{kind}_receiver_s']:.2f}",
                f"{figures['ping_us'] / 1000:.2f}"))
    table(rows)
    alone = sides(program, environment)
    rows = [("one side", "threads", "packets/s", "Gb/s", "s/GB", "to one thread")]
    for side in ("seal", "open"):
        for threads in (1, 2):
            one = alone[f"{side}_{threads}"]
            rows.append((
                side, threads, f"{one['packets']:,.0f}", f"{one['gbps']:.2f}", f"{one['s_per_gb']:.2f}",
                alone[f"{side}_ratio"] if threads == 2 else ""))
    print()
    table(rows)
    ratios = {f"{kind}_ratio": round(medians["overlay"][f"{kind}_gbps"] / medians["wireguard-go"][f"{kind}_gbps"], 2)
              for kind in KINDS if peer}
    print()
    labs = measure_labs()
    print(json.dumps({"rounds": ROUNDS, "wireguard_go": version, **medians, **ratios, "sides": alone, **labs}))


main()
