"""Every operation comes to the same verdict on a service that is healthy, crashes, or never listens.

                healthy   crashes at once   crashes late         never listens
deployment      0         2                 2 within `monitor`   2 after `start_period`
image update    0         2, goes back      0, then goes back    goes back after two minutes
stack restore   0         2                 2 within `monitor`   2 after `start_period`
drill           0         1                 1 within `monitor`   1 after `start_period`
kit restore     0         1                 1 within `monitor`   1 after `start_period`

The numbers are exit codes. The restores run PostgreSQL, whose fault is in the restored files.
"""

import re
import shlex
import shutil
import unittest
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from image_updates import UpdateCase
from postgres import POSTGRES, build_postgres

from harness import IMAGE, LabCase, Result, eventually, slow
from harness.distribution import CRASH, SERVE

DATA = "/var/lib/postgresql/data"
# Longer than the default `monitor` of 5 s.
LATE_SECONDS = 10
RESTART = {"restart_policy": {"delay": "1s"}}
SLEEPER = {"image": IMAGE, "init": True, "command": "sleep 1d"}
needs_restic = unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
needs_postgres = unittest.skipUnless(POSTGRES.exists(), "there is no PostgreSQL 15: make test-deps")


@dataclass(frozen=True)
class Column:
    # A web server's script, and its last line.
    script: str
    line: str = ""
    # A command in PostgreSQL's folder that only its next start notices, and a line of that start.
    damage: str = "true"
    complaint: str = ""
    monitor: str = "5s"


HEALTHY = Column(SERVE)
CRASHES_AT_ONCE = Column(CRASH, "this release is broken", "echo 14 >PG_VERSION", "files are incompatible with server")
CRASHES_LATE = Column(
    f"trap 'exit 0' TERM; httpd -h /www; sleep {LATE_SECONDS} & wait; {CRASH}",
    "this release is broken",
    f"touch recovery.signal; echo \"restore_command = 'sleep {LATE_SECONDS}; exit 126'\" >>postgresql.auto.conf",
    "could not restore file",
    monitor=f"{2 * LATE_SECONDS}s",
)
NEVER_LISTENS = Column(
    "trap 'exit 0' TERM; echo 'bad setting, retrying' >&2; sleep 1d & wait",
    "bad setting, retrying",
    "echo \"listen_addresses = ''\" >>postgresql.auto.conf",
    "listening on Unix socket",
)


def cell(row: Callable[..., None], column: Column, status: int) -> Callable[[Any], None]:
    return lambda case: row(case, column, status)


def patience(column: Column) -> dict[str, Any]:
    """The keys with which an operation waits long enough for a late crash, and not for minutes for a port."""
    start = {"x-readiness": {"start_period": "10s"}} if column is NEVER_LISTENS else {}
    return {"deploy": RESTART | {"update_config": {"monitor": column.monitor}}} | start


class ReleaseCase(UpdateCase):
    def deployment(self, column: Column, status: int) -> None:
        def deploy(**options: Any) -> Result:
            web = {"image": self.image, "ports": [f"{self.port}:80"]} | patience(column)
            path = self.write("compose.yml", {"services": {"web": web}})
            return self.swarmctl("stack", "deploy", "-c", path, self.name, **options)

        self.publish("one")
        deploy()
        self.publish("two", column.script)
        result = deploy(must_succeed=False)
        self.assertEqual(result.status, status, result.output)
        if status:
            self.assertIn(column.line, result.stderr)
        else:
            self.assertEqual(self.page(), "two")

    def image_update(self, column: Column, status: int) -> None:
        self.publish("one")
        self.release(deploy=RESTART)
        self.publish("two", column.script)
        result = self.update(must_succeed=False, seconds=240)
        self.assertEqual(result.status, status, result.output)
        if status:
            self.assertIn(column.line, result.stderr)
        if column is not HEALTHY:
            self.becomes(lambda: "image-update-failed" in [event["Kind"] for event in self.messages()], True)
        self.becomes(self.page, "two" if column is HEALTHY else "one")


class ReleaseVerdicts(ReleaseCase):
    at_once, budget_seconds = 2, 40

    test_deployment_crashes_at_once = cell(ReleaseCase.deployment, CRASHES_AT_ONCE, 2)
    test_image_update_crashes_at_once = cell(ReleaseCase.image_update, CRASHES_AT_ONCE, 2)


