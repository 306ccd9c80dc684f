"""With autolock, a manager's keys are locked on its disk. Secrets are never there in plain text."""

import re
import uuid
from pathlib import Path

from harness import eventually
from harness.managers import ManagerCase
from harness.network_checks import SLEEPER


class Locks(ManagerCase):
    workers = 1

    def keys(self, node: str = "n1") -> str:
        return (self.state_folder(node) / "identity/keys").read_text()

    def unlock_key(self, node: str = "n1") -> str:
        return self.swarmctl("unlock-key", "-q", node=node).text

    def local_state(self, node: str = "n1") -> str:
        return self.swarmctl("info", "--format={{.Swarm.LocalNodeState}}", node=node).text

    def restart(self, node: str = "n1") -> None:
        self.restart_daemon(node)
        self.await_daemon(node)

    def files_with(self, pattern: str, folder: Path) -> list[str]:
        found = self.execute("grep", "-rlaE", pattern, folder, must_succeed=False)
        self.assertIn(found.status, (0, 1), found.output)
        return found.stdout.splitlines()

    def test_locked_manager_takes_part_only_once_it_is_unlocked(self) -> None:
        self.assertIn(" open", self.keys())
        self.fails_with("managers are not locked", self.swarmctl, "unlock-key")
        self.create_service("steady", "--replicas=2", *SLEEPER)
        before = self.processes("steady")
        self.assertIn("SWMKEY-1-", self.swarmctl("update", "--autolock", "true").stdout)
        key = self.unlock_key()
        self.assertIn(" locked", self.keys())

        self.restart()
        self.assertEqual(self.local_state(), "locked")
        self.is_refused("needs to be unlocked", "node", "ls")
        self.fails_with("truncated", self.swarmctl, "unlock", input="SWMKEY-1-short\n")
        self.fails_with("invalid key", self.swarmctl, "unlock", input=f"SWMKEY-1-{'A' * 43}\n")
        self.assertEqual(self.local_state(), "locked")
        for process in before:
            self.on("n1", "kill", "-0", process.pid)
        self.swarmctl("unlock", input=f"{key}\n")
        self.await_manager()
        self.fails_with("not locked", self.swarmctl, "unlock", input=f"{key}\n")
        self.bed.wait_for_nodes()
        self.assertEqual(self.processes("steady"), before)

    def test_rotated_key_is_the_only_one_that_unlocks(self) -> None:
        self.swarmctl("update", "--autolock", "true")
        old = self.unlock_key()
        self.swarmctl("unlock-key", "--rotate")
        key = self.unlock_key()
        self.assertNotEqual(key, old)
        self.restart()
        self.fails_with("invalid key", self.swarmctl, "unlock", input=f"{old}\n")
        self.swarmctl("unlock", input=f"{key}\n")
        self.await_manager()
        self.swarmctl("update", "--autolock", "false")
        self.assertIn(" open", self.keys())
        self.restart()
        self.await_manager()

    def test_keys_are_locked_on_each_promotion_and_unlocked_on_demotion(self) -> None:
        self.swarmctl("update", "--autolock", "true")
        for _ in range(2):
            self.swarmctl("node", "promote", "n2")
            eventually(lambda: self.assertIn(" locked", self.keys("n2")))
            self.swarmctl("node", "demote", "n2")
            eventually(lambda: self.assertIn(" open", self.keys("n2")))
            self.assertFalse((self.state_folder("n2") / "raft").exists())
        # Backups can have a separate key even though there is an unlock key.
        for _ in range(2):
            self.swarmctl("backup", "--key-file", "key", "backup")
        key = (self.folder / "key").read_text()
        self.assertRegex(key, "^SWMKEY-1-")
        self.assertNotIn(self.unlock_key(), key)
        self.swarmctl("update", "--autolock", "false")

    def test_secrets_and_credentials_are_not_on_disk_in_plain_text(self) -> None:
        state, marker = self.state_folder("n1"), f"marker-{uuid.uuid4()}"
        self.swarmctl("secret", "create", self.name, "-", input=f"{marker}\n")
        self.assertEqual(self.files_with(marker, state), [])
        # A task's record is persisted, but its environment and registry credentials are not.
        options = ["--constraint=node.hostname==n1", "--with-registry-auth", "--username=somebody"]
        options += [f"--env=PASSWORD={marker}-environment", f"--container-label=kept={marker}-record"]
        self.create_service(self.name, *options, *SLEEPER, SWARM_REGISTRY_PASSWORD=f"{marker}-account")
        self.assertTrue(self.files_with(f"{marker}-record", state / "records"))
        self.assertEqual(self.files_with(f"{marker}-(account|environment)", state), [])
        self.swarmctl("service", "rm", self.name)
        self.assertEqual(self.files_with("BEGIN (EC )?PRIVATE KEY", state / "raft"), [])

    def test_init_with_autolock_prints_the_key_and_requires_it_after_a_restart(self) -> None:
        """The keys are never written unlocked, because data can be recovered from a disk long after it is replaced."""
        self.swarmctl("leave", node="n2")
        printed = self.swarmctl("init", "--autolock", "--advertise-addr", self.bed.address("n2"), node="n2").stdout
        key = re.findall(r"SWMKEY-1-\S+", printed)[0]
        self.assertIn(" locked", self.keys("n2"))
        self.restart_daemon("n2")
        self.becomes(lambda: self.local_state("n2"), "locked")
        self.swarmctl("unlock", node="n2", input=f"{key}\n")
        self.await_manager("n2")
        self.assertEqual(self.unlock_key("n2"), key)
        self.swarmctl("leave", "--force", node="n2")
        self.swarmctl("join", self.token(), node="n2")
        self.await_ready()
