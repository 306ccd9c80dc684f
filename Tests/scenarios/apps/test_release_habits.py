"""How people release new versions, run CI jobs, and repair services by hand."""

import json

from habits import APP, DATABASE, HabitCase, with_docker
from harness import IMAGE


class ReleaseHabits(HabitCase):
    managers, workers, budget_seconds, at_once = 1, 0, 120, 6

    @with_docker
    def test_green_stack_takes_over_from_blue(self) -> None:
        uploads, green = {"name": self.data}, f"{self.name}-green"
        self.begin(uploads)
        self.up(stack=green, volume=uploads, web=self.service("v1", port=self.other_port))
        self.shows("v1: v1", self.other_port)
        self.assertEqual(self.page(), "v1: v1")
        self.down()
        self.up(stack=green, volume=uploads, web=self.service("v2"))
        self.shows("v2: v1 v2")

    def test_blue_and_green_services_share_uploads(self) -> None:
        for colour, port in (("blue", self.port), ("green", self.other_port)):
            options = [f"--name={self.name}-{colour}", f"--publish={port}:80", f"--mount=src={self.data},dst=/data"]
            self.type("service", "create", "--no-resolve-image", "--init", "--env=V=v1", *options, APP)
            self.shows("v1: v1", port)
            self.settle(f"{self.name}-{colour}")
        self.assertEqual(self.page(), "v1: v1")

    @with_docker
    def test_twin_is_added_to_the_stack(self) -> None:
        self.begin()
        self.up(web=self.service("v1"), twin=self.service("v1", port=self.other_port))
        self.shows("v1: v1", self.other_port)
        self.assertEqual(self.page(), "v1: v1")

    def test_canary_comes_and_goes(self) -> None:
        self.begin()
        self.up(web=self.service("v1"), canary=self.service("v2", port=self.other_port))
        self.shows("v2: v1 v2", self.other_port)
        self.assertEqual(self.page(), "v1: v1")
        self.up("--prune", web=self.service("v2"))
        self.shows("v2: v1 v2")
        self.assertEqual(self.type("stack", "services", "--format={{.Name}}", self.name).text, self.web)

    def test_next_version_listens_on_another_port(self) -> None:
        self.begin()
        self.up(web=self.service("v2", environment={"PORT": "8080"}, ports=[f"{self.port}:8080"]))
        self.shows("v2: v1 v2")

    def test_server_becomes_a_worker_without_ports(self) -> None:
        self.begin()
        self.up(web=self.service("v2", ports=[], command="sleep 9999"))
        self.assertEqual(self.type("exec", self.container(self.web), "sh", "-c", "echo $V /data/*").text, "v2 /data/v1")

    def test_rollback_and_forward_again(self) -> None:
        self.begin()
        self.update("--env-add=V=v2")
        for version in ("v1", "v2"):
            self.type("service", "rollback", self.web)
            self.shows(f"{version}: v1 v2")

    @with_docker
    def test_database_service_is_renamed(self) -> None:
        self.begin(image=DATABASE)
        self.up("--prune", db=self.service("v2", DATABASE, port=self.other_port))
        self.shows("v2: v1 v2", self.other_port)

    def test_stack_is_renamed_and_keeps_its_database(self) -> None:
        self.begin(image=DATABASE)
        self.down()
        self.up(
            stack=f"{self.name}-new", volume={"name": self.data, "external": True}, web=self.service("v2", DATABASE)
        )
        self.shows("v2: v1 v2")

    @with_docker
    def test_password_is_rotated(self) -> None:
        self.begin(image=DATABASE)
        old, new = f"{self.name}-old", f"{self.name}-new"
        for secret, words in ((old, []), (new, [f"--secret-rm={old}"])):
            self.type("secret", "create", secret, "-", input=secret)
            self.update(*words, f"--secret-add=source={secret},target=password")
        self.type("secret", "rm", old)
        self.assertEqual(self.type("exec", self.container(self.web), "cat", "/run/secrets/password").text, new)

    @with_docker
    def test_ci_job_reuses_its_stack_name(self) -> None:
        for run in ("run1", "run2"):
            self.up(web=self.service(run, DATABASE))
            self.shows(f"{run}: {run}")
            self.settle(self.web)
            self.down()
            self.remove_volume(self.data)

    def test_two_ci_jobs_share_a_package_cache(self) -> None:
        cache = {"name": f"{self.name}-packages"}
        self.begin(cache)
        self.by_hand("touch /cache/package", f"{cache['name']}:/cache")
        self.up(stack=f"{self.name}-2", volume=cache, web=self.service("v1", port=self.other_port))
        self.shows("v1: package v1", self.other_port)
        self.assertEqual(self.page(), "v1: v1")

    def test_migration_job_writes_beside_the_database(self) -> None:
        self.begin(image=DATABASE)
        options = [f"--name={self.name}-job", "--mode=replicated-job", f"--mount=src={self.data},dst=/data"]
        self.type("service", "create", "--no-resolve-image", *options, IMAGE, "touch", "/data/migrated")
        self.update("--force")
        self.shows("v1: migrated v1")

    @with_docker
    def test_entrypoint_sleeps_during_a_repair(self) -> None:
        self.begin()
        self.update("--entrypoint=sleep", "--args=9999")
        self.type("exec", self.container(self.web), "touch", "/data/repaired")
        self.type("service", "rollback", "--detach", self.web)
        self.shows("v1: repaired v1")

    def test_compose_file_says_sleep_during_a_repair(self) -> None:
        self.begin()
        self.up(web=self.service("v1", command="sleep 9999"))
        self.type("exec", self.container(self.web), "touch", "/data/repaired")
        self.up(web=self.service("v1"))
        self.shows("v1: repaired v1")

    @with_docker
    def test_stuck_container_is_killed(self) -> None:
        self.begin(image=DATABASE)
        container = self.container(self.web)
        self.type("exec", container, "sh", "-c", "touch $DATA/later")
        self.type("kill", container)
        self.shows("v1: later v1")

    def test_deployment_replaces_a_hot_fix(self) -> None:
        self.begin()
        self.update(
            "--env-add=V=fix", f"--publish-add={self.other_port}:80", f"--mount-add=src={self.name}-dumps,dst=/dumps"
        )
        self.shows("fix: fix v1", self.other_port)
        self.type("exec", self.container(self.web), "touch", "/dumps/core")
        self.settle(self.web)
        self.up(web=self.service("v2"))
        self.shows("v2: fix v1 v2")


