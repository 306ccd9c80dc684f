"""People use a shell in the dashboard, with each version of xterm.js. Their keys are in `dashboard/shell.js`."""

import json
import re
import shutil
import subprocess
import unittest

from harness import IMAGE, ROOT, LabCase, slow

SCRIPTS = ROOT / "Tests/scenarios/dashboard"
BROWSER = SCRIPTS.parents[1] / "harness/browser.py"
BUILD = SCRIPTS.parents[2] / ".build"
PICTURES = BUILD / "screenshots"


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
class ShellInTheDashboard(LabCase):
    budget_seconds = 120

    def use_shell(self, picture: str, **variables: str) -> str:
        """Returns the major version of the xterm.js that the page has used."""
        PICTURES.mkdir(parents=True, exist_ok=True)
        self.deploy({"services": {"app": {"image": IMAGE, "stop_signal": "KILL", "command": "sleep 1000"}}})
        server = self.spawn(self.command("swarmctl", "dashboard", "--listen", f"127.0.0.1:{self.port}"),
                            stderr=subprocess.STDOUT, text=True)
        link = next(filter(None, (re.search(r"http://127\.0\.0\.1:\S+", line) for line in server.stdout)))[0]
        given = {"service": f"{self.name}_app", "picture": str(PICTURES / picture)}
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "shell.js"))
        script = f"const given = {json.dumps(given)};\n{script}"
        return self.execute(BROWSER, self.folder / "chromium", link, input=script, **variables).text

    def use_version(self, version: str) -> None:
        folder = BUILD / "xterm" / version / "xterm"
        if not folder.is_dir():
            self.skipTest(f"there is no xterm.js {version} in .build/xterm: Tests/peers/xterm.sh")
        self.assertEqual(self.use_shell(f"shell-xterm{version}", PAGE_XTERM=str(folder)), version)

    def test_embedded_xterm(self) -> None:
        self.use_shell("shell")

    def test_xterm_3(self) -> None:
        self.use_version("3")

    def test_xterm_5(self) -> None:
        self.use_version("5")
