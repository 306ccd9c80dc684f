#!/usr/bin/env python3
"""migration.py PROGRAMS [ledger] [kills] [shop]: moves stacks between Docker's daemon and swarmd, on two machines.

ledger  refusals, a take-over and a return of ledger.yml, and what arrives
kills   the same, with swarmctl killed at KILLS (12) moments that SEED (1) chooses, then finished or undone
shop    the shop under orders; needs the images that Tests/scenarios/shop/shop.sh has built, and is skipped without them

Needs root, docker.io and busybox-static. Docker's services use no virtual IPs and no routing mesh, which need IPVS.
"""
import contextlib
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import time

from machines import expect, run, two_machines, wait, workspace
from visitors import Orders, request

HERE = os.path.dirname(os.path.abspath(__file__))
SHOP = os.path.join(HERE, "../../../.build/shop")
MIGRATE = ["swarmctl", "-H", "ssh://m1", "migrate", "docker", "--from", "ssh://m1"]
NODES = ["--nodes", "ssh://{node}"]
OTHER = {"docker": "swarmd", "swarmd": "docker"}
OPTION = {"swarmd": "--take-over", "docker": "--back"}
LEDGER = ["ledger", "neighbour"]
MARK = b"clear-text-of-the-secret"
SECRET = b"\x00\xff\r\n" + MARK + bytes(range(256)) * 400


def migrate(*arguments, status=0, nodes=NODES):
    output = run("sh", "-c", 'exec "$@" 2>&1', "sh", *MIGRATE, *nodes, *arguments, status=status).decode()
    print(f"$ migrate docker {' '.join(arguments)}\n{output}", flush=True)
    expect(MARK.decode() in output, False, "the output has the secret")
    return output


def refused(text, *arguments, **options):
    expect(text in migrate(*arguments, status=1, **options), True, f"the refusal says {text!r}")


def import_busybox(machines, folder):
    root = f"{folder}/box"
    for name in ("bin", "etc"):
        os.makedirs(f"{root}/{name}")
    shutil.copy(shutil.which("busybox"), f"{root}/bin")
    for name in set(run("busybox", "--list").decode().split()) - {"busybox"}:
        os.symlink("busybox", f"{root}/bin/{name}")
    machines[0].docker("import", "-", "box:1", input=run("tar", "-C", root, "-c", "."))
    machines[1].docker("load", input=machines[0].client("docker", "save", "box:1"))


