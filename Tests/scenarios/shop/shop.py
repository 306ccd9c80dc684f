#!/usr/bin/env python3
"""shop.py PROGRAMS SHOP FOLDER: checks whether a real shop loses requests or orders during cluster maintenance; shop.sh
prepares it.

Three nodes run the application in the directory SHOP, whose compose file has nothing specific to this product. From
outside it gets RATE (50) requests per second through nginx for a page that needs no database, half on new and half on
keep-alive connections, and ORDERS (5) orders per second, each with a unique text. Meanwhile its web service is updated
UPDATES (20) times, every fourth time to a version that does not start or never becomes healthy; each node is drained;
the service is scaled to one task and back; and every swarmd is replaced.

A loss is a request without the right response (see web-load.py), an order that fails although database and queue are
up, or an acknowledged order that is not in the database. Database and queue each have their volume on one node, and are
down while it is drained. Each loss is printed with the step in progress. Exits with 1 on any loss. "Overload" is the
share of time in which some process waited for a CPU: near 100 % the shop cannot keep up under any orchestrator. FOLDER
is the lab's directory.
"""
import http.client
import itertools
import os
import shutil
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, f"{os.path.dirname(os.path.abspath(__file__))}/../../benchmarks")
from cluster import Diary, Lab, Load, setting, table  # noqa: E402

RATE = setting("RATE", 50.0, 50)
ORDERS = setting("ORDERS", 5.0, 5)
UPDATES = setting("UPDATES", 20, 5)
PORT = 8080
PAGE = "healthz"
# Timeout for a step, which normally takes seconds.
STEP_SECONDS = 240
# Longer than the shop itself waits for its database and queue.
ORDER_SECONDS = 15
UPGRADE_PAUSE_SECONDS = 5
# Log lines saved per task after a loss.
LOG_LINES = 20000
IMAGES = {"shop/postgres:15": "postgres", "shop/redis:7": "redis", "shop/nginx:1": "nginx"}
VERSIONS = ["1", "2", "bad", "sick"]
DATA = {"shop_db", "shop_redis"}


def waited_seconds():
    """Returns how long some process has waited for a CPU. An overloaded machine loses requests on its own."""
    try:
        with open("/proc/pressure/cpu") as pressure:
            return int(pressure.readline().rpartition("=")[2]) / 1e6
    except OSError:
        # Not every kernel reports this.
        return 0.0


class Orders(threading.Thread):
    """Orders one after the other, at each node in turn."""

    def __init__(self, addresses, diary):
        super().__init__(daemon=True)
        self.addresses, self.diary = itertools.cycle(addresses), diary
        self.acknowledged = set()
        self.is_over = False
        # Set while the database or the queue cannot be up.
        self.is_data_away = False
        self.count_anew()

    def count_anew(self):
        self.sent = self.refused = self.lost = 0

    def count(self):
        """Returns the orders sent, refused while the database was down, and lost since the previous call."""
        counts = self.sent, self.refused, self.lost
        self.count_anew()
        return counts

    def run(self):
        for number in itertools.count(1):
            due = time.monotonic() + 1 / ORDERS
            if self.is_over:
                return
            self.order(f"tea {number}")
            time.sleep(max(0, due - time.monotonic()))

    def order(self, item):
        was_away, begin = self.is_data_away, time.monotonic()
        problem = self.send(next(self.addresses), item)
        self.sent += 1
        if not problem:
            self.acknowledged.add(item)
        elif was_away or self.is_data_away:
            self.refused += 1
        else:
            self.lost += 1
            print(f"{begin - self.diary.began:7.1f} s  LOST ({item}): {problem} after {time.monotonic() - begin:.1f} s; "
                  f"went on: {self.diary.during(begin, time.monotonic())}", flush=True)

    def send(self, address, item):
        """Sends an order. Returns None if it was acknowledged, else the reason."""
        connection = http.client.HTTPConnection(address, PORT, timeout=ORDER_SECONDS)
        try:
            connection.request("POST", "/order", f"item={item}", {"Content-Type": "application/x-www-form-urlencoded"})
            answer = connection.getresponse()
            answer.read()
            return None if answer.status == 201 else f"{answer.status} {answer.reason}"
        except (OSError, http.client.HTTPException) as error:
            return f"{type(error).__name__}: {error}"
        finally:
            connection.close()

    def end(self):
        self.is_over = True
        self.join()


