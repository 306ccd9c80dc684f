"""People paste compose files into the dashboard's editor. Their clicks are in `dashboard/editor.js`."""

import json
import re
import secrets
import shutil
import tomllib
import unittest
from pathlib import Path
from typing import Any

from harness import IMAGE, ROOT, LabCase, slow

SCRIPTS = ROOT / "Tests/scenarios/dashboard"
BROWSER = ROOT / "Tests/harness/browser.py"
PICTURES = ROOT / ".build/screenshots"
CATALOGUE = ROOT.parent / "shared/catalogue/blueprints"
SHARE = 0.95
# A bind of an absolute path, a device, or a network or volume that must exist already.
NEEDS_MACHINE = re.compile(r"""^\s*(- ["']?[/~][^:\n]*:/|source: ["']?[/~]|devices:|external: true)""", re.MULTILINE)
PASTED = f"""# A comment that stays.
services:
  web:
    image: {IMAGE}
    stop_signal: KILL
    command: /start.sh
    env_file: .env
    environment:
      PASSWORD: ${{PASSWORD:?choose one}}
      LEVEL: ${{LEVEL:-info}}
      TITLE: ${{GREETING}} world
    volumes:
      - ./start.sh:/start.sh:ro
      - ./site:/www:ro
      - ./data:/data
    deploy:
      update_config: {{monitor: 100ms}}
"""


def template(folder: Path) -> dict[str, Any]:
    """The texts and values that a user would paste. Only the images are replaced, so that no registry is asked."""
    # Dokploy's reader takes an unknown escape for a backslash.
    source = (folder / "template.toml").read_text()
    settings = tomllib.loads(re.sub(r"\\(.)", lambda m: m[0] if m[1] in 'btnfru"\\' else "\\" + m[0], source))
    known: dict[str, str] = {}

    def fill(value: object) -> str:
        def one(match: re.Match) -> str:
            made = {"domain": f"{folder.name}.test", "email": "ann@example.test"}
            made |= dict.fromkeys(("password", "base64", "hash", "jwt", "uuid", "username"), secrets.token_hex(16))
            return known.get(match[1], made.get(match[1].split(":")[0], match[0]))

        return re.sub(r"\$\{([^}]+)\}", one, value if isinstance(value, str) else json.dumps(value))

    for name, value in settings.get("variables", {}).items():
        known[name] = fill(value)
    config = settings.get("config", {})
    env = config.get("env", {})
    if isinstance(env, list):
        env = dict(line.split("=", 1) for line in env if isinstance(line, str) and re.match(r"\w+=", line))
    mounts = [mount for mount in config.get("mounts", []) if "filePath" in mount]
    return {
        "name": folder.name,
        "compose": re.sub(r"(?m)^(\s*image:).*", rf"\1 {IMAGE}", (folder / "docker-compose.yml").read_text()),
        "variables": {name: fill(value) for name, value in env.items()},
        "files": {"../files/" + re.sub(r"^\.?/", "", mount["filePath"]): fill(mount["content"]) for mount in mounts},
    }


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
class EditorInTheDashboard(LabCase):
    budget_seconds = 180

    def browse(self, story: str, **given: object) -> str:
        PICTURES.mkdir(parents=True, exist_ok=True)
        on_node = [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"]
        link = self.spawn([*on_node, self.lab.swarmctl, "dashboard"], text=True).stdout.readline().strip()
        given |= {"story": story, "stack": self.name, "pictures": str(PICTURES)}
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "editor.js"))
        return self.on(
            "n1", "env", "SECONDS=600", BROWSER, self.folder / story, link, 1360, seconds=600,
            input=f"const given = {json.dumps(given)};\n{script}").text

    def visit(self) -> str:
        return self.on("n1", "curl", "-s", "-H", f"Host: {self.name}.test", "127.0.0.1").text

    def test_pasted_file_runs_is_edited_stopped_and_started(self) -> None:
        password = self.browse("paste", compose=PASTED)
        inside = ("exec", f"{self.name}_web.1", "sh", "-c")
        self.becomes(self.visit, "first")
        self.assertRegex(password, "^[0-9a-f]{32}$")
        values = self.swarmctl(*inside, 'echo "$PASSWORD $LEVEL $TITLE $GREETING"').text
        self.assertEqual(values, f"{password} info hello world hello")
        self.swarmctl(*inside, "cat /data/app.ini && echo 17 >/data/orders")
        self.assertEqual(self.swarmctl("stack", "env", "ls", "-q", self.name).text, "PASSWORD")
        self.assertIn("# A comment that stays.", self.swarmctl("stack", "files", self.name).text)
        self.browse("edit")
        self.becomes(lambda: self.tasks(f"{self.name}_web"), [])
        self.browse("start")
        self.becomes(self.visit, "not the first")
        self.assertEqual(self.swarmctl(*inside, "echo $PASSWORD $(cat /data/orders)").text, f"{password} 17")

    def test_user_chooses_files_and_folders_under_a_free_name(self) -> None:
        other = {"image": IMAGE, "command": "sleep 1d", "stop_signal": "KILL", "ports": [f"{self.port}:80"]}
        self.deploy({"services": {"web": other}}, stack=f"{self.name}other")
        self.browse("choose", image=IMAGE, other=f"{self.name}other", port=self.port)
        script = "touch /data/f /app.data/f && cat /Caddyfile /motd"
        self.assertEqual(self.swarmctl("exec", f"{self.name}_db.1", "sh", "-c", script).text, "texttext")

    @unittest.skipUnless(CATALOGUE.is_dir(), f"there are no other people's templates in {CATALOGUE}")
    def test_files_of_a_catalogue_reach_a_difference(self) -> None:
        templates = [template(folder) for folder in sorted(CATALOGUE.iterdir())]
        templates = [one for one in templates if not NEEDS_MACHINE.search(one["compose"])]
        faults = json.loads(self.browse("catalogue", templates=templates))
        report = f"{len(templates) - len(faults)} of {len(templates)} files reach a difference\n" + "\n".join(faults)
        print(report)
        self.assertGreaterEqual(1 - len(faults) / len(templates), SHARE, report)
