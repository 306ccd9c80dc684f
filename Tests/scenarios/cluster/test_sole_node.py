"""A cluster of one machine that is too slow to hear its own heartbeats."""

import time

from harness import IMAGE
from harness.managers import ManagerCase

DROP = "table inet slow { chain input { type filter hook input priority -500; tcp dport 2377 drop; }; }"


class SoleNode(ManagerCase):
    budget_seconds = 50

    def test_missed_heartbeats_replace_no_task(self) -> None:
        self.create_service(self.name, IMAGE, "sleep", "100000")
        before = self.processes(self.name)
        self.on("n1", "nft", DROP)
        self.until("the agent misses its manager", lambda: "has reached no leading manager" in self.daemon_log("n1"))
        # The agent says that after 10 s, and other nodes are down after 15 s. No event marks that moment.
        time.sleep(10)
        self.on("n1", "nft", "delete", "table", "inet", "slow")
        self.await_session("n1")
        self.assertNotIn("heartbeat failure", self.daemon_log("n1"))
        self.assertEqual(self.processes(self.name), before)