class Shop:
    """The application on the lab's nodes, managed by the commands that people type."""

    def __init__(self, lab, source, diary):
        self.lab, self.source, self.diary = lab, source, diary
        self.version, self.log = VERSIONS[0], open(f"{source}/../commands.log", "w")

    def swarmctl(self, *arguments, expected=0, node="n1", **variables):
        """Runs swarmctl and returns its output."""
        began = time.monotonic()
        result = subprocess.run(
            [self.lab.swarmctl, *arguments], cwd=self.source, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env={**os.environ, "DOCKER_HOST": f"unix://{self.lab.folder}/{node}/swarm.sock", **variables})
        line = " ".join([f"{name}={value}" for name, value in variables.items()] + ["swarmctl", *arguments])
        print(f"$ {line}\n{result.stdout}exit code {result.returncode} after {time.monotonic() - began:.1f} s", file=self.log, flush=True)
        if result.returncode != expected:
            raise RuntimeError(f"{line}: exit code {result.returncode} in place of {expected}: {result.stdout[-2000:]}")
        return result.stdout

    def get(self, path, **query):
        return self.lab.api("n1").call("GET", path, query=query)

    def wait(self, what, condition):
        deadline = time.monotonic() + STEP_SECONDS
        while not condition():
            if time.monotonic() > deadline:
                raise RuntimeError(f"not so after {STEP_SECONDS} s: {what}: {self.swarmctl('stack', 'ps', 'shop')}")
            time.sleep(0.2)

    # Setup and state.

    def build(self):
        """Builds the images once; later runs load the saved archive."""
        saved = f"{self.source}/../images.tar"
        if os.path.exists(saved):
            self.swarmctl("load", "-i", saved)
            return
        self.swarmctl("image", "import", "debian12.tar", "debian:12")
        build = ["build", "-q", "--build-context", "debs=debs", "--build-context", "wheels=wheels"]
        for name, folder in IMAGES.items():
            self.swarmctl(*build, "-t", name, folder)
        for version in VERSIONS:
            self.swarmctl(*build, "-t", f"shop/web:{version}", "--build-arg", f"VERSION={version}", "web")
        self.swarmctl("save", "-o", f"{saved}.new", *IMAGES, *(f"shop/web:{version}" for version in VERSIONS))
        os.rename(f"{saved}.new", saved)

    def deploy(self, version, *options, **expectation):
        self.swarmctl("stack", "deploy", "-c", "compose.yml", "-c", "two.yml", *options, "shop", TAG=version, **expectation)

    def rows(self):
        return set(self.swarmctl("exec", "shop_db", "psql", "-U", "shop", "-Atc", "select item from orders").splitlines())

    def tasks(self, **filters):
        """Returns the running tasks, whatever their desired state."""
        return [task for task in self.get("/tasks", filters=filters) if task["Status"]["State"] == "running"]

    def is_complete(self):
        """Whether each service has the tasks that it should have."""
        states = [service["ServiceStatus"] for service in self.get("/services", status="true")]
        return all(state["RunningTasks"] + state["CompletedTasks"] == state["DesiredTasks"] for state in states)

    def keep_logs(self):
        """Saves logs for diagnosing a loss."""
        folder = f"{self.source}/.."
        for node in self.lab.nodes:
            log = f"{self.lab.folder}/{node}/swarmd.log"
            if os.path.exists(log):
                shutil.copy(log, f"{folder}/{node}.log")
        for service in ("web", "nginx", "db"):
            with open(f"{folder}/{service}.log", "w") as log:
                subprocess.run(
                    [self.lab.swarmctl, "-H", f"unix://{self.lab.folder}/n1/swarm.sock", "service", "logs", "--timestamps",
                     "--tail", str(LOG_LINES), f"shop_{service}"],
                    stdout=log, stderr=subprocess.STDOUT, timeout=STEP_SECONDS)

    # Maintenance steps.

    def update(self, number):
        """Every fourth update fails, every third one is a deployment of the whole stack."""
        working = "2" if self.version == "1" else "1"
        version = working if number % 4 else VERSIONS[2 + number // 4 % 2]
        is_broken, is_deployment = version != working, number % 3 == 0
        self.diary.say(f"update {number} of {UPDATES}: {'deploys' if is_deployment else 'changes web to'} version {version}")
        expected = 2 if is_broken else 0
        if is_deployment:
            self.deploy(version, "--on-failure", "rollback", expected=expected)
        else:
            self.swarmctl("service", "update", "--image", f"shop/web:{version}", "shop_web", expected=expected)
        if not is_broken:
            self.version = version
        images = {task["Spec"]["ContainerSpec"]["Image"].split("@")[0]
                  for task in self.tasks(service=["shop_web"], **{"desired-state": ["running"]})}
        if images != {f"shop/web:{self.version}"}:
            raise RuntimeError(f"after update {number} shop_web runs {images} in place of version {self.version}")

    def updates(self, _):
        for number in range(1, UPDATES + 1):
            self.update(number)

    def drains(self, orders):
        for node in self.get("/nodes"):
            name = node["Description"]["Hostname"]
            services = {service["ID"]: service["Spec"]["Name"] for service in self.get("/services")}
            held = DATA & {services[task["ServiceID"]] for task in self.tasks(node=[name])}
            self.diary.say(f"drains {name}" + "".join(f", which has the volume of {service}" for service in sorted(held)))
            orders.is_data_away = bool(held)
            self.swarmctl("node", "update", "--availability", "drain", name)
            self.wait(f"{name} is empty", lambda name=name: not self.tasks(node=[name]))
            self.diary.say(f"{name} takes tasks again")
            self.swarmctl("node", "update", "--availability", "active", name)
            self.wait("all services are complete", self.is_complete)
            orders.is_data_away = False

    def scaling(self, _):
        for count in (1, 2):
            self.diary.say(f"scales web to {count}")
            self.swarmctl("service", "scale", f"shop_web={count}")
            self.wait(f"{count} tasks run", lambda count=count: len(self.tasks(service=["shop_web"])) == count)

    def upgrades(self, _):
        """Upgrades as the package does: swarmd gets SIGTERM, and the new program starts. The leader is upgraded
        last."""
        new = f"{self.lab.folder}/new"
        os.mkdir(new)
        for program in ("swarmd", "container-init"):
            shutil.copy(f"{os.path.dirname(self.lab.swarmctl)}/{program}", new)
        leader = self.lab.leader()
        for node in sorted(self.lab.nodes, key=lambda node: node == leader):
            self.diary.say(f"upgrades {node}")
            daemon = self.lab.daemon(node)
            os.kill(daemon, signal.SIGTERM)
            self.wait(f"swarmd of {node} has ended", lambda daemon=daemon: not os.path.exists(f"/proc/{daemon}"))
            self.lab.run("lab", "start", "--dir", self.lab.folder, "--swarmd", f"{new}/swarmd",
                         "--container-init", f"{new}/container-init", node)
            self.wait("all managers are reachable", self.are_ready)
            program = os.readlink(f"/proc/{self.lab.daemon(node)}/exe")
            if program != f"{new}/swarmd":
                raise RuntimeError(f"{node} runs {program} after its upgrade")
            # Give faults of the new network process time to show under load.
            time.sleep(UPGRADE_PAUSE_SECONDS)

    def are_ready(self):
        try:
            nodes = self.get("/nodes")
        except (OSError, RuntimeError, http.client.HTTPException):
            # The cluster may briefly have no leader.
            return False
        return all(node["Status"]["State"] == "ready" and node["ManagerStatus"]["Reachability"] == "reachable" for node in nodes)


class Trial:
    """Runs the phases under load and counts for each."""

    def __init__(self, shop, lab, diary):
        self.shop, self.diary = shop, diary
        addresses = [f"{lab.prefix}.{11 + index}" for index in range(len(lab.nodes))]
        self.load = Load(lab, "outside", RATE, [f"nginx={','.join(addresses)}:{PORT}/{PAGE}"], diary)
        self.orders = Orders(addresses, diary)
        self.orders.start()
        self.lines, self.lost, self.requests, self.missing = [], 0, 0, set()

    def run(self, name, work):
        self.diary.say(f"{name} begin")
        began, waited = time.monotonic(), waited_seconds()
        work(self.orders)
        seconds = time.monotonic() - began
        overload = (waited_seconds() - waited) / seconds
        lanes = self.load.count()
        sent, refused, lost = self.orders.count()
        acknowledged = set(self.orders.acknowledged)
        rows = self.shop.rows()
        missing = acknowledged - rows - self.missing
        self.missing |= missing
        requests, lost_requests = (sum(lane[key] for lane in lanes) for key in ("requests", "lost"))
        self.requests += requests
        self.lost += lost_requests + lost + len(missing)
        self.lines.append((
            name, f"{seconds:.0f} s", requests, lost_requests, f"{max(lane['slowest_s'] for lane in lanes):.3f} s",
            f"{overload:.0%}", sent, refused, lost, len(rows), len(missing)))
        if missing:
            print(f"acknowledged and gone: {', '.join(sorted(missing))}", flush=True)

    def end(self):
        self.orders.end()
        self.load.end()
        table([("phase", "took", "requests", "lost", "slowest", "overload", "orders", "without data", "lost", "rows", "missing"),
               *self.lines])


def main():
    programs, source, folder = sys.argv[1:]
    # Take the lab down on SIGTERM too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("shop.py: was told to end"))
    diary = Diary()
    with Lab(programs, folder=f"{folder}/lab", prefix="10.213.49") as lab:
        shop = Shop(lab, source, diary)
        try:
            diary.say("builds the images")
            shop.build()
            diary.say("deploys the shop")
            shop.deploy(VERSIONS[0])
            trial = Trial(shop, lab, diary)
            try:
                for work in (shop.updates, shop.drains, shop.scaling, shop.upgrades):
                    trial.run(work.__name__, work)
            finally:
                trial.end()
            if trial.lost:
                shop.keep_logs()
        except BaseException:
            shop.keep_logs()
            raise
    print(f"shop: {trial.requests} requests and {len(trial.orders.acknowledged)} orders in {time.monotonic() - diary.began:.0f} s, "
          f"{trial.lost} lost")
    sys.exit(trial.lost > 0)


main()
