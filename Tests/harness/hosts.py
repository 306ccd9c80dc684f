"""Scenarios that act on the hosts of a lab: their shells, processes and daemons."""

import contextlib
import itertools
import shlex
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .case import LabCase, Result
from .commands import TIMEOUT_SECONDS, Fault, eventually
from .testbed import MANAGER, Testbed

OUTPUT_NUMBERS = itertools.count(1)
# Takes the node's folder and its name. The processes and files may be gone already, so no failure ends it.
CRASH = r"""
kill -9 $(cat "$1/swarmd.pid")
for file in $(grep -l "/$2/" /proc/[0-9]*/cgroup); do kill -9 $(echo "$file" | cut -d / -f 3); done
# With cgroup v1, a frozen process dies only once it is thawed.
for group in $(sed -n "\|/$2/|s/.*:freezer://p" /proc/[0-9]*/cgroup); do
    echo THAWED >"/sys/fs/cgroup/freezer$group/freezer.state"
done
umount -l /run/swarm/network/*.netns
rm -rf /run/swarm/*
ip link del swarm0
nft flush ruleset
sysctl -qw net.ipv4.ip_forward=1
sysctl -qw net.ipv4.ip_forward=0
"""


@dataclass(frozen=True)
class Task:
    """A task as the API reports it. Its states are in lower case."""

    id: str
    # 0 in a global service.
    slot: int
    # The host name; empty if the task has no node, or its node was removed.
    node: str
    desired: str
    state: str
    error: str
    # The first process in the lab's pid namespace, or 0.
    pid: int

    @property
    def is_running(self) -> bool:
        return self.desired == self.state == "running"


@dataclass
class Background:
    """A program that runs on a host."""

    bed: Testbed
    host: str
    # In the lab's pid namespace.
    pid: int
    # Takes both of its streams.
    log: Path

    @property
    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def stop(self, signal: str = "TERM") -> None:
        """Signals the program, unless it has ended."""
        self.bed.on(self.host, "sh", "-c", f"kill -{signal} {self.pid} || ! test -e /proc/{self.pid}")


def in_network_of(pid: int | str) -> tuple[str, ...]:
    """The words before a command that run it in the network namespace of a lab's process."""
    return "nsenter", f"--net=/proc/{pid}/ns/net", "--"


