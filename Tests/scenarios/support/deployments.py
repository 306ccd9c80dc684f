"""What test_deployments.py shares with other scenarios."""

import subprocess

from harness import IMAGE, LabCase

ROLLBACK = ("--on-failure", "rollback")


def service(version: object, **more: object) -> dict:
    quick = {"stop_signal": "KILL", "deploy": {"update_config": {"monitor": "1s"}}}
    return {"image": IMAGE, "command": "sleep 999", "environment": [f"V={version}"]} | quick | more


class DeploymentCase(LabCase):
    def begin(self, services: dict, *words: object, node: str = "n1", **sections: dict) -> subprocess.Popen:
        path = self.write("running.yml", {"services": services} | sections)
        words = ("stack", "deploy", "--resolve-image=never", "-c", path, *words, self.name)
        return self.spawn(self.command("swarmctl", *words, node=node), text=True)

    def records(self, node: str = "n1") -> list[dict]:
        return self.bed.get(f"/stacks/{self.name}/deployments", node)

    def outcome(self, node: str = "n1") -> tuple:
        newest = self.records(node)[0]
        return newest["Phase"], newest.get("Cause"), newest["RolledBack"]

    def versions(self, node: str = "n1") -> dict[str, str]:
        services = self.bed.get("/services", node, filters={"label": [f"com.docker.stack.namespace={self.name}"]})
        specs = {each["Spec"]["Name"].removeprefix(f"{self.name}_"): each["Spec"] for each in services}
        return {name: spec["TaskTemplate"]["ContainerSpec"]["Env"][0][2:] for name, spec in specs.items()}

    def half_deployed(self, *words: object, node: str = "n1") -> subprocess.Popen:
        """Returns a client that has changed `api`, and runs the hook of `web` until `end_hook`."""
        self.deploy({"services": {"api": service(1), "web": service(1)}})
        hook = ["sh", "-c", "echo >>/test/runs; until [ -e /test/go ]; do sleep 0.2; done; [ ! -e /test/fail ]"]
        web = service(2, volumes=[f"{self.folder}:/test"]) | {"x-pre-deploy": hook}
        self.second = {"api": service(2), "web": web}
        client = self.begin(self.second, *words, node=node)
        self.becomes(self.versions, {"api": "2", "web": "1", "web_pre-deploy": "2"})
        return client

    def end_hook(self) -> None:
        self.write("go", "")

    def hook_runs(self) -> int:
        return len((self.folder / "runs").read_text())
