#!/usr/bin/python3
"""A stack's files on two nodes: shipped folders, files of SOPS, and commits that stay in their checkout. Needs root."""

import argparse
import contextlib
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "benchmarks"), str(HERE.parent / "matrix")]

from cluster import Lab  # noqa: E402
from harness import TIMEOUT_SECONDS  # noqa: E402
from harness.sops import DATA, encrypted  # noqa: E402
from setting import JSON, Fault  # noqa: E402
from testbed import Testbed, eventually, run  # noqa: E402

PREFIX = "10.213.94"
GIT_ADDRESS, GIT_PORT = f"{PREFIX}.1", 9418
OWN_KEY = {"SOPS_AGE_KEY_FILE": str(DATA / "test.key")}
PASSWORD = "correct-horse"


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Fault(f"{what}: {found!r} instead of {wanted!r}")


def expect_text(text: str, part: str, is_there: bool = True) -> None:
    if (part in text) != is_there:
        raise Fault(f"{part!r} is {'missing' if is_there else 'shown'} in: {text}")


def service(**keys: object) -> JSON:
    deploy = {"mode": "global", "update_config": {"monitor": "1s", "parallelism": 0}}
    return {"image": "box:1", "command": ["sleep", "9999"], "stop_grace_period": "0s", "deploy": deploy} | keys


class Project:
    """A folder with a compose file, and its stack."""

    def __init__(self, bed: Testbed, name: str):
        self.bed, self.name, self.folder = bed, name, bed.work / name

    def write(self, files: dict[str, str | JSON]) -> None:
        for name, content in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(content if isinstance(content, str) else json.dumps(content, indent=1))

    def stack(self, verb: str, *options: str, status: int = 0, **environment: str) -> str:
        words = ["stack", verb, "-c", str(self.folder / "compose.yml"), *options]
        words += [] if verb == "config" else ["--resolve-image", "never", self.name]
        result = run(self.bed.lab.swarmctl, "-H", self.bed.socket(), *words, must_succeed=False, **environment)
        expect(f"the status of stack {verb}: {result.stdout}", result.returncode, status)
        return result.stdout

    def key(self, *options: str) -> str:
        return self.bed.swarmctl("stack", "key", *options, self.name).stdout.strip()

    def tasks(self, key: str) -> dict[str, str]:
        """The running containers of a service, by node."""
        tasks = self.bed.get("/tasks", filters={"service": [f"{self.name}_{key}"], "desired-state": ["running"]})
        running = (task for task in tasks if task["Status"]["State"] == "running")
        return {self.bed.hostnames[t["NodeID"]]: t["Status"]["ContainerStatus"]["ContainerID"] for t in running}

    def expect_output(self, key: str, script: str, wanted: str, nodes: int = 2) -> None:
        tasks = self.tasks(key)
        expect(f"the nodes of {self.name}_{key}", len(tasks), nodes)
        for node, container in tasks.items():
            found = self.bed.swarmctl("exec", container, "sh", "-c", script, node=node).stdout
            expect(f"`{script}` on {node}", found, wanted)

    def commit(self, branch: str = "main") -> str:
        git = ("git", "-C", str(self.folder), "-c", "user.name=Ann", "-c", "user.email=ann@example.com")
        for words in (("init", "-q"), ("checkout", "-qB", branch), ("add", "-A"), ("commit", "-qm", "Change")):
            run(*git, *words)
        return run(*git, "rev-parse", "HEAD").stdout.strip()

    @property
    def url(self) -> str:
        return f"git://{GIT_ADDRESS}:{GIT_PORT}/{self.name}"


@contextlib.contextmanager
def git_server(folder: Path) -> Iterator[None]:
    def listens() -> None:
        with socket.socket() as probe:
            expect("connecting to git daemon", probe.connect_ex((GIT_ADDRESS, GIT_PORT)), 0)

    program = Path(run("git", "--exec-path").stdout.strip()) / "git-daemon"
    options = [f"--listen={GIT_ADDRESS}", f"--port={GIT_PORT}", "--reuseaddr", "--export-all", f"--base-path={folder}"]
    with subprocess.Popen([program, *options], stderr=subprocess.DEVNULL) as server:
        try:
            eventually(listens)
            yield
        finally:
            server.terminate()


