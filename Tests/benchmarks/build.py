#!/usr/bin/env python3
"""build.py PROGRAMS: measures Dockerfile builds with `docker build`, without buildx. The same client alternates between
swarmd and Docker's daemon (newest.py). `swarmctl build` is measured too.

unchanged   ten steps, all cached
last step   the same, with the last step changed
ten steps   the same, without the cache
FILES files a context of FILES (50,000) files, one of them changed, copied as a whole

Each daemon has its own directories, socket and namespaces, which end with this program. ROUNDS (10) sets the
repetitions of each case, LARGE_ROUNDS (3) those of the last one, and FOLDER the location of the files (below /var/tmp).
baseline.py describes BASELINE and PEERS.
"""
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from baseline import compare, find_sides
from cluster import median, refuse_memory, setting, spread, table
from daemons import IMAGE, clients, prepared

ROUNDS = setting("ROUNDS", 10, 1)
LARGE_ROUNDS = setting("LARGE_ROUNDS", 3, 1)
FILES = setting("FILES", 50_000, 500)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
# A typical number of files per directory.
FILES_IN_FOLDER = 50
FILE_BYTES = 2000
# Pause after each build, so that cleanup by the daemon and the kernel does not slow down the next one.
REST_SECONDS = 0.5


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as file:
        file.write(text)


class Small:
    """Ten steps: files, commands, and files again."""

    def __init__(self, folder):
        self.folder = folder
        for name in ["one", "two"]:
            write(f"{folder}/{name}.txt", name)

    def prepare(self, last):
        lines = [f"FROM {IMAGE}", "WORKDIR /work", "COPY one.txt ./"]
        lines += [f"RUN echo {number} > {number}" for number in range(6)]
        lines += ["COPY two.txt ./", f"RUN echo {last} > last"]
        write(f"{self.folder}/Dockerfile", "\n".join(lines) + "\n")


class Large:
    """Many files, one of which changes."""

    def __init__(self, folder):
        self.folder = folder
        for number in range(FILES):
            place = f"{folder}/src/{number // FILES_IN_FOLDER}"
            write(f"{place}/{number}.txt", f"{number}\n".ljust(FILE_BYTES, "."))
        write(f"{folder}/Dockerfile", f"FROM {IMAGE}\nCOPY . /app\n")

    def prepare(self, text):
        write(f"{self.folder}/src/changed.txt", f"{text}\n")


def build(daemon, words, folder):
    """Returns the build's duration in milliseconds."""
    started = time.monotonic()
    daemon.must(*words, "--tag", "bench", folder)
    return (time.monotonic() - started) * 1000


def in_turns(builders, rounds, context, text, *options):
    """Runs each builder `rounds` times, reversing the order every other round. `text` gives the changing content per
    round and builder, so that swarmd's two clients do not hit each other's cache entries."""
    figures = {name: [] for name in builders}
    for number in range(rounds):
        for name in list(builders)[::1 if number % 2 == 0 else -1]:
            daemon, words = builders[name]
            context.prepare(text(number, name))
            time.sleep(REST_SECONDS)
            figures[name].append(build(daemon, [*words, *options], context.folder))
    return figures


def measure(sides, folder):
    image = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../deploy/examples/web/image.sh")
    subprocess.run([image, folder], check=True)
    archive = f"{folder}/web.tar"
    with prepared(sides, folder, archive) as (swarms, docker):
        builders = {name: (daemon, [client, "build"]) for name, (daemon, client) in clients(swarms, docker).items()}
        for daemon, _ in builders.values():
            # Use the classic builder even if buildx is installed.
            daemon.environment["DOCKER_BUILDKIT"] = "0"
        small, large = Small(f"{folder}/small"), Large(f"{folder}/large")
        small.prepare("first")
        for daemon, words in builders.values():
            build(daemon, words, small.folder)
            build(daemon, words, large.folder)
        return {
            "unchanged": in_turns(builders, ROUNDS, small, lambda *_: "first"),
            "last step": in_turns(builders, ROUNDS, small, lambda number, name: f"{number} {name}"),
            "ten steps": in_turns(builders, ROUNDS, small, lambda *_: "first", "--no-cache"),
            f"{FILES:,} files": in_turns(builders, LARGE_ROUNDS, large, lambda number, name: f"{number} {name}"),
        }


def main():
    sides = find_sides(optional_peers=True)
    refuse_memory(FOLDER)
    if not shutil.which("docker"):
        sys.exit("build.py: Docker's client is missing: make bench-deps")
    # Stop the daemons on SIGTERM too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("build.py: ended"))
    folder = tempfile.mkdtemp(prefix="swarm-bench-build.", dir=FOLDER)
    try:
        figures = measure(sides, folder)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    rows = [("what", "by", "ms: range (median)")]
    for what, subjects in figures.items():
        for name, values in subjects.items():
            rows.append((what, name, spread(values)))
    table(rows)
    medians = {what: {name: round(median(values)) for name, values in subjects.items()}
               for what, subjects in figures.items()}
    ratios = {what: round(median(subjects["docker, dockerd"]) / median(subjects["docker, swarmd"]), 2)
              for what, subjects in figures.items() if "docker, dockerd" in subjects}
    baseline = compare(sides, {f"p50 ms, {what}: {name}": median(values)
                               for what, subjects in figures.items() for name, values in subjects.items()})
    print(json.dumps({"rounds": ROUNDS, "files": FILES, "median_ms": medians, "ratio": ratios, **baseline}))


main()
