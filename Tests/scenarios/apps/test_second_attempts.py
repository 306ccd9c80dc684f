"""What a command leaves for the next question, the next deployment or its own repetition."""

import os
import pty
import select
import signal
import subprocess
from typing import Any

from harness import IMAGE, LabCase, eventually

QUICK = {"update_config": {"monitor": "100ms"}, "restart_policy": {"delay": "100ms"}}


def stack(**keys: object) -> dict[str, Any]:
    web = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "deploy": QUICK}
    return {"services": {"web": web | keys}}


class SecondAttempts(LabCase):
    at_once, budget_seconds = 4, 30

    def edit(self, editor: str, *dialogue: tuple[str, bytes]) -> subprocess.Popen:
        """Runs `stack edit` at a terminal, and types each answer after its question."""
        mine, theirs = pty.openpty()
        self.addCleanup(os.close, mine)
        command = ["env", f"VISUAL={editor}", f"TMPDIR={self.folder}", "setsid", "--ctty"]
        command += self.command("swarmctl", "stack", "edit", self.name)
        process = self.spawn(command, stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)
        said = bytearray()

        def expect(question: str) -> None:
            while select.select([mine], [], [], 0)[0]:
                said.extend(os.read(mine, 4096))
            self.assertIn(question, said.decode())

        for question, answer in dialogue:
            eventually(lambda question=question: expect(question))
            said.clear()
            os.write(mine, answer)
        return process

    def test_ctrl_c_ends_each_question_of_an_edit(self) -> None:
        self.deploy(stack())
        crash, failed = "sed -i 's/sleep 999/no-such-program/'", ("Deploy?", b"y\n")
        self.assertEqual(self.edit(crash, ("Deploy?", b"\x03")).wait(20), 128 + signal.SIGINT)
        self.assertEqual(self.edit("sed -i '$a ['", ("Edit again?", b"\x03")).wait(20), -signal.SIGINT)
        self.assertEqual(self.edit(crash, failed, ("Edit again?", b"\x03")).wait(20), -signal.SIGINT)

    def test_signals_are_caught_again_after_a_failed_deployment(self) -> None:
        self.deploy(stack())
        editor = "sed -i -E 's/(sleep 999|no-such)/no-such-program/'"
        process = self.edit(editor, ("Deploy?", b"y\n"), ("Edit again?", b"y\n"), ("Deploy?", b""))
        process.terminate()
        self.assertEqual(process.wait(20), 128 + signal.SIGTERM)

    def test_an_unchanged_deployment_can_take_the_files_back(self) -> None:
        self.write("web.env", "PASSWORD=hush")
        self.deploy(stack(env_file="web.env"))
        self.assertIn("hush", self.swarmctl("stack", "files", self.name).text)
        self.deploy(stack(env_file="web.env"), "--keep-files=false")
        self.fails_with("has no kept files", self.swarmctl, "stack", "files", self.name)
        self.fails_with("has no kept files", self.swarmctl, "stack", "files", self.name, "--revision=1")
        self.deploy(stack(env_file="web.env"))
        self.assertIn("hush", self.swarmctl("stack", "files", self.name).text)

    def test_steps_that_cannot_run_stop_a_deployment_until_they_are_given_up(self) -> None:
        plain, stepped = stack(scale=2), stack(scale=2, pre_start=[{"command": "true"}])
        self.fails_with("would start without its pre_start", self.deploy, stepped)
        self.deploy(plain)
        self.fails_with("would start without its pre_start", self.deploy, stepped)
        self.deploy(stepped, "--allow-loss")
        self.deploy(stepped)
        # Without kept files, the running service counts.
        self.deploy(stepped, "--keep-files=false")
        self.deploy(stepped)

    def test_an_installation_replaces_only_the_variables_of_an_interrupted_one(self) -> None:
        self.write(f"catalogue/blueprints/{self.name}/docker-compose.yml", stack(environment=["KEY"]))
        self.write(f"catalogue/blueprints/{self.name}/template.toml", '[config.env]\nKEY = "${password:32}"\n')
        self.write(f"catalogue/blueprints/{self.name}/meta.json", "{}")
        install = "app", "install", self.name, "--resolve-image=never", "--yes"
        catalogue = str(self.folder / "catalogue")
        self.swarmctl("stack", "env", "set", self.name, "KEY=left", "OTHER=mine")
        self.fails_with("has left files or variables", self.swarmctl, *install, SWARM_CATALOGUE=catalogue)
        self.swarmctl("stack", "env", "rm", self.name, "OTHER")
        self.swarmctl(*install, SWARM_CATALOGUE=catalogue)
        key = self.swarmctl("exec", f"{self.name}_web.1", "sh", "-c", "echo $KEY").text
        self.assertEqual((len(key), self.swarmctl("app", "logins", self.name).text), (32, f"KEY={key}"))
