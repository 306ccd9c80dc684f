#!/usr/bin/env python3
"""rollout.py PROGRAMS: checks whether a web service loses requests during repeated updates and cluster maintenance.

A lab of 3 managers and 2 workers runs a service of REPLICAS (6) tasks with default settings. It gets RATE (200)
requests per second, for at least SECONDS (500) and at least REQUESTS (0) in all, by four routes: from a container by its tasks'
name, from a container by its own name (resolved only once), and from outside by its published port and by its host
name. Each route has three lanes: new connections, keep-alive connections, and new connections from reused client ports.
Meanwhile the service is updated UPDATES (20) times. During some updates a node is drained, the leader is killed, the
update is rolled back halfway, or every swarmd in turn is killed and restarted. BY_TASKS=0 leaves out the tasks' name,
whose clients make every drain take its full time.

Each lost request is printed at once, with the step in progress; web-load.py defines when one has failed or hangs.
Exits with 1 if today's programs lost a request, except in the short form.
"""
import http.client
import json
import sys
import tarfile
import time
from pathlib import Path

from baseline import in_sequence
from cluster import HERE, PYTHON, SHORT, Diary, Lab, Load, add_libraries, setting, table

RATE = setting("RATE", 200.0, 30)
REQUESTS = setting("REQUESTS", 0, 0)
SECONDS = max(setting("SECONDS", 500.0, 40), REQUESTS / RATE)
UPDATES = setting("UPDATES", 20, 5)
REPLICAS = setting("REPLICAS", 6, 6)
BY_TASKS = setting("BY_TASKS", 1, 1)
PORT = 8080
SERVICE = "shop_web"
# Timeout for a step such as an update, which normally takes seconds.
STEP_SECONDS = 180
# How long the killed leader stays down, and how long requests continue after the last step.
AWAY_SECONDS = 5
REST_SECONDS = 5
DRAINED, CLIENT = "n4", "n5"


def compose_file():
    """A web server that answers as soon as it is healthy, and shuts down gracefully. It has no `update_config`."""
    web = {
        "image": "box:1", "command": [PYTHON, "-IS", "/web-server.py"], "environment": ["VERSION=0"],
        "stop_grace_period": "20s",
        # The container uses the host's Python.
        "volumes": ["/usr:/usr:ro"],
        "healthcheck": {
            "test": ["CMD", "test", "-e", "/tmp/ready"], "interval": "60s", "start_period": "60s",
            "start_interval": "200ms"},
        "ports": [f"{PORT}:80"],
        # The host that web-load.py asks for.
        "x-http": {"host": "web", "port": 80},
        "deploy": {"replicas": REPLICAS},
    }
    return {"services": {"web": web}, "networks": {"default": {"name": "shop", "attachable": True}}}


def add_server(archive):
    """Adds the web server to the lab's image."""
    with tarfile.open(archive, "a") as image:
        add_libraries(image)
        image.add(f"{HERE}/web-server.py", "web-server.py")


