"""A recovery kit backs up the volumes and created binds that have no backups of their own, and says what it lacks."""

import json
import shutil

from kit_coverage import LEDGER, PASSWORD, CoverageCase, writer

from harness import IMAGE, eventually, slow
from harness.forge import Repository


class KitCoverage(CoverageCase):
    budget_seconds = 90

    def test_a_volume_and_a_created_bind_show_one_moment(self) -> None:
        created, made = self.folder / "new, 1", self.folder.with_name("outside-the-project")
        made.mkdir()
        mounts = ("data:/first", f"{created}:/second", f"{made}:/made", "cache:/cache")
        volumes = {"data": {}, "cache": {"x-backup": False}}
        self.deploy({"services": {"db": writer(f"echo >/cache/page; {LEDGER}", *mounts)}, "volumes": volumes})
        data, service = f"{self.name}_data", f"{self.name}_db"
        before = [task["ID"] for task in self.tasks(service)]
        self.assertRegex(self.create(), rf"{data} .*\dk?B +about \d")

        rows = {row["Name"]: (row["Kind"], row["LastBackup"] != "none") for row in self.check("shop.kit")}
        names = ("cluster", data, str(created), str(made), f"{self.name}_cache")
        expected = [("state", True), ("volume", True), ("folder", True), ("folder", True), ("volume", False)]
        self.assertEqual([rows.get(name) for name in names], expected)
        first, second = len(self.saved(data, "lines")), len(self.saved(str(created), "lines"))
        self.assertTrue(0 < second <= first <= second + 1, (first, second))
        self.assertEqual([task["ID"] for task in self.tasks(service)], before)
        self.becomes(lambda: self.kinds("Advice"), ["local-repository"])


@slow
class KitDumps(CoverageCase):
    budget_seconds = 200

    def test_the_command_runs_before_each_backup_and_fails_it(self) -> None:
        dumps, service = f"{self.name}_dumps", f"{self.name}_db"
        db = writer("[ -e /data/order ] || echo teapot >/data/order", "data:/data", "dumps:/dumps")
        volumes = {"data": {}, "dumps": {"x-backup": {"before": "cp /data/order /dumps"}}}
        file = {"version": "3.8", "services": {"db": db}, "volumes": volumes}
        self.fails_with("swarmctl kit create FILE --to REPOSITORY", self.deploy, file)
        self.create()
        self.deploy(file)
        self.becomes(lambda: self.saved(dumps, "order"), "teapot\n")
        self.assertIn("keeps the command", self.deploy(file, client="docker").stderr)
        for item, words in {"cup": ("kit", "backup"), "spoon": ("volume", "backup", dumps)}.items():
            self.swarmctl("exec", f"{service}.1", "sh", "-c", f"echo {item} >/data/order")
            self.swarmctl(*words)
            self.assertEqual(self.saved(dumps, "order"), f"{item}\n")

        self.swarmctl("exec", f"{service}.1", "mv", "/data/order", "/data/moved")
        self.fails_with(f"{dumps} on n1 is not backed up: n1: the command before", self.swarmctl, "kit", "backup")
        self.assertEqual(self.saved(f"{self.name}_data", "moved"), "spoon\n")
        # Another repository makes the scheduled backup due.
        self.swarmctl("kit", "disable")
        other = ("kit", "create", "other.kit", "--to", self.folder / "other")
        self.swarmctl(*other, must_succeed=False, **PASSWORD)
        self.becomes(lambda: "backup-failing" in self.kinds("Problems"), True)
        self.assertIn("the command before", self.swarmctl("kit", "check", must_succeed=False).stderr)
        self.swarmctl("service", "scale", f"{service}=0")
        self.becomes(lambda: self.kinds("Problems"), [])
        self.swarmctl("kit", "backup")


@slow
class FutureData(CoverageCase):
    workers, budget_seconds = 1, 400

    def test_later_stacks_are_covered_and_not_protected(self) -> None:
        self.assertIn("no recovery kit", self.swarmctl("kit", "check", must_succeed=False).stderr)
        self.create()
        fill = "[ -e /data/order ] || hostname >/data/order"
        skipped = {"type": "volume", "source": "skipped", "target": "/data", "x-backup": False}
        services = {
            "each": writer(fill, "each:/data", deploy={"mode": "global"}),
            "slots": writer(fill, "slot:/data", deploy={"replicas": 2}),
            "unnamed": writer(fill, "/data"),
            "mount": writer(fill, skipped),
            "service": writer(fill, "other:/data", **{"x-backup": False}),
            "memory": writer(fill, "memory:/data"),
        }
        volumes = {"each": {}, "slot": {"name": "slot-{{.Task.Slot}}"}, "skipped": {}, "other": {}}
        volumes["memory"] = {"driver_opts": {"type": "tmpfs", "device": "tmpfs"}}
        self.deploy({"services": services, "volumes": volumes})
        self.swarmctl("run", "--rm", "-v", "plain:/data", IMAGE, "sh", "-c", fill)
        self.swarmctl("node", "update", "--availability", "pause", "n1")
        self.deploy({"services": {"free": writer(fill, "free:/data")}, "volumes": {"free": {}}})
        self.swarmctl("node", "activate", "n1")

        def users() -> dict[bool, list[str]]:
            rows = [row for row in self.check(must_succeed=False) if row["Kind"] == "volume"]
            names = sorted((row["UsedBy"].rpartition("_")[2], row["LastBackup"] != "none") for row in rows)
            return {kind: [name for name, is_saved in names if is_saved == kind] for kind in (True, False)}

        saved = ["", "each", "each", "free", "slots", "slots", "unnamed"]
        self.becomes(users, {True: saved, False: ["memory", "mount", "service"]})
        self.kill("n2")
        self.swarmctl("node", "rm", "--force", "n2")
        self.becomes(lambda: self.swarmctl("exec", f"{self.name}_free.1", "true", must_succeed=False).status, 0)


