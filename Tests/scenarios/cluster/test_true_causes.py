"""Faults beside a program that runs: a taken port, a check without its program, a limit, a refused host name."""

import contextlib
import http.client
from typing import Any

from harness import IMAGE, LabCase, eventually, slow

# Answers other hosts than OWN with the status OTHERS.
PAGE = """#!/bin/sh
echo $$HTTP_HOST >>/tmp/hosts
[ "$$HTTP_HOST" = "$$OWN" ] && OTHERS=200
printf 'Status: %s Some\\r\\n\\r\\n' $$OTHERS
"""


class Stack(LabCase):
    def file(self, **keys: Any) -> dict[str, Any]:
        return {"services": {"web": {"image": IMAGE, "init": True, "command": "httpd -f -h /www"} | keys}}

    def site(self, own: str, others: int, **keys: Any) -> dict[str, Any]:
        keys["x-http"] = {"host": f"{self.name}.test", "port": 80}
        page = {"source": "page", "target": "/site/cgi-bin/index.cgi", "mode": 0o555}
        file = self.file(
            command="httpd -f -h /site", configs=[page], environment={"OWN": own, "OTHERS": others}, **keys
        )
        return file | {"configs": {"page": {"content": PAGE}}}

    def listed(self, part: str) -> str:
        return str([one for one in self.bed.get("/swarm/problems")[part] if one.get("Stack") == self.name])

    def visit(self, name: str) -> int:
        with contextlib.closing(http.client.HTTPConnection(self.bed.address("n1"), timeout=30)) as connection:
            connection.request("GET", "/", headers={"Host": f"{name}.test"})
            return connection.getresponse().status

    def occupy(self, node: str, place: str) -> str:
        """Starts a server of the machine, and returns its process ID there."""
        pid = self.on(node, "sh", "-c", f"busybox httpd -f -p {place} -h {self.folder} >/dev/null 2>&1 & echo $!").text
        eventually(lambda: self.assertIn(f":{self.port} ", self.on(node, "ss", "-ltn").text))
        return pid

    def tearDown(self) -> None:
        self.swarmctl("stack", "rm", self.name, must_succeed=False)


