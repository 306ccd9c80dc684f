"""What deployers and viewers may call and see with real clients: stacks, exec, builds, and the viewing socket."""

import contextlib
import http.client
import json
import select
import socket
import ssl
import tempfile
from pathlib import Path

from harness import IMAGE, TIMEOUT_SECONDS, LabCase, eventually

USERS_PORT = 2374
PASSWORD = "hunter2"
REFUSED = "is refused to"


class Person:
    def __init__(self, case: LabCase, name: str):
        self.case, self.name = case, name

    def run(self, client: str, *words: str | Path, must_succeed: bool = True) -> str:
        result = self.case.execute(*self.case.command_of(self.name, client, *words), must_succeed=must_succeed)
        if must_succeed:
            # A client that goes on without an answer would hide a missing right.
            self.case.assertNotIn(REFUSED, result.output, words)
        else:
            self.case.assertNotEqual(result.status, 0, words)
        return result.output

    def swarmctl(self, *words: str | Path) -> str:
        return self.run("swarmctl", *words)

    def docker(self, *words: str | Path) -> str:
        return self.run("docker", *words)

    def is_refused(self, client: str, *words: str | Path) -> None:
        self.case.assertIn(REFUSED, self.run(client, *words, must_succeed=False), words)


class Roles(LabCase):
    workers, budget_seconds, is_story = 1, 150, True

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.bed.enrol("ann", "--deploy", "shop")
        cls.bed.enrol("bob", "--deploy", "bank")
        cls.bed.enrol("eve", "--view", "shop")

    def setUp(self) -> None:
        self.shop, self.bank, self.viewer = (Person(self, name) for name in ("ann", "bob", "eve"))

    def context(self, dockerfile: str) -> Path:
        folder = Path(tempfile.mkdtemp(dir=self.bed.work))
        (folder / "Dockerfile").write_text(dockerfile)
        return folder

    def stack(self, name: str, version: int, **keys: object) -> Path:
        folder = self.context(f"FROM box:1\nRUN echo {name}-{version} >/version\n")
        (folder / "key").write_text(PASSWORD)
        web = {
            "image": f"{name}/web:{version}",
            "build": ".",
            "init": True,
            "command": ["sh", "-c", f"echo started-{name}; exec sleep 1000"],
            "environment": {"KEY": PASSWORD},
            "secrets": ["key"],
            "configs": ["key"],
            "volumes": ["data:/data", "/var/run/docker.sock:/api.sock"],
            "deploy": {"update_config": {"monitor": "1s"}, "rollback_config": {"monitor": "1s"}},
        }
        files = {"key": {"file": "key"}}
        file = {"version": "3.9", "services": {"web": web | keys}, "secrets": files, "configs": files}
        (folder / "compose.yml").write_text(json.dumps(file | {"volumes": {"data": {}}}))
        return folder / "compose.yml"

    def await_version(self, person: Person, stack: str, version: int) -> None:
        def check() -> None:
            text = person.swarmctl("exec", f"{stack}_web.1", "cat", "/version")
            self.assertIn(f"{stack}-{version}", text, "the version runs")

        eventually(check)

    def test_deployers_build_deploy_and_roll_back(self) -> None:
        shop = self.shop
        self.bank.swarmctl("stack", "deploy", "-c", self.stack("bank", 1), "bank")
        for version in (1, 2):
            file = self.stack("shop", version)
            shop.swarmctl("stack", "deploy", "--dry-run", "-c", file, "shop")
            shop.swarmctl("stack", "deploy", "-c", file, "shop")
        self.await_version(shop, "shop", 2)
        shop.swarmctl("stack", "history", "shop")
        shop.swarmctl("stack", "rollback", "shop")
        self.await_version(shop, "shop", 1)
        for words in (("stack", "ls"), ("service", "ls"), ("stack", "ps", "shop"), ("secret", "ls"), ("network", "ls")):
            text = shop.swarmctl(*words)
            self.assertIn("shop", text, words)
            self.assertNotIn("bank", text, words)

    def test_deployers_enter_their_tasks_on_another_node(self) -> None:
        shop, file = self.shop, self.bed.work / "sent"
        for words in (("service", "logs", "shop_web"), ("stack", "logs", "shop"), ("logs", "shop_web.1")):
            eventually(lambda words=words: self.assertIn("started-shop", shop.swarmctl(*words)))
        file.write_text("a file")
        for client in ("swarmctl", "docker"):
            shop.run(client, "cp", file, f"shop_web.1:/data/{client}")
            self.assertIn(
                "a file", shop.run(client, "exec", "shop_web.1", "cat", f"/data/{client}"), "the file has arrived"
            )
            shop.run(client, "cp", "shop_web.1:/version", self.bed.work / client)
            shop.is_refused(client, "exec", "--privileged", "shop_web.1", "true")
            for person in (self.bank, self.viewer):
                person.is_refused(client, "exec", "shop_web.1", "true")
                person.is_refused(client, "service", "logs", "shop_web")
            shop.is_refused(client, "run", IMAGE, "true")

    def test_viewers_get_no_secrets(self) -> None:
        for words in (("service", "inspect", "shop_web"), ("container", "inspect", "shop_web.1")):
            self.assertIn(PASSWORD, self.shop.swarmctl(*words), words)
            text = self.viewer.swarmctl(*words)
            self.assertIn("shop_web", text, words)
            self.assertNotIn(PASSWORD, text, words)
            self.bank.is_refused("swarmctl", *words)
        self.viewer.swarmctl("stack", "history", "shop")

    def test_viewers_get_no_secrets_from_errors(self) -> None:
        """Nodes word these errors, and say which part of them is a quote."""
        fails = f"echo {PASSWORD}; false"
        box = {"image": IMAGE, "init": True, "command": "sleep 1000"}
        once = {"restart_policy": {"condition": "none"}}
        services = {
            "health": box | {"healthcheck": {"test": fails, "interval": "1s", "retries": 1}, "deploy": once},
            "hook": box | {"post_start": [{"command": ["sh", "-c", fails]}], "deploy": once},
            "probe": box | {"deploy": {"labels": {"swarm.readiness.exec": fails}}},
            "program": {"image": IMAGE, "command": f"/{PASSWORD}", "deploy": once},
        }
        file = self.bed.work / "errors.yml"
        file.write_text(json.dumps({"services": services}))
        self.swarmctl("stack", "deploy", "--detach", "-c", str(file), "errors")
        self.bed.enrol("ida", "--view", "errors")
        viewer = Person(self, "ida")
        listing = ("stack", "ps", "--no-trunc", "--format", "{{.Error}}", "errors")

        def check() -> None:
            text = self.swarmctl(*listing).stdout
            self.assertEqual(sum(PASSWORD in line for line in text.splitlines()), len(services), text)
            inspect = ("container", "inspect", "errors_probe.1")
            for words in (listing, inspect, ("events", "--since", "1h", "--until", "0s")):
                text = viewer.swarmctl(*words)
                self.assertIn(": (hidden)", text, words)
                self.assertNotIn(PASSWORD, text, words)

        eventually(check)
        self.swarmctl("stack", "rm", "--detach", "errors")

    def check_builds(self, client: str) -> None:
        shop = self.shop
        build = ("build",) if client == "swarmctl" else ("buildx", "build", "--progress", "plain")
        cached = f"FROM box:1\nRUN --mount=type=cache,target=/{client} echo had:$(ls /{client}): && touch /{client}/"
        shop.run(client, *build, "-t", "shop/one", self.context(cached + "first"))
        text = shop.run(client, *build, "-t", "shop-two", self.context(cached + "second"))
        self.assertIn("had:first:", text, "a stack keeps its cache mount")
        text = self.bank.run(client, *build, "-t", "bank/one", self.context(cached + "first"))
        self.assertIn("had::", text, "another stack gets neither the mount nor the step")
        shop.run(client, "push", "shop/one")
        plain = self.context("FROM box:1\nRUN true\n")
        for words in (("-t", IMAGE), ("-t", "bank/web:1"), ("--network", "host")):
            shop.is_refused(client, *build, *words, plain)
        text = shop.run(client, *build, self.context("FROM box:1\nRUN --network=host true\n"), must_succeed=False)
        self.assertIn("only if the build has it", text, "a step has no more network than its build")
        with socket.create_server((self.host_address, 0)) as server:
            address = f"{self.host_address}:{server.getsockname()[1]}"
            for text in (
                "FROM bank/web:1",
                "FROM box:1\nCOPY --from=bank/one /bin /copy",
                "FROM box:1\nRUN --mount=from=bank/web:1,target=/other true",
                f"FROM box:1\nADD http://{address}/file /",
                f"FROM box:1\nADD http://{address}/repository.git /",
                f"FROM {address}/web",
            ):
                shop.is_refused(client, *build, self.context(text + "\n"))
            shop.is_refused(client, *build, f"http://{address}/repository.git")
            shop.is_refused(client, "pull", f"{address}/web")
            self.assertFalse(select.select([server], [], [], 0)[0], "swarmd has not connected")
        shop.is_refused(client, "save", "-o", self.bed.work / "saved", "bank/web:1")
        shop.is_refused(client, "tag", "bank/web:1", "shop/taken")

    def test_builds_stay_in_their_stack(self) -> None:
        self.check_builds("swarmctl")

    def test_builds_get_no_socket_of_the_node(self) -> None:
        """swarmctl offers its ssh agent only to a local daemon, so this sends the request itself."""
        (keys,) = (self.bed.work / self.shop.name).glob("contexts/tls/*/docker")
        context = ssl.create_default_context(cafile=keys / "ca.pem")
        context.load_cert_chain(keys / "cert.pem", keys / "key.pem")
        preface = {"Dockerfile": "FROM box:1\nRUN --mount=type=ssh true\n", "Agents": {"default": "/no/such/agent"}}
        connection = http.client.HTTPSConnection(
            self.bed.address("n1"), USERS_PORT, context=context, timeout=TIMEOUT_SECONDS
        )
        with contextlib.closing(connection):
            body = json.dumps(preface).encode() + b"\n" + bytes(1024)
            connection.request("POST", "/build", body, {"Content-Type": "application/vnd.swarm.build"})
            answer = connection.getresponse()
            text = answer.read().decode()
        self.assertEqual(answer.status, 403, text)
        self.assertIn("ssh agent", text)

    def test_builds_of_buildx_stay_in_their_stack(self) -> None:
        self.check_builds("docker")
        output = self.bed.work / "output"
        self.shop.docker("buildx", "build", "-o", output, self.context("FROM scratch\nCOPY Dockerfile /\n"))
        self.assertTrue((output / "Dockerfile").exists(), "the files are exported")
        self.shop.is_refused("docker", "buildx", "prune", "--force")

    def test_confined_tasks_can_only_view(self) -> None:
        def check() -> None:
            (container,) = json.loads(self.swarmctl("container", "inspect", "shop_web.1").stdout)
            client = ("swarmctl", "-H", f"unix:///proc/{container['State']['Pid']}/root/api.sock")
            text = self.on("n2", *client, "container", "inspect", "bank_web.1").output
            self.assertIn("bank_web", text, "it views without secrets")
            self.assertNotIn(PASSWORD, text, "it views without secrets")
            text = self.on("n2", *client, "run", IMAGE, "true", must_succeed=False).output
            self.assertIn(REFUSED, text, "it runs nothing")

        check()
        self.shop.run("swarmctl", "exec", "shop_web.1", "chmod", "0", "/api.sock", must_succeed=False)
        self.kill("n2")
        self.start("n2")
        eventually(check)

    def test_dockers_client_deploys_and_removes(self) -> None:
        shop = self.shop
        file = self.stack("shop", 3)
        shop.docker("buildx", "build", "-t", "shop/web:3", "--push", file.parent)
        shop.docker("stack", "deploy", "--prune", "--detach=false", "-c", file, "shop")
        self.await_version(shop, "shop", 3)
        for words in (("stack", "ls"), ("stack", "ps", "shop"), ("stack", "services", "shop"), ("inspect", "shop_web")):
            text = shop.docker(*words)
            self.assertIn("shop", text, words)
            self.assertNotIn("bank", text, words)
        shop.docker("stack", "rm", "--detach=false", "shop")

    def test_deployers_remove_their_stack(self) -> None:
        self.shop.run("swarmctl", "service", "rm", "bank_web", must_succeed=False)
        self.bank.swarmctl("stack", "rm", "bank")
        self.assertNotIn("bank", self.swarmctl("service", "ls").stdout, "the stack is gone")
