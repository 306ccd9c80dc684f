"""What test_dashboard.py shares with other scenarios."""

import json
import re
from pathlib import Path
from typing import NamedTuple

from harness import ROOT, LabCase

SCRIPTS = ROOT / "Tests/scenarios/dashboard"
BROWSER = SCRIPTS.parents[1] / "harness/browser.py"
PICTURES = SCRIPTS.parents[2] / ".build/screenshots"
PASSWORD = "a purple otter reads maps"
# Run on a manager, this opens a page of the enabled dashboard, at ENABLED.
ENABLED_BROWSER, ENABLED = ("env", "SELF_SIGNED=1", BROWSER), "https://127.0.0.1:8443/"


class Reply(NamedTuple):
    status: int
    head: str
    body: str


class Visitor:
    """A browser with its own cookies, which reaches the dashboard's address at one of the nodes."""

    def __init__(self, case: LabCase, name: str, url: str, *options: object):
        self.case, self.url, self.options = case, url, options or ("--insecure",)
        self.jar: Path = case.folder / f"{name}.cookies"
        # The address of a reverse proxy that is asked in place of the node.
        self.proxy = ""

    def ask(self, path: str, body: object = None, *options: object, node: str = "n1") -> Reply:
        curl = ["curl", "-sSi", "-m", 30, "--noproxy", "*", "-b", self.jar, "-c", self.jar, *self.options, *options]
        curl += ["--connect-to", f"::{self.proxy or self.case.bed.address(node)}:"]
        if body is not None:
            curl += ["-H", f"Origin: {self.url}", "--data-binary", json.dumps(body)]
        head, _, text = self.case.execute(*curl, self.url + path).stdout.replace("\r", "").partition("\n\n")
        return Reply(int(head.split()[1]), head, text.strip())

    def log_in(self, name: str = "admin", password: str = PASSWORD, **more: object) -> int:
        return self.ask("/login", {"name": name, "password": password} | more).status

    def use_link(self, output: str) -> int:
        return self.ask("/login", {"link": re.search(r"#welcome=(\w+)", output)[1], "password": PASSWORD}).status

    def name(self, node: str = "n1") -> str | int:
        """The user who is logged in, or else the status."""
        reply = self.ask("/cluster", node=node)
        return json.loads(reply.body)["caller"]["Name"] if reply.status == 200 else reply.status


def add_login(case: LabCase, name: str, *role: str) -> None:
    """Enables the dashboard at its usual port, and adds a user who has PASSWORD."""
    case.swarmctl("dashboard", "enable")
    link = case.swarmctl("user", "add", name, *role, "--browser").stdout
    case.assertEqual(Visitor(case, name, f"https://{case.bed.address('n1')}:8443").use_link(link), 200)
