"""`init` and deployments name the Compose projects on their machine."""

import json
import socket
import socketserver
import subprocess
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

from harness import IMAGE, LabCase, Result

SLEEPER = {"image": IMAGE, "init": True, "command": "sleep 999", "deploy": {"update_config": {"monitor": "1s"}}}


class ComposeNeighbors(LabCase):
    """The daemon of n2, which is in no cluster, stands for Docker on the machine of n1."""

    managers, workers, budget_seconds = 1, 1, 60
    is_story = True
    lab_options = ("--no-cluster",)

    def setUp(self) -> None:
        super().setUp()
        self.docker_is_at(f"{self.lab.folder}/n2/swarm.sock")

    def docker_is_at(self, path: object, pid_file: bool = True) -> None:
        """A lab has a /run of its own."""
        self.on("n1", "ln", "-sfn", path, "/run/docker.sock")
        self.on("n1", *(["touch"] if pid_file else ["rm", "-f"]), "/run/docker.pid")

    def compose_up(self, *words: object, node: str = "n2") -> str:
        labels = {"project": self.name, "service": "db", "project.working_dir": self.folder}
        options = [f"--label=com.docker.compose.{key}={value}" for key, value in labels.items()]
        name = f"{self.name}-db-1"
        self.swarmctl("volume", "create", options[0], f"{self.name}_data", node=node)
        mount = f"--volume={self.name}_data:/data"
        self.swarmctl("run", "-d", "--init", "--name", name, mount, *options, *words, IMAGE, "sleep", 999, node=node)
        return name

    def file(self, *mounts: str, **keys: object) -> Path:
        db = SLEEPER | {"volumes": ["data:/data", *mounts]} | keys
        return self.write("compose.yml", {"services": {"db": db}, "volumes": {"data": {}}})

    def up(self, *words: object, stack: str = "", **options: Any) -> Result:
        command = ("stack", "deploy", "--resolve-image=never", "--strict")
        return self.swarmctl(*command, *words, stack or self.name, **options)

    def test_init_names_the_projects_in_one_line(self) -> None:
        self.compose_up()
        said = self.swarmctl("init", "--no-check").stderr
        lines = [line for line in said.splitlines() if "migrate compose" in line]
        self.assertEqual(len(lines), 1)
        self.assertIn(self.name, lines[0])

    def test_a_deployment_names_dockers_project_and_stops_before_its_first_change(self) -> None:
        self.write("files/note", "text")
        old = self.compose_up("-p", f"{self.port}:80", "-v", f"{self.folder}/files:/files", "-v", "/cache")
        file = self.file("./files:/files", ports=[f"{self.port}:80"])
        project = f"Compose project {self.name} runs under Docker: "
        losses = [
            f"{project}the stack does not get the data in the volume at /cache of {old}, volume {self.name}_data.\n"
            f"To move the project here with its data, run `swarmctl migrate compose --take-over {self.name}`",
            f"{project}{old} also writes to {self.folder}/files.",
        ]
        hint = f"{project}{old} holds port {self.port}/tcp"
        diff = self.swarmctl("stack", "diff", "--resolve-image=never", must_succeed=False)
        for result in (self.up("--dry-run", must_succeed=False), diff):
            self.assertEqual([text in result.output for text in (*losses, hint)], [True] * 3, result.output)
        self.assertIn(f"volume {self.name}_data", self.up("--dry-run", stack="other", must_succeed=False).stdout)
        words = ("stack", "deploy", "--resolve-image=never", "-c", file)
        self.bed.enrol("ann", "--deploy", self.name)
        self.swarmctl("stack", "allow", self.name, "--bind", self.folder, "--port", self.port)
        self.fails_with(losses[0], self.execute, *self.command_of("ann", "swarmctl", *words))
        self.fails_with(losses[0], self.swarmctl, *words)
        self.fails_with(losses[1], self.swarmctl, *words, "--new-volumes")
        said = self.swarmctl(*words, "--new-volumes", "--allow-shared-volumes", stderr=subprocess.STDOUT).stdout
        self.assertLess(said.index(hint), said.index("Creating"))
        self.assertEqual(len(self.tasks(f"{self.name}_db")), 1)

    def test_a_project_that_is_down_counts_until_the_stack_has_its_own_data(self) -> None:
        old = self.compose_up()
        self.file()
        remedy = f"`docker compose up -d` and then `swarmctl migrate compose --take-over {self.name}`"
        self.swarmctl("stop", old, node="n2")
        self.fails_with(remedy, self.up)
        self.swarmctl("rm", old, node="n2")
        self.fails_with(remedy, self.up)
        self.up("--new-volumes")
        self.becomes(lambda: "Compose project" in self.up("--dry-run").output, False)

    def test_a_project_of_the_own_daemon_is_named_but_not_to_another_stacks_deployer(self) -> None:
        old = self.compose_up("-p", f"{self.port}:80", node="n1")
        file = self.file(ports=[f"{self.port}:80"])
        loss = f"runs on this node: {old} also writes to volume {self.name}_data"
        words = ("stack", "deploy", "--resolve-image=never", "--detach", "-c", file)
        self.fails_with(loss, self.swarmctl, *words)
        self.bed.enrol("bob", "--deploy", "other")
        self.file()
        others = self.command_of("bob", "swarmctl", *words, "--dry-run", "other")
        self.assertNotIn("Compose project", self.execute(*others).output)
        self.file(ports=[f"{self.port}:80"])
        self.assertIn(f"{old} holds port {self.port}/tcp", self.swarmctl(*words, "--allow-shared-volumes").stderr)

    def test_a_container_whose_ports_are_null_hides_no_project(self) -> None:
        """Docker 28 answers so for a container without ports."""
        old = f"{self.name}-db-1"
        self.file()
        labels = {"com.docker.compose.project": self.name, "com.docker.compose.service": "db"}
        mount = {"Type": "volume", "Name": f"{self.name}_data", "Source": "", "Destination": "/data"}
        container = {
            "Id": "1", "Names": [f"/{old}"], "Image": IMAGE, "ImageID": "", "Command": "", "Created": 1,
            "Labels": labels, "State": "running", "Status": "Up", "HostConfig": {},
            "NetworkSettings": {"Networks": {}}, "Mounts": [mount | {"Mode": "", "RW": True, "Propagation": ""}],
        }

        class Docker(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = json.dumps([container] if "containers" in self.path else {"Volumes": []}).encode()
                self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

        path = self.folder / "docker.sock"
        docker = self.enterContext(socketserver.UnixStreamServer(str(path), Docker))
        threading.Thread(target=docker.serve_forever, daemon=True).start()
        self.addCleanup(docker.shutdown)
        self.docker_is_at(path)
        loss = f"the stack does not get the data in volume {self.name}_data"
        container["Ports"] = []
        self.fails_with(loss, self.up)
        container["Ports"] = None
        self.fails_with(loss, self.up)

    def test_a_stopped_docker_is_not_woken_and_one_that_hangs_is_not_awaited(self) -> None:
        self.file()
        self.docker_is_at(self.folder / "docker.sock", pid_file=False)
        with socket.socket(socket.AF_UNIX) as docker:
            docker.bind(str(self.folder / "docker.sock"))
            docker.listen()
            docker.setblocking(False)
            quiet = self.up("--dry-run").output
            self.assertRaises(BlockingIOError, docker.accept)
            self.docker_is_at(self.folder / "docker.sock")
            self.assertEqual(self.up("--dry-run").output, quiet)
            docker.accept()[0].close()
        self.assertEqual(self.up("--dry-run").output, quiet)
