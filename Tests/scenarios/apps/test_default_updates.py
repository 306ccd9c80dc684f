"""Updates of a plain compose file lose no request, undo a crash, and cut nothing short."""

import unittest
from pathlib import Path

from mistakes import GUNICORN, STOP_FIRST, Keys, Site, command, variables

from harness import IMAGE, eventually, slow

DATABASE = {"image": IMAGE, "init": True, "volumes": ["data:/data"], "command": "httpd -f -p 5432 -h /data"}
# The application answers 503 until the test has written the file of its release.
WARMING = """
def app(request, respond):
    status = "200 OK" if os.path.exists("/test/" + os.environ["RELEASE"]) else "503 Warming"
    print(request["REQUEST_METHOD"], status, file=sys.stderr, flush=True)
    respond(status, [])
    return [os.environ["RELEASE"].encode()]
"""


@unittest.skipUnless(Path("/usr/lib/python3/dist-packages/gunicorn").exists(), "there is no gunicorn: make test-deps")
class DefaultUpdates(Site):
    budget_seconds = 180

    def file(self, keys: Keys, **others: Keys) -> Keys:
        return super().file(keys, **{"db": DATABASE} | others) | {"volumes": {"data": {}}}

    def task_ids(self, key: str) -> list[str]:
        wanted = {"service": [f"{self.name}_{key}"], "desired-state": ["running"]}
        return [task["ID"] for task in self.bed.get("/tasks", filters=wanted)]

    def update_state(self) -> str:
        return self.bed.get(f"/services/{self.name}_web").get("UpdateStatus", {}).get("State", "")

    def test_good_and_broken_releases_lose_no_request(self) -> None:
        """gunicorn listens at once, and dies of the syntax error only after the update's monitoring period."""
        self.release()
        database = self.task_ids("db")
        with self.visitors() as answers:
            self.succeed(self.file({}))
            broken = variables(RELEASE="3", AT_START="time.sleep(7); exec('def')")
            result = self.deploy(self.file(broken), must_succeed=False)
        self.assertEqual(result.status, 2, result.output)
        self.assertRegex(result.output, "(?s)rolled back.*Worker failed to boot")
        self.assertEqual(answers - {"200 1"}, {"200 2"})
        self.assertEqual((self.update_state(), self.task_ids("db")), ("rollback_completed", database))

    def test_release_that_is_rolled_back_does_not_start_again(self) -> None:
        restart = {"deploy": {"restart_policy": {"delay": "3s"}}}
        self.release(**restart)
        broken = command(before="echo migrating; exit 1") | restart
        self.assertEqual(self.deploy(self.file(broken), must_succeed=False).status, 2)
        self.assertEqual(self.update_state(), "rollback_completed")
        self.assertEqual(self.swarmctl("service", "logs", f"{self.name}_web").output.count("migrating"), 1)

    def test_timeout_cuts_no_migration_short(self, seconds: int = 0) -> None:
        self.release()
        self.swarmctl("tag", IMAGE, f"{self.name}:2")
        migration = f"sleep {seconds}; until wget -q -O /dev/null db:5432/migrated; do sleep 0.2; done"
        file = self.file(command(before=migration) | {"image": f"{self.name}:2"})
        options = () if seconds else ("--timeout=15s",)
        self.assertEqual(self.deploy(file, *options, must_succeed=False, seconds=400).status, 3)
        tasks = self.task_ids("web")
        self.assertEqual((len(tasks), self.update_state(), self.visit()), (2, "updating", "200 1"))
        self.swarmctl("exec", f"{self.name}_db.1", "touch", "/data/migrated")
        eventually(lambda: self.assertEqual(self.update_state(), "completed"), seconds=180)
        self.becomes(self.visit, "200 2")
        self.assertLess(set(self.task_ids("web")), set(tasks))

    @slow
    def test_migration_of_six_minutes(self) -> None:
        self.test_timeout_cuts_no_migration_short(seconds=360)

    def test_application_that_answers_503_after_its_start(self) -> None:
        def file(release: str) -> Keys:
            result = self.file(variables(RELEASE=release) | {"volumes": ["/usr:/usr:ro", f"{self.folder}:/test:ro"]})
            result["configs"]["shop.py"]["content"] += WARMING
            return result

        self.deploy(file("1"))
        self.becomes(self.visit, "503 1")
        self.write("1", "")
        eventually(lambda: self.assertIn("GET 200", self.swarmctl("service", "logs", f"{self.name}_web").output))
        with self.visitors() as answers:
            self.assertEqual(self.deploy(file("2"), "--timeout=45s", must_succeed=False).status, 3)
            self.write("2", "")
            self.becomes(self.update_state, "completed")
        self.assertEqual(answers - {"200 2"}, {"200 1"})

    def test_bot_that_says_stop_first_never_runs_twice(self) -> None:
        lock = "import fcntl; lock = open('/test/lock'); fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)"
        bot = command(options="--preload") | {"volumes": ["/usr:/usr:ro", f"{self.folder}:/test:ro"]}
        self.write("lock", "")
        self.release(**bot | STOP_FIRST | variables(RELEASE="1", AT_START=lock))
        self.succeed(self.file(bot | STOP_FIRST | variables(AT_START=lock)))
        result = self.deploy(self.file(bot | variables(RELEASE="3", AT_START=lock)), must_succeed=False)
        self.assertIn("BlockingIOError", result.output, "without the key, the new task starts beside the old one")


@unittest.skipUnless(Path("/usr/lib/python3/dist-packages/gunicorn").exists(), "there is no gunicorn: make test-deps")
class LateCrashes(Site):
    """The stack has no data, which the new release could have converted."""

    budget_seconds = 180

    def test_release_that_keeps_crashing_after_its_update_is_rolled_back(self) -> None:
        self.release()
        late = {"command": ["sh", "-c", f"{GUNICORN} -b :8000 & sleep 12; exit 1"]}
        # The neighbour keeps the deployment waiting beyond the first crash.
        neighbour = {"image": IMAGE, "init": True, "command": "sleep 1000"}
        neighbour |= {"deploy": {"update_config": {"monitor": "20s"}}}
        result = self.deploy(self.file(late, neighbour=neighbour), must_succeed=False, seconds=150)
        self.assertEqual(result.status, 2, result.output)
        self.assertRegex(result.output, "(?s)rolled back.*non-zero exit")
        self.becomes(self.visit, "200 1")
        self.assertIn("was rolled back", self.problems())
        self.assertIn(f"failed: {self.name}_web", self.swarmctl("stack", "history", self.name).stdout)