def files_reach_every_node(bed: Testbed) -> None:
    site = Project(bed, "site")
    volumes = ["./static:/w:ro", "./page:/w/inner/page", "/w/cache"]
    web = service(volumes=volumes, configs=[{"source": "c", "target": "/w/c"}])
    file = {"services": {"web": web, "proxy": service(volumes=["./proxy.conf:/etc/proxy.conf"])}}
    site.write({"compose.yml": file | {"configs": {"c": {"content": "C"}}}, "page": "P", "proxy.conf": "conf"})
    site.write({"static/index": "1", "static/bin/run": "#!/bin/sh\necho -n R", "static/.git/config": "private"})
    (site.folder / "static/bin/run").chmod(0o700)
    (site.folder / "static/link").symlink_to("index")
    expect_text(site.stack("diff", "--strict", status=2), "add --ship-files")
    expect_text(site.stack("deploy", "--ship-files", "--strict"), "Shipping")
    site.expect_output("web", "cd /w; cat link inner/page c; bin/run; touch cache/x; ls -d .git 2>&-; true", "1PCR")
    site.expect_output("proxy", "cat /etc/proxy.conf; touch /etc/proxy.conf 2>&- || echo -n ' ro'", "conf ro")
    first, proxies = site.tasks("web"), site.tasks("proxy")

    # Another folder, with other times and permissions, has the same content.
    site.folder = shutil.copytree(site.folder, bed.work / "copy", symlinks=True)
    os.utime(site.folder / "static/index", (1, 1))
    (site.folder / "proxy.conf").chmod(0o600)
    expect_text(site.stack("diff", "--ship-files"), "proxy.conf is private here")
    expect_text(site.stack("deploy", "--ship-files"), "Shipping", is_there=False)
    expect("the tasks of web", site.tasks("web"), first)

    def modified() -> str:
        return bed.swarmctl("exec", site.tasks("web")["n1"], "stat", "-c", "%Y", "/w/index").stdout

    times = [int(modified())]
    for version in "23":
        site.write({"static/index": version})
        site.stack("deploy", "--ship-files")
        site.expect_output("web", "cat /w/index", version)
        times.append(int(modified()))
    expect("the rising times of a changed file", times, sorted(set(times)))
    expect("the tasks of proxy", site.tasks("proxy"), proxies)
    expect("the cluster's image names", bed.get("/v2/site/shipped.files/tags/list")["tags"], ["latest"])

    # Only the history still names the first version.
    bed.swarmctl("stack", "rollback", "--to", "1", "site")
    site.expect_output("web", "cat /w/index", "1")

    site.write({"static/app.env": encrypted("app.env", site.key())})
    expect_text(site.stack("diff", "--ship-files", status=2), "app.env is shipped encrypted")

    site.write({"data/.gitkeep": ""})
    for source, reason in (("./data:/db", "it is empty"), ("./none:/db:ro", "it does not exist")):
        site.write({"compose.yml": {"x-ship-files": True, "services": {"db": service(volumes=[source])}}})
        expect_text(site.stack("deploy", status=1), reason)


