"""People manage an application in the dashboard, in Chromium. Their clicks are in `dashboard/application.js`."""

import json
import shlex
import shutil
import unittest

from dashboard import ENABLED, ENABLED_BROWSER, PASSWORD, PICTURES, SCRIPTS, add_login

from harness import IMAGE, LabCase, slow
from harness.distribution import Distribution

VALUE = "hunter \"a\" 'b' $HOME ${X} $$ \\n ü\n<img id=markup src=x> # end"
PAGE = "</textarea><h1 id=markup>Back at 5 — 100% \"sure\" $HOME</h1>"


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class ApplicationInTheDashboard(LabCase):
    budget_seconds = 180

    def setUp(self) -> None:
        PICTURES.mkdir(parents=True, exist_ok=True)

    def browse(self, story: str, tab: str = "", role: str = "") -> str:
        """Logs in at the tab's address: with a role for the stack, or else as an administrator."""
        given = {"story": story, "stack": self.name, "pictures": str(PICTURES)}
        given |= {"value": VALUE, "page": PAGE, "password": PASSWORD}
        add_login(self, story, *((f"--{role}", self.name) if role else ("--admin",)))
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "application.js"))
        return self.on(
            "n1", *ENABLED_BROWSER, self.folder / story, f"{ENABLED}#/stacks/{self.name}{tab}",
            input=f"const given = {json.dumps(given)};\n{script}").text

    def site(self, **keys: object) -> None:
        web = {"image": IMAGE, "stop_signal": "KILL", "command": "httpd -f -h /www", "volumes": ["data:/data"],
               "x-http": {"host": f"{self.name}.test", "port": 80}, "deploy": {"update_config": {"monitor": "100ms"}}}
        self.swarmctl("stack", "allow", self.name, "--host", f"{self.name}.test")
        self.deploy({"services": {"web": web | keys}, "volumes": {"data": {}}})

    def visit(self) -> str:
        return self.on("n1", "curl", "-sw", "%{http_code}", "-H", f"Host: {self.name}.test", "127.0.0.1").text

    def test_tabs(self) -> None:
        self.site()
        self.site(ports=[f"{self.port}:80"], command=["sh", "-c", "echo '<i id=markup>serves</i>'; httpd -f -h /www"])
        self.browse("tabs")

    def test_newer_images(self) -> None:
        registry = Distribution(type(self))
        registry.publish("web:1.0", "one")
        web = {"image": f"{registry.host}/web:1.0", "ports": [f"{self.port}:80"], "volumes": ["data:/data"]}
        path = self.write("compose.yml", {"services": {"web": web}, "volumes": {"data": {}}})
        self.swarmctl("stack", "deploy", "-c", path, self.name)
        registry.publish("web:1.0", "two")
        registry.publish("web:1.1")
        self.browse("updates", "/updates")
        self.assertEqual(self.page(), "two")

    def test_variables_and_maintenance(self) -> None:
        self.swarmctl("stack", "env", "set", self.name, "KEY=hunter1")
        self.site(environment={"KEY": "${KEY}"})
        self.browse("deployer", "/variables", "deploy")
        self.assertEqual(self.swarmctl("exec", f"{self.name}_web.1", "sh", "-c", 'printf %s "$KEY"').stdout, VALUE)
        self.assertEqual(self.swarmctl("stack", "env", "ls", "-q", self.name).text, "KEY")
        self.assertEqual(self.visit(), PAGE + "\n503")
        self.browse("viewer", "/logs", "view")
        self.assertEqual(self.swarmctl("audit", "--refused", "-q").text, "")
        self.browse("reopening")
        self.assertRegex(self.visit(), r"hello\s*200")

    def test_backups(self) -> None:
        self.site(volumes=["data:/data", f"{self.folder}/uploads:/uploads"])
        self.browse("unsaved", "/data")
        self.swarmctl("volume", "repository", "add", self.folder / "other", RESTIC_PASSWORD=PASSWORD)
        self.swarmctl("kit", "create", "kit", "--to", self.folder / "repository", RESTIC_PASSWORD=PASSWORD)
        self.swarmctl("exec", f"{self.name}_web.1", "sh", "-c", "echo 17 | tee /data/orders /uploads/orders")
        advised = shlex.split(self.browse("backups", "/data"))
        self.assertIn("Would restore", self.swarmctl(*advised[1:]).stdout)
        for repository, name in ("other", f"{self.name}_data"), ("repository", f"{self.folder}/uploads"):
            restic = ("restic", "--no-cache", "-r", self.folder / repository, "ls", "--tag", f"volume={name}", "latest")
            self.assertIn("/orders", self.execute(*restic, RESTIC_PASSWORD=PASSWORD).stdout)
        inside = ("exec", f"{self.name}_web.1")
        self.swarmctl(*inside, "sh", "-c", "echo 18 >/uploads/orders")
        for story, orders in ("restore", "17"), ("undo", "18"):
            self.browse(story, "/data")
            self.becomes(lambda: self.swarmctl(*inside, "cat", "/uploads/orders").text, orders)
