"""`swarmctl status` follows what the visitors of a site and the runs of a schedule get."""

import re
import shlex
import shutil
import subprocess
import unittest
from typing import Any

from status import NOWHERE, WEB, StatusCase

from harness import IMAGE, ROOT, eventually, slow

# The query of a request is its status, `hang`, or `cut`.
PAGE = """#!/bin/sh
[ "$QUERY_STRING" = hang ] && exec sleep 20
[ "$QUERY_STRING" = cut ] && exit
printf 'Status: %s Chosen\\r\\n\\r\\n' "$QUERY_STRING"
"""
SERVER = "sh -c 'mkdir -p /www/cgi-bin; cp /page /www/cgi-bin; chmod +x /www/cgi-bin/page; exec httpd -f -h /www'"
NEVER = "0 3 29 2 *"
TESTS = ROOT / "Tests"
COLOURS = """
await until("a red task", () => all(".picture .task.bad").length === 1);
await press("Stacks");
await see("td.bad", "2 services, 1 in trouble");
await press("Services");
await see("td.bad", "1/1, in trouble");
await see("td.good", "1/1");
"""


class VisitorCase(StatusCase):
    def site(self, *words: str, others: dict[str, Any] | None = None, **keys: Any) -> None:
        web = WEB | {"x-http": {"host": f"{self.name}.test", "port": 80}, "configs": ["page"], "command": SERVER} | keys
        configs = {"page": {"file": str(self.write("page", PAGE))}}
        self.deploy({"services": {"web": web} | (others or {}), "configs": configs}, *words)

    def visit(self, query: object, times: int = 1) -> None:
        urls = [f"http://127.0.0.1/cgi-bin/page?{query}"] * times
        seconds, expected = (1, "000") if query == "hang" else (60, "502" if query == "cut" else str(query))
        options = ["-s", "-m", seconds, "-w", "%{stderr}%{http_code} ", "-H", f"Host: {self.name}.test"]
        self.assertEqual(self.on("n1", "curl", *options, *urls, must_succeed=False).stderr.split(), [expected] * times)

    def job(self, command: str, policy: dict[str, int] | None = None, **schedule: str) -> str:
        job = {"image": IMAGE, "command": ["sh", "-c", command], "stop_signal": "KILL", "x-schedule": schedule}
        self.deploy({"services": {"job": job | {"deploy": {"restart_policy": {"delay": "0.1s"} | (policy or {})}}}})
        return f"{self.name}_job"

    def set_timeout(self, remedy: dict[str, str], time: str) -> None:
        self.swarmctl(*shlex.split(remedy["Command"].replace("TIME", time))[1:])


class WhatVisitorsGet(VisitorCase):
    at_once, budget_seconds = 5, 60

    def test_errors_end_with_good_answers(self) -> None:
        self.site()
        eventually(lambda: self.visit(500))
        self.becomes(lambda: self.visit(500, 10) or bool(self.own()), True)
        [problem] = self.expect("route-failing")
        self.assertIn(f"{self.name}.test get a status 5xx", problem["Summary"])
        self.remedy(problem)
        self.becomes(lambda: self.visit(404, 5) or self.own(), [])

    def test_timeouts_end_with_a_new_task(self) -> None:
        self.site()
        self.becomes(lambda: self.visit("hang") or bool(self.own()), True)
        self.assertIn("time out", self.expect("route-failing")[0]["Summary"])
        self.swarmctl("service", "update", "--force", "--detach", f"{self.name}_web")
        self.expect()

    def test_connections_that_are_closed_without_an_answer(self) -> None:
        self.site()
        self.becomes(lambda: self.visit("cut", 5) or bool(self.own()), True)
        self.assertIn("no answer", self.expect("route-failing")[0]["Summary"])

    def test_a_host_without_a_task(self) -> None:
        self.site("--detach", command="true", restart="on-failure")
        [problem] = self.expect("host-unserved")
        self.assertIn("exited with 0", problem["Details"][0])
        self.site("--detach", deploy=NOWHERE)
        self.expect("replicas-missing host-unserved")
        self.swarmctl("service", "scale", f"{self.name}_web=0")
        self.expect()

    def test_a_run_is_stopped_at_its_timeout(self) -> None:
        job = self.job("sleep 1d", cron=NEVER, timeout="3s")
        result = self.swarmctl("service", "run", job, must_succeed=False)
        self.assertEqual(result.status, 2, result.output)
        self.assertIn("stopped at its timeout", result.output)
        self.becomes(lambda: self.swarmctl("ps", "-qf", f"name={job}").text, "")
        [problem] = self.expect("job-failed")
        self.set_timeout(problem["Remedies"][1], "1h")
        self.swarmctl("service", "update", "--detach", "--args", "true", job)
        self.assertEqual(self.expect("job-failed")[0]["Since"], problem["Since"])
        self.remedy(problem)
        self.expect()

    def test_each_run_has_three_attempts(self) -> None:
        job = self.job("echo sent; exit 1", cron=NEVER)
        beginnings = set()
        for attempts in (3, 6):
            self.assertEqual(self.swarmctl("service", "run", job, must_succeed=False).status, 2)
            self.assertEqual(self.swarmctl("service", "logs", "--raw", job).text.split(), ["sent"] * attempts)
            beginnings.add(self.expect("job-failed")[0]["Since"])
        self.assertEqual(len(beginnings), 1)

    def test_endless_retries_can_be_limited(self) -> None:
        self.swarmctl("service", "run", "--detach", self.job("exit 1", {"max_attempts": 0}, cron=NEVER))
        self.remedy(self.expect("job-failed")[0])
        self.becomes(lambda: self.expect("job-failed")[0]["Remedies"][-1]["Purpose"], "Run it again")

    def test_viewers_learn_that_a_program_is_missing(self) -> None:
        self.deploy({"services": {"web": WEB | {"command": "hunter2"}}}, "--detach")
        eventually(lambda: self.assertIn("program is missing or not executable", self.view("/swarm/problems")))
        self.assertNotIn("hunter2", self.view("/swarm/problems"))