@slow
class SlowReleaseVerdicts(ReleaseCase):
    at_once, budget_seconds = 6, 200

    test_deployment_healthy = cell(ReleaseCase.deployment, HEALTHY, 0)
    test_deployment_crashes_late = cell(ReleaseCase.deployment, CRASHES_LATE, 2)
    test_deployment_never_listens = cell(ReleaseCase.deployment, NEVER_LISTENS, 2)
    test_image_update_healthy = cell(ReleaseCase.image_update, HEALTHY, 0)
    test_image_update_crashes_late = cell(ReleaseCase.image_update, CRASHES_LATE, 0)
    test_image_update_never_listens = cell(ReleaseCase.image_update, NEVER_LISTENS, 2)


@needs_restic
class RestoreCase(LabCase):
    def shell(self, script: str) -> str:
        return self.swarmctl("exec", f"{self.name}_db.1", "sh", "-c", script).text

    def back_up(self) -> None:
        repository = self.folder / "repository"
        self.swarmctl("volume", "repository", "add", repository, RESTIC_PASSWORD="secret")
        self.swarmctl("volume", "backup", "--to", repository, f"{self.name}_data")

    def restore_stack(self, *words: object) -> Result:
        """Waits for its turn, since the cluster restores one stack at a time."""

        def attempt() -> Result:
            result = self.swarmctl("stack", "restore", self.name, *words, must_succeed=False)
            self.assertNotRegex(result.stderr, r"a restore of \w+ is under way")
            return result

        return eventually(attempt)

    def restore_kit(self, *words: str) -> Result:
        """Saves the cluster, ends it, and restores it on the same machine. The next test gets a new cluster."""
        self.swarmctl("kit", "create", "kit", "--to", self.folder / "repository")
        self.swarmctl("leave", "--force")
        self.addCleanup(self.swarmctl, "init", "--advertise-addr", self.bed.address("n1"))
        self.addCleanup(self.swarmctl, "leave", "--force")
        return self.swarmctl("kit", "restore", "kit", *words, must_succeed=False)


