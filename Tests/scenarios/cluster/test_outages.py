"""Partitions, paused leaders, power losses and damaged logs leave the tasks of the other nodes alone."""

import json
import os
import time
from functools import partial

from harness import IMAGE, PYTHON, eventually, slow
from harness.hosts import in_network_of
from harness.managers import ManagerCase, Process
from harness.network_checks import SLEEPER
from harness.raft_log import flip_byte, segments

ECHO_SERVER = ("--init", IMAGE, "nc", "-ll", "-p", "80", "-e", "cat")
# Takes an address and a port. Sends a TCP keepalive every second, and prints how the connection ends.
IDLE_CLIENT = """
import socket, sys
connection = socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=5)
connection.sendall(b"here\\n")
print(connection.recv(9).decode(), end="", flush=True)
connection.settimeout(None)
connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
for name, value in (socket.TCP_KEEPIDLE, 1), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 100):
    connection.setsockopt(socket.IPPROTO_TCP, name, value)
try:
    connection.recv(9)
    print("closed")
except OSError as error:
    print(type(error).__name__)
"""
# Takes ADDRESS:PORT…. While one connection in four goes to a silent node, 40 do not succeed in a row.
FORTY_IN_A_ROW = """
import socket, sys, time
row, end = 0, time.monotonic() + 60
while row < 40 and time.monotonic() < end:
    for place in sys.argv[1:]:
        host, port = place.split(":")
        try:
            socket.create_connection((host, int(port)), timeout=0.5).close()
            row += 1
        except OSError:
            row = 0
print(row >= 40)
"""


