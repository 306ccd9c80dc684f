"""A release follows its migration, ignores scheduled runs, and ends the same way for each kind of client."""

import shlex

from deployments import ROLLBACK, DeploymentCase, service

from harness import IMAGE, slow

CRASH = {"command": "false"}


class Migrations(DeploymentCase):
    at_once, budget_seconds = 4, 180

    def release(self, version: int, **services: dict) -> dict:
        """A file whose services all get a new image."""
        image = f"{self.name}:{version}"
        self.docker("tag", IMAGE, image)
        return {"services": {name: service(version, image=image) | more for name, more in services.items()}}

    def test_worker_keeps_its_image_until_the_migration_has_passed(self) -> None:
        web = {"x-pre-deploy": ["sh", "-c", "[ $$V != 2 ]"]}
        self.deploy(self.release(1, celery={}, web=web), "--detach")
        failed = self.deploy(self.release(2, beat={}, celery={}, web=web), must_succeed=False)
        self.assertEqual((failed.status, self.versions()), (2, {"celery": "1", "web": "1"}))
        self.deploy(self.release(3, beat={}, celery={}, web=web), "--detach")
        self.assertEqual(set(self.versions().values()), {"3"})

    def test_worker_with_the_same_build_waits_too(self) -> None:
        for version in 1, 2:
            self.write("Dockerfile", f"FROM {IMAGE}\nRUN echo {version} >/version\n")
            worker = service(version, build=".")
            del worker["image"]
            file = {"services": {"celery": worker, "web": worker | {"x-pre-deploy": "grep 1 /version"}}}
            result = self.deploy(file, "--build", "--detach", must_succeed=version == 1)
        self.assertEqual((result.status, self.versions()), (2, {"celery": "1", "web": "1"}))
        self.deploy({"services": {"celery": worker}}, "--detach")
        history = self.command("swarmctl", "stack", "history", self.name)
        at_terminal = self.execute("script", "-qec", f"stty cols 500; {shlex.join(history)}")
        self.assertRegex(at_terminal.stdout, r"sha256:\w{12} →")
        self.assertRegex(self.execute(*history).stdout, r"sha256:\w{64} →")
        self.assertRegex(self.swarmctl("stack", "history", "--no-trunc", self.name).stdout, r"sha256:\w{64} →")

    def test_worker_that_ignores_a_migration_service_gets_a_hint(self) -> None:
        after = {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
        parts = {"db": {}, "migrate": {"depends_on": ["db"]}, "web": after, "beat": {"depends_on": ["web"]}}
        for celery, hints in ({}, 1), (after, 0):
            path = self.write("compose.yml", self.release(1, celery=celery, **parts))
            output = self.swarmctl("stack", "config", "--strict", "-c", path).stderr
            self.assertEqual([output.count(text) for text in ("reaches", "reaches celery before")], [hints] * 2)

    def test_dependency_of_a_hook_still_goes_first(self) -> None:
        parts = {"api": {}, "cache": {"depends_on": ["api"]}, "web": {"depends_on": ["cache"], "x-pre-deploy": "true"}}
        for version in 1, 2:
            output = self.deploy(self.release(version, **parts), "--detach").stdout
            self.assertRegex(output, r"(?s)ing service \S+_api.*ing service \S+_cache.*Running x-pre-deploy")

    def test_output_of_a_hook_is_shown_and_kept(self) -> None:
        for version in 1, 2:
            web = service(version, command="sh -c 'echo serving; sleep 999'")
            web["x-pre-deploy"] = ["sh", "-c", "echo $$((V + 40)) rows"]
            output = self.deploy({"services": {"web": web}}).stdout
            self.assertRegex(output, rf"\n\S.*\n  4{version} rows\n\S+_pre-deploy: 1 complete")
        self.assertRegex(self.swarmctl("stack", "logs", self.name).stdout, r"(?s)41 rows.*42 rows")

    def test_scheduled_run_holds_nothing_up(self) -> None:
        def file(version: int) -> dict:
            export = service(version, deploy={}) | {"x-schedule": "0 3 29 2 *"}
            return {"services": {"export": export, "web": service(version, depends_on=["export"])}}

        self.assertNotIn("deployed anyway", self.deploy(file(1)).stderr)
        self.swarmctl("service", "run", "--detach", f"{self.name}_export")
        self.becomes(lambda: "Running" in self.swarmctl("service", "ps", f"{self.name}_export").stdout, True)
        self.assertIn("a run is under way", self.deploy(file(2), "--timeout=60s", *ROLLBACK).stdout)

    def test_only_the_service_that_crashes_goes_back_unless_the_command_says_otherwise(self) -> None:
        broken = {"services": {"api": service(2), "web": service(2, **CRASH)}}
        for options, api, web in ((), "2", "1"), (ROLLBACK, "1", "1"), (["--on-failure=keep"], "2", "2"):
            self.deploy({"services": {"api": service(1), "web": service(1)}})
            self.assertEqual(self.deploy(broken, *options, must_succeed=False).status, 2)
            self.assertEqual(self.versions(), {"api": api, "web": web})

    def test_default_leaves_a_task_that_waits_for_a_choice_of_data(self) -> None:
        def file(volume: str) -> dict:
            db = service(volume, command="sh -c 'echo >>/d/rows; sleep 999'", volumes=[f"{volume}:/d"])
            return {"services": {"db": db | {"x-sticky": True}}, "volumes": {volume: {}}}

        self.deploy(file("old"))
        self.assertIn(f"volume use {self.name}_db.1 --empty", self.deploy(file("new"), must_succeed=False).stderr)
        self.swarmctl("volume", "use", f"{self.name}_db.1", "--empty")
        self.assertEqual(self.versions(), {"db": "new"})

    @slow
    def test_service_goes_back_without_a_client(self) -> None:
        self.deploy({"services": {"old": service(1), "web": service(1)}})
        for web, status, versions in (service(2, **CRASH), 2, {"web": "1"}), (service(3), 0, {"web": "3"}):
            self.deploy({"services": {"web": web}}, "--detach", "--prune")
            waited = self.swarmctl("stack", "wait", self.name, must_succeed=False)
            self.assertEqual((waited.status, self.versions()), (status, versions))

    @slow
    def test_repetition_rolls_back_what_a_killed_client_began(self) -> None:
        self.deploy({"services": {"web": service(1)}})
        services = {"web": service(2, **CRASH) | {"x-pre-deploy": "sleep 5"}}
        client = self.begin(services, *ROLLBACK)
        self.becomes(self.versions, {"web": "1", "web_pre-deploy": "2"})
        client.kill()
        repeated = self.deploy({"services": services}, *ROLLBACK, must_succeed=False)
        self.assertEqual(repeated.status, 2)
        # The leader goes on with the first deployment, and undoes it after the second one.
        self.becomes(self.versions, {"web": "1"})
