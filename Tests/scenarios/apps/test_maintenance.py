"""A stack's maintenance page."""

import contextlib
import http.client
import json


from harness import CLIENTS, IMAGE, TIMEOUT_SECONDS, LabCase, eventually, slow

PAGE_BYTES = 16 << 10
PAGE = "<p style='width: 100%'>\"Zurück\" %[env(PATH)] ${HTTP} \\x41 # \r\n</p>\n"


class MaintenanceCase(LabCase):
    at_once, budget_seconds = 3, 40

    def file(self, version: int = 1, service: str = "web", path: str = "/", **settings: object) -> dict:
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "environment": [f"V={version}"]}
        labels = {"swarm.http": f"{self.name}.test", "swarm.http.port": "80", "swarm.http.path": path}
        web["deploy"] = {"labels": labels, "update_config": {"monitor": "100ms"}}
        return {"version": "3.8", "services": {service: web | settings}}

    def visit(self, path: str = "/", node: str = "n1", **headers: str) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection(self.bed.address(node), timeout=TIMEOUT_SECONDS)) as visitor:
            visitor.request("GET", path, headers={"Host": f"{self.name}.test"} | headers)
            answer = visitor.getresponse()
            if answer.status == 503:
                self.assertEqual([answer.headers[key] for key in ("Cache-Control", "Retry-After")], ["no-store", "60"])
            return answer.status, answer.read().decode()

    def switch(self, state: str, *options: object) -> str:
        return self.swarmctl("stack", "maintenance", state, self.name, *options).text

    def refusal(self, *words: object) -> str:
        result = self.swarmctl("stack", "maintenance", *words, must_succeed=False)
        self.assertEqual(result.status, 1)
        return result.stderr


class Maintenance(MaintenanceCase):
    def test_the_page_is_text_and_spares_allowed_clients_and_other_stacks(self) -> None:
        self.deploy(self.file(path="/index.html"), "--detach", stack=f"{self.name}b")
        self.deploy(self.file())
        page = "x" * (PAGE_BYTES - len(PAGE.encode())) + PAGE
        self.switch("on", "--page", self.write("page.html", page), "--allow", "192.0.2.7", "--allow", "2001:db8::/32")
        self.assertEqual(self.visit(**{"X-Forwarded-For": "192.0.2.7"}), (503, page))
        self.assertEqual(self.visit("/index.html"), (200, "hello\n"))
        self.assertIn("limit of 16384", self.refusal("on", self.name, "--page", self.write("large.html", page + "x")))
        self.assertIn("not an address", self.refusal("on", self.name, "--allow", "office"))
        self.assertIn("not found", self.refusal("off", "mistyped"))
        self.switch("on", "--allow", f"{self.host_address}/32")
        self.assertEqual(self.visit(), (200, "hello\n"))
        self.switch("on", "--allow", "none")
        self.assertEqual(self.visit(), (503, page))

    def test_it_outlasts_a_deployment_and_a_rollback_and_is_no_problem(self) -> None:
        self.deploy(self.file())
        self.switch("on")
        self.assertIn("in maintenance", self.deploy(self.file(2)).output)
        self.swarmctl("stack", "rollback", self.name)
        self.assertIn("Down for maintenance", self.visit()[1])
        self.assertIn(f"swarmctl stack maintenance off {self.name}", self.swarmctl("status", must_succeed=False).text)
        self.assertNotIn(self.name, json.dumps(self.bed.get("/swarm/problems")["Problems"]))
        self.switch("off")
        self.assertEqual(self.visit(), (200, "hello\n"))


@slow
class LongMaintenance(MaintenanceCase):
    workers, at_once, budget_seconds = 1, 1, 150

    def test_it_outlasts_renamed_services_and_a_restart_but_not_its_stack(self) -> None:
        self.deploy(self.file())
        self.switch("on")
        for client in CLIENTS:
            self.deploy(self.file(service=client), "--prune", client=client)
        self.kill("n1")
        self.start("n1")
        self.becomes(lambda: len(self.tasks(f"{self.name}_{CLIENTS[-1]}")), 1)
        self.deploy(self.file(2, service=CLIENTS[-1]), "--on-failure=rollback")
        self.assertEqual({self.visit(node=node)[0] for node in self.nodes * 100}, {503})
        self.swarmctl("status")
        self.swarmctl("stack", "rm", self.name)
        self.deploy(self.file())
        self.assertEqual(self.visit()[0], 200)

    def test_visitors_keep_no_service_awake(self) -> None:
        self.deploy(self.file(**{"x-sleep": "10s"}))
        self.switch("on")
        self.becomes(lambda: (self.visit()[0], self.tasks(f"{self.name}_web")), (503, []))
        self.switch("off")
        self.assertEqual(self.visit()[0], 200)

    def test_a_stack_without_a_host_is_refused(self) -> None:
        self.deploy(self.file(deploy={}), "--detach")
        self.assertIn("has no host name", self.refusal("on", self.name))

    def test_a_deployers_page_needs_the_right_to_the_host(self) -> None:
        self.deploy(self.file())
        invitation = self.swarmctl("user", "add", "-q", "ann", "--deploy", self.name).text
        own = ("env", f"DOCKER_CONFIG={self.folder}", self.lab.swarmctl)
        eventually(lambda: self.execute(*own, "context", "add", "ann", invitation))
        command, page = (*own, "--context", "ann", "stack", "maintenance"), ("--page", self.write("page.html", PAGE))
        self.execute(*command, "on", self.name)
        refusal = self.execute(*command, "on", self.name, *page, must_succeed=False).stderr
        self.assertIn("Down for maintenance", self.visit()[1])
        self.swarmctl(*refusal.split("swarmctl ")[1].split())
        self.execute(*command, "on", self.name, *page)
        self.assertEqual(self.visit(), (503, PAGE))
        self.execute(*command, "off", self.name)
        self.assertRegex(self.swarmctl("audit").text, r"ann .*stack maintenance .*off")
