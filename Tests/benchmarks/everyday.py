#!/usr/bin/env python3
"""everyday.py PROGRAMS: times the commands that users type, until each returns, beside Docker, Nomad and Podman.

Each system has a machine of its own (machine.sh) with default settings and a registry, and is used through its own
client. They take turns at each step of systems.py. A step is repeated until it has its rounds, or until a system has
used the step's seconds. Prints the medians as a table for the manual. Exits with 1 if a command fails, or returns
before its result.

STEPS chooses some of deploy, scale, update, services, containers, restart and tasks. UPDATED (10) and LISTED (1,000)
are numbers of tasks. baseline.py describes BASELINE and PEERS, and newest.py where the peers come from.
"""
import contextlib
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import newest
from baseline import WITH_PEERS, Side, fail, find_sides, in_order
from cluster import HERE, PYTHON, SHORT, median, refuse_memory
from daemons import CGROUP, remove_cgroups
from harness.releases import PROGRAMS

FOLDER = os.environ.get("FOLDER", "/var/tmp")
ADDRESS = "10.213.46.11"
STEP_LIMIT_SECONDS = 600


class Step(NamedTuple):
    name: str
    rounds: int = 1
    seconds: int = 0


STEPS = [
    Step("start"), Step("deploy", 3, 30), Step("scale", 5, 15), Step("update workers", 3, 35),
    *[Step("update servers")] * (not SHORT),
    Step("hold"), Step("services", 40, 5), Step("containers", 15, 8), Step("restart", 5, 15), Step("fill"),
    Step("tasks", 30, 3)]
PREPARATIONS = ("start", "hold", "fill")


class Machine(contextlib.AbstractContextManager["Machine"]):
    def __init__(self, name: str, kind: str, folder: Path, programs: list[Path]) -> None:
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
        } | {name: os.environ[name] for name in ("BENCH_SHORT", "UPDATED", "LISTED") if name in os.environ}
        with (self.home / "log").open("w") as log:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--net", "--pid", "--uts", "--ipc", "--fork",
                 "--kill-child", "--mount-proc", f"{HERE}/machine.sh", self.home, f"{CGROUP}/{name}",
                 PYTHON, f"{HERE}/systems.py", kind],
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


def systems(sides: list[Side]) -> list[tuple[str, str, list[Path]]]:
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


def take_turns(machines: list[Machine], step: Step) -> None:
    used = dict.fromkeys(machines, 0.0)
    for number in range(1 if SHORT else step.rounds):
        for machine in in_order(machines, number):
            if number == 0 or used[machine] * (number + 1) / number <= step.seconds:
                began = time.monotonic()
                machine.do(step.name)
                used[machine] += time.monotonic() - began
    print(f"{step.name}: {sum(used.values()):.0f} s, load {os.getloadavg()[0]:.1f}", file=sys.stderr)


def rounded(value: float) -> str:
    return f"{value:.{0 if value >= 10 else 1 if value >= 1 else 2}f}"


def report(machines: list[Machine]) -> None:
    own = machines[0].figures

    def cell(row: str, figures: dict[str, list[float]]) -> str:
        if row not in figures:
            return ""
        ratio = median(figures[row]) / median(own[row])
        return rounded(median(figures[row])) + ("" if figures is own else f" ({rounded(ratio)}×)")

    rows = [["median", *(machine.name for machine in machines)], ["---"] * (len(machines) + 1)]
    for row in rows + [[row, *(cell(row, machine.figures) for machine in machines)] for row in own]:
        print("|" + "".join(f" {text} |" if text else " |" for text in row))
    versions = [["docker", "--version"]]
    if WITH_PEERS:
        versions += [newest.wrap(program, "--version") for program in ("dockerd", "runc", "podman", "crun")]
        versions += [[str(newest.NOMAD), "--version"]] * newest.NOMAD.exists()
    print("", *(subprocess.check_output(command, text=True).splitlines()[0] for command in versions), sep="\n")
    if not Path("/proc/net/ip_vs").exists():
        print("This kernel lacks IPVS, which Docker's virtual addresses and routing mesh need. No step uses them.")
    print(json.dumps({
        machine.name: {row: [round(value, 3) for value in values] for row, values in machine.figures.items()}
        for machine in machines}))


def main() -> None:
    known = {step.name.split()[0] for step in STEPS}
    chosen = {*os.environ.get("STEPS", "").split()} or known
    if unknown := chosen - known:
        fail(f"STEPS has no {', '.join(sorted(unknown))}")
    wanted = systems(find_sides(optional_peers=True))
    refuse_memory(FOLDER)
    signal.signal(signal.SIGTERM, lambda *_: fail("ended by a signal"))
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="swarm-everyday.", dir=FOLDER)))
        stack.callback(remove_cgroups)
        subprocess.run([f"{HERE}/../../deploy/examples/web/image.sh", folder], check=True)
        machines = [stack.enter_context(Machine(name, kind, folder, programs)) for name, kind, programs in wanted]
        subprocess.run(["sync", "-f", folder], check=True)
        for machine in machines:
            machine.do("boot")
        for step in STEPS:
            if step.name in PREPARATIONS or step.name.split()[0] in chosen:
                take_turns(machines, step)
    report(machines)


main()
