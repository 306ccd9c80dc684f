#!/usr/bin/env python3
"""recovery.py PROGRAMS: times `restore --kit` with a volume of GIGABYTES, and restic alone on the same repository.

restic lists the snapshots, restores the state's and the volume's, and syncs. Each side starts without its cache.
"""

import json
import os
import shutil
import statistics
import subprocess
import sys
import time

from cluster import SHORT, setting
from volumes import Fault, VolumeLab, lab_on_disk, require, run

BYTES = int(setting("GIGABYTES", 2.0, 0.02) * (1 << 30))
ROUNDS = setting("ROUNDS", 3, 1)
FILE_BYTES = 1 << 20
TARGET = 1.5
TIMEOUT_SECONDS = 1800


def restic_alone(work: str) -> float:
    restic = ("restic", "--no-lock", "--cache-dir", f"{work}/alone/cache", "-r", f"{work}/repository")
    began = time.monotonic()
    snapshots = json.loads(run(*restic, "snapshots", "--json"))
    for prefix in ("kit=", "volume=data"):
        last = [found["id"] for found in snapshots if any(tag.startswith(prefix) for tag in found["tags"])][-1]
        run(*restic, "restore", "--target", f"{work}/alone/{last}", last, timeout=TIMEOUT_SECONDS)
    run("sync", "-f", work)
    seconds = time.monotonic() - began
    shutil.rmtree(f"{work}/alone")
    return seconds


def recover(lab: VolumeLab, node: str) -> tuple[float, float]:
    """Returns the seconds until the cluster has started with its data, and until its task runs."""
    # A drill leaves the repository as it is for the next round.
    command = [*lab.entering(node), "swarmctl", "restore", "--drill", "--kit", f"{lab.work}/kit"]
    began = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as client:
        started = [time.monotonic() for line in client.stdout if line.startswith("The cluster has started")]
    ended = time.monotonic()
    if client.returncode != 0:
        raise Fault("the recovery has failed")
    run("diff", "-r", lab.data("n1", "data"), lab.data(node, "data"), timeout=TIMEOUT_SECONDS)
    lab.on(node, "leave", "--force")
    shutil.rmtree(lab.data(node, "data"))
    return started[0] - began, ended - began


def main() -> None:
    require("restic")
    os.environ["RESTIC_PASSWORD"] = "benchmark"
    with lab_on_disk(sys.argv[1], ROUNDS, 4 * BYTES) as lab:
        spare, lab.nodes = lab.nodes[1:], lab.nodes[:1]
        for node in spare:
            lab.on(node, "leave")
            lab.on("n1", "node", "rm", "--force", node)
        lab.import_image()
        options = "--name db --init --no-resolve-image --mount type=volume,src=data,dst=/data"
        lab.on("n1", "service", "create", *options.split(), "box:1", "sleep", "1d")
        for number in range(BYTES // FILE_BYTES):
            with open(f"{lab.data('n1', 'data')}/{number}", "wb") as file:
                file.write(os.urandom(FILE_BYTES))
        socket = f"unix://{lab.folder}/n1/swarm.sock"
        lab.run("-H", socket, "kit", "create", f"{lab.work}/kit", "--to", f"{lab.work}/repository")
        lab.on("n1", "leave", "--force")
        run("sync", "-f", lab.work)
        rounds = [(restic_alone(lab.work), *recover(lab, node)) for node in spare]
    alone, data, whole = (round(statistics.median(column), 2) for column in zip(*rounds, strict=True))
    print(f"restic alone: {alone} s; the recovery: {data} s ({data / alone:.2f} times), with its task {whole} s")
    print(json.dumps({"bytes": BYTES, "restic_s": alone, "recovery_s": data, "running_s": whole}))
    if data > TARGET * alone and not SHORT:
        raise Fault(f"the recovery takes more than {TARGET} times as long as restic")


try:
    main()
except Fault as fault:
    sys.exit(f"recovery.py: {fault}")
