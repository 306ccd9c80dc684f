"""Deployments take turns, leave a record, and end whole whatever becomes of their client."""

import json
import signal

from deployments import ROLLBACK, DeploymentCase, service

from harness import IMAGE, basic, slow
from harness.forge import Repository
from harness.lab import UnixConnection

NEVER_READY = {"healthcheck": {"test": ["CMD", "false"], "interval": "1s", "start_period": "10m"}}


@basic
class Turns(DeploymentCase):
    at_once, budget_seconds = 4, 150

    def test_leader_completes_the_deployment_of_a_killed_client(self) -> None:
        self.half_deployed(*ROLLBACK).kill()
        self.end_hook()
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual((self.versions(), self.hook_runs()), ({"api": "2", "web": "2"}, 1))
        self.assertIn("x-pre-deploy", self.swarmctl("stack", "export", self.name).stdout)

    def test_leader_rolls_back_after_a_failed_hook_and_a_retry_completes(self) -> None:
        self.half_deployed(*ROLLBACK).kill()
        self.write("fail", "")
        self.end_hook()
        waited = self.swarmctl("stack", "wait", self.name, must_succeed=False)
        self.assertEqual((waited.status, self.outcome()), (2, ("failed", "tasks-failed", True)))
        self.assertEqual(self.versions(), {"api": "1", "web": "1"})
        (self.folder / "fail").unlink()
        self.swarmctl("stack", "retry", self.name)
        self.assertEqual((self.versions(), self.hook_runs()), ({"api": "2", "web": "2"}, 2))

    def test_whole_deployment_outlives_its_client(self) -> None:
        self.deploy({"services": {"api": service(1), "old": service(1)}})
        check = {"test": ["CMD", "test", "-e", "/test/go"], "interval": "1s", "start_period": "10m"}
        api = service(2, healthcheck=check, volumes=[f"{self.folder}:/test"])
        client = self.begin({"api": api}, "--prune", *ROLLBACK)
        self.becomes(self.outcome, ("watching", None, False))
        client.kill()
        self.end_hook()
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(self.versions(), {"api": "2"})

    def test_new_client_does_not_repeat_the_hook_of_a_killed_one(self) -> None:
        self.half_deployed(*ROLLBACK).kill()
        self.end_hook()
        self.deploy({"services": self.second})
        self.assertEqual((self.versions(), self.hook_runs()), ({"api": "2", "web": "2"}, 1))

    def test_interrupted_deployment_frees_the_stack_and_is_not_undone(self) -> None:
        client = self.half_deployed(*ROLLBACK)
        client.send_signal(signal.SIGINT)
        self.assertEqual(client.wait(60), 130)
        self.assertEqual((self.outcome(), self.records()[0]["Turn"]), (("failed", "cancelled", False), "released"))
        self.end_hook()

    def test_second_deployment_waits_for_a_hook_and_then_runs(self) -> None:
        first = self.half_deployed()
        second = self.begin({"api": service(3)})
        self.becomes(lambda: self.records()[0]["Turn"], "queued")
        self.assertEqual(self.versions()["api"], "2")
        self.end_hook()
        self.assertEqual(second.wait(120), 0)
        first.wait(120)
        self.assertEqual(self.versions(), {"api": "3", "web": "2"})

    def test_mend_does_not_wait_for_a_deployment_that_waits_for_tasks(self) -> None:
        web = service(1, depends_on={"db": {"condition": "service_healthy"}})
        first = self.begin({"db": service(1, **NEVER_READY), "web": web}, "--timeout=0", *ROLLBACK)
        self.becomes(self.versions, {"db": "1"})
        self.deploy({"services": {"db": service(2), "web": service(2)}})
        self.assertEqual(first.wait(60), 2)
        self.assertEqual(self.versions(), {"db": "2", "web": "2"})

    def test_leader_watches_a_detached_deployment(self) -> None:
        self.deploy({"services": {"api": service(1)}}, "--detach")
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(len(self.tasks(f"{self.name}_api")), 1)
        self.deploy({"services": {"api": service(2, **NEVER_READY)}}, "--detach", "--timeout=2s")
        self.assertEqual(self.swarmctl("stack", "wait", self.name, must_succeed=False).status, 3)

    def test_exported_stack_runs_its_hook(self) -> None:
        hook = {"x-pre-deploy": {"command": ["sh", "-c", "echo $$V >>/test/runs"], "timeout": "90s"}}
        needs = {"db": {"condition": "service_started", "restart": True, "required": False}}
        web = service(1, volumes=[f"{self.folder}:/test"], depends_on=needs) | hook
        self.deploy({"services": {"db": service(0), "web": web}})
        exported = self.swarmctl("stack", "export", self.name).stdout
        self.assertRegex(exported, r'restart: "true"\s+required: false')
        self.assertNotIn("Updating", self.deploy(exported).stdout)
        self.assertEqual(self.swarmctl("stack", "export", self.name).stdout, exported)
        self.deploy(exported.replace("V=1", "V=2"))
        self.assertEqual((self.folder / "runs").read_text(), "1\n2\n")

    def test_record_has_no_secret_and_viewers_get_no_text(self) -> None:
        hook = {"x-pre-deploy": ["sh", "-c", "cat /run/secrets/key; echo; echo $$V; false"]}
        file = {"services": {"api": service("private", secrets=["key"]) | hook}}
        failed = self.deploy(file | {"secrets": {"key": {"content": "correct-horse"}}}, must_succeed=False)
        self.assertIn("correct-horse", failed.stderr)
        shown = self.swarmctl("stack", "status", self.name).stdout
        self.assertRegex(shown, r"(?s)State: +failed \(tasks-failed\).*hook \w+ +failed.*private")
        self.assertNotIn("correct-horse", shown)
        connection = UnixConnection(f"/proc/{self.lab.daemon('n1')}/root/run/swarm/view/swarm.sock")
        self.addCleanup(connection.close)
        connection.request("GET", f"/stacks/{self.name}/deployments")
        seen = connection.getresponse().read().decode()
        self.assertEqual(json.loads(seen)[0]["Cause"], "tasks-failed")
        self.assertNotIn("private", seen)
        self.assertNotIn("_key", seen)


