"""Scenarios in which nodes join, leave and change their roles, and managers fail."""

import uuid
from collections.abc import Collection
from pathlib import Path
from typing import Any, NamedTuple

from .case import IMAGE, Result
from .commands import eventually
from .network_checks import SLEEPER, NetworkCase
from .testbed import MANAGER


class Node(NamedTuple):
    id: str
    name: str
    state: str
    # "leader", "reachable" or "unreachable"; empty for a worker.
    manager: str

    @property
    def is_working_manager(self) -> bool:
        return self.state == "ready" and self.manager in ("leader", "reachable")


class Process(NamedTuple):
    """The first process of a running task. A restart changes it, even if the pid is used again."""

    task: str
    container: str
    pid: int
    start_ticks: int


class ManagerCase(NetworkCase):
    @property
    def manager_names(self) -> list[str]:
        """The nodes that are managers when the lab starts."""
        return list(self.nodes[: self.managers])

    def managers_except(self, node: str) -> list[str]:
        return [name for name in self.manager_names if name != node]

    def nodes_except(self, node: str) -> list[str]:
        return [name for name in self.nodes if name != node]

    def state_folder(self, node: str) -> Path:
        """The node's /var/lib/swarm."""
        return Path(self.lab.folder, node, "lib")

    def node_list(self, manager: str = MANAGER) -> list[Node]:
        """A machine that has left and joined again is listed twice, until its former entry is removed."""

        def row(node: dict[str, Any]) -> Node:
            status = node.get("ManagerStatus", {})
            role = "leader" if status.get("Leader") else status.get("Reachability", "")
            return Node(node["ID"], node.get("Description", {}).get("Hostname", ""), node["Status"]["State"], role)

        return [row(node) for node in self.bed.get("/nodes", manager)]

    def ready_ids(self, manager: str = MANAGER) -> dict[str, str]:
        """The IDs of the ready nodes, by name."""
        return {node.name: node.id for node in self.node_list(manager) if node.state == "ready"}

    def await_ready(self, nodes: Collection[str] = (), manager: str = MANAGER) -> None:
        """Waits until exactly these nodes are ready, by default all."""
        self.becomes(lambda: set(self.ready_ids(manager)), set(nodes or self.nodes))

    def check_managers(self, names: Collection[str] = (), manager: str = MANAGER) -> None:
        """Exactly these nodes are managers, by default `manager_names`, and all of them are ready and reachable."""
        managers = [node for node in self.node_list(manager) if node.manager]
        self.assertCountEqual([node.name for node in managers], names or self.manager_names)
        self.assertEqual([node for node in managers if not node.is_working_manager], [])

    def await_managers(self, names: Collection[str] = (), manager: str = MANAGER) -> None:
        eventually(lambda: self.check_managers(names, manager))

    def swarm_info(self, node: str) -> Any:
        return self.bed.get("/info", node)["Swarm"]

    def await_daemon(self, node: str) -> None:
        """Waits until swarmd answers, in or out of a cluster."""
        eventually(lambda: self.swarm_info(node))

    def check_info(self, node: str, *texts: str) -> None:
        info = self.swarmctl("info", node=node).stdout
        for text in texts:
            self.assertIn(text, info)

    def await_info(self, node: str, *texts: str) -> None:
        """Waits until `swarmctl info` has all of the texts."""
        eventually(lambda: self.check_info(node, *texts))

    def is_refused(self, text: str, *words: object, status: int = 1, **options: Any) -> None:
        """Like `fails_with` for swarmctl, whose exit code must be `status`."""
        result = self.swarmctl(*words, must_succeed=False, **options)
        self.assertEqual(result.status, status, result.output)
        self.assertIn(text, result.stderr)

    def token(self, role: str = "worker", manager: str = MANAGER) -> str:
        return self.swarmctl("token", role, "--quiet", node=manager).text

    def change_state(self, manager: str, **options: Any) -> Result:
        """Creates a config. Its name is new each time, because an attempt that has failed may still be committed."""
        return self.swarmctl("config", "create", uuid.uuid4(), "-", node=manager, input="content", **options)

    def set_heartbeat(self, seconds: int) -> None:
        """Sets the period until the test ends. A node is down after three periods."""
        self.swarmctl("update", f"--dispatcher-heartbeat={seconds}s")
        self.addCleanup(self.swarmctl, "update", "--dispatcher-heartbeat=5s")

    def processes(self, service: str, manager: str = MANAGER, nodes: Collection[str] = ()) -> set[Process]:
        """The processes of a service's running tasks on these nodes, by default on all. There must be one."""
        tasks = [task for task in self.running_tasks(service, manager) if not nodes or task.node in nodes]
        self.assertTrue(tasks, f"no task of {service} runs")
        # All nodes share the lab's pid namespace. The 22nd field of stat is the start time.
        starts = self.on(manager, "cut", "-d", " ", "-f22", *(f"/proc/{task.pid}/stat" for task in tasks)).text.split()
        found = set()
        for task, start in zip(tasks, starts, strict=True):
            container = self.bed.get(f"/tasks/{task.id}", manager)["Status"]["ContainerStatus"]["ContainerID"]
            found.add(Process(task.id, container, task.pid, int(start)))
        return found

    def keep_steady(self) -> None:
        """Ensures that each ready node has a task of the service `steady`, which stays for later tests."""
        if not any(service["Spec"]["Name"] == "steady" for service in self.bed.get("/services")):
            self.create_service("steady", "--mode=global", IMAGE, "sleep", "100000")
        self.becomes(lambda: {task.node for task in self.running_tasks("steady")}, set(self.ready_ids()))

    def await_session(self, node: str) -> None:
        """Waits until a restarted node has a new session with the leader, without which no new task reaches it."""
        name = f"session-{uuid.uuid4().hex[:8]}"
        self.create_service(name, "--detach", f"--constraint=node.hostname=={node}", *SLEEPER)
        self.until(f"a new task runs on {node}", lambda: self.running_tasks(name))
        self.swarmctl("service", "rm", name)
