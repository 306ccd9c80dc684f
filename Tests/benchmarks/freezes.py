#!/usr/bin/env python3
"""freezes.py PROGRAMS: measures for how long a standby copy stalls a task that writes to one large file.

The volume is on a new FILE_SYSTEM (xfs, btrfs or ext4), in a loop device below FOLDER (/var/tmp). Its file has a tenth
of SIZE_MIB (2048), and then all of it. The task overwrites ten random pages a second for SECONDS_MEASURED (60), and the
copy is refreshed every INTERVAL (5) seconds. AGED_WRITES (0) pages are overwritten before that, to fragment the file.
"""
import json
import os
import sys
import tarfile
import time
from pathlib import Path

from baseline import Figures, in_sequence
from cluster import PYTHON, add_libraries, median, setting, table
from harness.disks import VOLUMES, replace_disk
from volumes import MANAGER, Fault, VolumeLab, lab_on_disk, require, run, wait

FILE_SYSTEM = os.environ.get("FILE_SYSTEM") or "xfs"
SIZE_MIB = setting("SIZE_MIB", 2048, 100)
SECONDS_MEASURED = setting("SECONDS_MEASURED", 60, 6)
INTERVAL = setting("INTERVAL", 5, 2)
AGED_WRITES = setting("AGED_WRITES", 0, 0)
NAME, SOURCE = "table", "n2"
COPY_SECONDS = 900
SAMPLE_SECONDS = 0.003
OPEN = """
import os, random, sys, time
table = os.open(sys.argv[1], os.O_RDWR)
def write():
    os.pwrite(table, os.urandom(8192), random.randrange(os.fstat(table).st_size // 8192) * 8192)
"""
# Prints the start and the length of each delay, whether a freeze, the file system or a busy processor has caused it.
WRITER = OPEN + """
last = time.time()
while True:
    write()
    for _ in range(10):
        time.sleep(0.01)
        before, last = last, time.time()
        if last - before > 0.015:
            print(before, last - before - 0.01, flush=True)
"""


def add_python(archive: str) -> None:
    with tarfile.open(archive, "a") as image:
        add_libraries(image)


def wait_refresh(lab: VolumeLab) -> None:
    def data_time() -> str | None:
        return (lab.transfer(NAME) or {}).get("DataTime")
    before = data_time()
    wait("the copy is refreshed", lambda: data_time() not in (None, before), COPY_SECONDS, interval=0.25)


def watch_freezes(lab: VolumeLab) -> list[float]:
    """Returns the seconds of each freeze, by the file in which swarmd lists frozen containers."""
    marker = Path(f"/proc/{lab.daemon(SOURCE)}/root{VOLUMES}/.frozen")
    end, freezes = time.monotonic() + SECONDS_MEASURED, []
    while time.monotonic() < end:
        wait("the task is frozen", marker.exists, interval=SAMPLE_SECONDS)
        start = time.monotonic()
        wait("the task is thawed", lambda: not marker.exists(), interval=SAMPLE_SECONDS)
        freezes.append(time.monotonic() - start)
    return freezes


def measure(programs: str, mebibytes: int) -> Figures:
    disk, path = 2 * mebibytes + 512, f"{VOLUMES}/{NAME}/_data/table"
    with lab_on_disk(programs, workers=1, needed_bytes=2 * disk << 20) as lab:
        replace_disk(lab, SOURCE, FILE_SYSTEM, disk, folder=lab.work)
        lab.import_image(add_python)
        lab.on(SOURCE, "volume", "create", NAME)
        source = lab.entering(SOURCE)
        run(*source, "sh", "-c", f"yes row | head -c {mebibytes}M >{path}; sync {path}", timeout=COPY_SECONDS)
        wait("the manager knows the volume", lambda: lab.get("/swarm/volumes")["Volumes"])
        lab.on(
            MANAGER, "service", "create", "--quiet", "--name", NAME, "--no-resolve-image", "--init",
            "--mount", f"src={NAME},dst=/d,volume-label=swarm.standby={INTERVAL}s",
            "--mount", "type=bind,src=/usr,dst=/usr,readonly", "box:1", PYTHON, "-c", WRITER, "/d/table")
        wait_refresh(lab)
        if writes := AGED_WRITES * mebibytes // SIZE_MIB:
            run(*source, PYTHON, "-c", f"{OPEN}for _ in range({writes}): write()", path, timeout=COPY_SECONDS)
            wait_refresh(lab)
        wait_refresh(lab)
        start = time.time()
        freezes = watch_freezes(lab)
        seconds = time.time() - start
        delays = [line.split() for line in lab.on(MANAGER, "service", "logs", "--raw", NAME).splitlines()]
        delay = max((float(length) for at, length in delays if float(at) > start), default=0)
        return {
            "freezes": len(freezes),
            "median_ms": round(1000 * median(freezes)), "longest_ms": round(1000 * max(freezes)),
            "frozen_percent": round(100 * sum(freezes) / seconds, 1),
            "longest_delay_ms": round(1000 * delay),
            "problems": lab.get("/swarm/volumes")["Volumes"][0]["Problems"]}


def main(programs: str) -> Figures:
    if FILE_SYSTEM not in ("xfs", "btrfs", "ext4") or SIZE_MIB < 10:
        raise Fault("FILE_SYSTEM is xfs, btrfs or ext4, and SIZE_MIB is at least 10")
    require(f"mkfs.{FILE_SYSTEM}")
    results = {f"{size} MiB": measure(programs, size) for size in (SIZE_MIB // 10, SIZE_MIB)}
    table([(FILE_SYSTEM, "freezes", "median ms", "longest ms", "% of the time", "longest delay, ms", "problems")] + [
        (size, *(figures | {"problems": len(figures["problems"])}).values()) for size, figures in results.items()])
    print(json.dumps(results))
    return results


try:
    in_sequence(main)
except Fault as fault:
    sys.exit(f"freezes.py: {fault}")
