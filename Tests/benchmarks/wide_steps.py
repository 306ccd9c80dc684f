"""wide_steps.py KIND: does the steps of wide.py on one machine.

The usual size is a stack of five running services with a log of 1,000 lines, two stacks at rest, 100 tasks that wait
for a node, and five each of secrets, configs, volumes, networks, images and ended containers.
"""
import json
import os
import random
import re
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from http.cookiejar import CookieJar
from pathlib import Path
from string import ascii_lowercase
from typing import Any
from urllib.request import HTTPCookieProcessor, build_opener

from cluster import setting
from systems import IMAGE, LIMIT_SECONDS, PROGRAMS, Docker, Figures, Swarm, run, serve, until

SEED = setting("SEED", 1, 1)
ROWS = re.compile(os.environ.get("ROWS", ""))
# A line's commands run in order, and leave the machine as it was.
COMMANDS = """
version
info
system df
node ls
node ps
node inspect self
service ls
service ps many
service inspect shop_web
service logs shop_web
service create -d --name s --replicas 0 IMAGE; service update -d --env-add A=1 s; service rollback -d s; service rm s
service scale -d many=MANY
stack ls
stack services shop
stack ps shop
stack config -c shop.yml
stack deploy --detach=true -c shop.yml shop
secret ls
secret create new text; secret inspect new; secret rm new
config ls
config create new text; config inspect new; config rm new
network ls
network inspect --verbose shop_default
network create -d overlay new; network rm new
volume ls
volume create new; volume inspect new; volume rm new
image ls
image inspect IMAGE
image history IMAGE
image tag IMAGE new:1; image rm new:1
image pull IMAGE
ps -a
inspect resting
top resting
logs resting
exec resting true
run --rm IMAGE true
"""
OWN_COMMANDS = """
status
http ls
user ls
service history shop_web
stack status shop
stack diff -c shop.yml shop
stack history shop
stack export shop
stack wait shop
"""
PAGES = """
cluster tasks services/SERVICE nodes/NODE/tasks nodes/NODE/drain curves?span=hour stack?name=shop history?name=shop
data?name=shop variables?name=shop logs?service=SERVICE&follow=0 objects/secrets objects/configs objects/networks
objects/volumes objects/images
"""


def processor_seconds() -> float:
    """The machine's cgroup includes its daemons, clients and containers."""
    path = next(path for path in map(Path, ("/sys/fs/cgroup/unified", "/sys/fs/cgroup")) if path.exists())
    return int((path / "cpu.stat").read_text().split()[1]) / 1e6


def timed(client: str, row: str, work: Callable[[], object]) -> Figures:
    used, began = processor_seconds(), time.monotonic()
    work()
    return {f"elapsed {client} {row}": 1000 * (time.monotonic() - began),
            f"processor {client} {row}": 1000 * (processor_seconds() - used)}


class Wide:
    def __init__(self, system: Docker) -> None:
        self.system = system
        self.size = 0
        self.chance = random.Random(SEED)
        self.services: dict[str, Any] = {}
        self.browser = build_opener(HTTPCookieProcessor(CookieJar()))
        self.dashboard = ""

    def word(self) -> str:
        return "".join(self.chance.choices(ascii_lowercase, k=self.chance.randint(6, 14)))

    def service(self, replicas: int) -> dict[str, Any]:
        def pairs(most: int) -> dict[str, str]:
            return {self.word(): self.word() for _ in range(self.chance.randint(1, most))}

        return {"image": IMAGE, "command": PROGRAMS["workers"], "environment": pairs(20),
                "deploy": {"replicas": replicas, "endpoint_mode": "dnsrr", "labels": pairs(6)}}

    def deploy(self, stack: str, services: dict[str, Any]) -> None:
        Path(f"{stack}.yml").write_text(json.dumps({"version": "3.8", "services": services}))
        run(self.system.client, "stack", "deploy", "--detach=true", "-c", f"{stack}.yml", stack)

    def boot(self) -> Figures:
        self.system.start()
        Path("text").write_text("text")
        run("docker", "run", "-d", "--name", "resting", IMAGE, *PROGRAMS["workers"])
        run("docker", "service", "create", "-d", "--name", "many", "--constraint", "node.labels.absent==1", IMAGE, "sh")
        return {}

    def grow(self, size: str) -> Figures:
        added, self.size = int(size) - self.size, int(size)
        for name in [self.word() for _ in range(5 * added)]:
            self.services[name if self.services else "web"] = self.service(replicas=1)
            for command in (f"secret create {name} text", f"config create {name} text", f"volume create {name}",
                            f"network create -d overlay {name}", f"run --network none --name {name} {IMAGE} true"):
                run("docker", *command.split())
            run("docker", "import", "--change", f"ENV NAME={name}", os.environ["ARCHIVE"], f"{name}:1")
        for _ in range(2 * added):
            self.deploy(self.word(), {self.word(): self.service(replicas=0) for _ in range(2)})
        self.deploy("shop", self.services)
        waiting = 100 * self.size
        run("docker", "service", "scale", "-d", f"many={waiting}")
        until(lambda: len(self.system.running("shop")) == len(self.services))
        until(lambda: [task["Status"]["State"] for task in self.system.get("/tasks")].count("pending") >= waiting)
        [web] = subprocess.check_output(["docker", "ps", "-qf", "name=shop_web."], text=True).split()
        for container in (web, "resting"):
            run("docker", "exec", container, "sh", "-c", f"yes {self.word() * 8} | head -{1000 * added} >/proc/1/fd/1")
        return {}

    def commands(self, client: str) -> Figures:
        if client not in ("docker", self.system.client):
            return {}
        figures: Figures = {}
        for line in filter(ROWS.search, (COMMANDS + OWN_COMMANDS * (client == "swarmctl")).splitlines()):
            for command in filter(None, line.split("; ")):
                words = command.replace("IMAGE", IMAGE).replace("MANY", str(100 * self.size)).split()
                # `status` exits with 2 for the waiting tasks.
                program = ["sh", "-c", '"$@" || [ $? = 2 ]', "sh", client] if command == "status" else [client]
                figures |= timed(client, f"`{command}`", partial(run, *program, *words))
        return figures

    def visit(self, address: str) -> None:
        with self.browser.open(address, timeout=LIMIT_SECONDS) as answer:
            answer.read()

    def open_dashboard(self) -> str:
        self.server = subprocess.Popen(
            ["swarmctl", "dashboard"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True)
        for line in self.server.stdout or []:
            if link := re.search(r"(http://127\.0\.0\.1:\d+)/\S*", line):
                self.visit(link[0])
                return link[1]
        raise RuntimeError("swarmctl dashboard has printed no link")

    def pages(self) -> Figures:
        if self.system.client != "swarmctl":
            return {}
        self.dashboard = self.dashboard or self.open_dashboard()
        service, node = self.system.get("/services/shop_web")["ID"], self.system.get("/nodes")[0]["ID"]
        figures: Figures = {}
        for page in PAGES.split():
            if ROWS.search(row := f"dashboard: `/{page}`"):
                address = f"{self.dashboard}/{page}".replace("SERVICE", service).replace("NODE", node)
                figures |= timed("dashboard", row, partial(self.visit, address))
        return figures


serve(Wide({"Swarm": Swarm, "Docker": Docker}[sys.argv[1]]()))
