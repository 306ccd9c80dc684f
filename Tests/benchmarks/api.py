#!/usr/bin/env python3
"""api.py PROGRAMS: measures the latency of one manager's list requests, compared with Docker (newest.py).

Each daemon runs in its own mount, network and pid namespaces, with its data and socket in a temporary directory
(FOLDER, /var/tmp). Both get the same services, whose tasks stay pending, and are queried alternately over a keep-alive
connection: REQUESTS (200) times each, timed until the whole response is read. The first response after a restart, with
cold caches, is reported separately. Then an administrator, a deployer and a viewer are compared, each as a user over TLS.
Exits with 1 if a daemon does not list what it was given.
baseline.py describes BASELINE and PEERS.
"""
import concurrent.futures
import ctypes
import glob
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time

import newest
from baseline import WITH_PEERS, compare, find_sides
from cluster import API, SHORT, percentile, refuse_memory, setting, table

REQUESTS = setting("REQUESTS", 200, 10)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
SERVICES, REPLICAS = 20 if SHORT else 200, 5
TURN = 10
START_SECONDS = 60
USERS_PORT = 2374
ROLES = {"administrator": ["--admin"], "deployer": ["--deploy", "ben*"], "viewer": ["--view", "ben*"]}
INSIDE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../harness/inside.sh")


def spec(number):
    """A typical service, except for a constraint that no node meets, so its tasks stay pending."""
    return {
        "Name": f"web{number}",
        "Labels": {"com.docker.stack.namespace": "bench", "com.docker.stack.image": "registry.example/web:1"},
        "TaskTemplate": {
            "ContainerSpec": {
                "Image": "registry.example/web:1", "Args": ["serve", "--port", "8080"], "Env": ["MODE=production", f"NUMBER={number}"],
                "Labels": {"com.docker.stack.namespace": "bench"},
                "Mounts": [{"Type": "volume", "Source": f"data{number}", "Target": "/data"}],
            },
            "Resources": {"Limits": {"NanoCPUs": 500000000, "MemoryBytes": 268435456}},
            "RestartPolicy": {"Condition": "any", "Delay": 5000000000},
            "Placement": {"Constraints": ["node.labels.bench == nobody"]},
        },
        "Mode": {"Replicated": {"Replicas": REPLICAS}},
        "EndpointSpec": {"Mode": "dnsrr"},
    }


class Daemon:
    """A daemon started from a command; its namespaces end with it."""

    def __init__(self, name, path, command):
        """`path` is that of its socket and its log, without their extensions."""
        self.name, self.command = name, command
        self.socket, self.log = f"{path}.sock", f"{path}.log"
        self.api = self.process = None

    def start(self):
        with open(self.log, "a") as log:
            # Hide the sockets of the machine's own daemons, which are in /run. The shell stays the first process of the
            # pid namespace, because swarmd would not get SIGTERM as pid 1.
            self.process = subprocess.Popen(
                [INSIDE, "sh", "-c", 'mount -t tmpfs none /run || exit; "$@" & wait', "sh", *self.command], stdout=log,
                stderr=log, stdin=subprocess.DEVNULL)
        self.wait("answers", lambda: API(self.socket).call("GET", "/info"))
        self.api = API(self.socket)

    def wait(self, what, condition):
        deadline = time.monotonic() + START_SECONDS
        error = None
        while time.monotonic() < deadline and self.process.poll() is None:
            try:
                if condition():
                    return
            except (OSError, RuntimeError) as caught:
                error = caught
            time.sleep(0.2)
        with open(self.log) as log:
            last = "".join(log.readlines()[-5:])
        raise RuntimeError(f"{self.name}: not so after {START_SECONDS} s, or ended: {what} ({error}); its last lines:\n{last}")

    def pid(self):
        with socket.socket(socket.AF_UNIX) as peer:
            peer.connect(self.socket)
            return int.from_bytes(peer.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)[:4], "little")

    def stop(self):
        if self.process is None or self.process.poll() is not None:
            return
        try:
            os.kill(self.pid(), signal.SIGTERM)
            self.process.wait(timeout=START_SECONDS)
        except (OSError, subprocess.TimeoutExpired):
            self.process.kill()
            self.process.wait()

    def add(self, numbers):
        for number in numbers:
            self.api.call("POST", "/services/create", spec(number))
        count = (numbers[-1] + 1) * REPLICAS
        self.wait(f"{count} tasks wait for a node", lambda: [
            task["Status"]["State"] for task in self.api.call("GET", "/tasks")] == ["pending"] * count)

    def version(self):
        """swarmd reports Docker's version as the engine's, and its own as the component `Swarm`."""
        found = self.api.call("GET", "/version")
        return next((part["Version"] for part in found["Components"] if part["Name"] == "Swarm"), found["Version"])

    def get(self, path):
        """Returns the milliseconds until the response was read, and its body."""
        return timed(self.name, self.api.connection, path)