def encrypted_files_open_with_the_stacks_key(bed: Testbed) -> None:
    app = Project(bed, "app")
    key = app.key()
    expect("the key, asked again", app.key(), key)
    expect("different keys", len({key, app.key("--previews"), Project(bed, "other").key()}), 3)
    names = ["app.ini", "key.bin", "data.json", "partial.yaml"]
    web = service(env_file=["variables.yaml"], environment={"DSN": "a/${PASSWORD}"}, secrets=names, configs=["env"])
    objects = {"secrets": {name: {"file": name} for name in names}, "configs": {"env": {"file": ".env"}}}
    app.write({name: encrypted(name, key) for name in [*names, "variables.yaml"]})
    app.write({"compose.yml": {"services": {"web": web}} | objects, ".env": encrypted("app.env", key)})
    shown = app.stack("diff", status=2) + app.stack("diff", "--json", status=2) + app.stack("deploy", "--strict")
    app.expect_output("web", 'echo "$DSN $PORT $PASSWORD"', f'a/{PASSWORD} 8080 a$b "c" \\n #d\n\n')
    for name, path in [(name, f"/run/secrets/{name}") for name in names] + [("app.env", "/env")]:
        digest = run("md5sum", str(DATA / "clear" / name)).stdout.split()[0]
        app.expect_output("web", f"md5sum <{path}", f"{digest}  -\n")

    # The old value is masked too, although the new files do not have it.
    app.write({"compose.yml": {"services": {"web": service(environment={"DSN": "open"})}}})
    (app.folder / ".env").rename(app.folder / "app.env")
    shown += app.stack("diff", status=2)
    expect_text(" ".join(shown.split()), "environment.DSN *** → ***")
    app.write({"compose.yml": {"services": {"web": service(env_file="app.env", environment={"DSN": "open"})}}})
    shown += app.stack("deploy") + app.stack("config") + bed.swarmctl("stack", "history", "app").stdout
    expect_text(app.stack("config", "--decrypt"), PASSWORD)
    app.write({"compose.yml": {"services": {"web": service(ports=["${PASSWORD}"])}}})
    shown += app.stack("deploy", "--env-file", str(app.folder / "app.env"), status=1)
    expect_text(shown, PASSWORD, is_there=False)
    for node in bed.lab.nodes:
        # Files in memory, such as the secrets of running tasks, are on other file systems.
        search = 'find /var/lib/swarm/ -xdev -type f -exec grep -ls "$0" {} +; true'
        expect_text(bed.on(node, "sh", "-c", search, "app_web"), "/var/lib/swarm/")
        expect(f"files with clear text on {node}", bed.on(node, "sh", "-c", search, PASSWORD), "")
        expect_text(Path(bed.lab.folder, node, "swarmd.log").read_text(), PASSWORD, is_there=False)

    changed = encrypted("app.env", key).replace("grün", "blau")
    app.write({"compose.yml": {"services": {"web": service(env_file="app.env")}}, "app.env": changed})
    expect_text(app.stack("deploy", status=1), "its MAC does not match")
    bed.swarmctl("stack", "rm", "app")
    expect("the key after stack rm", app.key(), key)


def other_encrypted_files_need_a_persons_key(bed: Testbed) -> None:
    own = Project(bed, "own")
    secrets = {"kept": {"file": "partial.yaml"}, "opened": {"file": "partial.yaml", "x-sops": True}}
    file = {"services": {"web": service(env_file="app.env", secrets=list(secrets))}, "secrets": secrets}
    own.write({"compose.yml": file, "app.env": encrypted("app.env"), "partial.yaml": encrypted("partial.yaml")})
    expect_text(own.stack("deploy", status=1), "it is not encrypted for this stack")
    expect_text(own.stack("deploy", "--strict", **OWN_KEY), "partial.yaml stays encrypted")
    own.expect_output("web", "echo $PASSWORD; tail -1 /run/secrets/opened", f"{PASSWORD}\npassword: {PASSWORD}\n")
    own.expect_output("web", "cat /run/secrets/kept", encrypted("partial.yaml"))


def a_commit_stays_in_its_checkout(bed: Testbed) -> None:
    shop = Project(bed, "closed")
    outside = bed.work / "outside"
    outside.mkdir()
    (outside / "Dockerfile").write_text("FROM box:1\n")
    shop.write({"Dockerfile": "FROM box:1\n"})
    (shop.folder / "link").symlink_to(outside)
    for keys in (
        {"env_file": "link/Dockerfile"},
        {"volumes": ["./link:/w:ro"]},
        {"volumes": ["../..:/w:ro"]},
        {"build": {"context": "link", "dockerfile_inline": "FROM box:1"}},
        {"build": {"context": ".", "dockerfile": str(outside / "Dockerfile")}},
        {"build": {"context": ".", "additional_contexts": {"other": "./link"}}},
    ):
        shop.write({"compose.yml": {"services": {"web": service(**keys)}}})
        job = {"Stack": shop.name, "URL": shop.url, "Branch": "main", "Commit": shop.commit(), "ReturnTo": 0}
        with tempfile.TemporaryDirectory(dir=bed.work) as folder:
            words = [bed.lab.swarmctl, "deploy-commit", "-H", bed.socket()]
            output = subprocess.run(
                words, input=json.dumps(job), cwd=folder, capture_output=True, text=True, check=False,
                timeout=TIMEOUT_SECONDS)
        expect_text(output.stdout + output.stderr, "leads out of the repository")
        expect(f"the outcome with {keys}", json.loads(output.stdout.splitlines()[-1])["Outcome"], "failed")


