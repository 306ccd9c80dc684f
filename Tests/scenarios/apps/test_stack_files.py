"""A stack's files on two nodes: shipped folders, files of SOPS, and commits that stay in their checkout."""

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import IMAGE, LabCase, basic, eventually, run, wait_for
from harness.forge import Repository
from harness.sops import DATA, encrypted

GIT_PORT = 9418
OWN_KEY = {"SOPS_AGE_KEY_FILE": str(DATA / "test.key")}
PASSWORD = "correct-horse"


def service(**keys: object) -> dict:
    deploy = {"mode": "global", "update_config": {"monitor": "1s", "parallelism": 0}}
    return {"image": IMAGE, "command": ["sleep", "9999"], "stop_grace_period": "0s", "deploy": deploy} | keys


class Project:
    """A folder with a compose file, and its stack."""

    def __init__(self, case: LabCase, name: str):
        self.case, self.name, self.folder = case, name, case.bed.work / name

    def write(self, files: dict[str, str | dict]) -> None:
        for name, content in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(content if isinstance(content, str) else json.dumps(content, indent=1))

    def stack(self, verb: str, *options: str, status: int = 0, **environment: str) -> str:
        words = ["stack", verb, "-c", str(self.folder / "compose.yml"), *options]
        words += [] if verb == "config" else ["--resolve-image", "never", self.name]
        result = self.case.swarmctl(*words, must_succeed=False, **environment)
        self.case.assertEqual(result.status, status, f"the status of stack {verb}: {result.output}")
        return result.output

    def key(self, *options: str) -> str:
        return self.case.swarmctl("stack", "key", *options, self.name).text

    def tasks(self, key: str) -> dict[str, str]:
        """The running containers of a service, by node."""
        tasks = self.case.tasks(f"{self.name}_{key}")
        return {self.case.bed.node_of(task): task["Status"]["ContainerStatus"]["ContainerID"] for task in tasks}

    def expect_output(self, key: str, script: str, wanted: str, nodes: int = 2) -> None:
        tasks = self.tasks(key)
        self.case.assertEqual(len(tasks), nodes, f"the nodes of {self.name}_{key}")
        for node, container in tasks.items():
            found = self.case.swarmctl("exec", container, "sh", "-c", script, node=node).output
            self.case.assertEqual(found, wanted, f"`{script}` on {node}")

    def commit(self, branch: str = "main") -> str:
        repository = Repository(self.folder)
        repository.git("checkout", "-qB", branch)
        return repository.commit({})

    @property
    def url(self) -> str:
        return f"git://{self.case.host_address}:{GIT_PORT}/{self.name}"


