"""The generated pages of the reference are current, and their table has exactly the parser's `x-` keys."""

import re
import tomllib

from harness import LabCase, basic
from harness.case import Result
from harness.lab import ROOT

TABLE: dict[str, dict[str, dict[str, str]]] = tomllib.loads((ROOT / "deploy/manual/keys.toml").read_text())["keys"]
ROWS = [(place, key, row) for place, rows in TABLE.items() for key, row in rows.items()]
FILE = """\
{file}
services:
  web:
    image: web:1
    ports:
      - {{target: 80, published: 8080, {port}}}
    volumes:
      - data:/data
      - {{type: bind, source: /srv/photos, target: /photos, {mount}}}
    secrets: [logins]
    {service}
    {needed}
  db: {{image: "db:1"}}
volumes:
  data: {{{volume}}}
secrets:
  logins: {{file: ./logins, {secret}}}
"""
# The entries without which a map is incomplete.
REQUIRED = {
    "x-autoscale": {"max": "10", "cpu": "0.35"},
    "x-backup": {"to": "/mnt/backup", "before": "./dump"},
    "x-canary": {"share": "10%"},
    "x-http": {"host": "shop.example.com", "path": "/sale", "forward_auth": "http://web:9091/verify"},
    "x-pre-deploy": {"command": "./manage migrate"},
    "x-readiness.http": {"port": "8080"},
    "x-schedule": {"cron": "'@daily'"},
}
# The other keys of the service that a key needs.
NEEDED = dict.fromkeys(("x-autoscale", "x-canary", "x-sleep"), "x-http: shop.example.com")
NEEDED["x-swarm-depends-on"] = "depends_on: [db]"


@basic
class GeneratedReference(LabCase):
    lab_options = ("--no-cluster",)
    budget_seconds = 40
    at_once = 2

    def load(self, place: str, key: str, value: str) -> Result:
        """Lets swarmctl read a file in which a key, such as `x-http.path`, has this value."""
        while "." in key:
            key, _, member = key.rpartition(".")
            entries = REQUIRED.get(key, {}) | {member: value}
            if key == "x-readiness" and member not in ("http", "exec"):
                entries.setdefault("tcp", "8080")
            value = "{" + ", ".join(f"{name}: {text}" for name, text in entries.items()) + "}"
        parts = dict.fromkeys(TABLE, "") | {place: f"{key}: {value}", "needed": NEEDED.get(key, "")}
        self.write("logins", "ada:$2y$05$" + "a" * 53 + "\n")
        file = self.write("compose.yml", FILE.format(**parts))
        return self.swarmctl("stack", "config", "--strict", "-c", file, must_succeed=False)

    def test_the_pages_are_current(self) -> None:
        self.execute(ROOT / "deploy/manual/reference.py", self.programs, self.folder)
        for name in ("keys.md", "swarmctl.md"):
            is_current = (self.folder / name).read_text() == (ROOT / "docs/reference" / name).read_text()
            self.assertTrue(is_current, f"docs/reference/{name} is stale: run make reference")

    def test_the_parser_takes_each_example(self) -> None:
        results = {f"{key} in a {place}": self.load(place, key, row["example"]) for place, key, row in ROWS}
        self.assertEqual({name: result.stderr for name, result in results.items() if result.status != 0}, {})

    def test_each_map_has_the_parsers_keys(self) -> None:
        for place, key, _ in ROWS:
            members = {name.rpartition(".")[2] for name in TABLE[place] if name.rpartition(".")[0] == key}
            if "." in key and not members:
                continue
            refusal = self.load(place, f"{key}.unheard-of", "1").stderr
            known = re.search(r"unheard-of (?:is not|must be) one of ([\w, -]+)", refusal)
            self.assertEqual(set(known[1].split(", ")) if known else set(), members, f"{key}: {refusal}")
            # A key that the parser does not read gets no answer. At the top, a map is the user's template.
            if place != "file":
                self.assertIn(key, refusal, f"the parser ignores {key} in a {place}")

    def test_the_table_has_the_keys_that_the_parser_reads(self) -> None:
        # The translations of other proxies' settings name HTTP headers.
        files = [file for file in (ROOT / "Sources/CLI/Compose").rglob("*.swift") if file.parent.name != "Proxies"]
        read = {key for file in files for key in re.findall(r'"(x-[a-z-]+)"', file.read_text())}
        self.assertEqual({key for _, key, _ in ROWS if "." not in key}, read)

    def test_the_options_exist_with_these_defaults(self) -> None:
        options = [(*row["option"].rsplit(" ", 1), row["default"]) for _, _, row in ROWS if "option" in row]
        helps = {command: self.swarmctl(*command.split(), "--help").stdout for command in {row[0] for row in options}}
        for command, option, default in options:
            found = re.search(rf"^  {option}\s.*(\n   .*)*", helps[command], flags=re.M)
            self.assertIsNotNone(found, f"{command} has no option {option}")
            stated = re.search(r"\(default:\s+(\d\S*)\)", found[0])
            if stated:
                self.assertEqual(f"`{stated[1]}`", default, option)
