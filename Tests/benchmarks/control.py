#!/usr/bin/env python3
"""control.py PROGRAMS: measures three managers with AGENTS (1,000) nodes and TASKS (100,000) tasks of SERVICES (100)
services.

The managers run in a lab and have no tasks. control-bench simulates the nodes on another host: each has its own
certificate, connection and agent, but no containers. It measures:

- placements a second: from the first request until the last node has its last task, and the time of each 10 % step;
- from `scale` of one service by SCALED (1,000) tasks until a node has each of them, ROUNDS (3) times;
- a forced update of a tenth of the services, and a drain of a tenth of the nodes, until the cluster has converged;
- the leader's death, until all nodes have another one, and until it has placed a task;
- the managers' memory, and the processor time that they use for IDLE_SECONDS (20) when nothing happens.

Exits with 1 if the leader's death affected a task, or if a step takes longer than WAIT_SECONDS (900).
"""
import json
import os
import subprocess
import sys
import tempfile
import time

from baseline import in_sequence
from cluster import Lab, median, refuse_memory, setting, status_kb, table

AGENTS = setting("AGENTS", 1000, 20)
TASKS = setting("TASKS", 100_000, 500)
SERVICES = setting("SERVICES", 100, 5)
SCALED = setting("SCALED", 1000, 50)
ROUNDS = setting("ROUNDS", 3, 1)
IDLE_SECONDS = setting("IDLE_SECONDS", 20.0, 2)
WAIT_SECONDS = setting("WAIT_SECONDS", 900.0, 120)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
# Time for status updates, and the snapshot that they trigger, to finish after the last task has arrived.
REST_SECONDS = 10


class Agents:
    """control-bench on a host of the lab."""

    def __init__(self, lab, programs):
        token = lab.on("n1", "token", "worker", "--quiet").strip()
        self.process = subprocess.Popen(
            [lab.swarmctl, "lab", "exec", "--dir", lab.folder, "outside", "--", f"{programs}/control-bench", "--token", token,
             "--agents", str(AGENTS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.joined_seconds = self.read()["seconds"]

    def read(self):
        line = self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"control-bench ended with {self.process.wait()}")
        return json.loads(line)

    def say(self, command):
        self.process.stdin.write(command + "\n")
        self.process.stdin.flush()

    def mark(self):
        self.say("mark")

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


def spec(number, replicas):
    return {
        "Name": f"service-{number}",
        "TaskTemplate": {
            "ContainerSpec": {"Image": "box:1", "Args": ["sleep", "1000000"], "Env": ["LEVEL=info", f"NUMBER={number}"]}},
        "Mode": {"Replicated": {"Replicas": replicas}},
        "UpdateConfig": {"Parallelism": 0, "Monitor": 1_000_000_000, "Order": "stop-first"},
    }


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
    def __init__(self, lab, agents):
        self.lab, self.agents = lab, agents
        self.pids = [lab.daemon(node) for node in lab.nodes]
        self.tasks = 0
        self.figures = {"agents": AGENTS, "tasks": TASKS, "services": SERVICES, "joined_s": agents.joined_seconds}

    @property
    def api(self):
        """Opens a new connection, because one that is idle for minutes gets closed."""
        return self.lab.api("n1")

    def memory_mb(self):
        return [status_kb(pid, "VmRSS") / 1024 for pid in self.pids]

    def deploy(self):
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
        other = next(node for node in self.lab.nodes if node != leader)
        api = self.lab.api(other)
        self.agents.mark()
        began = time.monotonic()
        self.lab.run("lab", "kill", "--dir", self.lab.folder, leader)
        api.scale("service-0", api.call("GET", "/services/service-0")["Spec"]["Mode"]["Replicated"]["Replicas"] + 1)
        self.agents.wait("a new leader has placed a task", lambda report: report["assigned"] > 0, pause=0.02)
        placed = time.monotonic() - began
        report = self.agents.wait("all nodes have a session", lambda report: report["sessions"] == AGENTS, pause=0.02)
        back = time.monotonic() - began
        self.agents.wait("the task runs", lambda report: report["running"] == self.tasks + 1)
        time.sleep(REST_SECONDS)
        report = self.agents.report()
        touched = report["ended"] + report["started"] - 1
        self.lab.run("lab", "start", "--dir", self.lab.folder, leader)
        self.figures |= {"next_placement_s": round(placed, 2), "all_sessions_s": round(back, 2), "touched_tasks": touched}


def main(programs):
    refuse_memory(FOLDER)
    with tempfile.TemporaryDirectory(prefix="swarm-control.", dir=FOLDER) as work, Lab(programs, folder=f"{work}/lab") as lab:
        api = lab.api("n1")
        set_availability(api, api.call("GET", "/nodes"), "drain")
        agents = Agents(lab, os.path.abspath(sys.argv[1]))
        bench = Bench(lab, agents)
        try:
            for step in (bench.deploy, bench.idle, bench.scale, bench.update, bench.drain, bench.kill_leader):
                began = time.monotonic()
                step()
                print(f"{step.__name__}: {time.monotonic() - began:.1f} s", flush=True)
        except BaseException:
            print(f"until then: {json.dumps(bench.figures)}")
            raise
        finally:
            agents.end()
    figures = bench.figures
    table([
        ("figure", ""),
        ("placements a second", figures["placements_per_s"]),
        ("seconds until each tenth of the tasks was there", " ".join(f"{seconds:.1f}" for seconds in figures["tenths_s"])),
        ("from scale to a node, p99", f"{figures['scale_p99_s']:.2f} s"),
        (f"update of {figures['updated_tasks']} tasks", f"{figures['update_s']:.1f} s"),
        (f"drain of {figures['drained_nodes']} nodes with {figures['drained_tasks']} tasks", f"{figures['drain_s']:.1f} s"),
        ("leader killed: next placement, all nodes back", f"{figures['next_placement_s']:.2f} s, {figures['all_sessions_s']:.2f} s"),
        ("memory of a manager a task", f"{figures['kb_per_task']:.2f} KB"),
        ("three managers at rest, of one processor", f"{figures['idle_cpu_percent']:.1f} %"),
    ])
    print(json.dumps(figures))
    if figures["touched_tasks"]:
        sys.exit(f"control.py: {figures['touched_tasks']} tasks were started or ended because the leader was killed")
    return figures


in_sequence(main)
