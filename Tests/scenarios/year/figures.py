"""Measures what a node of a lab holds: memory, descriptors, files and objects."""

import contextlib
import os
import re
from collections import Counter
from pathlib import Path

from harness import Testbed, run

STATE = "/var/lib/swarm"
# The test's own file there.
FILLER = "filler"
LISTS = ("services", "tasks", "secrets", "configs", "networks", "sources", "images/json")


def metrics(bed: Testbed, node: str) -> dict[str, float]:
    with contextlib.closing(bed.lab.api(node).connection) as connection:
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    return {line.rpartition(" ")[0]: float(line.rpartition(" ")[2]) for line in lines if not line.startswith("#")}


def of_processes(daemon: int, cgroup: str) -> Counter[str]:
    """The daemon, and the sum of its helpers, such as the network process and the proxy."""
    found: Counter[str] = Counter()
    for process in Path("/proc").glob("[0-9]*"):
        # A process may end while it is read.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if process.name == str(daemon):
                name = "swarmd"
            elif re.search(f"{re.escape(cgroup)}/(?!containers)", (process / "cgroup").read_text()):
                name = "helpers"
            else:
                continue
            status = Counter({k: int(n) for k, n in re.findall(r"(\w+):\s+(\d+)", (process / "status").read_text())})
            found[f"memory {name}"] += (status["RssAnon"] + status["VmSwap"]) * 1024
            found[f"descriptors {name}"] += len(os.listdir(process / "fd"))
            found[f"objects threads of {name}"] += status["Threads"]
            if name == "swarmd":
                found["memory resident"] = status["VmRSS"] * 1024
    return found


def of_disk(root: Path) -> Counter[str]:
    """Counts each folder by itself, because the collector would hide its growth by removing more images."""
    entries = [path for path in Path(f"{root}{STATE}").iterdir() if path.name != FILLER]
    found: Counter[str] = Counter()
    for kind, option in (("disk", "--block-size=1"), ("files", "--inodes")):
        # du fails if a file goes meanwhile, and still prints the sums.
        sums = run("du", "-sx", option, *entries, root / "run/swarm", must_succeed=False).stdout
        for size, path in re.findall(r"^(\d+)\t(.*)", sums, re.MULTILINE):
            found[f"{kind} {Path(path).name if STATE in path else 'run'}"] = int(size)
    return found


def measure(bed: Testbed, node: str) -> dict[str, int]:
    """The first word of each figure's name is its kind."""
    daemon = bed.lab.daemon(node)
    process = Path(f"/proc/{daemon}")
    words = (process / "cmdline").read_text().split("\0")
    cgroup = words[words.index("--cgroup-parent") + 1]
    inner = ("nsenter", f"--net={process}/root/run/swarm/network/node.netns")
    objects = {
        "mounts": (process / "mountinfo").read_text().splitlines(),
        "cgroups": [entry for root in ("", "/memory") for entry in os.walk(f"/sys/fs/cgroup{root}{cgroup}")],
        "links": run(*inner, "ip", "-o", "link").stdout.splitlines(),
        "rules": run(*inner, "nft", "list", "ruleset").stdout.splitlines(),
        "metrics": metrics(bed, node),
        "containers": bed.get("/containers/json", node, all="1"),
        "volumes": bed.get("/volumes", node)["Volumes"],
    } | {name.removesuffix("/json"): bed.get(f"/{name}", node) for name in LISTS}
    counts = {f"objects {name}": len(items) for name, items in objects.items()}
    return {**of_processes(daemon, cgroup), **of_disk(process / "root"), **counts}
