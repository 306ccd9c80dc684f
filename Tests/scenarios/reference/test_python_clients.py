"""Programs manage containers with the newest docker-py, and with Ansible's modules for Docker."""

import importlib
import io
import re
import shutil
import socket
import sys
import tarfile
import textwrap
import time
import unittest

from harness import IMAGE, PYTHON, ROOT, slow
from harness.apps import AppCase

DOCKER_PY = ROOT / ".build/docker-py"
PLAY = "- hosts: localhost\n  connection: local\n  gather_facts: false\n  tasks:\n"
SET_UP = """\
- community.docker.docker_network: {name: shop, ipam_config: [{subnet: 10.66.0.0/24}]}
- community.docker.docker_volume: {name: pages, labels: {part: web}}
- community.docker.docker_container:
    name: web
    image: "box:1"
    command: [sh, -c, "echo $GREETING > /www/index.html; exec httpd -f -p 80 -h /www"]
    env: {GREETING: "good morning"}
    init: true
    published_ports: ["8091:80"]
    volumes: ["pages:/www", "/etc/hostname:/host:ro"]
    networks: [{name: shop, aliases: [front], ipv4_address: 10.66.0.9}]
    networks_cli_compatible: true
    restart_policy: unless-stopped
    memory: 64M
    cpus: 0.5
    labels: {part: web}
    healthcheck: {test: [CMD, "true"], interval: 1s}
    etc_hosts: {other: 10.0.0.9}
    ulimits: ["nofile:1000:2000"]
    capabilities: [NET_ADMIN]
    log_driver: json-file
    log_options: {max-size: 1m}
    comparisons: {"*": strict}
"""
TEAR_DOWN = """\
- community.docker.docker_container_exec: {container: web, argv: [cat], stdin: "typed"}
  register: program
- assert: {that: program.stdout == "typed" and program.rc == 0}
- community.docker.docker_container: {name: web, state: absent}
- community.docker.docker_network: {name: shop, state: absent}
- community.docker.docker_volume: {name: pages, state: absent}
"""


