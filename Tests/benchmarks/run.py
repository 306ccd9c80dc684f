#!/usr/bin/env python3
"""run.py PROGRAMS: measures /bin/true in a new container (`docker run --rm` on the default bridge) and in a running one
(`docker exec`). The same client alternates between swarmd and Docker's daemon (newest.py). Also measures
`swarmctl`, the start of both clients, and the runtimes without a daemon: this project's and the newest `runc run`.

Each daemon has its own directories, socket and namespaces, which end with this program. ROUNDS (50) sets the
repetitions, and FOLDER the location of the files (below /var/tmp). baseline.py describes BASELINE and PEERS.
"""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import newest
from baseline import WITH_PEERS, compare, find_sides
from cluster import median, percentile, refuse_memory, setting, table
from daemons import CGROUP, IMAGE, clients, prepared

ROUNDS = setting("ROUNDS", 50, 2)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
# Pause after each container, so that cleanup by the daemon and the kernel does not slow down the next one.
REST_SECONDS = 0.2
# Runs its arguments for each line of input, and prints the milliseconds.
STOPWATCH = """
while read -r; do
    began=${EPOCHREALTIME/[.,]/}
    "$@" </dev/null || exit
    echo "$((${EPOCHREALTIME/[.,]/} - began))e-3"
done
"""


def timed(run):
    started = time.monotonic()
    run()
    return (time.monotonic() - started) * 1000


def in_turns(subjects):
    """Runs each subject ROUNDS times, reversing the order every other round. Returns milliseconds by name."""
    figures = {name: [] for name in subjects}
    for number in range(ROUNDS):
        for name in list(subjects)[::1 if number % 2 == 0 else -1]:
            time.sleep(REST_SECONDS)
            figures[name].append(subjects[name]())
    return figures


def command(daemon, *words):
    return lambda: timed(lambda: daemon.must(*words))


def client_starts(sides, folder):
    """Times `ps` at a socket that does not exist: the client loads, parses its arguments, tries to connect, and exits."""
    socket = f"{folder}/absent.sock"

    def start(program):
        result = subprocess.run([program, "-H", f"unix://{socket}", "ps"], env={"HOME": folder}, capture_output=True, text=True)
        if socket not in result.stderr:
            raise RuntimeError(f"{program} did not try to connect: {result.stderr}")

    programs = {side.label("swarmctl"): f"{side.programs}/swarmctl" for side in sides} | {"docker": shutil.which("docker")}
    return in_turns({name: lambda program=program: timed(lambda: start(program)) for name, program in programs.items()})


@contextlib.contextmanager
def runner(command):
    """Yields a function that lets the command run one container, and returns the milliseconds that it reports."""
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def run():
            process.stdin.write("\n")
            process.stdin.flush()
            answer = process.stdout.readline().strip()
            try:
                return float(answer)
            except ValueError:
                raise RuntimeError(answer or "a runtime has ended") from None
        yield run


def own_runtime(tools, side, folder, root):
    """Releases have no runtime-bench: only container-init is the side's."""
    name = side.file("own")
    init = f"{side.programs}/container-init"
    return runner([f"{tools}/runtime-bench", init, f"{folder}/{name}", f"/{CGROUP}/{name}", root])


def runc(folder, root):
    os.makedirs(f"{folder}/bundle")
    # A copy, because runc would start slower through the overlay.
    program = shutil.copy(newest.DEBIAN / "usr/bin/runc", f"{folder}/bundle")
    subprocess.run(newest.wrap(program, "spec", "--bundle", f"{folder}/bundle"), check=True)
    with open(f"{folder}/bundle/config.json") as file:
        spec = json.load(file)
    spec["process"].update(terminal=False, args=["/bin/true"])
    spec["root"]["path"] = root
    spec["linux"]["cgroupsPath"] = f"/{CGROUP}/runc"
    with open(f"{folder}/bundle/config.json", "w") as file:
        json.dump(spec, file)
    run = [program, "--root", f"{folder}/runc", "run", "--bundle", f"{folder}/bundle", "bench"]
    return runner(newest.wrap("bash", "-c", STOPWATCH, "bash", *run))


def measure(sides, folder):
    image = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../deploy/examples/web/image.sh")
    subprocess.run([image, folder], check=True)
    archive, root = f"{folder}/web.tar", f"{folder}/root"
    os.makedirs(root)
    subprocess.run(["tar", "-C", root, "-xf", archive], check=True)
    with prepared(sides, folder, archive) as (swarms, docker), contextlib.ExitStack() as stack:
        def ask(by, *words):
            return in_turns({name: command(daemon, client, *words) for name, (daemon, client) in by.items()})

        by_all = clients(swarms, docker)
        by_docker = {name: (daemon, client) for name, (daemon, client) in by_all.items() if client == "docker"}
        figures = {"run --rm": ask(by_all, "run", "--rm", IMAGE, "/bin/true")}
        # A release starts its container without a user namespace.
        figures["run --rm --userns"] = in_turns({
            side.label("swarmctl"): command(
                daemon, f"{side.programs}/swarmctl", "run", "--rm", "--userns", "host" if side.release else "required",
                IMAGE, "/bin/true")
            for side, daemon in swarms.items()})
        for daemon, _ in by_docker.values():
            daemon.must("docker", "run", "--detach", "--name", "resting", IMAGE, "sleep", "1000000")
        figures["exec"] = ask(by_all, "exec", "resting", "/bin/true")
        figures["version"] = ask(by_docker, "version")
        figures["client's start"] = client_starts(sides, folder)
        runtimes = {side.label("runtime"): stack.enter_context(own_runtime(sides[0].programs, side, folder, root))
                    for side in sides}
        if WITH_PEERS:
            runtimes["runc"] = stack.enter_context(runc(folder, root))
        figures["without a daemon"] = in_turns(runtimes)
        return figures


def ratio(figures, own, peer):
    return round(median(figures[peer]) / median(figures[own]), 2) if peer in figures else None


def main():
    sides = find_sides(optional_peers=True)
    refuse_memory(FOLDER)
    if not shutil.which("docker"):
        sys.exit("run.py: Docker's client is missing: make bench-deps")
    # Stop the daemons on SIGTERM too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("run.py: ended"))
    folder = tempfile.mkdtemp(prefix="swarm-bench-run.", dir=FOLDER)
    try:
        figures = measure(sides, folder)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    rows = [("what", "by", "p50 ms", "p90 ms", "least ms")]
    for what, subjects in figures.items():
        for name, values in subjects.items():
            rows.append((what, name, f"{median(values):.1f}", f"{percentile(values, 0.9):.1f}", f"{min(values):.1f}"))
    table(rows)
    medians = {what: {name: round(median(values), 1) for name, values in subjects.items()}
               for what, subjects in figures.items()}
    baseline = compare(sides, {f"p50 ms, {what}: {name}": median(values)
                               for what, subjects in figures.items() for name, values in subjects.items()})
    print(json.dumps({
        "rounds": ROUNDS, "median_ms": medians,
        "run_ratio": ratio(figures["run --rm"], "docker, swarmd", "docker, dockerd"),
        "exec_ratio": ratio(figures["exec"], "docker, swarmd", "docker, dockerd"),
        "start_ratio": ratio(figures["client's start"], "swarmctl", "docker"),
        "runtime_ratio": ratio(figures["without a daemon"], "runtime", "runc"), **baseline,
    }))


main()
