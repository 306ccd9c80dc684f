"""All that containers write is backed up by a recovery kit, declined, or named, and the stacks run after a restore."""

import json
import os
import shutil
import unittest
from typing import Any

from kit_coverage import LEDGER, PASSWORD, writer
from kit_folders import FolderCase

from harness import ROOT, past_moment, releases, slow

DATABASE = "/var/lib/postgresql/data"
CLIENTS = ROOT / ".build/docker-clients"
POSTGRES = ROOT / ".build/databases/postgres-15.tar"


class ExistingFolders(FolderCase):
    budget_seconds = 120

    def test_project_comes_back_without_its_kit(self) -> None:
        self.write("project/data/rows", "teapot")
        self.write("project/site.conf", "I:rows\n").chmod(0o640)
        self.write("project/keys/tls", "private")
        (self.project / "keys/link").symlink_to("tls")
        media = self.write("media/film", "long").parent
        os.truncate(media / "film", 6 << 30)
        mounts = ("./data:/data", "./site.conf:/site.conf", "./keys:/keys:ro")
        self.release({"web": writer("httpd -c /site.conf -h /data", *mounts, ports=[f"{self.port}:80"])})
        self.container("wiki", "true", self.folder / "wiki", f"{media}:/media")
        self.swarmctl("kit", "create", "project/data/k[1]", "--to", self.repository, **PASSWORD)
        self.assertEqual((self.uploaded(), self.undecided()), ({"data"}, ["media"]))
        self.swarmctl("kit", "exclude", "media")
        self.assertEqual(self.undecided(), [])

        (self.project / "data/k[1]").rename(self.folder / "shop.kit")
        self.lose_all()
        shutil.rmtree(self.project)
        self.assertRegex(self.restore().output, f"not created again: wiki.*{self.folder}/wiki")
        self.becomes(self.page, "teapot")
        self.assertEqual(os.listdir(self.project / "data"), ["rows"])
        self.assertEqual((self.project / "keys/link").read_text(), "private")
        self.assertEqual((self.project / "site.conf").stat().st_mode & 0o777, 0o640)


@slow
class FolderChoices(FolderCase):
    budget_seconds = 400

    def test_each_kind_of_bind_is_saved_declined_or_named(self) -> None:
        self.create()
        for name in ("db", "other", "yes", "no", "project/large", "project/assets", "project/grows"):
            self.write(f"{name}/file", name)
        os.truncate(self.project / "large/file", 6 << 30)
        os.truncate(self.project / "assets/file", 17 << 20)
        mounts: list[Any] = [f"{self.folder}/db:{DATABASE}", f"{self.folder}/other:/other", ".:/project"]
        mounts += ["./large:/large", "./assets:/assets:ro", "./grows:/grows", "/dev/null:/null", "/usr/share:/share"]
        for name in ("yes", "no"):
            bind = {"type": "bind", "source": str(self.folder / name), "target": f"/{name}"}
            mounts.append(bind | {"x-backup": name == "yes"})
        services = {"app": writer("true", *mounts)}
        self.assertEqual(self.release(services).count("is in no backup"), 3)
        self.assertNotIn("is in no backup", self.release(services))
        self.assertEqual(self.undecided(), ["assets", "large", "project"])
        self.swarmctl("kit", "backup")
        self.assertEqual(self.uploaded(), {"db", "yes", "grows", "other"})
        self.fails_with("/large on n1 is in no backup", self.swarmctl, "kit", "check")

        self.fails_with("no container or service mounts", self.swarmctl, "kit", "include", "/srv/mistyped")
        self.fails_with("x-backup is false", self.swarmctl, "kit", "include", "no")
        self.swarmctl("kit", "include", "project/assets")
        self.swarmctl("kit", "exclude", "project", "project/large")
        self.assertEqual(self.uploaded(), {"db", "yes", "grows", "other", "assets"})
        os.truncate(self.project / "grows/file", 6 << 30)
        self.check()
        self.assertEqual(self.undecided(), [])

        disk = self.folder / "other/disk"
        self.on("n1", "mount", "--mkdir", "-t", "tmpfs", "tmpfs", disk)
        self.assertRegex(self.swarmctl("kit", "check").stderr, f"mounted inside.*{disk}")
        self.assertIn("mounted inside", self.swarmctl("status", "--all").output)
        self.assertRegex(self.swarmctl("stack", "restore", "shop", "--dry-run").output, f"mounted inside.*{disk}")
        self.swarmctl("kit", "exclude", disk)
        self.assertNotIn("mounted inside", self.swarmctl("kit", "check").stderr)
        self.assertNotIn("mounted inside", self.swarmctl("status", "--all").output)

        self.container("browser", "true", self.folder / "browser", f"{self.project}:/files")
        check = self.swarmctl("kit", "check", must_succeed=False)
        self.assertIn("grows on n1 does not pause browser,", check.stderr)