class Ledger:
    """The stack of ledger.yml, and a service outside of it that shares a network with it."""

    def __init__(self, machines, folder):
        self.machines, self.folder, self.witness = machines, folder, f"{folder}/witness"
        self.first, self.second = first, second = machines
        os.mkdir(self.witness)
        import_busybox(machines, folder)
        first.docker("node", "update", "--label-add", "disk=ssd", "m1")
        first.docker("secret", "create", "key", "-", input=SECRET)
        first.docker("config", "create", "site", "-", input=b"a config\n")
        first.docker("network", "create", "-d", "overlay", "--subnet", "10.9.8.0/24", "shared")
        # An outdated volume on the other node, which neither side may start on.
        first.docker("run", "--rm", "--network", "none", "-v", "ledger_data:/data", "box:1", "touch", "/data/outdated")
        # The database starts on m2, although no constraint keeps it there.
        first.docker("node", "update", "--availability", "pause", "m1")
        first.docker("stack", "deploy", "--resolve-image", "never", "-c", f"{HERE}/ledger.yml", "ledger",
                     env={**os.environ, "WITNESS": self.witness})
        wait("the database runs", lambda: self.lines("db"))
        first.docker("node", "update", "--availability", "active", "m1")
        first.docker("service", "create", "-d", "--no-resolve-image", "--name", "neighbour", "--network", "shared",
                     "--endpoint-mode", "dnsrr", "--stop-signal", "KILL", "box:1", "sleep", "100000")
        wait("the services run", lambda: all(self.lines(name) for name in ("db", "unnamed", "once")))
        wait("the one-shot service has ended", lambda: "Complete" in first.docker("service", "ps", "ledger_once"))
        self.in_db("docker", "cd /data; mkdir -m 750 d; echo x >d/f; ln d/f hard; ln -s /nowhere link; chmod 4711 d/f; "
                             "chown -h 70:71 . d link; chmod 1770 .; touch -d 2020-01-02 d/f; mkfifo pipe; "
                             "head -c 20000000 /dev/urandom >large")
        self.files, self.specs = self.listing("docker"), self.docker_specs()
        self.check("docker")

    def lines(self, name):
        if not os.path.exists(f"{self.witness}/{name}"):
            return []
        with open(f"{self.witness}/{name}") as file:
            return file.read().split()

    def in_db(self, side, script):
        (container,) = self.second.containers(side, "ledger_db")
        return self.second.client(side, "exec", container.decode(), "sh", "-c", script)

    def listing(self, side):
        return self.in_db(side, "cd /data; stat -c '%N %a %u:%g %F' . d link pipe /run/secrets/key; "
                                "stat -c '%n %a %h %Y' d/f hard; sha256sum large /site /run/secrets/key")

    def docker_specs(self):
        """All but that of the service whose volume gets a name."""
        names = ["ledger_db", "ledger_web", "ledger_once", "neighbour"]
        return [service["Spec"] for service in json.loads(self.first.docker("service", "inspect", *names))]

    def check(self, side):
        """Everything runs on one side only, and the writers have continued where they were."""
        for service, count in {"ledger_db": 1, "ledger_unnamed": 1, "ledger_web": 2, "neighbour": 1}.items():
            wait(f"{service} runs on {side}",
                 lambda s=service, c=count: sum(len(machine.containers(side, s)) for machine in self.machines) == c)
            for machine in self.machines:
                expect(machine.containers(OTHER[side], service), [], f"{service} on {OTHER[side]}")
        for name in ("db", "unnamed"):
            before = len(self.lines(name))
            wait(f"{name} writes", lambda n=name, b=before: len(self.lines(n)) > b)
            numbers = self.lines(name)
            expect(numbers, [str(number) for number in range(len(numbers))], f"the witness of {name}")
        expect(self.lines("once"), ["ran"], "the runs of the one-shot service")
        expect(self.listing(side), self.files, "the files")
        expect(int(self.in_db(side, "ls /data | grep -c last-; true")) <= 1, True, "deleted files stay deleted")
        for machine in self.machines:
            wait("the port answers", lambda m=machine: request(m.address, 8081, "GET", "/hostname") == 200)
            for daemon in machine.sockets:
                wait("the helpers are gone", lambda m=machine, d=daemon: not m.client(
                    d, "ps", "-aq", "--filter", "label=swarm.migration.helper"))
        if side == "docker":
            expect(self.docker_specs(), self.specs, "Docker's specs")
            expect(self.first.swarmctl("service", "ls", "-q"), "", "the services here")

    def remove_returned_volumes(self):
        for machine in self.machines:
            for name in machine.swarmctl("volume", "ls", "-q").split():
                wait(f"{name} is removed", lambda m=machine, n=name: m.swarmctl("volume", "rm", n, status=None))

    def move(self, side):
        migrate(OPTION[side], *LEDGER)
        self.check(side)

    def there_and_back(self):
        report = migrate("--dry-run", "--output", f"{self.folder}/stacks")
        expect("Must move together:\n  ledger neighbour\n" in report, True, "the report has the group")
        expect("deploying the file changes" in report, False, "the compose file differs from the services")
        self.first.swarmctl("stack", "config", "-c", f"{self.folder}/stacks/ledger.yml")
        refused("shares the network shared with neighbour", "--take-over", "ledger")
        refused("Docker's node m2 may have tasks or data", "--take-over", *LEDGER, nodes=[])
        os.symlink(self.first.sockets["docker"], f"{self.folder}/m2.sock")
        wrong = f"unix://{self.folder}/{{node}}.sock"
        refused("is another node's", "--take-over", *LEDGER, nodes=[*NODES, "--docker-nodes", wrong])
        refused("has no stack nothing", "--take-over", "nothing")
        expect(self.first.swarmctl("secret", "ls", "-q"), "", "the secrets after refusals")
        migrate()
        self.check("docker")
        self.move("swarmd")
        expect(self.in_db("swarmd", "cat /run/secrets/key"), SECRET, "the secret")
        expect("10.9.8.0/24" in self.first.swarmctl("network", "inspect", "shared"), True, "the subnet is kept")
        self.move("swarmd")
        self.first.swarmctl("service", "update", "--env-add", "NEW=1", "neighbour")
        refused("neighbour would get Docker's former variables", "--back", *LEDGER)
        refused("these stacks move together", "--back", "ledger")
        migrate("--back", "--force", *LEDGER)
        self.check("docker")
        expect("ledger_data-aside-" in self.second.docker("volume", "ls", "-q"), True, "Docker's former data is kept")
        refused("volume ledger_data exists here", "--take-over", *LEDGER)
        self.remove_returned_volumes()
        found = run("grep", "-rlsaF", "-D", "skip", MARK.decode(), self.folder, status=None)
        expect(found, b"", "files with the secret's clear text")

    def kill(self, side, lines, seconds):
        """Kills a move after it has printed some lines, which spreads the moments over its steps at any speed."""
        with subprocess.Popen([*MIGRATE, *NODES, OPTION[side], *LEDGER], stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.DEVNULL) as process:
            seen = [process.stdout.readline().strip() for _ in range(lines)]
            time.sleep(seconds)
            process.kill()
        print(f"killed {OPTION[side]} {seconds:.2f} s after {seen[-1]!r}", flush=True)

    def helper_services(self):
        return self.first.docker("service", "ls", "-q", "--filter", "label=swarm.migration.helper")

    def kills(self):
        chance, side = random.Random(int(os.environ.get("SEED", 1))), "docker"
        self.first.swarmctl("secret", "rm", "key", status=None)
        with subprocess.Popen([*MIGRATE, *NODES, "ledger"]) as process:
            wait("the secrets' helper exists", lambda: process.poll() is not None or self.helper_services())
            process.kill()
        migrate("ledger")
        expect(self.helper_services(), "", "Docker's helper services")
        self.remove_returned_volumes()
        for number in range(int(os.environ.get("KILLS", 12))):
            goal = OTHER[side]
            self.kill(goal, chance.randint(1, 4 if goal == "swarmd" else 6), chance.random() ** 2)
            label = '{{.Label "swarm.migration.phase"}}'
            phases = self.first.client("swarmd", "config", "ls", "--format", label).split()
            # Every other run is undone, unless a return is past the point where it can only be finished.
            if number % 2 or (goal == "docker" and phases in ([], [b"restarting"])):
                side = goal
            print(f"the journal says {phases}; continuing with {OPTION[side]}", flush=True)
            self.move(side)
            if side == "docker":
                self.remove_returned_volumes()
        if side == "swarmd":
            self.move("docker")
            self.remove_returned_volumes()

    def overtaken(self):
        """A command that wakes up after another has finished its take-over must not copy the volumes again."""
        with subprocess.Popen([*MIGRATE, *NODES, "--take-over", *LEDGER], stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.PIPE) as process:
            expect(process.stdout.readline(), "Stopping ledger neighbour on Docker\n", "the first step")
            process.send_signal(signal.SIGSTOP)
            try:
                self.move("swarmd")
            finally:
                process.send_signal(signal.SIGCONT)
            expect("has continued this migration" in process.communicate()[1], True, "the earlier command stops")
        self.check("swarmd")