@slow
class WithoutClient(DeploymentCase):
    at_once, budget_seconds = 4, 150

    def objects(self) -> set[str]:
        filters = {"label": [f"com.docker.stack.namespace={self.name}"]}
        paths = ("/networks", "/secrets", "/configs")
        found = [each for path in paths for each in self.bed.get(path, filters=filters)]
        return {each.get("Spec", each)["Name"].removeprefix(f"{self.name}_").split("-")[0] for each in found}

    def abandon(self, web: dict, *words: object, **sections: dict) -> int:
        """Kills the client before `web` is written, and returns the status of `stack wait`."""
        hook = ["sh", "-c", "until [ -e /test/go ]; do sleep 0.2; done"]
        # A rollback would let a new service with writable data run on for its start period.
        first = service(2, volumes=[f"{self.folder}:/test:ro"]) | {"x-pre-deploy": hook}
        client = self.begin({"api": first, "web": web}, *words, **sections)
        self.becomes(lambda: "api_pre-deploy" in self.versions(), True)
        client.kill()
        self.end_hook()
        return self.swarmctl("stack", "wait", self.name, must_succeed=False).status

    def prune(self, *words: object) -> None:
        secrets = {"former": {"content": "a"}, "unused": {"content": "b"}}
        services = {"web": service(1, secrets=["former"])}
        self.deploy({"services": services, "secrets": secrets, "configs": {"page": {"content": "c"}}})
        label = f"--label=com.docker.stack.namespace={self.name}"
        self.swarmctl("secret", "create", label, f"{self.name}_handmade", "-", input="d")
        self.swarmctl("network", "create", "-d", "overlay", label, f"{self.name}_back")
        self.assertEqual(self.objects(), {"default", "former", "unused", "page", "handmade", "back"})
        self.assertEqual(self.abandon(service(2), "--prune", *words), 0)
        self.assertEqual(self.objects(), {"default", "former", "handmade"})

    def test_leader_prunes(self) -> None:
        self.prune()

    def test_leader_prunes_after_its_watch(self) -> None:
        self.prune(*ROLLBACK)

    def test_rollback_removes_new_objects(self) -> None:
        self.deploy({"services": {"web": service(1)}})
        web = service(2, command="missing", secrets=["key"], networks=["back"])
        self.assertEqual(self.abandon(web, *ROLLBACK, secrets={"key": {"content": "a"}}, networks={"back": {}}), 2)
        self.assertEqual((self.versions(), self.objects()), ({"web": "1"}, {"default"}))
        self.becomes(lambda: len(self.tasks(f"{self.name}_web")), 1)

    def test_renamed_volume_starts_empty_if_asked(self) -> None:
        def web(number: int) -> dict:
            command = ["sh", "-c", "echo $$V >>/data/log; sleep 999"]
            return service(number, command=command, volumes=[f"v{number}:/data"]) | {"x-sticky": True}

        self.deploy({"services": {"web": web(1)}, "volumes": {"v1": {}}})
        second = self.write("second.yml", {"services": {"web": web(2)}, "volumes": {"v2": {}}})
        preview = ("stack", "deploy", "--dry-run", "--resolve-image=never", "-c", second, self.name)
        self.becomes(lambda: "volume use" in self.swarmctl(*preview).stderr, True)
        self.assertEqual(self.abandon(web(2), "--new-volumes", "--timeout=60s", volumes={"v2": {}}), 0)
        self.assertEqual(self.swarmctl("exec", f"{self.name}_web.1", "cat", "/data/log").text, "2")
        self.swarmctl("volume", "inspect", f"{self.name}_v1")


