"""A recovery kit is made once, the leader keeps its state current, and a drill from it harms nothing."""

import base64
import json
import shutil
import socketserver
import threading
import time
import unittest
from pathlib import Path

from harness import IMAGE, LabCase, Result, eventually, slow
from harness.forge import Repository
from harness.receiver import Receivers

SERVER = {"image": IMAGE, "init": True, "command": "httpd -f -h /www"}


@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class KitCase(LabCase):
    def setUp(self) -> None:
        self.repository, self.kit = self.folder / "repository", self.folder / "shop.kit"

    def create(self, *words: object, file: str = "shop.kit") -> Result:
        return self.swarmctl("kit", "create", file, "--to", self.repository, *words)

    def is_refused(self, text: str, *words: object, node: str = "n1") -> None:
        result = self.swarmctl(*words, node=node, must_succeed=False)
        self.assertIn(text, result.stderr)
        self.assertNotEqual(result.status, 0)

    def release(self, node: str) -> None:
        """Takes a worker out of the cluster, as the new machine."""
        self.swarmctl("leave", node=node)
        self.swarmctl("node", "rm", "--force", node)

    def problems(self) -> list[str]:
        return [row["Kind"] for row in self.bed.get("/swarm/problems")["Problems"] if row["Object"] == "cluster"]


class KitFiles(KitCase):
    budget_seconds = 60

    def test_the_file_comes_first_and_replaces_no_other(self) -> None:
        create = ("kit", "create", "--to", self.repository)
        notes = self.write("notes", "mine")
        self.is_refused("name another file", *create, notes)
        self.is_refused("cannot write", *create, "missing/shop.kit")
        self.create("--dry-run")
        self.assertEqual((list(self.folder.iterdir()), notes.read_text()), ([notes], "mine"))
        self.assertEqual(self.bed.get("/swarm/repositories"), [])

        self.assertIn("Saved the cluster's state", self.create().stdout)
        self.assertEqual(self.kit.stat().st_mode & 0o777, 0o600)
        self.is_refused("name another file", "kit", "create", self.kit, "--to", self.folder / "other")
        self.is_refused("kit disable", "kit", "create", "other.kit", "--to", self.folder / "other")
        self.is_refused("kit disable", "volume", "repository", "rm", "--force", self.repository)

        lines = self.kit.read_text().splitlines()
        self.swarmctl("kit", "check", self.write("mailed", "Hello\r\n" + "".join(f"> {line} \r\n" for line in lines)))
        self.is_refused("damaged", "kit", "check", self.write("cut", "\n".join(lines[:6] + lines[7:])))
        self.swarmctl("kit", "disable")
        self.swarmctl("volume", "repository", "rm", "--force", self.repository)


@slow
class SavedStates(KitCase):
    workers, budget_seconds = 2, 400

    def restic(self, *words: object) -> str:
        content = json.loads(base64.b64decode(self.kit.read_text().split("-----")[2]).splitlines()[0])
        own = content["StateRepository"]
        return self.execute("restic", "--no-cache", "-r", own["Location"], *words, RESTIC_PASSWORD=own["Password"]).text

    def test_kit_outlasts_changes_faults_and_new_keys(self) -> None:
        self.release("n3")
        states = self.folder / "states"
        self.create("--state-to", states)
        text = self.kit.read_text()
        self.create(file="second.kit")
        self.assertEqual((self.folder / "second.kit").read_text(), text)
        self.swarmctl("kit", "disable")
        self.create()
        self.assertEqual(self.kit.read_text(), text)
        self.assertEqual([row["Name"] for row in self.bed.get("/swarm/repositories")], [str(self.repository)])

        states.rename(self.folder / "away")
        self.is_refused("no repository", "kit", "backup")
        self.assertEqual(self.problems(), ["backup-failing"])
        (self.folder / "away").rename(states)
        for _ in range(17):
            self.swarmctl("kit", "backup")
        self.assertEqual(self.problems(), [])
        self.assertIn(len(json.loads(self.restic("snapshots", "--json", "--no-lock"))), range(11, 19))

        # Only the worker has this image, and nobody asks for a backup.
        self.swarmctl("update", "--autolock", "true")
        self.swarmctl("ca", "--rotate")
        self.write("app/Dockerfile", f"FROM {IMAGE}\nRUN echo built >/www/index.html")
        self.swarmctl("build", "-t", "own:1", "app", node="n2")
        self.swarmctl("node", "update", "--availability=pause", "n1")
        web = SERVER | {"image": "own:1", "ports": [f"{self.port}:80"]}
        self.deploy({"services": {"web": web}}, "--resolve-image=never")
        eventually(lambda: self.assertIn("sha256/", self.restic("ls", "--no-lock", "latest")), 90)
        self.swarmctl("restore", "--kit", self.kit, "--drill", node="n3")
        self.becomes(lambda: self.page(node="n3"), "built")