def other_modes(machines):
    """Ports of the routing mesh, a job, the host's network, and a volume for each replica."""
    first = machines[0]
    create = ["service", "create", "-d", "--no-resolve-image", "--stop-signal", "KILL", "--constraint",
              "node.id==" + first.docker("info", "-f", "{{.Swarm.NodeID}}"), "-l", "com.docker.stack.namespace=modes"]
    first.docker(*create, "--name", "modes_mesh", "-p", "8090:80", "box:1", "httpd", "-f", "-p", "80", "-h", "/etc")
    first.docker(*create, "--name", "modes_job", "--mode", "replicated-job", "box:1", "true")
    first.docker(*create, "--name", "modes_host", "--network", "host", "--mount", "src=slot-{{.Task.Slot}},dst=/v",
                 "--replicas", "2", "box:1", "sh", "-c", "echo start >>/v/starts; exec sleep 100000")
    states = ["--filter", "name=modes", "--format", "{{.Replicas}}"]
    wait("the services run", lambda: first.docker("service", "ls", *states) == "2/2\n0/1 (1/1 completed)\n1/1")
    migrate("--take-over", "modes")
    for machine in machines:
        wait("Docker has released the port", lambda m=machine: request(m.address, 8090, "GET", "/hostname") == 200)
    migrate("--back", "modes")
    starts = [first.docker("exec", container.decode(), "cat", "/v/starts")
              for container in first.containers("docker", "modes_host")]
    expect(starts, ["start\nstart\nstart"] * 2, "the starts of the replicas")
    expect(len(first.docker("service", "ps", "-q", "modes_job").split()), 1, "the job's runs")
    expect("*:8090->80/tcp" in first.docker("service", "ls"), True, "Docker publishes the port again")
    first.docker("stack", "rm", "modes")


