"""Nodes are promoted, are demoted, leave and are removed, and the managers keep their quorum."""

from harness import Result, eventually, slow
from harness.managers import ManagerCase, Node
from harness.network_checks import SLEEPER

ELECTION_SECONDS = 10
NO_QUORUM = "loss of quorum (1 of the remaining 2 managers are reachable)"


@slow
class ManagerRoles(ManagerCase):
    managers, workers, budget_seconds = 3, 2, 300

    def leader(self, manager: str = "n1") -> str:
        return self.await_leader_seen_by([manager])

    def leader_and_followers(self) -> list[str]:
        leader = self.leader()
        return [leader, *self.managers_except(leader)]

    def node_ids(self, manager: str = "n1") -> list[str]:
        return sorted(node.id for node in self.node_list(manager))

    def manager_status(self, name: str, manager: str) -> str:
        return self.bed.get(f"/nodes/{name}", manager).get("ManagerStatus", {}).get("Reachability", "")

    def await_quorum(self, manager: str) -> None:
        eventually(lambda: self.change_state(manager), ELECTION_SECONDS)

    def await_worker(self, node: str) -> None:
        eventually(lambda: self.fails_with("not a swarm manager", self.swarmctl, "node", "ls", node=node))

    def await_managers_while_writing(self, names: list[str], manager: str) -> None:
        writes: list[Result] = []

        def write_and_check() -> None:
            writes.append(self.change_state(manager, must_succeed=False))
            self.check_managers(names, manager)

        eventually(write_and_check)
        self.assertEqual([write for write in writes if write.status != 0], [])

    def join_n4_again(self, former_id: str, manager: str = "n1") -> None:
        self.swarmctl("join", self.token("worker", manager), node="n4")
        self.until("n4 is ready with another ID", lambda: self.ready_ids().get("n4") not in (None, former_id))

    def test_promoted_worker_counts_towards_the_quorum(self) -> None:
        self.create_service("steady", "--replicas=8", *SLEEPER)
        before = self.processes("steady")
        self.fails_with("not a swarm manager", self.swarmctl, "node", "ls", node="n4")
        self.swarmctl("node", "promote", "n4")
        self.await_managers(self.nodes[:4])
        self.becomes(lambda: len(self.node_list("n4")), 5)
        # With one of four managers down, the quorum of three needs the promoted one.
        self.kill("n2")
        self.await_quorum("n4")
        self.assertEqual(self.processes("steady", "n4"), before)
        self.start("n2")
        self.await_managers(self.nodes[:4], "n4")
        self.assertIn("demoted", self.swarmctl("node", "demote", "n4", node="n4").stdout)
        self.await_managers()
        self.await_worker("n4")
        self.becomes((self.state_folder("n4") / "raft").exists, False)
        self.assertEqual(self.processes("steady"), before)
        self.swarmctl("service", "rm", "steady")

    def test_r22_writes_succeed_while_several_managers_are_promoted_and_demoted(self) -> None:
        self.swarmctl("node", "promote", "n4", "n5")
        self.await_managers_while_writing(self.nodes, "n1")
        # All five vote: three form a quorum.
        self.kill("n2")
        self.kill("n3")
        self.await_quorum("n5")
        self.start("n2")
        self.start("n3")
        self.await_managers(self.nodes, "n4")
        # If one of the original three leads, it is among those demoted.
        leader = self.leader("n4")
        *going, staying = sorted(self.manager_names, key=lambda node: node != leader)
        self.swarmctl("node", "demote", *going, node=staying)
        self.await_managers_while_writing([staying, "n4", "n5"], staying)
        for node in going:
            self.await_worker(node)
        self.swarmctl("node", "promote", *going, node=staying)
        self.swarmctl("node", "demote", "n4", "n5", node=staying)
        self.await_managers_while_writing(self.manager_names, staying)

    def test_r22_demoted_leader_transfers_leadership_without_restarting_tasks(self) -> None:
        self.create_service("calm", "--replicas=6", *SLEEPER)
        before = self.processes("calm")
        old, first, second = self.leader_and_followers()
        log_start = len(self.daemon_log(old))
        self.swarmctl("node", "demote", old, node=old)
        self.await_managers([first, second], first)
        self.assertIn("it hands the lead over", self.daemon_log(old)[log_start:])
        self.assertIn(self.leader(first), (first, second))
        self.change_state(second)
        self.assertEqual(self.processes("calm", first), before)
        self.swarmctl("node", "promote", old, node=first)
        self.await_managers(manager=first)
        self.assertEqual(self.processes("calm", first), before)
        self.swarmctl("service", "rm", "calm", node=first)

    def test_r22_manager_demoted_and_promoted_while_paused_votes_again(self) -> None:
        """It is removed from Raft, and is promoted again before it learns of that."""
        leader, paused, third = self.leader_and_followers()
        self.bed.control("stop", paused)
        self.swarmctl("node", "demote", paused, node=leader)
        self.becomes(lambda: self.manager_status(paused, leader), "")
        self.swarmctl("node", "promote", paused, node=leader)
        self.bed.control("cont", paused)
        self.await_managers(manager=leader)
        # It forms a quorum with the leader alone.
        self.kill(third)
        self.await_quorum(paused)
        self.start(third)
        self.await_managers(manager=paused)

    def test_r22_demotion_or_leave_that_would_lose_the_quorum_is_rejected(self) -> None:
        leader, lost, kept = self.leader_and_followers()
        self.kill(lost)
        self.becomes(lambda: self.manager_status(lost, leader), "unreachable")
        # The follower reports the loss too, since it asks the leader. The node is not down yet.
        rows = self.swarmctl("node", "ls", "--format={{.Hostname}} {{.Status}} {{.ManagerStatus}}", node=kept).text
        self.assertIn(f"{lost} Ready Unreachable", rows)
        self.fails_with(NO_QUORUM, self.swarmctl, "node", "demote", kept, node=kept)
        self.fails_with("loss of quorum", self.swarmctl, "leave", "--force", node=kept)
        self.fails_with("must be demoted", self.swarmctl, "node", "rm", "--force", lost, node=leader)
        self.change_state(kept)
        self.start(lost)
        self.await_managers(manager=leader)

    def test_r22_quorum_check_excludes_a_manager_whose_death_is_not_detected_yet(self) -> None:
        leader, lost, kept = self.leader_and_followers()
        self.kill(lost)
        self.fails_with(NO_QUORUM, self.swarmctl, "node", "demote", kept, node=leader)
        self.change_state(kept)
        self.start(lost)
        self.await_managers(manager=leader)

    def test_r22_managers_can_be_demoted_except_for_the_last_one(self) -> None:
        old, last, other = self.leader_and_followers()
        self.fails_with("must be demoted", self.swarmctl, "node", "rm", "--force", old, node=last)
        self.swarmctl("node", "demote", other, node=old)
        self.await_managers([old, last], old)
        self.swarmctl("node", "demote", old, node=old)
        self.await_managers([last], last)
        self.assertEqual(self.leader(last), last)
        self.change_state(last)
        self.fails_with("demote the last manager", self.swarmctl, "node", "demote", last, node=last)
        for node in (old, other):
            self.swarmctl("node", "promote", node, node=last)
        self.await_managers(manager=last)

    def test_manager_leaves_by_force_and_joins_again(self) -> None:
        leader, first, second = self.leader_and_followers()
        refusal = self.refusal(leader, "swarmctl leave")
        self.assertIn("participating as a manager", refusal)
        self.assertIn("--force", refusal)
        former_id = self.ready_ids(first)[leader]
        self.swarmctl("leave", "--force", node=leader)
        self.await_managers([first, second], first)
        eventually(lambda: self.assertIn(Node(former_id, leader, "down", ""), self.node_list(first)))
        self.change_state(first)
        self.change_state(second)
        self.swarmctl("join", self.token("manager", first), node=leader)
        self.await_managers(manager=first)
        self.swarmctl("node", "rm", former_id, node=first)
        self.assertNotIn(former_id, self.node_ids(first))

    def test_removed_node_is_rejected_and_rejoins_with_a_new_id(self) -> None:
        former_id = self.ready_ids()["n4"]
        self.fails_with("is not down", self.swarmctl, "node", "rm", former_id)
        self.swarmctl("node", "rm", "--force", former_id)
        self.await_info("n4", f"Error: node {former_id} was removed from the cluster")
        self.assertNotIn(former_id, self.node_ids())
        self.swarmctl("leave", node="n4")
        self.join_n4_again(former_id)

    def test_failed_join_leaves_no_node_entry(self) -> None:
        """As on a full disk: the managers have already admitted the node when it fails to store its certificate."""
        former_id = self.ready_ids()["n4"]
        self.swarmctl("leave", node="n4")
        self.swarmctl("node", "rm", former_id)
        before = self.node_ids()
        obstacle = self.state_folder("n4") / "identity/roots.pem"
        for role in ("worker", "manager"):
            obstacle.mkdir()
            self.is_refused("have taken it off their list", "join", self.token(role), node="n4")
            obstacle.rmdir()
            self.assertEqual(self.node_ids(), before)
        self.join_n4_again(former_id)
        self.assertEqual(len(self.node_ids()), len(before) + 1)

    def test_old_join_token_is_rejected_after_rotation(self) -> None:
        former_id = self.ready_ids()["n4"]
        self.swarmctl("leave", node="n4")
        # The managers do not wait for the heartbeat timeout.
        self.becomes(lambda: self.node_state(former_id), "down", seconds=5)
        for role in ("worker", "manager"):
            old = self.token(role)
            self.assertNotEqual(self.swarmctl("token", role, "--rotate", "--quiet", node="n2").text, old)
            self.fails_with("the join token is not valid any more", self.swarmctl, "join", old, node="n4")
        self.join_n4_again(former_id, "n3")
        self.swarmctl("node", "rm", former_id)
