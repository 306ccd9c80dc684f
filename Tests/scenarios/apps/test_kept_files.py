"""`stack files`, `stack edit` and `stack env set --deploy`, from another folder and shell than the deployment's."""

import os
import pty
import re
from typing import Any

from harness import IMAGE, LabCase, Result, slow
from harness.sops import encrypted

WEB = f"""\
    image: {IMAGE}
    stop_signal: KILL
    deploy: {{update_config: {{monitor: 1s}}, restart_policy: {{delay: 100ms}}}}
"""
FILE = f"""\
# The shop
services:
  web:
{WEB}\
    command: [sh, -c, sleep 999, "${{LEVEL}}"]
    environment: [LEVEL, COLOR=red]
"""


class EditCase(LabCase):
    def project(self, files: dict[str, str], *words: str, **options: Any) -> Result:
        for name, text in files.items():
            self.write(f"project/{name}", text)
        return self.swarmctl("stack", "deploy", *words, self.name, cwd=self.folder / "project", **options)

    def edit(self, script: str, *words: str, **options: Any) -> Result:
        editor = self.write("editor.sh", script)
        return self.swarmctl(
            "stack", "edit", self.name, *words, VISUAL=f"sh {editor}", TMPDIR=str(self.folder), **options)

    def container(self, key: str = "web") -> dict[str, Any]:
        return self.bed.get(f"/services/{self.name}_{key}")["Spec"]["TaskTemplate"]["ContainerSpec"]

    def specs(self) -> dict[str, Any]:
        label = f"com.docker.stack.namespace={self.name}"
        return {each["ID"]: each["Spec"] for each in self.bed.get("/services", filters={"label": [label]})}

    def expect_no_change(self) -> None:
        before = self.specs()
        commented = self.edit('echo "# seen" >>"$1"', "--yes", "--prune", LEVEL="mine")
        self.assertIn("Nothing would change", commented.stdout)
        self.assertEqual(self.specs(), before)


class KeptEdits(EditCase):
    at_once, budget_seconds = 4, 55

    def test_files_come_back_as_they_were_written(self) -> None:
        files = {"compose.yml": FILE + "    env_file: conf/web.env\r\n", "conf/web.env": "A='1' # one"}
        self.project(files | {".env": "LEVEL=info\nSPARE=hush"})
        self.swarmctl("stack", "files", self.name, "--to", "copy")
        copy = self.folder / "copy"
        found = {str(path.relative_to(copy)): path.read_bytes().decode() for path in copy.rglob("*") if path.is_file()}
        self.assertEqual(found, files)
        self.assertEqual(self.swarmctl("stack", "files", self.name, "--values").text, 'LEVEL="info"')
        self.write("copy/compose.yml", "mine")
        self.fails_with("--force", self.swarmctl, "stack", "files", self.name, "--to", "copy")
        self.assertEqual((copy / "compose.yml").read_text(), "mine")
        self.expect_no_change()

        self.project({"compose.yml": FILE.replace("red", "blue")}, "--keep-files=false")
        self.assertIn("without keeping its files", self.edit('sed -i s/blue/green/ "$1"', "--yes").stderr)
        self.assertIn("COLOR=green", self.container()["Env"])

    def test_variable_reaches_each_setting_and_nothing_else_changes(self) -> None:
        self.project({"compose.yml": FILE}, LEVEL="info")
        self.swarmctl("stack", "env", "set", self.name, "LEVEL=debug", "--deploy", LEVEL="mine")
        container = self.container()
        self.assertEqual((container["Args"][-1], container["Env"]), ("debug", ["COLOR=red", "LEVEL=debug"]))
        self.swarmctl("service", "scale", "--detach", f"{self.name}_web=2")
        self.fails_with("deploy.replicas", self.swarmctl, "stack", "env", "set", self.name, "LEVEL=trace", "--deploy")
        self.assertEqual(self.container()["Args"][-1], "debug")
        self.swarmctl("service", "scale", "--detach", f"{self.name}_web=1")
        self.swarmctl("stack", "stop", self.name)
        self.swarmctl("stack", "env", "set", self.name, "LEVEL=trace", "--deploy")
        self.assertEqual((self.container()["Args"][-1], self.tasks(f"{self.name}_web")), ("trace", []))

    def test_mistake_loses_no_edit_and_a_colleague_is_not_overwritten(self) -> None:
        self.project({"compose.yml": FILE}, LEVEL="info")
        failed = self.edit("""sed -i s/red/blue/ "$1"; echo "]" >>"$1" """, "--yes", must_succeed=False)
        saved = re.findall(r"--resume (\S+)`", failed.stderr)[0]
        self.project({"compose.yml": FILE.replace("red", "green")}, LEVEL="info")
        self.fails_with("since this edit began", self.edit, """sed -i '$d' "$1" """, "--yes", "--resume", saved)
        self.assertIn("COLOR=green", self.container()["Env"])
        self.answer("y\n", "stack", "edit", self.name, "--yes", "--resume", saved)
        self.assertEqual(self.swarmctl("stack", "files", self.name).stdout, FILE.replace("red", "blue"))
        self.assertIn("COLOR=blue", self.container()["Env"])
        self.assertFalse(os.path.exists(saved))

    def test_deployers_files_get_nothing_of_the_administrator(self) -> None:
        self.bed.enrol(f"dev-{self.name}", "--deploy", self.name)
        self.bed.on("n1", "swarmctl", "image", "push", IMAGE)
        private = self.folder / "private.env"
        text = FILE.replace("COLOR=red", '"MINE=${MINE}"') + f"    env_file: [{{path: {private}, required: false}}]\n"
        path = self.write("theirs/compose.yml", text + "    cap_add: ['${CAP:-CHOWN}']\n")
        self.execute(*self.command_of(f"dev-{self.name}", "swarmctl", "stack", "deploy", "-c", path, self.name))
        self.write("private.env", "LEAK=file")
        self.swarmctl("stack", "env", "set", self.name, "LEVEL=debug", "--deploy", MINE="shell")
        self.assertEqual(self.container()["Env"], ["LEVEL=debug", "MINE="])
        self.fails_with(
            "needs your rights", self.swarmctl, "stack", "env", "set", self.name, "CAP=SYS_ADMIN", "--deploy")
        self.fails_with("needs your rights", self.edit, "true", "--yes")
        self.assertNotIn("SYS_ADMIN", str(self.container()))

    def answer(self, text: str, *words: str) -> None:
        """Runs swarmctl at a terminal, with an editor that changes nothing."""
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, text.encode())
        command = self.command("swarmctl", *words)
        process = self.spawn(command, stdin=terminal, env=os.environ | {"VISUAL": "true"}, text=True)
        output = process.communicate(timeout=40)
        self.assertEqual(process.returncode, 0, output)


