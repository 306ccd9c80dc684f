"""systems.py KIND: does the steps of everyday.py on one machine. Answers each step's name with its figures."""
import json
import os
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import quote
from urllib.request import Request, urlopen

from cluster import UnixConnection, setting

Figures = dict[str, float]
Command = tuple[str, ...]

ADDRESS = os.environ["ADDRESS"]
REGISTRY = "127.0.0.1:5000"
IMAGE = f"{REGISTRY}/web:1"
HOST = "web.test"
ORDERS: dict[str, dict[str, Any]] = {"default": {}, "stop-first": {"update_config": {"order": "stop-first"}}}
LIMIT_SECONDS = 240
UPDATED = setting("UPDATED", 10, 2)
LISTED = setting("LISTED", 1000, 20)
PROGRAMS = {
    kind: ["sh", "-c", f"trap 'exit 0' TERM; {program} & wait"]
    for kind, program in (("workers", "sleep 1000000"), ("servers", "httpd -f -h /www"))}
SERVICES: dict[str, dict[str, Any]] = {
    "proxy": {"networks": ["front"], "configs": ["site"], "depends_on": ["web"],
              "ports": [{"target": 80, "published": 8080, "mode": "host"}]},
    "web": {"networks": ["front", "back"], "secrets": ["password"], "depends_on": ["db", "cache"]},
    "worker": {"networks": ["back"], "secrets": ["password"], "depends_on": ["db"], "command": PROGRAMS["workers"]},
    "cache": {"networks": ["back"]},
    "db": {"networks": ["back"], "secrets": ["password"], "volumes": ["data:/data"],
           "healthcheck": {"test": ["CMD", "true"], "interval": "1s"}},
}
REPLICAS = dict.fromkeys(SERVICES, 1) | {"web": 2}
STACK = {
    "version": "3.8", "networks": {"front": {}, "back": {}}, "volumes": {"data": {}},
    "secrets": {"password": {"file": "./text"}}, "configs": {"site": {"file": "./text"}},
    "services": {
        name: {"image": IMAGE, "command": PROGRAMS["servers"],
               "deploy": {"endpoint_mode": "dnsrr", "replicas": REPLICAS[name]}} | own
        for name, own in SERVICES.items()},
}
# By default Nomad asks the clouds' metadata addresses, Consul, Vault and its maker. All of that is off.
NOMAD_AGENT = """
data_dir = "/var/lib/nomad"
bind_addr = "127.0.0.1"
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
disable_update_check = true
disable_anonymous_signature = true
server { enabled = true, bootstrap_expect = 1 }
consul { auto_advertise = false, server_auto_join = false, client_auto_join = false }
client {
  enabled = true
  servers = ["127.0.0.1:4647"]
  network_interface = "eth0"
  options { "fingerprint.allowlist" = "arch,cgroup,cpu,host,memory,network,nomad,signal,storage"
            "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
            "driver.allowlist" = "docker" }
}
"""


def run(*command: str) -> float:
    """Returns the seconds until the command has succeeded."""
    began = time.monotonic()
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(command)}: {(done.stdout + done.stderr)[-400:]}")
    return time.monotonic() - began


def until(condition: Callable[[], object]) -> None:
    """Spends at most a fifth of the time on asking."""
    deadline, fault = time.monotonic() + LIMIT_SECONDS, None
    while (began := time.monotonic()) < deadline:
        try:
            if condition():
                return
        except (OSError, RuntimeError) as error:
            fault = error
        time.sleep(min(0.1, max(0.01, 4 * (time.monotonic() - began))))
    raise RuntimeError(f"not within {LIMIT_SECONDS} s: {fault}")


def fetch(socket: str, path: str) -> bytes:
    connection = UnixConnection(socket)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        if answer.status != 200:
            raise RuntimeError(f"{path}: {answer.status} {answer.read(200)!r}")
        return answer.read()
    finally:
        connection.close()


