"""Machines for the tests of `swarmctl migrate`: namespaces that each run Docker's daemon and swarmd.

With TODAYS_DOCKER=1, all of them run the Docker of `make newest-deps` in place of the installed one.
"""
import contextlib
import os
import shutil
import signal
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))

from benchmarks import newest

WAIT_SECONDS = int(os.environ.get("WAIT_SECONDS", 300))
PREFIX = "10.66.77"
FIRST_SHIFTED_ID = 200_000
# Both daemons use their default sockets, in a /run that the test sees too. Docker's swarm takes other ports.
BOOT = """
hostname "$1" && mount --make-rprivate / && mount --bind "$2/run" /run && ip link set lo up || exit
if [ -e "$2/ranges" ]; then
    mount --bind "$2/ranges" /etc/subuid && mount --bind "$2/ranges" /etc/subgid || exit
else
    # A user namespace can mount no /proc beside one with a covered file, so only other machines can reboot.
    mount --bind /run/boot_id /proc/sys/kernel/random/boot_id || exit
fi
echo "nameserver $4" >/run/resolv.conf
grep -qxFf /run/resolv.conf /etc/resolv.conf || mount --bind /run/resolv.conf /etc/resolv.conf || exit
if [ -d /etc/docker ]; then mount -t tmpfs tmpfs /etc/docker; fi
until ip link show eth0 >/dev/null 2>&1; do sleep 0.1; done
ip address add "$3/24" dev eth0 && ip link set eth0 up && ip route add default via "$4" || exit
(folder=$2 cgroup=$5; shift 5
    DOCKER_SERVICE_PREFER_OFFLINE_IMAGE=1 exec "$@" --data-root "$folder/docker" --cgroup-parent "$cgroup/docker") &
# Docker was installed first. At later boots, both start together.
until [ -d "$2/swarm" ] || ip link show docker0 up 2>/dev/null | grep -q docker0; do sleep 0.1; done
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
# Stands in for ssh inside a machine, which cannot see the processes of the others. It passes its streams to the
# socket of `Machine.serving_shell` in its own folder.
SSH_CLIENT = """#!/usr/bin/python3
import os, socket, sys
with socket.socket(socket.AF_UNIX) as server:
    server.connect(f"{os.path.dirname(sys.argv[0])}/{sys.argv[1]}.sock")
    socket.send_fds(server, [" ".join(sys.argv[2:]).encode()], [0, 1, 2])
    os.close(0), os.close(1)
    sys.exit(int(server.recv(8)))
"""


def wait(what, condition):
    """Returns the condition's first true result."""
    deadline = time.monotonic() + WAIT_SECONDS
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"not so after {WAIT_SECONDS} s: {what}")
        time.sleep(0.2)
    return result


def expect(found, wanted, what):
    if found != wanted:
        raise AssertionError(f"{what}: {found!r:.2000} instead of {wanted!r:.2000}")


def run(*command, status=0, **options):
    """Returns the output as bytes. `status` is the expected exit status, or None for any."""
    result = subprocess.run(command, capture_output=True, timeout=2 * WAIT_SECONDS, **options)
    if status is not None and result.returncode != status:
        output = (result.stdout + result.stderr).decode(errors="replace")
        raise AssertionError(f"{' '.join(command)}: status {result.returncode} instead of {status}: {output}")
    return result.stdout + result.stderr if status else result.stdout


def dockerd(is_todays, shifts_owners):
    """Today's Docker has containerd's store, as new installations do, and a time zone far from UTC."""
    # With `userns-remap`, Docker supports only its former store.
    options = ["--userns-remap", "nobody:nogroup"] if shifts_owners else []
    if not (is_todays or os.environ.get("TODAYS_DOCKER")):
        return ["dockerd", *options]
    return newest.wrap("env", "TZ=Asia/Kolkata", "dockerd", *(options or ["--feature", "containerd-snapshotter"]))


