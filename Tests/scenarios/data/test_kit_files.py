"""A single file that a container writes is saved between two commits, and goes back with its stack."""

import contextlib
import os
import re
import shutil
import sqlite3
from pathlib import Path

from kit_coverage import writer
from kit_folders import FolderCase

from harness import PYTHON, Fault, past_moment, slow

# Each commit rewrites all of 2 MB, so a copy from within one has two values.
COUNTER = f"""{PYTHON} -IS -c "import sqlite3
db = sqlite3.connect('/app.db', isolation_level=None)
db.execute('PRAGMA synchronous=OFF')
while True: db.execute('UPDATE counts SET value = value + 1')" """


def query(path: Path, *statements: str) -> list[int]:
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as database:
        return [row[0] for statement in statements for row in database.execute(statement)]


@slow
class BoundFiles(FolderCase):
    budget_seconds = 300

    def database(self, name: str) -> Path:
        path = self.write(f"project/{name}", "")
        rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT 2000) SELECT 0 AS value, zeroblob(900)"
        query(path, f"CREATE TABLE counts AS {rows} FROM n")
        os.chown(path, 1234, 5)
        path.chmod(0o640)
        return path

    def count(self, path: Path) -> int:
        """Returns the number of commits in a whole copy."""
        status = path.stat()
        self.assertEqual((status.st_uid, status.st_gid, status.st_mode & 0o777), (1234, 5, 0o640))
        [value] = query(path, "SELECT DISTINCT value FROM counts")
        return value

    def test_busy_databases_come_back_whole(self) -> None:
        own, plain = self.database("app.db"), self.database("wiki.db")
        setting = self.write("project/app.conf", "old")
        self.release({"app": writer(COUNTER, "./app.db:/app.db", "./app.conf:/app.conf:ro", "/usr:/usr:ro")})
        self.container("wiki", COUNTER, self.project, f"{plain}:/app.db", "/usr:/usr:ro")
        self.create()
        times = []
        for _ in range(3):
            self.assertEqual(self.swarmctl("kit", "backup").stderr, "")
            times.append(past_moment())
        setting.write_text("new")
        self.swarmctl("stack", "restore", "shop", "--at", times[0])
        self.assertEqual((len(list(self.project.glob("app.db.before-*"))), setting.read_text()), (1, "new"))

        self.swarmctl("service", "scale", "shop_app=0")
        self.becomes(lambda: self.swarmctl("ps", "-qf", "name=shop_app").text, "")
        today = own.read_bytes()
        self.container("other", "true", self.project, f"{own}:/app.db")
        self.fails_with("in use by other", self.swarmctl, "stack", "restore", "shop")
        self.swarmctl("rm", "--force", "other")
        self.assertEqual(list(self.project.glob("app.db.restored-*")), [])
        counts = []
        for time in times:
            self.swarmctl("stack", "restore", "shop", "--at", time)
            counts.append(self.count(own))
        self.assertTrue(0 < counts[0] < counts[1] < counts[2], counts)
        self.swarmctl("stack", "restore", "shop", "--undo", "3")
        self.assertTrue(own.read_bytes() == today)
        own.unlink()
        self.swarmctl("stack", "restore", "shop", "--at", times[1])
        self.assertEqual(self.count(own), counts[1])

        query(own, "PRAGMA journal_mode=WAL")
        self.assertRegex(self.swarmctl("kit", "backup").stderr, "app.db .*without its newest commits")
        plan = self.swarmctl("stack", "restore", "shop", "--dry-run")
        self.assertRegex(plan.output, "app.db .*without its newest commits")
        self.lose_all()
        shutil.rmtree(self.project)
        self.assertRegex(self.restore("--dry-run").output, "app.db .*without its newest commits")
        self.restore()
        self.assertEqual(self.count(own), counts[1])
        self.assertGreater(self.count(plain), 0)


class WriteAheadLogs(FolderCase):
    budget_seconds = 60

    def test_a_file_that_is_bound_alone_is_named(self) -> None:
        def named() -> list[str]:
            advice = self.bed.get("/swarm/problems").get("Advice", [])
            return [row["ID"].split("/")[1] for row in advice if row["ID"].endswith("/sqlite-wal")]

        early, late = self.write("project/early.db", ""), self.write("project/late.db", "")
        query(early, "PRAGMA journal_mode=WAL")
        query(late, "CREATE TABLE rows (value)")
        services = {key: writer("true", f"./{key}.db:/data/app.db") for key in ("early", "late")}
        services["whole"] = writer("true", ".:/data", "./early.db:/data/early.db")
        with self.assertRaisesRegex(Fault, "early.db is an SQLite database in WAL mode, and shop_early would"):
            self.release(services)
        said = self.release(services, "--allow-loss")
        self.assertRegex(said, "shop_early .*/data/app.db is in WAL mode.*bind that folder")
        self.assertEqual(named(), ["shop_early"])
        query(late, "PRAGMA journal_mode=WAL")
        self.becomes(named, ["shop_early", "shop_late"])


@slow
class DeletedFolder(FolderCase):
    budget_seconds = 120

    def test_the_wait_names_the_restore_once_there_is_a_backup(self) -> None:
        def message() -> str:
            return self.swarmctl("service", "ps", "--no-trunc", "shop_db").text

        def delete() -> None:
            self.swarmctl("service", "scale", "shop_db=0")
            shutil.rmtree(data)
            self.swarmctl("service", "scale", "-d", "shop_db=1")
            self.becomes(lambda: "mkdir" in message(), True)

        data = self.project / "data"
        self.release({"db": writer("true", "./data:/data")})
        delete()
        self.assertNotIn("stack restore", message())
        self.write("project/data/rows", "teapot")
        self.becomes(lambda: self.swarmctl("exec", "shop_db.1", "cat", "/data/rows").text, "teapot")
        self.create()
        delete()
        advice = re.compile("`swarmctl (stack restore shop)`.*mkdir", re.DOTALL)
        self.becomes(lambda: bool(advice.search(self.swarmctl("status", "--all", must_succeed=False).output)), True)
        self.swarmctl(*advice.findall(message())[0].split())
        self.assertEqual(self.swarmctl("exec", "shop_db.1", "cat", "/data/rows").text, "teapot")
