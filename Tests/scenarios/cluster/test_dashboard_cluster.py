"""People manage services, nodes and stacks in the dashboard. Their clicks are in `dashboard/cluster.js`."""

import json
import shutil
import unittest

from dashboard import ENABLED, ENABLED_BROWSER, PASSWORD, SCRIPTS, add_login

from harness import IMAGE, slow
from harness.apps import AppCase

# In pixels.
DESKTOP, PHONE = 1280, 390


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
class ClusterInTheDashboard(AppCase):
    budget_seconds = 200

    def browse(self, story: str, link: str = "", width: int = 0) -> str:
        """Opens the link, or else that of a new `swarmctl dashboard`, and returns the story's result."""
        if not link:
            server = self.background("n1", self.lab.swarmctl, "dashboard")
            link = self.until("the link", lambda: server.output.startswith("http://") and server.output.strip())
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "cluster.js"))
        script = f"const given = {json.dumps({'story': story, 'password': PASSWORD})};\n{script}"
        words = (self.folder / "chromium", link, *([width] if width else []))
        return self.on("n1", *ENABLED_BROWSER, *words, input=script).text

    def test_service_is_scaled_updated_and_rolled_back(self) -> None:
        script = "echo '<i id=markup>serves</i>'; sleep 1000"
        self.create_service("shown", "--stop-signal=KILL", IMAGE, "sh", "-c", script)
        self.assertIn("cannot pull 127.0.0.1:1/missing:1", self.browse("service", width=DESKTOP))
        self.swarmctl("service", "rm", "shown")
        self.becomes(self.leftovers, [])

    def test_login_and_logs_work_on_a_phone(self) -> None:
        """Also, a hidden page releases its connections, and misses no log lines."""
        longest_name = "counted" + "x" * 56
        ports = ["--publish=8080:80", "--publish=8082:81", "--publish=8084:82"]
        script = r'i=0; while :; do i=$((i + 1)); printf "line $i\nsame\nsame\n"; sleep 0.1; done'
        self.create_service(longest_name, "--stop-signal=KILL", *ports, IMAGE, "sh", "-c", script)
        add_login(self, "ada", "--admin")
        self.assertEqual(self.browse("phone", ENABLED, width=PHONE), "all is there")
        self.swarmctl("service", "rm", longest_name)
        self.becomes(self.leftovers, [])

    def test_stack_is_deployed_edited_and_entered(self) -> None:
        self.swarmctl("image", "tag", IMAGE, "edited/box:1")
        self.swarmctl("image", "push", "edited/box:1")
        self.assertEqual(self.browse("stack", width=DESKTOP), "it was entered")
        self.swarmctl("stack", "rm", "edited")
        self.swarmctl("secret", "rm", "word")
        self.swarmctl("image", "rm", "edited/box:1")
        self.becomes(self.leftovers, [])

    def test_page_coalesces_refreshes_during_a_burst_of_events(self) -> None:
        """This also holds if a response takes longer than the page's interval between requests."""
        self.assertEqual(self.browse("burst"), "it waits")

    def test_page_marks_its_data_as_stale_after_a_timeout(self) -> None:
        """For example when the daemon is stopped or a tunnel hangs."""
        self.assertEqual(self.browse("stale"), "it is up to date")
