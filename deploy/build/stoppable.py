#!/usr/bin/env python3
"""stoppable.py COMMAND...: runs a build until standard input ends, and then stops it without losing its objects.

SwiftPM records what it has compiled only when a build succeeds or fails; after a signal it compiles all of that again.
So the build gets a process group that the caller's signals do not reach, and is made to fail by ending its compilers.
"""
import contextlib
import os
import select
import signal
import subprocess
import sys
import time
from pathlib import Path

STOP_TIMEOUT_SECONDS = 60
POLL_INTERVAL_SECONDS = 0.2


def descendants(root: int) -> list[int]:
    children: dict[int, list[int]] = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            parent = Path(f"/proc/{name}/stat").read_bytes().rpartition(b")")[2].split()[1]
            children.setdefault(int(parent), []).append(int(name))
    found = [root]
    for process in found:
        found += children.get(process, [])
    return found[1:]


def main() -> int:
    os.setpgid(0, 0)
    output, sink = os.pipe()
    build = subprocess.Popen(sys.argv[1:], stdin=subprocess.DEVNULL, stdout=sink, stderr=sink)
    os.close(sink)
    deadline = None
    while True:
        ready = select.select([output] if deadline else [output, 0], [], [], POLL_INTERVAL_SECONDS)[0]
        if output in ready:
            if not (data := os.read(output, select.PIPE_BUF)):
                return build.wait()
            with contextlib.suppress(BrokenPipeError):
                os.write(1, data)
        if 0 in ready:
            deadline = time.monotonic() + STOP_TIMEOUT_SECONDS
        if deadline:
            for process in descendants(build.pid):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGTERM)
            if time.monotonic() > deadline:
                build.kill()
                return build.wait()


if __name__ == "__main__":
    status = main()
    # As in a shell, the end by a signal is 128 plus its number.
    sys.exit(128 - status if status < 0 else status)