@slow
class RestoredFolders(FolderCase):
    budget_seconds = 120

    def test_commands_take_relative_paths_and_name_the_next_step(self) -> None:
        def folders() -> set[str]:
            rows = json.loads(self.restic("snapshots", "--no-lock", "--json"))
            return {tag for row in rows for tag in row["tags"] if tag.startswith("folder=")}

        self.write("project/data/rows", "teapot")
        self.release({"web": writer("echo >/state/file", "./data:/data", "/state")})
        self.create()
        plan = self.swarmctl("volume", "restore", "./project/data", "--as", "copy", "--dry-run")
        self.assertIn("copy", plan.output)
        self.assertEqual(len(folders()), 1)
        self.swarmctl("stack", "restore", "shop")
        self.swarmctl("kit", "backup")
        self.assertEqual(len(folders()), 2)
        self.assertIn("kept for `stack restore shop --undo 1`", [row["Note"] for row in self.check()])
        self.lose_all()
        self.fails_with("swarmctl restore --kit shop.kit --dry-run", self.swarmctl, "kit", "check", "shop.kit")


@slow
class ContainersFolders(FolderCase):
    workers, budget_seconds = 1, 400

    def test_a_worker_gets_its_files_and_chooses_no_path_of_the_new_manager(self) -> None:
        self.container("ledger", LEDGER, self.project, "/first", f"{self.project}/data:/second")
        self.container("remote", "echo >/data/file", self.disk, f"{self.disk}/claimed:/data", node="n2")
        self.on("n2", "sh", "-c", f"echo setting >{self.disk}/app.conf")
        place = {"placement": {"constraints": ["node.hostname==n2"]}}
        self.release({"app": writer("true", "../disk/app.conf:/app.conf:ro", deploy=place)})
        self.container("removed", "true", self.project, f"{self.write('project/left/file', 'kept').parent}:/data")
        self.create()
        [volume] = self.uploaded() - {"data", "claimed", "left"}
        self.swarmctl("rm", "--force", "removed")
        # A state keeps the files of a node that is away.
        self.kill("n2")
        self.fails_with("claimed on n2 is not backed up", self.swarmctl, "kit", "backup")
        self.fails_with("app.conf on n2 was not read", self.swarmctl, "kit", "check")

        self.lose_all(machines=2)
        shutil.rmtree(self.project)
        self.assertIn("claimed is not restored, as only that worker", self.restore().stderr)
        self.assertNotIn("claimed", self.on("n1", "ls", self.disk).text)
        first = len(self.on("n1", "cat", f"/var/lib/swarm/volumes/{volume}/_data/lines").stdout)
        second = len((self.project / "data/lines").read_text())
        self.assertTrue(0 < second <= first <= second + 1, (first, second))
        self.assertEqual((self.project / "left/file").read_text(), "kept")
        self.join("n2")
        self.becomes(lambda: self.swarmctl("exec", "shop_app.1", "cat", "/app.conf").text, "setting")
        self.swarmctl("volume", "restore", f"n2/{self.disk}/claimed")
        self.assertEqual(self.on("n2", "ls", self.disk / "claimed").text, "file")


@slow
class DeployersFolders(FolderCase):
    budget_seconds = 200

    def test_a_reader_causes_neither_an_upload_nor_a_replacement(self) -> None:
        setting = self.write("project/shared/app.conf", "old")
        os.truncate(self.write("project/shared/large/file", ""), 17 << 20)
        self.bed.enrol("ann", "--deploy", "shop")
        self.swarmctl("stack", "allow", "shop", "--managers", "--bind", f"{setting.parent}:ro")
        large = {"type": "bind", "source": "./shared/large", "target": "/large", "read_only": True, "x-backup": True}
        app = writer("true", "./shared/app.conf:/app.conf:ro", large)
        ann = self.command_of("ann", "swarmctl")
        file = self.write("project/compose.yml", {"services": {"app": app}})
        self.execute(*ann, "stack", "deploy", "--resolve-image=never", "-c", file, "shop")
        self.create()
        self.fails_with("admin", self.execute, *ann, "kit", "include", setting.parent / "large")
        self.assertEqual((self.uploaded(), self.undecided()), (set(), ["large"]))
        self.lose_all()
        setting.write_text("new")
        self.assertIn("app.conf stays", self.restore().stdout)
        self.assertEqual(setting.read_text(), "new")


