"""Commands return once their result is known. The shortest of several rounds counts, since load only adds time."""
import re
import time
from collections.abc import Callable
from datetime import datetime

from harness.case import LabCase

SETTLE_SECONDS = 1
DRAIN_SECONDS = 2
SPREAD_SECONDS = 0.25
ROUNDS = 4


def seconds_of(action: Callable[..., object], *words: object) -> float:
    began = time.monotonic()
    action(*words)
    return time.monotonic() - began


class Waits(LabCase):
    budget_seconds = 40
    at_once = 2

    def stack(self, command: str, replicas: int = 1, version: int = 0) -> dict[str, object]:
        return {"services": {"app": {
            "image": "box:1", "init": True, "command": command, "environment": {"VERSION": str(version)},
            "deploy": {"replicas": replicas, "update_config": {"monitor": "2s"}}}}}

    def shortest_stop(self, command: str, rounds: int, **settings: str) -> float:
        """One replica always stays, because the last one serves until it exits."""
        stack = self.stack(command, rounds + 1)
        stack["services"]["app"]["deploy"] |= settings
        self.deploy(stack)
        return min(
            seconds_of(self.swarmctl, "service", "scale", f"{self.name}_app={count}") for count in range(rounds, 0, -1))

    def test_an_unchanged_deployment_does_not_settle_again(self) -> None:
        self.deploy(stack := self.stack("httpd -f -h /bin"))
        # The printed time includes the wait, but not the program's start, which a busy machine stretches.
        printed = (re.findall(r"running after ([\d.]+) s", self.deploy(stack).text)[0] for _ in range(ROUNDS))
        self.assertTrue(any(float(seconds) < SETTLE_SECONDS for seconds in printed))

    def test_an_update_returns_when_the_managers_have_completed_it(self) -> None:
        def delay(action: Callable[..., object], *words: object) -> float:
            action(*words)
            returned = time.time()
            status = self.bed.get(f"/services/{self.name}_app")["UpdateStatus"]
            return returned - datetime.fromisoformat(status["CompletedAt"]).timestamp()

        self.deploy(self.stack("sleep 1000"))
        versions = (self.stack("sleep 1000", version=number + 1) for number in range(ROUNDS))
        self.assertTrue(any(0 < delay(self.deploy, stack) < SETTLE_SECONDS for stack in versions))
        forced = ("service", "update", "--force", "--no-resolve-image", f"{self.name}_app")
        self.assertTrue(any(0 < delay(self.swarmctl, *forced) < SETTLE_SECONDS for _ in range(ROUNDS)))

    def test_the_former_version_answers_no_request_after_a_start_first_update(self) -> None:
        """The last old task is withdrawn as the update completes, and the nodes need a moment to learn of that.

        It ignores its stop signal here, because the command need not wait for a task that has exited.
        """
        for version in range(2):
            server = f'trap "" TERM; mkdir /v; echo {version} >/v/index.html; exec httpd -f -h /v'
            stack = self.stack(f"sh -c '{server}'")
            app = stack["services"]["app"]
            app["stop_grace_period"] = "3s"
            app["ports"], app["deploy"]["update_config"]["order"] = [f"{self.port}:80"], "start-first"
            self.deploy(stack)
        returned = time.time()
        self.assertEqual({self.page().strip() for _ in range(10)}, {"1"})
        completed = datetime.fromisoformat(self.bed.get(f"/services/{self.name}_app")["UpdateStatus"]["CompletedAt"])
        self.assertGreater(returned - completed.timestamp(), SETTLE_SECONDS / 2)

    def test_the_nodes_get_time_to_learn_of_a_service_that_is_scaled_from_zero(self) -> None:
        service, stack = f"{self.name}_app", self.stack("httpd -f -h /bin", replicas=0)
        stack["services"]["app"]["ports"] = [f"{self.port}:80"]
        self.deploy(stack)
        self.swarmctl("service", "scale", f"{service}=1")
        returned = time.time()
        [task] = self.tasks(service)
        started = datetime.fromisoformat(task["Status"]["Timestamp"]).timestamp()
        self.assertGreater(returned - started, SPREAD_SECONDS)

    def test_a_task_that_listens_nowhere_is_not_drained(self) -> None:
        self.assertLess(self.shortest_stop("sleep 1000", ROUNDS), DRAIN_SECONDS)

    def test_a_tcp_server_whose_address_clients_may_have_cached_is_drained(self) -> None:
        self.assertGreater(self.shortest_stop("httpd -f -h /bin", 1, endpoint_mode="dnsrr"), DRAIN_SECONDS)

    def test_a_udp_server_is_drained(self) -> None:
        server = "sh -c '(echo start 10.46.0.2; echo end 10.46.0.3; echo lease_file /l) >/c; exec udhcpd -f /c'"
        self.assertGreater(self.shortest_stop(server, 1), DRAIN_SECONDS)