@slow
class NextLeader(KitCase):
    managers, budget_seconds = 3, 200

    def test_saves_changes_and_nothing_else(self) -> None:
        self.deploy({"services": {"web": SERVER}})
        self.swarmctl("kit", "create", self.kit, "--to", self.repository, node="n2")
        self.kill("n1")
        self.addCleanup(self.start, "n1")
        eventually(lambda: self.swarmctl("secret", "create", "late", self.write("late", "x"), node="n2"))
        plan = ("restore", "--kit", self.kit, "--dry-run")
        eventually(lambda: self.assertIn("secrets: 1", self.swarmctl(*plan, node="n3").text), 90)
        began, saved = time.monotonic(), set(self.repository.glob("snapshots/*"))
        # That is longer than the leader's pause between two states.
        self.becomes(lambda: time.monotonic() > began + 35, True, 45)
        self.assertEqual(set(self.repository.glob("snapshots/*")), saved)


@slow
class Drill(KitCase):
    workers, budget_seconds = 1, 300

    def files(self) -> dict[Path, int]:
        """The folders' times also show a lock that has come and gone."""
        return {path: path.stat().st_mtime_ns for path in self.repository.rglob("*")}

    def follow_git(self) -> None:
        self.forge = self.start_forge()
        Repository(self.forge.folder / "blog").commit({"compose.yml": json.dumps({"services": {"web": SERVER}})})
        self.swarmctl("git", "follow", "blog", self.forge.url("blog"), "--interval", "10s")

    def serve_authority(self) -> list[object]:
        """Returns the list of its connections, which it closes at once."""
        calls: list[object] = []
        server = self.enterContext(socketserver.TCPServer((self.host_address, 0), lambda *call: calls.append(call)))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        url = f"https://{self.host_address}:{server.server_address[1]}/"
        self.swarmctl("http", "set", "--acme-directory", url, "--acme-skip-check")
        return calls

    def route(self, name: str, node: str) -> None:
        web = SERVER | {"x-http": {"host": f"{name}.internal", "port": 80}}
        self.deploy({"services": {"web": web}}, "--detach", stack=name, node=node)

    def test_drill_touches_nothing_outside(self) -> None:
        self.release("n2")
        receivers = self.enterContext(Receivers(self.host_address))
        hooks = {name: receivers.hook(name) for name in ("web", "host", "lone", "notified")}

        def caller(name: str) -> list[str]:
            return ["sh", "-c", f"httpd -h /www; while :; do timeout 2 wget -qO- {hooks[name].url}; sleep 1; done"]

        services = {
            "web": SERVER | {"command": caller("web"), "ports": [f"{self.port}:80"], "volumes": ["data:/data"]},
            "host": SERVER | {"command": caller("host"), "network_mode": "host"},
            "lone": SERVER | {"command": caller("lone"), "network_mode": "bridge"},
            "cron": SERVER | {"command": "true", "x-schedule": "* * * * *"},
        }
        self.swarmctl("volume", "repository", "add", self.repository, RESTIC_PASSWORD="secret")
        data = {"x-backup": {"to": str(self.repository), "at": "* * * * *"}}
        self.deploy({"services": services, "volumes": {"data": data}}, stack="shop")
        self.swarmctl("exec", "shop_web.1", "sh", "-c", "echo order >/data/orders")
        self.swarmctl("notify", "add", "team", hooks["notified"].url)
        self.swarmctl("notify", "test", "team")
        self.becomes(lambda: [name for name, hook in hooks.items() if not hook.requests], [])
        self.follow_git()
        orders = self.serve_authority()
        self.route("first", "n1")
        self.becomes(lambda: bool(orders and self.forge.polls), True)
        self.create()
        self.swarmctl("kit", "backup")
        self.swarmctl("leave", "--force")
        self.becomes(lambda: self.on("n1", "pgrep", "-x", "restic|wget", must_succeed=False).text, "")

        def world() -> object:
            requests = {name: len(hook.requests) for name, hook in hooks.items()}
            return self.files(), self.forge.polls, len(orders), requests

        def runs() -> int:
            return self.bed.get("/services/shop_cron", "n2")["JobStatus"]["JobIteration"]["Index"]

        before = world()
        printed = self.swarmctl("restore", "--kit", self.kit, "--drill", node="n2", must_succeed=False).output
        self.assertIn("a drill starts no task with the host's network", printed)
        began, first = time.monotonic(), runs()
        self.kill("n2")
        self.start("n2")
        eventually(lambda: self.assertIn("DRILL", self.swarmctl("status", node="n2", must_succeed=False).text))
        self.becomes(lambda: self.page(node="n2"), "hello")
        for command in ("kit backup", "volume backup shop_data", "notify test team", "git sync shop"):
            self.is_refused("is a drill", *command.split(), node="n2")
        self.is_refused("is a drill", "backup", "--to", self.repository, node="n2")
        self.route("second", "n2")
        self.swarmctl("join", self.swarmctl("token", "worker", "-q", node="n2").text)
        self.swarmctl("service", "update", "--constraint-add", "node.role==worker", "shop_lone", node="n2")
        # Both schedules have been due by then, and the rejected task is a problem to notify about.
        self.becomes(lambda: time.monotonic() > began + 70, True, 80)
        self.assertEqual((world(), runs()), (before, first))

        self.swarmctl("leave", "--force", node="n2")
        self.swarmctl("run", "--rm", IMAGE, "wget", "-qO-", hooks["web"].url, node="n2")
