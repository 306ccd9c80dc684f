"""Reads and writes are linearizable while managers are killed, paused and partitioned.

The checker is `simulator --history`, from the folder of programs. Tests/simulation.md has the format.
"""

import contextlib
import http.client
import itertools
import json
import os
import random
import shutil
import threading
import time
import unittest
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness import Lab, LabCase, eventually, wait_for

ROUNDS = int(os.environ.get("SWARM_LAB_ROUNDS", "2"))
KEYS = ("register-a", "register-b")
CLIENT_COUNT, STEPS_PER_CLIENT = 16, 20_000
# Well above the longest election timeout, 1 s.
FAULT_SECONDS = 1.7
Operation = dict[str, Any]


class NotSent(Exception):
    """The client could not connect, so its request has had no effect."""


class Registers:
    """Clients of registers, and their history. A register is a config with a counter in a label.

    Each value has exactly one version, so an update's version check is a compare-and-set against the value that was
    read. Several clients write the same value concurrently; only the one whose write took effect may be told so.
    """

    def __init__(self, lab: Lab):
        self.lab, self.history, self.ended, self.client_numbers = lab, [], threading.Event(), itertools.count(1)

    @contextlib.contextmanager
    def in_use(self) -> Iterator[None]:
        with ThreadPoolExecutor(CLIENT_COUNT) as pool:
            clients = [pool.submit(self.run_client, number) for number in range(CLIENT_COUNT)]
            try:
                yield
            finally:
                self.ended.set()
        for client in clients:
            client.result()

    def counts(self) -> Counter[tuple[str, str]]:
        return Counter((operation["kind"], operation["outcome"]) for operation in self.history)

    def run_client(self, manager: int) -> None:
        client = next(self.client_numbers)
        for _ in range(STEPS_PER_CLIENT):
            try:
                outcome = self.step(client, self.lab.nodes[manager % len(self.lab.nodes)], random.choice(KEYS))
            except NotSent:
                outcome = None
            if outcome == "unknown":
                # The write stays pending forever, so later operations need a new client number.
                client = next(self.client_numbers)
            manager += outcome not in ("ok", "fail")
            # The jitter lets the clients interleave differently.
            if self.ended.wait(random.uniform(0.0005, 0.008)):
                return

    def step(self, client: int, node: str, key: str) -> str | None:
        """Reads, and in half of the cases writes the next value. Returns the last outcome; None without an answer."""

        def record(outcome: str, **fields: object) -> str:
            times = {"invoke_ns": began, "return_ns": None if outcome == "unknown" else time.monotonic_ns()}
            self.history.append({"client": client, "key": key, **fields, **times, "outcome": outcome})
            return outcome

        began = time.monotonic_ns()
        status, body = self.request(node, "GET", f"/configs/{key}")
        if status != 200:
            return None
        config = json.loads(body)
        value = int(config["Spec"]["Labels"]["value"])
        record("ok", kind="read", value=value)
        if random.random() < 0.5:
            return "ok"
        path = f"/configs/{config['ID']}/update?version={config['Version']['Index']}"
        began = time.monotonic_ns()
        status, _ = self.request(node, "POST", path, json.dumps(register(key, value + 1)))
        return record({200: "ok", 409: "fail"}.get(status, "unknown"), kind="cas", expected=value, value=value + 1)

    def request(self, node: str, method: str, path: str, body: str | None = None) -> tuple[int, bytes]:
        """Returns the status 0 if the answer is lost or truncated."""
        with contextlib.closing(self.lab.api(node).connection) as connection:
            # Short timeouts produce writes with an unknown outcome.
            connection.timeout = random.uniform(0.1, 5)
            try:
                connection.connect()
            except OSError as error:
                raise NotSent from error
            try:
                connection.request(method, path, body, {"Content-Type": "application/json"})
                answer = connection.getresponse()
                return answer.status, answer.read()
            except (OSError, http.client.HTTPException):
                return 0, b""


def register(key: str, value: int) -> dict[str, Any]:
    return {"Name": key, "Data": "eA==", "Labels": {"value": str(value)}}


def stale_reads(history: list[Operation]) -> Iterator[tuple[int, int]]:
    """Yields the index of each read with a value that it must not see: one that another client had replaced before."""
    writes = defaultdict(list)
    for index, operation in enumerate(history):
        if operation["kind"] == "read":
            for write in reversed(writes[operation["key"]]):
                if write["return_ns"] < operation["invoke_ns"] and write["client"] != operation["client"]:
                    yield index, write["expected"]
                    break
        elif operation["outcome"] == "ok":
            writes[operation["key"]].append(operation)


class Linearizability(LabCase):
    managers, checks_rest, budget_seconds = 3, True, 50 * ROUNDS

    @classmethod
    def setUpClass(cls) -> None:
        cls.simulator = cls.programs.resolve() / "simulator"
        if not cls.simulator.exists():
            raise unittest.SkipTest(f"{cls.programs} has no simulator, which checks the history")
        super().setUpClass()

    def play_faults(self, round_number: int) -> None:
        """Injects each kind of fault, into the leader in even rounds and into a follower in odd ones."""
        for begin, end in (("kill", "start"), ("stop", "cont"), ("partition", "heal")):
            leader = self.bed.await_leader()
            followers = [node for node in self.nodes if node != leader]
            victim = followers[round_number // 2 % len(followers)] if round_number % 2 else leader
            self.bed.control(begin, victim)
            time.sleep(FAULT_SECONDS)
            self.bed.control(end, *([] if end == "heal" else [victim]))
            # A read requires a quorum.
            for node in self.nodes:
                eventually(lambda node=node: self.bed.get(f"/configs/{KEYS[0]}", node))

    def save(self, name: str, history: list[Operation]) -> Path:
        lines = (json.dumps(operation, separators=(",", ":")) for operation in history)
        return self.write(name, "[\n" + ",\n".join(lines) + "\n]\n")

    def test_reads_and_writes_are_linearizable_under_faults(self) -> None:
        for key in KEYS:
            self.bed.call("POST", "/configs/create", register(key, 0))
        registers = Registers(self.lab)
        with registers.in_use():
            for round_number in range(ROUNDS):
                self.play_faults(round_number)
            wait_for("the clients have written enough", lambda: registers.counts()["cas", "ok"] > 100)
        history, counts = sorted(registers.history, key=lambda operation: operation["invoke_ns"]), registers.counts()
        self.figures = ", ".join(f"{kind} {outcome}: {count}" for (kind, outcome), count in sorted(counts.items()))
        path = self.save("history.json", history)
        if "SWARM_HISTORY" in os.environ:
            shutil.copy(path, os.environ["SWARM_HISTORY"])
        self.assertEqual(self.execute(self.simulator, "--history", path).text, "the history is linearizable")
        self.assertGreater(counts["read", "ok"], 300)

        # The checker must notice a single stale read: at the start, in the middle and near the end.
        reads = list(stale_reads(history))
        for fraction in (0, 0.5, 0.9):
            index, value = reads[int(len(reads) * fraction)]
            path = self.save("stale.json", [*history[:index], history[index] | {"value": value}, *history[index + 1 :]])
            verdict = self.execute(self.simulator, "--history", path, must_succeed=False)
            self.assertEqual(verdict.status, 1, verdict.output)
            self.assertIn(f"{history[index]['key']} is not linearizable", verdict.stdout)