def a_build_prints_no_decrypted_secret(bed: Testbed) -> None:
    app = Project(bed, "built")
    inline = "FROM box:1\nRUN --mount=type=secret,id=token echo got $$(cat /run/secrets/token)"
    web = service(image="built/web:1", build={"dockerfile_inline": inline, "secrets": ["token"]}, pull_policy="build")
    file = {"services": {"web": web}, "secrets": {"token": {"environment": "PASSWORD"}}}
    app.write({"compose.yml": file, ".env": encrypted("app.env", app.key())})
    expect_text(app.stack("deploy"), "got ***")


def commits_and_previews_have_their_own_keys(bed: Testbed) -> None:
    shop = Project(bed, "shop")
    web = service(env_file=".env", volumes=["./static:/w:ro"])
    shop.write({"compose.yml": {"services": {"web": web}}, "static/index": "1"})
    shop.write({".env": encrypted("app.env", shop.key())})
    shop.commit()
    bed.swarmctl("stack", "allow", "shop", "--managers")
    bed.swarmctl("git", "follow", "shop", shop.url, "--previews", "feature/*", "--preview-domain", "shop.test")
    eventually(lambda: shop.expect_output("web", "cat /w/index; echo $PASSWORD", f"1{PASSWORD}\n"))

    shop.write({"static/index": "2"})
    shop.commit("feature/a")
    bed.swarmctl("git", "sync", "shop")
    eventually(lambda: expect_text(json.dumps(bed.get("/sources")), "add preview.env, encrypted for"))
    shop.write({"preview.env": encrypted("variables.yaml", shop.key("--previews"))})
    shop.commit("feature/a")
    bed.swarmctl("git", "sync", "shop")
    preview = Project(bed, "shop--feature-a")
    eventually(lambda: preview.expect_output("web", "cat /w/index; echo $PORT$URL", "28080\n", nodes=1))


TESTS = [
    files_reach_every_node,
    encrypted_files_open_with_the_stacks_key,
    other_encrypted_files_need_a_persons_key,
    a_build_prints_no_decrypted_secret,
    a_commit_stays_in_its_checkout,
    commits_and_previews_have_their_own_keys,
]


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs")
    parser.add_argument("--only", default="", help="a part of the names of the tests to run")
    parser.add_argument("--xunit", type=Path)
    options = parser.parse_args()
    marks = []
    with (
        tempfile.TemporaryDirectory(prefix="swarm-files.", dir="/var/tmp") as folder,
        Lab(options.programs, managers=1, workers=1, folder=f"/run/{Path(folder).name}", prefix=PREFIX) as lab,
        git_server(Path(folder)),
    ):
        lab.import_image()
        bed = Testbed(lab, Path(folder))
        for test in (test for test in TESTS if options.only in test.__name__):
            try:
                test(bed)
                marks.append("")
            except Fault:
                traceback.print_exc()
                marks.append("<failure/>")
            print("not ok" if marks[-1] else "ok", test.__name__, flush=True)
    if options.xunit:
        cases = "".join(f"<testcase>{mark}</testcase>\n" for mark in marks)
        options.xunit.write_text(f"<testsuite>\n{cases}</testsuite>\n")
    print(f"files: {marks.count('')} passed, {marks.count('<failure/>')} failed")
    return "<failure/>" in marks


sys.exit(main())
