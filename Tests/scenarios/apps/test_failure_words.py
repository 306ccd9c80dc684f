"""A failed deployment is explained briefly, with each cause and remedy once, and only the remedies that fit."""

import re
import subprocess
from typing import Any

from harness import IMAGE, LabCase, Result, slow

WORDS = 120
CRASH = "echo it cannot start; exit 1"
VARIABLE = "If it lacks a variable"
IN_ONE_LOG: dict[str, Any] = {"must_succeed": False, "stderr": subprocess.STDOUT}


def service(script: str, **more: Any) -> dict[str, Any]:
    quick = {"stop_signal": "KILL", "deploy": {"update_config": {"monitor": "3s"}}}
    return {"image": IMAGE, "command": ["sh", "-c", script]} | quick | more


class FailureWords(LabCase):
    at_once, budget_seconds = 2, 70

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
        self.deploy({"services": {"web": service("sleep 1d", deploy={"update_config": {"failure_action": "pause"}})}})
        update = ("service", "update", "--timeout=4s", f"{self.name}_web")
        unplaced = self.swarmctl(*update, "--constraint-add=node.labels.zone==east", **IN_ONE_LOG)
        self.assert_says_once("no suitable node", 3, unplaced)
        missing = self.swarmctl(*update, "--constraint-rm=node.labels.zone==east", "--entrypoint=lost", **IN_ONE_LOG)
        self.assert_says_once("executable file not found", 2, missing)

    def test_the_advice_on_constraints_works(self) -> None:
        constraints = ("--constraint=node.labels.rack==7", "--constraint=node.labels.disk==ssd")
        create = ("service", "create", "--timeout=2s", f"--name={self.name}", *constraints)
        self.addCleanup(self.swarmctl, "service", "rm", self.name)
        result = self.swarmctl(*create, "--stop-signal=KILL", IMAGE, "sleep", "1d", must_succeed=False)
        advice = re.findall("`swarmctl (node update .*) NODE`", result.stderr)
        self.assertEqual(len(advice), 1, result.stderr)
        self.swarmctl(*advice[0].split(), self.swarmctl("node", "ls", "-q").stdout.split()[0])
        self.swarmctl("service", "scale", "--timeout=20s", f"{self.name}=1")

    def test_a_failed_service_hides_no_other_cause(self) -> None:
        nowhere = service("sleep 1d", deploy={"placement": {"constraints": ["node.labels.zone==west"]}})
        file = {"services": {"a": service("", entrypoint="lost"), "b": nowhere}}
        result = self.deploy(file, "--timeout=60s", must_succeed=False)
        self.assertEqual(result.status, 2, result.stderr)
        self.assertRegex(result.stderr, "executable file not found.*not complete yet.*no suitable node")

    def test_a_log_has_the_cause_of_a_late_dependency_once(self) -> None:
        db = service("exit 7", healthcheck={"test": "false", "interval": "1s"})
        web = service("sleep 1d", depends_on={"db": {"condition": "service_healthy"}})
        file = {"services": {"db": db, "web": web}}
        self.assert_says_once("non-zero exit", 3, self.deploy(file, "--timeout=10s", **IN_ONE_LOG))
        self.fails_with("non-zero exit", self.deploy, file, "--timeout=4s")

    @slow
    def test_a_timeout_names_the_port_of_a_running_task(self) -> None:
        def file(port: int) -> dict[str, Any]:
            return {"services": {"web": service(f"httpd -f -p {port}", ports=["9417:80"])}}

        self.deploy(file(80))
        result = self.deploy(file(3000), "--timeout=15s", must_succeed=False)
        self.assertEqual(result.status, 3, result.stderr)
        self.assertIn("port 3000", result.stderr)
        self.fails_with("port 3000", self.swarmctl, "stack", "wait", "--timeout=2s", self.name)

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
