"""Shipping leaves live data alone, and files that would be ignored are named."""

import json
import re

from relative_folders import FolderCase, stack

from harness import slow
from harness.forge import Repository


class LiveFiles(FolderCase):
    budget_seconds = 60

    def kinds(self, key: str = "db") -> dict[str, str]:
        spec = self.bed.get(f"/services/{self.name}_{key}")["Spec"]["TaskTemplate"]["ContainerSpec"]
        return {mount["Target"]: mount["Type"] for mount in spec["Mounts"]}

    def test_shipping_takes_only_what_is_read(self) -> None:
        for name, text in {"old/f": "1", "site/f": "1", "app.conf": "1", "app.db": "\0"}.items():
            self.write(name, text)
        mounts = ["./data/db:/data", "./data:/all:ro", "./old:/old", "./app.db:/app.db", "./app.conf:/app.conf"]
        mounts.append(f"{self.folder.parent}:/host")
        self.deploy(stack(db=[*mounts, "./site:/site"]))
        self.inside("echo 1 >/data/f")
        file = stack(db=[*mounts, "./site:/site:ro"])
        said = self.deploy(file, "--ship-files", "--strict").stderr
        self.assertEqual({path for path, kind in self.kinds().items() if kind == "image"}, {"/site", "/app.conf"})
        self.assertIn("./old is not shipped", said)
        self.assertIn("./app.conf is shipped", said)
        self.assertEqual(self.inside("echo 2 | tee -a /data/f /old/f >/app.db && cat /all/db/f"), "1\n2")
        self.assertNotIn("Updating", self.deploy(stack(db=[*mounts, "./site:/site"]), "--ship-files").output)

    def test_a_laptop_ships_no_text_that_a_task_has_written(self) -> None:
        for name in ("acme.json", "app.conf", "laptop/acme.json", "laptop/app.conf"):
            self.write(name, "{}")
        file = stack(db=["./acme.json:/acme.json", "./app.conf:/app.conf"])
        file["services"]["db"]["deploy"]["placement"] = {"constraints": ["node.role==worker"]}
        self.deploy(file)
        self.inside("echo key >/acme.json")
        self.assertIn("./acme.json is not shipped", self.laptop(file | {"x-ship-files": True}).stderr)
        self.assertEqual(self.kinds(), {"/acme.json": "bind", "/app.conf": "image"})
        self.assertEqual(self.inside("touch /acme.json && cat /acme.json"), "key")

    @slow
    def test_data_stays_for_a_laptop_and_after_a_removal(self) -> None:
        for name in ("data/f", "laptop/data/f"):
            self.write(name, "example")
        file = stack(db=["./data:/data"])
        self.deploy(file)
        self.inside("echo rows >/data/f")
        self.assertNotIn("Updating", self.laptop(file | {"x-ship-files": True}).output)
        self.swarmctl("stack", "rm", self.name)
        self.deploy(file, "--ship-files")
        self.assertEqual(self.inside("touch /data/g && cat /data/f"), "rows")

    def test_a_folder_that_no_task_has_used_is_shipped(self) -> None:
        self.write("site/f", "page")
        waiting = stack(db=["./site:/site"])
        waiting["services"]["db"]["deploy"]["placement"] = {"constraints": ["node.hostname==none"]}
        self.deploy(waiting, "--detach")
        self.deploy(stack(db=["./site:/site"]), "--ship-files")
        self.assertEqual(self.kinds(), {"/site": "image"})

    def test_files_that_a_volume_would_hide_hold_their_commit(self) -> None:
        repository, file = Repository(self.forge.folder / self.name), stack(db=["./plugins:/p"])

        def ends(commit: str, state: str) -> str:
            def seen() -> tuple[str, str]:
                view = self.bed.get(f"/stacks/{self.name}/source?held=1")
                return view["State"], (view.get("Attempt") or view.get("Deployed") or {}).get("Commit")

            self.becomes(seen, (state, commit))
            return self.bed.get(f"/stacks/{self.name}/source").get("Why", "")

        first = self.commit(repository, file, **{"plugins/.gitkeep": ""})
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=2s")
        ends(first, "deployed")
        self.inside("echo rows >/p/data")
        why = ends(repository.commit({"plugins/a/code": "hello "}), "held")
        file["services"]["db"]["volumes"] += re.findall(r"`(\S+:ro)`", why)
        ends(self.commit(repository, file), "deployed")
        self.assertEqual(self.inside("touch /p/data && cat /p/a/code /p/data"), "hello rows")

        unused = repository.commit({"plugins/README": "for people"})
        self.swarmctl(*re.findall(r"`swarmctl (.*?)`", ends(unused, "held"))[0].split())
        ends(unused, "deployed")
        ends(repository.commit({"plugins/b/.gitkeep": "", "other": "1"}), "deployed")

    def test_an_unreadable_env_file_is_named_once(self) -> None:
        self.write("sub/compose.yml", json.dumps(stack(db=[])))
        self.write(".env", "COMPOSE_FILE=sub/compose.yml")
        self.assertNotIn("left out", self.swarmctl("stack", "config").stderr)
        # Not even root can read a link to itself.
        (self.folder / "sub/.env").symlink_to(".env")
        self.assertEqual(self.swarmctl("stack", "config", "--strict").stderr.count("left out"), 1)
        self.assertEqual(self.swarmctl("stack", "config", cwd=self.folder / "sub").stderr.count("left out"), 1)
        (self.folder / "sub/.env").replace(self.folder / ".env")
        self.fails_with(".env: its variables are left out", self.swarmctl, "stack", "config")
