"""What happened last night: past problems and deployments, and the logs of tasks, hooks and builds that are gone."""

import json
import re

from status import StatusCase

from harness import IMAGE, LabCase, eventually, slow
from harness.forge import Repository

IDLE = {"image": IMAGE, "command": "sleep 1d", "stop_signal": "KILL", "deploy": {"update_config": {"monitor": "1ms"}}}
STATE = "/var/lib/swarm"


class HistoryCase(StatusCase):
    def history(self, node: str = "n1", since: str = "12h") -> list[dict]:
        result = self.swarmctl("status", "--since", since, "--json", node=node, must_succeed=False)
        self.assertIn(result.status, (0, 2), result.output)
        return [event for event in json.loads(result.stdout)["History"] if event.get("Stack") == self.name]

    def kinds_and_logs(self) -> list[tuple[str, list[str]]]:
        return [(event["Kind"], event["Log"]) for event in self.history()]

    def logs(self, *words: object) -> list[str]:
        return self.swarmctl("stack", "logs", "--raw", *words, self.name).stdout.splitlines()

    def deploy_fragile(self, script: str) -> None:
        web = IDLE | {"command": ["sh", "-c", script], "volumes": [f"{self.folder}:/mnt"]}
        web["deploy"] = IDLE["deploy"] | {"restart_policy": {"delay": "1ms"}}
        self.deploy({"services": {"web": web}})

    def crash_once(self) -> None:
        """Deploys a service whose first task crashes, and waits until the history has its log."""
        self.deploy_fragile("until rm /mnt/night 2>/dev/null; do sleep 0.1; done; echo once; exit 3")
        self.write("night", "")
        eventually(lambda: self.assertIn(["once"], [log for _, log in self.kinds_and_logs()]))

    def crash(self, times: int) -> None:
        """Deploys a service that works, then crashes at least so often, and is repaired by a second deployment."""
        script = "cd /mnt; until [ -e night ]; do sleep 0.1; done; echo >>night; echo crash $$(wc -l <night); exit 3"
        self.deploy_fragile(script)
        night = self.write("night", "")
        eventually(lambda: self.assertIn(("crash-loop", ["crash 1"]), self.kinds_and_logs()))
        # A new version ends the backoff between restarts.
        while (count := len(night.read_text())) <= times:
            self.swarmctl("service", "update", "--detach", "--force", f"{self.name}_web")
            self.becomes(lambda: len(night.read_text()) > count + 1, True)
        self.deploy({"services": {"web": IDLE}})
        self.becomes(lambda: all("Until" in event for event in self.history()), True)


