#!/usr/bin/env python3
"""failover.py PROGRAMS: measures how long three managers accept no writes after their leader dies or hangs.

The leader is alternately killed (SIGKILL) and stopped (SIGSTOP), KILLS (20) times, and restarted or continued 5 s
later. The time runs from just before the signal until a remaining manager acknowledges the next write, a config. Six
tasks run meanwhile: none may be replaced, and no container may restart. The state is on disk, in FOLDER (below
/var/tmp). Exits with 1 if a task was affected, an acknowledged write is lost, or the 99th percentile is 2 s or more.
The BASELINE runs in a second lab.
"""
import contextlib
import json
import os
import signal
import sys
import tempfile
import time

from baseline import compare, find_sides, in_order
from cluster import SHORT, median, percentile, refuse_memory, service, setting, table

KILLS = setting("KILLS", 20, 2)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
SECONDS_AWAY = 5
TASKS = 6
P99_BELOW_S = 2
# Each kind of fault: its name, its signal, and the lab command that brings the leader back.
KINDS = (("kill", signal.SIGKILL, "start"), ("stop", signal.SIGSTOP, "cont"))


def start_time(lab, pid):
    """Returns the start time of a lab process, in clock ticks since boot (proc(5))."""
    stat = lab.run("lab", "exec", "--dir", lab.folder, "n1", "--", "cat", f"/proc/{pid}/stat")
    return stat.rsplit(")", 1)[1].split()[19]


def tasks(lab):
    """The running tasks, and when their containers started."""
    found = lab.api("n1").call("GET", "/tasks", query={"filters": {"desired-state": ["running"]}})
    pids = {task["ID"]: task["Status"]["ContainerStatus"]["PID"] for task in found if task["Status"]["State"] == "running"}
    return {task: (pid, start_time(lab, pid)) for task, pid in pids.items()}


def wait_for_leader(lab, seconds=30):
    """Waits for all three managers, with a leader among them."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            nodes = lab.api("n1").call("GET", "/nodes")
            states = [node.get("ManagerStatus", {}).get("Reachability") for node in nodes]
            if states.count("reachable") == 3 and all(node["Status"]["State"] == "ready" for node in nodes):
                return lab.leader()
        except (OSError, RuntimeError, StopIteration):
            pass
        if time.monotonic() > deadline:
            raise RuntimeError(f"the three managers are not back after {seconds} s")
        time.sleep(0.1)


def write(lab, node, number):
    lab.api(node).call("POST", "/configs/create", {"Name": f"after-{number}", "Data": "eA=="})


def deploy(lab):
    """Starts the tasks that must not be affected, and returns them."""
    lab.import_image()
    api = lab.api("n1")
    network = api.call("POST", "/networks/create", {"Name": "bench", "Driver": "overlay"})["Id"]
    api.call("POST", "/services/create", service("steady", network, TASKS))
    api.wait_running("steady", TASKS)
    return tasks(lab)


def lose_leader(lab, number, times):
    leader = wait_for_leader(lab)
    other = next(node for node in lab.nodes if node != leader)
    what, number_of_signal, back = KINDS[number % 2]
    daemon = lab.daemon(leader)
    started = time.monotonic()
    os.kill(daemon, number_of_signal)
    write(lab, other, number)
    times[what].append(time.monotonic() - started)
    time.sleep(max(0, started + SECONDS_AWAY - time.monotonic()))
    lab.run("lab", back, "--dir", lab.folder, leader)
    wait_for_leader(lab)


def damage(lab, before):
    """Returns the numbers of the lost writes, and the restarted tasks."""
    api = lab.api("n1")
    api.wait_running("steady", TASKS)
    after = tasks(lab)
    held = {config["Spec"]["Name"] for config in api.call("GET", "/configs")}
    lost = [number for number in range(KILLS) if f"after-{number}" not in held]
    return lost, {task: after.get(task) for task, container in before.items() if after.get(task) != container}


def main():
    sides = find_sides()
    times = {side: {"kill": [], "stop": []} for side in sides}
    refuse_memory(FOLDER)
    with tempfile.TemporaryDirectory(prefix="swarm-failover.", dir=FOLDER) as work, contextlib.ExitStack() as stack:
        labs = {side: stack.enter_context(side.lab(f"{work}/lab")) for side in sides}
        before = {side: deploy(lab) for side, lab in labs.items()}
        for number in range(KILLS):
            # Each kind of fault gets both orders.
            for side in in_order(sides, number // 2):
                lose_leader(labs[side], number, times[side])
        damages = {side: damage(lab, before[side]) for side, lab in labs.items()}
    rows, figures, problems = [("the leader is", "times", "next write: p50", "p99", "max")], {}, []
    for side, found in times.items():
        everything = found["kill"] + found["stop"]
        for name, values in (("killed", found["kill"]), ("stopped", found["stop"]), ("either", everything)):
            rows.append((side.label(name), len(values), f"{median(values):.2f} s", f"{percentile(values, 0.99):.2f} s",
                         f"{max(values):.2f} s"))
        p99, (lost, restarted) = percentile(everything, 0.99), damages[side]
        figures[side] = {"p50_s": round(median(everything), 2), "p99_s": round(p99, 2), "task_restarts": len(restarted)}
        problems += [f"{side.label('swarmd')}: {problem}" for problem in judge(lost, before[side], restarted, p99)]
    table(rows)
    baseline = compare(sides, {side.label(name): value for side in sides for name, value in figures[side].items()})
    print(json.dumps({"kills": KILLS, **figures[sides[0]], **baseline}))
    if problems:
        sys.exit("\n".join(f"failover.py: {problem}" for problem in problems))


def judge(lost, before, restarted, p99):
    """Returns the violated requirements."""
    problems = []
    if lost:
        problems.append(f"acknowledged and gone: the writes {', '.join(f'after-{number}' for number in lost)}")
    for task, now in restarted.items():
        what = "runs no more" if now is None else f"runs as pid {now[0]}, started at tick {now[1]}"
        problems.append(f"task {task}, pid {before[task][0]}, started at tick {before[task][1]}, {what}: a leader that goes away "
                        "must not touch tasks")
    if p99 >= P99_BELOW_S and not SHORT:
        problems.append(f"the next write took {p99:.2f} s at the 99th percentile, it must take less than {P99_BELOW_S} s")
    return problems


main()
