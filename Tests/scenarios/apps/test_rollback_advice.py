"""Advice to roll back warns of a new image that may be converting its data."""

import signal
import subprocess

from guarded_rollbacks import TOLERANT, RollbackCase

from harness import slow

CAUTION = "_store may convert its data"


class RollbackAdvice(RollbackCase):
    at_once, budget_seconds = 4, 90

    def stalled(self, tag: int = 2) -> subprocess.Popen:
        """The client of a deployment whose store has this image, and does not finish its start."""
        self.write("hold", "")
        self.deploy(self.file(1, TOLERANT))
        store = self.file(2, TOLERANT, image=f"{self.name}:{tag}")["services"]["store"]
        client = self.begin({"store": store}, volumes={"data": {}})
        self.becomes(lambda: self.records()[0]["Phase"], "watching")
        return client

    def interrupted(self, tag: int) -> str:
        client = self.stalled(tag)
        client.send_signal(signal.SIGINT)
        output = "".join(text or "" for text in client.communicate(timeout=120))
        self.assertIn("stack rollback --to 1", output)
        return output

    def test_interrupted_upgrade_warns(self) -> None:
        self.assertIn(CAUTION, self.interrupted(tag=2))

    def test_interrupted_change_of_settings_does_not(self) -> None:
        self.assertNotIn(CAUTION, self.interrupted(tag=1))

    def test_cancelled_upgrade_warns(self) -> None:
        client = self.stalled()
        self.assertIn(CAUTION, self.swarmctl("stack", "cancel", self.name).stdout)
        client.communicate(timeout=120)

    def test_update_that_times_out_warns(self) -> None:
        self.write("hold", "")
        self.deploy(self.file(1, TOLERANT))
        image = self.file(2, TOLERANT)["services"]["store"]["image"]
        change = ["--no-resolve-image", "--timeout=3s", "--image", image, "--env-add", "V=2", f"{self.name}_store"]
        self.assertIn(CAUTION, self.swarmctl("service", "update", *change, must_succeed=False).stderr)

    @slow
    def test_interrupted_update_warns(self) -> None:
        self.write("hold", "")
        self.deploy(self.file(1, TOLERANT))
        image = self.file(2, TOLERANT)["services"]["store"]["image"]
        change = ["--no-resolve-image", "--image", image, "--env-add", "V=2", f"{self.name}_store"]
        client = self.spawn(self.command("swarmctl", "service", "update", *change))
        next(line for line in client.stdout if "_store: " in str(line))
        client.send_signal(signal.SIGINT)
        self.assertIn(CAUTION, str(client.communicate(timeout=120)))

    @slow
    def test_status_warns_only_of_a_new_image(self) -> None:
        self.deploy(self.file(1, f"[ $$V = 1 ] || exit 1; {TOLERANT}"))
        self.file(2, TOLERANT)
        for tag, purpose in ((1, "Return to the former version"), (2, "may convert its data")):
            change = ["--no-resolve-image", f"--image={self.name}:{tag}", "--env-add=V=2", f"{self.name}_store"]
            self.swarmctl("service", "update", "--update-failure-action=pause", *change, must_succeed=False)
            self.assertRegex(self.swarmctl("status", must_succeed=False).stdout, f"{purpose}.*rollback {self.name}_")

    @slow
    def test_deployment_is_not_advised_again_after_a_rollback(self) -> None:
        client = self.stalled()
        self.swarmctl("service", "rollback", "--detach", f"{self.name}_store")
        self.assertIn("That was a rollback", str(client.communicate(timeout=120)))
