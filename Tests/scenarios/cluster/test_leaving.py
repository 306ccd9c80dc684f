"""A manager is retired by commands that follow each other at once, as in a script."""

from harness import LabCase


class DemotedManagers(LabCase):
    managers, workers, budget_seconds = 3, 0, 40

    def test_a_follower_and_a_leader_leave_right_after_their_demotion(self) -> None:
        self.assertIn("demote the node first", self.swarmctl("leave", node="n3", must_succeed=False).stderr)
        for node in ("n3", "n1"):
            self.swarmctl("node", "demote", node, node="n2")
            self.assertEqual(self.swarmctl("leave", node=node).stderr, "")
            self.swarmctl("node", "rm", node, node="n2")
        self.assertEqual(len(self.bed.get("/nodes", "n2")), 1)