@slow
class LossWithAnEarlierKit(FolderCase):
    budget_seconds = 300

    @classmethod
    def setUpClass(cls) -> None:
        cls.current, cls.programs = cls.programs.resolve(), releases.programs()
        super().setUpClass()

    def test_its_backups_restore_the_cluster_and_then_the_stack(self) -> None:
        self.open_shop()
        self.order(1, 2)
        self.create_kit()
        self.lose_all()
        uploads = self.disk / "uploads"
        self.on("n1", "mount", "--mkdir", "-t", "tmpfs", "tmpfs", uploads)
        self.kill("n1")
        self.bed.control("start", *(f"--{name}={self.current / name}" for name in ("swarmd", "container-init")), "n1")
        client = (self.current / "swarmctl", "-H", self.bed.socket())
        restore = (*client, "restore", "--kit", "shop.kit")
        refused = self.execute(*restore, "--dry-run", must_succeed=False)
        self.assertRegex(refused.output, "(?s)Would restore.*mount point")
        self.assertEqual(refused.status, 1)
        self.execute(*restore, "--without", uploads, "--dry-run")
        self.unmount("n1", uploads)
        lost = past_moment()
        self.execute(*restore)
        self.has_orders(1, 2)
        self.order(3)
        self.execute(*client, "stack", "restore", "shop", "--at", lost)
        self.has_orders(1, 2)
        self.execute(*client, "kit", "check", "shop.kit")


@slow
@unittest.skipUnless(POSTGRES.exists() and CLIENTS.exists(), "PostgreSQL or Compose is missing: make test-deps")
class LossAfterCompose(FolderCase):
    budget_seconds = 500

    def compose(self, *words: str) -> None:
        docker = (CLIENTS / "usr/bin/docker", "-H", self.bed.socket())
        self.execute(*docker, "compose", *words, cwd=self.project, DOCKER_CONFIG=str(CLIENTS / "config"))

    def sql(self, statement: str, container: str = "shop_db.1") -> str:
        return self.swarmctl("exec", container, "psql", "-h", "127.0.0.1", "-U", "postgres", "-Atc", statement).text

    def test_one_command_brings_back_every_saved_row(self) -> None:
        self.swarmctl("image", "import", POSTGRES, "files:1")
        options = ("--target=postgres", "--build-arg=FILES=files:1", "--build-arg=VERSION=15")
        self.swarmctl("build", *options, "-t", "postgres:15", ROOT / "Tests/peers/databases/images")
        self.write("project/nginx.conf", "I:photo\n")
        image = {"image": "postgres:15", "environment": {"POSTGRES_PASSWORD": "secret", "PGPASSWORD": "secret"}}
        mounts = ("./uploads:/uploads", "./nginx.conf:/nginx.conf:ro")
        services = {
            "db": image | {"volumes": [f"./data:{DATABASE}"]},
            "web": writer("httpd -c /nginx.conf -h /uploads", *mounts, ports=[f"{self.port}:80"]),
        }
        self.write("project/compose.yml", {"services": services})
        self.compose("up", "--detach", "--pull=never")
        self.becomes(lambda: self.sql("SELECT 1", "project-db-1"), "1")
        self.sql("CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id", "project-db-1")
        self.compose("exec", "-T", "web", "sh", "-c", "echo teapot >/uploads/photo")
        self.assertRegex(self.create("--dry-run"), r"folder +\S+/uploads +n1 +project-web-1")
        self.compose("down")

        self.release(services)
        self.becomes(lambda: self.sql("SELECT count(*) FROM orders"), "1000")
        self.sql("INSERT INTO orders SELECT generate_series(1001, 2000)")
        self.create()
        migration = ["psql", "-h", "db", "-U", "postgres", "-c", "ALTER TABLE orders ADD note text"]
        self.release(services | {"app": writer("true") | image | {"x-pre-deploy": {"command": migration}}})
        self.becomes(lambda: "services: 3," in self.restore("--dry-run").stdout, True)

        self.lose_all()
        shutil.rmtree(self.project)
        printed = self.restore().output
        self.assertIn("3 of 3 services are back", printed)
        self.becomes(lambda: self.sql("SELECT count(DISTINCT id) FROM orders"), "2000")
        self.becomes(self.page, "teapot")
        self.assertIn("service run --pre-deploy shop_app", printed)
        self.swarmctl("service", "run", "--pre-deploy", "shop_app")
        self.assertEqual(self.sql("SELECT count(note) FROM orders"), "0")
        self.check("shop.kit")
