"""Three managers and a worker keep their state and tasks when daemons die or the network is partitioned."""

import re

from harness import IMAGE, eventually
from harness.managers import ManagerCase
from harness.network_checks import SLEEPER


class ClusterFaults(ManagerCase):
    managers, workers, budget_seconds = 3, 1, 240

    def leader(self, manager: str) -> str:
        rows = self.swarmctl("node", "ls", "--format={{.Hostname}} {{.ManagerStatus}}", node=manager).text
        leaders = re.findall(r"(?m)^(\S+) Leader$", rows)
        self.assertEqual(len(leaders), 1, rows)
        return leaders[0]

    def task_ids(self, service: str, manager: str = "n1") -> set[str]:
        return {task.id for task in self.task_history(service, manager)}

    def await_replicas(self, text: str, manager: str) -> None:
        eventually(lambda: self.assertIn(text, self.swarmctl("service", "ls", node=manager).text))

    def test_all_nodes_are_listed_and_any_manager_takes_writes(self) -> None:
        self.assertEqual(len(self.swarmctl("node", "ls", "-q").text.splitlines()), 4)
        for node in self.manager_names:
            self.create_service(f"from-{node}", *SLEEPER, node=node)
        services = self.swarmctl("service", "ls", "--format={{.Name}} {{.Replicas}}", node="n3").text
        self.assertCountEqual(services.splitlines(), ["from-n1 1/1", "from-n2 1/1", "from-n3 1/1"])
        self.fails_with("not a swarm manager", self.swarmctl, "service", "ls", node="n4")
        self.swarmctl("service", "rm", "from-n1", "from-n2", "from-n3", node="n2")

    def test_wrong_tokens_and_unreachable_managers_are_explained(self) -> None:
        self.swarmctl("leave", node="n4")
        token = self.token()
        _, _, root, secret, managers = token.split("-", 4)
        for reason, wrong in (
            ("not valid", token.replace(secret, "a" * 25)),
            ("its certificate is not of this cluster", token.replace(root, "1" * 50)),
            ("could not join", token.replace(managers, f"{self.bed.address('n4')}:1")),
            ("truncated", token[:70]),
        ):
            self.fails_with(reason, self.swarmctl, "join", wrong, node="n4")
        self.swarmctl("join", token, node="n4")
        self.await_ready()

    def test_leader_failover_restarts_no_task(self) -> None:
        """`make bench-failover` measures the failover time on an idle machine."""
        self.create_service("steady", "--replicas=8", *SLEEPER)
        before = self.task_ids("steady")
        old = self.leader("n1")
        other = "n3" if old == "n2" else "n2"
        self.kill(old)
        eventually(lambda: self.change_state(other))
        self.assertNotEqual(self.leader(other), old)
        self.start(old)
        self.await_replicas("8/8", old)
        self.assertEqual(self.task_ids("steady", other), before)
        self.swarmctl("service", "rm", "steady", node=other)

    def test_state_outlasts_a_restart_of_all_managers(self) -> None:
        self.create_service("kept", "--replicas=3", *SLEEPER)
        before = self.task_ids("kept")
        for node in self.manager_names:
            self.kill(node)
        for node in self.manager_names:
            self.start(node)
        self.await_replicas("3/3", "n2")
        self.await_manager("n3")
        self.assertEqual(self.task_ids("kept", "n3"), before)
        self.swarmctl("service", "rm", "kept")

    def test_minority_takes_no_writes_and_catches_up_later(self) -> None:
        leader = self.leader("n1")
        other = self.managers_except(leader)[0]
        self.bed.control("partition", leader)
        eventually(lambda: self.create_config("majority", other))
        create = self.command("swarmctl", "config", "create", "minority", "-", node=leader)
        self.assertNotEqual(self.execute("timeout", 3, *create, input="content", must_succeed=False).status, 0)
        self.bed.control("heal")
        eventually(lambda: self.assertIn("majority", self.config_names(leader)))
        listing = ("config", "ls", "--format={{.ID}} {{.Name}}")
        # The write that has timed out may still reach the new leader, also between the two lists.
        self.becomes(lambda: len({self.swarmctl(*listing, node=node).text for node in (leader, other)}), 1)

    def test_r29_tasks_of_a_dead_node_are_replaced_elsewhere(self) -> None:
        """Its logs are reported once as unreadable, and those of the other nodes are shown (R34)."""

        def places() -> list[str]:
            return [task.node for task in self.running_tasks("spread")]

        def logs_of_four_tasks() -> str:
            logs = self.swarmctl("service", "logs", "spread")
            self.assertGreaterEqual(logs.stdout.count("alive"), 4, logs.output)
            return logs.output

        self.create_service("spread", "--replicas=4", IMAGE, "sh", "-c", "echo alive; exec sleep 1000")
        self.assertIn("n4", places())
        self.kill("n4")
        self.becomes(lambda: [node == "n4" for node in places()], [False] * 4, seconds=60)
        logs = eventually(logs_of_four_tasks)
        self.assertEqual(logs.count("cannot be read"), 1, logs)
        self.start("n4")
        self.until("n4 is back", lambda: "n4" in self.ready_ids())
        eventually(lambda: self.assertNotIn("n4", places()))
        self.swarmctl("service", "rm", "spread")

    def test_logs_of_all_nodes_are_searched(self) -> None:
        def found(*options: str) -> list[str]:
            logs = self.swarmctl("service", "logs", "--raw", "sought", *options)
            return sorted(line[-5:] for line in logs.stdout.splitlines())

        # The first match spans two pieces of a long line.
        script = r"printf '%16382sHit 1\n' ''; echo hit 2; echo miss; echo end; exec sleep 1000"
        self.create_service("sought", "--replicas=2", IMAGE, "sh", "-c", script)
        self.becomes(lambda: found("--grep", "end"), ["end", "end"])
        self.assertEqual(found("--grep", "HIT"), ["Hit 1", "Hit 1", "hit 2", "hit 2"])
        self.assertEqual(found("--grep", "hit", "--tail", "1"), ["hit 2"])
        self.swarmctl("service", "rm", "sought")

    def test_r34_followed_logs_include_replacement_tasks(self) -> None:
        self.create_service("brief", "--detach", "--restart-delay=0s", IMAGE, "sh", "-c", "echo begun; sleep 1")
        follower = self.background("n1", "swarmctl", "service", "logs", "-f", "brief")

        def writers() -> set[str]:
            return set(re.findall(r"(?m)^brief\.1\.(\w{12})\w*@.*\| begun$", follower.output))

        self.until("a task's line arrives", writers)
        earlier = {task[:12] for task in self.task_ids("brief")}
        self.until("the line of a later task arrives", lambda: writers() - earlier)
        self.swarmctl("service", "rm", "brief")
