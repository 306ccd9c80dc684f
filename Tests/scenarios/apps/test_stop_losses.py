"""`stack stop` names the files that end with its tasks."""

import os
import pty

from harness import IMAGE, LabCase


class StopLosses(LabCase):
    managers, workers, at_once, budget_seconds = 1, 1, 3, 30

    def start_on_worker(self, script: str) -> None:
        deploy = {"placement": {"constraints": ["node.role == worker"]}, "update_config": {"monitor": "100ms"}}
        app = {"image": IMAGE, "init": True, "command": "sleep 999", "volumes": ["data:/data"], "deploy": deploy}
        self.deploy({"services": {"app": app}, "volumes": {"data": None}})
        fill = 'fill() { mkdir -p "${1%/*}"; head -c "$2"000000 /dev/urandom >"$1"; }'
        self.swarmctl("exec", f"{self.name}_app.1", "sh", "-ec", f"{fill}; {script}")

    def stop_at_terminal(self, answer: bytes) -> int:
        mine, theirs = pty.openpty()
        self.addCleanup(os.close, mine)
        self.addCleanup(os.close, theirs)
        os.write(mine, answer)
        return self.spawn(self.command("swarmctl", "stack", "stop", self.name), stdin=theirs).wait()

    def test_a_script_is_told_the_folders(self) -> None:
        self.start_on_worker("fill /app/data/notes.sqlite 20; for n in 1 2 3 4 5; do fill /srv/photos/$n/file 1; done")
        output = self.swarmctl("stack", "stop", self.name).output
        self.assertIn(f"Task {self.name}_app.1 loses 25MB in /app/data, /srv/photos.", output)
        self.assertEqual(self.tasks(f"{self.name}_app"), [])

    def test_a_terminal_can_keep_them(self) -> None:
        self.start_on_worker("fill /app/notes.sqlite 11")
        self.assertNotEqual(self.stop_at_terminal(b"n\n"), 0)
        self.swarmctl("exec", f"{self.name}_app.1", "test", "-s", "/app/notes.sqlite")
        self.assertEqual(self.stop_at_terminal(b"y\n"), 0)

    def test_caches_logs_and_volumes_raise_no_alarm(self) -> None:
        script = "for folder in /tmp /run /var/cache /var/log /data; do fill $folder/file 11; done; chown -R 7 /bin"
        self.start_on_worker(script)
        output = self.swarmctl("stack", "stop", self.name).output
        self.assertNotIn("WARNING", output)
        self.swarmctl("stack", "start", self.name)
        self.swarmctl("exec", f"{self.name}_app.1", "cp", "/data/file", "/tmp/file")
        self.assertEqual(self.stop_at_terminal(b"n\n"), 0)
