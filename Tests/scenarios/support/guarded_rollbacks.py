"""What test_guarded_rollbacks.py shares with other scenarios."""


from deployments import ROLLBACK, DeploymentCase, service

from harness import IMAGE

# Version 2 converts the data, and then waits while the test's file `hold` exists.
CONVERT = "echo $$V >/data/format; while [ $$V = 2 -a -e /test/hold ]; do sleep 0.2; done; touch /data/done-$$V"
SERVE = "exec httpd -f -h /data"
TOLERANT = f"{CONVERT}; {SERVE}"
QUICK = {"update_config": {"monitor": "1s"}, "rollback_config": {"monitor": "1s"}}


class RollbackCase(DeploymentCase):
    def file(self, version: int, script: str, **more: object) -> dict:
        """A stack whose `web` cannot start in version 2."""
        image = f"{self.name}:{version}"
        self.docker("tag", IMAGE, image)
        deploy = QUICK | {"placement": {"constraints": ["node.hostname==n1"]}}
        store = service(version, image=image, command=["sh", "-c", script], ports=[f"{self.port}:80"], deploy=deploy)
        store["volumes"] = ["data:/data", f"{self.folder}:/test:ro"]
        web = service(version, command="slep" if version == 2 else "sleep 999", deploy=QUICK, depends_on=["store"])
        return {"services": {"store": store | more, "web": web}, "volumes": {"data": {}}}

    def failure(self, file: dict, *words: object) -> str:
        result = self.deploy(file, *ROLLBACK, *words, must_succeed=False)
        self.assertIn(result.status, (2, 3), result.output)
        self.assertNotIn("paused", result.stderr)
        return result.stderr

    def upgrade(self, script: str, *words: object, **more: object) -> str:
        self.deploy(self.file(1, script, **more))
        return self.failure(self.file(2, script, **more), *words)

    def interrupted_upgrade(self, script: str, error: str, **more: object) -> str:
        """The message of a deployment whose hook fails once the store's new task reports this error."""
        self.deploy(self.file(1, script, **more))
        file = self.file(2, script, **more)
        hook = ["sh", "-c", "until [ -e /test/go ]; do sleep 0.2; done; false"]
        web = service(2, volumes=[f"{self.folder}:/test:ro"]) | {"x-pre-deploy": hook}
        client = self.begin(file.pop("services") | {"web": web}, *ROLLBACK, **file)
        self.becomes(lambda: error in self.swarmctl("service", "ps", "--no-trunc", f"{self.name}_store").stdout, True)
        self.end_hook()
        return "".join(text or "" for text in client.communicate(timeout=120))

    def ending(self) -> str:
        return self.swarmctl("stack", "wait", self.name, must_succeed=False).stderr

    def task_ids(self) -> list[str]:
        return [task["ID"] for task in self.tasks(f"{self.name}_store")]
