"""What test_status.py shares with other scenarios."""

import json
import re
import shlex
import subprocess
import urllib.request

from harness import IMAGE, LabCase, eventually
from harness.lab import UnixConnection

WEB = {"image": IMAGE, "command": "httpd -f -p 80 -h /www", "stop_signal": "KILL"}
NOWHERE = {"placement": {"constraints": ["node.labels.disk==none"]}}


def kinds(problems: list[dict]) -> list[str]:
    """Each problem's kind, followed by those of its consequences."""
    return [" ".join(each["Kind"] for each in [problem, *problem["Consequences"]]) for problem in problems]


class StatusCase(LabCase):
    def status(self, node: str = "n1") -> list[dict]:
        result = self.swarmctl("status", "--json", node=node, must_succeed=False)
        self.assertIn(result.status, (0, 2), result.output)
        problems = json.loads(result.stdout)["Problems"]
        self.assertEqual(result.status, 2 if problems else 0)
        return problems

    def own(self) -> list[dict]:
        return [problem for problem in self.bed.get("/swarm/problems")["Problems"] if problem.get("Stack") == self.name]

    def expect(self, *expected: str) -> list[dict]:
        """Waits until the test's stack has these problems."""

        def check() -> list[dict]:
            problems = self.own()
            self.assertEqual(kinds(problems), list(expected), problems)
            return problems

        return eventually(check)

    def remedy(self, problem: dict, index: int = -1) -> str:
        return self.swarmctl(*shlex.split(problem["Remedies"][index]["Command"])[1:]).output

    def assert_unnoticed(self, *words: object) -> None:
        """Runs a command, during which the test's stack must have no problem."""
        client, seen = self.spawn(self.command("swarmctl", *words)), []
        self.becomes(lambda: seen.extend(self.own()) or client.poll(), 0)
        self.assertEqual(seen, [], words)

    def view(self, path: str) -> str:
        connection = UnixConnection(f"/proc/{self.lab.daemon('n1')}/root/run/swarm/view/swarm.sock")
        self.addCleanup(connection.close)
        connection.request("GET", path)
        return connection.getresponse().read().decode()

    def dashboard(self) -> list[dict]:
        server = self.spawn(self.command("swarmctl", "dashboard"), stderr=subprocess.STDOUT, text=True)
        link = next(filter(None, (re.search(r"(http://127\.0\.0\.1:\d+)/\S*", line) for line in server.stdout)))
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
        browser.open(link[0]).close()
        with browser.open(f"{link[1]}/cluster") as answer:
            return [trouble["problem"] for trouble in json.load(answer)["troubles"] if "problem" in trouble]
