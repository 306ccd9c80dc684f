"""Advice in `swarmctl status`: short, without an effect on scripts, and dismissable."""

import json
import re
import shlex

from harness import IMAGE, LabCase

VOLUMES = ("a", "b", "c", "d")


class Advice(LabCase):
    budget_seconds = 40

    def at_terminal(self, redirection: str) -> str:
        return self.execute("script", "-qec", shlex.join(self.command("swarmctl", "status")) + redirection).text

    def shown(self, *words: str) -> list[str]:
        """The volumes whose advice can be dismissed. The exit code and the last line are those of a sound cluster."""
        result = self.swarmctl("status", *words)
        self.assertEqual(result.text.splitlines()[-1] if words else result.text, "No problems found.")
        self.assertEqual(result.stderr, "")
        text = result.stdout if words else self.at_terminal(" >/dev/null")
        return re.findall(r"swarmctl status --dismiss twin-writers/shop_(\w+)", text)

    def test_dismissal_outlasts_a_restart_and_can_be_undone(self) -> None:
        twin = {"image": IMAGE, "command": "sleep 1d", "init": True, "volumes": [f"{name}:/{name}" for name in VOLUMES]}
        self.deploy({"services": {"old": twin, "new": twin}, "volumes": dict.fromkeys(VOLUMES)}, stack="shop")
        self.becomes(lambda: self.shown("--all"), list(VOLUMES))
        self.assertEqual(self.shown(), ["a", "b", "c"])
        self.assertIn("More advice (1)", self.at_terminal(" 2>/dev/null"))

        mistyped = self.swarmctl("status", "--dismiss=twin-writers/shop_x", must_succeed=False)
        self.assertEqual(mistyped.status, 1)
        self.assertIn("status --all", mistyped.stderr)
        for _ in range(2):
            self.swarmctl("status", "--dismiss=twin-writers/shop_b")
        self.kill("n1")
        self.start("n1")
        self.becomes(self.shown, ["a", "c", "d"])
        listed = json.loads(self.swarmctl("status", "--json").text)["Advice"]
        self.assertEqual([item["Dismissed"] for item in listed], [False, True, False, False])

        self.assertIn("--undismiss twin-writers/shop_b", self.swarmctl("status", "--all").text)
        self.swarmctl("status", "--undismiss", "twin-writers/shop_b")
        self.assertEqual(self.shown(), ["a", "b", "c"])
