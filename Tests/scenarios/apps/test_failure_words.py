"""A failed deployment is explained briefly, with each remedy once, and only if it fits."""

from typing import Any

from harness import IMAGE, LabCase

WORDS = 120
CRASH = "echo it cannot start; exit 1"
VARIABLE = "If it lacks a variable"


def service(script: str, **more: Any) -> dict[str, Any]:
    quick = {"stop_signal": "KILL", "deploy": {"update_config": {"monitor": "3s"}}}
    return {"image": IMAGE, "command": ["sh", "-c", script]} | quick | more


class FailureWords(LabCase):
    at_once, budget_seconds = 2, 40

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
