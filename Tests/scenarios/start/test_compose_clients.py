"""People run projects on a node with Docker's own Compose, in versions 1 and 2."""

import shlex
import shutil
import signal
import subprocess
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness import IMAGE, TIMEOUT_SECONDS, Result, eventually, slow
from harness.apps import AppCase
from harness.case import DOCKER_CLIENTS

SHOP = """\
version: "2.4"
services:
  db:
    image: box:1
    command: sh -c 'sleep 1; touch /data/ready; exec sleep 1000'
    init: true
    volumes: ["data:/data"]
    networks: [back]
    healthcheck: {test: ["CMD", "test", "-e", "/data/ready"], interval: 300ms, timeout: 5s, retries: 50}
  api:
    image: box:1
    command: sh -c 'echo api starts; echo $$GREETING > /tmp/index.html; exec httpd -f -p 80 -h /tmp'
    init: true
    environment: {GREETING: "good morning"}
    depends_on: {db: {condition: service_healthy}}
    networks: {front: {aliases: [backend]}, back: {}}
  web:
    image: box:1
    command: sh -c 'until wget -qO /tmp/index.html http://backend/; do sleep 0.2; done; exec httpd -f -p 80 -h /tmp'
    init: true
    depends_on: [api]
    networks: [front]
    ports: ["8090:80"]
    restart: always
  worker:
    image: box:1
    command: sh -c 'while :; do echo tick; sleep 1; done'
    stop_grace_period: 0s
    networks: [back]
networks: {front: {}, back: {}}
volumes: {data: {}}
"""
SMALL_SHOP = """\
version: "2.4"
services:
  web:
    image: box:1
    command: sh -c 'trap "echo ends; exit 0" TERM; echo serves; while :; do sleep 0.1; done'
    ports: ["8094:80"]
"""
STORE = """\
name: store
services:
  db:
    image: box:1
    command: sh -c 'sleep 1; touch /data/ready; exec sleep 1000'
    init: true
    volumes: ["data:/data"]
    networks: {back: {ipv4_address: 10.97.0.10}}
    healthcheck: {test: test -e /data/ready, interval: 300ms, retries: 50}
  setup:
    image: box:1
    command: sh -c 'cat /run/secrets/key; nslookup db; sleep 1'
    depends_on: {db: {condition: service_healthy}}
    networks: [back]
    secrets: [key]
  web:
    image: box:1
    command: httpd -f -p 80 -h /page
    init: true
    environment: {MODE: first}
    depends_on: {setup: {condition: service_completed_successfully}}
    networks: {front: {aliases: [shop]}, back: {}}
    configs: [{source: page, target: /page/index.html}]
    ports: ["8096:80"]
  worker:
    image: box:1
    command: sh -c 'while :; do echo tick; sleep 1; done'
    stop_grace_period: 0s
    networks: [front]
  debug: {image: "box:1", profiles: [debug]}
networks:
  front: {}
  back: {internal: true, ipam: {config: [{subnet: 10.97.0.0/24}]}}
volumes: {data: {}}
secrets: {key: {environment: STORE_KEY}}
configs: {page: {content: "open until $$8\\n"}}
"""
SMALL_STORE = """\
name: store
services:
  web:
    image: box:1
    build: .
    command: sh -c 'mkdir /page; echo serves; while :; do sleep 0.1; done'
    ports: ["8097-8098:80"]
    stop_grace_period: 0s
    develop: {watch: [{action: sync, path: ./pages, target: /page}]}
"""


class ComposeCase(AppCase):
    # The command line of Compose, which reads compose.yml in the test's folder.
    compose_command: Callable[[], list[str]]

    def compose(self, *words: str, status: int = 0, **options: Any) -> Result:
        result = self.execute(*self.compose_command(), *words, must_succeed=False, **options)
        self.assertEqual(result.status, status, result.output)
        return result

    def containers(self, service: str) -> set[str]:
        return set(self.compose("ps", "-a", "-q", service).text.split())

    def start_until(self, pattern: str, command: list[str]) -> tuple[subprocess.Popen, Path]:
        """Starts a command, and waits until its output has the pattern. Returns the process, and the output's file."""
        shown = self.folder / "shown"
        with shown.open("w") as output:
            process = self.spawn(command, stdout=output, stderr=output)
        eventually(lambda: self.assertRegex(shown.read_text(), pattern))
        return process, shown

    def events(self, template: str, *filters: str) -> str:
        options = [f"--filter={condition}" for condition in filters]
        return self.swarmctl("events", "--since=5m", "--until=0s", *options, "--format", template).text

    def check_scaling_and_change(self, changed_file: str, changed_service: str) -> None:
        """Compose replaces the changed service's containers, and no others."""
        db, changed = self.containers("db"), self.containers(changed_service)
        self.compose("up", "-d", "--scale", "worker=3")
        self.assertEqual(len(self.containers("worker")), 3)
        self.assertEqual(self.containers(changed_service), changed)
        self.write("compose.yml", changed_file)
        self.compose("up", "-d")
        self.assertEqual(self.containers("db"), db)
        self.assertEqual(self.containers(changed_service) & changed, set())


