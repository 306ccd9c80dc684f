"""A stored variable has one value in all services, whether they read it by `${NAME}` or by `env_file: .env`."""

import json
import shutil
import unittest

from git import GitCase

from harness import IMAGE
from harness.forge import Repository
from harness.sops import encrypted
from harness.upgrades import ReleaseCase

IDLE = {"image": IMAGE, "deploy": {"replicas": 0}}
RUNNING = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL"}
RUNNING |= {"deploy": {"update_config": {"monitor": "100ms"}}}
DOT_ENV = "PW=from-the-line\nURL=db://${PW}\n"
STOP = "the stored variable PW would replace the running value"


def layout(base: dict = IDLE, **app: object) -> dict:
    """An application that reads .env, and its database, which names the password."""
    return {"services": {"app": base | {"env_file": ".env"} | app, "db": base | {"environment": {"DB_PW": "${PW}"}}}}


class LinesCase(GitCase):
    def store(self, *words: object, stack: str = "", **options: object) -> str:
        return self.swarmctl("stack", "env", "set", stack or self.name, *words, **options).output

    def values(self, service: str, stack: str = "") -> dict[str, str]:
        spec = self.bed.get(f"/services/{stack or self.name}_{service}")["Spec"]["TaskTemplate"]["ContainerSpec"]
        return dict(line.split("=", 1) for line in spec["Env"])

    def assert_all_have(self, value: str, stack: str = "") -> None:
        self.assertEqual(self.values("app", stack), {"PW": value, "URL": f"db://{value}"})
        self.assertEqual(self.values("db", stack), {"DB_PW": value})


class DotEnvLines(LinesCase):
    at_once, budget_seconds = 4, 45

    def test_folder_and_kept_files_give_all_services_the_stored_value(self) -> None:
        self.write(".env", DOT_ENV)
        self.write("own.env", "PW=its-own\n")
        file = layout()
        file["services"]["own"] = IDLE | {"env_file": [".env", "own.env"]}
        file["services"]["fixed"] = IDLE | {"env_file": ".env", "environment": {"PW": "fixed"}}
        self.deploy(file)
        said = self.store("PW=zebra-one", "--deploy")
        self.assert_all_have("zebra-one")
        said += self.store("PW=zebra-two") + self.deploy(file, "--dry-run").output + self.deploy(file).output
        self.assert_all_have("zebra-two")
        self.assertEqual([self.values(service)["PW"] for service in ("own", "fixed")], ["its-own", "fixed"])
        self.assertNotIn("zebra", said + self.swarmctl("stack", "history", "--diff=1..3", self.name).output)
        labels = self.bed.get(f"/services/{self.name}_app")["Spec"]["Labels"]
        self.assertIn("environment.PW,environment.URL", labels.values())
        self.deploy(file, PW="from-the-shell")
        self.assert_all_have("from-the-shell")
        self.store("PW=from-the-line", "--deploy")
        self.assert_all_have("from-the-line")

    def test_variable_that_only_env_file_passes_on_counts_as_used(self) -> None:
        self.write(".env", "LEVEL=info\n")
        file = {"services": {"app": IDLE | {"env_file": [{"path": "./.env", "format": "raw"}]}}}
        self.deploy(file)
        self.assertIn("No service gets OTHER:", self.store("LEVEL=debug", "OTHER=1", "--deploy"))
        self.assertEqual(self.values("app"), {"LEVEL": "debug"})
        self.assertIn("not used: OTHER\n", self.deploy(file).output)
        self.swarmctl("stack", "env", "rm", self.name, "LEVEL")
        self.deploy(file)
        self.assertEqual(self.values("app"), {"LEVEL": "info"})

    def test_encrypted_line_is_overridden_too(self) -> None:
        self.write(".env", encrypted("app.env", self.swarmctl("stack", "key", self.name).text))
        file = {"services": {"app": IDLE | {"env_file": ".env"}}}
        self.deploy(file)
        before = self.values("app")
        for password in ("zebra-one", "zebra-two"):
            self.assertNotRegex(self.store(f"PASSWORD={password}", "--deploy"), "zebra|horse")
            self.assertEqual(self.values("app"), before | {"PASSWORD": password})
        self.assertNotIn("Updating", self.deploy(file).output)

    def test_env_files_of_an_include_and_of_the_command_count_as_dot_env(self) -> None:
        self.write("part/.env", DOT_ENV)
        self.write("part/compose.yml", layout())
        self.write("live.env", "PW=from-the-option\n")
        file = {"include": ["part/compose.yml"], "services": {"live": IDLE | {"env_file": "live.env"}}}
        self.deploy(file, "--env-file", "live.env")
        self.store("PW=zebra-one", "--deploy")
        self.assert_all_have("zebra-one")
        self.assertEqual(self.values("live"), {"PW": "zebra-one"})

    def test_service_that_begins_to_read_dot_env_keeps_its_value_until_the_user_decides(self) -> None:
        for name in (".env", "app.env"):
            self.write(name, DOT_ENV)
        self.store("PW=zebra-one")
        self.deploy(layout(env_file="app.env"))
        self.fails_with(STOP, self.deploy, layout())
        self.assertEqual(self.values("app")["PW"], "from-the-line")
        self.deploy(layout(), "--allow-loss")
        self.assert_all_have("zebra-one")

    def test_followed_branch_in_a_subfolder_is_deployed_again(self) -> None:
        files = {"deploy/compose.yml": json.dumps(layout(env_file="../.env"))}
        files[".env"] = DOT_ENV + "COMPOSE_FILE=deploy/compose.yml\n"
        commit = Repository(self.forge.folder / self.name).commit(files)
        self.follow(self.forge.url(self.name))
        self.await_commit(commit)
        self.store("PW=zebra-one")
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual([self.values("app")["PW"], self.values("db")["DB_PW"]], ["zebra-one", "zebra-one"])

    def test_deployers_value_reaches_no_service_that_needs_an_administrator(self) -> None:
        self.bed.enrol("ann", "--deploy", self.name)
        self.write(".env", DOT_ENV)
        self.deploy(layout())
        self.execute(*self.command_of("ann", "swarmctl", "stack", "env", "set", self.name, "PW=from-ann"))
        self.fails_with("a deployer has stored PW", self.deploy, layout(privileged=True))
        self.deploy(layout())
        self.assert_all_have("from-ann")

    @unittest.skipUnless(shutil.which("docker-compose"), "there is no docker-compose: make client-deps")
    def test_return_to_compose_and_the_next_take_over_name_the_stored_variable(self) -> None:
        sleeper = {"image": IMAGE, "command": "sleep 999", "init": True}
        self.write("docker-compose.yml", layout(sleeper))
        up = ("docker-compose", "-H", self.bed.socket("n1"), "up", "-d")
        migrate = ("migrate", "compose", "--from", self.bed.socket("n1"), self.name)
        # This value is also a part of the stack's own labels, and equals what the containers have.
        self.store(f"URL={self.name}")
        self.write(".env", f"PW=from-the-line\nURL={self.name}\n")
        self.execute(*up)
        self.swarmctl(*migrate, "--take-over")
        self.store("PW=zebra-one")
        self.assertIn("stay here: PW, URL.", self.swarmctl(*migrate, "--back").stderr)
        refusal = self.swarmctl(*migrate, "--take-over", must_succeed=False).stderr
        self.assertIn("the stored variable PW overrides .env", refusal)
        self.assertNotIn("variable URL", refusal)
        self.assertNotIn("zebra", refusal)
        self.swarmctl("stack", "env", "rm", self.name, "PW")
        self.swarmctl(*migrate)


