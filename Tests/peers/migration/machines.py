"""Machines for the tests of `swarmctl migrate docker`: namespaces that each run Docker's daemon and swarmd."""
import contextlib
import os
import subprocess
import time

CGROUP = "swarm-migration-test"
WAIT_SECONDS = 300
PREFIX = "10.66.77"
# Both daemons use their default sockets, in a /run that the test sees too. Docker's swarm takes other ports.
BOOT = """
hostname "$1" && mount --make-rprivate / && mount --bind "$2/run" /run && ip link set lo up || exit
if [ -d /etc/docker ]; then mount -t tmpfs tmpfs /etc/docker; fi
until ip link show eth0 >/dev/null 2>&1; do sleep 0.1; done
ip address add "$3/24" dev eth0 && ip link set eth0 up && ip route add default via "$4" || exit
DOCKER_SERVICE_PREFER_OFFLINE_IMAGE=1 dockerd --data-root "$2/docker" --cgroup-parent "$5/docker" &
swarmd --state "$2/swarm" --cgroup-parent "$5/swarm" &
wait
"""
# Stands in for ssh, and runs the command in the machine's namespaces.
SSH = """#!/bin/sh
while [ "$1" != -- ]; do shift; done
machine=$(cat "$(dirname "$0")/../$2/pid") || exit 255
shift 2
exec nsenter --target "$machine" --mount --net --uts --pid "$@"
"""


def wait(what, condition):
    """Returns the condition's first true result."""
    deadline = time.monotonic() + WAIT_SECONDS
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"not so after {WAIT_SECONDS} s: {what}")
        time.sleep(0.2)
    return result


def run(*command, status=0, **options):
    """Returns the output as bytes. `status` is the expected exit status, or None for any."""
    result = subprocess.run(command, capture_output=True, timeout=2 * WAIT_SECONDS, **options)
    if status is not None and result.returncode != status:
        output = (result.stdout + result.stderr).decode(errors="replace")
        raise AssertionError(f"{' '.join(command)}: status {result.returncode} instead of {status}: {output}")
    return result.stdout + result.stderr if status else result.stdout


class Machine:
    def __init__(self, number, folder):
        self.name, self.address = f"m{number}", f"{PREFIX}.{number}"
        self.folder = f"{folder}/{self.name}"
        os.makedirs(f"{self.folder}/run")
        self.sockets = {"docker": f"{self.folder}/run/docker.sock", "swarmd": f"{self.folder}/run/swarm/swarm.sock"}
        with open(f"{self.folder}/daemons.log", "w") as log:
            self.process = subprocess.Popen(
                ["unshare", "--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
                 BOOT, "sh", self.name, self.folder, self.address, f"{PREFIX}.254", f"/{CGROUP}/{self.name}"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        pid = str(self.process.pid)
        wait("the machine has a network of its own",
             lambda: os.readlink(f"/proc/{pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        child = wait("the machine has a first process", lambda: run("pgrep", "-P", pid, status=None))
        with open(f"{self.folder}/pid", "wb") as file:
            file.write(child)
        run("ip", "link", "add", self.name, "type", "veth", "peer", "name", "eth0", "netns", pid)
        run("ip", "link", "set", self.name, "master", "lan", "up")

    def client(self, side, *arguments, **options):
        """Runs Docker's client at the daemon of one side: `docker` or `swarmd`."""
        return run("docker", "-H", f"unix://{self.sockets[side]}", *arguments, **options)

    def docker(self, *arguments, **options):
        return self.client("docker", *arguments, **options).decode().strip()

    def swarmctl(self, *arguments, **options):
        return run("swarmctl", "-H", f"unix://{self.sockets['swarmd']}", *arguments, **options).decode().strip()

    def containers(self, side, service):
        return self.client(side, "ps", "-q", "--filter", f"label=com.docker.swarm.service.name={service}").split()


@contextlib.contextmanager
def two_machines(folder):
    """Yields a manager and a worker of both swarms. Call it in namespaces of its own."""
    os.makedirs(f"{folder}/bin")
    with open(f"{folder}/bin/ssh", "w") as file:
        file.write(SSH)
    os.chmod(f"{folder}/bin/ssh", 0o755)
    os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"
    run("ip", "link", "add", "lan", "up", "type", "bridge")
    run("ip", "address", "add", f"{PREFIX}.254/24", "dev", "lan")
    machines = []
    try:
        for number in (1, 2):
            machines.append(Machine(number, folder))
        for machine in machines:
            for side in machine.sockets:
                wait(f"{side} answers on {machine.name}",
                     lambda m=machine, s=side: b"Server" in m.client(s, "version", status=None))
        first, second = machines
        first.docker("swarm", "init", "--advertise-addr", f"{first.address}:2378", "--listen-addr", "0.0.0.0:2378",
                     "--data-path-port", "4790")
        token = first.docker("swarm", "join-token", "-q", "worker")
        second.docker("swarm", "join", "--token", token, f"{first.address}:2378")
        first.swarmctl("init", "--advertise-addr", first.address)
        token = first.client("swarmd", "swarm", "join-token", "-q", "worker").decode().strip()
        second.client("swarmd", "swarm", "join", "--token", token, f"{first.address}:2377")
        yield machines
    finally:
        for machine in machines:
            machine.process.kill()
            machine.process.wait()
        remove_cgroups()


def remove_cgroups():
    """Namespaces end with their processes, cgroups do not."""
    def is_removed(folder):
        with contextlib.suppress(OSError):
            os.rmdir(folder)
        return not os.path.exists(folder)

    for tree in ["", *os.listdir("/sys/fs/cgroup")]:
        for folder, _, _ in os.walk(f"/sys/fs/cgroup/{tree}/{CGROUP}", topdown=False):
            wait(f"{folder} is removed", lambda f=folder: is_removed(f))
