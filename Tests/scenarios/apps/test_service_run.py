"""`service run SERVICE -- COMMAND`: a command in a new container of a service."""

import os
import pty
import re
import select
import signal
import subprocess
import termios
from typing import Any

from harness import IMAGE, LabCase, basic, eventually, slow
from harness.case import Result
from harness.commands import TIMEOUT_SECONDS

LABEL = "com.docker.swarm.run"
# Says that it runs, and then executes a line of its input.
CONSOLE = ("sh", "-c", 'echo ready; read -r line; eval "$line"')


def service(node: str = "n2", replicas: int = 1, **keys: Any) -> dict[str, Any]:
    placement = {"constraints": [f"node.hostname=={node}"] if node else []}
    deploy = {"replicas": replicas, "placement": placement, "update_config": {"monitor": "100ms"}}
    return {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "deploy": deploy} | keys


class RunCase(LabCase):
    managers, workers = 1, 1

    @property
    def web(self) -> str:
        return f"{self.name}_web"

    def run_in(self, *command: str, flags: tuple[str, ...] = (), **options: Any) -> Result:
        return self.swarmctl("service", "run", "-q", *flags, self.web, "--", *command, **options)

    def begin(self, *command: str, flags: str = "-qi", node: str = "n1", **options: Any) -> subprocess.Popen:
        words = self.command("swarmctl", "service", "run", flags, self.web, "--", *command, node=node)
        return self.spawn(words, **options)

    def console(self, node: str = "n1") -> subprocess.Popen:
        client = self.begin(*CONSOLE, node=node)
        self.assertEqual(client.stdout.readline(), b"ready\n")
        return client

    def finish(self, client: subprocess.Popen, line: str) -> tuple[int, str]:
        output = b"".join(client.communicate(f"{line}\n".encode(), TIMEOUT_SECONDS))
        return client.returncode, output.decode().strip()

    def remains(self) -> list[Any]:
        filters = {"label": [f"{LABEL}={self.web}"]}
        containers = [c for node in self.nodes for c in self.bed.get("/containers/json", node, all=1, filters=filters)]
        return self.bed.get("/services", filters=filters) + containers