@slow
@unittest.skipUnless(shutil.which("docker-compose"), "there is no docker-compose: make client-deps")
class ComposeVersion1(ComposeCase):
    """Debian's `docker-compose`, which is written in Python."""

    budget_seconds = 200

    def compose_command(self) -> list[str]:
        # Otherwise Compose calls the `docker` command to run programs in containers, and to build.
        variables = ["COMPOSE_INTERACTIVE_NO_CLI=1", "COMPOSE_DOCKER_CLI_BUILD=0", f"DOCKER_HOST={self.bed.socket()}"]
        return ["env", *variables, "docker-compose", "--ansi", "never", "-p", "shop", "-f", "compose.yml"]

    def test_project_is_started_scaled_updated_and_removed(self) -> None:
        self.write("compose.yml", SHOP)
        self.compose("up", "-d")
        self.assertIn("Up (healthy)", self.compose("ps", "db").stdout)
        self.becomes(lambda: self.page(port=8090), "good morning")
        self.assertIn("api_1     | api starts\n", self.compose("logs", "--no-color", "api").stdout)
        lookup = self.compose("exec", "-T", "api", "sh", "-c", "nslookup db; exit 4", status=4)
        self.assertIn("Name:\tdb", lookup.stdout)
        # They have no network in common.
        self.compose("exec", "-T", "worker", "nslookup", "web", status=1)
        self.check_scaling_and_change(SHOP.replace("good morning", "good night"), "api")
        self.assertEqual(self.compose("exec", "-T", "api", "cat", "/tmp/index.html").stdout, "good night\n")
        self.compose("down", "-v", "-t", "1")
        self.assertEqual(self.leftovers(), [])

    def test_missing_image_is_pulled_or_built(self) -> None:
        self.write("Dockerfile", f'FROM {IMAGE}\nCMD ["sleep", "1000"]\n')
        self.write("compose.yml", {"services": {"pulled": {"image": "127.0.0.1:1/none:1"}, "built": {"build": "."}}})
        self.assertIn("cannot pull 127.0.0.1:1/none:1", self.compose("up", "-d", "pulled", status=1).stderr)
        self.compose("up", "-d", "built")
        self.compose("down", "-t", "1")

    def test_foreground_up_and_life_cycle_commands_work(self) -> None:
        self.write("compose.yml", SMALL_SHOP)
        up, shown = self.start_until(r"web_1  \| serves", [*self.compose_command(), "up"])
        up.send_signal(signal.SIGINT)
        self.assertEqual(up.wait(TIMEOUT_SECONDS), 0, shown.read_text())
        self.assertIn("Gracefully stopping...", shown.read_text())
        self.assertIn("Exit 0", self.compose("ps", "web").stdout)
        self.compose("start", "web")
        self.assertEqual(self.compose("port", "web", "80").stdout, "0.0.0.0:8094\n")
        self.assertIn("echo serves", self.compose("top", "web").stdout)
        # Compose attaches only after the container has started.
        once = self.compose("run", "--rm", "-T", "web", "sh", "-c", "sleep 2; echo once; exit 3", status=3)
        self.assertRegex(once.stdout, "^once\n")
        self.compose("restart", "-t", "5", "web")
        self.compose("kill", "web")
        self.assertIn("Exit 137", self.compose("ps", "web").stdout)
        self.compose("rm", "-f", "web")
        labels = ["label=com.docker.compose.project=shop", "label=com.docker.compose.oneoff=False"]
        statuses = self.events("{{.Actor.Attributes.exitCode}}", *labels, "event=die").split()
        self.assertEqual(statuses[-3:], ["0", "0", "137"])
        self.compose("down")
        self.assertEqual(self.leftovers(), [])


