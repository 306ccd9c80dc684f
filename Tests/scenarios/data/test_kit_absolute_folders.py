"""A new recovery kit saves the folders that tasks write, whatever their paths, and an existing one asks first."""

import os
import shutil

from kit_coverage import writer
from kit_folders import FolderCase

from harness import IMAGE, releases, slow


class AbsoluteFolders(FolderCase):
    budget_seconds = 90

    def test_written_folders_come_back_and_media_wait_for_a_decision(self) -> None:
        names = ("vault", "media", "music", "scratch", "later")
        vault, media, music, scratch, later = (self.write(f"srv/{name}/file", name).parent for name in names)
        for number in range(200):
            os.truncate(self.write(f"srv/media/film-{number}", ""), 10 << 30)
        app = writer("true", f"{vault}:/vault", f"{media}:/media", f"{music}:/music:ro", "/usr/share:/share")
        self.release({"app": app})
        self.create()
        self.assertEqual((self.uploaded(), self.undecided()), ({"vault"}, ["media"]))
        self.fails_with(f"kit exclude {media}", self.swarmctl, "kit", "check")
        self.fails_with("", self.swarmctl, "status")

        # A container for a moment does not choose what the kit uploads.
        self.swarmctl("run", "-d", "--rm", "--init", "--name=once", f"--volume={scratch}:/work", IMAGE, "sleep", 9999)
        services = {"app": app, "new": writer("true", f"{later}:/data")}
        self.release(services)
        self.swarmctl("kit", "backup")
        self.assertEqual(self.uploaded(), {"vault", "later"})
        self.swarmctl("rm", "--force", "once")
        self.swarmctl("kit", "exclude", media)
        self.check("shop.kit")
        self.assertEqual(self.undecided(), [])

        self.lose_all()
        shutil.rmtree(vault)
        self.restore("--without", later)
        self.assertEqual(self.swarmctl("exec", "shop_app.1", "cat", "/vault/file").text, "vault")


@slow
class AbsoluteFoldersOfAnEarlierKit(FolderCase):
    budget_seconds = 200

    @classmethod
    def setUpClass(cls) -> None:
        cls.current, cls.programs = cls.programs.resolve(), releases.programs("0.9.0")
        super().setUpClass()

    def test_nothing_new_is_uploaded_before_a_yes(self) -> None:
        private = self.write("srv/private/file", "diary").parent
        self.write("project/data/file", "rows")
        self.release({"app": writer("true", "./data:/data", f"{private}:/private")})
        self.create()
        self.check()
        self.kill("n1")
        self.bed.control("start", *(f"--{name}={self.current / name}" for name in ("swarmd", "container-init")), "n1")
        self.becomes(self.undecided, ["private"])
        client = (self.current / "swarmctl", "-H", self.bed.socket())
        self.fails_with(f"kit include {private}", self.execute, *client, "kit", "check")
        # New credentials are no yes.
        self.create()
        self.execute(*client, "kit", "backup")
        self.assertEqual(self.uploaded(), {"data"})
        self.execute(*client, "kit", "include", private)
        self.assertEqual((self.uploaded(), self.undecided()), ({"data", "private"}, []))
        self.execute(*client, "kit", "check", "shop.kit")

        later = self.write("srv/later/file", "photo").parent
        self.release({"new": writer("true", f"{later}:/data")})
        self.becomes(self.undecided, ["later"])
        self.execute(*client, "kit", "disable")
        self.create()
        self.assertEqual(self.uploaded(), {"data", "private", "later"})


@slow
class FolderThatLeftItsStack(FolderCase):
    budget_seconds = 120

    def test_a_recovery_does_not_deny_its_backups(self) -> None:
        self.write("project/data/inner/file", "rows")
        self.release({"app": writer("true", "./data:/data")})
        self.create()
        self.release({"app": writer("true", "./data/inner:/inner")}, "--allow-loss")
        self.swarmctl("kit", "backup")
        self.lose_all()
        plan = self.restore("--dry-run").output
        self.assertNotIn("has no backup", plan)
        self.assertIn("project/data is not restored, as this state does not use it; its last backup is", plan)