@slow
class Overlaps(DeploymentCase):
    at_once, budget_seconds = 3, 180

    def overlap(self, api: int, web: int) -> None:
        """Deploys while a version that never becomes ready is watched. Both deployments ask for a rollback."""
        self.deploy({"services": {"api": service(1), "web": service(1)}})
        first = self.begin({"api": service(2), "web": service(2, **NEVER_READY)}, "--timeout=25s", *ROLLBACK)
        self.becomes(self.outcome, ("watching", None, False))
        services = {"api": service(api), "web": service(web, **NEVER_READY)}
        second = self.deploy({"services": services}, "--timeout=30s", *ROLLBACK, must_succeed=False)
        self.assertIn(first.wait(120), (2, 3))
        self.assertEqual(self.versions(), {"api": "1", "web": "1"})
        self.assertIn("it is at revision 1 again", second.stderr)

    def test_broken_mend_undoes_both(self) -> None:
        self.overlap(api=3, web=3)

    def test_change_of_another_service_undoes_both(self) -> None:
        self.overlap(api=3, web=2)

    def test_repeated_deployment_has_nothing_to_undo(self) -> None:
        self.overlap(api=2, web=2)

    def test_rollback_by_hand_spares_a_hook_and_keeps_it_out_of_the_history(self) -> None:
        client = self.half_deployed()
        self.swarmctl("stack", "rollback", self.name)
        self.assertEqual(client.wait(60), 2)
        self.assertEqual(self.versions(), {"api": "1", "web": "1", "web_pre-deploy": "2"})
        self.assertNotIn("pre-deploy", self.swarmctl("stack", "history", self.name).stdout)
        self.end_hook()

    def test_overwritten_change_is_warned_of(self) -> None:
        client = self.half_deployed()
        self.swarmctl("service", "update", "-d", "--env-add=X=1", f"{self.name}_web")
        self.end_hook()
        self.assertIn("_web loses the changes", client.communicate(timeout=120)[1])