def spawn(*command: str) -> subprocess.Popen[bytes]:
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr)


def start_docker() -> list[subprocess.Popen[bytes]]:
    containerd = spawn("containerd")
    until(Path("/run/containerd/containerd.sock").exists)
    return [containerd, spawn("dockerd", "--containerd=/run/containerd/containerd.sock")]


def run_and_exec(client: str) -> Figures:
    return {"`run --rm`, ms": 1000 * run(client, "run", "--rm", IMAGE, "true"),
            "`exec`, ms": 1000 * run(client, "exec", "resting", "true")}


def routed_row(order: str) -> str:
    return f"an update of {UPDATED} servers behind a route{f', `{order}`' if ORDERS[order] else ''}, s"


class Cluster(ABC):
    """The steps of an orchestrator. Each checks that its command has really brought about the result."""

    client: str
    listing: Command
    # The socket of the daemon that runs the containers.
    engine = "/run/docker.sock"
    deployments = 0

    @abstractmethod
    def launch(self) -> list[subprocess.Popen[bytes]]: ...
    @abstractmethod
    def init(self) -> None: ...
    @abstractmethod
    def answers(self) -> bool: ...
    @abstractmethod
    def create(self, name: str, count: int) -> None: ...
    @abstractmethod
    def scaling(self, name: str, count: int) -> Command: ...
    @abstractmethod
    def updating(self, name: str) -> Command: ...
    @abstractmethod
    def deploying(self, stack: str) -> Command: ...
    @abstractmethod
    def remove(self, name: str) -> None: ...
    @abstractmethod
    def running(self, name: str) -> set[str]: ...

    def expect(self, name: str, count: int, besides: set[str] | None = None) -> set[str]:
        if len((tasks := self.running(name)) - (besides or set())) != count:
            raise RuntimeError(f"the command has returned, but {name} runs {sorted(tasks)}, not {count} new tasks")
        return tasks

    def clear(self, name: str) -> None:
        self.remove(name)
        until(lambda: not json.loads(fetch(self.engine, "/containers/json")))

    def start(self) -> Figures:
        began = time.monotonic()
        self.daemons = self.launch()
        self.init()
        seconds = time.monotonic() - began
        for command in (("import", os.environ["ARCHIVE"], IMAGE), ("push", IMAGE)):
            run("docker", "-H", f"unix://{self.engine}", *command)
        return {"the daemon's start and `init`, s": seconds}

    def deploy(self) -> Figures:
        self.deployments += 1
        command = self.deploying(name := f"shop{self.deployments}")
        first = run(*command)
        tasks = self.expect(name, sum(REPLICAS.values()))
        again = sorted(run(*command) for _ in range(setting("REPEATS", 3, 1) if first < 20 else 1))
        self.expect(name, 0, besides=tasks)
        self.clear(name)
        return {"`stack deploy` of five services, s": first, "the same, unchanged, s": again[len(again) // 2]}

    def scale(self) -> Figures:
        self.create("servers", 1)
        seconds = run(*self.scaling("servers", 5))
        self.expect("servers", 5)
        self.clear("servers")
        return {"`service scale` from 1 to 5, s": seconds}

    def update(self, kind: str) -> Figures:
        self.create(kind, UPDATED)
        former = self.running(kind)
        seconds = run(*self.updating(kind))
        self.expect(kind, UPDATED, besides=former)
        self.clear(kind)
        return {f"`service update` of {UPDATED} {kind}, s": seconds}

    def hold(self) -> Figures:
        self.create("servers", 1)
        return {}

    def services(self) -> Figures:
        return {"`service ls`, ms": 1000 * run(self.client, *self.listing)}

    def restart(self) -> Figures:
        for daemon in reversed(self.daemons):
            daemon.terminate()
            daemon.wait(LIMIT_SECONDS)
        began = time.monotonic()
        self.daemons = self.launch()
        until(self.answers)
        return {"a restart, until the manager answers, s": time.monotonic() - began}


class Docker(Cluster):
    client, listing = "docker", ("service", "ls")
    founding: Command = ("swarm", "init")
    waiting: Command = ("--detach=false",)

    def get(self, path: str) -> Any:
        return json.loads(fetch(self.engine, path))

    def launch(self) -> list[subprocess.Popen[bytes]]:
        return start_docker()

    def init(self) -> None:
        until(lambda: fetch(self.engine, "/_ping"))
        run(self.client, *self.founding, "--advertise-addr", ADDRESS, "--listen-addr", ADDRESS)
        run(self.client, "network", "create", "-d", "overlay", "net")

    def answers(self) -> bool:
        return bool(self.get("/services"))

    def create(self, name: str, count: int) -> None:
        run(self.client, "service", "create", "-d", "--name", name, "--replicas", str(count), "--network", "net",
            "--endpoint-mode", "dnsrr", "--label", f"com.docker.stack.namespace={name}",
            "--container-label", f"com.docker.stack.namespace={name}", IMAGE, *PROGRAMS[name])
        until(lambda: len(self.running(name)) == count)

    def scaling(self, name: str, count: int) -> Command:
        return self.client, "service", "scale", f"{name}={count}"

    def updating(self, name: str) -> Command:
        return self.client, "service", "update", "--env-add", "VERSION=2", name

    def deploying(self, stack: str) -> Command:
        Path("compose.yml").write_text(json.dumps(STACK))
        Path("text").write_text("text")
        return self.client, "stack", "deploy", *self.waiting, "-c", "compose.yml", stack

    def remove(self, name: str) -> None:
        run("docker", "stack", "rm", name)

    def running(self, name: str) -> set[str]:
        filters = {"desired-state": ["running"], "label": [f"com.docker.stack.namespace={name}"]}
        tasks = self.get("/tasks?filters=" + quote(json.dumps(filters)))
        return {task["ID"] for task in tasks if task["Status"]["State"] == "running"}

    def hold(self) -> Figures:
        run("docker", "run", "-d", "--name", "resting", IMAGE, *PROGRAMS["workers"])
        return super().hold()

    def containers(self) -> Figures:
        return run_and_exec(self.client)

    def fill(self) -> Figures:
        run("docker", "service", "create", "-d", "--name", "many", "--replicas", str(LISTED),
            "--constraint", "node.labels.absent==1", IMAGE, "true")
        until(lambda: sum(task["Status"]["State"] == "pending" for task in self.get("/tasks")) >= LISTED)
        return {}

    def tasks(self) -> Figures:
        began = time.monotonic()
        fetch(self.engine, "/tasks")
        return {f"`GET /tasks` with {LISTED:,}, ms": 1000 * (time.monotonic() - began)}


class Swarm(Docker):
    client, engine, founding, waiting = "swarmctl", "/run/swarm/swarm.sock", ("init",), ()

    def launch(self) -> list[subprocess.Popen[bytes]]:
        os.environ["DOCKER_HOST"] = f"unix://{self.engine}"
        return [spawn("swarmd")]

    def route(self, order: str) -> Figures:
        def deploy(version: int) -> float:
            service = {"image": IMAGE, "command": PROGRAMS["servers"], "environment": {"VERSION": str(version)},
                       "x-http": {"host": HOST, "port": 80}, "deploy": {"replicas": UPDATED} | ORDERS[order]}
            Path("routed.yml").write_text(json.dumps({"services": {"web": service}}))
            return run(self.client, "stack", "deploy", "-c", "routed.yml", "routed")

        deploy(1)
        former = self.running("routed")
        seconds = deploy(2)
        self.expect("routed", UPDATED, besides=former)
        urlopen(Request(f"http://{ADDRESS}/", headers={"Host": HOST}), timeout=LIMIT_SECONDS).close()
        self.clear("routed")
        return {routed_row(order): seconds}


class Nomad(Cluster):
    client, listing = "nomad", ("job", "status")
    # One task follows the other without a pause, as in a swarm. Only the stack keeps the default of 10 s.
    UNPAUSED = {"MaxParallel": 1, "MinHealthyTime": 0}

    def get(self, path: str) -> Any:
        with urlopen(f"http://127.0.0.1:4646/v1{path}", timeout=LIMIT_SECONDS) as answer:
            return json.load(answer)

    def launch(self) -> list[subprocess.Popen[bytes]]:
        Path("nomad.hcl").write_text(NOMAD_AGENT)
        docker = start_docker()
        until(lambda: fetch(self.engine, "/_ping"))
        return [*docker, spawn("nomad", "agent", "-config", "nomad.hcl")]

    def init(self) -> None:
        until(lambda: any(node["Status"] == "ready" for node in self.get("/nodes")))

    def answers(self) -> bool:
        return bool(self.get("/jobs"))

    def job(self, name: str, groups: dict[str, int], update: dict[str, int], version: str = "1") -> Command:
        program, *arguments = PROGRAMS.get(name, PROGRAMS["servers"])
        task = {"Name": "app", "Driver": "docker", "Config": {"image": IMAGE, "command": program, "args": arguments},
                "Env": {"VERSION": version}, "Resources": {"CPU": 20, "MemoryMB": 64}}
        members = [{"Name": key, "Count": count, "Tasks": [task], "Update": update} for key, count in groups.items()]
        Path("job.json").write_text(json.dumps({"Job": {"ID": name, "TaskGroups": members}}))
        return "nomad", "job", "run", "-json", "job.json"

    def create(self, name: str, count: int) -> None:
        run(*self.job(name, {name: count}, self.UNPAUSED))

    def scaling(self, name: str, count: int) -> Command:
        return "nomad", "job", "scale", name, str(count)

    def updating(self, name: str) -> Command:
        return self.job(name, {name: UPDATED}, self.UNPAUSED, version="2")

    def route(self, order: str) -> Figures:
        """Nomad has no reverse proxy, so both rows get its update of plain servers."""
        [seconds] = self.update("servers").values()
        return {routed_row(order): seconds}

    def deploying(self, stack: str) -> Command:
        return self.job(stack, REPLICAS, {"MaxParallel": 1})

    def remove(self, name: str) -> None:
        run("nomad", "job", "stop", "-detach", "-purge", name)

    def running(self, name: str) -> set[str]:
        tasks = self.get(f"/job/{name}/allocations")
        return {task["ID"] for task in tasks if (task["ClientStatus"], task["DesiredStatus"]) == ("running", "run")}


class Podman:
    def hold(self) -> Figures:
        Path("/etc/containers/containers.conf").write_text(
            '[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "file"\nruntime = "crun"\n')
        run("podman", "import", os.environ["ARCHIVE"], IMAGE)
        run("podman", "run", "-d", "--name", "resting", IMAGE, *PROGRAMS["workers"])
        return {}

    def containers(self) -> Figures:
        return run_and_exec("podman")


def serve(system: object) -> None:
    """Starts the machine's registry, and answers each line of the input by the system's method of that name."""
    Path("registry.yml").write_text(json.dumps({
        "version": "0.1", "http": {"addr": REGISTRY}, "log": {"level": "error", "accesslog": {"disabled": True}},
        "storage": {"filesystem": {"rootdirectory": "/var/lib/registry"}}}))
    spawn("docker-registry", "serve", "registry.yml")
    until(lambda: urlopen(f"http://{REGISTRY}/v2/", timeout=LIMIT_SECONDS))
    for line in sys.stdin:
        step, *arguments = line.split()
        print(json.dumps(getattr(system, step)(*arguments) if hasattr(system, step) else {}), flush=True)


if __name__ == "__main__":
    serve({kind.__name__: kind for kind in (Swarm, Docker, Nomad, Podman)}[sys.argv[1]]())
