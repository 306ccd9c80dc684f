#!/usr/bin/python3
"""What deployers and viewers may call and see, with real clients in a lab: stacks, exec, builds, the viewing socket.

Needs root. The tests build on each other."""

import argparse
import contextlib
import http.client
import json
import select
import socket
import ssl
import sys
import tempfile
import traceback
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "benchmarks"), str(HERE.parent / "matrix")]

from cluster import Lab  # noqa: E402
from setting import Fault  # noqa: E402
from testbed import Testbed, eventually, run  # noqa: E402

PREFIX = "10.213.93"
CLIENTS = HERE.parent.parent / ".build/docker-clients"
USERS_PORT = 2374
PASSWORD = "hunter2"
REFUSED = "is refused to"


class Skipped(Exception):
    pass


def expect(what: str, is_so: bool, text: str = "") -> None:
    if not is_so:
        raise Fault(f"not so: {what}: {text[-800:]}")


class Person:
    """A user with a configuration folder of their own."""

    def __init__(self, bed: Testbed, name: str, *rights: str):
        self.bed, self.folder = bed, bed.work / name
        self.folder.mkdir()
        (self.folder / "cli-plugins").symlink_to(CLIENTS / "config/cli-plugins")
        words = bed.swarmctl("user", "add", name, *rights).stdout.split()
        invitation = next(word for word in words if word.startswith("SWMINV-"))
        run(bed.lab.swarmctl, "context", "add", "lab", invitation, DOCKER_CONFIG=str(self.folder))

    def run(self, client: str, *words: str | Path, must_succeed: bool = True) -> str:
        program = self.bed.lab.swarmctl if client == "swarmctl" else str(CLIENTS / "usr/bin/docker")
        if not Path(program).exists():
            raise Skipped("Docker's clients are missing: make test-deps")
        command = [program, "--context", "lab", *map(str, words)]
        result = run(*command, must_succeed=must_succeed, DOCKER_CONFIG=str(self.folder))
        expect(f"{words} fails", must_succeed or result.returncode != 0, result.stdout)
        # A client that goes on without an answer would hide a missing right.
        expect(f"{words} meets no refusal", not must_succeed or REFUSED not in result.stdout, result.stdout)
        return result.stdout

    def swarmctl(self, *words: str | Path) -> str:
        return self.run("swarmctl", *words)

    def docker(self, *words: str | Path) -> str:
        return self.run("docker", *words)

    def is_refused(self, client: str, *words: str | Path) -> None:
        text = self.run(client, *words, must_succeed=False)
        expect(f"{words} is refused", REFUSED in text, text)


class Teams:
    def __init__(self, bed: Testbed):
        self.bed = bed
        self.shop = Person(bed, "ann", "--deploy", "shop")
        self.bank = Person(bed, "bob", "--deploy", "bank")
        self.viewer = Person(bed, "eve", "--view", "shop")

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
            expect("the version runs", f"{stack}-{version}" in text, text)

        eventually(check)


def deployers_build_deploy_and_roll_back(teams: Teams) -> None:
    shop = teams.shop
    teams.bank.swarmctl("stack", "deploy", "-c", teams.stack("bank", 1), "bank")
    for version in (1, 2):
        file = teams.stack("shop", version)
        shop.swarmctl("stack", "deploy", "--dry-run", "-c", file, "shop")
        shop.swarmctl("stack", "deploy", "-c", file, "shop")
    teams.await_version(shop, "shop", 2)
    shop.swarmctl("stack", "history", "shop")
    shop.swarmctl("stack", "rollback", "shop")
    teams.await_version(shop, "shop", 1)
    for words in (("stack", "ls"), ("service", "ls"), ("stack", "ps", "shop"), ("secret", "ls"), ("network", "ls")):
        text = shop.swarmctl(*words)
        expect(f"{words} has only shop", "shop" in text and "bank" not in text, text)


def deployers_enter_their_tasks_on_another_node(teams: Teams) -> None:
    shop, file = teams.shop, teams.bed.work / "sent"
    for words in (("service", "logs", "shop_web"), ("stack", "logs", "shop"), ("logs", "shop_web.1")):
        expect(f"{words} has the line", "started-shop" in shop.swarmctl(*words))
    file.write_text("a file")
    for client in ("swarmctl", "docker"):
        shop.run(client, "cp", file, f"shop_web.1:/data/{client}")
        expect("the file has arrived", "a file" in shop.run(client, "exec", "shop_web.1", "cat", f"/data/{client}"))
        shop.run(client, "cp", "shop_web.1:/version", teams.bed.work / client)
        shop.is_refused(client, "exec", "--privileged", "shop_web.1", "true")
        for person in (teams.bank, teams.viewer):
            person.is_refused(client, "exec", "shop_web.1", "true")
            person.is_refused(client, "service", "logs", "shop_web")
        shop.is_refused(client, "run", "box:1", "true")


