#!/usr/bin/env python3
"""run.py PROGRAMS: measures /bin/true in a new container (`docker run --rm` on the default bridge) and in a running one
(`docker exec`). The same client alternates between swarmd and Docker's daemon (Debian's docker.io). Also measures
`swarmctl`, and the runtimes without a daemon: this project's and `runc run`.

Each daemon has its own directories, socket and namespaces, which end with this program. ROUNDS (50) sets the
repetitions, and FOLDER the location of the files (below /var/tmp).
"""
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from cluster import median, percentile, refuse_memory, setting, table
from daemons import CGROUP, IMAGE, Missing, remove_cgroups, start_both

ROUNDS = setting("ROUNDS", 50, 2)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
# Pause after each container, so that cleanup by the daemon and the kernel does not slow down the next one.
REST_SECONDS = 0.2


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


class Runtimes:
    """This project's runtime and runc, each with the same folder as a container's root."""

    def __init__(self, programs, folder, root):
        self.folder = folder
        self.own = subprocess.Popen(
            [f"{programs}/runtime-bench", f"{programs}/container-init", f"{folder}/own", f"/{CGROUP}/own", root],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        os.makedirs(f"{folder}/bundle")
        subprocess.run(["runc", "spec", "--bundle", f"{folder}/bundle"], check=True)
        with open(f"{folder}/bundle/config.json") as file:
            spec = json.load(file)
        spec["process"].update(terminal=False, args=["/bin/true"])
        spec["root"]["path"] = root
        spec["linux"]["cgroupsPath"] = f"/{CGROUP}/runc"
        with open(f"{folder}/bundle/config.json", "w") as file:
            json.dump(spec, file)

    def run_own(self):
        self.own.stdin.write("\n")
        self.own.stdin.flush()
        answer = self.own.stdout.readline().strip()
        try:
            return float(answer)
        except ValueError:
            raise RuntimeError(answer or "runtime-bench has ended") from None

    def run_peer(self):
        return timed(lambda: subprocess.run(
            ["runc", "--root", f"{self.folder}/runc", "run", "--bundle", f"{self.folder}/bundle", "bench"],
            stdin=subprocess.DEVNULL, check=True))

    def end(self):
        self.own.stdin.close()
        self.own.wait()


def measure(programs, folder):
    image = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../deploy/examples/web/image.sh")
    subprocess.run([image, folder], check=True)
    archive, root = f"{folder}/web.tar", f"{folder}/root"
    os.makedirs(root)
    subprocess.run(["tar", "-C", root, "-xf", archive], check=True)
    swarm, docker = start_both(programs, folder)
    runtimes = None
    try:
        swarm.prepare(archive)
        daemons = {"docker, swarmd": swarm}
        try:
            docker.prepare(archive)
            daemons["docker, dockerd"] = docker
        except Missing as reason:
            print(f"without Docker's daemon: {reason}", file=sys.stderr)
        swarmctl = f"{programs}/swarmctl"
        run = {name: command(daemon, "docker", "run", "--rm", IMAGE, "/bin/true") for name, daemon in daemons.items()}
        run["swarmctl, swarmd"] = command(swarm, swarmctl, "run", "--rm", IMAGE, "/bin/true")
        figures = {"run --rm": in_turns(run)}
        for daemon in daemons.values():
            daemon.must("docker", "run", "--detach", "--name", "resting", IMAGE, "sleep", "1000000")
        run = {name: command(daemon, "docker", "exec", "resting", "/bin/true") for name, daemon in daemons.items()}
        run["swarmctl, swarmd"] = command(swarm, swarmctl, "exec", "resting", "/bin/true")
        figures["exec"] = in_turns(run)
        figures["version"] = in_turns({name: command(daemon, "docker", "version") for name, daemon in daemons.items()})
        runtimes = Runtimes(programs, folder, root)
        figures["without a daemon"] = in_turns({"runtime": runtimes.run_own, "runc": runtimes.run_peer})
        return figures
    finally:
        for part in [runtimes, swarm, docker]:
            if part:
                part.end()
        remove_cgroups()


def ratio(figures, own, peer):
    return round(median(figures[peer]) / median(figures[own]), 2) if peer in figures else None


def main():
    programs = os.path.abspath(sys.argv[1])
    refuse_memory(FOLDER)
    for name in ["docker", "dockerd", "runc"]:
        if not shutil.which(name):
            sys.exit(f"run.py: there is no {name} here: make bench-deps, and Docker's client")
    # Stop the daemons on SIGTERM too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("run.py: ended"))
    folder = tempfile.mkdtemp(prefix="swarm-bench-run.", dir=FOLDER)
    try:
        figures = measure(programs, folder)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    rows = [("what", "by", "p50 ms", "p90 ms", "least ms")]
    for what, subjects in figures.items():
        for name, values in subjects.items():
            rows.append((what, name, f"{median(values):.1f}", f"{percentile(values, 0.9):.1f}", f"{min(values):.1f}"))
    table(rows)
    medians = {what: {name: round(median(values), 1) for name, values in subjects.items()}
               for what, subjects in figures.items()}
    print(json.dumps({
        "rounds": ROUNDS, "median_ms": medians,
        "run_ratio": ratio(figures["run --rm"], "docker, swarmd", "docker, dockerd"),
        "exec_ratio": ratio(figures["exec"], "docker, swarmd", "docker, dockerd"),
        "runtime_ratio": ratio(figures["without a daemon"], "runtime", "runc"),
    }))


main()
