#!/usr/bin/env python3
"""overlay_labs.py PROGRAMS: measures iperf3 between containers on two nodes of a lab, as a part of overlay.py.

Unlike the tool `overlay-bench`, a lab also runs with a release's programs. The BASELINE runs in a second lab, in turns.
ROUNDS (3) sets the repetitions, and SECONDS_EACH their duration.
"""
import json
import tarfile
from contextlib import ExitStack

from baseline import Figures, compare, find_sides, in_order
from cluster import Lab, add_libraries, median, setting, table
from harness.commands import wait_for

ROUNDS = setting("ROUNDS", 3, 1)
SECONDS = setting("SECONDS_EACH", 3, 1)
STREAMS = {"tcp": [], "udp": ["--udp", "--bitrate=0", "--length=1370"]}


def prepare(lab: Lab) -> None:
    def extend(archive: str) -> None:
        with tarfile.open(archive, "a") as image:
            add_libraries(image)

    lab.import_image(extend)
    lab.on("n1", "network", "create", "--driver=overlay", "--attachable", "mesh")
    run = ("run", "-d", "--init", "--network=mesh", "-v/usr:/usr:ro", "--tmpfs=/tmp")
    lab.on("n2", *run, "--name=sink", "box:1", "/usr/bin/iperf3", "--server")
    lab.on("n1", *run, "--name=source", "box:1", "sleep", "1d")
    ping = ("exec", "source", "sh", "-c", "ping -c1 -W1 sink >/dev/null && echo yes || true")
    wait_for("an answer of the sink", lambda: lab.on("n1", *ping).strip())


def gigabits(lab: Lab, stream: str) -> float:
    """Returns the rate at which one stream arrives."""
    client = ("/usr/bin/iperf3", "--client=sink", "--json", f"--time={SECONDS}", *STREAMS[stream])
    return json.loads(lab.on("n1", "exec", "source", *client))["end"]["sum_received"]["bits_per_second"] / 1e9


def measure_labs() -> Figures:
    sides = find_sides()
    rates: dict[str, list[float]] = {side.label(f"{stream} Gb/s"): [] for stream in STREAMS for side in sides}
    with ExitStack() as stack:
        labs = {side: stack.enter_context(side.lab(managers=1, workers=1)) for side in sides}
        for lab in labs.values():
            prepare(lab)
        for number in range(ROUNDS):
            for stream in STREAMS:
                for side in in_order(sides, number):
                    rates[side.label(f"{stream} Gb/s")].append(gigabits(labs[side], stream))
    medians = {name: round(median(values), 3) for name, values in rates.items()}
    table([("in a lab", "median", "least, most")] + [
        (name, f"{medians[name]:.2f}", f"{min(values):.2f}, {max(values):.2f}") for name, values in rates.items()])
    return {"lab": medians} | compare(sides, medians)


if __name__ == "__main__":
    print(json.dumps(measure_labs()))
