"""No database starts on data that a server outside of the tasks has."""

import unittest
from typing import Any

from harness import Result, slow
from harness.hosts import HostCase
from postgres import POSTGRES, build_postgres

DATA = "/var/lib/postgresql/data"
PASSWORD = "POSTGRES_PASSWORD_FILE=/www/index.html"
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups")


@unittest.skipUnless(POSTGRES.exists(), "needs PostgreSQL: make bench-deps")
class SecondServers(HostCase):
    managers, workers, budget_seconds = 1, 0, 300
    has_image = False

    def setUp(self) -> None:
        super().setUp()
        if not SecondServers.has_image:
            build_postgres(self)
            SecondServers.has_image = True
        self.data, self.db, self.old = (
            self.folder / "pgdata",
            f"{self.name}_db",
            f"{self.name}-db-1",
        )
        self.data.mkdir()

    def up(
        self,
        *words: str,
        source: object = None,
        environment: str = "A=1",
        **options: Any,
    ) -> Result:
        db = {"image": "postgres:15", "environment": [PASSWORD, environment]}
        db |= {
            "volumes": [f"{source or self.data}:{DATA}"],
            "deploy": {"update_config": {"monitor": "1s"}},
        }
        return self.deploy({"services": {"db": db}}, *words, **options)

    def sql(self, container: str, text: str) -> str:
        return self.swarmctl(
            "exec", container, "psql", "-U", "postgres", "-Atc", text
        ).text

    def run_container(self, *words: str) -> None:
        self.swarmctl(
            "run",
            "-d",
            "--name",
            self.old,
            "-e",
            PASSWORD,
            "-v",
            f"{self.data}:{DATA}",
            *words,
            "postgres:15",
        )
        self.becomes(
            lambda: self.sql(self.old, "create table orders as select 42"), "SELECT 1"
        )

    def is_held_back(self, server: str, source: object = None) -> str:
        result = self.up("--timeout", "5s", source=source, must_succeed=False)
        self.assertNotEqual(result.status, 0)
        self.assertIn(
            f"waiting: {server} serves the same database files", result.output
        )
        self.assertEqual(
            [task["Status"]["State"] for task in self.all_tasks()], ["ready"]
        )
        return result.output

    def all_tasks(self) -> list[dict[str, Any]]:
        return list(self.bed.get("/tasks", filters={"service": [self.db]}))

    def problems(self) -> str:
        return str(
            [
                item
                for item in self.bed.get("/swarm/problems")["Problems"]
                if item["Kind"] == "second-server"
            ]
        )

    def test_a_task_waits_for_a_plain_container(self) -> None:
        self.run_container("--label", "com.docker.compose.project=shop")
        said = self.is_held_back(f"container {self.old}")
        self.assertIn("starts by itself. `swarmctl migrate compose`", said)
        self.assertIn("that you have only stopped, so remove its container", said)
        self.swarmctl("stop", self.old)
        self.becomes(lambda: self.sql(f"{self.db}.1", "select * from orders"), "42")

    @slow
    def test_a_task_waits_for_the_machines_server_but_not_for_its_pid_file_or_a_backup(
        self,
    ) -> None:
        # The lab's folder is closed to other users, and the server is to know the data by another path.
        path = f"/run/{self.name}"
        self.script(
            "n1", f"chown postgres {self.data}; mount --mkdir --bind {self.data} {path}"
        )
        self.addCleanup(self.on, "n1", "umount", "--lazy", path)
        self.on(
            "n1",
            *AS_POSTGRES,
            POSTGRES / "bin/initdb",
            "--no-sync",
            "--locale",
            "C",
            path,
            cwd="/",
        )
        options = ("-D", path, "-c", "listen_addresses=", "-k", path)
        server = self.background(
            "n1", *AS_POSTGRES, POSTGRES / "bin/postgres", *options
        )
        self.until(
            "the server is ready",
            lambda: "ready to accept connections" in server.output,
        )
        self.background("n1", "sh", "-c", f"cd {path}; exec sleep 999 >backup.tar")
        self.is_held_back(f"process postgres (pid {server.pid})")
        self.restart_daemon("n1")
        self.await_manager()
        self.is_held_back(f"process postgres (pid {server.pid})")
        self.script("n1", f"chown -R 999:999 {path}; kill -KILL {server.pid}")
        self.becomes(lambda: self.sql(f"{self.db}.1", "select 1"), "1")

    @slow
    def test_servers_of_other_folders_in_the_mount_and_predecessors_hold_nothing_back(
        self,
    ) -> None:
        self.data.chmod(0o777)
        for name in ("one", "two"):
            (self.data / name).mkdir()
        self.run_container("-e", f"PGDATA={DATA}/one")
        self.assertNotIn("waiting:", self.up(environment=f"PGDATA={DATA}/two").output)
        self.assertNotIn(
            "waiting:", self.swarmctl("service", "update", "--force", self.db).output
        )

    @slow
    def test_a_later_server_is_a_problem(self) -> None:
        self.up()
        self.becomes(lambda: self.sql(f"{self.db}.1", "select 1"), "1")
        # A real second server would end the first one within a minute.
        self.script("n1", f"cp /bin/sleep {self.folder}/postgres")
        server = self.background(
            "n1", "env", "-C", self.data, self.folder / "postgres", "999"
        )
        self.until(
            "the problem names it",
            lambda: f"process postgres (pid {server.pid})" in self.problems(),
        )
        self.assertIn("disable its unit", self.problems())
        self.assertEqual(self.swarmctl("status", must_succeed=False).status, 2)
        self.swarmctl("service", "update", "--detach", "--force", self.db)
        self.until(
            "the successor waits", lambda: "volume-has-writer" in str(self.all_tasks())
        )
        self.swarmctl(
            "service",
            "update",
            "--detach",
            "--label-add",
            "swarm.shared-volumes=true",
            self.db,
        )
        self.becomes(
            lambda: (self.sql(f"{self.db}.1", "select 1"), self.problems()), ("1", "[]")
        )