@slow
@unittest.skipUnless((DOCKER_PY / "docker").is_dir(), "there is no docker-py in .build/docker-py: make client-deps")
class NewestDockerPy(AppCase):
    budget_seconds = 40

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        # Each class has a process of its own.
        sys.path.insert(0, str(DOCKER_PY))
        docker = importlib.import_module("docker")
        cls.engine, cls.errors = docker.DockerClient(cls.bed.socket()), docker.errors
        cls.addClassCleanup(cls.engine.close)

    def test_run_returns_output_and_raises_on_failure(self) -> None:
        run = self.engine.containers.run
        self.assertEqual(run(IMAGE, ["sh", "-c", "echo out; echo err >&2"], remove=True, stderr=True), b"out\nerr\n")
        with self.assertRaises(self.errors.ContainerError) as failed:
            run(IMAGE, ["sh", "-c", "echo wrong >&2; exit 3"], remove=True)
        self.assertEqual([failed.exception.exit_status, failed.exception.stderr], [3, b"wrong\n"])
        with self.assertRaises(self.errors.APIError) as unreachable:
            run("127.0.0.1:1/nosuch:1")
        self.assertTrue(unreachable.exception.is_server_error(), unreachable.exception)
        self.assertEqual(self.engine.containers.list(all=True), [])

    def test_exec_put_archive_and_stats_work(self) -> None:
        box = self.engine.containers.run(IMAGE, "sleep 1000", detach=True, init=True, name="box")
        # The output of each short command arrives, however early it is written.
        self.assertEqual({box.exec_run(["echo", "here"]).output for _ in range(50)}, {b"here\n"})
        self.assertEqual(box.exec_run(["sh", "-c", "echo err >&2; exit 5"], demux=True), (5, (None, b"err\n")))
        stream = box.exec_run("cat", stdin=True, socket=True).output
        stream._sock.sendall(b"typed")
        stream._sock.shutdown(socket.SHUT_WR)
        # A frame's header has 8 bytes.
        self.assertEqual(stream._sock.recv(8 + 5)[8:], b"typed")
        files = io.BytesIO()
        with tarfile.open(fileobj=files, mode="w") as archive:
            archive.add(self.write("note", "abc"), "note")
        self.assertTrue(box.put_archive("/tmp", files.getvalue()))
        self.assertEqual(box.exec_run("cat /tmp/note").output, b"abc")
        figures = box.stats(stream=False)
        self.assertGreater(figures["memory_stats"]["usage"], 0)
        self.assertGreater(figures["cpu_stats"]["cpu_usage"]["total_usage"], 0)
        box.remove(force=True)

    def test_log_is_followed_to_the_end(self) -> None:
        script, log = "for i in 1 2 3; do echo $i; sleep 0.2; done", b"1\n2\n3\n"
        box = self.engine.containers.run(IMAGE, ["sh", "-c", script], detach=True)
        self.assertEqual(b"".join(box.logs(stream=True, follow=True)), log)
        self.assertEqual(box.wait()["StatusCode"], 0)
        # As in Docker, attaching to an exited container waits for its next start. Without `stream`, only the log is
        # returned.
        self.assertEqual(box.attach(logs=True), log)
        output = box.attach(stream=True)
        box.start()
        self.assertEqual(b"".join(output), log)
        # The container has exited when its output ends, so it can be removed without force.
        box.remove()
        events = self.engine.events(since=1, until=int(time.time()) + 1, decode=True, filters={"container": box.id})
        actions = [event["Action"] for event in events]
        self.assertEqual(actions, ["create", "start", "die", "attach", "start", "die", "destroy"])

    def test_event_stream_reports_network_and_image_changes(self) -> None:
        """Self-configuring proxies follow events this way."""
        events = self.engine.events(decode=True, filters={"type": ["image", "network"]})
        self.addCleanup(events.close)
        followed = self.engine.networks.create("followed")
        box = self.engine.containers.run(IMAGE, "sleep 1000", detach=True, init=True, network="followed")
        second = self.engine.networks.create("second")
        second.connect(box)
        second.disconnect(box)
        box.remove(force=True)
        followed.remove()
        second.remove()
        self.engine.images.get(IMAGE).tag("other", "1")
        self.engine.images.remove("other:1")
        seen = []
        for event in events:
            attributes = event["Actor"]["Attributes"]
            name = attributes["name"].split(":")[0]
            seen.append((event["Type"], event["Action"], name, attributes.get("container")))
            if event["Action"] == "untag":
                break
        expected = [
            ("network", "create", "followed", None),
            ("network", "connect", "followed", box.id),
            ("network", "create", "second", None),
            ("network", "connect", "second", box.id),
            ("network", "disconnect", "second", box.id),
            ("network", "disconnect", "followed", box.id),
            ("network", "destroy", "followed", None),
            ("network", "destroy", "second", None),
            ("image", "tag", "other", None),
            ("image", "untag", "sha256", None),
        ]
        self.assertEqual(seen, expected)

    def test_image_is_built_from_a_file_object(self) -> None:
        image, _ = self.engine.images.build(fileobj=io.BytesIO(f"FROM {IMAGE}\nENV A=b".encode()))
        self.assertEqual(image.attrs["Config"]["Env"][-1], "A=b")


@slow
@unittest.skipUnless(shutil.which("ansible-playbook"), "there is no Ansible: make client-deps")
class AnsiblePlaybooks(AppCase):
    budget_seconds = 150

    def changes(self, tasks: str) -> int:
        """Runs a playbook, and returns the number of its tasks that changed something."""
        playbook = self.write("play.yml", PLAY + textwrap.indent(tasks, "  "))
        options = ["--inventory=localhost,", "--diff", f"--extra-vars=ansible_python_interpreter={PYTHON}"]
        variables = dict.fromkeys(("ANSIBLE_HOME", "ANSIBLE_LOCAL_TEMP", "ANSIBLE_REMOTE_TEMP"), str(self.folder))
        variables |= {"ANSIBLE_NOCOWS": "1", "ANSIBLE_NOCOLOR": "1", "DOCKER_HOST": self.bed.socket()}
        [count] = re.findall(r"changed=(\d+)", self.execute("ansible-playbook", *options, playbook, **variables).stdout)
        return int(count)

    def test_playbook_is_idempotent_and_applies_only_differences(self) -> None:
        """Ansible compares each field of Docker's response, and leaves matching objects unchanged."""
        self.assertEqual(self.changes(SET_UP), 3)
        self.becomes(lambda: self.page(port=8091), "good morning")
        self.assertEqual(self.changes(SET_UP), 0)
        self.assertEqual(self.changes(SET_UP.replace("morning", "night")), 1)
        self.becomes(lambda: self.page(port=8091), "good night")
        self.assertEqual(self.changes(TEAR_DOWN), 4)
        self.assertEqual(self.leftovers(), [])