@basic
class StackFiles(LabCase):
    workers, budget_seconds = 1, 150

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        # The forge does not serve git's own protocol.
        program = Path(run("git", "--exec-path").stdout.strip()) / "git-daemon"
        options = [f"--listen={cls.host_address}", f"--port={GIT_PORT}", "--export-all", f"--base-path={cls.bed.work}"]
        cls.addClassCleanup(cls.enterClassContext(subprocess.Popen([program, *options])).terminate)
        wait_for("git daemon listens", lambda: run("ss", "-Hltn", f"sport = {GIT_PORT}").stdout)

    def test_files_reach_every_node(self) -> None:
        site = Project(self, "site")
        volumes = ["./static:/w:ro", "./page:/w/inner/page", "/w/cache"]
        web = service(volumes=volumes, configs=[{"source": "c", "target": "/w/c"}])
        file = {"services": {"web": web, "proxy": service(volumes=["./proxy.conf:/etc/proxy.conf"])}}
        site.write({"compose.yml": file | {"configs": {"c": {"content": "C"}}}, "page": "P", "proxy.conf": "conf"})
        site.write({"static/index": "1", "static/bin/run": "#!/bin/sh\necho -n R", "static/.git/config": "private"})
        (site.folder / "static/bin/run").chmod(0o700)
        (site.folder / "static/link").symlink_to("index")
        self.assertIn("add --ship-files", site.stack("diff", "--strict", status=2))
        self.assertIn("Shipping", site.stack("deploy", "--ship-files", "--strict"))
        site.expect_output("web", "cd /w; cat link inner/page c; bin/run; touch cache/x; ls -d .git 2>&-; true", "1PCR")
        site.expect_output("proxy", "cat /etc/proxy.conf; touch /etc/proxy.conf 2>&- || echo -n ' ro'", "conf ro")
        first, proxies = site.tasks("web"), site.tasks("proxy")

        # Another folder, with other times and permissions, has the same content.
        site.folder = shutil.copytree(site.folder, self.bed.work / "copy", symlinks=True)
        os.utime(site.folder / "static/index", (1, 1))
        (site.folder / "proxy.conf").chmod(0o600)
        self.assertIn("proxy.conf is private here", site.stack("diff", "--ship-files"))
        self.assertNotIn("Shipping", site.stack("deploy", "--ship-files"))
        self.assertEqual(site.tasks("web"), first, "the tasks of web")

        def modified() -> str:
            return self.swarmctl("exec", site.tasks("web")["n1"], "stat", "-c", "%Y", "/w/index").stdout

        times = [int(modified())]
        for version in "23":
            site.write({"static/index": version})
            site.stack("deploy", "--ship-files")
            site.expect_output("web", "cat /w/index", version)
            times.append(int(modified()))
        self.assertEqual(times, sorted(set(times)), "the rising times of a changed file")
        self.assertEqual(site.tasks("proxy"), proxies, "the tasks of proxy")
        self.assertEqual(
            self.bed.get("/v2/site/shipped.files/tags/list")["tags"], ["latest"], "the cluster's image names"
        )

        # Only the history still names the first version.
        self.swarmctl("stack", "rollback", "--to", "1", "site")
        site.expect_output("web", "cat /w/index", "1")

        site.write({"static/app.env": encrypted("app.env", site.key())})
        self.assertIn("app.env is shipped encrypted", site.stack("diff", "--ship-files", status=2))

        site.write({"data/.gitkeep": ""})
        for source, reason in (("./data:/db", "it is empty"), ("./none:/db:ro", "it does not exist")):
            site.write({"compose.yml": {"x-ship-files": True, "services": {"db": service(volumes=[source])}}})
            self.assertIn(reason, site.stack("deploy", status=1))

    def test_encrypted_files_open_with_the_stacks_key(self) -> None:
        app = Project(self, "app")
        key = app.key()
        self.assertEqual(app.key(), key, "the key, asked again")
        self.assertEqual(len({key, app.key("--previews"), Project(self, "other").key()}), 3, "different keys")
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
        self.assertIn("environment.DSN *** → ***", " ".join(shown.split()))
        app.write({"compose.yml": {"services": {"web": service(env_file="app.env", environment={"DSN": "open"})}}})
        shown += app.stack("deploy") + app.stack("config") + self.swarmctl("stack", "history", "app").output
        self.assertIn(PASSWORD, app.stack("config", "--decrypt"))
        app.write({"compose.yml": {"services": {"web": service(ports=["${PASSWORD}"])}}})
        shown += app.stack("deploy", "--env-file", str(app.folder / "app.env"), status=1)
        self.assertNotIn(PASSWORD, shown)
        for node in self.nodes:
            # Files in memory, such as the secrets of running tasks, are on other file systems.
            search = 'find /var/lib/swarm/ -xdev -type f -exec grep -ls "$0" {} +; true'
            self.assertIn("/var/lib/swarm/", self.bed.on(node, "sh", "-c", search, "app_web"))
            self.assertEqual(self.bed.on(node, "sh", "-c", search, PASSWORD), "", f"files with clear text on {node}")
            self.assertNotIn(PASSWORD, Path(self.lab.folder, node, "swarmd.log").read_text())

        changed = encrypted("app.env", key).replace("grün", "blau")
        app.write({"compose.yml": {"services": {"web": service(env_file="app.env")}}, "app.env": changed})
        self.assertIn("its MAC does not match", app.stack("deploy", status=1))
        self.swarmctl("stack", "rm", "app")
        self.assertEqual(app.key(), key, "the key after stack rm")

    def test_other_encrypted_files_need_a_persons_key(self) -> None:
        own = Project(self, "own")
        secrets = {"kept": {"file": "partial.yaml"}, "opened": {"file": "partial.yaml", "x-sops": True}}
        file = {"services": {"web": service(env_file="app.env", secrets=list(secrets))}, "secrets": secrets}
        own.write({"compose.yml": file, "app.env": encrypted("app.env"), "partial.yaml": encrypted("partial.yaml")})
        self.assertIn("it is not encrypted for this stack", own.stack("deploy", status=1))
        self.assertIn("partial.yaml stays encrypted", own.stack("deploy", "--strict", **OWN_KEY))
        own.expect_output("web", "echo $PASSWORD; tail -1 /run/secrets/opened", f"{PASSWORD}\npassword: {PASSWORD}\n")
        own.expect_output("web", "cat /run/secrets/kept", encrypted("partial.yaml"))

    def test_a_build_prints_no_decrypted_secret(self) -> None:
        app = Project(self, "built")
        inline = "FROM box:1\nRUN --mount=type=secret,id=token echo got $$(cat /run/secrets/token)"
        web = service(
            image="built/web:1", build={"dockerfile_inline": inline, "secrets": ["token"]}, pull_policy="build"
        )
        file = {"services": {"web": web}, "secrets": {"token": {"environment": "PASSWORD"}}}
        app.write({"compose.yml": file, ".env": encrypted("app.env", app.key())})
        self.assertIn("got ***", app.stack("deploy"))

    def test_a_commit_stays_in_its_checkout(self) -> None:
        shop = Project(self, "closed")
        outside = self.bed.work / "outside"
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
            with tempfile.TemporaryDirectory(dir=self.bed.work) as folder:
                words = [self.lab.swarmctl, "deploy-commit", "-H", self.bed.socket()]
                result = self.execute(*words, input=json.dumps(job), cwd=folder, must_succeed=False)
            self.assertIn("leads out of the repository", result.output)
            self.assertEqual(
                json.loads(result.stdout.splitlines()[-1])["Outcome"], "failed", f"the outcome with {keys}"
            )

    def test_commits_and_previews_have_their_own_keys(self) -> None:
        shop = Project(self, "shop")
        web = service(env_file=".env", volumes=["./static:/w:ro"])
        shop.write({"compose.yml": {"services": {"web": web}}, "static/index": "1"})
        shop.write({".env": encrypted("app.env", shop.key())})
        shop.commit()
        self.swarmctl("stack", "allow", "shop", "--managers")
        self.swarmctl("git", "follow", "shop", shop.url, "--previews", "feature/*", "--preview-domain", "shop.test")
        eventually(lambda: shop.expect_output("web", "cat /w/index; echo $PASSWORD", f"1{PASSWORD}\n"))

        shop.write({"static/index": "2"})
        shop.commit("feature/a")
        self.swarmctl("git", "sync", "shop")
        eventually(lambda: self.assertIn("add preview.env, encrypted for", json.dumps(self.bed.get("/sources"))))
        shop.write({"preview.env": encrypted("variables.yaml", shop.key("--previews"))})
        shop.commit("feature/a")
        self.swarmctl("git", "sync", "shop")
        preview = Project(self, "shop--feature-a")
        eventually(lambda: preview.expect_output("web", "cat /w/index; echo $PORT$URL", "28080\n", nodes=1))
