"""Migrations find their database, and a deployment starts again what has failed or was stopped."""

from typing import Any

from harness import IMAGE, LabCase, slow

EXPOSING = "exposing:1"
AFTER_MIGRATION = {"migrate": {"condition": "service_completed_successfully"}}
IDLE = "sleep 999 & wait"
SERVER = "httpd -f -p 5432 -h /www & wait"
# As in the images of PostgreSQL and MariaDB, a temporary server that clients do not reach comes first.
DATABASE = f"httpd -f -p 127.0.0.1:5432 & sleep 10; kill $$!; wait $$!; {SERVER}"
QUERY = "wget -qO- http://db:5432/"


class SetUpCase(LabCase):
    managers, workers, at_once = 1, 0, 10

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        context = cls.bed.work / "exposing"
        context.mkdir()
        (context / "Dockerfile").write_text(f"FROM {IMAGE}\nEXPOSE 5432 5433")
        cls.lab.on("n1", "build", "-q", "-t", EXPOSING, str(context))

    def program(self, script: str, **settings: Any) -> dict[str, Any]:
        return {"image": IMAGE, "command": ["sh", "-c", f"trap 'exit 0' TERM; {script}"]} | settings

    def counted(self, script: str, **settings: Any) -> dict[str, Any]:
        """A program whose starts `runs` counts."""
        return self.program(f"echo >>/out/runs; {script}", volumes=[f"{self.folder}:/out"], **settings)

    def hooked(self, script: str, **settings: Any) -> dict[str, Any]:
        """A service whose hook's starts `runs` counts."""
        hook = self.counted(script)
        return self.program(IDLE, volumes=hook["volumes"], **settings) | {"x-pre-deploy": hook["command"]}

    def runs(self) -> int:
        return len((self.folder / "runs").read_text())

    def migrated(self, migrate: dict[str, Any], **others: Any) -> dict[str, Any]:
        return {"services": {"migrate": migrate, "web": self.program(IDLE, depends_on=AFTER_MIGRATION)} | others}

    def container(self, key: str) -> dict[str, Any]:
        return self.tasks(f"{self.name}_{key}")[0]["Status"]["ContainerStatus"]


class FirstMigrations(SetUpCase):
    budget_seconds = 60

    def test_hook_waits_for_the_port_of_the_image(self) -> None:
        services = {"db": self.program(DATABASE, image=EXPOSING), "web": self.hooked(QUERY, depends_on=["db"])}
        self.deploy({"services": services})
        self.assertEqual(self.runs(), 1)

    def test_hook_waits_although_the_temporary_server_is_healthy(self) -> None:
        db = self.program(DATABASE, image=EXPOSING, healthcheck={"test": "true", "interval": "1s"})
        web = self.hooked(QUERY, depends_on={"db": {"condition": "service_healthy"}})
        self.deploy({"services": {"db": db, "web": web}})
        self.assertEqual(self.runs(), 1)

    def test_hook_waits_for_the_check_of_a_database_that_listens(self) -> None:
        check = {"test": "test -e /up", "interval": "1s", "retries": 200}
        db = self.program(f"(sleep 10; touch /up) & {SERVER}", image=EXPOSING, healthcheck=check)
        self.deploy({"services": {"db": db, "web": self.hooked(QUERY, depends_on=["db"])}})
        self.assertEqual(self.runs(), 1)

    def test_hook_of_a_detached_deployment_waits_for_a_published_port(self) -> None:
        db = self.program(DATABASE, ports=[f"{self.port}:5432"])
        self.deploy({"services": {"db": db, "web": self.hooked(QUERY, depends_on=["db"])}}, "--detach")
        self.assertEqual(self.runs(), 1)

    def test_service_waits_for_the_port_of_the_file(self) -> None:
        db = self.program(DATABASE, expose=["5432/tcp"])
        file = self.migrated(self.counted(QUERY, depends_on=["db"]), db=db)
        self.assertNotIn("deployed anyway", self.deploy(file).stderr)
        exported = self.swarmctl("stack", "export", self.name).stdout
        self.assertRegex(exported, r"\sexpose:\W+5432")
        del db["expose"]
        for same in (exported, file):
            self.assertEqual(self.deploy(same).stdout.count("Unchanged service"), 3)
        self.assertEqual(self.runs(), 1)

    def test_nothing_else_waits(self) -> None:
        services = {"db": self.program(IDLE, image=EXPOSING), "api": self.program(IDLE, depends_on=["db"])}
        services["web"] = self.hooked("true", depends_on=["api"])
        self.assertNotIn("listen", self.deploy({"services": services}).output)

    def test_dependency_that_never_listens_fails_no_short_timeout(self) -> None:
        worker = self.program(IDLE, depends_on=["db"], restart="on-failure")
        file = {"services": {"db": self.program(IDLE, image=EXPOSING), "worker": worker}}
        said = self.deploy(file, "--timeout=15s").stderr
        self.assertRegex(said, "_db runs, but accepts no connections at port 5432 or 5433; .* deployed anyway")

    def test_broken_hook_runs_once_and_is_rolled_back(self) -> None:
        services = {"db": self.program(SERVER, image=EXPOSING), "web": self.hooked("false", depends_on=["db"])}
        self.fails_with("x-pre-deploy failed", self.deploy, {"services": services}, "--on-failure=rollback")
        self.assertEqual((self.runs(), self.bed.get("/services", filters={"name": [f"{self.name}_db"]})), (1, []))

    def test_status_has_the_output_of_a_migration_without_a_client(self) -> None:
        services = {"migrate": self.program("echo no such table; false", restart="no")}
        services["web"] = self.program(f"echo all is well; {IDLE}")
        self.deploy({"services": services}, "--detach")
        self.fails_with("non-zero exit", self.swarmctl, "stack", "wait", self.name)
        self.becomes(lambda: "no such table" in self.swarmctl("stack", "status", self.name).stdout, True)
        self.assertNotIn("all is well", self.swarmctl("stack", "status", self.name).stdout)


