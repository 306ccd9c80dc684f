"""During an upgrade, swarmctl and the managers deploy together if one of them is of the last release."""

from pathlib import Path

from harness import IMAGE, LabCase, Result, releases, slow

# Each hook and task notes its start. `web` notes whether `db` was healthy by then.
DB = "rm -f /test/up; sleep 1; echo db $$V >>/test/log; touch /test/up; exec sleep 999"
WEB = "[ $$V != broken ] || exit 1; { [ -e /test/up ] || echo early; echo web $$V; } >>/test/log; exec sleep 999"


class DeployerCase(LabCase):
    budget_seconds = 100

    def stack(self, client: list[object], *words: object, **options: object) -> Result:
        return self.execute(*client, "stack", *words, self.name, **options)

    def file(self, version: object) -> Path:
        part = {"image": IMAGE, "environment": [f"V={version}"], "volumes": [f"{self.folder}:/test"]}
        part |= {"stop_signal": "KILL", "deploy": {"update_config": {"monitor": "2s"}}}
        health = {"test": "grep -q \"db $$V\" /test/log && test -e /test/up", "interval": "1s", "start_period": "5m"}
        web = part | {"command": ["sh", "-c", WEB], "depends_on": {"db": {"condition": "service_healthy"}}}
        web |= {"x-pre-deploy": ["sh", "-c", "echo hook $$V >>/test/log"]}
        db = part | {"command": ["sh", "-c", DB], "healthcheck": health}
        return self.write("compose.yml", {"services": {"db": db, "web": web}})

    def check_deployments(self, *client: object) -> None:
        """Creates, updates, repeats and rolls back a stack with a hook and a dependency."""
        deploy = ("deploy", "--resolve-image=never", "--on-failure=rollback", "-c")
        self.assertIn(f"Creating service {self.name}_web", self.stack([*client], *deploy, self.file(1)).stdout)
        self.assertIn(f"Updating service {self.name}_web", self.stack([*client], *deploy, self.file(2)).stdout)
        self.assertNotIn("Updating", self.stack([*client], *deploy, self.file(2)).stdout)
        log = (self.folder / "log").read_text().splitlines()
        self.assertEqual(log, [f"{who} {version}" for version in (1, 2) for who in ("db", "hook", "web")])
        failed = self.stack([*client], *deploy, self.file("broken"), must_succeed=False)
        self.assertEqual(failed.status, 2, failed.output)
        self.assertIn("The stack was rolled back", failed.output)
        services = self.bed.get("/services", filters={"label": [f"com.docker.stack.namespace={self.name}"]})
        self.assertEqual([each["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] for each in services], [["V=2"]] * 2)
        self.assertEqual((self.folder / "log").read_text().count("hook broken"), 1)

    def check_endings(self, *client: object) -> None:
        """Goes on with the status, a failed hook, pruning, the logs and a rollback by hand."""
        self.check_deployments(*client)
        status = self.execute(*client, "status", must_succeed=False)
        self.assertEqual(status.status, 2, status.output)
        self.assertIn(f"{self.name}_web has failed, and was rolled back", status.stdout)
        api = {"image": IMAGE, "command": "sh -c 'echo serving; sleep 999'", "stop_signal": "KILL"}
        path = self.write("api.yml", {"services": {"api": api | {"x-pre-deploy": "ls ${FOLDER}"}}})
        deploy = ("deploy", "--resolve-image=never", "--on-failure=rollback", "--prune", "-c", path)

        def services() -> list[str]:
            names = self.stack([*client], "services", "--format={{.Name}}").text
            return names.replace(f"{self.name}_", "").split()

        failed = self.stack([*client], *deploy, must_succeed=False, FOLDER="/missing")
        self.assertEqual((failed.status, services()), (2, ["db", "web"]))
        self.assertIn("No such file", failed.output)
        self.assertIn(f"Removing service {self.name}_db", self.stack([*client], *deploy, FOLDER="/").stdout)
        self.assertEqual(services(), ["api"])
        self.assertIn("serving", self.stack([*client], "logs").stdout)
        self.assertEqual(self.execute(*client, "service", "logs", "--raw", f"{self.name}_api").text, "serving")
        self.stack([*client], "rollback")
        self.assertEqual(services(), ["db", "web"])


class ClientOfTheLastRelease(DeployerCase):
    def test_it_deploys_rolls_back_and_prunes(self) -> None:
        self.check_endings(releases.programs() / "swarmctl", "-H", self.bed.socket())


@slow
class LeaderOfTheLastRelease(DeployerCase):
    at_once = 2

    @classmethod
    def setUpClass(cls) -> None:
        cls.current, cls.programs = cls.programs.resolve(), releases.programs()
        super().setUpClass()

    def test_it_rolls_back_and_prunes_at_the_verdict_of_todays_client(self) -> None:
        self.check_endings(self.current / "swarmctl", "-H", self.bed.socket())

    def test_a_deployment_without_a_rollback_keeps_its_hook_and_prunes_a_network(self) -> None:
        client = [self.current / "swarmctl", "-H", self.bed.socket()]
        label = f"com.docker.stack.namespace={self.name}"
        self.execute(*client, "network", "create", "--driver=overlay", "--label", label, f"{self.name}_old")
        web = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "x-pre-deploy": "echo migrated"}
        path = self.write("compose.yml", {"services": {"web": web}})
        deployed = self.stack(client, "deploy", "--resolve-image=never", "--on-failure=keep", "--prune", "-c", path)
        self.assertIn(f"Removing network {self.name}_old", deployed.stdout)
        self.assertIn("migrated", self.stack(client, "export").stdout)