class DotEnvLinesAfterAnUpgrade(ReleaseCase, LinesCase):
    """Under 0.9.0 the databases have got the stored password, and their applications the line of .env."""

    version, is_story, budget_seconds, checks_rest = "0.9.0", True, 45, False

    def deploy_folder(self, stack: str, *words: object, **options: object):
        file = self.bed.work / stack / "compose.yml"
        return self.swarmctl("stack", "deploy", "--resolve-image=never", "-c", file, *words, stack, **options)

    def test_stacks_are_deployed_by_the_last_release(self) -> None:
        for stack in ("same", "stops", "set", "at-once", "unused"):
            file = layout(RUNNING if stack == "same" else IDLE)
            if stack == "unused":
                del file["services"]["db"]
            self.write(f"../{stack}/.env", DOT_ENV)
            path = self.write(f"../{stack}/compose.yml", file).resolve()
            self.old_swarmctl("stack", "env", "set", stack, "PW=from-the-line" if stack == "same" else "PW=zebra-old")
            self.old_swarmctl("stack", "deploy", "--resolve-image=never", "-c", path, stack)
            self.assertEqual(self.values("app", stack)["PW"], "from-the-line")
        commit = Repository(self.forge.folder / "branch").commit({"compose.yml": json.dumps(layout()), ".env": DOT_ENV})
        self.old_swarmctl("stack", "env", "set", "branch", "PW=zebra-old")
        self.old_swarmctl("git", "follow", "branch", self.forge.url("branch"))
        self.await_commit(commit, "branch")
        self.upgrade("n1")

    def test_stored_copy_of_a_line_replaces_no_task(self) -> None:
        tasks = [task["ID"] for task in self.tasks("same_app")]
        self.assertNotIn("Updating", self.deploy_folder("same").output)
        self.assertEqual([task["ID"] for task in self.tasks("same_app")], tasks)

    def test_old_value_stops_the_deployment(self) -> None:
        for stack in ("stops", "unused"):
            self.store("OTHER=1", stack=stack)
            self.fails_with(STOP, self.deploy_folder, stack)
            self.assertEqual(self.values("app", stack)["PW"], "from-the-line")
        self.deploy_folder("stops", "--allow-loss")
        self.assert_all_have("zebra-old", "stops")

    def test_value_that_was_just_set_is_deployed(self) -> None:
        self.store("PW=zebra-new", stack="set")
        self.deploy_folder("set")
        self.assert_all_have("zebra-new", "set")
        self.store("PW=zebra-old", "--deploy", stack="at-once")
        self.assert_all_have("zebra-old", "at-once")
        self.assertNotIn("No service gets", self.store("PW=zebra-new", "--deploy", stack="unused"))
        self.assertEqual(self.values("app", "unused")["PW"], "zebra-new")

    def test_branch_is_held_until_the_variable_is_set(self) -> None:
        self.store("OTHER=1", stack="branch")
        self.becomes(lambda: STOP in self.bed.get("/stacks/branch/source").get("Why", ""), True)
        self.assertEqual(self.values("app", "branch")["PW"], "from-the-line")
        self.store("PW=zebra-new", stack="branch")
        self.swarmctl("stack", "wait", "branch")
        self.assert_all_have("zebra-new", "branch")
