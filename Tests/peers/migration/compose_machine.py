#!/usr/bin/python3 -B
"""A machine that runs Docker with today's Compose, and a manager of swarmd. As root, you can also use it by hand:

    compose_machine.py NAME up PROGRAMS [shop]   starts it with the images, and with the projects shop and proxy running
    compose_machine.py NAME exec COMMAND...      runs a command there, in the folder that has the projects
    compose_machine.py NAME reboot               kills both daemons and all containers, and starts the daemons again
    compose_machine.py NAME down                 removes it with all its data

It reaches no other machine. Its images are postgres:15, mariadb:10, redis:7, django:3, nginx:1 and box:1.
"""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from machines import run, running_machines, wait, workspace

HERE = Path(__file__).resolve().parent
BUILD = HERE.parents[2] / ".build"
# Compose 5 refuses the buildx of Debian and of conda-forge, so it is no plugin here, and Compose builds without it.
BUILDX = BUILD / "docker-clients/usr/libexec/docker/cli-plugins/docker-buildx"
# The archive of Tests/peers/databases/fetch.py that each image is made of.
IMAGES = {"postgres:15": "postgres-15", "mariadb:10": "mariadb-10", "redis:7": "redis-7", "django:3": "django",
          "nginx:1": "nginx", "box:1": "nginx"}


def missing():
    """Returns why this host cannot run the machine, or nothing."""
    if os.geteuid() != 0:
        return "it needs root"
    if not shutil.which("dockerd", path=f"{os.environ['PATH']}:/usr/sbin"):
        return "Docker's daemon is missing: make test-deps"
    if not all(path.exists() for path in (BUILD / "compose-5", BUILD / "docker-29", BUILDX)):
        return "today's Compose is missing: make test-deps, with micromamba"
    if not (BUILD / "databases/nginx.tar").exists():
        return "the databases are missing: make test-deps"
    return None


class ComposeMachine:
    def __init__(self, machines, folder):
        self.machine, self.others, self.home = machines[0], machines[1:], Path(folder, "srv")
        shutil.copytree(HERE / "projects", self.home)

    def sh(self, script, folder=".", status=0):
        """Types a line into the machine's shell, and returns both of its streams."""
        command = [*self.machine.inside(self.home / folder), "sh", "-ec", f"exec 2>&1; {script}"]
        return run(*command, status=status, stdin=subprocess.DEVNULL).decode(errors="replace").strip()

    def build(self, image):
        name, version = image.split(":")
        self.sh(f"docker import {BUILD}/databases/{IMAGES[image]}.tar files:{name}; "
                f"{BUILDX} build --target {name} --build-arg FILES=files:{name} --build-arg VERSION={version} "
                f"-t {image} {HERE.parent}/databases/images; docker rmi files:{name}")

    def start_shop(self, docker="docker"):
        self.sh(f"{docker} network create edge")
        self.sh(f"{docker} compose --profile reports up -d", "shop")
        self.sh(f"{docker} compose up -d", "proxy")


@contextlib.contextmanager
def compose_machine(programs, images=IMAGES, in_memory=True, is_manager=True, workers=0, spares=0, **options):
    """Call it in namespaces of its own. Spares are machines in no cluster, and `options` those of a `Machine`."""
    with workspace(programs, in_memory) as folder:
        os.environ["PATH"] = f"{BUILD}/docker-29/bin:{os.environ['PATH']}"
        os.makedirs(f"{folder}/client/cli-plugins")
        os.symlink(BUILD / "compose-5/bin/docker-compose", f"{folder}/client/cli-plugins/docker-compose")
        with running_machines(folder, 1 + workers + spares, **options) as machines, ThreadPoolExecutor() as pool:
            host = ComposeMachine(machines, folder)
            list(pool.map(host.build, images))
            if is_manager:
                host.sh("swarmctl init")
            for other in host.others[:workers]:
                other.swarmctl("join", host.sh("swarmctl token -q worker"))
            yield host


def serve(record, programs, *parts):
    """Keeps the machine running. The record tells the other commands how to enter it."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    reboots = []
    signal.signal(signal.SIGHUP, lambda *_: reboots.append(True))
    with contextlib.suppress(KeyboardInterrupt), compose_machine(programs) as host:
        if "shop" in parts:
            host.start_shop()
        while True:
            variables = [f"{name}={os.environ[name]}" for name in ("PATH", "HOME", "DOCKER_CONFIG")]
            inside = [*host.machine.inside(host.home), "-u", "DOCKER_HOST", "-u", "SWARM_HOST", *variables]
            record.with_suffix(".new").write_text(json.dumps({"server": os.getpid(), "inside": inside}))
            record.with_suffix(".new").rename(record)
            while not reboots:
                signal.pause()
            reboots.clear()
            host.machine.reboot()


def main(name, verb, *words):
    record = Path(f"/run/compose-machine-{name}.json")
    if verb == "serve":
        try:
            return serve(record, *words)
        finally:
            record.unlink(missing_ok=True)
    if verb == "up" and words:
        if reason := missing() or (record.exists() and f"{record} says that it runs"):
            sys.exit(f"cannot start {name}: {reason}")
        log = Path(f"/var/tmp/compose-machine-{name}.log")
        # The server keeps the host's pid namespace, in which the other commands find its machine.
        command = ["unshare", "--mount", "--net", sys.executable, "-B", __file__, name, "serve", *words]
        with log.open("w") as file:
            server = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                      start_new_session=True)
        wait("the machine runs", lambda: record.exists() or server.poll() is not None)
        return None if record.exists() else sys.exit(log.read_text())
    if verb not in ("exec", "reboot", "down"):
        sys.exit(__doc__)
    if not record.exists():
        sys.exit(f"{name} does not run")
    known = json.loads(record.read_text())
    if verb == "exec":
        os.execvp(known["inside"][0], [*known["inside"], *words])
    record.unlink()
    os.kill(known["server"], signal.SIGHUP if verb == "reboot" else signal.SIGTERM)
    if verb == "reboot":
        return wait("the machine runs again", record.exists)
    return wait("the machine is gone", lambda: not os.path.exists(f"/proc/{known['server']}/cwd"))


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) > 2 else sys.exit(__doc__)