@slow
class Outages(ManagerCase):
    managers, workers, budget_seconds = 3, 1, 200

    def create_on_worker(self, name: str) -> set[Process]:
        self.create_service(name, "--replicas=3", "--constraint=node.role==worker", *SLEEPER)
        return self.processes(name)

    def create_client(self, name: str, network: str) -> int:
        """Returns the pid of a task on n1."""
        self.create_service(name, "--network", network, "--constraint=node.hostname==n1", *SLEEPER)
        return self.task_pid(name, "n1")

    def nodes_reported_down(self, manager: str, since: float) -> list[str]:
        """The events are the same on all managers, but a paused one reports them later."""
        words = ("events", f"--since={int(since)}", "--until=0s", "--filter=type=node")
        lines = self.swarmctl(*words, "--format={{json .Actor.Attributes}}", node=manager).text.splitlines()
        return [event["name"] for event in map(json.loads, lines) if event.get("state.new") == "down"]

    def await_state(self, node: str, state: str, manager: str = "n1") -> None:
        self.becomes(partial(self.node_state, node, manager), state)

    def test_r1_dns_recovers_on_all_nodes_after_a_partition(self) -> None:
        """The partition lasts longer than the heartbeat timeout."""

        def known(node: str, pid: int = 0) -> int:
            return len(self.resolve("tasks.everywhere", node, pid or self.task_pid("everywhere", node)))

        def known_on_each_node() -> list[int]:
            return [known(node) for node in self.nodes]

        self.set_heartbeat(1)
        self.swarmctl("network", "create", "cut")
        self.create_service("everywhere", "--mode=global", "--network=cut", *SLEEPER)
        self.becomes(known_on_each_node, [4] * 4)
        former = self.task_pid("everywhere", "n4")
        self.bed.control("partition", "n4")
        self.becomes(lambda: (self.node_state("n4"), known("n1")), ("down", 3), seconds=30)
        self.assertEqual(known("n4", former), 4, "a node without managers keeps its last answer")
        self.bed.control("heal")
        # Takes 10 s on an idle machine.
        self.becomes(known_on_each_node, [4] * 4, seconds=40)
        self.swarmctl("service", "rm", "everywhere")

    def test_connections_survive_a_daemon_outage_and_are_reset_after_a_partition(self) -> None:
        """A node that loses power sends nothing to its clients. One that only the managers have lost serves them."""
        self.set_heartbeat(1)
        self.swarmctl("network", "create", "kept")
        options = ("--endpoint-mode=vip", "--network=kept", "--publish=8094:80", "--constraint=node.hostname==n4")
        self.create_service("echo", *options, *ECHO_SERVER)
        caller = self.create_client("caller", "kept")
        (address,) = self.resolve("echo", "n1", caller)
        clients = [
            self.background("n1", *in_network_of(caller), PYTHON, "-c", IDLE_CLIENT, address, 80),
            self.background("outside", PYTHON, "-c", IDLE_CLIENT, self.bed.address("n1"), 8094),
        ]

        def outputs() -> set[str]:
            return {client.output for client in clients}

        self.becomes(outputs, {"here\n"})
        self.kill("n4")
        self.await_state("n4", "down")
        # Longer than the other nodes' timeout for a silent peer.
        time.sleep(8)
        self.assertEqual(outputs(), {"here\n"})
        self.bed.control("partition", "n4")
        self.becomes(outputs, {"here\nConnectionResetError\n"}, seconds=30)
        self.bed.control("heal")
        self.start("n4")
        self.await_state("n4", "ready")
        self.swarmctl("service", "rm", "echo", "caller")

    def test_new_connections_avoid_a_silent_node_before_the_managers_mark_it_down(self) -> None:
        # The managers then wait at least a minute, which is as long as the client tries.
        self.set_heartbeat(30)
        self.swarmctl("network", "create", "past")
        options = ("--endpoint-mode=stable", "--network=past", "--publish=8095:80", "--mode=global")
        self.create_service("many", *options, *ECHO_SERVER)
        client = self.create_client("one", "past")
        addresses = self.resolve("many", "n1", client)
        self.assertEqual(len(addresses), 2, addresses)
        self.bed.control("partition", "n4")
        places = [f"{address}:80" for address in addresses] + [f"{self.bed.address('n1')}:8095"]
        self.assertEqual(self.on("n1", *in_network_of(client), PYTHON, "-c", FORTY_IN_A_ROW, *places).text, "True")
        self.assertEqual(self.node_state("n4"), "ready")
        self.bed.control("heal")
        self.swarmctl("service", "rm", "many", "one")

    def test_r23_paused_leader_marks_no_other_node_down_when_it_resumes(self) -> None:
        """The pause is longer than any timeout. SWARM_LAB_PAUSE_SECONDS=60 SWARM_LAB_ROUNDS=10 is the long form."""
        pause_seconds = float(os.environ.get("SWARM_LAB_PAUSE_SECONDS", "5"))
        self.set_heartbeat(1)
        before, began = self.create_on_worker("patient"), time.time()

        def pause_leader() -> None:
            old = self.await_leader_seen_by(self.manager_names)
            others = self.managers_except(old)
            known = max(len(self.nodes_reported_down(node, began)) for node in self.manager_names)
            pause_end = time.monotonic() + pause_seconds
            self.bed.control("stop", old)
            # The old leader stays paused until the others have elected one without it.
            self.await_leader_in(others)
            time.sleep(max(0, pause_end - time.monotonic()))
            self.bed.control("cont", old)
            self.await_state(old, "ready", others[0])
            self.until("the old leader follows", lambda: self.await_leader_seen_by([old]) != old)
            for node in self.manager_names:
                self.assertLessEqual(set(self.nodes_reported_down(node, began)[known:]), {old}, f"reported by {node}")
            self.assertEqual(self.processes("patient"), before)

        for _ in range(int(os.environ.get("SWARM_LAB_ROUNDS", "3"))):
            pause_leader()
        self.swarmctl("service", "rm", "patient")

    def test_r24_agents_find_the_next_leader_after_a_power_cut(self) -> None:
        """No packet signals the leader's death."""
        before = self.create_on_worker("calm")
        old = self.await_leader_seen_by(self.manager_names)
        others = self.managers_except(old)
        self.bed.control("partition", old)
        cut = time.time()
        self.kill(old)
        self.await_leader_in(others)
        # The worker's agent can receive a task only through a new session.
        self.swarmctl("service", "scale", "--detach", "calm=4", node=others[0])
        self.becomes(lambda: len(self.tasks("calm", others[0])), 4, seconds=60)
        self.figures = f"{time.time() - cut:.1f} s from the power cut until the worker ran a new task"
        # An agent that finds the next leader too late is marked down, and its tasks are replaced.
        self.assertLessEqual(before, self.processes("calm", others[0]))
        self.assertLessEqual(set(self.nodes_reported_down(others[0], cut)), {old})
        self.bed.control("heal")
        self.start(old)
        self.await_state(old, "ready", others[0])
        self.swarmctl("service", "rm", "calm", node=others[0])

    def test_r25_manager_with_a_corrupt_log_recovers_with_the_suggested_command(self) -> None:
        """For damage before the log's end, the error names the file, the offset and the command."""
        self.create_config("before-damage")
        leader = self.await_leader_seen_by(self.manager_names)
        broken = self.managers_except(leader)[0]
        self.kill(broken)
        segment = segments(self.lab, broken)[-1]
        flip_byte(segment, 100)
        reason = self.broken_membership(broken)
        self.assertIn(f"/var/lib/swarm/raft/{segment.name} is damaged at byte ", reason)
        self.assertIn("`swarmctl join --renew TOKEN`", reason)
        self.start(broken)
        self.await_daemon(broken)
        self.await_state(broken, "ready", leader)
        self.fails_with("`--force`", self.swarmctl, "leave", node=broken)
        self.swarmctl("join", "--renew", self.token("manager", leader), node=broken)
        listing = ("node", "ls", "--format={{.Hostname}} {{.ManagerStatus}}")
        eventually(lambda: self.assertIn(f"{broken} Reachable", self.swarmctl(*listing, node=leader).text))
        eventually(lambda: self.assertIn("before-damage", self.config_names(broken)))
        self.create_config("after-damage", broken)
        self.assertIn("after-damage", self.config_names(leader))