class Machine:
    def __init__(self, number, folder, is_todays=False, shifts_owners=False):
        self.name, self.address, self.mac = f"m{number}", f"{PREFIX}.{number}", f"02:00:00:00:00:{number:02x}"
        self.folder = f"{folder}/{self.name}"
        # Cgroups are shared by all runs on the host.
        self.cgroup = f"/swarm-lab-{os.path.basename(folder)}-{self.name}"
        self.sockets = {"docker": f"{self.folder}/run/docker.sock", "swarmd": f"{self.folder}/run/swarm/swarm.sock"}
        self.process, self.dockerd = None, dockerd(is_todays, shifts_owners)
        if shifts_owners:
            os.makedirs(self.folder)
            ranges = [f"{name}:{FIRST_SHIFTED_ID}:65536\n" for name in ("nobody", "nogroup")]
            Path(self.folder, "ranges").write_text("".join(ranges))

    def start(self):
        os.makedirs(f"{self.folder}/run")
        with open(f"{self.folder}/run/boot_id", "w") as file:
            print(uuid.uuid4(), file=file)
        with open(f"{self.folder}/daemons.log", "a") as log:
            self.process = subprocess.Popen(
                ["unshare", "--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
                 BOOT, "sh", self.name, self.folder, self.address, f"{PREFIX}.254", self.cgroup, *self.dockerd],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        pid = str(self.process.pid)
        wait("the machine has a network of its own",
             lambda: os.readlink(f"/proc/{pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        self.pid = int(wait("the machine has a first process", lambda: run("pgrep", "-P", pid, status=None)))
        with open(f"{self.folder}/pid", "w") as file:
            print(self.pid, file=file)
        run("ip", "link", "add", self.name, "type", "veth", "peer", "name", "eth0", "address", self.mac, "netns", pid)
        run("ip", "link", "set", self.name, "master", "lan", "up")

    def await_daemons(self):
        for side in self.sockets:
            wait(f"{side} answers on {self.name}", lambda s=side: b"Server" in self.client(s, "version", status=None))

    def stop(self):
        """Kills both daemons, all containers, and the commands that run in the machine. The page cache is not lost."""
        if self.process and self.process.poll() is None:
            os.kill(self.pid, signal.SIGKILL)
            self.process.wait()
        run("ip", "link", "delete", self.name, status=None)
        remove_cgroups(self.cgroup)
        shutil.rmtree(f"{self.folder}/run", ignore_errors=True)

    def reboot(self):
        self.stop()
        self.start()
        self.await_daemons()

    def inside(self, folder="/"):
        """The words that run a command in the machine, where both daemons have their default sockets."""
        return ["nsenter", f"--target={self.pid}", "--mount", "--net", "--uts", "--pid", "env", f"--chdir={folder}"]

    @contextlib.contextmanager
    def serving_shell(self, path):
        """Runs the commands that SSH_CLIENT sends to this socket."""
        def handle(client, *_):
            script, streams, _, _ = socket.recv_fds(client, 65536, 3)
            process = subprocess.Popen([*self.inside(), "sh", "-c", script.decode()],
                                       stdin=streams[0], stdout=streams[1], stderr=streams[2])
            for stream in streams:
                os.close(stream)
            client.sendall(str(process.wait()).encode())

        with socketserver.UnixStreamServer(path, handle) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield
            finally:
                server.shutdown()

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
def workspace(programs, in_memory=True):
    """Yields a new folder, and keeps the clients from the settings of whoever runs the test."""
    folder = tempfile.mkdtemp(prefix="migration.", dir="/var/tmp")
    if in_memory:
        run("mount", "-t", "tmpfs", "tmpfs", folder)
    for name in [name for name in os.environ if name.startswith(("DOCKER_", "COMPOSE_", "XDG_", "SWARM_HOST"))]:
        del os.environ[name]
    os.environ["PATH"] = f"{os.path.abspath(programs)}:{os.environ['PATH']}:/usr/sbin:/sbin"
    os.environ.update(HOME=folder, DOCKER_CONFIG=f"{folder}/client")
    try:
        yield folder
    finally:
        if in_memory:
            run("umount", "--lazy", folder)
        run("rm", "-rf", "--one-file-system", folder)


class NoSuchName(socketserver.BaseRequestHandler):
    """The machines' name server. Like a real one, it says at once that a container's name is not on the internet."""

    def handle(self):
        query, server = self.request
        server.sendto(query[:2] + b"\x81\x83" + query[4:], self.client_address)


@contextlib.contextmanager
def running_machines(folder, count, **options):
    """Yields machines on one network, which are in no swarm. Call it in namespaces of its own."""
    run("ip", "link", "add", "lan", "up", "address", "02:00:00:00:00:fe", "type", "bridge")
    run("ip", "address", "add", f"{PREFIX}.254/24", "dev", "lan")
    machines = [Machine(number, folder, **options) for number in range(1, count + 1)]
    names = socketserver.UDPServer((f"{PREFIX}.254", 53), NoSuchName)
    threading.Thread(target=names.serve_forever, daemon=True).start()
    try:
        for machine in machines:
            machine.start()
        for machine in machines:
            machine.await_daemons()
        yield machines
    except AssertionError:
        subprocess.run(["tail", "-n", "15", *(f"{machine.folder}/daemons.log" for machine in machines)])
        raise
    finally:
        for machine in machines:
            machine.stop()
        names.shutdown()
        names.server_close()
        run("ip", "link", "delete", "lan")


@contextlib.contextmanager
def two_machines(folder):
    """Yields a manager and a worker of both swarms."""
    os.makedirs(f"{folder}/bin")
    with open(f"{folder}/bin/ssh", "w") as file:
        file.write(SSH)
    os.chmod(f"{folder}/bin/ssh", 0o755)
    os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"
    with running_machines(folder, 2) as machines:
        first, second = machines
        first.docker("swarm", "init", "--advertise-addr", f"{first.address}:2378", "--listen-addr", "0.0.0.0:2378",
                     "--data-path-port", "4790")
        token = first.docker("swarm", "join-token", "-q", "worker")
        second.docker("swarm", "join", "--token", token, f"{first.address}:2378")
        first.swarmctl("init", "--advertise-addr", first.address)
        token = first.client("swarmd", "swarm", "join-token", "-q", "worker").decode().strip()
        second.client("swarmd", "swarm", "join", "--token", token, f"{first.address}:2377")
        yield machines


def remove_cgroups(cgroup):
    """Namespaces end with their processes, cgroups do not."""
    def is_removed(folder):
        with contextlib.suppress(OSError):
            os.rmdir(folder)
        return not os.path.exists(folder)

    for tree in ["", *os.listdir("/sys/fs/cgroup")]:
        for folder, _, _ in os.walk(f"/sys/fs/cgroup/{tree}{cgroup}", topdown=False):
            wait(f"{folder} is removed", lambda f=folder: is_removed(f))
