"""`./data:/data` keeps its data, whether the machine, a laptop or a commit deploys it."""


from relative_folders import FolderCase, stack

from harness import basic, eventually, slow
from harness.forge import Repository

DATA = stack(db=["./data:/data"])


@basic
class RelativeFolders(FolderCase):
    def test_the_volume_of_a_laptop_stays_for_other_clients(self) -> None:
        self.assertIn(f"./data is kept in volume {self.name}_folder.data", self.laptop(DATA).stderr)
        self.inside("echo rows >/data/f")
        self.assertNotIn("Updating", self.deploy(DATA, "--strict").output)
        self.swarmctl("stack", "diff", "--resolve-image=never", "-c", f"{self.name}.yml", self.name)
        self.swarmctl("stack", "rm", self.name)
        self.fails_with(f"has kept /data in volume {self.name}_folder.data", self.deploy, stack(db=["./renamed:/data"]))
        self.deploy(DATA)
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
        held = self.commit(repository, stack(db=["./data/db:/data", "./v:/v"]), **{"data/db/f": "example", "v": "2"})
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