@slow
class KitFolders(CoverageCase):
    budget_seconds = 400

    def test_a_folder_fails_loudly_and_comes_back(self) -> None:
        folder, service = self.folder / "data", f"{self.name}_db"
        self.deploy({"services": {"db": writer("true", f"{folder}:/data")}})
        (folder / "order").write_text("teapot")
        self.create()
        self.assertIn("in use", self.swarmctl("volume", "restore", folder, must_succeed=False).stderr)

        # A folder that is too large for a copy is read in place.
        self.on("n1", "mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", "/var/lib/swarm/volumes")
        (folder / "large").write_bytes(b"x" * 2_000_000)
        self.swarmctl("kit", "backup")
        self.assertEqual(len(self.saved(str(folder), "large")), 2_000_000)
        self.assertIn("/.kit/_data", self.restic("snapshots"))
        self.assertNotIn(".kit", self.on("n1", "cat", "/proc/mounts").stdout)

        self.swarmctl("service", "scale", f"{service}=0")
        shutil.rmtree(folder)
        folder.mkdir()
        self.assertIn("has become empty", self.swarmctl("kit", "backup", must_succeed=False).stderr)
        # Without its record, the node's schedule begins anew.
        self.on("n1", "sh", "-c", "rm /var/lib/swarm/volumes/.kit-*")
        self.becomes(lambda: self.kinds("Problems"), ["backup-failing"])
        self.swarmctl("volume", "restore", folder)
        self.assertEqual((folder / "order").read_text(), "teapot")
        self.swarmctl("kit", "backup")
        self.becomes(lambda: self.kinds("Problems"), [])
        self.check()

        ids = [row["id"] for row in json.loads(self.restic("snapshots", "--json", "--tag", "of-kit"))]
        for name in ids:
            (self.folder / "repository/snapshots" / name).unlink()
        self.assertIn("has no backup", self.swarmctl("kit", "check", must_succeed=False).stderr)


@slow
class KitPreviews(CoverageCase):
    def test_a_preview_is_listed_and_left_out(self) -> None:
        forge = self.start_forge()
        self.swarmctl("image", "push", IMAGE)
        repository = Repository(forge.folder / "shop")
        stack = {"services": {"db": writer("echo teapot >/data/order", "data:/data")}, "volumes": {"data": {}}}
        repository.commit({"compose.yml": json.dumps(stack)})
        repository.git("branch", "try")
        self.swarmctl("git", "follow", "shop", forge.url("shop"), "--previews=try*", "--preview-domain=a.test")
        self.becomes(lambda: [view["State"] for view in self.bed.get("/sources")], ["deployed"] * 2)
        self.assertRegex(self.create(), "shop--try_data .*belongs to a preview")
        rows = {row["Name"]: row["LastBackup"] != "none" for row in self.check() if row["Kind"] == "volume"}
        self.assertEqual(rows, {"shop_data": True, "shop--try_data": False})
        self.swarmctl("leave", "--force")
        eventually(lambda: self.swarmctl("volume", "rm", "--force", *rows))
        self.assertIn("2 of 2 services are back", self.swarmctl("restore", "--kit", "shop.kit").stdout)


@slow
class KitOverTime(CoverageCase):
    workers, budget_seconds = 1, 500

    def restart(self, node: str, day: int) -> None:
        self.bed.control("start", "--clock-offset", str(day * 86400), node)

    def scheduled(self) -> set[str]:
        rows = json.loads(self.restic("snapshots", "--no-lock", "--json", "--tag", "volume=shop_data,scheduled"))
        return {row["id"] for row in rows}

    def test_missed_backups_are_reported_and_old_ones_are_removed(self) -> None:
        placement = {"placement": {"constraints": ["node.hostname==n2"]}}
        db = writer("echo teapot >/data/order", "data:/data", deploy=placement)
        self.deploy({"services": {"db": db}, "volumes": {"data": {}}}, stack="shop")
        self.create()
        for node in self.nodes:
            self.kill(node)
        self.restart("n1", 2)
        eventually(lambda: self.assertIn("backup-overdue", self.kinds("Problems")))
        result = self.swarmctl("kit", "check", must_succeed=False)
        self.assertEqual((result.status, "shop_data on n2" in result.stderr), (1, True), result.output)

        seen = self.scheduled()
        for day in range(2, 15):
            self.restart("n2", day)
            self.becomes(lambda: self.scheduled() <= seen, False)
            seen.update(self.scheduled())
            eventually(self.check)
            self.becomes(lambda: self.on("n2", "pgrep", "-x", "restic", must_succeed=False).text, "")
            self.kill("n2")
        self.assertIn(len(self.scheduled()), range(10, len(seen)))
        self.assertEqual(self.saved("shop_data", "order"), "teapot\n")