def viewers_get_no_secrets(teams: Teams) -> None:
    for words in (("service", "inspect", "shop_web"), ("container", "inspect", "shop_web.1")):
        expect(f"the deployer's {words} has the variable", PASSWORD in teams.shop.swarmctl(*words))
        text = teams.viewer.swarmctl(*words)
        expect(f"the viewer's {words} lacks it", "shop_web" in text and PASSWORD not in text, text)
        teams.bank.is_refused("swarmctl", *words)
    teams.viewer.swarmctl("stack", "history", "shop")


def viewers_get_no_secrets_from_errors(teams: Teams) -> None:
    """Nodes word these errors, and say which part of them is a quote."""
    fails = f"echo {PASSWORD}; false"
    box = {"image": "box:1", "init": True, "command": "sleep 1000"}
    once = {"restart_policy": {"condition": "none"}}
    services = {
        "health": box | {"healthcheck": {"test": fails, "interval": "1s", "retries": 1}, "deploy": once},
        "hook": box | {"post_start": [{"command": ["sh", "-c", fails]}], "deploy": once},
        "probe": box | {"deploy": {"labels": {"swarm.readiness.exec": fails}}},
        "program": {"image": "box:1", "command": f"/{PASSWORD}", "deploy": once},
    }
    file = teams.bed.work / "errors.yml"
    file.write_text(json.dumps({"services": services}))
    teams.bed.swarmctl("stack", "deploy", "--detach", "-c", str(file), "errors")
    viewer = Person(teams.bed, "ida", "--view", "errors")
    listing = ("stack", "ps", "--no-trunc", "--format", "{{.Error}}", "errors")

    def check() -> None:
        text = teams.bed.swarmctl(*listing).stdout
        expect("all have failed", sum(PASSWORD in line for line in text.splitlines()) == len(services), text)
        inspect = ("container", "inspect", "errors_probe.1")
        for words in (listing, inspect, ("events", "--since", "1h", "--until", "0s")):
            text = viewer.swarmctl(*words)
            expect(f"{words} hides them", ": (hidden)" in text and PASSWORD not in text, text)

    eventually(check)
    teams.bed.swarmctl("stack", "rm", "--detach", "errors")


def builds_stay_in_their_stack(teams: Teams, client: str = "swarmctl") -> None:
    shop = teams.shop
    build = ("build",) if client == "swarmctl" else ("buildx", "build", "--progress", "plain")
    cached = f"FROM box:1\nRUN --mount=type=cache,target=/{client} echo had:$(ls /{client}): && touch /{client}/"
    shop.run(client, *build, "-t", "shop/one", teams.context(cached + "first"))
    text = shop.run(client, *build, "-t", "shop-two", teams.context(cached + "second"))
    expect("a stack keeps its cache mount", "had:first:" in text, text)
    text = teams.bank.run(client, *build, "-t", "bank/one", teams.context(cached + "first"))
    expect("another stack gets neither the mount nor the step", "had::" in text, text)
    shop.run(client, "push", "shop/one")
    plain = teams.context("FROM box:1\nRUN true\n")
    for words in (("-t", "box:1"), ("-t", "bank/web:1"), ("--network", "host")):
        shop.is_refused(client, *build, *words, plain)
    text = shop.run(client, *build, teams.context("FROM box:1\nRUN --network=host true\n"), must_succeed=False)
    expect("a step has no more network than its build", "only if the build has it" in text, text)
    with socket.create_server((f"{PREFIX}.1", 0)) as server:
        address = f"{PREFIX}.1:{server.getsockname()[1]}"
        for text in (
            "FROM bank/web:1",
            "FROM box:1\nCOPY --from=bank/one /bin /copy",
            "FROM box:1\nRUN --mount=from=bank/web:1,target=/other true",
            f"FROM box:1\nADD http://{address}/file /",
            f"FROM box:1\nADD http://{address}/repository.git /",
            f"FROM {address}/web",
        ):
            shop.is_refused(client, *build, teams.context(text + "\n"))
        shop.is_refused(client, *build, f"http://{address}/repository.git")
        shop.is_refused(client, "pull", f"{address}/web")
        expect("swarmd has not connected", not select.select([server], [], [], 0)[0])
    shop.is_refused(client, "save", "-o", teams.bed.work / "saved", "bank/web:1")
    shop.is_refused(client, "tag", "bank/web:1", "shop/taken")