@slow
class KeptInputs(EditCase):
    at_once, budget_seconds = 2, 120

    def test_what_is_not_kept_stays_as_deployed(self) -> None:
        key = self.swarmctl("stack", "key", self.name).text
        text = FILE + (
            "    env_file: web.env\n"
            "    volumes: ['./page.html:/page.html:ro', './data:/data']\n"
            "    secrets: [key, token]\n"
            "  app: {build: app, command: sleep 999, stop_signal: KILL, environment: ['URL=db://u:${PASSWORD}@db']}\n"
            "secrets: {key: {file: key.txt}, token: {environment: TOKEN}}\n"
        )
        files = {"compose.yml": text, "page.html": "page", "key.txt": "hush", "app/Dockerfile": f"FROM {IMAGE}"}
        files[".env"] = files["web.env"] = encrypted("app.env", key)
        self.project(files, "--ship-files", TOKEN="hush", LEVEL="info")
        (self.folder / "project").rename(self.folder / "gone")
        self.assertNotRegex(str(self.bed.call("POST", f"/stacks/{self.name}/files/read")), "horse|hush")
        self.expect_no_change()
        self.expect_no_change()
        self.assertNotIn("horse", self.edit("""sed -i 's/@db/@other/' "$1" """, "--yes").output)
        self.assertEqual(self.container("app")["Env"], ["URL=db://u:correct-horse@other"])
        self.fails_with("cannot be shipped", self.edit, """sed -i 's,./page.html,./../gone/key.txt,' "$1" """, "--yes")

    def test_folder_of_a_node_stays_one(self) -> None:
        self.project({"compose.yml": FILE + "    volumes: ['./data:/data']\n"}, LEVEL="info")
        mounts = self.container()["Mounts"]
        self.expect_no_change()
        self.edit('sed -i s/red/blue/ "$1"', "--yes")
        self.assertEqual((self.container()["Mounts"], mounts[0]["Type"]), (mounts, "bind"))

    def test_removed_stack_returns_unless_it_needs_a_secrets_file(self) -> None:
        text = FILE + "    secrets: [key]\nsecrets: {key: {file: key.txt}}\n"
        self.project({"compose.yml": text, "key.txt": "hush"}, LEVEL="info")
        self.swarmctl("stack", "rm", self.name)
        self.fails_with("does not keep its content", self.edit, "true", "--yes")
        self.edit('sed -i /secrets/d "$1"', "--yes")
        self.assertEqual(self.container()["Env"], ["COLOR=red", "LEVEL=info"])

    def test_deployers_files_stay_confined_when_an_administrator_deploys_them(self) -> None:
        def as_deployer(*words: object, **options: Any) -> Result:
            return self.execute(*self.command_of(f"dev-{self.name}", "swarmctl", *words), **options)

        self.bed.enrol(f"dev-{self.name}", "--deploy", self.name)
        self.bed.on("n1", "swarmctl", "image", "push", IMAGE)
        as_deployer("stack", "deploy", "-c", self.write("theirs/compose.yml", FILE), self.name)
        as_deployer("stack", "env", "set", self.name, "OTHER=1", "--deploy")
        as_deployer("stack", "rm", self.name)
        self.edit("true", "--yes")
        # A deployer enters only confined tasks.
        self.assertEqual(as_deployer("exec", f"{self.name}_web", "sh", "-c", "echo $COLOR").text, "red")

    def test_files_of_other_deployments_stay(self) -> None:
        self.project({"compose.yml": FILE}, LEVEL="info")
        self.project({"compose.yml": FILE.replace("web:", "other:", 1)}, LEVEL="info")
        before = self.container()
        self.swarmctl("stack", "env", "set", self.name, "LEVEL=debug", "--deploy")
        self.assertEqual((self.container(), self.container("other")["Args"][-1]), (before, "debug"))

    def test_large_files_deploy_without_being_kept(self) -> None:
        padding = ("#" * 99 + "\n") * 6000
        self.project({"compose.yml": FILE + "    env_file: a.env\n" + padding, "a.env": padding}, LEVEL="info")
        self.fails_with("has no kept files", self.swarmctl, "stack", "files", self.name)
