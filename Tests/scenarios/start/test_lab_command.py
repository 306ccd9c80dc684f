"""`swarmctl lab` itself."""

import os
import signal
from pathlib import Path

from harness import TIMEOUT_SECONDS, LabCase, wait_for


class LabCommand(LabCase):
    checks_rest = True

    @property
    def exec(self) -> list[str]:
        return [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"]

    def test_lab_whose_processes_died_is_started_anew(self) -> None:
        """For example after `kill -9` of the lab's first process, or a reboot that keeps the lab's directory."""
        lab, folder = (self.lab.swarmctl, "lab"), ("--dir", self.lab.folder)
        # The caller's daemon must not be used on the nodes.
        absent = f"unix://{self.folder}/none.sock"
        self.on("n1", "swarmctl", "config", "ls")
        os.kill(int(Path(self.lab.folder, "lab.pid").read_text()), signal.SIGKILL)
        wait_for("the lab is gone", lambda: self.execute(*lab, "ls", *folder, must_succeed=False).status != 0)
        self.execute(*lab, "up", *folder, "--managers=1", "--prefix", self.prefix, DOCKER_HOST=absent)
        nodes = self.on("n1", "swarmctl", "node", "ls", "--format", "{{.Hostname}} {{.Status}}", DOCKER_HOST=absent)
        self.assertEqual(nodes.text, "n1 Ready")

    def test_signal_reaches_the_command_on_the_node(self) -> None:
        for name in "TERM", "INT", "HUP":
            with self.subTest(name):
                script = f'trap "exit 7" {name}; : >{name}; while :; do sleep 0.05; done'
                # A shell's background jobs ignore SIGINT, and this test may descend from one.
                process = self.spawn(["env", "--default-signal", *self.exec, "sh", "-c", script])
                wait_for("the trap is set", (self.folder / name).exists)
                process.send_signal(signal.Signals[f"SIG{name}"])
                self.assertEqual(process.wait(TIMEOUT_SECONDS), 7)

    def test_exec_exits_with_the_status_of_the_command(self) -> None:
        self.assertEqual(self.on("n1", "sh", "-c", "kill -s TERM $$", must_succeed=False).status, 128 + signal.SIGTERM)
        self.execute("sh", "-c", '"$@" true >&- 2>&-', "sh", *self.exec)

    def test_exec_starts_in_the_directory_of_the_caller(self) -> None:
        self.assertEqual(self.on("n1", "pwd", "-P", cwd="/usr/share").stdout, "/usr/share\n")

    def test_swarmctl_fails_without_proc(self) -> None:
        script = 'mount -t tmpfs none /proc && exec "$0" --version'
        result = self.execute("unshare", "--mount", "sh", "-c", script, self.lab.swarmctl, must_succeed=False)
        self.assertEqual(result.status, 1)
        self.assertIn("/proc is not mounted", result.stderr)
