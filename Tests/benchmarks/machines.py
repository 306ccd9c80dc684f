"""Gives each system of everyday.py and wide.py a machine of its own (machine.sh), with a script that does the steps."""
import contextlib
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import newest
from baseline import WITH_PEERS, Side, fail
from cluster import HERE, PYTHON, refuse_memory
from daemons import CGROUP, remove_cgroups
from harness.releases import PROGRAMS

FOLDER = os.environ.get("FOLDER", "/var/tmp")
ADDRESS = "10.213.46.11"
STEP_LIMIT_SECONDS = 600
SETTINGS = ("BENCH_SHORT", "UPDATED", "LISTED", "SEED", "ROWS")
System = tuple[str, str, list[Path]]


class Machine(contextlib.AbstractContextManager["Machine"]):
    def __init__(self, name: str, kind: str, folder: Path, programs: list[Path], script: str) -> None:
        self.name, self.home = name, folder / name
        self.figures: dict[str, list[float]] = {}
        (self.home / "bin").mkdir(parents=True)
        client = shutil.which("docker") or fail("Docker's client is missing: make bench-deps")
        # Copies, since the machine hides /var/lib and /run, and Docker's client would be slower through the overlay.
        for program in [*programs, client]:
            shutil.copy(program, self.home / "bin")
        environment = {
            "PATH": f"{self.home}/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": str(self.home), "ADDRESS": ADDRESS,
            "ARCHIVE": f"{folder}/web.tar", "DEBIAN": "" if kind == "Swarm" else str(newest.DEBIAN),
            "CHECKPOINT_DISABLE": "1", "DOCKER_CLI_HINTS": "false", "OTEL_SDK_DISABLED": "true",
        } | {name: os.environ[name] for name in SETTINGS if name in os.environ}
        with (self.home / "log").open("w") as log:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--net", "--pid", "--uts", "--ipc", "--fork",
                 "--kill-child", "--mount-proc", f"{HERE}/machine.sh", self.home, f"{CGROUP}/{name}",
                 PYTHON, f"{HERE}/{script}", kind],
                env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def do(self, step: str) -> None:
        assert self.process.stdout
        print(step, file=self.process.stdin, flush=True)
        has_answer = select.select([self.process.stdout], [], [], STEP_LIMIT_SECONDS)[0]
        if not has_answer or not (answer := self.process.stdout.readline()):
            last = (self.home / "log").read_text(errors="replace").splitlines()[-12:]
            fail(f"{self.name} has not completed the step {step}:\n" + "\n".join(line[:600] for line in last))
        for row, value in json.loads(answer).items():
            self.figures.setdefault(row, []).append(value)

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()


def systems(sides: list[Side]) -> list[System]:
    """Returns each system's name, its class in systems.py, and its programs outside of Debian's packages."""
    found = [(side.release or "swarm", "Swarm", [Path(side.programs, name) for name in PROGRAMS]) for side in sides]
    if not WITH_PEERS:
        return found
    newest.require()
    found.append(("Docker", "Docker", []))
    if newest.NOMAD.exists():
        found.append(("Nomad", "Nomad", [newest.NOMAD]))
    else:
        print("skipped: Nomad: make newest-deps, with micromamba", file=sys.stderr)
    return [*found, ("Podman", "Podman", [])]


@contextlib.contextmanager
def booted(wanted: list[System], script: str) -> Iterator[list[Machine]]:
    refuse_memory(FOLDER)
    signal.signal(signal.SIGTERM, lambda *_: fail("ended by a signal"))
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="swarm-machines.", dir=FOLDER)))
        stack.callback(remove_cgroups)
        subprocess.run([f"{HERE}/../../deploy/examples/web/image.sh", folder], check=True)
        machines = [stack.enter_context(Machine(name, kind, folder, own, script)) for name, kind, own in wanted]
        subprocess.run(["sync", "-f", folder], check=True)
        for machine in machines:
            machine.do("boot")
        yield machines


def rounded(value: float) -> str:
    return f"{value:.{0 if value >= 10 else 1 if value >= 1 else 2}f}"


def print_table(heading: list[str], rows: list[list[str]]) -> None:
    """Prints a table for the manual."""
    for row in [heading, ["---"] * len(heading), *rows]:
        print("|" + "".join(f" {text} |" if text else " |" for text in row))
