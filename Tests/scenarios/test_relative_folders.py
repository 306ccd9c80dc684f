"""`./data:/data` keeps its data, whether the machine, a laptop or a commit deploys it."""

import json
from typing import Any

from harness import IMAGE, LabCase, Result, basic, eventually, slow
from harness.forge import Repository


def stack(**volumes: list[Any]) -> dict[str, Any]:
    deploy = {"update_config": {"monitor": "100ms"}, "restart_policy": {"delay": "1s"}}
    task = {"image": IMAGE, "command": "sleep 1d", "stop_signal": "KILL", "deploy": deploy}
    return {"services": {key: task | {"volumes": mounts} for key, mounts in volumes.items()}}


DATA = stack(db=["./data:/data"])


class FolderCase(LabCase):
    managers, workers, at_once = 1, 1, 3

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def laptop(self, file: dict[str, Any], *role: str, **options: Any) -> Result:
        """Deploys over TLS, from another folder than `deploy`."""
        client = (self.lab.swarmctl, "--context", self.name)
        if not (self.folder / "laptop/compose.yml").exists():
            invitation = self.swarmctl("user", "add", self.name, *(role or ["--admin"]), "-q").text
            self.execute(self.lab.swarmctl, "context", "add", self.name, invitation)
            eventually(lambda: self.execute(*client, "whoami"))
        path = self.write("laptop/compose.yml", file)
        return self.execute(*client, "stack", "deploy", "--resolve-image=never", "-c", path, self.name, **options)

    def inside(self, script: str, key: str = "db") -> str:
        return self.swarmctl("exec", f"{self.name}_{key}.1", "sh", "-c", script).text

    def commit(self, repository: Repository, file: dict[str, Any], **files: str) -> str:
        return repository.commit({"compose.yml": json.dumps(file)} | files)


@basic
class RelativeFolders(FolderCase):
    def test_the_volume_of_a_laptop_stays_for_other_clients(self) -> None:
        self.assertIn(f"./data is kept in volume {self.name}_folder.data", self.laptop(DATA).stderr)
        self.inside("echo rows >/data/f")
        self.assertNotIn("Updating", self.deploy(DATA, "--strict").output)
        self.swarmctl("stack", "diff", "--resolve-image=never", "-c", f"{self.name}.yml", self.name)
        self.swarmctl("stack", "rm", self.name)
        self.deploy(stack(db=["./renamed:/data"]))
        self.assertEqual(self.inside("cat /data/f"), "rows")
        self.assertEqual([path.name for path in self.folder.rglob("*") if path.is_dir()], ["laptop"])

    def test_the_folder_of_the_machine_is_not_replaced(self) -> None:
        self.assertNotIn("--ship-files", self.deploy(DATA).stderr)
        self.inside("echo rows >/data/f")
        self.assertNotIn("--ship-files", self.deploy(DATA).stderr)
        kept = f"has kept /data in {self.folder}/data"
        for removes in (False, True):
            if removes:
                self.swarmctl("stack", "rm", self.name)
            for file in (DATA, DATA | {"x-ship-files": True}):
                refused = self.laptop(file, must_succeed=False)
                self.assertEqual((refused.status, kept in refused.stderr), (1, True), refused)
        self.laptop(stack(db=[f"{self.folder}/data:/data"]))
        self.assertEqual(self.inside("cat /data/f"), "rows")

    def test_commits_share_and_keep_a_volume(self) -> None:
        repository = Repository(self.forge.folder / self.name)
        file = stack(db=["./data/db:/data", "./up:/up"], backup=["./data:/all:ro"])
        self.commit(repository, file, **{"up/.gitkeep": ""})
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=2s")
        self.becomes(lambda: self.bed.get(f"/stacks/{self.name}/source")["State"], "deployed")
        self.inside("echo rows >/data/f && touch /up/f")
        self.assertEqual(self.inside("cat /all/db/f", "backup"), "rows")
        held = self.commit(repository, stack(db=["./db:/data", "./v:/v"]), **{"db/f": "example", "v": "2"})
        eventually(lambda: self.swarmctl("stack", "approve", self.name, held))
        self.becomes(lambda: self.inside("cat /v /data/f"), "2rows")

    def test_config_and_export_keep_what_is_created(self) -> None:
        plain = {"type": "bind", "source": "/etc", "target": "/plain"}
        self.write("compose.yml", stack(db=["./data:/data:private", "./data:/again:ro", plain]))
        self.deploy(self.swarmctl("stack", "config").stdout)
        exported = self.swarmctl("stack", "export", self.name).stdout
        self.assertNotIn("swarm.stack", exported)
        self.assertNotIn("Updating", self.deploy(exported).output)
        self.deploy(exported.replace(f"{self.folder}/data", f"{self.folder}/copy"), stack=f"{self.name}copy")
        self.assertTrue((self.folder / "copy").is_dir())

    @slow
    def test_a_deployer_needs_no_bind_and_a_removed_volume_ends_the_choice(self) -> None:
        self.laptop(DATA, f"--deploy={self.name}")
        self.inside("echo rows >/data/f")
        self.swarmctl("stack", "rm", self.name)
        (volume,) = [item for item in self.bed.get("/swarm/volumes")["Volumes"] if self.name in item["Name"]]
        eventually(lambda: self.swarmctl("volume", "rm", volume["Name"], node=volume["Node"]))
        self.becomes(lambda: volume["Name"] in str(self.bed.get("/swarm/volumes")), False)
        self.deploy(DATA)
        self.assertTrue((self.folder / "data").is_dir())
