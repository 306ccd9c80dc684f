"""Nodes keep their identities and tasks through expired certificates, wrong clocks and lost Raft logs."""

import re
import shutil
from pathlib import Path

from harness import eventually, slow
from harness.managers import ManagerCase
from harness.network_checks import SLEEPER

DAY = 86_400
RENEW = "swarmctl join --renew TOKEN"
SELF_SIGNED = "it has signed a new one by its own copy of the state"


@slow
class Identity(ManagerCase):
    """Time passes by restarts of the daemons with a clock offset."""

    managers, workers, budget_seconds = 3, 2, 400
    # The offset of the lab's time from the machine's, in seconds. It persists for later tests.
    today = 0

    def setUp(self) -> None:
        self.ids = self.ready_ids()
        self.log_starts: dict[str, int] = {}

    @classmethod
    def pass_days(cls, days: int) -> None:
        """Each daemon gets the new time at its next start."""
        cls.today += days * DAY

    def start_at(self, node: str, skew: int = 0) -> None:
        """Starts a daemon whose clock is `skew` seconds ahead of the lab's time."""
        self.log_starts[node] = len(self.daemon_log(node))
        self.bed.control("start", f"--clock-offset={self.today + skew}", node)

    def restart_at(self, *nodes: str, skew: int = 0) -> None:
        for node in nodes:
            self.kill(node)
        for node in nodes:
            self.start_at(node, skew)
        for node in nodes:
            self.await_daemon(node)

    def log_since_start(self, node: str) -> str:
        return self.daemon_log(node)[self.log_starts[node] :]

    def log_lines(self, node: str) -> int:
        return self.daemon_log(node).count("\n")

    def await_renewals(self, nodes: list[str]) -> None:
        """Certificates are renewed at half of their lifetime."""

        def waiting() -> list[str]:
            return [node for node in nodes if "the node's certificate is renewed" not in self.log_since_start(node)]

        self.becomes(waiting, [])

    def certificate(self, node: str) -> str:
        return (self.state_folder(node) / "identity/node.pem").read_text()

    def raft(self, node: str, suffix: str = "") -> Path:
        return self.state_folder(node) / f"raft{suffix}"

    def lose_log(self, node: str) -> None:
        self.kill(node)
        shutil.rmtree(self.raft(node))
        self.start_at(node)

    def take_snapshot(self, node: str) -> None:
        """Kills the daemon, and copies its Raft log."""
        self.kill(node)
        shutil.copytree(self.raft(node), self.raft(node, ".old"))

    def roll_back(self, node: str) -> None:
        """Kills the daemon, and puts the snapshot's log back."""
        self.kill(node)
        shutil.rmtree(self.raft(node))
        self.raft(node, ".old").rename(self.raft(node))

    def renew(self, node: str, role: str, manager: str = "n1") -> None:
        printed = self.swarmctl("join", "--renew", self.token(role, manager), node=node).text
        self.assertEqual(printed, f"This node returned to its swarm as a {role}.")

    def check_new_tasks_reach_all_nodes(self) -> None:
        """They reach only nodes that have opened a session since their restart."""
        self.create_service(self.name, "--detach", "--mode=global", *SLEEPER)
        self.becomes(lambda: {task.node for task in self.running_tasks(self.name)}, set(self.nodes))
        self.swarmctl("service", "rm", self.name)

    def test_r26a_cluster_recovers_after_all_certificates_expired(self) -> None:
        self.keep_steady()
        processes = self.processes("steady")
        # The workers must return before they are down and lose their tasks, also on a busy machine.
        self.set_heartbeat(30)
        self.pass_days(100)
        self.restart_at(*self.nodes)
        for node in self.manager_names:
            self.await_manager(node)
            self.assertIn(SELF_SIGNED, self.log_since_start(node))
        for node in ("n4", "n5"):
            self.await_info(node, "Swarm: error", "expired at", RENEW)
        refusal = self.swarmctl("join", self.token(), node="n4", must_succeed=False)
        self.assertEqual(refusal.status, 1, refusal.output)
        self.assertIn("This node is already part of a swarm.", refusal.stderr)
        self.assertIn(RENEW, refusal.stderr)
        for node in ("n4", "n5"):
            self.renew(node, "worker")
        self.await_ready()
        self.assertEqual(self.ready_ids(), self.ids)
        self.assertEqual(self.processes("steady"), processes)
        self.check_new_tasks_reach_all_nodes()

    def test_r26b_follower_whose_certificate_expired_offline_renews_itself(self) -> None:
        """The other nodes have renewed their certificates twice meanwhile."""
        self.kill("n2")
        others = self.nodes_except("n2")
        for _ in range(2):
            self.pass_days(50)
            self.restart_at(*others)
            self.await_renewals(others)
            self.await_ready(others)
        self.start_at("n2")
        self.await_ready()
        self.assertIn(SELF_SIGNED, self.log_since_start("n2"))
        self.create_config("after-sleep", "n2")
        self.assertIn("after-sleep", self.config_names("n3"))

    def test_r26c_single_node_cluster_renews_its_expired_certificate(self) -> None:
        def states() -> list[tuple[str, str]]:
            return [(node.id, node.state) for node in self.node_list("n5")]

        self.swarmctl("leave", node="n5")
        self.swarmctl("init", "--cert-expiry=1h", node="n5")
        self.create_config("lonely", "n5")
        own_id = self.swarm_info("n5")["NodeID"]
        self.restart_at("n5", skew=2 * DAY)
        self.await_manager("n5")
        self.assertEqual(self.config_names("n5"), ["lonely"])
        self.becomes(states, [(own_id, "ready")])
        # The clock was wrong and is corrected. No other node can issue a certificate that is valid now.
        self.restart_at("n5")
        self.becomes(states, [(own_id, "ready")])
        self.swarmctl("leave", "--force", node="n5")
        self.swarmctl("join", self.token(), node="n5")
        self.swarmctl("node", "rm", self.ids["n5"])
        self.await_ready()

    def test_r26d_join_renew_restores_a_worker_with_stale_manager_addresses(self) -> None:
        token = self.token()
        self.kill("n4")
        settings = self.state_folder("n4") / "identity/node.conf"
        stale = f"managers={self.bed.address('outside')}:2377"
        settings.write_text(re.sub("(?m)^managers=.*", stale, settings.read_text()))
        self.start_at("n4")
        self.await_daemon("n4")
        eventually(lambda: self.assertIn("no session with the manager", self.log_since_start("n4")))
        self.is_refused("keeps its addresses", "join", "--renew", "--advertise-addr=192.0.2.1", token, node="n4")
        wrong = token.replace(token.split("-")[3], "0" * 25)
        self.is_refused("the join token is not valid any more", "join", "--renew", wrong, node="n4")
        self.swarmctl("join", "--renew", "--manager", f"{self.bed.address('n2')}:2377", token, node="n4")
        self.await_ready()
        self.assertEqual(self.ready_ids(), self.ids)

    def test_r26e_join_renew_restores_a_manager_that_lost_its_log(self) -> None:
        self.keep_steady()
        processes = self.processes("steady")
        # n3 must return before it is down and loses its task, also on a busy machine.
        self.set_heartbeat(30)
        self.lose_log("n3")
        self.await_info("n3", "raft is gone", RENEW)
        self.is_refused("swarmctl token manager", "join", "--renew", self.token("worker"), node="n3")
        self.renew("n3", "manager")
        self.change_state("n3")
        self.await_managers()
        self.assertEqual(self.ready_ids(), self.ids)
        self.assertEqual(self.processes("steady"), processes)
        # n3 votes again: the quorum survives the loss of another manager.
        self.kill("n1")
        eventually(lambda: self.change_state("n3"))
        self.start_at("n1")
        self.await_ready()

    def test_r26e_manager_that_lost_its_log_is_demoted_and_promoted_like_others(self) -> None:
        self.lose_log("n2")
        self.await_info("n2", "raft is gone")
        self.swarmctl("node", "demote", "n2")
        self.await_managers(["n1", "n3"])
        eventually(lambda: self.assertNotIn("raft is gone", self.swarmctl("info", node="n2").text))
        self.await_ready()
        self.swarmctl("node", "promote", "n2")
        self.await_managers()
        self.change_state("n2")
        self.assertEqual(self.ready_ids(), self.ids)

    def test_r26e_manager_reports_a_rolled_back_disk_and_join_renew_restores_it(self) -> None:
        """As after restoring a VM snapshot: the log lacks entries that the member has acknowledged."""

        def elections() -> int:
            return (self.daemon_log("n1") + self.daemon_log("n2")).count("leading the cluster in term")

        def is_reported() -> bool:
            info = self.swarmctl("info", node="n3", must_succeed=False).stdout
            return "has lost what it had acknowledged" in info and RENEW in info

        def lose_acknowledged_entries() -> bool:
            self.take_snapshot("n3")
            self.await_leader_in(["n1", "n2"])
            self.start_at("n3")
            self.await_manager("n3")
            self.await_managers()
            before = elections()
            for _ in range(3):
                self.change_state("n3")
            self.roll_back("n3")
            self.start_at("n3")
            self.until("n3 reports the loss", lambda: is_reported() or elections() != before and self.node_list("n3"))
            return is_reported()

        self.keep_steady()
        pid = self.task_pid("steady", "n3")
        self.set_heartbeat(30)
        # A busy machine may cause an election. The new leader does not know what n3 has acknowledged, and resends it.
        self.assertTrue(any(lose_acknowledged_entries() for _ in range(3)), "n3 never reports the loss")
        self.becomes(self.raft("n3", ".aside").exists, True)
        self.on("n3", "kill", "-0", pid)
        self.renew("n3", "manager")
        self.await_managers()
        self.change_state("n3")
        # The old log is kept, since it may still hold entries that are needed.
        self.assertTrue(self.raft("n3", ".aside").exists())
        self.assertEqual(self.ready_ids(), self.ids)
        self.assertEqual(self.task_pid("steady", "n3"), pid)

    def test_r26e_manager_with_a_diverged_log_becomes_a_worker_and_keeps_the_log(self) -> None:
        """A manager with a rolled-back disk helps elect a leader that lacks entries which a third has committed."""
        self.keep_steady()
        diverged = self.await_leader_in(self.manager_names)
        others = self.managers_except(diverged)
        rolled_back, absent = others
        pid = self.task_pid("steady", diverged)
        self.set_heartbeat(30)
        self.take_snapshot(rolled_back)
        self.start_at(rolled_back)
        self.await_manager(rolled_back)
        self.kill(absent)
        for number in range(1, 4):
            self.create_config(f"overruled-{number}", diverged)
        self.bed.control("partition", diverged)
        self.roll_back(rolled_back)
        for node in others:
            self.start_at(node)
        for node in others:
            self.await_manager(node)
        self.await_leader_in(others)
        self.assertNotIn("overruled-1", self.config_names(rolled_back))
        for number in range(1, 10):
            self.create_config(f"instead-{number}", rolled_back)
        self.bed.control("heal")
        self.await_info(diverged, "go on without changes that are committed here", RENEW)
        self.becomes(self.raft(diverged, ".aside").exists, True)
        self.on(diverged, "kill", "-0", pid)
        self.renew(diverged, "manager", rolled_back)
        self.await_managers()
        self.assertIn("instead-9", self.config_names(diverged))
        self.assertEqual(self.ready_ids(), self.ids)
        self.assertEqual(self.task_pid("steady", diverged), pid)

    def test_r26f_removed_node_is_refused_with_a_reason(self) -> None:
        self.kill("n5")
        self.swarmctl("node", "rm", "--force", self.ids["n5"])
        self.start_at("n5")
        self.await_daemon("n5")
        self.is_refused("was removed from the cluster", "join", "--renew", self.token(), node="n5")
        self.swarmctl("leave", node="n5")
        self.swarmctl("join", self.token(), node="n5")
        self.await_ready()
        self.assertNotEqual(self.ready_ids()["n5"], self.ids["n5"])

    def test_r27a_ten_minutes_of_clock_skew_are_tolerated(self) -> None:
        self.restart_at("n4", skew=600)
        self.restart_at("n2", "n5", skew=-600)
        self.check_new_tasks_reach_all_nodes()
        self.assertEqual(self.ready_ids(), self.ids)
        for node in ("n2", "n4", "n5"):
            self.assertNotIn("clock here", self.log_since_start(node))
        self.restart_at("n2", "n4", "n5")
        self.await_ready()

    def test_r27b_clock_one_day_behind_is_reported_without_a_retry_storm(self) -> None:
        """The node's clock is earlier than its certificate's validity. The error names both times."""
        self.keep_steady()
        pid, certificate, lines = self.task_pid("steady", "n5"), self.certificate("n5"), self.log_lines("n1")
        self.restart_at("n5", skew=-DAY)
        self.await_info("n5", "is valid from", "the clock here says", "set the clock")
        self.await_ready(self.nodes_except("n5"))
        self.assertEqual(self.certificate("n5"), certificate)
        self.assertLess(self.log_since_start("n5").count("no session"), 20)
        self.assertLess(self.log_lines("n1") - lines, 20)
        self.on("n5", "kill", "-0", pid)
        self.restart_at("n5")
        self.await_ready()

    def test_r27c_leader_with_its_clock_one_day_behind_reports_it_and_is_replaced(self) -> None:
        """The leader issues certificates and validates them by its own clock."""
        former = self.await_leader_seen_by(self.manager_names)
        others = self.managers_except(former)
        # The leader cannot distinguish this from a clock that was ahead, and may return to its previous certificate.
        certificates = {node: self.certificate(node) for node in self.nodes_except(former)}
        lines = {node: self.log_lines(node) for node in others}
        self.restart_at(former, skew=-DAY)
        self.await_info(former, "is valid from", "set the clock")
        self.await_leader_in(others)
        self.change_state(others[0])
        self.await_ready(self.nodes_except(former), others[0])
        self.assertEqual({node: self.certificate(node) for node in certificates}, certificates)
        for node in others:
            self.assertLess(self.log_lines(node) - lines[node], 40, f"a retry storm in the log of {node}")
        self.restart_at(former)
        self.await_ready(manager=former)
        self.change_state(former)

    def test_r27d_nodes_whose_clocks_were_ahead_twice_return_by_themselves(self) -> None:
        """Then neither the newest certificate nor the one before it is valid."""
        self.keep_steady()
        processes = self.processes("steady")
        for days in (50, 100):
            self.restart_at(*self.nodes, skew=days * DAY)
            self.await_renewals(self.nodes)
        self.restart_at(*self.nodes)
        self.await_ready()
        self.assertEqual(self.ready_ids(), self.ids)
        self.assertEqual(self.processes("steady"), processes)
