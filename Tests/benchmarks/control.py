#!/usr/bin/env python3
"""control.py PROGRAMS: measures three managers with AGENTS (1,000) nodes and TASKS (100,000) tasks of SERVICES (100)
services.

The managers run in a lab and have no tasks. control-bench simulates the nodes on another host: each has its own
certificate, connection and agent, but no containers. It measures:

- placements a second: from the first request until the last node has its last task, and the time of each 10 % step;
- from `scale` of one service by SCALED (1,000) tasks until a node has each of them, ROUNDS (3) times;
- the bytes that nodes receive for one more task;
- a forced update of a tenth of the services, and a drain of a tenth of the nodes, until the cluster has converged;
- the leader's death, until all nodes have another one, and until it has placed a task;
- the promotion of a worker, until it answers from the cluster's state;
- `service ls`, `service ps` and the dashboard's first page;
- the managers' memory, and the processor time that they use for IDLE_SECONDS (20) when nothing happens.

With NETWORKS (0), the services are in that many overlays, and the last PUBLISHED (2) have a published port or a host
name, in turns. Each overlay is confined to one of POOLS (NETWORKS) groups of nodes, because every node in an overlay
receives all its endpoints. STEPS names the steps to run, such as `deploy,update`; `deploy` always runs.

Exits with 1 if a step from the leader's death on affected a task or a node, or if a step takes longer than
WAIT_SECONDS (900).
"""
import http.cookiejar
import ipaddress
import itertools
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

from baseline import in_sequence
from cluster import Lab, median, refuse_memory, setting, status_kb, table