class Commits(DeploymentCase):
    at_once, budget_seconds = 3, 120

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def follow(self, services: dict) -> None:
        self.repository = Repository(self.forge.folder / self.name)
        self.commit(services)
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=2s")
        self.becomes(lambda: [record["Phase"] for record in self.records()], ["succeeded"])

    def commit(self, services: dict) -> str:
        compose = json.dumps({"services": services, "volumes": {"v": {}}})
        return self.repository.commit({"compose.yml": compose, ".env": "SWARM_DEPLOY_TIMEOUT=20s"})

    def test_broken_commit_is_undone_although_services_are_scaled(self) -> None:
        self.follow({"web": service(1), "worker": service(1)})
        commit = self.commit({"web": service(2, **NEVER_READY), "worker": service(1)})
        self.becomes(self.outcome, ("watching", None, False))
        self.swarmctl("service", "scale", "-d", f"{self.name}_worker=2", f"{self.name}_web=2")
        self.becomes(self.outcome, ("failed", "timed-out", True))
        self.assertEqual((self.versions(), self.records()[0]["Commit"]), ({"web": "1", "worker": "1"}, commit))
        for name in ("web", "worker"):
            self.becomes(lambda name=name: len(self.tasks(f"{self.name}_{name}")), 2)

    @slow
    def test_misspelt_variable_and_removed_env_file_fail_the_wait(self) -> None:
        self.repository = Repository(self.forge.folder / self.name)
        hook = {"x-pre-deploy": {"command": "true", "environment": {"URL": "u:${PW}@db"}}}
        services = {"web": service("${PW:-changeme}") | hook, "db": service(1, profiles=["prod"])}
        services["web"]["env_file"] = [{"path": "web.env", "required": False}]
        files = {"web.env": "X=1", "compose.yml": json.dumps({"services": services | {"old": service("${PW}")}})}
        self.repository.commit(files | {".env": "PW=hunter2\nCOMPOSE_PROFILES=prod"})
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=1h")
        self.swarmctl("stack", "wait", self.name)
        self.repository.commit({"compose.yml": json.dumps({"services": services | {"old": service("${WP}")}})})
        self.swarmctl("git", "sync", "--deploy", self.name)
        waited = self.swarmctl("stack", "wait", self.name, must_succeed=False)
        self.assertEqual((waited.status, self.versions()), (1, {"web": "hunter2", "db": "1", "old": "hunter2"}))
        self.assertIn("old would become empty", waited.stderr)
        self.assertIn("environment.V", self.swarmctl("stack", "status", self.name).stderr)
        self.repository.git("rm", ".env", "web.env")
        commit = self.repository.commit({"compose.yml": json.dumps({"services": services | {"new": service("${PW}")}})})
        self.swarmctl("git", "sync", "--deploy", self.name)
        self.fails_with("held, because", self.swarmctl, "stack", "wait", self.name)
        self.assertIn("The commit lacks the .env", self.swarmctl("git", "inspect", self.name).output)
        self.swarmctl("stack", "approve", self.name, commit)
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(self.versions(), {"web": "changeme", "new": ""})
        warnings = self.swarmctl("git", "inspect", self.name).text
        for loss in ("web would get its default", "web would be cut", "db would be removed", "new would become empty"):
            self.assertIn(loss, warnings)

    def test_unfollow_cancels_the_running_commit(self) -> None:
        self.follow({"web": service(1)})
        self.commit({"web": service(2, **NEVER_READY)})
        self.becomes(self.outcome, ("watching", None, False))
        self.swarmctl("git", "unfollow", self.name)
        self.assertEqual(self.outcome(), ("failed", "cancelled", False))

    def test_failing_neighbour_does_not_undo_a_commit(self) -> None:
        mailer = service(1, command="sh -c 'until [ -e /v/away ]; do sleep 0.5; done; exit 1'", volumes=["v:/v"])
        self.follow({"web": service(1), "mailer": mailer})
        self.swarmctl("exec", f"{self.name}_mailer.1", "touch", "/v/away", must_succeed=False)
        filters = {"service": [f"{self.name}_mailer"]}
        self.becomes(lambda: any(it["Status"].get("Err") for it in self.bed.get("/tasks", filters=filters)), True)
        self.commit({"web": service(2), "mailer": mailer})
        self.becomes(lambda: [record["Phase"] for record in self.records()], ["succeeded"] * 2)
        self.assertEqual(self.versions()["web"], "2")
        self.assertIn("mailer did not work before this commit", "".join(self.records()[0]["Warnings"]))


@slow
class LostManagers(DeploymentCase):
    managers, budget_seconds = 3, 200

    def test_deployment_outlasts_the_leader(self) -> None:
        client = self.half_deployed(*ROLLBACK, node="n2")
        self.kill("n1")
        self.becomes(lambda: self.swarmctl("secret", "create", self.name, "-", input="x", node="n2").status, 0)
        self.end_hook()
        self.assertEqual(client.wait(120), 0, client.stderr.read())
        self.start("n1")
        self.becomes(self.outcome, ("succeeded", None, False))

    def test_deployment_outlasts_client_and_all_managers(self) -> None:
        self.half_deployed(*ROLLBACK).kill()
        for node in self.nodes:
            self.kill(node)
        self.end_hook()
        for node in self.nodes:
            self.start(node)
        self.becomes(self.outcome, ("succeeded", None, False))
        self.assertEqual((self.versions(), self.hook_runs()), ({"api": "2", "web": "2"}, 1))
