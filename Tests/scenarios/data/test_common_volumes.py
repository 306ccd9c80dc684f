"""Replicas that mount one named volume see the same files, as under Compose, unless they ask for several nodes."""

import re
from typing import Any

from replica_data import service

from harness import LabCase, Result, eventually

JOINED = "because they share the volume"
SPLIT = "do not see the same files"


class ReplicaCase(LabCase):
    managers, workers = 1, 1

    @property
    def web(self) -> str:
        return f"{self.name}_web"

    def up(self, replicas: int, deploy: dict[str, Any] | None = None, **keys: Any) -> Result:
        web = service("uploads:/uploads", deploy={"replicas": replicas} | (deploy or {}), **keys)
        return self.deploy({"services": {"web": web}, "volumes": {"uploads": {}}})

    def places(self) -> list[str]:
        return sorted(self.bed.node_of(task) for task in self.tasks(self.web))

    def upload(self) -> str:
        """Writes a file through the first replica, and returns its node."""
        self.swarmctl("exec", f"{self.web}.1", "touch", "/uploads/photo")
        return self.places()[0]

    def assert_all_see_it(self, node: str, replicas: int) -> None:
        self.becomes(self.places, [node] * replicas)
        for slot in range(1, replicas + 1):
            self.becomes(lambda slot=slot: self.swarmctl("exec", f"{self.web}.{slot}", "ls", "/uploads").text, "photo")

    def other_than(self, node: str) -> str:
        return next(other for other in self.nodes if other != node)


class ReplicasOnOneVolume(ReplicaCase):
    budget_seconds, at_once = 70, 4

    def test_new_replicas_join_the_volume_and_move_with_it(self) -> None:
        self.assertNotIn(JOINED, self.up(1).output)
        home = self.upload()
        self.assertIn(JOINED, self.swarmctl("service", "scale", f"{self.web}=2").stderr)
        self.assert_all_see_it(home, 2)
        self.swarmctl("volume", "move", f"{self.name}_uploads", self.other_than(home))
        self.assert_all_see_it(self.other_than(home), 2)
        self.assertIn(f"run on node {self.other_than(home)}, {JOINED}", self.up(3).output)
        self.assert_all_see_it(self.other_than(home), 3)

    def test_new_replicas_join_an_old_copy_that_the_service_has_returned_to(self) -> None:
        self.up(3)
        home, volume = self.upload(), f"{self.name}_uploads"
        self.swarmctl("volume", "move", volume, self.other_than(home))
        self.assert_all_see_it(self.other_than(home), 3)
        self.swarmctl("exec", f"{self.web}.1", "touch", "/uploads/mistake")
        eventually(lambda: self.assertIn(f"{volume}-old-", self.swarmctl("volume", "ls", "--cluster").text))
        copy = f"{home}/" + re.findall(rf"{volume}-old-\w+", self.swarmctl("volume", "ls", "--cluster").text)[0]
        self.fails_with(f"service scale {self.web}=1", self.swarmctl, "volume", "use", self.web, copy)
        self.swarmctl("service", "scale", f"{self.web}=1")
        self.swarmctl("volume", "use", self.web, copy)
        self.assertIn(f"run on node {home}, {JOINED}", self.swarmctl("service", "scale", f"{self.web}=2").stderr)
        self.assert_all_see_it(home, 2)
        # The third replica has last run on the other node, and returns when no other one runs.
        self.swarmctl("service", "scale", f"{self.web}=0")
        self.swarmctl("service", "scale", f"{self.web}=3")
        self.assert_all_see_it(home, 3)

    def test_a_first_deployment_and_its_update_stay_on_one_node(self) -> None:
        order = {"update_config": {"order": "start-first", "monitor": "1s", "parallelism": 0}}
        printed = self.up(3, order).output
        self.assertIn(f"run on one node, {JOINED}", printed)
        self.assertNotIn(SPLIT, printed)
        home = self.upload()
        self.assertNotIn(JOINED, self.up(3, order, environment={"V": "2"}).output)
        self.assert_all_see_it(home, 3)
        self.fails_with("stay with their volumes", self.swarmctl, "service", "rebalance", self.web)

    def test_a_command_before_a_deployment_writes_to_their_volume(self) -> None:
        self.up(2)
        home = self.places()[0]
        self.up(2, environment={"V": "2"}, **{"x-pre-deploy": "touch /uploads/photo"})
        self.assert_all_see_it(home, 2)

    def test_a_replica_without_room_waits_and_names_the_ways_on(self) -> None:
        memory = self.bed.get("/nodes")[0]["Description"]["Resources"]["MemoryBytes"]
        self.up(1, {"resources": {"reservations": {"memory": str(memory * 6 // 10)}}})
        home = self.upload()
        self.swarmctl("service", "scale", "--detach", f"{self.web}=2")
        reason = f"its volumes are on node {home}, .*volume move.*swarm.sticky=false"
        eventually(lambda: self.assertRegex(self.swarmctl("service", "ps", "--no-trunc", self.web).text, reason))
        self.swarmctl("service", "update", "--detach", "--label-add", "swarm.sticky=false", self.web)
        self.becomes(self.places, ["n1", "n2"])

    def test_a_cache_on_each_node_spreads(self) -> None:
        printed = self.up(2, **{"x-sticky": False}).output
        self.assertEqual(self.places(), ["n1", "n2"])
        self.assertNotRegex(printed, f"{JOINED}|{SPLIT}")
        # Without the key it is like a service that an earlier version has spread.
        printed = self.up(4).output
        self.assertEqual(self.places(), ["n1", "n1", "n2", "n2"])
        self.assertIn(SPLIT, printed)
        self.assertNotIn(JOINED, printed)
        self.swarmctl("service", "scale", f"{self.web}=1")
        home = self.places()[0]
        self.assertIn(f"run on node {home}, {JOINED}", self.swarmctl("service", "scale", f"{self.web}=4").stderr)
        self.assertEqual(self.places(), [home] * 4)

    def test_one_replica_for_each_node_spreads(self) -> None:
        self.assertNotIn(JOINED, self.up(2, {"placement": {"max_replicas_per_node": 1}}).output)
        self.assertEqual(self.places(), ["n1", "n2"])


class DrainedReplicas(ReplicaCase):
    budget_seconds = 60

    def test_a_drain_takes_the_volume_along_with_all_replicas(self) -> None:
        self.up(2)
        home = self.upload()
        eventually(lambda: self.assertIn(f"{self.name}_uploads", self.swarmctl("volume", "ls", "--cluster").text))
        self.assertIn("moving with their volumes", self.swarmctl("node", "drain", home).output)
        self.assert_all_see_it(self.other_than(home), 2)