@basic
class ServiceRun(RunCase):
    budget_seconds, at_once = 60, 4

    def test_has_the_settings_of_a_crashing_service(self) -> None:
        self.write("key", "sesame")
        web = service(command="false", entrypoint="env BY=entry", secrets=["key"])
        web["environment"] = {"WHO": "{{.Service.Name}}.{{.Task.Slot}}"}
        self.deploy({"services": {"web": web, "db": service("n1")}, "secrets": {"key": {"file": "key"}}}, "-d")
        value = "'\"$x {{.Node.ID}}\n<b>"
        script = 'echo "$BY $WHO $V $(cat /run/secrets/key)"; until wget -qO- db 2>/dev/null; do sleep 0.2; done'
        done = self.run_in("sh", "-c", f"{script}; echo no >&2; exit 7", flags=("-e", f"V={value}"), must_succeed=False)
        self.assertEqual((done.status, done.stderr), (7, "no\n"))
        self.assertEqual(done.text, f"entry {self.web}.1 {value} sesame\nhello")
        missing = self.run_in("nothing", flags=("--entrypoint", ""), must_succeed=False)
        self.assertEqual(missing.status, 127)
        self.assertIn("nothing", missing.stderr)
        self.becomes(self.remains, [])

    def test_pipes_and_signals_without_replicas(self) -> None:
        self.deploy({"services": {"web": service(replicas=0, init=False)}})
        data = os.urandom(2 << 20)
        client = self.begin("cat")
        self.assertEqual((client.communicate(data, TIMEOUT_SECONDS)[0] == data, client.returncode), (True, 0))
        client = self.begin("sh", "-c", "echo ready; exec sleep 1000")
        client.stdout.readline()
        client.terminate()
        self.assertEqual(client.wait(TIMEOUT_SECONDS), 128 + signal.SIGTERM)
        self.assertEqual(self.bed.get("/services", filters={"label": [f"{LABEL}={self.web}"]}), [])

    def test_terminal_in_a_sidecar(self) -> None:
        web = service(command="sleep 1000", network_mode="service:vpn")
        self.deploy({"services": {"vpn": service(), "web": web}})
        near, far = pty.openpty()
        self.addCleanup(os.close, near)
        termios.tcsetwinsize(far, (31, 97))
        script = "stty size; until wget -qO /tmp/page 127.0.0.1; do sleep 0.2; done; exec cat /tmp/page -"
        client = self.begin("sh", "-c", script, flags="-qit", stdin=far, stdout=far, stderr=far)
        os.close(far)
        seen = b""
        while b"hello" not in seen:
            self.assertTrue(select.select([near], [], [], TIMEOUT_SECONDS)[0], seen)
            seen += os.read(near, 4096)
        self.assertIn(b"31 97", seen)
        os.write(near, b"\x03")
        self.assertEqual(client.wait(TIMEOUT_SECONDS), 128 + signal.SIGINT)

    def test_is_no_part_of_its_stack(self) -> None:
        self.write("key", "old")
        web = service(ports=[f"{self.port}:80"], secrets=["key"], labels={"traefik.enable": "true"})
        file = {"services": {"web": web}, "secrets": {"key": {"file": "key"}}}
        self.deploy(file)
        client = self.console()
        job, container = self.remains()
        self.assertNotIn("traefik.enable", container["Labels"])
        self.assertEqual(list(container["NetworkSettings"]["Networks"]), [f"{self.name}_default"])
        self.write("key", "new")
        web["x-pre-deploy"] = "true"
        shown = self.deploy(file, "--prune").output
        for words in (("service", "ls"), ("stack", "ps", self.name), ("stack", "logs", self.name), ("status",)):
            shown += self.swarmctl(*words, must_succeed=False).output
        self.assertNotIn(job["Spec"]["Name"], shown)
        self.assertEqual(self.finish(client, "cat /run/secrets/key"), (0, "old"))

    def test_ends_with_the_reader_of_its_output(self) -> None:
        self.deploy({"services": {"web": service(replicas=0)}})
        client = self.begin("yes")
        client.stdout.close()
        self.assertEqual(client.wait(TIMEOUT_SECONDS), 125)
        self.assertEqual(self.bed.get("/services", filters={"label": [f"{LABEL}={self.web}"]}), [])

    def test_ends_with_its_stack(self) -> None:
        self.deploy({"services": {"web": service()}})
        client = self.begin("sh", "-c", "trap 'exit 0' TERM; echo ready; sleep 1000 & wait")
        client.stdout.readline()
        self.docker("stack", "rm", self.name)
        self.assertEqual(client.wait(TIMEOUT_SECONDS), 125)
        self.becomes(self.remains, [])

    def test_gives_up_without_a_node(self) -> None:
        self.deploy({"services": {"web": service("n9", 0)}}, "-d")
        done = self.run_in("true", flags=("--timeout", "8s"), must_succeed=False)
        self.assertEqual((done.status, self.remains()), (125, []))
        self.assertIn("constraints not satisfied on 2 nodes", done.stderr)

    def test_finds_the_data_of_a_stopped_service(self) -> None:
        file = {"services": {"web": service(volumes=["data:/data"])}, "volumes": {"data": {}}}
        self.deploy(file)
        self.run_in("sh", "-c", "echo teapot >/data/orders")
        self.assertEqual(self.swarmctl("exec", f"{self.web}.1", "cat", "/data/orders").text, "teapot")
        self.swarmctl("service", "update", "--replicas=0", "--constraint-rm", "node.hostname==n2", self.web)
        self.assertEqual(self.run_in("cat", "/data/orders").text, "teapot")
        self.assertNotIn(self.name, self.swarmctl("volume", "ls").stdout)

    def test_keeps_one_writer(self) -> None:
        web = service("", volumes=["data:/data"])
        self.deploy({"services": {"web": web}, "volumes": {"data": {"x-standby": "5s"}}})
        refused = self.run_in("touch", "/data/x", must_succeed=False)
        self.assertIn("Read-only", refused.stderr)
        self.swarmctl(*re.findall(r"`swarmctl (service scale .*)`", refused.stderr)[0].split())
        client = self.console()
        second = self.begin("true", flags="-i")
        advice = next(line for line in second.stderr if b"two writers" in line)
        self.assertRegex(advice, rb"service rm \S+_run-\w+`, or wait for its end")
        self.swarmctl("service", "scale", "-d", f"{self.web}=1")
        eventually(lambda: self.assertIn("two writers", self.swarmctl("service", "ps", "--no-trunc", self.web).stdout))
        self.assertEqual(self.finish(client, "echo mended >/data/x"), (0, ""))
        self.becomes(lambda: self.swarmctl("exec", f"{self.web}.1", "cat", "/data/x").text, "mended")

    def test_a_move_waits_for_the_command(self) -> None:
        volume = f"{self.name}_data"
        self.deploy({"services": {"web": service("", volumes=["data:/data"])}, "volumes": {"data": {}}})
        home = self.swarmctl("service", "ps", "--format={{.Node}}", self.web).text
        target = "n1" if home == "n2" else "n2"
        self.console()
        self.swarmctl("volume", "move", "-d", volume, target)

        def status() -> str:
            return self.swarmctl("status", must_succeed=False).stdout

        eventually(lambda: self.assertIn(f"WARNING: Volume {home}/{volume} moves when {self.web}_run-", status()))
        self.swarmctl(*re.findall(r"stop that command: swarmctl (.*)", status())[0].split())
        node = self.bed.get(f"/nodes/{target}")["ID"]
        self.becomes(lambda: [task["NodeID"] for task in self.tasks(self.web)], [node])
        # The source still has its outdated volume of that name.
        self.assertIn(f"on {target}", self.swarmctl("volume", "use", "--dry-run", self.web, volume).stdout)

    def test_needs_the_right_to_exec(self) -> None:
        self.swarmctl("image", "push", IMAGE)
        self.deploy({"services": {"web": service()}})
        own = ("env", f"DOCKER_CONFIG={self.folder}", self.lab.swarmctl)
        for user, *right in (("ann", "--deploy", self.name), ("bob", "--deploy", "bank"), ("eve", "--view", self.name)):
            invitation = re.findall(r"SWMINV\S+", self.swarmctl("user", "add", user, *right).output)[0]
            eventually(lambda words=(user, invitation): self.execute(*own, "context", "add", *words))

        def attempt(user: str, *command: str) -> Result:
            return self.execute(*own, "--context", user, "service", "run", self.web, "--", *command, must_succeed=False)

        advice = re.findall(r"`swarmctl (.*?)`", attempt("ann", "true").stderr)[0]
        self.execute(*own, "--context", "ann", *advice.split())
        guards = ("grep", "-E", "^(CapBnd|NoNewPrivs|Seccomp):", "/proc/self/status")
        self.assertEqual(attempt("ann", *guards).text, self.swarmctl("exec", f"{self.web}.1", *guards).text)
        self.assertRegex(self.swarmctl("audit").stdout, rf"ann .*service run .*{self.web} .*grep\n")
        self.assertEqual([attempt(user, "true").status for user in ("bob", "eve")], [125, 125])
        self.swarmctl("service", "update", "--cap-add", "SYS_ADMIN", self.web)
        self.assertIn("could not give it", attempt("ann", "true").stderr)


@slow
class ServiceRunLosses(RunCase):
    managers, workers, budget_seconds = 3, 0, 120

    def test_outlives_the_leader_but_not_its_client(self) -> None:
        nodes = self.bed.get("/nodes")
        leader = next(node["Description"]["Hostname"] for node in nodes if node["ManagerStatus"].get("Leader"))
        near, far = (node for node in self.nodes if node != leader)
        self.deploy({"services": {"web": service(far, volumes=["/scratch"])}})
        volumes = self.swarmctl("volume", "ls", "-q", node=far).text
        living, dying = self.console(near), self.begin("sh", "-c", "echo ready; sleep 1000", node=near)
        dying.stdout.readline()
        dying.kill()
        self.kill(leader)
        self.becomes(lambda: len(self.bed.get("/containers/json", far, filters={"label": [LABEL]})), 1)
        self.start(leader)
        self.assertEqual(self.finish(living, "echo alive; exit 3"), (3, "alive"))
        self.becomes(self.remains, [])
        self.becomes(lambda: self.swarmctl("volume", "ls", "-q", node=far).text, volumes)
        self.assertNotIn("_run-", self.swarmctl("status", "--since", "1h", must_succeed=False).output)
