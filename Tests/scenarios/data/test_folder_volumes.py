"""Each relative path is its own data, whether the editor, a commit or a folder with shipped files deploys it."""

import json
import re
from functools import cached_property
from typing import Any

from relative_folders import FolderCase, stack
from ways import PageCase

from harness import eventually, releases, slow
from harness.forge import Repository

OLD, NEW = stack(db=["./pg15:/data"]), stack(db=["./pg17:/data"])
BOTH = stack(db=["./pg17:/data", "./pg15:/old"])
LOSS = "an empty ./pg17 in place of its data at /data"


def advised(message: str) -> dict[str, Any]:
    """The file that follows a stop's offer to keep the volume."""
    mount, key = re.search(r"mount `(.+?)` and add `(.+?):`", message).groups()
    return stack(db=[mount]) | {"volumes": {key: None}}


class PathCase(FolderCase):
    managers, workers = 1, 0

    @cached_property
    def repository(self) -> Repository:
        return Repository(self.forge.folder / self.name)

    def push(self, file: dict[str, Any], state: str = "deployed", **files: str) -> str:
        """Returns what the cluster says about the commit."""
        is_first = not (self.repository.folder / "compose.yml").exists()
        commit = self.commit(self.repository, file, **files)
        if is_first:
            self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=1s")
        return self.outcome(commit, state)

    def outcome(self, commit: str, state: str) -> str:
        def seen() -> tuple[str, str]:
            view = self.bed.get(f"/stacks/{self.name}/source?held=1")
            return view["State"], (view.get("Attempt") or view.get("Deployed") or {}).get("Commit")

        self.becomes(seen, (state, commit))
        return self.swarmctl("git", "inspect", self.name).output

    def ship(self, file: dict[str, Any], *words: str, **options: Any) -> str:
        return self.deploy(file, "--ship-files", *words, **options).output

    def task(self) -> str:
        return self.tasks(f"{self.name}_db")[0]["ID"]

    def assert_apart(self) -> None:
        self.assertEqual(self.inside("echo 17 >/data/new; ls /data; cat /old/*"), "new\n15")


