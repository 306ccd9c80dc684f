#!/usr/bin/env python3
"""follow.py PROGRAMS: measures what STACKS (100) stacks that follow repositories cost the leader at rest.

Each stack has a repository of its own. The time of the leader's children counts.
"""

import json
import os
import signal
import sys
import tempfile
import time
from pathlib import Path

from cluster import Lab, setting
from harness import IMAGE, Testbed
from harness.forge import Forge, Repository

STACKS, REST_SECONDS = setting("STACKS", 100, 20), setting("REST_SECONDS", 400, 80)
PREFIX = "10.213.52"
IDLE = {"image": IMAGE, "command": "sleep 9999", "deploy": {"replicas": 0, "update_config": {"monitor": "1s"}}}


def processor_share(pid: int, seconds: float) -> float:
    def used() -> float:
        ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    before = used()
    time.sleep(seconds)
    return (used() - before) / seconds


def measure(bed: Testbed, forge: Forge) -> None:
    Repository(forge.folder / "idle").commit({"compose.yml": json.dumps({"services": {"idle": IDLE}})})
    leader = bed.lab.daemon(bed.await_leader())
    idle = processor_share(leader, REST_SECONDS / 8)
    forge.start_sshd("first")
    for number in range(STACKS):
        (forge.folder / f"r{number}").symlink_to("idle")
        url = forge.ssh_url if number % 2 else forge.url
        bed.lab.on("n1", "git", "follow", f"s{number}", url(f"r{number}"))
        with open(forge.folder / "authorized", "a") as keys:
            print(bed.get(f"/stacks/s{number}/source").get("DeployKey", ""), file=keys)
    for number in range(STACKS):
        bed.await_source(f"s{number}", "deployed")
    polls, busy = forge.polls, processor_share(leader, REST_SECONDS)
    print(
        f"{STACKS} stacks at rest, half by HTTP and half by SSH: "
        f"the leader takes {busy:.2%} of a processor, {idle:.2%} without them"
    )
    assert forge.polls > polls, "nothing was polled"


signal.signal(signal.SIGTERM, signal.default_int_handler)
with (
    tempfile.TemporaryDirectory() as folder,
    Lab(sys.argv[1], folder=f"/run/{Path(folder).name}", prefix=PREFIX) as lab,
    Forge(f"{folder}/forge", f"{PREFIX}.1") as forge,
):
    lab.import_image()
    measure(Testbed(lab, Path(folder)), forge)
