"""Programs that were written for Docker, unchanged. `make peers-deps` installs them."""

import json
import shutil
from pathlib import Path

from harness import IMAGE, PYTHON, ROOT, LabCase, Result
from harness.registry import Registry

HERE = Path(__file__).parent
CONDA, PACKAGES = ROOT / ".build/peers/conda", ROOT / ".build/peers/python"
SOCKET = "/var/run/docker.sock"


class ToolCase(LabCase):
    """The tool pulls its image from the lab's registry."""

    tool: Path

    def setUp(self) -> None:
        if not self.tool.exists():
            self.skipTest(f"there is no {self.tool}: make peers-deps, with micromamba")
        self.image = f"{self.enterContext(Registry(self.lab, self.port + 2000)).host}/{self.name}:1"
        self.swarmctl("tag", IMAGE, self.image)
        self.swarmctl("push", self.image)
        self.swarmctl("rmi", self.image)


class Testcontainers(ToolCase):
    tool, budget_seconds = PACKAGES / "testcontainers", 60

    def run_suite(self, *options: str) -> None:
        binds = [f"{SOCKET}:{SOCKET}", "/usr:/usr:ro", f"{PACKAGES}:/packages:ro", f"{HERE}:/suite:ro"]
        # The image of Ryuk, which cleans up after a crash, is only on Docker Hub.
        words = ["--env=PYTHONPATH=/packages", "--env=TESTCONTAINERS_RYUK_DISABLED=true", *options]
        words += [f"--volume={bind}" for bind in binds]
        found = self.swarmctl("run", "--rm", *words, IMAGE, PYTHON, "/suite/suite_in_container.py", self.image)
        self.assertEqual(json.loads(found.stdout), {"by port": "hello", "by alias": "hello"})
        self.becomes(lambda: self.swarmctl("ps", "--all", "--quiet").text, "")

    def test_job_on_the_default_network(self) -> None:
        self.run_suite()

    def test_job_on_a_network_of_its_own(self) -> None:
        self.swarmctl("network", "create", "--driver=bridge", self.name)
        self.run_suite(f"--network={self.name}")


class OpenTofu(ToolCase):
    tool, budget_seconds = CONDA / "bin/tofu", 120
    greeting = "hello"

    def tofu(self, *words: str) -> Result:
        variables = {"TF_VAR_image": self.image, "TF_VAR_port": str(self.port), "TF_VAR_greeting": self.greeting}
        variables |= {"DOCKER_HOST": self.bed.socket("n1"), "CHECKPOINT_DISABLE": "1", "OTEL_SDK_DISABLED": "true"}
        variables["TF_VAR_architecture"] = self.bed.get("/version")["Arch"]
        variables["TF_CLI_CONFIG_FILE"] = str(self.write("tofurc", ""))
        done = self.execute(self.tool, *words, "-no-color", "-input=false", must_succeed=False, **variables)
        self.assertEqual(done.status, 0, done.output)
        return done

    def test_plan_is_empty_after_a_creation_and_after_a_change(self) -> None:
        shutil.copy(HERE / "main.tf", self.folder)
        self.tofu("init", f"-plugin-dir={CONDA}/plugins")
        for self.greeting in ("hello", "welcome"):
            self.tofu("apply", "-auto-approve")
            self.becomes(self.page, f"{self.greeting} key settings")
            self.assertIn("No changes.", self.tofu("plan", "-detailed-exitcode").stdout)
        self.assertEqual(self.page("/uploaded", self.port + 1000), "uploaded")
        self.tofu("destroy", "-auto-approve")
        self.assertEqual([self.bed.get(f"/{kind}") for kind in ("services", "secrets", "configs")], [[], [], []])
        self.becomes(lambda: self.bed.get("/containers/json"), [])


class Traefik(ToolCase):
    tool, workers, budget_seconds = CONDA / "bin/traefik", 1, 90

    def release(self, version: str, replicas: int) -> None:
        options = ["--global.checkNewVersion=false", "--global.sendAnonymousUsage=false"]
        options += ["--providers.swarm.exposedByDefault=false", "--providers.swarm.refreshSeconds=1"]
        proxy = {
            "command": ["/traefik", "--entryPoints.web.address=:80", *options],
            "ports": [f"{self.port}:80"],
            "volumes": [f"{SOCKET}:{SOCKET}:ro", "/usr:/usr:ro", f"{self.tool}:/traefik:ro"],
            "deploy": {"placement": {"constraints": ["node.role==manager"]}},
        }
        labels = ["traefik.enable=true", "traefik.http.routers.web.rule=PathPrefix(`/`)"]
        labels += ["traefik.http.services.web.loadbalancer.server.port=80"]
        web = {
            "command": ["sh", "-c", "hostname > /www/index.html; exec httpd -f -h /www"],
            "hostname": version + "-{{.Task.Slot}}",
            "deploy": {"replicas": replicas, "labels": labels},
        }
        common = {"image": self.image, "init": True}
        self.deploy({"services": {"proxy": common | proxy, "web": common | web}})
        expected = {f"{version}-{slot + 1}" for slot in range(replicas)}
        self.becomes(lambda: {self.page() for _ in range(4 * replicas)}, expected)

    def test_routes_follow_the_tasks(self) -> None:
        self.release("old", 2)
        self.release("new", 3)
