"""What test_image_updates.py shares with other scenarios."""

import json
import shutil
import unittest
from collections.abc import Callable
from typing import Any

from harness import LabCase, Result, wait_for
from harness.distribution import SERVE, Distribution
from harness.receiver import Receivers

EVERY_MINUTE = "* * * * *"
BRIEF = {"update_config": {"monitor": "2s"}, "rollback_config": {"monitor": "1s"}, "restart_policy": {"delay": "1s"}}
needs_tools = unittest.skipUnless(
    shutil.which("docker-registry") and shutil.which("restic"), "there is no docker-registry or restic: make test-deps"
)


@needs_tools
class UpdateCase(LabCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.registry = Distribution(cls)
        cls.hook = cls.enterClassContext(Receivers(cls.host_address)).hook("ops")
        cls.lab.on("n1", "notify", "add", "ops", cls.hook.url)

    @property
    def image(self) -> str:
        return f"{self.registry.host}/{self.name}:1.0"

    def publish(self, text: str = "", script: str = SERVE, **options: str) -> str:
        return self.registry.publish(f"{self.name}:1.0", text, script, **options)

    def release(self, *words: str, top: dict[str, Any] | None = None, **keys: Any) -> None:
        web = {"image": self.image, "ports": [f"{self.port}:80"], "deploy": BRIEF} | keys
        path = self.write("compose.yml", {"services": {"web": web}} | (top or {}))
        self.swarmctl("stack", "deploy", "-c", path, *words, self.name)

    def release_with_data(self, target: str = "/data", **keys: Any) -> None:
        repository = self.folder / "backups"
        self.swarmctl("volume", "repository", "add", repository, RESTIC_PASSWORD="secret")
        self.release(top={"volumes": {"data": {"x-backup": str(repository)}}}, volumes=[f"data:{target}"], **keys)

    def update(self, **options: Any) -> Result:
        return self.swarmctl("stack", "update", self.name, "web", **options)

    def crash_twice(self, between: Callable[[], object] = lambda: None) -> None:
        """Ends two tasks of an image with CRASH_ON_REQUEST, one after the other."""
        ended: list[str] = []

        def running() -> list[dict[str, Any]]:
            tasks = self.tasks(f"{self.name}_web")
            return [it for it in tasks if it["Status"]["State"] == "running" and it["ID"] not in ended]

        for then in (between, lambda: None):
            task = wait_for("a new task", running)[0]
            self.swarmctl("exec", task["ID"], "touch", "/crash", must_succeed=False)
            ended.append(task["ID"])
            wait_for("its successor", lambda: len(ended) == 2 or running())
            then()

    def outdated(self) -> dict[str, Any]:
        (row,) = json.loads(self.swarmctl("stack", "outdated", "--json", self.name).text)["Services"]
        return row

    def deployments(self) -> list[dict[str, Any]]:
        """Those of updates by a schedule, newest first."""
        found = self.bed.list_of_any_manager(f"/stacks/{self.name}/deployments")
        return [deployment for deployment in found if deployment["Author"] == "(automatic update)"]

    def messages(self) -> list[dict[str, Any]]:
        """A message that arrives twice counts once."""
        events = {it["Number"]: it for request in self.hook.accepted() for it in request.json["Events"]}
        return [event for event in events.values() if event.get("Stack") == self.name]

    def problems(self) -> str:
        """Those of this test's stack, as text."""
        problems = json.loads(self.swarmctl("status", "--json", must_succeed=False).stdout)["Problems"]
        return json.dumps([problem for problem in problems if self.name in json.dumps(problem)])

    def await_problem(self, *texts: str) -> None:
        wait_for(f"{texts}", lambda: all(text in self.problems() for text in texts), self.problems, seconds=200)

    def await_notice(self) -> dict[str, Any]:
        """The update's own message. An outage is a problem, with further messages."""
        (notice,) = wait_for(
            "the message", lambda: [it for it in self.messages() if it["State"] == "notice"], seconds=400
        )
        return notice

    def await_messages(self, *kinds: str, seconds: int = 200) -> dict[str, Any]:
        wait_for(f"the messages {kinds}", lambda: len(self.messages()) >= len(kinds), self.messages, seconds=seconds)
        self.assertEqual([event["Kind"] for event in self.messages()], list(kinds))
        return self.messages()[-1]
