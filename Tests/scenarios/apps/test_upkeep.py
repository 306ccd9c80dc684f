"""Restarts, the volumes and networks of other nodes, and a colleague's way into a running stack."""

import json
import shlex
import shutil
import unittest
from typing import Any

from dashboard import BROWSER, PICTURES, SCRIPTS

from harness import IMAGE, LabCase, slow

BRIEF = {"update_config": {"monitor": "100ms"}}
ON_WORKER = BRIEF | {"placement": {"constraints": ["node.role==worker"]}}


class UpkeepCase(LabCase):
    managers, workers = 1, 1

    def server(self, **keys: Any) -> dict[str, Any]:
        return {"image": IMAGE, "stop_signal": "KILL", "command": "httpd -f -h /www", "deploy": BRIEF} | keys

    def ids(self, *keys: str) -> list[str]:
        return [task["ID"] for key in keys for task in self.tasks(f"{self.name}_{key}")]

    def volumes(self) -> list[str]:
        listed = self.swarmctl("volume", "ls", "--cluster", "--quiet").text.split()
        return [volume for volume in listed if f"/{self.name}_" in volume]


class Upkeep(UpkeepCase):
    at_once, budget_seconds = 3, 45

    def test_restart_goes_by_dependencies_and_is_no_change_of_the_file(self) -> None:
        def noting(word: str, rest: str, **keys: Any) -> dict[str, Any]:
            command = ["sh", "-c", f"echo {word} >>/log/order; {rest}"]
            return self.server(command=command, volumes=[f"{self.folder}:/log"], **keys)

        needs = {"db": {"condition": "service_started"}, "migrate": {"condition": "service_completed_successfully"}}
        services = {
            "app": noting("app", "exec sleep 999", depends_on=needs),
            "db": noting("db", "exec sleep 999"),
            "migrate": noting("migrate", "true"),
            "job": noting("job", "true", deploy={"mode": "replicated-job"}),
        }
        self.deploy({"services": services})
        order = self.write("order", "")
        output = self.swarmctl("stack", "restart", self.name).output
        self.assertIn(f"{self.name}_migrate has completed, and is not restarted", output)
        self.assertEqual(order.read_text().split(), ["db", "app"])
        restarted = self.ids("app", "db")
        self.deploy({"services": services})
        self.assertEqual(self.ids("app", "db"), restarted)
        self.fails_with("is a job", self.swarmctl, "service", "restart", f"{self.name}_job")
        # A script that discards the output asks whether the name is taken. The stack's own folder would find it.
        inspect = "cd / && " + shlex.join(self.command("swarmctl", "service", "inspect", "migrate"))
        self.assertIn(f"{self.name}_migrate", self.execute("sh", "-c", inspect).stdout)
        self.fails_with("service migrate not found", self.execute, "sh", "-c", f"{inspect} >/dev/null")

    def test_manager_deletes_a_volume_and_creates_a_network_on_a_worker(self) -> None:
        volume = f"n2/{self.name}_data"
        self.deploy({"services": {"db": self.server(volumes=["data:/d"], deploy=ON_WORKER)}, "volumes": {"data": None}})
        self.becomes(self.volumes, [volume])
        self.fails_with("in use", self.swarmctl, "volume", "rm", volume)
        self.swarmctl("stack", "rm", self.name)
        self.assertIn(self.name, self.swarmctl("stack", "ls", "--removed", "--quiet").text.split())
        for removal in (("volume", "rm"), ("volume", "rm", "--force")):
            result = self.swarmctl(*removal, f"{self.name}_data", must_succeed=False)
            self.assertEqual((result.status, result.stdout), (1, ""))
            self.assertIn(f"`swarmctl volume rm {volume}`", result.stderr)
        self.swarmctl("volume", "rm", "--force", "nowhere")
        self.swarmctl("volume", "rm", volume)
        self.assertNotIn(f"{self.name}_data", self.swarmctl("volume", "ls", node="n2").text)
        self.swarmctl("stack", "files", "--rm", self.name)
        self.assertNotIn(self.name, self.swarmctl("stack", "ls", "--removed", "--quiet").text.split())

        def places() -> list[str]:
            return [node for node in self.nodes if "office" in self.swarmctl("network", "ls", node=node).text]

        self.swarmctl("network", "create", "--node", "n2", "--config-only", "--subnet", "192.0.2.0/24", "office")
        self.assertEqual(places(), ["n2"])
        self.swarmctl("network", "rm", "--node", "n2", "office")
        self.assertEqual(places(), [])

    def test_invitation_prints_the_steps_that_give_a_shell(self) -> None:
        self.deploy({"services": {"shell": self.server(ports=[f"{self.port}:80"], deploy=ON_WORKER)}})
        said = self.swarmctl("user", "add", "bob", "--deploy", self.name).stderr
        self.assertRegex(said, f"(?s)allows --port {self.port}.*`swarmctl service restart {self.name}_shell`")
        self.assertRegex(said, r"until [\d-]+ [\d:]+\.$")
        self.bed.enrol("ann", "--deploy", self.name)
        enter = self.command_of("ann", "swarmctl", "exec", f"{self.name}_shell.1", "true")
        self.swarmctl("stack", "allow", "--as-it-runs", self.name)
        self.fails_with("refused", self.on, "outside", *enter)
        self.swarmctl("service", "restart", "shell")
        self.on("outside", *enter)
        self.assertNotIn("WARNING", self.swarmctl("user", "add", "eve", "--deploy", self.name).stderr)


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
class UpkeepInTheBrowser(UpkeepCase):
    budget_seconds = 120

    def test_administrator_needs_no_terminal(self) -> None:
        # "Update images" asks the registry, and this one is the nodes' own closed port.
        image = "127.0.0.1:1/box:1"
        for node in self.nodes:
            self.swarmctl("tag", IMAGE, image, node=node)
        self.swarmctl("volume", "create", f"{self.name}_outer", node="n2")
        mounts = ["data:/data", "cache:/cache", "outer:/outer", f"{self.folder}:/bound:ro"]
        web = self.server(image=image, ports=[f"{self.port}:80"], volumes=mounts, deploy=ON_WORKER)
        volumes = {"data": None, "cache": None, "outer": {"external": True, "name": f"{self.name}_outer"}}
        self.becomes(self.volumes, [f"n2/{self.name}_outer"])
        self.deploy({"services": {"web": web}, "volumes": volumes})
        on_node = [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"]
        link = self.spawn([*on_node, self.lab.swarmctl, "dashboard"], text=True).stdout.readline().strip()
        PICTURES.mkdir(parents=True, exist_ok=True)
        site = f"http://{self.bed.address('n1')}:{self.port}/"
        script = f"const given = {json.dumps({'stack': self.name, 'site': site, 'pictures': str(PICTURES)})};\n"
        script += "".join((SCRIPTS / name).read_text() for name in ("user.js", "upkeep.js"))
        self.on("n1", BROWSER, self.folder / "browser", link, 1360, input=script, seconds=300)
        self.becomes(self.volumes, [f"n2/{self.name}_outer"])
        self.assertEqual(self.bed.get("/users/ann")["View"], [self.name])
        self.assertTrue(self.bed.get("/networks/shared")["Internal"])
