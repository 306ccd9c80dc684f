"""The four ways by which files reach a deployment. Each deploys a project, and tells where it has stopped."""

import json
import re
import shutil
from functools import cached_property
from typing import Any

from harness import IMAGE, LabCase
from harness.forge import Repository

Project = dict[str, str]


class PageCase(LabCase):
    """Starts a dashboard for the test."""

    @cached_property
    def origin(self) -> str:
        address = f"127.0.0.1:{self.port}"
        on_node = [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"]
        server = self.spawn([*on_node, self.lab.swarmctl, "dashboard", "--listen", address], text=True)
        self.on("n1", "curl", "-sS", "--noproxy", "*", "-c", self.folder / "jar", server.stdout.readline().strip())
        return f"http://{address}"

    def ask(self, path: str, wish: dict[str, Any] | None = None) -> str:
        """Sends a request of the dashboard's page."""
        body = ("--data-binary", json.dumps(wish)) if wish else ()
        session = ("-b", self.folder / "jar", "-H", f"Origin: {self.origin}")
        return self.on("n1", "curl", "-sS", "--noproxy", "*", *session, *body, f"{self.origin}/{path}").text


class WayCase(PageCase):
    """Each way returns the text of its stop, or "" once the project is deployed. With `agrees`, it takes the way on."""

    managers, workers = 1, 0

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def lay_out(self, folder: str, project: Project) -> None:
        for old in (self.folder / folder).glob("*"):
            if old.is_file():
                old.unlink()
        for name, text in project.items():
            self.write(f"{folder}/{name}", text)

    def command_way(self, *words: object, agrees: bool, **options: Any) -> str:
        result = self.swarmctl(*words, must_succeed=False, **options)
        if result.status == 0:
            return ""
        consents = re.findall(r"deploy anyway with (--[a-z-]+)", result.stderr)
        self.assertTrue(consents and result.status == 1, result.output)
        if agrees:
            self.swarmctl(*words, *consents, **options)
        return "" if agrees else result.stderr

    def by_folder(self, project: Project, agrees: bool = False, folder: str = "project", **variables: str) -> str:
        self.lay_out(folder, project)
        files = [f"--compose-file={name}" for name in project if name.endswith(".yml")]
        words = ("stack", "deploy", "--resolve-image=never", *files, self.name)
        return self.command_way(*words, agrees=agrees, cwd=self.folder / folder, **variables)

    def by_template(self, project: Project, agrees: bool = False) -> str:
        shutil.rmtree(self.folder / "catalogue", ignore_errors=True)
        files = {"docker-compose.yml": project["compose.yml"], "template.toml": "", "meta.json": "{}"}
        self.lay_out(f"catalogue/blueprints/{self.name}", files)
        words = ("app", "install", self.name, "--resolve-image=never", "--yes", "--allow-host-access")
        return self.command_way(*words, agrees=agrees, SWARM_CATALOGUE=str(self.folder / "catalogue"))

    def specs(self) -> dict[str, Any]:
        label = f"com.docker.stack.namespace={self.name}"
        return {each["ID"]: each["Spec"] for each in self.bed.get("/services", filters={"label": [label]})}

    def by_editor(self, project: Project, agrees: bool = False) -> str:
        files = {name: text for name, text in project.items() if name != "compose.yml"}
        draft = {"name": self.name, "compose": project["compose.yml"], "files": files}
        if self.specs():
            source = json.loads(self.ask(f"stack?name={self.name}"))
            draft |= {"versions": [source["version"]], "removed": sorted(source["files"].keys() - files.keys())}
        preview = json.loads(self.ask("stack/preview", draft))
        boxes = preview["questions"]
        said = self.ask("stack/deploy", draft | {"seen": preview["seen"], "accepted": boxes if agrees else []})
        self.assertEqual(said.endswith('{"done":true}'), agrees or not boxes, said)
        return "" if agrees else "\n".join(boxes)

    @cached_property
    def repository(self) -> Repository:
        return Repository(self.forge.folder / self.name)

    def by_commit(self, project: Project, agrees: bool = False) -> str:
        is_first = not (self.repository.folder / "compose.yml").exists()
        self.lay_out(str(self.repository.folder), project)
        commit = self.repository.commit({})
        if is_first:
            self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=1h")
        else:
            self.swarmctl("git", "sync", self.name)
        waited = self.swarmctl("stack", "wait", self.name, must_succeed=False)
        if waited.status == 0:
            return ""
        self.assertIn("held, because", waited.output)
        if agrees:
            self.swarmctl("stack", "approve", self.name, commit)
            self.swarmctl("stack", "wait", self.name)
        return "" if agrees else waited.output