def builds_get_no_socket_of_the_node(teams: Teams) -> None:
    """swarmctl offers its ssh agent only to a local daemon, so this sends the request itself."""
    (keys,) = teams.shop.folder.glob("contexts/tls/*/docker")
    context = ssl.create_default_context(cafile=keys / "ca.pem")
    context.load_cert_chain(keys / "cert.pem", keys / "key.pem")
    preface = {"Dockerfile": "FROM box:1\nRUN --mount=type=ssh true\n", "Agents": {"default": "/no/such/agent"}}
    connection = http.client.HTTPSConnection(teams.bed.address("n1"), USERS_PORT, context=context, timeout=60)
    with contextlib.closing(connection):
        body = json.dumps(preface).encode() + b"\n" + bytes(1024)
        connection.request("POST", "/build", body, {"Content-Type": "application/vnd.swarm.build"})
        answer = connection.getresponse()
        text = answer.read().decode()
    expect("the agent is refused", answer.status == 403 and "ssh agent" in text, text)


def builds_of_buildx_stay_in_their_stack(teams: Teams) -> None:
    builds_stay_in_their_stack(teams, "docker")
    output = teams.bed.work / "output"
    teams.shop.docker("buildx", "build", "-o", output, teams.context("FROM scratch\nCOPY Dockerfile /\n"))
    expect("the files are exported", (output / "Dockerfile").exists())
    teams.shop.is_refused("docker", "buildx", "prune", "--force")


def confined_tasks_can_only_view(teams: Teams) -> None:
    bed = teams.bed

    def check() -> None:
        (container,) = json.loads(bed.swarmctl("container", "inspect", "shop_web.1").stdout)
        client = [bed.lab.swarmctl, "lab", "exec", "--dir", bed.lab.folder, "n2", "--", "swarmctl", "-H"]
        client.append(f"unix:///proc/{container['State']['Pid']}/root/api.sock")
        text = run(*client, "container", "inspect", "bank_web.1").stdout
        expect("it views without secrets", "bank_web" in text and PASSWORD not in text, text)
        text = run(*client, "run", "box:1", "true", must_succeed=False).stdout
        expect("it runs nothing", REFUSED in text, text)

    check()
    teams.shop.run("swarmctl", "exec", "shop_web.1", "chmod", "0", "/api.sock", must_succeed=False)
    for action in ("kill", "start"):
        bed.lab.run("lab", action, "--dir", bed.lab.folder, "n2")
    eventually(check)


def dockers_client_deploys_and_removes(teams: Teams) -> None:
    shop = teams.shop
    file = teams.stack("shop", 3)
    shop.docker("buildx", "build", "-t", "shop/web:3", "--push", file.parent)
    shop.docker("stack", "deploy", "--prune", "--detach=false", "-c", file, "shop")
    teams.await_version(shop, "shop", 3)
    for words in (("stack", "ls"), ("stack", "ps", "shop"), ("stack", "services", "shop"), ("inspect", "shop_web")):
        text = shop.docker(*words)
        expect(f"{words} has only shop", "shop" in text and "bank" not in text, text)
    shop.docker("stack", "rm", "--detach=false", "shop")


def deployers_remove_their_stack(teams: Teams) -> None:
    teams.shop.run("swarmctl", "service", "rm", "bank_web", must_succeed=False)
    teams.bank.swarmctl("stack", "rm", "bank")
    expect("the stack is gone", "bank" not in teams.bed.swarmctl("service", "ls").stdout)


TESTS = [
    deployers_build_deploy_and_roll_back,
    deployers_enter_their_tasks_on_another_node,
    viewers_get_no_secrets,
    viewers_get_no_secrets_from_errors,
    builds_stay_in_their_stack,
    builds_get_no_socket_of_the_node,
    builds_of_buildx_stay_in_their_stack,
    confined_tasks_can_only_view,
    dockers_client_deploys_and_removes,
    deployers_remove_their_stack,
]


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs")
    parser.add_argument("--xunit", type=Path)
    options = parser.parse_args()
    marks = []
    with tempfile.TemporaryDirectory(prefix="swarm-roles.", dir="/var/tmp") as folder:
        work = Path(folder)
        with Lab(options.programs, managers=1, workers=1, folder=f"/run/{work.name}", prefix=PREFIX) as lab:
            lab.import_image()
            teams = Teams(Testbed(lab, work))
            for test in TESTS:
                try:
                    test(teams)
                    marks.append("")
                except Skipped as reason:
                    print(f"skipped: {test.__name__}: {reason}")
                    marks.append("<skipped/>")
                    continue
                except Fault:
                    traceback.print_exc()
                    marks.append("<failure/>")
                print("not ok" if marks[-1] else "ok", test.__name__, flush=True)
    if options.xunit:
        cases = "".join(f"<testcase>{mark}</testcase>\n" for mark in marks)
        options.xunit.write_text(f"<testsuite>\n{cases}</testsuite>\n")
    print(f"roles: {marks.count('')} passed, {marks.count('<failure/>')} failed")
    return "<failure/>" in marks


sys.exit(main())