@slow
class SilentDependency(SetUpCase):
    budget_seconds = 120

    def test_only_its_first_start_is_awaited(self) -> None:
        def release(worker: int, web: int) -> str:
            services = {"worker": self.program(IDLE, image=EXPOSING, environment=[f"V={worker}"])}
            services["web"] = self.hooked("true", depends_on=["worker"], environment=[f"V={web}"])
            return self.deploy({"services": services}).output

        self.assertRegex(release(1, 1), "accepts no connections at port 5432 or 5433; .* deployed anyway")
        self.assertNotIn("listen", release(1, 2) + release(2, 3))
        self.assertEqual(self.runs(), 3)


class RepeatedDeployments(SetUpCase):
    budget_seconds = 90

    def test_failed_migration_runs_until_it_has_passed(self) -> None:
        migrate = self.counted("cat /out/go")
        file = self.migrated(migrate)
        self.fails_with("has not completed", self.deploy, file)
        self.assertIn("No such file", self.swarmctl("stack", "status", self.name).stdout)
        self.assertIn("its last run has failed", self.deploy(file, "--dry-run").stdout)
        self.fails_with("has not completed", self.deploy, file)
        self.write("go", "")
        migrate["deploy"] = {"labels": {"replaces": "no task"}}
        self.deploy(file)
        self.deploy(file)
        self.assertEqual(self.runs(), 3)

    def test_rollback_after_a_second_run_repeats_no_earlier_migration(self) -> None:
        self.deploy(self.migrated(self.counted("true")))
        second = {"services": {"migrate": self.counted("cat /out/go", restart="no")}}
        self.fails_with("non-zero exit", self.deploy, second)
        self.write("go", "")
        self.deploy(second)
        self.swarmctl("stack", "rollback", "--to=1", self.name)
        self.assertEqual(self.runs(), 3)

    def test_set_up_that_fails_again_undoes_no_update(self) -> None:
        services = {"seed": self.counted("false", restart="no"), "web": self.program(IDLE)}
        self.fails_with("non-zero exit", self.deploy, {"services": services})
        services["web"]["environment"] = ["V=2"]
        self.fails_with("did not work before it either", self.deploy, {"services": services}, "--on-failure=rollback")
        self.assertEqual(self.runs(), 2)

    def test_stopped_service_starts_without_its_hook(self) -> None:
        file = {"services": {"worker": self.hooked("true", restart="on-failure")}}
        self.deploy(file)
        self.docker("stop", self.container("worker")["ContainerID"])
        self.becomes(lambda: self.tasks(f"{self.name}_worker"), [])
        self.assertIn("it was stopped", self.deploy(file).stdout)
        self.assertEqual((len(self.tasks(f"{self.name}_worker")), self.runs()), (1, 1))

    def test_database_that_has_shut_down_starts_and_a_completed_service_does_not(self) -> None:
        db = {"image": IMAGE, "entrypoint": ["/postgres"], "configs": [{"source": "postgres", "mode": 0o555}]}
        script = self.write("postgres", f"#!/bin/sh\ntrap 'exit 0' TERM; {SERVER}")
        file = {"services": {"db": db, "seed": self.counted(SERVER, restart="on-failure")}}
        file["configs"] = {"postgres": {"file": str(script)}}
        self.deploy(file)

        def running() -> list[int]:
            return [len(self.tasks(f"{self.name}_{key}")) for key in ("db", "seed")]

        self.on("n1", "kill", self.container("db")["PID"], self.container("seed")["PID"])
        self.becomes(running, [0, 0])
        self.deploy(file)
        self.assertEqual((running(), self.runs()), ([1, 0], 1))

    def beside_poller(self, version: int) -> dict[str, Any]:
        poller = self.counted("sleep 4; false", deploy={"restart_policy": {"delay": "1s"}})
        return {"services": {"poller": poller, "web": self.program(IDLE, environment=[f"V={version}"])}}

    def test_update_succeeds_beside_a_service_that_was_failing(self) -> None:
        self.write("runs", "")
        self.deploy(self.beside_poller(1), "--detach")
        self.becomes(lambda: self.runs() > 1, True)
        self.assertIn("poller failed before", self.deploy(self.beside_poller(2), "--timeout=60s").stderr)

    def test_crashing_application_stays_a_failure(self) -> None:
        for version in (1, 2):
            file = self.beside_poller(version)
            file["services"]["poller"]["command"] = ["sh", "-c", "sleep 2; false"]
            self.fails_with("deploy with --detach", self.deploy, file, "--timeout=12s")


class StoppedServices(SetUpCase):
    budget_seconds = 40

    def test_what_a_user_or_a_shutdown_has_stopped_runs_again(self) -> None:
        services = {key: self.program(IDLE, restart="no") for key in ("stopped", "killed", "shut")}
        file = {"services": services | {"seed": self.counted("true", restart="no")}}

        def running() -> list[int]:
            return [len(self.tasks(f"{self.name}_{key}")) for key in services]

        self.deploy(file)
        self.docker("stop", self.container("stopped")["ContainerID"])
        self.docker("kill", "--signal=TERM", self.container("killed")["ContainerID"])
        self.becomes(running, [0, 0, 1])
        self.swarmctl("system", "stop")
        self.kill("n1")
        self.start("n1")
        self.bed.wait_for_nodes()
        said = self.deploy(file).stdout
        for key in ("stopped", "killed"):
            self.assertRegex(said, f"_{key}\\b.*it was stopped")
        self.assertEqual((running(), self.runs()), ([1, 1, 1], 1))
