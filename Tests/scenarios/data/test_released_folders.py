"""A task goes on without its folder where its user means that, and waits for it otherwise."""

from typing import Any

from bound_folders import COUNT, DATA, DiskCase
from replica_data import service

from harness import slow


class FolderCase(DiskCase):
    def database(self, node: str = "", **bind: bool) -> dict[str, Any]:
        """Each of its tasks adds a row."""
        source = f"{self.disk}/db"
        mount = {"type": "bind", "source": source, "target": DATA, "bind": bind} if bind else f"{source}:{DATA}"
        return service(mount, script=f"echo row >>{DATA}/rows", node=node)

    def has_rows(self, node: str, count: int) -> None:
        self.becomes(lambda: len(self.on(node, "cat", self.disk / "db/rows").text.split()), count)


class ReleasedFolders(FolderCase):
    budget_seconds, at_once = 90, 6

    def wait_on_another_node(self) -> None:
        self.up(db=self.database("n2"))
        self.up("--detach", db=self.database("n1"))
        self.says("db", "is on node n2")
        self.assertEqual(self.holders("db"), ["n2"])

    def has_started_anew(self) -> None:
        self.has_rows("n1", 1)
        self.has_rows("n2", 1)
        self.assertNotIn(f"{self.name}_db.1 has gone on without", self.status())

    def test_the_removal_of_a_stack_releases_from_an_excluded_node(self) -> None:
        self.wait_on_another_node()
        self.down()
        self.up(db=self.database("n1"))
        self.has_started_anew()

    def test_new_volumes_release_from_an_excluded_node(self) -> None:
        self.wait_on_another_node()
        self.up("--new-volumes", db=self.database("n1"))
        self.has_started_anew()
        self.up(db=self.database("n2"))
        self.has_rows("n2", 2)

    def test_new_volumes_release_a_stopped_database(self) -> None:
        self.up(db=self.database("n2"))
        self.swarmctl("service", "scale", f"{self.name}_db=0")
        db = self.database("n1")
        db["deploy"]["replicas"] = 0
        self.up("--new-volumes", db=db)
        self.swarmctl("service", "scale", f"{self.name}_db=1")
        self.has_started_anew()

    def test_the_advised_command_releases_once(self) -> None:
        self.wait_on_another_node()
        self.fails_with("waits for a folder on node n1", self.swarmctl, "volume", "release", f"{self.name}_db", "n1")
        self.follow_advice("db")
        self.has_started_anew()
        self.on("n2", "rm", "-r", self.disk / "db")
        self.up("--detach", db=self.database("n2"))
        self.says("db", "is on node n1")

    def test_new_volumes_release_a_hook_and_replicas_without_their_client(self) -> None:
        def app(node: str) -> dict[str, Any]:
            hook = {"x-pre-deploy": {"command": ["touch", "/d/migrated"]}}
            return service(f"{self.disk}/data:/d", node=node, deploy={"replicas": 2}) | hook

        self.up(app=app("n2"))
        self.up("--new-volumes", "--detach", app=app("n1"))
        self.becomes(lambda: self.places("app"), ["n1", "n1"])
        self.assertEqual(self.holders("data/migrated"), ["n1", "n2"])

    def test_create_host_path_creates_a_folder_again_only_after_a_stop(self) -> None:
        db = self.database("n1", create_host_path=True)
        self.up(db=db)
        self.swarmctl("service", "scale", f"{self.name}_db=0")
        self.on("n1", "mv", self.disk / "db", self.disk / "old")
        self.up(db=db)
        self.has_rows("n1", 1)
        self.on("n1", "rm", "-r", self.disk / "db")
        self.swarmctl("service", "update", "-d", "--force", f"{self.name}_db")
        self.says("db", "is missing on node n1")
        self.on("n1", "mkdir", self.disk / "db")
        self.has_rows("n1", 1)

    def test_a_stopped_database_waits_for_its_node_and_its_disk(self) -> None:
        self.up(db=self.database("n1", create_host_path=True))
        self.swarmctl("service", "scale", f"{self.name}_db=0")
        self.up("--detach", db=self.database("n2", create_host_path=True))
        self.says("db", "is on node n1")
        self.on("n1", "umount", "-l", self.disk)
        self.up("--detach", db=self.database("n1", create_host_path=True))
        self.says("db", "is not mounted on node n1")
        self.assertEqual(self.holders("db"), [])

    def test_a_task_waits_for_the_file_that_another_service_writes(self) -> None:
        script = "until [ -e /out/go ]; do sleep 0.2; done; echo key >/out/site.pem"
        self.up(
            "--detach",
            app=service(f"{self.disk}/certs/site.pem:/site.pem"),
            keys=service(f"{self.disk}/certs:/out", script=script),
        )
        self.becomes(lambda: len(self.places("keys")), 1)
        self.says("app", f"for {self.name}_keys to write the file")
        self.swarmctl("exec", f"{self.name}_keys.1", "touch", "/out/go")
        self.becomes(lambda: self.swarmctl("exec", f"{self.name}_app.1", "cat", "/site.pem").text, "key")

    def deploy_site(self, name: str) -> str:
        site = service(f"{self.disk}/sites/{name}:/{name}", script=f"touch /{name}/page")
        said = self.up(site=site, upload=service(f"{self.disk}/sites:/sites"))
        self.becomes(lambda: self.holders(f"sites/{name}/page"), self.places("upload"))
        return said

    def test_a_folder_that_is_named_like_a_site_is_created_at_once(self) -> None:
        self.assertNotRegex(self.deploy_site("example.com"), "to write the file|named like a file")

    @slow
    def test_a_folder_that_is_named_like_a_file_is_created_after_the_wait(self) -> None:
        self.assertIn("to write the file", self.deploy_site("site.html"))