class LastNight(HistoryCase):
    at_once, budget_seconds = 4, 50

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()

    def test_the_first_crash_outlasts_its_task(self) -> None:
        self.crash(8)
        events = [event for event in self.history() if event["Kind"] in ("deployment", "crash-loop")]
        self.assertEqual([events[index]["Kind"] for index in (0, 1, -1)], ["deployment", "crash-loop", "deployment"])
        self.assertEqual(events[1]["Log"], ["crash 1"])
        self.becomes(lambda: events[1]["TaskID"] in [task["ID"] for task in self.bed.get("/tasks")], False)
        self.assertIn("| crash 1\n", self.swarmctl("status", "--since=1d", must_succeed=False).stdout)
        self.assertNotIn(events[0], self.history(since=events[1]["Since"]))
        viewed = self.view("/swarm/problems?since=1h")
        self.assertIn(events[1]["TaskID"], viewed)
        self.assertNotIn("crash 1", viewed + self.view(f"/swarm/logs?stdout=1&kept=tasks&stack={self.name}"))

        service = f"{self.name}_web"
        lines = self.swarmctl("service", "logs", "-t", service).stdout.splitlines()
        self.assertRegex(lines[0], rf" {service}\.1\.\w+@n1 +\| crash 1$")
        self.assertEqual([int(line.split()[-1]) for line in lines[:3]], [1, 2, 3])
        second, third = (line.split()[0] for line in lines[1:3])
        for words in (("--since", second), ("--tail=2",), ("--since", second, "--follow")):
            self.assertEqual(self.logs("--until", third, *words), ["crash 2", "crash 3"])
        self.assertIn("crash", self.docker("service", "logs", service).stdout)

    def test_a_hook_stays_with_its_stack(self) -> None:
        for word in ("first", "second"):
            self.deploy({"services": {"web": IDLE | {"x-pre-deploy": {"command": f"echo {word}"}}}})
            self.assertEqual(self.logs(), [word])
            self.swarmctl("stack", "rm", self.name)
            self.assertIn("not found", self.swarmctl("stack", "logs", self.name, must_succeed=False).stderr)
        self.assertEqual(self.logs("--since=1h"), ["first", "second"])
        self.assertEqual([event["Kind"] for event in self.history()], ["deployment"] * 2)

    def test_a_failed_build_has_its_whole_log(self) -> None:
        file = json.dumps({"services": {"web": {"build": {"context": ".", "args": {"KEY": "${KEY}"}}}}})
        dockerfile = f"FROM {IMAGE}\nARG KEY\nRUN echo key $KEY; seq 3000 | sed s/^/line/; exit 7\n"
        Repository(self.forge.folder / self.name).commit({"compose.yml": file, "Dockerfile": dockerfile})
        words = ("git", "follow", self.name, self.forge.url(self.name), "--env=KEY=hunter2hunter2")
        self.swarmctl(*words, must_succeed=False)
        self.becomes(lambda: f"swarmctl stack logs --builds {self.name}" in str(self.history()), True)
        numbers = re.findall(r"^#\d+ line(\d+)$", "\n".join(self.logs("--builds")), re.MULTILINE)
        self.assertEqual(list(map(int, numbers)), list(range(1, 3001)))
        self.assertEqual(self.logs("--builds", "--grep=hunter2"), [])
        self.assertTrue(self.logs("--builds", "--grep=key (hidden)"))
        self.assertEqual(self.logs(), [])

    def test_a_single_crash_is_listed(self) -> None:
        self.crash_once()

    def test_a_rollback_is_listed(self) -> None:
        self.deploy({"services": {"web": IDLE}})
        self.deploy({"services": {"web": IDLE | {"environment": ["A=1"]}}})
        self.swarmctl("stack", "rollback", "--detach", self.name)
        self.assertEqual([event["Kind"] for event in self.history()], ["deployment", "deployment", "rollback"])
        self.assertIn("rolled back to revision 1", self.history()[-1]["Summary"])

    def test_a_change_by_hand_is_listed(self) -> None:
        self.deploy({"services": {"web": IDLE}})
        self.swarmctl("service", "update", "--detach", "--env-add=A=1", f"{self.name}_web")
        self.assertEqual([event["Kind"] for event in self.history()], ["deployment", "service-change"])
        self.assertIn("12h", self.swarmctl("status", "--since=yesterday", must_succeed=False).stderr)


@slow
class HistoryOfNewClusters(HistoryCase):
    def test_a_crash_right_after_init_is_listed(self) -> None:
        # Each round begins at another moment between two of the daemon's periodic checks.
        for _ in range(8):
            self.swarmctl("leave", "--force")
            self.swarmctl("init", "--advertise-addr", self.bed.address("n1"))
            self.crash_once()


