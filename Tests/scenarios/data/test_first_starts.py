"""A database finishes its first import whatever its health check says, or the deployment fails."""

import unittest
from typing import Any

from harness import IMAGE, ROOT, LabCase, slow

DATABASES = ROOT / ".build/databases"
# As the official images do, this imports only into an empty folder, and listens afterwards.
IMPORT = "[ -e /data/rows ] || { echo half >/data/rows; %s; echo whole >/data/rows; }; exec httpd -f -h /data"
# Each check leaves a line, so that a program can outlast a number of them.
CHECKS = "until [ $$(cat /tmp/checks | wc -l) -gt 8 ]; do sleep 0.1; done 2>/dev/null"
ASK = "echo >>/tmp/checks; wget -qO- 127.0.0.1/rows"
KILLED = "killed in its first start"


class FirstStarts(LabCase):
    budget_seconds, at_once = 60, 7

    def file(self, script: str, test: str = ASK, check: dict[str, str] | None = None, **keys: Any) -> dict[str, Any]:
        db = {"image": IMAGE, "init": True, "command": ["sh", "-c", script], "volumes": ["data:/data"]}
        db["healthcheck"] = {"test": test, "interval": "500ms", "retries": 2} | (check or {})
        db["deploy"] = {"restart_policy": {"delay": "100ms"}, "update_config": {"monitor": "1s"}}
        return {"services": {"db": db | keys}, "volumes": {"data": {}}}

    def rows(self) -> str:
        return self.swarmctl("exec", f"{self.name}_db.1", "cat", "/data/rows").text

    def problems(self) -> list[str]:
        return [row["Kind"] for row in self.bed.get("/swarm/problems")["Problems"] if row["Name"] == f"{self.name}_db"]

    def test_an_import_outlasts_the_retries_and_the_start_period(self) -> None:
        self.deploy(self.file(IMPORT % CHECKS, check={"start_period": "500ms"}))
        self.assertEqual((self.rows(), self.problems()), ("whole", []))

    def test_a_server_on_the_loopback_address_does_not_end_the_import(self) -> None:
        self.deploy(self.file(IMPORT % f"httpd -p 127.0.0.1:27017; {CHECKS}"))
        self.assertEqual(self.rows(), "whole")

    def test_a_check_that_has_passed_during_the_import_may_fail_again(self) -> None:
        self.write("image/Dockerfile", f"FROM {IMAGE}\nEXPOSE 80\n")
        self.swarmctl("build", "-t", f"{self.name}:1", "image")
        once = f"[ -e /tmp/checks ] || exec touch /tmp/checks; {ASK}"
        self.deploy(self.file(IMPORT % CHECKS, once, image=f"{self.name}:1"))
        self.becomes(self.rows, "whole", seconds=30)

    def test_a_kill_during_the_import_fails_the_deployment(self) -> None:
        file = self.file(IMPORT % "kill -KILL $$$$")
        self.fails_with(KILLED, self.deploy, file)
        self.becomes(self.problems, ["data-lost"])
        # The user has looked at the data, and goes on with it.
        self.deploy(file)

    def test_a_program_that_exits_until_its_database_answers_is_deployed(self) -> None:
        self.deploy(self.file(IMPORT % "exit 1"))
        self.assertEqual(self.problems(), [])

    def test_a_database_that_never_starts_is_named_and_can_be_corrected(self) -> None:
        stuck = self.deploy(self.file("sleep 9999"), "--timeout=8s", must_succeed=False)
        self.assertEqual(stuck.status, 3, stuck.output)
        self.assertIn("longer than its health check allows", stuck.output)
        self.becomes(self.problems, ["replicas-missing"])
        self.deploy(self.file(IMPORT % "true"), "--timeout=40s")
        self.assertEqual((self.rows(), self.problems()), ("whole", []))

    def test_a_worker_that_never_listens_is_replaced_when_it_hangs(self) -> None:
        self.deploy(self.file("sleep 9999", "[ ! -e /tmp/hangs ]"))
        before = [task["ID"] for task in self.tasks(f"{self.name}_db")]
        self.swarmctl("exec", f"{self.name}_db.1", "touch", "/tmp/hangs")
        self.becomes(lambda: [task["ID"] for task in self.tasks(f"{self.name}_db")] not in ([], before), True)
        self.assertNotIn("data-lost", self.problems())


@slow
@unittest.skipUnless((DATABASES / "postgres-15.tar").exists(), "the databases are missing: make test-deps")
class FirstImportsOfServers(LabCase):
    budget_seconds = 300

    def serve(self, target: str, version: int, folder: str, test: str, sql: str, **variables: str) -> None:
        self.swarmctl("image", "import", DATABASES / f"{target}-{version}.tar", f"files-{target}:1")
        options = (f"--target={target}", f"--build-arg=FILES=files-{target}:1", f"--build-arg=VERSION={version}")
        self.swarmctl("build", *options, "-t", f"{target}:{version}", ROOT / "Tests/peers/databases/images")
        script = self.write("first.sql", f"{sql}; CREATE TABLE orders AS SELECT 7 AS id;")
        script.chmod(0o644)
        db = {"image": f"{target}:{version}", "environment": variables}
        db["volumes"] = [f"data:{folder}", f"{script}:/docker-entrypoint-initdb.d/first.sql:ro"]
        db["healthcheck"] = {"test": test, "interval": "1s", "retries": 2}
        self.deploy({"services": {"db": db}, "volumes": {"data": {}}})

    def test_postgres_that_refuses_checks_after_the_first_ones(self) -> None:
        test = "pg_isready && ! psql -U postgres -Atc 'TABLE busy'"
        sql = "SELECT pg_sleep(4); CREATE TABLE busy (); SELECT pg_sleep(10); DROP TABLE busy"
        self.serve("postgres", 15, "/var/lib/postgresql/data", test, sql, POSTGRES_PASSWORD="secret")
        ask = ("exec", f"{self.name}_db.1", "psql", "-U", "postgres", "-Atc", "TABLE orders")
        self.assertEqual(self.swarmctl(*ask).text, "7")

    def test_postgres_whose_script_has_an_error(self) -> None:
        server = ("postgres", 15, "/var/lib/postgresql/data", "pg_isready", "CREATE TABLE customers (); CREATE TABEL")
        with self.assertRaisesRegex(AssertionError, KILLED):
            self.serve(*server, POSTGRES_PASSWORD="secret")

    def test_mariadb_that_listens_only_after_its_import(self) -> None:
        variables = {"MARIADB_ROOT_PASSWORD": "secret", "MARIADB_DATABASE": "shop"}
        self.serve("mariadb", 11, "/var/lib/mysql", "healthcheck.sh", "DO SLEEP(10)", **variables)
        ask = ("exec", f"{self.name}_db.1", "mariadb", "-psecret", "-Nse", "SELECT id FROM shop.orders")
        self.assertEqual(self.swarmctl(*ask).text, "7")