AGENTS = setting("AGENTS", 1000, 20)
TASKS = setting("TASKS", 100_000, 500)
SERVICES = setting("SERVICES", 100, 5)
SCALED = setting("SCALED", 1000, 50)
ROUNDS = setting("ROUNDS", 3, 1)
IDLE_SECONDS = setting("IDLE_SECONDS", 20.0, 2)
WAIT_SECONDS = setting("WAIT_SECONDS", 900.0, 120)
NETWORKS = setting("NETWORKS", 0, 0)
POOLS = setting("POOLS", min(NETWORKS, AGENTS // 2), min(NETWORKS, AGENTS // 2))
PUBLISHED = setting("PUBLISHED", 2, 2) if NETWORKS else 0
ALL_STEPS = ("deploy", "idle", "scale", "one_task", "update", "drain", "kill_leader", "join_manager", "lists")
STEPS = {"deploy", *os.environ.get("STEPS", ",".join(ALL_STEPS)).split(",")}
MANAGERS = ("n1", "n2", "n3")
# The lab's worker, which `join_manager` promotes.
JOINER = "n4"
FOLDER = os.environ.get("FOLDER", "/var/tmp")
# Time for status updates, and the snapshot that they trigger, to finish after the last task has arrived.
REST_SECONDS = 10
# Time for all nodes to receive the changes of one task.
SPREAD_SECONDS = 2


class Agents:
    """control-bench on a host of the lab."""

    def __init__(self, lab, programs):
        token = lab.on("n1", "token", "worker", "--quiet").strip()
        self.process = subprocess.Popen(
            [lab.swarmctl, "lab", "exec", "--dir", lab.folder, "outside", "--", f"{programs}/control-bench", "--token", token,
             "--agents", str(AGENTS), "--pools", str(POOLS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.joined_seconds = self.read()["seconds"]

    def read(self):
        line = self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"control-bench ended with {self.process.wait()}")
        return json.loads(line)

    def say(self, command):
        self.process.stdin.write(command + "\n")
        self.process.stdin.flush()

    def mark(self, with_bytes=False):
        self.say("mark bytes" if with_bytes else "mark")

    def report(self, first=0):
        self.say(f"report {first}")
        return self.read()

    def wait(self, what, condition, first=0, pause=0.1):
        """Returns the first report that satisfies the condition."""
        deadline = time.monotonic() + WAIT_SECONDS
        while True:
            report = self.report(first)
            if condition(report):
                return report
            if time.monotonic() > deadline:
                raise RuntimeError(f"not so after {WAIT_SECONDS:.0f} s: {what}; {report}")
            time.sleep(pause)

    def end(self):
        self.process.stdin.close()
        self.process.wait()


def create_networks(api):
    # Room for the tasks of its services twice, as in an update, and for those of `scale`.
    addresses = 2 * -(-TASKS // SERVICES) * -(-SERVICES // NETWORKS) + ROUNDS * SCALED + SERVICES + 16
    subnets = ipaddress.ip_network("10.64.0.0/10").subnets(new_prefix=32 - addresses.bit_length())
    for number in range(NETWORKS):
        api.call("POST", "/networks/create", {
            "Name": f"network-{number}", "Driver": "overlay", "IPAM": {"Config": [{"Subnet": str(next(subnets))}]}})


def spec(number, replicas):
    found = {
        "Name": f"service-{number}",
        "TaskTemplate": {
            "ContainerSpec": {"Image": "box:1", "Args": ["sleep", "1000000"], "Env": ["LEVEL=info", f"NUMBER={number}"]}},
        "Mode": {"Replicated": {"Replicas": replicas}},
        "UpdateConfig": {"Parallelism": 0, "Monitor": 1_000_000_000, "Order": "stop-first"},
    }
    if NETWORKS:
        network = number % NETWORKS
        found["TaskTemplate"] |= {
            "Networks": [{"Target": f"network-{network}"}], "Placement": {"Constraints": [f"engine.labels.pool=={network % POOLS}"]}}
    if number >= SERVICES - PUBLISHED and (SERVICES - number) % 2:
        found["EndpointSpec"] = {"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 20000 + number}]}
    elif number >= SERVICES - PUBLISHED:
        found["Labels"] = {"swarm.http": f"service-{number}.test", "swarm.http.port": "80"}
    return found


def set_availability(api, nodes, availability):
    for node in nodes:
        node["Spec"]["Availability"] = availability
        api.call("POST", f"/nodes/{node['ID']}/update", node["Spec"], {"version": str(node["Version"]["Index"])})


def processor_seconds(pids):
    """Returns the total user and system CPU time of the processes (proc_pid_stat(5))."""
    total = 0
    for pid in pids:
        fields = open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()
        total += int(fields[11]) + int(fields[12])
    return total / os.sysconf("SC_CLK_TCK")


class Bench:
    def __init__(self, lab, agents, is_release=False):
        self.is_release = is_release
        self.lab, self.agents = lab, agents
        self.pids = [lab.daemon(node) for node in MANAGERS]
        self.tasks = 0
        self.figures = {"agents": AGENTS, "tasks": TASKS, "services": SERVICES, "networks": NETWORKS, "joined_s": agents.joined_seconds}
        self.host = f"unix://{lab.folder}/n1/swarm.sock"
        self.faults = []

    @property
    def api(self):
        """Opens a new connection, because one that is idle for minutes gets closed."""
        return self.lab.api("n1")

    def memory_mb(self):
        return [status_kb(pid, "VmRSS") / 1024 for pid in self.pids]

    def deploy(self):
        if NETWORKS:
            create_networks(self.api)
        before = self.memory_mb()
        began = processor_seconds(self.pids)
        api = self.api
        self.agents.mark()
        for number in range(SERVICES):
            share = TASKS // SERVICES + (number < TASKS % SERVICES)
            api.call("POST", "/services/create", spec(number, share))
        report = self.agents.wait(f"{TASKS} tasks are assigned", lambda report: report["assigned"] >= TASKS)
        all_run = self.agents.wait(f"{TASKS} tasks run", lambda report: report["running"] == TASKS)
        self.tasks = TASKS
        time.sleep(REST_SECONDS)
        used = processor_seconds(self.pids) - began
        growth = [after - earlier for earlier, after in zip(before, self.memory_mb())]
        self.figures |= {
            "placements_per_s": round(TASKS / report["last_s"]), "tenths_s": report["curve_s"],
            "all_run_s": all_run["last_start_s"], "managers_cpu_us_per_task": round(used / TASKS * 1e6),
            "kb_per_task": round(max(growth) * 1024 / TASKS, 2),
        }

    def idle(self):
        began, used = time.monotonic(), processor_seconds(self.pids)
        time.sleep(IDLE_SECONDS)
        share = (processor_seconds(self.pids) - used) / (time.monotonic() - began)
        self.figures["idle_cpu_percent"] = round(share * 100, 1)

    def scale(self):
        """Scales one service up by the same number of tasks in each round."""
        rounds = []
        for _ in range(ROUNDS):
            found = self.api.call("GET", "/services/service-0")
            replicas = found["Spec"]["Mode"]["Replicated"]["Replicas"] + SCALED
            self.agents.mark()
            self.api.scale("service-0", replicas)
            rounds.append(self.agents.wait(f"{SCALED} more are assigned", lambda report: report["assigned"] >= SCALED))
            self.tasks += SCALED
            self.agents.wait("they run", lambda report: report["running"] == self.tasks)
        self.figures |= {
            "scale_p50_s": median([report["p50_s"] for report in rounds]), "scale_p99_s": median([report["p99_s"] for report in rounds])}

    def one_task(self):
        """Adds a task to a service, and to a published one, and counts what the nodes receive until it serves."""
        for name, number in [("task", 0)] + [("published_task", SERVICES - 1)] * bool(PUBLISHED):
            # Not counted: with its 1,001st replica a service stops keeping volumes by slot, and all its tasks are sent again.
            self.add_task(self.api, number)
            self.agents.wait("the task runs", lambda report: report["running"] == self.tasks)
            time.sleep(SPREAD_SECONDS)
            self.agents.mark(with_bytes=True)
            self.add_task(self.api, number)
            self.agents.wait("the task runs", lambda report: report["running"] == self.tasks)
            time.sleep(SPREAD_SECONDS)
            report = self.agents.report()
            self.figures |= {f"{name}_{key}": report[key] for key in ("receivers", "most_bytes", "median_bytes")}

    def add_task(self, api, number):
        name = f"service-{number}"
        api.scale(name, api.call("GET", f"/services/{name}")["Spec"]["Mode"]["Replicated"]["Replicas"] + 1)
        self.tasks += 1

    def update(self):
        api, count = self.api, 0
        # Skip the service that was scaled, if there are others.
        numbers = {number % SERVICES for number in range(1, 1 + max(1, SERVICES // 10))}
        self.agents.mark()
        for number in numbers:
            found = api.call("GET", f"/services/service-{number}")
            count += found["Spec"]["Mode"]["Replicated"]["Replicas"]
            found["Spec"]["TaskTemplate"]["ForceUpdate"] = found["Spec"]["TaskTemplate"].get("ForceUpdate", 0) + 1
            api.call("POST", f"/services/{found['ID']}/update", found["Spec"], {"version": str(found["Version"]["Index"])})
        report = self.agents.wait(
            f"{count} tasks are replaced", lambda report: report["started"] >= count and report["running"] == self.tasks)
        self.figures |= {"updated_tasks": count, "update_s": report["last_start_s"]}

    def drain(self):
        count = max(1, AGENTS // 10)
        names = {f"agent-{number}" for number in range(count)}
        nodes = [node for node in self.api.call("GET", "/nodes") if node["Description"]["Hostname"] in names]
        moved = self.agents.report(count)["running_of_first"]
        self.agents.mark()
        set_availability(self.api, nodes, "drain")
        report = self.agents.wait(
            f"{count} nodes are empty", lambda report: report["running_of_first"] == 0 and report["running"] == self.tasks, count)
        self.figures |= {"drained_nodes": count, "drained_tasks": moved, "drain_s": max(report["last_start_s"], report["last_end_s"])}

    def kill_leader(self):
        """Kills the leader. The other managers have its state, so no task may be affected."""
        leader = self.lab.leader()
        other = next(node for node in MANAGERS if node != leader)
        api = self.lab.api(other)
        self.agents.mark()
        began = time.monotonic()
        self.lab.run("lab", "kill", "--dir", self.lab.folder, leader)
        self.add_task(api, 0)
        self.agents.wait("a new leader has placed a task", lambda report: report["assigned"] > 0, pause=0.02)
        placed = time.monotonic() - began
        self.agents.wait("all nodes have a new session", lambda report: report["sessions"] == AGENTS <= report["reconnected"], pause=0.02)
        back = time.monotonic() - began
        self.agents.wait("the task runs", lambda report: report["running"] == self.tasks)
        time.sleep(REST_SECONDS)
        touched = self.check_calm("the leader was killed", api, started=1)
        self.lab.run("lab", "start", "--dir", self.lab.folder, leader)
        self.figures |= {"next_placement_s": round(placed, 2), "all_sessions_s": round(back, 2), "touched_tasks": touched}

    def check_calm(self, event, api, started=0):
        """Notes a fault if a node is down, or tasks were started or ended since the mark. Returns their number."""
        report = self.agents.report()
        touched = report["ended"] + report["started"] - started
        nodes = api.call("GET", "/nodes")
        down = sum(node["Status"]["State"] != "ready" and node["Description"]["Hostname"].startswith("agent-") for node in nodes)
        if touched or down:
            self.faults.append(f"{touched} tasks were started or ended, and {down} nodes are down, after {event}")
        return touched

    def join_manager(self):
        def has_state():
            try:
                return self.lab.api(JOINER).call("GET", "/services/service-0")
            except (RuntimeError, OSError):
                return None

        self.agents.mark()
        began = time.monotonic()
        node = next(node for node in self.api.call("GET", "/nodes") if node["Description"]["Hostname"] == JOINER)
        self.api.call("POST", f"/nodes/{node['ID']}/update", node["Spec"] | {"Role": "manager"}, {"version": str(node["Version"]["Index"])})
        self.agents.wait("the new manager has the state", lambda _: has_state())
        self.figures["join_manager_s"] = round(time.monotonic() - began, 2)
        self.check_calm("a manager joined", self.api)

    def lists(self):
        self.agents.mark()
        for name, words in (("service_ls_s", ["ls"]), ("service_ps_s", ["ps", "service-0"])):
            began = time.monotonic()
            self.lab.run("-H", self.host, "service", *words)
            self.figures[name] = round(time.monotonic() - began, 2)
        self.dashboard()
        self.check_calm("the lists", self.api)

    def dashboard(self):
        """Times the data of the first page. Releases without a dashboard print no link."""
        command = [self.lab.swarmctl, "-H", self.host, "dashboard"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as server:
            try:
                link = next(filter(None, (re.search(r"(http://127\.0\.0\.1:\d+)/\S*", line) for line in server.stdout)), None)
                if not link:
                    print("the dashboard is skipped: swarmctl prints no link")
                    return
                browser = urllib.request.build_opener(
                    urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
                began = time.monotonic()
                for address in (link[0], f"{link[1]}/cluster", f"{link[1]}/tasks"):
                    with browser.open(address, timeout=WAIT_SECONDS) as answer:
                        answer.read()
                self.figures["dashboard_s"] = round(time.monotonic() - began, 2)
            except urllib.error.HTTPError as error:
                if not self.is_release:
                    raise
                print(f"the release's dashboard cannot show {self.tasks} tasks: {error}")
            finally:
                server.terminate()


def rows(figures):
    """Yields the table's rows for the steps that have run."""
    for title, text in (
        ("placements a second", "{placements_per_s}"),
        ("seconds until each tenth of the tasks was there", " ".join(f"{seconds:.1f}" for seconds in figures["tenths_s"])),
        ("from scale to a node, p99", "{scale_p99_s:.2f} s"),
        ("one more task: nodes told; bytes for each, median and most", "{task_receivers}; {task_median_bytes}, {task_most_bytes}"),
        ("the same with a published port", "{published_task_receivers}; {published_task_median_bytes}, {published_task_most_bytes}"),
        ("update of {updated_tasks} tasks", "{update_s:.1f} s"),
        ("drain of {drained_nodes} nodes with {drained_tasks} tasks", "{drain_s:.1f} s"),
        ("leader killed: next placement, all nodes back", "{next_placement_s:.2f} s, {all_sessions_s:.2f} s"),
        ("a manager joins", "{join_manager_s:.1f} s"),
        ("service ls, service ps", "{service_ls_s:.2f} s, {service_ps_s:.2f} s"),
        ("the dashboard's first page", "{dashboard_s:.2f} s"),
        ("memory of a manager a task", "{kb_per_task:.2f} KB"),
        ("three managers at rest, of one processor", "{idle_cpu_percent:.1f} %"),
    ):
        if all(name in figures for name in re.findall(r"{(\w+)", text)):
            yield title.format_map(figures), text.format_map(figures)


def main(programs, is_release):
    refuse_memory(FOLDER)
    if unknown := STEPS - set(ALL_STEPS):
        sys.exit(f"control.py: there is no step {', '.join(sorted(unknown))}; STEPS takes {', '.join(ALL_STEPS)}")
    with tempfile.TemporaryDirectory(prefix="swarm-control.", dir=FOLDER) as work, Lab(programs, workers=1, folder=f"{work}/lab") as lab:
        api = lab.api("n1")
        set_availability(api, api.call("GET", "/nodes"), "drain")
        agents = Agents(lab, os.path.abspath(sys.argv[1]))
        bench = Bench(lab, agents, is_release)
        try:
            for step in (getattr(bench, name) for name in ALL_STEPS if name in STEPS):
                began = time.monotonic()
                step()
                print(f"{step.__name__}: {time.monotonic() - began:.1f} s", flush=True)
        except BaseException:
            print(f"until then: {json.dumps(bench.figures)}")
            raise
        finally:
            agents.end()
    figures = bench.figures
    table([("figure", ""), *rows(figures)])
    print(json.dumps(figures))
    if bench.faults:
        sys.exit(f"control.py: {'; '.join(bench.faults)}")
    return figures


# Today's programs are measured first.
turns = itertools.count()
in_sequence(lambda programs: main(programs, is_release=next(turns) > 0))