class ScriptHabits(HabitCase):
    """What scripts and one-time services rely on."""

    managers, workers, budget_seconds, at_once = 1, 0, 40, 4

    def test_finished_imports_do_not_run_again(self) -> None:
        def once(key: str, work: str, **keys: str) -> dict[str, object]:
            command = ["sh", "-c", f"{work}; echo {key} >>/out/rows"]
            return {"image": IMAGE, "command": command, "volumes": [f"{self.folder}:/out"]} | keys

        def ports() -> list[list[int]]:
            tasks = self.tasks(f"{self.name}_load") + self.tasks(f"{self.name}_seed")
            return [task["Status"]["ContainerStatus"].get("ListeningPorts", [0]) for task in tasks]

        wait = "until [ -e /out/go ]; do sleep 0.1; done"
        services = {
            "db": self.service("v1"),
            "load": once("load", f"httpd -p 4040; {wait}", restart="on-failure"),
            "seed": once("seed", wait, restart="no", network_mode="service:db"),
            "web": self.service("v1", ports=[], volumes=[], depends_on=["db", "seed"]),
        }
        self.up("--detach", **services)
        self.becomes(lambda: [bool(found) for found in ports()], [True, True])
        self.write("go", "")
        self.becomes(ports, [])
        self.assertEqual(self.up(**services).stdout.count("Unchanged service"), len(services))
        self.assertEqual(sorted((self.folder / "rows").read_text().split()), ["load", "seed"])

    def test_hook_follows_a_dependency_that_listens_at_another_port(self) -> None:
        db = self.service("v1", ports=[], volumes=[], environment={"PORT": "6000"}, expose=["5432"])
        web = self.service("v1", depends_on=["db"]) | {"x-pre-deploy": ["true"]}
        self.assertNotIn("deployed anyway", self.up("--timeout=20s", db=db, web=web).output)

    def test_cron_gets_no_mail_for_advice(self) -> None:
        self.up(web=self.service("v1"), twin=self.service("v1", port=self.other_port))
        self.becomes(lambda: self.data in self.type("status", "--json", must_succeed=False).stdout, True)
        for words in (["status"], ["status", "--since=1h"]):
            self.assertEqual(self.type(*words, must_succeed=False).stderr, "")

    def test_volume_is_inspected_beside_a_container_of_its_name(self) -> None:
        self.up(web=self.service("v1", container_name=self.data))
        for tool, *words in (["swarmctl"], ["docker", "volume"]):
            self.assertIn("Mountpoint", json.loads(self.client(tool, *words, "inspect", self.data).text)[0])
