"""A compose file is deployed, changed, rolled back and removed, or is refused before anything is created."""

import re
from typing import Any

from harness import IMAGE, Result
from harness.apps import AppCase
from harness.network_checks import SLEEPER

IDLE = {"image": IMAGE, "init": True, "command": "sleep 1000"}
# Healthy a second after its start.
DATABASE = IDLE | {
    "command": ["sh", "-c", "sleep 1; touch /tmp/ok; exec sleep 1000"],
    "healthcheck": {"test": "test -e /tmp/ok", "interval": "200ms", "retries": 50},
}
AFTER_DATABASE = {"depends_on": {"db": {"condition": "service_healthy"}}}
SHORT_MONITORS = {"deploy": {"update_config": {"monitor": "200ms"}, "rollback_config": {"monitor": "200ms"}}}
# Five lines, for messages that name a line.
WEB = f"services:\n  web:\n    image: {IMAGE}\n    command: sleep 1000\n    init: true\n"


class StackLifeCycle(AppCase):
    workers, budget_seconds, at_once = 2, 60, 3

    def assert_fails(self, result: Result, status: int, text: str) -> None:
        self.assertEqual(result.status, status, result.output)
        self.assertIn(text, result.stderr)

    def assert_unlisted(self, name: str, *kinds: str) -> None:
        for kind in kinds:
            self.assertNotIn(name, self.swarmctl(kind, "ls", "--format={{.Name}}").text, kind)

    def test_stack_redeploys_idempotently_rolls_on_changes_and_is_removed(self) -> None:
        web = IDLE | {"command": ["sh", "-c", "cat /settings /run/secrets/key; exec sleep 1000"], "networks": ["front"]}
        web |= {"configs": [{"source": "settings", "target": "/settings"}], "secrets": ["key"]}
        web |= {"volumes": ["kept:/kept"]}
        web |= {"deploy": {"replicas": 2, "update_config": {"parallelism": 0, "monitor": "500ms"}}}
        file = {"services": {"web": web, "side": IDLE}, "networks": {"front": {}}, "volumes": {"kept": {}}}
        file |= {"configs": {"settings": {"file": "./settings"}}, "secrets": {"key": {"file": "./key"}}}

        def deploy(settings: str, key: str) -> tuple[set[str], set[str]]:
            self.write("settings", f"{settings}\n")
            self.write("key", f"{key}\n")
            self.deploy(file, stack="shop")
            return self.task_ids("shop_web"), self.task_ids("shop_side")

        first_web, first_side = deploy("one", "secret-one")
        self.assertEqual([len(first_web), len(first_side)], [2, 1])
        self.assertEqual(deploy("one", "secret-one"), (first_web, first_side))

        second_web, second_side = deploy("two", "secret-one")
        self.assertEqual([second_web & first_web, second_side], [set(), first_side])
        self.await_log("shop_web", "two\nsecret-one")

        deploy("two", "secret-two")
        self.await_log("shop_web", "two\nsecret-two")
        self.assertEqual(self.task_ids("shop_side"), first_side)

        self.swarmctl("stack", "rm", "shop")
        self.assert_unlisted("shop", "stack", "service", "network", "config", "secret")

    def test_stack_is_diffed_deployed_in_order_and_rolled_back(self) -> None:
        def file(version: str, **others: Any) -> dict[str, Any]:
            app = IDLE | AFTER_DATABASE | SHORT_MONITORS | {"environment": {"VERSION": version}}
            return {"services": {"app": app, "db": DATABASE} | others}

        def diff(version: str, status: int, **others: Any) -> str:
            words = ["--resolve-image=never", "-c", self.write("tale.yml", file(version, **others)), "tale"]
            result = self.swarmctl("stack", "diff", *words, must_succeed=False)
            self.assertEqual(result.status, status, result.output)
            return result.stdout

        self.assert_contains(diff("one", 2), "+ service tale_app\n", "    1 new task finds a node: n")
        deployed = self.deploy(file("one"), stack="tale").stdout
        self.assertEqual(re.findall("(?m)^Creating service (.*)", deployed), ["tale_db", "tale_app"])
        diff("one", 0)

        unplaceable = {"image": IMAGE, "deploy": {"placement": {"constraints": ["node.labels.none == 1"]}}}
        changes = diff("two", 2, none=unplaceable)
        self.assertIn("      scheduling constraints not satisfied on 3 nodes\n", changes)
        self.assertIn("~ service tale_app: 1 of 1 tasks are replaced\n", changes)
        self.deploy(file("two"), stack="tale")
        history = self.swarmctl("stack", "history", "--format={{.Revision}} {{.Changes}}", "tale").text
        self.assertRegex(history, r"^2 tale_app: environment\.VERSION one → two\n1")
        self.swarmctl("stack", "rollback", "tale")
        state = self.inspect("tale_app", "{{json .Spec.TaskTemplate.ContainerSpec.Env}} {{.UpdateStatus.State}}")
        self.assertEqual(state, '["VERSION=one"] rollback_completed')
        diff("one", 0)
        self.swarmctl("stack", "rm", "tale")
        self.assertEqual(self.swarmctl("stack", "history", "tale", must_succeed=False).status, 1)

    def test_failed_deployment_rolls_back_in_order_and_runs_no_migration_twice(self) -> None:
        """The migration depends on the database, and the earlier version's migration has already completed."""

        def deploy(version: int, **options: Any) -> Result:
            db = DATABASE | SHORT_MONITORS | {"environment": {"V": version}}
            command = ["sh", "-c", f"echo run {version}; test {version} != 2"]
            migrate = {"image": IMAGE, "command": command, "restart": "no"} | AFTER_DATABASE
            app = IDLE | {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
            file = {"services": {"db": db, "migrate": migrate, "app": app}}
            return self.deploy(file, "--on-failure=rollback", stack="order", **options)

        deploy(1)
        self.assert_fails(deploy(2, must_succeed=False), 2, "\nThe stack was rolled back: it is at revision 1 again.")
        deploy(1)
        log = self.logs("order_migrate")
        self.assertEqual(log.count("run 1"), 1, log)
        self.swarmctl("stack", "rm", "order")

    def test_malformed_file_says_where_and_deploys_nothing(self) -> None:
        for service, position in [
            (f"image: [{IMAGE}\n", r"\d+:\d+"),
            (f"image: {IMAGE}\n    deploy:\n      replicas: many\n", "5:17"),
            ("command: sleep 1\n", r"\d+:\d+"),
        ]:
            result = self.deploy(f"services:\n  web:\n    {service}", stack="malformed", must_succeed=False)
            self.assertNotEqual(result.status, 0, service)
            self.assertRegex(result.stderr, rf"malformed\.yml:{position}")
        self.assert_unlisted("malformed", "stack", "network")

    def test_unknown_drivers_are_rejected_before_anything_is_created(self) -> None:
        """Otherwise the user would notice too late that logs or data did not go where requested."""
        volume = '    volumes: ["data:/data"]\nvolumes:\n  data: {driver_opts: {type: nfs}}\n'
        for lines, reason in [
            ("    logging: {options: {colour: a}}\n", "services.web.logging.options.colour"),
            (volume, "drivers.yml:8:10: volumes.data.driver_opts: missing"),
        ]:
            self.assert_fails(self.deploy(WEB + lines, stack="drivers", must_succeed=False), 1, reason)
        self.assert_unlisted("drivers", "network")
        for option in "--log-driver=splunk", "--mount=src=v,dst=/v,volume-opt=type=nfs":
            self.assert_fails(self.create_service("drivers", option, *SLEEPER, must_succeed=False), 1, "TaskTemplate.")
        created = self.swarmctl("volume", "create", "--driver=nfs", "drivers", must_succeed=False)
        self.assert_fails(created, 1, 'no volume plugin "nfs"')

    def test_unsupported_key_is_reported_with_its_line(self) -> None:
        file = WEB + "    mac_address: red\n"
        self.assert_contains(self.deploy(file, stack="unknown").stderr, "unknown.yml:6", "mac_address")
        self.swarmctl("stack", "rm", "unknown")
        self.fails_with("mac_address", self.deploy, file, "--strict", stack="strict")
        self.assert_unlisted("strict", "stack")