@slow
class WhatVisitorsGetLater(VisitorCase):
    at_once, budget_seconds = 3, 100

    def test_a_few_errors_are_enough_and_maintenance_is_no_problem(self) -> None:
        self.site()
        eventually(lambda: self.visit(200))
        self.visit(500, 6)
        self.expect("route-failing")
        self.site(command="sleep 1d", deploy={"update_config": {"order": "stop-first"}})
        self.expect()
        self.on("n1", "curl", "-sm", 15, "-H", f"Host: {self.name}.test", "http://127.0.0.1", must_succeed=False)
        self.assertEqual(self.own(), [])

    def test_visitors_who_hang_up_are_no_problem(self) -> None:
        """A second site's failure shows that the front door has judged their requests."""
        other = WEB | {"command": "nc -ll -p 80 -e true", "x-http": {"host": "cut.test", "port": 80}}
        self.site(others={"other": other})
        eventually(lambda: self.visit(200))
        self.visit("hang", 6)
        cut = ("curl", "-s", "-H", "Host: cut.test", *["http://127.0.0.1"] * 5)
        self.becomes(lambda: self.on("n1", *cut) and [one["Name"] for one in self.own()], [f"{self.name}_other"])

    def test_a_skipped_run_is_advice_until_a_timeout_has_passed(self) -> None:
        job = self.job("sleep 1d", cron="* * * * *")
        # The schedule may have been first.
        self.swarmctl("service", "run", "--detach", job, must_succeed=False)

        def advice() -> list[dict]:
            return [item for item in self.bed.get("/swarm/problems")["Advice"] if item["ID"] == f"skipped-runs/{job}"]

        self.becomes(lambda: len(advice()), 1)
        self.assertEqual(self.own(), [])
        self.set_timeout(advice()[0]["Remedies"][-1], "1s")
        self.expect("job-failed")
        self.assertEqual(advice(), [])


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make test-deps")
class ColoursOfTheDashboard(VisitorCase):
    budget_seconds = 60

    def test_a_running_service_is_red_while_its_route_fails(self) -> None:
        self.site(others={"well": WEB})
        eventually(lambda: self.visit(500, 10))
        self.expect("route-failing")
        server = self.spawn(self.command("swarmctl", "dashboard"), stderr=subprocess.STDOUT, text=True)
        link = next(filter(None, (re.search(r"http://127\.0\.0\.1:\S+", line) for line in server.stdout)))[0]
        script = (TESTS / "scenarios/dashboard/user.js").read_text() + COLOURS + 'return "seen";'
        self.execute(TESTS / "harness/browser.py", self.folder / "chromium", link, input=script)


@slow
class VisitorsAfterADrain(VisitorCase):
    workers, budget_seconds = 1, 60

    def test_a_replica_that_cannot_leave_its_node(self) -> None:
        self.site(deploy={"placement": {"constraints": ["node.role==worker"]}})
        self.swarmctl("node", "update", "--availability", "drain", "n2")
        self.expect("replicas-missing host-unserved")
