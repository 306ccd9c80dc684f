"""A server such as gunicorn outlives its killed workers and keeps its port, so only its node can tell a deployment."""

import time

from harness import IMAGE, LabCase, eventually, slow

# Above the heartbeat's period, which is as long as an update's default `monitor`, and below the interval of usage.
REPORT_SECONDS = 7.5
ROUNDS = 4


class KilledWorkers(LabCase):
    budget_seconds = 90

    def seconds_until_reported(self, slot: int) -> float:
        def findings() -> list[str]:
            tasks = self.bed.get("/tasks", filters={"service": [f"{self.name}_app"]})
            return next(task for task in tasks if task["Slot"] == slot)["Status"]["ContainerStatus"].get("Findings", [])

        self.swarmctl("exec", f"{self.name}_app.{slot}", "tail", "/dev/zero", must_succeed=False)
        killed = time.monotonic()
        eventually(lambda: self.assertIn("memory-kill", findings()))
        return time.monotonic() - killed

    @slow
    def test_a_kill_in_a_serving_task_is_reported_with_the_next_heartbeat(self) -> None:
        """Each kill follows a report, the worst moment. The shortest round counts, since load only adds time."""
        app = {"image": IMAGE, "init": True, "command": "sleep 1000", "mem_limit": "32M", "memswap_limit": "32M"}
        app["deploy"] = {"replicas": ROUNDS + 1, "placement": {"constraints": ["node.hostname==n1"]}}
        self.deploy({"services": {"app": app}})
        self.seconds_until_reported(ROUNDS + 1)
        self.assertTrue(any(self.seconds_until_reported(slot) < REPORT_SECONDS for slot in range(1, ROUNDS + 1)))