class FolderVolumes(PathCase, PageCase):
    at_once = 5

    def draft(self, file: dict[str, Any], **more: object) -> dict[str, Any]:
        """What the page sends for a new stack, or else for an edit."""
        exists = any(item["Spec"]["Name"].startswith(f"{self.name}_") for item in self.bed.get("/services"))
        versions = [json.loads(self.ask(f"stack?name={self.name}"))["version"]] if exists else None
        return {"name": self.name, "compose": json.dumps(file), "versions": versions} | more

    def preview(self, file: dict[str, Any], **more: object) -> dict[str, Any]:
        return json.loads(self.ask("stack/preview", self.draft(file, **more)))

    def paste(self, file: dict[str, Any], agrees: bool = False, **more: object) -> str:
        draft = self.draft(file, **more)
        preview = json.loads(self.ask("stack/preview", draft))
        accepted = preview["questions"] if agrees else []
        return self.ask("stack/deploy", draft | {"seen": preview["seen"], "accepted": accepted})

    def pasted(self, file: dict[str, Any], **options: Any) -> None:
        said = self.paste(file, **options)
        self.assertTrue(said.endswith('{"done":true}'), said)

    def test_editor_stops_before_an_empty_volume(self) -> None:
        self.assertNotIn("WARNING", self.preview(OLD)["text"])
        self.pasted(OLD)
        self.inside("echo 15 >/data/version")
        preview, task = self.preview(NEW), self.task()
        self.assertEqual([LOSS in question for question in preview["questions"]], [True], preview)
        self.assertFalse(preview["isRefused"])
        self.assertIn("nothing was deployed", self.paste(NEW))
        self.pasted(advised(json.dumps(preview)))
        self.assertEqual(self.task(), task)
        self.pasted(NEW, agrees=True)
        self.assertEqual(self.inside("ls /data"), "")
        self.pasted(OLD)
        self.assertEqual(self.inside("cat /data/version"), "15")

    def test_editor_goes_on_if_the_old_volume_is_still_mounted_or_empty(self) -> None:
        self.pasted(stack(db=["./typo:/data"]))
        self.pasted(OLD)
        self.inside("echo 15 >/data/version")
        self.pasted(BOTH)
        self.assert_apart()

    def test_commit_is_held_before_an_empty_volume(self) -> None:
        self.push(OLD)
        self.inside("echo 15 >/data/version")
        task, said = self.task(), self.push(NEW, "held")
        self.assertIn(LOSS, said)
        self.push(advised(said))
        self.assertEqual(self.task(), task)
        self.push(NEW, "held")
        commit = self.repository.git("rev-parse", "HEAD")
        self.swarmctl("stack", "approve", self.name, commit)
        self.outcome(commit, "deployed")
        self.assertEqual(self.inside("ls /data"), "")

    def test_commit_goes_on_if_the_old_volume_is_still_mounted(self) -> None:
        self.push(OLD)
        self.inside("echo 15 >/data/version")
        self.push(BOTH)
        self.assert_apart()

    def test_shipping_stops_unless_the_old_volume_is_still_mounted(self) -> None:
        self.ship(OLD)
        self.inside("echo 15 >/data/version")
        task, said = self.task(), self.ship(NEW, must_succeed=False)
        self.assertIn(LOSS, said)
        # Images of PostgreSQL 18 want the folder above the former one.
        self.assertIn(LOSS, self.ship(stack(db=["./pg17:/data/18"]), must_succeed=False))
        self.ship(advised(said))
        self.assertEqual(self.task(), task)
        self.ship(stack(db=["./pg17:/data"], old=["./pg15:/data"]))
        self.assertEqual((self.inside("ls /data"), self.inside("cat /data/version", "old")), ("", "15"))

    def test_a_folder_inside_another_is_kept_by_its_subpath(self) -> None:
        self.ship(stack(db=["./all/a:/data"], backup=["./all:/all"]))
        self.inside("echo 15 >/data/version")
        task, said = self.task(), self.ship(stack(db=["./all/b:/data"]), "--prune", must_succeed=False)
        mount = "{type: volume, source: folder.all, target: /data, volume: {subpath: a}}"
        self.assertIn(mount, said)
        kept = json.dumps(stack(db=["MOUNT"]) | {"volumes": {"folder.all": None}}).replace('"MOUNT"', mount)
        self.deploy(kept, "--prune")
        self.assertEqual((self.task(), self.inside("cat /data/version")), (task, "15"))

    def test_a_services_user_owns_its_new_folders(self) -> None:
        # The image has /www with a file of root, and lacks /data.
        file = stack(db=["./data:/data", "./www:/www", "./all/inner:/inner"], all=["./all:/all", "./data:/www"])
        file["services"]["db"]["user"] = "1000:1001"
        file["services"]["all"]["depends_on"] = ["db"]
        self.pasted(file)
        self.inside("touch /data/f /www/f /inner/f && echo more >>/www/index.html")
        self.assertEqual(self.inside("stat -c %u:%g /data"), "1000:1001")

    def test_a_missing_path_is_no_folder_if_the_image_or_its_name_says_file(self) -> None:
        file = stack(db=["./Caddyfile:/Caddyfile", "./data:/data", "~/notes:/notes"])
        wish = {"stack": self.name, "name": "compose.yml", "compose": json.dumps(file)}
        outline = json.loads(self.ask("editor/outline", wish))["outline"]
        self.assertEqual((outline["files"], outline["binds"]), (["Caddyfile"], ["Caddyfile", "data"]))
        self.assertEqual(outline["variables"], [{"name": "HOME"}])
        file = stack(db=["./Caddyfile:/Caddyfile"])
        self.assertIn("add the file", self.ask("stack/preview", self.draft(file)))
        self.pasted(file, folders=["Caddyfile"])
        self.assertTrue(self.preview(file)["isSame"])
        file = stack(db=["./Caddyfile:/Caddyfile"], web=["./shell:/bin/busybox"])
        self.assertIn("/bin/busybox is a file in the image", self.paste(file))

    def test_a_new_stack_takes_no_name_that_is_in_use(self) -> None:
        file = stack(db=[])
        file["services"]["db"]["ports"] = [f"{self.port + 1000}:80"]
        self.deploy(file)
        self.assertIn("exists already", self.ask("stack/preview", self.draft(OLD, versions=None)))
        self.assertTrue(self.preview(file, name=f"{self.name}other", versions=None)["isRefused"])


@slow
class RenamedFoldersOfTheLastRelease(PathCase):
    """Version 0.9.0 let a renamed folder keep its volume."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.current, cls.programs = cls.programs.resolve(), releases.programs("0.9.0")
        super().setUpClass()

    def test_pairs_stay_and_only_a_changed_path_stops(self) -> None:
        renamed = stack(db=["./renamed:/data"])
        self.push(OLD)
        self.inside("echo 15 >/data/version")
        self.push(renamed)
        for file in (OLD, renamed):
            self.ship(file, stack="shipped")
        tasks = self.task(), self.tasks("shipped_db")[0]["ID"]
        self.kill("n1")
        self.bed.control("start", *(f"--{name}={self.current / name}" for name in ("swarmd", "container-init")), "n1")
        client = (self.current / "swarmctl", "-H", self.bed.socket(), "stack", "deploy", "--resolve-image=never")
        eventually(lambda: self.execute(*client, "--ship-files", "-c", "shipped.yml", "shipped"))
        self.assertIn(LOSS, self.push(NEW, "held"))
        self.push(renamed | {"x-note": "another commit"})
        self.assertEqual((self.task(), self.tasks("shipped_db")[0]["ID"]), tasks)
        self.push(stack(db=["./renamed:/old", "./pg15:/data"]))
        self.assert_apart()