@slow
class HistoryOfFailedDeployments(HistoryCase):
    budget_seconds = 180

    def test_a_failure_is_told_once(self) -> None:
        self.deploy({"services": {"web": IDLE}})
        broken = IDLE | {"command": "sh -c 'echo broken; exit 3'", "deploy": {}}
        self.deploy({"services": {"web": broken}}, "--on-failure=rollback", must_succeed=False)
        self.becomes(lambda: "update-failed" in [event["Kind"] for event in self.history()], True)
        past = self.swarmctl("status", "--since=1h", must_succeed=False).stdout.partition("Now:")[0]
        self.assertEqual((len(re.findall("FAILURE|WARNING", past)), past.count("broken")), (1, 1), past)

    def story(self) -> str:
        """The stack's last entry, which must be its only one about a failure."""
        self.becomes(lambda: {"crash-loop", "host-unserved"} <= {event["Kind"] for event in self.history()}, True)
        past = self.swarmctl("status", "--since=1h", must_succeed=False).stdout.partition("Now:")[0]
        failures = [one for one in re.split(r"\n(?=\S)", past) if re.search(f"(FAILURE|WARNING).*{self.name}", one)]
        self.assertEqual([one.count("broken") for one in failures], [1], past)
        return failures[0]

    def site(self, script: str) -> dict:
        route = {"host": f"{self.name}.test", "port": 80}
        web = {"image": IMAGE, "command": ["sh", "-c", script], "volumes": [f"{self.folder}:/mnt"], "x-http": route}
        return {"services": {"web": web | {"deploy": {"restart_policy": {"delay": "1s"}}}}}

    def test_an_outage_is_a_line_of_its_deployment(self) -> None:
        self.deploy(self.site("echo broken; exit 3"), "--timeout=15s", must_succeed=False)
        self.assertRegex(self.story(), r"(?s)deployment.*\n  No task of \w+ serves \S+ \(not over\)")

    def test_an_outage_is_a_line_of_its_crashes(self) -> None:
        day = "[ -e /mnt/night ] || httpd; until [ -e /mnt/night ]; do sleep 1; done"
        self.deploy(self.site(f"{day}; echo broken; exit 3"))
        self.write("night", "")
        self.assertRegex(self.story(), r"(?s)keep ending.*\n  No task of \w+ serves")


@slow
class HistoryAcrossLeaders(HistoryCase):
    managers, budget_seconds = 3, 400

    def test_a_hundred_crashes_a_lost_leader_and_a_month(self) -> None:
        self.crash(110)
        before, leader = self.history(), self.lab.leader()
        other = next(node for node in self.nodes if node != leader)
        self.kill(leader)
        self.becomes(lambda: "node-down" in str(self.bed.get("/swarm/problems", other, since="1h")["History"]), True)
        self.assertEqual(self.history(other)[: len(before)], before)
        self.start(leader)
        self.restart(days=0)
        self.assertEqual(self.history()[: len(before)], before)
        self.becomes(lambda: (self.logs()[:1], len(self.logs()) > 100), (["crash 1"], True))
        self.restart(days=31)
        self.becomes(lambda: "crash-loop" in str(self.history(since="40d")), False)
        self.becomes(lambda: "crash 1" in self.logs(), False)

    def restart(self, days: int) -> None:
        for node in self.nodes:
            self.kill(node)
        for node in self.nodes:
            self.bed.control("start", "--clock-offset", str(days * 86400), node)
        self.bed.wait_for_nodes()


@slow
class HistoryOfOneMachine(HistoryCase):
    budget_seconds = 60

    def test_a_reboot_is_listed(self) -> None:
        self.deploy({"services": {"web": IDLE}})
        self.swarmctl("system", "stop")
        self.kill("n1")
        self.start("n1")
        self.becomes(lambda: self.swarmctl("status", "--since=1h").stdout.count("Node n1 was shut down"), 1)


@slow
class EndedTasksOnAFullDisk(LabCase):
    budget_seconds = 90

    def test_the_collector_takes_their_files_and_keeps_the_end_of_the_log(self) -> None:
        self.kill("n1")
        mount = f"mount -t tmpfs -o size=200m,mode=700 tmpfs {STATE}"
        self.on("n1", "sh", "-ec", f"{mount}; cp -a {self.lab.folder}/n1/lib/. {STATE}")
        self.start("n1")
        self.bed.wait_for_nodes()

        def free_mebibytes() -> int:
            return int(self.on("n1", "df", "-m", "--output=avail", STATE).text.split()[-1])

        script = f"seq 40000; head -c {free_mebibytes() - 23 << 20} /dev/zero >/cache"
        options = ("--name", self.name, "--no-resolve-image", "--mode=replicated-job")
        self.swarmctl("service", "create", *options, IMAGE, "sh", "-c", script)
        self.becomes(lambda: free_mebibytes() > 100, True)
        numbers = list(map(int, self.swarmctl("service", "logs", "--raw", self.name).stdout.split()))
        self.assertEqual(numbers, list(range(numbers[0], 40001)))
        self.assertIn(len(numbers), range(10000, 20000))