class HostCase(LabCase):
    checks_rest = True

    def until(self, what: str, condition: Callable[[], Any], seconds: float = TIMEOUT_SECONDS) -> Any:
        """Returns the condition's first true value. Its commands and assertions may fail until then."""

        def check() -> Any:
            try:
                value = condition()
            except AssertionError as fault:
                raise Fault(f"{what}: {fault}") from None
            self.assertTrue(value, what)
            return value

        return eventually(check, seconds)

    def attempt(self, host: str, *command: object, **options: Any) -> Result:
        """Like `on`, for a command that may fail."""
        return self.on(host, *command, must_succeed=False, **options)

    def script(self, host: str, text: str, **options: Any) -> str:
        """Runs a script with `sh -e`, and returns its stripped standard output."""
        return self.on(host, "sh", "-ec", text, **options).text

    def refusal(self, host: str, text: str, **options: Any) -> str:
        """Returns the standard error of a script that must fail."""
        result = self.attempt(host, "sh", "-ec", text, **options)
        self.assertNotEqual(result.status, 0, f"{text}: {result.output}")
        return result.stderr

    def background(self, host: str, *command: object, outlives_test: bool = False) -> Background:
        """Starts a program on a host. It is stopped when the test ends, or else ends with the lab."""
        log = self.folder / f"output-{next(OUTPUT_NUMBERS)}.txt"
        log.touch()
        pid = self.script(host, f"{shlex.join(map(str, command))} >{log} 2>&1 & echo $!")
        program = Background(self.bed, host, int(pid), log)
        if not outlives_test:
            self.addCleanup(program.stop)
        return program

    def task_history(self, service: str, manager: str = MANAGER) -> list[Task]:
        """All tasks of a service, by slot, and the newest first."""
        tasks = self.bed.get("/tasks", manager, filters={"service": [service]})
        nodes = self.bed.get("/nodes", manager)
        names = {node["ID"]: node.get("Description", {}).get("Hostname", "") for node in nodes}
        rows = [
            Task(
                id=task["ID"],
                slot=task.get("Slot", 0),
                node=names.get(task.get("NodeID"), ""),
                desired=task["DesiredState"],
                state=task["Status"]["State"],
                error=task["Status"].get("Err", ""),
                pid=task["Status"].get("ContainerStatus", {}).get("PID", 0),
            )
            for task in sorted(tasks, key=lambda task: task["CreatedAt"], reverse=True)
        ]
        return sorted(rows, key=lambda row: row.slot)

    def running_tasks(self, service: str, manager: str = MANAGER) -> list[Task]:
        return [task for task in self.task_history(service, manager) if task.is_running]

    def task_pid(self, service: str, node: str, manager: str = MANAGER) -> int:
        """The first process of the service's running task on a node."""
        pids = [task.pid for task in self.running_tasks(service, manager) if task.node == node and task.pid]
        self.assertTrue(pids, f"no task of {service} runs on {node}")
        return pids[0]

    def create_config(self, name: str, node: str = MANAGER) -> None:
        """Adds a piece of cluster state that a test can look for."""
        self.swarmctl("config", "create", name, "-", node=node, input="content")

    def config_names(self, node: str = MANAGER) -> list[str]:
        return sorted(config["Spec"]["Name"] for config in self.bed.get("/configs", node))

    def node_state(self, node: str, manager: str = MANAGER) -> str:
        """For example "ready" or "down"."""
        return str(self.bed.get(f"/nodes/{node}", manager)["Status"]["State"])

    def await_manager(self, node: str = MANAGER) -> None:
        """Waits until a manager answers requests about the cluster."""
        eventually(lambda: self.bed.get("/nodes", node))

    def leaders_seen_by(self, managers: Iterable[str]) -> Iterable[str]:
        """Asks one manager after the other, and leaves out those that do not answer or know no leader."""
        for manager in managers:
            with contextlib.suppress(Fault):
                for node in self.bed.get("/nodes", manager):
                    if node.get("ManagerStatus", {}).get("Leader"):
                        yield node["Description"]["Hostname"]

    def await_leader_seen_by(self, managers: list[str], seconds: float = TIMEOUT_SECONDS) -> str:
        """The leader according to the first of the managers that knows one."""
        what = f"one of {managers} knows a leader"
        return str(self.until(what, lambda: next(iter(self.leaders_seen_by(managers)), None), seconds))

    def await_leader_in(self, managers: list[str], seconds: float = TIMEOUT_SECONDS) -> str:
        """Waits until one of the managers leads. They may report a former leader for a while."""

        def leader() -> str | None:
            return next((name for name in self.leaders_seen_by(managers) if name in managers), None)

        return str(self.until(f"one of {managers} leads", leader, seconds))

    def restart_daemon(self, node: str, *start_options: str) -> None:
        """Kills a node's swarmd, and starts it with these options of `lab start`."""
        self.kill(node)
        self.bed.control("start", *start_options, node)

    def crash_node(self, node: str) -> None:
        """Kills swarmd and all processes in the node's cgroups, and clears what the node has in memory."""
        self.attempt(node, "sh", "-c", CRASH, "sh", f"{self.lab.folder}/{node}", node)
        eventually(lambda: self.assertRegex(self.bed.control("ls"), rf"(?m)^{node} +\S+ +down"))

    def reboot_node(self, node: str) -> None:
        self.crash_node(node)
        self.start(node)

    def daemon_log(self, node: str) -> str:
        return Path(self.lab.folder, node, "swarmd.log").read_text(errors="replace")

    def broken_membership(self, node: str) -> str:
        """Starts a swarmd that cannot take part in its cluster, kills it, and returns the error that it reports."""
        self.start(node)
        self.becomes(lambda: self.bed.get("/info", node)["Swarm"]["LocalNodeState"], "error")
        reason = str(self.bed.get("/info", node)["Swarm"]["Error"])
        refused = self.swarmctl("node", "ls", node=node, must_succeed=False)
        self.assertEqual(refused.status, 1, refused.output)
        self.assertIn(reason, refused.stderr)
        self.kill(node)
        return reason
