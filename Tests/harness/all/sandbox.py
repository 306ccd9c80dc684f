"""Runs a command, as root, so that nothing of it remains, however it ends.

Labs, `timeout` and daemons leave their process group, but cannot leave a pid namespace. Mounts and temporary files are
private too. Only cgroups and the folders of labs outlast the namespaces, so these are tracked and removed.
"""

import contextlib
import os
import shlex
import signal
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from itertools import pairwise
from pathlib import Path

from planner import Refusal
from workspace import remove

POLL_INTERVAL_SECONDS = 1
KILL_INTERVAL_SECONDS = 0.05
KILL_TIMEOUT_SECONDS = 120
CGROUPS = Path("/sys/fs/cgroup")
TEMPORARY_FOLDERS = (Path("/tmp"), Path("/var/tmp"))


def read(path: str | Path) -> str:
    """Empty if the process or cgroup is gone."""
    try:
        return os.fsdecode(Path(path).read_bytes())
    except OSError:
        return ""


def descendants(parent: int) -> list[int]:
    """Parents come before their children."""
    children = defaultdict(list)
    for pid in filter(str.isdigit, os.listdir("/proc")):
        if status := read(f"/proc/{pid}/stat"):
            children[int(status.rpartition(")")[2].split()[1])].append(int(pid))
    found = children.pop(parent, [])
    for child in found:
        found.extend(children.pop(child, []))
    return found


def cgroups_of(pid: int) -> dict[str, str]:
    """Maps controllers to paths without the leading slash."""
    rows = (line.split(":", 2) for line in read(f"/proc/{pid}/cgroup").splitlines())
    return {controller: path.lstrip("/") for _, controller, path in rows}


def top_cgroups() -> set[Path]:
    hierarchies = [CGROUPS] if (CGROUPS / "cgroup.procs").exists() else CGROUPS.glob("*/")
    return {group.resolve() for hierarchy in hierarchies for group in hierarchy.glob("*/")}


class Leftovers:
    """Tells the command's cgroups and labs from others on the machine by the command's processes."""

    def __init__(self) -> None:
        self.earlier_cgroups = top_cgroups()
        self.cgroup_names: set[str] = set()
        self.labs: set[Path] = set()

    def track(self, pids: list[int]) -> None:
        # Forget the labs that have ended: another run may use their folders by now.
        self.labs = set()
        for pid in pids:
            words = read(f"/proc/{pid}/cmdline").split("\0")
            parents = [value.lstrip("/") for option, value in pairwise(words) if option == "--cgroup-parent"]
            self.cgroup_names |= {path.partition("/")[0] for path in [*parents, *cgroups_of(pid).values()]}
            if words[1:4] == ["lab", "supervise", "--dir"]:
                self.labs.add(Path(words[4]))

    def remove(self) -> None:
        remove(*(lab for lab in self.labs if (lab / "lab.conf").exists()))
        for top in top_cgroups() - self.earlier_cgroups:
            if top.name in self.cgroup_names:
                groups = [group for group, _, _ in os.walk(top, topdown=False)]
                if not any(read(f"{group}/cgroup.procs") for group in groups):
                    for group in groups:
                        os.rmdir(group)


def kill(unshare: subprocess.Popen[bytes]) -> None:
    """Kills the namespace's first process. `unshare` exits once the kernel has ended all others."""
    deadline = time.monotonic() + KILL_TIMEOUT_SECONDS
    while unshare.poll() is None:
        pids = descendants(unshare.pid)
        if time.monotonic() > deadline:
            raise Refusal(f"the processes {pids} still run {KILL_TIMEOUT_SECONDS} s after SIGKILL: see dmesg")
        if pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pids[0], signal.SIGKILL)
        # With cgroup v1, a frozen process does not die.
        for group in filter(None, {cgroups_of(pid).get("freezer") for pid in pids}):
            state = CGROUPS / "freezer" / group / "freezer.state"
            if read(state).strip() in ("FROZEN", "FREEZING"):
                state.write_text("THAWED")
        time.sleep(KILL_INTERVAL_SECONDS)


def run(command: str, folder: Path, log: Path, inputs: Sequence[Path], must_stop: Callable[[], bool]) -> int | None:
    """Returns the exit status, or None if it was stopped. A temporary folder with one of `inputs` stays shared."""
    scratch = folder / ".build/temporary"
    remove(scratch)
    lines = []
    for number, temporary in enumerate(TEMPORARY_FOLDERS):
        if not any(path.resolve().is_relative_to(temporary) for path in [folder, *inputs]):
            private = scratch / str(number)
            private.mkdir(parents=True)
            private.chmod(0o1777)
            lines.append(f"mount --bind {shlex.quote(str(private))} {temporary} || exit")
    # The final `exit` keeps the shell as process 1, which reaps orphans.
    script = "\n".join([*lines, "unset TMPDIR", command, "exit"])
    wrapper = "setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child --mount-proc bash -c".split()
    leftovers = Leftovers()
    with log.open("wb") as file:
        process = subprocess.Popen(
            [*wrapper, script], cwd=folder, stdin=subprocess.DEVNULL, stdout=file, stderr=file, start_new_session=True
        )
    try:
        while True:
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(POLL_INTERVAL_SECONDS)
            stops = must_stop()
            leftovers.track(descendants(process.pid))
            if stops:
                return None
    finally:
        kill(process)
        leftovers.remove()
        remove(scratch)
