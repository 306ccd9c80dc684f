"""A stack's data goes back to its backups as a whole or not at all, and a kit opens on a bare machine."""

import re
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path
from typing import Any

from harness import IMAGE, LabCase, Result, past_moment, slow

SLEEPER = {"image": IMAGE, "init": True, "command": "sleep 999"}
BRIEF = {"update_config": {"monitor": "100ms"}}


@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class RestoreCase(LabCase):
    def release(self, version: int, data: Any = None, node: str = "n1", **others: Any) -> None:
        web = SLEEPER | {
            "environment": {"VERSION": version},
            "volumes": ["data:/data", "./uploads:/uploads"],
            "x-pre-deploy": "sh -c 'echo $$VERSION >/data/schema'",
            "deploy": BRIEF | {"placement": {"constraints": [f"node.hostname=={node}"] if node else []}},
        }
        self.deploy({"services": {"web": web} | others, "volumes": {"data": data}})

    def shell(self, script: str, service: str = "web", node: str = "n1") -> str:
        return " ".join(self.swarmctl("exec", f"{self.name}_{service}.1", "sh", "-c", script, node=node).text.split())

    def fill(self, word: str) -> None:
        self.shell(f"echo {word} | tee /data/row /uploads/row")

    def content(self, node: str = "n1") -> str:
        return self.shell("cat /data/schema /data/row /uploads/row", node=node)

    def save(self) -> str:
        """Returns a time after the backups."""
        self.swarmctl("kit", "create", "kit", "--to", self.bed.work / "repository")
        return past_moment()

    def restore(self, *words: object, **options: Any) -> Result:
        return self.swarmctl("stack", "restore", self.name, *words, **options)

    def follow(self, start: str, result: Result, node: str = "n1") -> Result:
        """Runs the advised command."""
        commands = re.findall(f"swarmctl ({start}.*)", result.stdout)
        self.assertTrue(commands, result.output)
        return self.swarmctl(*shlex.split(commands[-1]), node=node)

    def leftovers(self) -> list[str]:
        names = self.swarmctl("volume", "ls", "-q").text.split() + [str(path) for path in self.folder.iterdir()]
        return [name for name in names if re.search(f"{self.name}.*(restored|aside|before)-", name)]


class StackRestores(RestoreCase):
    budget_seconds = 100

    def test_all_or_nothing_and_back(self) -> None:
        self.release(1)
        self.fill("old")
        then = self.save()
        self.assertNotIn("migration", self.restore("--dry-run").output)
        self.release(2)
        self.fill("new")

        # The volume is swapped before the folder, which cannot be renamed.
        uploads = self.folder / "uploads"
        self.on("n1", "mount", "--bind", uploads, uploads)
        self.fails_with("Its data is unchanged", self.restore, "--at", then)
        self.unmount("n1", uploads)
        self.becomes(self.content, "2 new new")
        self.assertEqual(self.leftovers(), [])

        restored = self.restore("--at", then)
        self.assertEqual(self.content(), "1 old old")
        self.follow("service run", restored)
        self.assertEqual(self.content(), "2 old old")
        self.assertNotIn("migration", self.follow("stack restore", restored).output)
        self.assertEqual(self.content(), "2 new new")


