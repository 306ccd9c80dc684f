"""A deployment that is stopped, retried or undone leaves a whole stack, and commands tell its true outcome."""

import json
import re
import shutil
import unittest

from deployments import ROLLBACK, DeploymentCase, service

from harness import IMAGE, eventually, slow, wait_for
from harness.forge import Repository

HAPROXY = shutil.which("haproxy", path="/usr/sbin:/usr/local/sbin")
PROXY = """
defaults
  mode http
  timeout connect 1m
  timeout client 10m
  timeout server 10m
listen proxy
  bind unix@{own}
  http-request deny if {{ path_reg /deployments }}
  server swarmd unix@{daemon}
"""


@slow
class StoppedDeployments(DeploymentCase):
    at_once, budget_seconds = 4, 180

    def problems(self) -> list[str]:
        lines = self.swarmctl("status", must_succeed=False).stdout.splitlines()
        return [line for line in lines if re.match(rf"[A-Z]+: .*\b{self.name}[ _]", line)]

    @unittest.skipUnless(HAPROXY, "there is no haproxy: make test-deps")
    def test_proxy_that_blocks_deployments_stops_one_before_any_change(self) -> None:
        own, daemon = self.folder / "proxy.sock", self.bed.socket().removeprefix("unix://")
        self.spawn([HAPROXY, "-db", "-f", self.write("proxy.cfg", PROXY.format(own=own, daemon=daemon))])
        wait_for("the proxy listens", own.exists)
        words = "stack", "deploy", "-c", self.write("compose.yml", {"services": {"web": service(1)}}), self.name
        refused = self.execute(self.lab.swarmctl, "-H", f"unix://{own}", *words, must_succeed=False)
        self.assertEqual((refused.status, self.versions()), (1, {}))
        self.assertRegex(refused.output, r"a proxy at \S+ does not pass POST \S*/deployments: let it pass")
        self.assertNotIn(self.name, self.swarmctl("network", "ls").stdout)

    def test_retry_goes_on_with_the_hook_of_a_cancelled_deployment(self) -> None:
        self.half_deployed()
        self.swarmctl("stack", "cancel", self.name)
        self.end_hook()
        self.swarmctl("stack", "retry", self.name)
        self.assertEqual((self.versions(), self.hook_runs()), ({"api": "2", "web": "2"}, 1))

    def fail_after_hook(self) -> None:
        """`web` crashes until `end_hook`."""
        self.deploy({"services": {"api": service(1), "web": service(1)}})
        web = service(2, command="sh -c '[ -e /test/go ] && exec sleep 999'", volumes=[f"{self.folder}:/test"])
        web |= {"x-pre-deploy": ["sh", "-c", "echo >>/test/runs"], "deploy": {}}
        self.deploy({"services": {"api": service(2), "web": web}}, *ROLLBACK, must_succeed=False)
        self.assertEqual(self.outcome(), ("failed", "tasks-failed", True))

    def test_retry_skips_a_completed_hook(self) -> None:
        self.fail_after_hook()
        self.end_hook()
        self.swarmctl("stack", "retry", self.name)
        self.assertEqual((self.versions(), self.hook_runs()), ({"api": "2", "web": "2"}, 1))

    def test_status_blames_only_the_failed_service(self) -> None:
        self.fail_after_hook()
        self.assertEqual(re.findall(r"update of (\S+)", "".join(self.problems())), [f"{self.name}_web"])

    def test_status_names_the_stack_after_a_failed_hook(self) -> None:
        client = self.half_deployed(*ROLLBACK)
        self.becomes(lambda: self.update_state("api"), "completed")
        self.write("fail", "")
        self.end_hook()
        self.assertEqual(client.wait(120), 2)
        self.assertRegex("\n".join(self.problems()), r"^WARNING: A deployment of stack \S+ has failed.*$")

    def update_state(self, name: str) -> str | None:
        return self.bed.get(f"/services/{self.name}_{name}").get("UpdateStatus", {}).get("State")

    def test_wait_outlasts_the_rollback_of_the_leader(self) -> None:
        self.half_deployed(*ROLLBACK).kill()
        self.write("fail", "")
        self.end_hook()
        waited = self.swarmctl("stack", "wait", self.name, must_succeed=False)
        self.assertEqual((waited.status, self.update_state("api")), (2, "rollback_completed"))

    def test_deployment_of_a_removed_user_is_undone(self) -> None:
        self.bed.on("n1", "swarmctl", "image", "push", IMAGE)
        invitation = re.findall(r"SWMINV\S+", self.swarmctl("user", "add", "ann", "--deploy", self.name).output)[0]
        own = ("env", f"DOCKER_CONFIG={self.folder}", self.lab.swarmctl)
        eventually(lambda: self.execute(*own, "context", "add", "ann", invitation))
        self.deploy({"services": {"api": service(1), "web": service(1)}})
        web = service(2) | {"x-pre-deploy": ["sh", "-c", "until [ -e /go ]; do sleep 0.2; done"]}
        # This deployment pins the image, for which `api` would otherwise await the hook.
        web["depends_on"] = ["api"]
        path = self.write("second.yml", {"services": {"api": service(2), "web": web}})
        words = (*own, "--context", "ann", "stack", "deploy", "-c", path, *ROLLBACK, self.name)
        self.spawn(list(map(str, words)))
        self.becomes(self.versions, {"api": "2", "web": "1", "web_pre-deploy": "2"})
        self.becomes(lambda: len(self.tasks(f"{self.name}_web_pre-deploy")), 1)
        self.swarmctl("user", "rm", "ann")
        hook = self.tasks(f"{self.name}_web_pre-deploy")[0]["ID"]
        self.swarmctl("exec", hook, "touch", "/go", must_succeed=False)
        self.assertIn("was removed", self.swarmctl("stack", "wait", self.name, must_succeed=False).stderr)
        self.assertEqual((self.versions(), self.outcome()), ({"api": "1", "web": "1"}, ("failed", "refused", True)))

    def test_removal_of_the_stack_cancels_its_deployment(self) -> None:
        self.half_deployed(*ROLLBACK).kill()
        self.swarmctl("stack", "rm", self.name)
        self.assertEqual((self.versions(), self.outcome()), ({}, ("failed", "cancelled", False)))

    def test_removal_by_docker_cancels_it_too(self) -> None:
        self.half_deployed(*ROLLBACK).kill()
        self.docker("stack", "rm", self.name)
        self.assertEqual((self.versions(), self.outcome()), ({}, ("failed", "cancelled", False)))


