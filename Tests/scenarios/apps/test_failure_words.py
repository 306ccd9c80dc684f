"""A failed deployment is explained briefly, with each cause and remedy once, and only the remedies that fit."""

import subprocess
from typing import Any

from harness import IMAGE, LabCase, Result

WORDS = 120
CRASH = "echo it cannot start; exit 1"
VARIABLE = "If it lacks a variable"
IN_ONE_LOG: dict[str, Any] = {"must_succeed": False, "stderr": subprocess.STDOUT}


def service(script: str, **more: Any) -> dict[str, Any]:
    quick = {"stop_signal": "KILL", "deploy": {"update_config": {"monitor": "3s"}}}
    return {"image": IMAGE, "command": ["sh", "-c", script]} | quick | more


class FailureWords(LabCase):
    at_once, budget_seconds = 2, 40

    def assert_says_once(self, cause: str, status: int, result: Result) -> None:
        self.assertEqual((result.status, result.stdout.count(cause)), (status, 1), result.stdout)
        own = [line for line in result.stdout.splitlines() if not line.startswith("    ")]
        self.assertLess(len(" ".join(own).split()), WORDS, result.stdout)

    def test_a_log_has_an_unmet_constraint_once(self) -> None:
        web = service("sleep 1d", deploy={"replicas": 2, "placement": {"constraints": ["node.labels.zone==east"]}})
        result = self.deploy({"services": {"web": web}}, "--timeout=3s", **IN_ONE_LOG)
        self.assert_says_once("no suitable node", 3, result)
        self.assertIn("needs a node with node.labels.zone==east", result.stdout)
        # Somebody who reads only the standard error has not seen the progress.
        self.fails_with("no suitable node", self.swarmctl, "service", "scale", "--timeout=2s", f"{self.name}_web=3")

    def test_a_log_has_the_cause_of_a_failed_update_once(self) -> None:
        self.deploy({"services": {"web": service("sleep 1d")}})
        update = ("service", "update", "--timeout=4s", f"{self.name}_web")
        unplaced = self.swarmctl(*update, "--constraint-add=node.labels.zone==east", **IN_ONE_LOG)
        self.assert_says_once("no suitable node", 3, unplaced)
        missing = self.swarmctl(*update, "--constraint-rm=node.labels.zone==east", "--entrypoint=lost", **IN_ONE_LOG)
        self.assert_says_once("executable file not found", 2, missing)

    def test_two_services_that_crash_alike(self) -> None:
        self.deploy({"services": {"a": service("sleep 1d"), "b": service("sleep 1d")}})
        broken = {"services": {"a": service(CRASH), "b": service(CRASH)}}
        result = self.deploy(broken, "--on-failure", "rollback", must_succeed=False)
        self.assertEqual((result.status, result.stderr.count(VARIABLE)), (2, 1), result.stderr)
        own = [line for line in result.stderr.splitlines() if not line.startswith("    ")]
        self.assertLess(len(" ".join(own).split()), WORDS, result.stderr)
        self.assertNotIn("running after", result.stdout)

    def test_database_with_a_new_image(self) -> None:
        self.swarmctl("tag", IMAGE, "newer:2")
        data = {"volumes": ["data:/var/lib/postgresql/data"]}
        self.deploy({"services": {"db": service("sleep 1d", **data)}, "volumes": {"data": {}}})
        broken = {"services": {"db": service(CRASH, image="newer:2", **data)}, "volumes": {"data": {}}}
        result = self.deploy(broken, must_succeed=False)
        self.assertIn("upgrade with a dump", result.stderr)
        self.assertNotIn(VARIABLE, result.output)