@slow
class UnusualStackRestores(RestoreCase):
    workers, budget_seconds = 1, 400

    def tearDown(self) -> None:
        self.swarmctl("stack", "rm", self.name)

    def test_leader_dies_while_the_stack_is_stopped(self) -> None:
        stubborn = SLEEPER | {"init": False, "stop_grace_period": "5s", "deploy": {"mode": "global"}}
        self.release(1, {"x-standby": "5s"}, node="", stubborn=stubborn, inner=SLEEPER | {"volumes": ["/inner"]})
        self.fill("old")
        self.shell("echo old >/inner/row", "inner")
        then = self.save()
        self.fill("new")
        self.shell("echo new >/inner/row", "inner")
        self.restore("--at", then, "--detach")
        self.becomes(lambda: self.tasks(f"{self.name}_web"), [])
        self.assertIn("Stopping", self.bed.get(f"/stacks/{self.name}/restore")[-1]["Status"])
        self.kill("n1")
        self.start("n1")
        self.becomes(self.content, "1 old old")
        self.becomes(lambda: self.shell("cat /inner/row", "inner"), "old")
        self.restore("--undo")
        self.assertEqual((self.content(), self.shell("cat /inner/row", "inner")), ("1 new new", "new"))
        self.becomes(lambda: self.bed.get("/swarm/problems")["Problems"], [])

    def test_deleted_data_and_a_second_try(self) -> None:
        self.release(1)
        self.fill("old")
        then = self.save()
        self.fill("new")
        self.swarmctl("kit", "backup")
        self.fails_with("its first backup is of", self.restore, "--at", "yesterday")
        self.fails_with("no such restore", self.restore, "--undo")
        self.fill("unsaved")
        first = self.restore()
        self.assertEqual(self.content(), "1 new new")
        self.shell("rm /data/*")
        shutil.rmtree(self.folder / "uploads")
        self.restore("--at", then)
        self.assertEqual(self.content(), "1 old old")
        self.follow("stack restore", first)
        self.assertEqual(self.content(), "1 unsaved unsaved")

    def test_newest_backups_follow_a_restore_and_its_undo(self) -> None:
        def newest() -> list[str]:
            dump = ("restic", "--no-cache", "--no-lock", "-r", self.bed.work / "repository", "dump", "latest")
            return [
                self.execute(*dump, f"--tag=volume={name}", "_data/row", RESTIC_PASSWORD=password).text
                for name in (f"{self.name}_data", self.folder / "uploads")
            ]

        def fill(word: str) -> None:
            for service in services:
                self.shell(f"echo {word} >/data/row", service)

        # One task's volumes and folders would be backed up together anyway.
        services = {"db": SLEEPER | {"volumes": ["data:/data"]}, "web": SLEEPER | {"volumes": ["./uploads:/data"]}}
        self.deploy({"services": services, "volumes": {"data": {}}})
        fill("old")
        then = self.save()
        password = self.swarmctl("kit", "password").text
        fill("new")
        self.swarmctl("kit", "backup")
        self.restore("--at", then)
        self.becomes(newest, ["old", "old"])
        self.restore("--undo")
        self.becomes(newest, ["new", "new"])

    def test_failed_download_and_shared_volume_stop_nothing(self) -> None:
        self.release(1)
        self.fill("old")
        self.save()
        self.fill("new")
        task, uploads = self.tasks(f"{self.name}_web")[0]["ID"], self.folder / "uploads"
        self.on("n1", "mount", "--make-private", "-t", "tmpfs", "tmpfs", uploads)
        self.fails_with("mount point", self.restore)
        self.unmount("n1", uploads)
        mount = f"src={self.name}_data,dst=/data,readonly"
        options = ("--name=reader", "--init", "--no-resolve-image", "--constraint=node.hostname==n1", "--mount", mount)
        self.swarmctl("service", "create", *options, IMAGE, "sleep", "999")
        self.fails_with("reader uses", self.restore)
        self.assertEqual((self.tasks(f"{self.name}_web")[0]["ID"], self.leftovers()), (task, []))
        self.restore("--without", f"{self.name}_data")
        self.assertEqual(self.content(), "1 new old")


@slow
class MovedRepository(RestoreCase):
    workers, budget_seconds = 1, 200

    def test_copy_brings_all_back_and_names_the_migration(self) -> None:
        self.swarmctl("leave", node="n2")
        self.swarmctl("node", "rm", "--force", "n2")
        old, copy = self.bed.work / "repository", self.folder / "copy"
        self.write("app/Dockerfile", f"FROM {IMAGE}\nRUN touch /built")
        built = SLEEPER | {"image": "own:1", "build": "app"}
        self.swarmctl("volume", "repository", "add", old)
        self.release(1, {"x-backup": str(old)}, node="", built=built)
        self.fill("old")
        self.save()
        self.becomes(lambda: self.swarmctl("volume", "ls", "--backups").text.count("scheduled"), 2)
        self.release(2, {"x-backup": str(old)}, node="", built=built)
        plan = ("kit", "restore", "kit", "--dry-run")
        self.becomes(lambda: "--pre-deploy" in self.swarmctl(*plan).text, True)
        password = self.swarmctl("kit", "password").text
        self.swarmctl("leave", "--force")
        old.rename(copy)
        self.fails_with("--from", self.swarmctl, *plan, node="n2")
        self.assertEqual(self.swarmctl("kit", "password", "kit").text, password)
        restic = ("restic", "--no-cache", "-r", copy)
        self.execute(*restic, "unlock", "--remove-all", RESTIC_PASSWORD=password)
        self.write("new", "a b")
        self.execute(*restic, "key", "passwd", "--new-password-file=new", RESTIC_PASSWORD=password)
        self.write("env", f"export RESTIC_REPOSITORY={copy}\nexport RESTIC_PASSWORD='a b'\n")
        self.on("n2", "mount", "-t", "tmpfs", "tmpfs", self.folder / "uploads")
        self.fails_with("mount point", self.swarmctl, *plan, "--env-file=env", node="n2")
        self.unmount("n2", self.folder / "uploads")

        restored = self.swarmctl("kit", "restore", "kit", "--from", copy, "--password-file=new", node="n2")
        self.assertIn(f"x-backup of {self.name}_web still names", restored.stderr)
        self.assertEqual(self.content("n2"), "1 old old")
        self.follow("service run", restored, "n2")
        self.assertEqual(self.content("n2"), "2 old old")
        self.assertIn("own:1", [tag for row in self.bed.get("/images/json", "n2") for tag in row["RepoTags"] or []])
        file = (self.folder / f"{self.name}.yml").read_text()
        self.deploy(file.replace(str(old), str(copy)), node="n2")
        self.follow("kit create", restored, "n2")
        self.swarmctl("kit", "restore", "kit.new", "--dry-run", node="n2")


