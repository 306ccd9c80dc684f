"""Traffic that goes on while a test disturbs the cluster. The roles are the functions of traffic-peer.py."""

import contextlib
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .commands import TIMEOUT_SECONDS, Fault, wait_for
from .hosts import Background, in_network_of
from .lab import PYTHON
from .network_checks import NetworkCase

PROGRAM = Path(__file__).with_name("traffic-peer.py")


@dataclass(frozen=True)
class Peer:
    role: str
    program: Background

    def progress(self) -> int:
        """How many requests, lookups or echoes it has counted; -1 until it is ready."""
        return max(map(int, re.findall(r"(?m)^progress (\d+)$", self.program.output)), default=-1)

    def report(self) -> dict[str, Any] | None:
        """None while it runs. Fails if it has met a problem."""
        found = re.search(r"(?m)^report (.*)\n", self.program.output)
        report: dict[str, Any] | None = json.loads(found[1]) if found else None
        if report and (problems := report["problems"]):
            raise Fault(f"{self.role} on {self.program.host}: {len(problems)} of {report['count']}: {problems[:10]}")
        return report

    def last_words(self) -> str:
        return self.program.output[-1000:]

    def await_progress(self, count: int) -> None:
        def has_counted() -> bool:
            # A peer that has failed ends the wait.
            self.report()
            return self.progress() >= count

        wait_for(f"{self.role} on {self.program.host} counts {count}", has_counted, self.last_words)

    def goes_on(self, count: int) -> None:
        """Waits until it has counted that many more."""
        self.await_progress(self.progress() + count)

    def await_report(self, seconds: float = TIMEOUT_SECONDS) -> Any:
        return wait_for(f"{self.role} on {self.program.host} ends", self.report, self.last_words, seconds)

    def finish(self) -> Any:
        self.program.stop()
        return self.await_report()


class TrafficCase(NetworkCase):
    def start_peer(self, host: str, role: str, *arguments: object, inside: int | None = None) -> Peer:
        """Starts a peer on a host, or there in the network namespace of a process, and waits until it is ready."""
        enter = in_network_of(inside) if inside else ()
        peer = Peer(role, self.background(host, *enter, PYTHON, "-I", PROGRAM, role, *arguments))
        peer.await_progress(0)
        return peer

    @contextlib.contextmanager
    def losing_no_request(self, host: str, port: int, *addresses: str, inside: int | None = None) -> Iterator[None]:
        """Sends HTTP requests during the block, and 500 more after it."""
        client = self.start_peer(host, "http_client", port, *addresses, inside=inside)
        yield
        client.finish()

    def replace_tasks(self, service: str, manager: str = "n1") -> None:
        """Updates a service with VERSION=2, and waits until its former tasks have ended."""
        former = {task.id for task in self.running_tasks(service)}
        self.update_service(service, "--env-add=VERSION=2", node=manager)
        self.becomes(
            lambda: former & {task.id for task in self.task_history(service) if task.state == "running"}, set()
        )
