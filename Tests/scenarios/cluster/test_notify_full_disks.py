"""The operator hears of full disks also when they have cost the cluster its leader."""

import contextlib

from full_disks import TOO_MANY_CONFIGS, SmallDiskCase
from notify import NotifyCase

from harness import slow
from harness.commands import Fault
from harness.receiver import SECRET, Hook


def suspensions(hook: Hook) -> list[str]:
    return sorted(event.replace(" manager-unavailable", "") for event in hook.events() if "unavailable" in event)


@slow
class SuspendedSoleManager(NotifyCase, SmallDiskCase):
    def test_it_reports_itself_retries_and_stops_pinging(self) -> None:
        hook, late, alive = self.add("ops"), self.add("late", status=503), self.add("alive", "--ping", "10s")
        self.fill()
        self.exhaust()
        self.becomes(lambda: suspensions(hook), ["problem n1"])
        pings = len(alive.requests)
        message = hook.accepted("Manager n1 is suspended")[0]
        self.assertIn("swarmctl system prune", message.json["Text"])
        self.assertEqual(message.json["Events"][0]["Number"], 0)
        # The pauses between five attempts are longer than the interval of the pings.
        self.becomes(lambda: sum("manager-unavailable" in request.text for request in late.requests), 4)
        late.status = 200
        self.becomes(lambda: suspensions(late), ["problem n1"])
        self.assertEqual(len(alive.requests), pings)
        self.free()
        self.expect_resumed()
        self.becomes(lambda: [suspensions(hook), suspensions(late)], [["problem n1", "resolved n1"]] * 2)
        self.becomes(lambda: len(alive.requests) > pings, True)
        self.assertNotIn(SECRET, self.logs())


@slow
class SuspendedMajority(NotifyCase, SmallDiskCase):
    managers, heartbeat, budget_seconds = 3, "2s", 150

    def test_managers_report_themselves_only_once_no_leader_does(self) -> None:
        hook, leader = self.add("ops"), self.lab.leader()
        follower = "n3" if leader == "n2" else "n2"
        self.fill(follower)
        self.exhaust(follower, through=leader)
        self.becomes(lambda: len(hook.accepted(f"FAILURE: Node {follower} has little or no disk")), 1)
        self.fill(leader)
        self.becomes(lambda: hook.events(leader), [f"problem node-disk {leader}"])
        self.assertEqual(suspensions(hook), [])
        with contextlib.suppress(Fault):
            for _ in range(TOO_MANY_CONFIGS):
                self.store(leader)
        full = sorted([leader, follower])
        self.becomes(lambda: suspensions(hook), [f"problem {node}" for node in full])
        for node in full:
            self.free(node)
        expected = [f"{state} {node}" for state in ("problem", "resolved") for node in full]
        self.becomes(lambda: suspensions(hook), expected)
        self.becomes(self.status, "No problems found.\n")