def deploy_shop(machine):
    """Docker's client does not read the shop's file, so swarmctl renders it, and a second file adapts it."""
    text = run("swarmctl", "stack", "config", "-c", "compose.yml", cwd=f"{SHOP}/source").decode()
    dropped = r"^(name|    (build|depends_on|restart|ports|x-sticky)):.*\n((     |    -).*\n)*"
    text = re.sub(dropped, "", text, flags=re.M)
    deploy = {"endpoint_mode": "dnsrr", "placement": {"constraints": ["node.hostname==m1"]}}
    services = {name: {"deploy": deploy} for name in ("db", "redis", "web", "worker", "nginx")}
    services["migrate"] = {"deploy": {**deploy, "restart_policy": {"condition": "on-failure"}}}
    # Without a virtual IP, nginx keeps the addresses of web's first tasks, so a busy machine must not replace them.
    services["web"]["healthcheck"] = {"retries": 1000}
    services["nginx"]["ports"] = [{"target": 80, "published": 8080, "mode": "host"}]
    files = {f"{machine.folder}/shop.yml": f'version: "3.8"\n{text}',
             f"{machine.folder}/docker.yml": json.dumps({"version": "3.8", "services": services})}
    for path, content in files.items():
        with open(path, "w") as file:
            file.write(content)
    machine.docker("load", "-i", f"{SHOP}/images.tar")
    machine.docker("stack", "deploy", "--resolve-image", "never", "-c", ",".join(files), "shop")
    wait("the shop's tables exist", lambda: "Complete" in machine.docker("service", "ps", "shop_migrate"))


def shop(machine):
    deploy_shop(machine)
    orders = Orders(machine.address)
    orders.start()
    orders.await_more()
    for side in ("swarmd", "docker"):
        first = len(orders.acknowledged) - 1
        migrate(OPTION[side], "shop")
        orders.await_more()
        items = [item for item, _ in orders.acknowledged]
        (database,) = machine.containers(side, "shop_db")
        rows = machine.client(side, "exec", database.decode(), "psql", "-U", "shop", "-Atc", "select item from orders")
        expect(set(items) - set(rows.decode().split()), set(), "lost orders")
        expect(machine.containers(OTHER[side], "shop_db"), [], "the database on the other side")
        away = orders.longest_gap(first)
        print(f"{OPTION[side]}: the shop was away for {away:.1f} s, and has all {len(items)} orders", flush=True)
    orders.is_over = True


@contextlib.contextmanager
def tasks_on_failure(manager):
    try:
        yield
    except AssertionError:
        for side in manager.sockets:
            services = manager.client(side, "service", "ls", "-q", status=None).decode().split()
            print(side, manager.client(side, "service", "ps", "--no-trunc", *services, status=None).decode(), sep="\n")
        raise


def main(programs, *parts):
    parts = parts or ("ledger", "kills", "shop")
    if set(parts) - {"ledger", "kills", "shop"}:
        sys.exit(__doc__)
    if os.getpid() != 1:
        os.execv(f"{HERE}/../../harness/inside.sh", ["inside.sh", sys.executable, *sys.argv])
    if "shop" in parts and not os.path.exists(f"{SHOP}/images.tar"):
        print("skipped: the shop, whose images Tests/scenarios/shop/shop.sh builds")
        if not (parts := [part for part in parts if part != "shop"]):
            return
    with workspace(programs) as folder, two_machines(folder) as machines, tasks_on_failure(machines[0]):
        if "shop" in parts:
            shop(machines[0])
            machines[0].docker("stack", "rm", "shop")
            machines[0].swarmctl("stack", "rm", "shop")
        if {"ledger", "kills"} & set(parts):
            ledger = Ledger(machines, folder)
            if "ledger" in parts:
                ledger.there_and_back()
                other_modes(machines)
            if "kills" in parts:
                ledger.kills()
                ledger.overtaken()
    print("passed")


if __name__ == "__main__":
    main(*sys.argv[1:])