class CommitCase(DeploymentCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def follow(self, services: dict, files: dict | None = None) -> None:
        self.repository = Repository(self.forge.folder / self.name)
        commit = self.repository.commit({"compose.yml": json.dumps({"services": services})} | (files or {}))
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=1h")
        self.assert_deployed(commit)

    def sync(self, services: dict, files: dict | None = None) -> str:
        commit = self.repository.commit({"compose.yml": json.dumps({"services": services})} | (files or {}))
        self.swarmctl("git", "sync", self.name)
        return commit

    def source(self) -> dict:
        return self.bed.get(f"/stacks/{self.name}/source")

    def assert_deployed(self, commit: str) -> None:
        def has_ended() -> bool:
            view = self.source()
            newest = view.get("Attempt") or view.get("Deployed", {})
            return view["State"] != "deploying" and newest.get("Commit") == commit

        self.becomes(has_ended, True)
        self.assertEqual(self.source()["State"], "deployed", self.source().get("Why"))


@slow
class CommitOutcomes(CommitCase):
    at_once, budget_seconds = 2, 150

    def test_wait_after_sync_is_for_the_new_commit(self) -> None:
        self.follow({"web": service(1)})
        self.forge.stalled.add(self.name)
        self.sync({"web": service(2)})
        early = self.swarmctl("stack", "wait", "--timeout=1s", self.name, must_succeed=False)
        self.forge.stalled.remove(self.name)
        self.assertEqual(early.status, 3, early.output)
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(self.versions(), {"web": "2"})
        commit = self.sync({"web": service(2)}, {"README": "words"})
        self.assertIn(commit[:12], self.swarmctl("stack", "wait", self.name).stdout)
        self.repository.git("branch", "-m", "other")
        self.swarmctl("git", "sync", self.name)
        self.assertEqual(self.swarmctl("stack", "wait", self.name, must_succeed=False).status, 1)

    def test_rollback_skips_what_a_cancelled_commit_has_left(self) -> None:
        self.follow({"api": service(1), "web": service(1)})
        self.sync({"api": service(2), "web": service(2) | {"x-pre-deploy": "sleep 999"}})
        self.becomes(self.versions, {"api": "2", "web": "1", "web_pre-deploy": "2"})
        self.becomes(lambda: self.bed.get(f"/services/{self.name}_api")["UpdateStatus"]["State"], "completed")
        self.swarmctl("stack", "cancel", self.name)
        self.swarmctl("service", "rm", f"{self.name}_web_pre-deploy")
        self.assert_deployed(self.sync({"api": service(3), "web": service(3)}))
        self.swarmctl("stack", "rollback", self.name)
        self.assertEqual(self.versions(), {"api": "1", "web": "1"})
        self.assertIsNone(self.source()["Deployed"].get("Warnings"))
        history = self.swarmctl("stack", "history", "--format", "{{.Revision}}{{.Status}}", self.name)
        self.assertEqual(history.text.split(), ["4", "3", "2partial", "1"])


@slow
class DeliberateCommits(CommitCase):
    """Commits that spell their changes out are not held."""

    at_once, budget_seconds = 3, 180

    def test_env_file_moves_into_the_compose_file(self) -> None:
        services = {"web": service("${MODE}"), "db": service(1, profiles=["prod"])}
        self.follow(services, {".env": "MODE=live\nCOMPOSE_PROFILES=prod"})
        self.repository.git("rm", ".env")
        self.assert_deployed(self.sync({"web": service("${MODE:-live}"), "db": service(1)}))
        self.assertEqual(self.versions(), {"web": "live", "db": "1"})

    def test_default_and_profile_change_while_an_unrelated_env_file_goes(self) -> None:
        self.follow({"web": service("${LEVEL:-1}"), "mail": service(1)}, {".env": "UNUSED=1"})
        self.repository.git("rm", ".env")
        self.assert_deployed(self.sync({"web": service("${LEVEL:-2}"), "mail": service(1, profiles=["debug"])}))
        self.assertEqual(self.versions(), {"web": "2"})

    def test_emptied_env_file_ends_a_profile_and_a_value(self) -> None:
        services = {"web": service("${LOG:-info}"), "mail": service(1, profiles=["debug"])}
        self.follow(services, {".env": "LOG=debug\nCOMPOSE_PROFILES=debug"})
        self.assert_deployed(self.sync(services, {".env": ""}))
        self.assertEqual(self.versions(), {"web": "info"})

    def test_service_is_replaced_by_one_with_an_unset_variable(self) -> None:
        self.follow({"web": service(1), "mail": service(1)})
        worker = service("${NEVER}", env_file=[{"path": ".env.local", "required": False}])
        self.assert_deployed(self.sync({"web": service(1), "worker": worker}))
        self.assertEqual(self.versions(), {"web": "1", "worker": ""})

    def test_hook_loses_a_variable_and_a_flag(self) -> None:
        def web(version: int, **environment: str) -> dict:
            return {"web": service(version) | {"x-pre-deploy": {"command": "true", "environment": environment}}}

        self.follow(web(1, SEED="${SEED}", FLAGS="-v ${NEVER}", STEP="${STEP:-1}"), {".env": "SEED=1"})
        self.repository.git("rm", ".env")
        self.assert_deployed(self.sync(web(2, FLAGS="${NEVER}", STEP="${STEP:-2}")))
        self.assertEqual(self.versions(), {"web": "2"})

    def test_deleted_lines_and_optional_env_file_give_the_defaults(self) -> None:
        web = service("${LOG:-info}", command="sleep ${TIME:-999}", env_file=[{"path": "web.env", "required": False}])
        services = {"web": web, "mail": service(1, profiles=["debug"])}
        self.follow(services, {".env": "LOG=debug\nTIME=888\nCOMPOSE_PROFILES=debug", "web.env": "X=1"})
        self.repository.git("rm", "web.env")
        self.assert_deployed(self.sync(services, {".env": ""}))
        self.assertEqual(self.versions(), {"web": "info"})

    def test_first_commit_edits_a_command_that_has_a_default(self) -> None:
        self.deploy({"services": {"web": service(1, command="env A=1 sleep ${TIME:-999}")}})
        self.follow({"web": service(2, command="sleep ${TIME:-999}")})


@slow
class LostValues(CommitCase):
    """A value that a user has given does not fall back to a default."""

    at_once, budget_seconds = 3, 120

    def hold(self) -> str:
        waited = self.swarmctl("stack", "wait", self.name, must_succeed=False)
        self.assertIn("held, because", waited.output)
        return waited.output

    def take_over(self, files: dict[str, dict]) -> str:
        texts = {name: json.dumps({"services": services}) for name, services in files.items()}
        options = [f"--compose-file={self.write(name, text).name}" for name, text in texts.items()]
        self.swarmctl("stack", "deploy", *options, self.name, PW="hunter2")
        Repository(self.forge.folder / self.name).commit(texts)
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), *options)
        return self.hold()

    def test_defaults_in_commands_and_hooks_hold_the_first_commit(self) -> None:
        hook = {"command": ["true", "${PW:-changeme}"], "environment": ["URL=u:${PW:-changeme}@db"]}
        web = service(1, command="sh -c 'sleep 999' --password=${PW:-changeme}") | {"x-pre-deploy": hook}
        web["healthcheck"] = {"test": 'true -a "${PW:-}"', "interval": "1s"}
        reasons = self.take_over({"compose.yml": {"web": web}})
        for field in ("command", "healthcheck.test", "x-pre-deploy.command", "x-pre-deploy.environment.URL"):
            self.assertIn(f" {field} of service", reasons)

    def test_variable_in_merged_lists_holds_the_first_commit(self) -> None:
        files = {"compose.yml": {"web": service("${PW}")}, "prod.yml": {"web": {"environment": ["X=1"]}}}
        self.assertIn("environment.V", self.take_over(files))

    def test_deleted_env_file_holds_for_a_value_by_hand_and_for_its_own(self) -> None:
        services, name = {"web": service("${PW:-changeme}")}, f"{self.name}_web"
        self.follow(services, {".env": "PW=committed"})
        self.swarmctl("service", "update", "--env-add=V=hunter2", name)
        self.repository.git("rm", ".env")
        self.sync(services)
        self.assertIn("would get its default", self.hold())
        self.swarmctl("service", "update", "--env-add=V=committed", name)
        commit = self.sync(services, {"README": "words"})
        self.assertIn("would get its default", self.hold())
        self.swarmctl("stack", "approve", self.name, commit)
        self.swarmctl("stack", "wait", self.name)
        self.assertIn("would get its default", self.source()["Deployed"]["Warnings"][0])
