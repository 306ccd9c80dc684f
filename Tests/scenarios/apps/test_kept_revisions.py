"""A stack's kept files return with its revisions, with a backup of the cluster, and with the kit."""

import tempfile
from pathlib import Path
from typing import Any

from total_loss import LossCase

from harness import IMAGE, LabCase, Result, slow

FILE = """\
# {comment}
services:
  web:
    image: {image}
    command: {command}
    stop_signal: KILL
    environment: ["V={version}", "LEVEL=${{LEVEL:-info}}"]
    deploy: {{update_config: {{monitor: 1s}}, restart_policy: {{delay: 100ms}}}}
"""


def text(version: int, comment: str = "Grüße", command: str = "sleep 999") -> str:
    return FILE.format(comment=comment, image=IMAGE, command=command, version=version)


class KeptCase(LabCase):
    def release(self, content: str, *words: str, **options: Any) -> Result:
        path = self.write("project/compose.yml", content)
        return self.swarmctl("stack", "deploy", "--resolve-image=never", "-c", path, *words, self.name, **options)

    def kept(self, *words: str) -> str:
        target = Path(tempfile.mkdtemp(dir=self.folder))
        self.swarmctl("stack", "files", self.name, "--to", target, *words)
        return (target / "compose.yml").read_text()

    def revisions(self) -> list[str]:
        return self.swarmctl("stack", "history", "--quiet", self.name).text.split()

    def is_outdated(self) -> bool:
        return bool(self.bed.call("POST", f"/stacks/{self.name}/files/read")["Outdated"])


class KeptRevisions(KeptCase):
    at_once, budget_seconds = 3, 50

    def test_files_return_with_their_revision(self) -> None:
        self.release(text(1))
        self.release(text(2), "--on-failure=rollback")
        self.release(text(2, "second"))
        self.assertEqual((self.revisions(), self.kept()), (["2", "1"], text(2, "second")))
        lines = self.swarmctl("stack", "history", "--diff", "2", self.name).stdout.splitlines()
        changed = [line for line in lines if line.startswith(("-#", "+#"))]
        self.assertEqual((lines[0], changed), ("--- compose.yml", ["-# Grüße", "+# second"]))

        failed = self.release(text(3, command='"false"'), "--on-failure=rollback", must_succeed=False)
        self.assertIn("The stack was rolled back", failed.output)
        self.assertEqual(self.kept(), text(2, "second"))
        self.swarmctl("stack", "rollback", "--detach", self.name)
        self.assertEqual((self.kept(), self.kept("--revision=2")), (text(1), text(2, "second")))

    def test_leader_keeps_the_files_of_a_client_that_has_left(self) -> None:
        self.release(text(1), "--detach")
        self.assertEqual(self.kept(), text(1))
        self.swarmctl("stack", "wait", self.name)
        self.release(text(1, "later"), "--detach")
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual((self.revisions(), self.kept()), (["1"], text(1, "later")))
        self.swarmctl("stack", "rm", self.name)
        self.assertEqual(self.kept(), text(1, "later"))
        self.swarmctl("stack", "env", "rm", "--all", self.name)
        self.assertNotEqual(self.swarmctl("stack", "files", self.name, must_succeed=False).status, 0)

    def test_dockers_deployment_outdates_them_and_its_update_does_not(self) -> None:
        self.release(text(1))
        self.docker("service", "update", "--detach", "--no-resolve-image", "--label-add=a=b", f"{self.name}_web")
        self.docker("service", "scale", "--detach", f"{self.name}_web=2")
        self.assertFalse(self.is_outdated())
        self.deploy(text(2), client="docker")
        self.assertTrue(self.is_outdated())


@slow
class KeptInBackups(KeptCase, LossCase):
    budget_seconds = 200

    def test_backup_and_kit_bring_them_back(self) -> None:
        self.release(text(1))
        self.release(text(2, "a marker"))
        self.swarmctl("backup", "--key-file=key", "cluster.backup")
        self.assertNotIn(b"a marker", (self.folder / "cluster.backup").read_bytes())
        self.release(text(3))
        self.swarmctl("leave", "--force")
        self.swarmctl("restore", "--key-file=key", "--advertise-addr", self.bed.address("n1"), "cluster.backup")
        self.assertEqual((self.kept(), self.kept("--revision=1")), (text(2, "a marker"), text(1)))

        self.create_kit()
        self.release(text(2, "only a comment"))
        self.swarmctl("kit", "backup")
        self.lose_all()
        self.restore()
        self.assertEqual((self.kept(), self.kept("--revision=1")), (text(2, "only a comment"), text(1)))