class User:
    """A user's connection to a daemon, made in the daemon's network namespace."""

    def __init__(self, name, daemon, swarmctl, work):
        self.name, network = name, f"/proc/{daemon.pid()}/ns/net"
        words = subprocess.check_output([swarmctl, "-H", f"unix://{daemon.socket}", "user", "add", name, *ROLES[name]], text=True)
        invitation = next(word for word in words.split() if word.startswith("SWMINV-"))
        subprocess.run(["nsenter", f"--net={network}", swarmctl, "context", "add", "bench", invitation], check=True,
                       stdout=subprocess.DEVNULL, env=os.environ | {"DOCKER_CONFIG": f"{work}/{name}"})
        (keys,) = glob.glob(f"{work}/{name}/contexts/tls/*/docker")
        context = ssl.create_default_context(cafile=f"{keys}/ca.pem")
        context.load_cert_chain(f"{keys}/cert.pem", f"{keys}/key.pem")
        self.connection = http.client.HTTPSConnection("127.0.0.1", USERS_PORT, context=context)
        # A namespace is entered by one thread, which ends here.
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            pool.submit(self.connect, network).result()

    def connect(self, network):
        with open(network) as file:
            if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) != 0:
                raise OSError(ctypes.get_errno(), f"cannot enter {network}")
        self.connection.connect()

    def get(self, path):
        return timed(self.name, self.connection, path)


def timed(name, connection, path):
    started = time.perf_counter()
    connection.request("GET", path)
    answer = connection.getresponse()
    body = answer.read()
    elapsed = (time.perf_counter() - started) * 1000
    if answer.status != 200:
        raise RuntimeError(f"{name}: GET {path}: {answer.status} {body[:300]!r}")
    return elapsed, body


def measure(daemons, path, count):
    """Returns each daemon's latencies for a path. Requests alternate, so that a temporary slowdown affects both."""
    times = {daemon.name: [] for daemon in daemons}
    for turn in range(max(1, REQUESTS // TURN)):
        for daemon in daemons if turn % 2 else reversed(daemons):
            for _ in range(TURN):
                elapsed, body = daemon.get(path)
                times[daemon.name].append(elapsed)
            if len(json.loads(body)) != count:
                raise RuntimeError(f"{daemon.name}: GET {path} lists {len(json.loads(body))} of {count}")
    return {name: {"p50_ms": round(percentile(found, 0.5), 3), "p99_ms": round(percentile(found, 0.99), 2)}
            for name, found in times.items()}


def make_daemons(sides, work):
    found = []
    for side in sides:
        path = f"{work}/{side.file('swarm')}"
        found.append(Daemon(side.label("swarm"), path, [
            f"{side.programs}/swarmd", "--state", path, "--run", "/run/swarm", "--socket", f"{path}.sock",
            "--container-init", f"{side.programs}/container-init"]))
    if not WITH_PEERS:
        return found
    with open(f"{work}/docker.json", "w") as file:
        json.dump({}, file)
    # No container runs, so it needs neither a bridge nor rules.
    return found + [Daemon("docker", f"{work}/docker", newest.wrap(
        "dockerd", "--config-file", f"{work}/docker.json", "--data-root", f"{work}/docker", "--exec-root", "/run/docker",
        "--pidfile", "/run/docker.pid", "--host", f"unix://{work}/docker.sock", "--storage-driver", "vfs", "--bridge", "none",
        "--iptables=false", "--ip6tables=false"))]


def main():
    sides = find_sides(optional_peers=True)
    refuse_memory(FOLDER)
    # Stop the daemons on SIGTERM too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("api.py: ended by a signal"))
    work = tempfile.mkdtemp(prefix="swarm-api.", dir=FOLDER)
    daemons = []
    try:
        daemons = make_daemons(sides, work)
        for daemon in daemons:
            daemon.start()
            daemon.api.call("POST", "/swarm/init", {"ListenAddr": "127.0.0.1:2377", "AdvertiseAddr": "127.0.0.1:2377"})
            daemon.add(range(1))
        found = {"GET /services, 1 service": measure(daemons, "/services", 1)}
        for daemon in daemons:
            daemon.add(range(1, SERVICES))
            daemon.stop()
            daemon.start()
            daemon.wait("has its services", lambda: daemon.api.call("GET", "/services/web0"))
        first = {daemon.name: round(daemon.get("/tasks")[0], 2) for daemon in daemons}
        # `docker service ls` requests the services with status=true.
        lists = (("/services", SERVICES), ("/services?status=true", SERVICES), ("/tasks", SERVICES * REPLICAS))
        for path, count in lists:
            found[f"GET {path}, {count}"] = measure(daemons, path, count)
        users = [User(name, daemons[0], f"{sides[0].programs}/swarmctl", work) for name in ROLES]
        roles = {f"GET {path}, {count}": measure(users, path, count) for path, count in lists}
        versions = {daemon.name: daemon.version() for daemon in daemons}
    finally:
        for daemon in daemons:
            daemon.stop()
        shutil.rmtree(work, ignore_errors=True)
    names = [daemon.name for daemon in daemons]
    table([("what", *(f"{name} {versions[name]}: p50, p99 ms" for name in names))]
          + [(what, *(f"{of[name]['p50_ms']}, {of[name]['p99_ms']}" for name in names)) for what, of in found.items()]
          + [("GET /tasks, the first after a restart", *(str(first[name]) for name in names))])
    print()
    table([("over TLS", *(f"{name}: p50 ms" for name in ROLES))]
          + [(what, *(f"{of[name]['p50_ms']} ({100 * (of[name]['p50_ms'] / of['administrator']['p50_ms'] - 1):+.0f} %)"
                      for name in ROLES)) for what, of in roles.items()])
    baseline = compare(sides, {f"p50 ms, {what}: {name}": of[name]["p50_ms"] for what, of in found.items() for name in names})
    print(json.dumps({"versions": versions, "first_tasks_ms": first, **found, "roles": roles, **baseline}))


main()
