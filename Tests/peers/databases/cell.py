"""One cell of the table: a stack with real software, and the checks of its data."""

import re
import threading
import unittest
from collections.abc import Callable, Container
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from harness import IMAGE, TIMEOUT_SECONDS, LabCase, Result, eventually

from .columns import DJANGO, PASSWORD, Software
from .fetch import ARCHIVES

IMAGES = Path(__file__).with_name("images")
# A deployment may wait for a dependency, then for its timeout, and then for its rollback.
DEPLOYMENT_SECONDS = 2 * TIMEOUT_SECONDS


class Gate(BaseHTTPRequestHandler):
    """Answers an image's request in the middle of a set-up or conversion, once the test lets that step go on."""

    def do_GET(self) -> None:
        self.server.cell.steps.append(self.path.lstrip("/"))
        self.server.cell.gate.wait()
        self.send_response_only(200)
        self.end_headers()


def cell(row: Callable[[Any], None], software: Software, has_edition: bool) -> Callable[["Cell"], None]:
    def test(self: Cell) -> None:
        self.prepare(software, has_edition)
        try:
            row(self)
        except AssertionError:
            self.swarmctl("service", "logs", "--raw", f"{self.name}_{software.service}", must_succeed=False)
            raise
        finally:
            self.swarmctl("stack", "ps", "--no-trunc", self.name, must_succeed=False)
            self.gate.set()
            self.swarmctl("stack", "rm", self.name, must_succeed=False)

    return test


class Cell(LabCase):
    """The stack has `db`, a site `front` without data, and in Django's column `web`.

    A cell with the edition also has its failed deployments rolled back. The others have only default settings.
    """

    is_in_memory = True

    @classmethod
    def setUpClass(cls) -> None:
        if not ARCHIVES.exists():
            raise unittest.SkipTest("the databases are missing: make test-deps")
        super().setUpClass()
        cls.images, cls.images_lock = {IMAGE}, threading.Lock()

    def prepare(self, software: Software, has_edition: bool) -> None:
        self.software, self.has_edition = software, has_edition
        self.entries: list[str] = []
        self.steps: list[str] = []
        self.gate = threading.Event()
        self.gate.set()
        server = self.enterContext(ThreadingHTTPServer((self.host_address, 0), Gate))
        server.cell = self
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        gate = {"GATE": f"http://{self.host_address}:{server.server_port}"}
        self.services: dict[str, Any] = {
            "db": {
                "image": software.database,
                "environment": software.environment | gate,
                "volumes": [f"data:{software.folder}"],
                "configs": [{"source": "schema", "target": "/docker-entrypoint-initdb.d/schema.sql"}],
            },
            "front": {
                "image": IMAGE,
                "init": True,
                "command": "httpd -f -h /www",
                "depends_on": [software.service],
                "x-http": {"host": f"front.{self.name}.test", "port": 80},
            },
        }
        if software is DJANGO:
            self.services["web"] = {
                "image": "notes:1",
                "environment": {"DATABASE_PASSWORD": PASSWORD} | gate,
                "volumes": ["uploads:/uploads"],
                "depends_on": ["db"],
                "x-http": {"host": f"web.{self.name}.test", "port": 8000},
            }
        self.subject = self.services[software.service]

    def build(self, image: str) -> None:
        name, version = image.split(":")
        archive = "django" if name == DJANGO.image else f"{name}-{version}"
        files = f"files:{archive}"
        if image in self.images:
            return
        with self.images_lock:
            if files not in self.images:
                self.swarmctl("image", "import", ARCHIVES / f"{archive}.tar", files)
            if image not in self.images:
                arguments = (f"--build-arg=FILES={files}", f"--build-arg=VERSION={version}")
                self.swarmctl("build", "--target", name, *arguments, "-t", image, IMAGES)
            self.images.update((files, image))

    def deploy_stack(self, *words: str, statuses: Container[int] = (0,)) -> Result:
        for service in self.services.values():
            self.build(service["image"])
        file = {
            "services": self.services,
            "volumes": {"data": {}, "uploads": {}},
            "configs": {"schema": {"content": "CREATE TABLE entries (entry text);"}},
        }
        line = {"x-swarm-edition": 2027} if self.has_edition else {}
        words += ("--on-failure=rollback",) if self.has_edition else ()
        result = self.deploy(line | file, *words, must_succeed=False, seconds=DEPLOYMENT_SECONDS)
        print(f"--- all output of {self._testMethodName}\n{result.output}---")
        self.assertIn(result.status, statuses, result.output)
        return result

    def wanted_tasks(self, service: str) -> list[dict[str, Any]]:
        """Includes the tasks that are still starting."""
        return self.bed.get("/tasks", filters={"service": [f"{self.name}_{service}"], "desired-state": ["running"]})

    def containers(self, service: str) -> list[str]:
        tasks = self.tasks(f"{self.name}_{service}")
        self.assertEqual(len(tasks), self.services[service].get("deploy", {}).get("replicas", 1), f"tasks of {service}")
        return [task["Status"]["ContainerStatus"]["ContainerID"] for task in tasks]

    def stop_task(self, service: str) -> None:
        (task,) = self.wanted_tasks(service)
        self.swarmctl("stop", *self.containers(service))
        eventually(lambda: self.assertNotEqual(self.bed.get(f"/tasks/{task['ID']}")["Status"]["State"], "running"))

    def query(self, statement: str) -> str:
        """Sends a statement to each replica of the database, once that listens. Their answers must agree."""
        listens = f"netstat -ltn | grep -q :{self.software.port}"
        script = f"for _ in $(seq 10); do {listens} && break; sleep 1; done; {self.software.client}"
        answers = {self.swarmctl("exec", name, "sh", "-c", script, statement).text for name in self.containers("db")}
        self.assertEqual(len(answers), 1, answers)
        return answers.pop()

    def visit(self, service: str, path: str = "/", body: str | None = None) -> tuple[int, str]:
        answer = self.bed.request("n1", 80, path, body, Host=f"{service}.{self.name}.test")
        return answer.status, answer.body.strip()

    def version(self) -> str:
        """The major version that the running software itself reports."""
        if self.software is DJANGO:
            return self.visit("web", "/release")[1]
        return re.findall(r"\d+", self.query(self.software.version))[0]

    def check_data(self) -> None:
        """Waits until the database and the application return all entries so far, and adds one."""
        self.becomes(lambda: self.query(self.software.select).split(), self.entries)
        entry = f"entry{len(self.entries)}"
        if self.software is DJANGO:
            self.becomes(lambda: self.visit("web"), (200, " ".join(self.entries)))
            self.assertEqual(self.query("SELECT text FROM notes_note ORDER BY text").split(), self.entries)
            self.assertEqual(self.visit("web", "/notes", entry)[0], 200)
        self.query(self.software.insert.format(entry))
        self.entries.append(entry)

    def check_front(self) -> None:
        self.becomes(lambda: self.visit("front"), (200, "hello"))

    def deploy_and_check(self) -> None:
        self.deploy_stack()
        self.check_data()
        self.check_front()

    def await_step(self, step: str) -> None:
        eventually(lambda: self.assertIn(step, self.steps))

    def await_leader_done(self) -> None:
        """Waits for the steps that the leader takes after the command has returned."""
        self.swarmctl("stack", "wait", self.name, must_succeed=False, seconds=DEPLOYMENT_SECONDS)
