"""Starts swarmd and Docker's daemon for the benchmarks. Each has its own directories, socket and
namespaces, which end with the calling program."""
import contextlib
import os
import shlex
import subprocess
import sys
import time

import newest
from baseline import WITH_PEERS

INSIDE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../harness/inside.sh")
CGROUP = "swarm-bench-daemons"
IMAGE = "box:1"
# The namespace's init process reaps the daemon's orphans. /run and Docker's settings are private to it.
OWN_MACHINE = """
mount -t tmpfs tmpfs /run
if [ -d /etc/docker ]; then mount -t tmpfs tmpfs /etc/docker; fi
"$@" &
wait
"""


class Missing(Exception):
    """A program to compare with cannot run here; the message says why."""


class Daemon:
    """A daemon in its own namespaces, used through the host's docker client."""

    def __init__(self, name, folder, socket, command):
        self.name, self.log = name, f"{folder}/{name}.log"
        self.environment = dict(os.environ, DOCKER_HOST=f"unix://{socket}", DOCKER_CONFIG=f"{folder}/client")
        self.process = subprocess.Popen(
            [INSIDE, "sh", "-c", OWN_MACHINE, "sh", *command], stdin=subprocess.DEVNULL, stdout=open(self.log, "w"),
            stderr=subprocess.STDOUT)

    def wait(self, seconds=60):
        deadline = time.monotonic() + seconds
        while self.run("docker", "version").returncode != 0:
            if self.process.poll() is not None or time.monotonic() > deadline:
                last = [line for line in open(self.log, errors="replace").read().splitlines() if line][-3:]
                raise Missing(f"{self.name} does not answer: " + " / ".join(last))
            time.sleep(0.1)

    def run(self, *command, **options):
        return subprocess.run(command, env=self.environment, capture_output=True, text=True, **options)

    def must(self, *command):
        result = self.run(*command)
        if result.returncode != 0:
            raise RuntimeError(f"{self.name}: {' '.join(command)}: {result.stdout}{result.stderr}")
        return result.stdout

    def prepare(self, archive):
        self.wait()
        self.must("docker", "import", archive, IMAGE)
        self.must("docker", "run", "--rm", IMAGE, "/bin/true")

    def end(self):
        # Killing this process ends the whole pid namespace.
        self.process.kill()
        self.process.wait()


def with_company(command, beside):
    """Wraps a command so that `beside` runs in the background and ends with it."""
    return ["sh", "-c", f'{shlex.join(beside)} & exec "$0" "$@"', *command] if beside else command


def start_swarm(programs, folder, name="swarm", options=(), beside=None):
    """Starts swarmd with files named after `name`; `beside` is a command to run alongside it."""
    return Daemon(f"{name}d", folder, f"{folder}/{name}.sock", with_company([
        f"{programs}/swarmd", "--state", f"{folder}/{name}", "--run", f"{folder}/{name}-run", "--socket", f"{folder}/{name}.sock",
        "--cgroup-parent", f"/{CGROUP}/{name}", *options], beside))


def start_docker(folder, beside=None, is_newest=False):
    """Starts the installed daemon, or that of newest.py."""
    command = with_company([
        "dockerd", "--data-root", f"{folder}/docker", "--exec-root", f"{folder}/docker-run", "--pidfile",
        f"{folder}/docker.pid", "--host", f"unix://{folder}/docker.sock", "--cgroup-parent", f"/{CGROUP}/docker"], beside)
    return Daemon("dockerd", folder, f"{folder}/docker.sock", newest.wrap(*command) if is_newest else command)


@contextlib.contextmanager
def prepared(sides, folder, archive):
    """Starts each side's swarmd and Docker's daemon, with the image. Yields {side: its swarmd}, and Docker's daemon or
    None."""
    started = []
    try:
        for side in sides:
            started.append(start_swarm(side.programs, folder, side.file("swarm")))
            started[-1].name = side.label("swarmd")
            started[-1].prepare(archive)
        swarms, docker = dict(zip(sides, started)), None
        if WITH_PEERS:
            try:
                started.append(start_docker(folder, is_newest=True))
                started[-1].prepare(archive)
                docker = started[-1]
            except Missing as reason:
                print(f"without Docker's daemon: {reason}", file=sys.stderr)
        yield swarms, docker
    finally:
        for daemon in started:
            daemon.end()
        remove_cgroups()


def clients(swarms, docker):
    """Maps names to a daemon and its client's program. The release's mirror today's, so that reversing their order
    gives both sides the same neighbours."""
    own = [[(f"docker, {daemon.name}", (daemon, "docker")), (f"swarmctl, {daemon.name}", (daemon, f"{side.programs}/swarmctl"))]
           for side, daemon in swarms.items()]
    peer = [(f"docker, {docker.name}", (docker, "docker"))] if docker else []
    return dict(own[0] + peer + [client for release in own[1:] for client in reversed(release)])


def remove_cgroups():
    """Namespaces end with their processes, cgroups do not."""
    for tree in [""] + os.listdir("/sys/fs/cgroup"):
        for folder, _, _ in os.walk(f"/sys/fs/cgroup/{tree}/{CGROUP}", topdown=False):
            for _ in range(50):
                try:
                    os.rmdir(folder)
                    break
                except OSError:
                    time.sleep(0.1)