class Cluster:
    """The lab's API at whatever manager answers."""

    def __init__(self, lab, diary):
        self.lab, self.diary = lab, diary
        self.managers = lab.nodes[:lab.managers]

    def api(self):
        deadline = time.monotonic() + STEP_SECONDS
        while True:
            for node in self.managers:
                try:
                    api = self.lab.api(node)
                    # This request succeeds only if there is a leader.
                    api.call("GET", "/nodes")
                    return api
                except (OSError, RuntimeError, http.client.HTTPException) as error:
                    problem = f"{node}: {error}"
            if time.monotonic() > deadline:
                raise RuntimeError(f"no manager answers for {STEP_SECONDS} s: {problem}")
            time.sleep(0.1)

    def get(self, path):
        return self.api().call("GET", path)

    def wait(self, what, condition):
        deadline = time.monotonic() + STEP_SECONDS
        while not condition():
            if time.monotonic() > deadline:
                raise RuntimeError(f"not so after {STEP_SECONDS} s: {what}")
            time.sleep(0.2)

    def tasks(self):
        """Returns the service's tasks whose desired and actual state is running."""
        found = self.api().call("GET", "/tasks", query={"filters": {"service": [SERVICE], "desired-state": ["running"]}})
        return [task for task in found if task["Status"]["State"] == "running"]

    def write(self, service, **query):
        version = {"version": str(service["Version"]["Index"])}
        self.api().call("POST", f"/services/{SERVICE}/update", service["Spec"], version | query)

    def begin_update(self, number):
        service = self.get(f"/services/{SERVICE}")
        service["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] = [f"VERSION={number}"]
        self.write(service)

    def finish(self, state="completed"):
        def is_finished():
            status = self.get(f"/services/{SERVICE}").get("UpdateStatus") or {}
            if "paused" in status.get("State", ""):
                raise RuntimeError(f"the update is paused: {status.get('Message')}")
            return status.get("State") == state
        self.wait(f"the update is {state}", is_finished)
        self.wait(f"{REPLICAS} tasks run", lambda: len(self.tasks()) == REPLICAS)

    def command(self, what, node):
        self.lab.run("lab", what, "--dir", self.lab.folder, node)

    def wait_ready(self):
        def are_ready():
            nodes = self.get("/nodes")
            reachable = [node["ManagerStatus"].get("Reachability") == "reachable" for node in nodes if node.get("ManagerStatus")]
            return all(node["Status"]["State"] == "ready" for node in nodes) and reachable == [True] * len(self.managers)
        self.wait("all nodes are ready", are_ready)

    # Disruptions during updates.

    def set_availability(self, hostname, availability):
        node = next(node for node in self.get("/nodes") if node["Description"]["Hostname"] == hostname)
        node["Spec"]["Availability"] = availability
        self.api().call("POST", f"/nodes/{node['ID']}/update", node["Spec"], {"version": str(node["Version"]["Index"])})
        return node["ID"]

    def drain(self):
        self.diary.say(f"drains {DRAINED}")
        identity = self.set_availability(DRAINED, "drain")
        self.finish()
        self.wait(f"{DRAINED} is empty", lambda: all(task["NodeID"] != identity for task in self.tasks()))
        self.diary.say(f"{DRAINED} takes tasks again")
        self.set_availability(DRAINED, "active")

    def kill_leader(self):
        leader = next(node["Description"]["Hostname"] for node in self.get("/nodes") if node.get("ManagerStatus", {}).get("Leader"))
        self.diary.say(f"kills the leader, {leader}")
        self.command("kill", leader)
        time.sleep(AWAY_SECONDS)
        self.diary.say(f"starts {leader} again")
        self.command("start", leader)
        self.wait_ready()
        self.finish()

    def roll_back(self):
        before = {task["ID"] for task in self.tasks()}
        self.wait("a new task runs", lambda: {task["ID"] for task in self.tasks()} - before)
        self.diary.say("rolls back half-way")
        self.write(self.get(f"/services/{SERVICE}"), rollback="previous")
        self.finish("rollback_completed")

    def restart_all(self):
        for node in self.lab.nodes:
            self.diary.say(f"kills swarmd of {node} and starts it again")
            self.command("kill", node)
            self.command("start", node)
            self.wait_ready()
        self.finish()


def work(cluster):
    """Runs all updates, spread over the duration, with the disruptions distributed evenly among them."""
    others = [cluster.drain, cluster.kill_leader, cluster.roll_back, cluster.restart_all]
    among = {UPDATES * (index + 1) // (len(others) + 1): what for index, what in enumerate(others)}
    began = time.monotonic()
    for number in range(1, UPDATES + 1):
        time.sleep(max(0, began + SECONDS * (number - 1) / UPDATES - time.monotonic()))
        cluster.diary.say(f"update {number} of {UPDATES}")
        cluster.begin_update(number)
        # Each disruption also waits for the update to finish.
        among.get(number, cluster.finish)()
        cluster.diary.say(f"update {number} is over")
    time.sleep(max(0, began + SECONDS - time.monotonic()) + REST_SECONDS)


def measure(lab):
    """The lanes' totals."""
    lab.import_image(add_server)
    diary = Diary()
    cluster = Cluster(lab, diary)
    file = Path(lab.folder) / "compose.yml"
    file.write_text(json.dumps(compose_file()))
    lab.on("n1", "stack", "deploy", "--quiet", "--resolve-image=never", "-c", str(file), "shop")
    lab.on(CLIENT, "run", "--detach", "--init", "--name", "client", "--network", "shop", "box:1", "sleep", "1000000")
    inside = lab.on(CLIENT, "inspect", "client", "--format", "{{.State.Pid}}").strip()
    cluster.wait(f"{REPLICAS} tasks run", lambda: len(cluster.tasks()) == REPLICAS)
    cluster.wait("the front door serves", lambda: all(node["Serving"] for node in cluster.get("/swarm/http")["Nodes"]))
    hosts = ",".join(f"{lab.prefix}.{11 + index}" for index in range(len(lab.nodes)))
    diary.say("requests begin")
    names = [f"tasks' name=tasks.{SERVICE}:80"] * bool(BY_TASKS) + [f"name looked up once={SERVICE}!:80"]
    loads = [
        Load(lab, CLIENT, RATE / 2, names, diary, inside, reuses_ports=True),
        Load(lab, "outside", RATE / 2, [f"published port={hosts}:{PORT}", f"host name={hosts}:80"], diary, reuses_ports=True)]
    try:
        work(cluster)
    finally:
        totals = [total for load in loads for total in load.end()]
    return totals


def run(programs):
    """Prints and returns the figures of one side."""
    with Lab(programs, workers=2) as lab:
        began = time.monotonic()
        totals = measure(lab)
        seconds = time.monotonic() - began
    table([("way, connections", "requests", "failed", "hung", "slowest", "longest without an answer", "tasks that answered")] + [
        (total["way"], total["requests"], total["failed"], total["hung"], f"{total['slowest_s']:.3f} s", f"{total['gap_s']:.3f} s",
         len(total["servers"]))
        for total in totals])
    figures = {
        "updates": UPDATES, "seconds": round(seconds),
        **{name: sum(total[name] for total in totals) for name in ("requests", "lost", "failed", "hung")},
        "lost_by_way": {total["way"]: total["lost"] for total in totals}, "longest_gap_s": max(total["gap_s"] for total in totals),
        # If the load generator was starved of CPU for long, the results mean little.
        "load_paused_s": max(total["pause_s"] for total in totals),
    }
    print(json.dumps(figures))
    return figures


def main():
    if UPDATES < 5:
        sys.exit("rollout.py: UPDATES is at least 5, as something else happens during four of them")
    # A release's losses are only reported: it may have the faults that this benchmark looks for.
    today = in_sequence(run)
    if today["requests"] < REQUESTS:
        sys.exit(f"rollout.py: only {today['requests']} of REQUESTS={REQUESTS} were sent: the load cannot keep up, so lower RATE")
    if today["lost"] and not SHORT:
        sys.exit(f"rollout.py: of {today['requests']} requests, {today['hung']} hung and {today['failed']} failed")


main()