@needs_postgres
class DatabaseCase(RestoreCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        build_postgres(cls("setUp"))

    def sql(self, text: str) -> str:
        psql = ["psql", "-h", "127.0.0.1", "-U", "postgres", "-Atc", text]
        return self.swarmctl("exec", f"{self.name}_db.1", *psql).text

    def begin(self, column: Column) -> None:
        db = {"image": "postgres:15", "ports": [f"{self.port}:5432"], "volumes": [f"data:{DATA}"]}
        db["environment"] = {"POSTGRES_PASSWORD_FILE": "/www/index.html", "PGPASSWORD": "hello"}
        self.deploy({"services": {"db": db | patience(column)}, "volumes": {"data": {}}})
        eventually(lambda: self.sql("create table orders as select 1"))
        name = f"{self.name}_db"
        self.becomes(lambda: self.tasks(name)[0]["Status"]["ContainerStatus"].get("ListeningPorts"), [5432])
        self.shell(f"cd {DATA}; {column.damage}")

    def judge(self, result: Result, column: Column, status: int) -> None:
        self.assertEqual(result.status, status, result.output)
        if status:
            self.assertIn(column.complaint, result.stderr.rpartition(f"The last lines of {self.name}_db.1")[2])
        else:
            self.assertEqual(self.sql("select count(*) from orders"), "1")

    def stack_restore(self, column: Column, status: int) -> None:
        self.begin(column)
        self.back_up()
        self.shell(f"cd {DATA}; echo 15 >PG_VERSION; : >postgresql.auto.conf; rm -f recovery.signal")
        self.sql("insert into orders values (2)")
        result = self.restore_stack()
        self.judge(result, column, status)
        self.assertEqual(f"Stack {self.name} runs" in result.stdout, not status)
        self.assertEqual(self.restore_stack("--undo").status, 0)
        self.assertEqual(self.sql("select count(*) from orders"), "2")

    def kit_restore(self, column: Column, status: int, *words: str) -> None:
        self.begin(column)
        result = self.restore_kit(*words)
        self.judge(result, column, status)
        self.assertIn(f"{int(not status)} of 1 services are back", result.stdout)

    def drill(self, column: Column, status: int) -> None:
        self.kit_restore(column, status, "--drill")


class DrillVerdict(DatabaseCase):
    budget_seconds = 60

    test_drill_crashes_at_once = cell(DatabaseCase.drill, CRASHES_AT_ONCE, 1)


@slow
class StackRestoreVerdicts(DatabaseCase):
    at_once, budget_seconds = 4, 200

    test_healthy = cell(DatabaseCase.stack_restore, HEALTHY, 0)
    test_crashes_at_once = cell(DatabaseCase.stack_restore, CRASHES_AT_ONCE, 2)
    test_crashes_late = cell(DatabaseCase.stack_restore, CRASHES_LATE, 2)
    test_never_listens = cell(DatabaseCase.stack_restore, NEVER_LISTENS, 2)


@slow
class KitVerdicts(DatabaseCase):
    budget_seconds = 450

    test_drill_healthy = cell(DatabaseCase.drill, HEALTHY, 0)
    test_drill_crashes_late = cell(DatabaseCase.drill, CRASHES_LATE, 1)
    test_drill_never_listens = cell(DatabaseCase.drill, NEVER_LISTENS, 1)
    test_kit_restore_healthy = cell(DatabaseCase.kit_restore, HEALTHY, 0)
    test_kit_restore_crashes_at_once = cell(DatabaseCase.kit_restore, CRASHES_AT_ONCE, 1)
    test_kit_restore_crashes_late = cell(DatabaseCase.kit_restore, CRASHES_LATE, 1)
    test_kit_restore_never_listens = cell(DatabaseCase.kit_restore, NEVER_LISTENS, 1)


@slow
class RestoresOfMixedStacks(RestoreCase):
    budget_seconds = 250

    def stack(self, script: str, image: str = IMAGE, **others: Any) -> dict[str, Any]:
        db = SLEEPER | {"image": image, "command": ["sh", "-c", script], "volumes": ["data:/data"], "deploy": RESTART}
        return {"services": {"db": db} | others, "volumes": {"data": {}}}

    def test_only_what_the_restore_has_broken_fails_it(self) -> None:
        def service(script: str, **deploy: Any) -> dict[str, Any]:
            return SLEEPER | {"command": ["sh", "-c", script], "deploy": RESTART | deploy}

        once = {"restart_policy": {"condition": "none"}}
        others = {
            "app": service("sleep 1; nc db 80 </dev/null && exec sleep 1d"),
            "once": service("true", **once),
            "job": service("true", mode="replicated-job", **once),
            "idle": service("false", replicas=0),
        }
        slow_start = "sleep 15; exec httpd -f -h /www"
        self.deploy(self.stack(slow_start, **others))
        self.shell("touch /data/rows")
        broken = self.stack(slow_start, mail=service("sleep 1; false"), **others)
        self.fails_with("_mail", self.deploy, broken, "--timeout=10s")
        self.back_up()
        restored, recovered = self.restore_stack(), self.restore_kit("--drill")
        for result in restored, recovered:
            self.assertEqual(result.status, 0, result.output)
            self.assertEqual(re.findall(r"_(\w+): .* was failing before", result.output), ["mail"])
        self.assertIn("5 of 6 services are back", recovered.stdout)

    def test_image_that_cannot_read_the_backup_is_named(self) -> None:
        script = "[ ! -e /data/old ] || [ ! -e /new ] || { echo cannot read the old format; exit 1; }; exec sleep 1d"
        self.write("store/Dockerfile", f"FROM {IMAGE}\nRUN touch /new")
        self.swarmctl("build", "-t", "store:2", "store")
        self.deploy(self.stack(script))
        self.shell("touch /data/old")
        self.back_up()
        self.shell("rm /data/old")
        self.deploy(self.stack(script, "store:2"))
        result = self.restore_stack()
        self.assertEqual(result.status, 2, result.output)
        self.assertIn("cannot read the old format", result.stderr)
        self.assertRegex(result.stderr, r"The image of \w+_db has changed .* store:2")
        (command,) = re.findall(r"swarmctl (service update .*)", result.stderr)
        self.swarmctl(*shlex.split(command))
        self.assertEqual(self.shell("ls /data"), "old")