class LeftFolders(FolderCase):
    budget_seconds = 90

    def test_unwritten_folders_stay_behind_and_data_holds_its_task(self) -> None:
        def app(name: str, *volumes: str, target: str = "/log") -> dict[str, Any]:
            for node in self.nodes:
                self.on(node, "mkdir", self.disk / name)
            bind = {"type": "bind", "source": f"{self.disk}/{name}", "target": target}
            self.on("n2", "touch", self.disk / name / "file")
            return service(bind, *volumes, script=COUNT)

        sticky = {"x-sticky": True}
        services = {
            "web": app("web"),
            "queue": app("queue", "a:/d") | sticky,
            "db": app("db", "b:/d", target=DATA) | sticky,
        }
        self.set("n1", "pause")
        self.deploy({"services": services, "volumes": {"a": {}, "b": {}}})
        self.set("n1", "active")
        self.fails_with(
            "binds a folder whose files node n1 lacks", self.swarmctl, "volume", "move", f"{self.name}_b", "n1"
        )
        self.swarmctl("service", "rm", f"{self.name}_db")
        self.swarmctl("volume", "move", f"{self.name}_a", "n1")
        self.drain("n2")
        self.becomes(lambda: (self.places("web"), self.places("queue"), self.starts("queue")), (["n1"], ["n1"], 2))
        self.set("n2", "active")
        self.becomes(lambda: self.status().count("has left a folder behind"), 2)
        self.becomes(lambda: self.swarmctl("status").status, 0)
        self.swarmctl("status", "--dismiss", f"left-folder/{self.name}_web")
        self.assertEqual(self.status().count(f"--undismiss left-folder/{self.name}_"), 1)


@slow
class FoldersOfALostNode(FolderCase):
    budget_seconds = 90

    def test_a_database_waits_until_its_node_is_removed_and_its_user_decides(self) -> None:
        def up(stack: str, *words: str) -> None:
            db = service(f"{self.disk}/{stack}:{DATA}", script=f"touch {DATA}/rows")
            self.deploy({"services": {"db": db}}, "--detach", *words, stack=f"{self.name}_{stack}")

        def holders() -> list[list[str]]:
            return [self.holders(f"{stack}/rows") for stack in stacks]

        stacks = ("removed", "new", "advised")
        self.set("n1", "pause")
        for stack in stacks:
            up(stack)
        self.becomes(holders, [["n2"]] * 3)
        self.set("n1", "active")
        self.set("n2", "drain")
        self.swarmctl("stack", "rm", f"{self.name}_removed")
        up("removed", "--new-volumes")
        self.says("removed_db", "is on node n2, which is drained")
        self.swarmctl("stack", "rm", f"{self.name}_removed")
        self.swarmctl("node", "rm", "--force", "n2")
        for key in ("new_db", "advised_db"):
            self.says(key, "is on node n2, which was removed")
        self.assertEqual(holders(), [["n2"]] * 3)
        up("removed")
        up("new", "--new-volumes")
        self.follow_advice("advised_db")
        self.becomes(holders, [["n1", "n2"]] * 3)