class TrueCauses(Stack):
    at_once, budget_seconds = 8, 90

    def test_taken_port(self) -> None:
        pid = self.occupy("n1", str(self.port))
        words = f"port {self.port}/tcp is in use by busybox (pid {pid})"
        self.assertIn(words, self.deploy(self.file(ports=[f"{self.port}:80"])).stderr)
        eventually(lambda: self.assertIn(words, self.listed("Problems")))
        self.on("n1", "sh", "-c", f"kill {pid}")
        self.becomes(self.page, "hello")
        self.becomes(lambda: self.listed("Problems"), "[]")

    def test_port_that_is_taken_only_on_loopback(self) -> None:
        self.occupy("n1", f"127.0.0.53:{self.port}")
        self.assertNotIn("in use", self.deploy(self.file(ports=[f"{self.port}:80"])).output)
        self.becomes(self.page, "hello")
        self.assertNotIn("in use", self.listed("Problems") + self.listed("Advice"))

    @slow
    def test_port_of_a_container(self) -> None:
        self.swarmctl("run", "-d", "--init", "--name", self.name, "-p", f"{self.port}:80", IMAGE, "sleep", "999")
        self.assertIn("in use by container", self.deploy(self.file(ports=[f"{self.port}:80"])).stderr)
        eventually(lambda: self.assertIn("in use by container", self.listed("Problems")))

    def unhealthy(self, test: str | list[str]) -> str:
        check = {"test": test, "interval": "1s", "retries": 1}
        self.deploy(self.file(healthcheck=check, deploy={"restart_policy": {"condition": "none"}}), "--detach")
        eventually(lambda: self.assertIn("task: unhealthy", self.listed("Problems")))
        return self.listed("Problems")

    def test_check_without_its_program(self) -> None:
        remedy = f"service update --no-healthcheck {self.name}_web"
        self.assertIn(remedy, self.unhealthy(["CMD", "curl", "localhost"]))
        self.swarmctl(*remedy.split())

    def test_check_that_hides_its_exit_code(self) -> None:
        self.assertIn("cannot run the program", self.unhealthy("curl localhost || exit 1"))

    def test_check_that_fails(self) -> None:
        self.assertNotIn("cannot run the program", self.unhealthy("cat /ready || exit 1"))

    def test_limits_of_a_task_that_lives(self) -> None:
        script = "tail /dev/zero; (for i in $$(seq 20); do sleep 999 & done); exec sleep 999"
        self.deploy(self.file(command=["sh", "-c", script], mem_limit="32M", memswap_limit="32M", pids_limit=12))
        eventually(lambda: self.assertRegex(self.listed("Advice"), "limit is 32 MiB.*limit is 12:"))
        self.assertEqual(self.listed("Problems"), "[]")

    @slow
    def test_raised_limits_end_the_advice(self) -> None:
        script = (
            "dd if=/dev/zero of=/dev/null bs=64M count=1; (for i in $$(seq 20); do sleep 999 & done); exec sleep 999"
        )
        self.deploy(self.file(command=["sh", "-c", script], mem_limit="32M", pids_limit=12))
        eventually(lambda: self.assertIn("--limit-pids", self.listed("Advice")))
        self.swarmctl("service", "update", "--limit-memory", "256M", "--limit-pids", "99", f"{self.name}_web")
        self.assertNotIn("limit", self.listed("Advice"))

    @slow
    def test_crash_after_a_refused_fork(self) -> None:
        file = self.file(command="sh -c 'while :; do sleep 9 & done'", pids_limit=12)
        self.assertIn("pids_limit", self.deploy(file, "--timeout=20s", must_succeed=False).output)

    def test_refused_visitors_are_advice(self) -> None:
        file, login = self.site("other", 400), self.site("other", 401)["services"]["web"]
        file["services"]["login"] = login | {"x-http": {"host": f"login.{self.name}.test", "port": 80}}
        self.deploy(file)

        def is_advised() -> None:
            self.assertEqual([self.visit(f"login.{self.name}"), self.visit(self.name)], [401, 400])
            self.assertIn(f"refused-host/{self.name}_web", self.listed("Advice"))

        eventually(is_advised)
        self.assertNotIn(f"refused-host/{self.name}_login", self.listed("Advice"))
        self.assertEqual(self.listed("Problems"), "[]")

    def test_probe_tries_the_host_of_the_route(self) -> None:
        self.deploy(self.site(f"{self.name}.test", 403, **{"x-readiness": {"http": "80/"}}))
        self.assertEqual(self.visit(self.name), 200)

    @slow
    def test_probe_keeps_localhost(self) -> None:
        self.deploy(self.site("localhost", 400, **{"x-readiness": {"http": "80/"}}))
        self.assertNotIn(".test", self.swarmctl("exec", f"{self.name}_web.1", "cat", "/tmp/hosts").text)


@slow
class TrueCausesOnTwoNodes(Stack):
    workers, budget_seconds = 1, 150

    def test_port_that_one_node_lacks_is_advice(self) -> None:
        self.occupy("n2", str(self.port))
        self.deploy(self.file(ports=[f"{self.port}:80"]))
        eventually(lambda: self.assertIn("in use by another program on n2", self.listed("Advice")))
        self.assertEqual(self.listed("Problems"), "[]")

    def test_first_request_reaches_a_confined_task(self) -> None:
        file = self.site(f"{self.name}.test", 400, **{"x-egress": "none"})
        web = file["services"]["web"]
        self.deploy(file)
        web["environment"]["OWN"], web["command"] = "other", "sh -c 'httpd -f -h /site -p $$(hostname -i):80'"
        self.fails_with("ALLOWED_HOSTS", self.deploy, file)
        self.assertEqual(self.visit(self.name), 200)

    def test_probe_remembers_its_host_without_a_manager(self) -> None:
        keys = {"x-readiness": {"http": "80/", "interval": "1s"}, "volumes": [f"{self.folder}:/tmp"]}
        keys["deploy"] = {"placement": {"constraints": ["node.role == worker"]}}
        self.deploy(self.site(f"{self.name}.test", 400, **keys))
        self.kill("n1")
        self.kill("n2")
        hosts = self.folder / "hosts"
        hosts.write_text("")
        self.start("n2")
        eventually(lambda: self.assertGreater(len(hosts.read_text().split()), 2))
        self.start("n1")
        self.assertEqual(set(hosts.read_text().split()), {f"{self.name}.test"})