@slow
@unittest.skipUnless(DOCKER_CLIENTS.is_dir(), "there is no docker in .build/docker-clients: make test-deps")
class ComposePlugin(ComposeCase):
    """Version 2, the plugin of the `docker` command."""

    budget_seconds = 100

    def compose_command(self) -> list[str]:
        return ["env", "STORE_KEY=sesame", *self.command("docker", "compose", "--ansi", "never", "-f", "compose.yml")]

    def test_project_is_started_scaled_updated_and_removed(self) -> None:
        self.write("compose.yml", STORE)
        self.compose("up", "-d", "--wait")
        self.assertEqual(self.bed.request("n1", 8096, "/").body, "open until $8\n")
        self.assert_contains(self.compose("logs", "--no-log-prefix", "setup").stdout, "sesame", "10.97.0.10")
        states = self.compose("ps", "-a", "--format", "{{.Service}} {{.State}} {{.Health}} {{.ExitCode}}").text
        expected = ["db running healthy 0", "setup exited  0", "web running  0", "worker running  0"]
        self.assertEqual(sorted(states.splitlines()), expected)
        self.assertIn("Address: ", self.compose("exec", "-T", "worker", "nslookup", "shop").stdout)
        # They have no network in common.
        self.compose("exec", "-T", "worker", "nslookup", "db", status=1)
        self.check_scaling_and_change(STORE.replace("first", "second"), "web")
        self.assertEqual(self.compose("exec", "-T", "web", "sh", "-c", "echo $MODE").stdout, "second\n")
        self.compose("down", "-v", "-t", "1", "--remove-orphans")
        self.assertEqual(self.leftovers(), [])

    def test_foreground_up_and_life_cycle_commands_work(self) -> None:
        self.write("compose.yml", SMALL_STORE)
        # A user at a terminal types Ctrl-C.
        terminal = ["script", "-qefc", shlex.join([*self.compose_command(), "up"]), "/dev/null"]
        up, shown = self.start_until("web-1.*serves", terminal)
        up.communicate(b"\x03", TIMEOUT_SECONDS)
        self.assertEqual(up.returncode, 130, shown.read_text())
        self.assertIn("Gracefully stopping...", shown.read_text())
        self.assertEqual(self.compose("ps", "-a", "--format", "{{.State}} {{.ExitCode}}").stdout, "exited 137\n")
        self.compose("start", "web")
        self.assertIn(self.compose("port", "web", "80").text, ["0.0.0.0:8097", "0.0.0.0:8098"])
        self.assertIn("echo serves", self.compose("top", "web").stdout)
        once = self.compose("run", "--rm", "-T", "web", "sh", "-c", "echo once; exit 3", status=3)
        self.assertEqual(once.stdout, "once\n")
        self.assertIn('"Repository":"box","Tag":"1"', self.compose("images", "--format", "json").stdout)
        self.compose("restart", "web")
        events = self.events("{{.Action}} {{.Actor.Attributes.signal}}", "container=store-web-1")
        self.assertIn("kill 15\nkill 9\ndie ", events)
        self.compose("down")
        self.assertEqual(self.leftovers(), [])

    def test_up_shows_all_output_of_a_short_lived_container(self) -> None:
        """Compose stops reading when it learns that the container has exited."""
        self.write("compose.yml", {"name": "store", "services": {"web": {"image": IMAGE, "command": "seq 30000"}}})
        # Compose clears the terminal's line before each line of output.
        lines = set(self.compose("up", "--no-log-prefix").stdout.replace("\x1b[2K", "").splitlines())
        self.assertEqual(sum(str(number) not in lines for number in range(1, 30_001)), 0, "missing lines")
        self.compose("down")

    def test_watch_copies_changed_files_into_the_container_and_removes_deleted_ones(self) -> None:
        self.write("compose.yml", SMALL_STORE)
        (self.folder / "pages").mkdir()
        self.compose("up", "-d")
        watch, shown = self.start_until("Watch enabled", [*self.compose_command(), "watch", "--no-up"])
        page = self.write("pages/a", "new\n")
        eventually(lambda: self.compose("exec", "-T", "web", "grep", "-q", "new", "/page/a"))
        page.unlink()
        eventually(lambda: self.compose("exec", "-T", "web", "test", "!", "-e", "/page/a"))
        watch.terminate()
        watch.wait(TIMEOUT_SECONDS)
        self.assertIn("Syncing", shown.read_text())
        self.assertNotIn("Error response", shown.read_text())
        self.compose("down")