@slow
@unittest.skipUnless(Path("/usr/sbin/sshd").exists(), "there is no sshd: make test-deps")
class KitWithSFTP(RestoreCase):
    workers, budget_seconds = 1, 160

    def serve(self, port: int, host_key: str) -> str:
        """Returns the repository's location at that server."""
        Path("/run/sshd").mkdir(exist_ok=True)
        settings = [f"ListenAddress={self.host_address}:{port}", f"HostKey={self.folder / host_key}", "PidFile=none"]
        settings += [f"AuthorizedKeysFile={self.folder}/ssh/right.pub", "StrictModes=no", "PasswordAuthentication=no"]
        settings += ["Subsystem=sftp internal-sftp", "ForceCommand=internal-sftp", "KexAlgorithms=curve25519-sha256"]
        log = self.write(f"{port}.log", "")
        command = ["/usr/sbin/sshd", "-D", "-E", str(log), "-f", "/dev/null", *(f"-o{line}" for line in settings)]
        self.spawn(command, stdout=subprocess.DEVNULL)
        self.becomes(lambda: "listening" in log.read_text(), True)
        return f"sftp://root@{self.host_address}:{port}/{self.folder}/repository"

    def test_kit_holds_the_login_from_roots_files(self) -> None:
        self.swarmctl("leave", node="n2")
        self.swarmctl("node", "rm", "--force", "n2")
        keys = "IdentityFile ~/.ssh/wrong\nIdentityFile ~/.ssh/right\n"
        self.write("ssh/config", f"Host nas\nHostName {self.host_address}\nPort 2201\n{keys}").chmod(0o600)
        for name in ("host", "other", "ssh/wrong", "ssh/right"):
            self.execute("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", name)
        self.serve(2201, "host")
        (self.folder / "bare").mkdir()
        for node, files in ("n1", "ssh"), ("n2", "bare"):
            self.on(node, "mount", "--mkdir=0700", "--bind", self.folder / files, Path("~root/.ssh").expanduser())
        create = ("kit", "create", "kit", "--to", f"sftp:nas:{self.folder}/repository")
        refused = self.swarmctl(*create, must_succeed=False).stderr
        self.assertIn("--known-hosts", refused)
        self.assertNotIn("repository add", refused)
        self.write("ssh/known_hosts", f"[{self.host_address}]:2201 {(self.folder / 'host.pub').read_text()}")
        self.execute("ssh-keygen", "-H", "-f", "ssh/known_hosts")
        for words in ((*create, "--dry-run"), create, ("kit", "check", "kit")):
            warnings = self.swarmctl(*words).stderr
            self.assertIn("private SSH key", warnings)
            self.assertNotIn("does not open", warnings)
        self.assertIn("private SSH key", (self.folder / "kit").read_text())

        plan = ("restore", "--kit", "kit", "--dry-run", "--from")
        self.swarmctl(*plan, self.serve(2202, "host"), node="n2")
        self.fails_with("host key", self.swarmctl, *plan, self.serve(2203, "other"), node="n2")
        self.swarmctl("restore", "--kit", "kit", "--drill", node="n2")
        shutil.copy(self.folder / "ssh/wrong.pub", self.folder / "ssh/right.pub")
        self.fails_with("no longer fit", self.swarmctl, "kit", "check", "kit")

        # The new cluster has root's key until the advised command replaces it.
        self.execute("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "KEY")
        self.write("ssh/right.pub", self.execute("ssh-keygen", "-y", "-f", "ssh/right").stdout)
        for node in self.nodes:
            self.swarmctl("leave", "--force", node=node)
        restored = self.swarmctl("restore", "--kit", "kit", node="n2")
        shutil.copy(self.folder / "KEY.pub", self.folder / "ssh/right.pub")
        self.follow("kit create", restored, "n2")
        self.assertNotIn("private SSH key", self.swarmctl("kit", "check", "kit.new", node="n2").stderr)
