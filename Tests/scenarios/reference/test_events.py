"""Cluster events, as swarmctl and Docker's client show them."""

import json

from harness import wait_for
from harness.containers import ContainerCase
from harness.network_checks import SLEEPER


class ClusterEvents(ContainerCase):
    workers = 1

    def assert_event(self, attributes: dict[str, str], *filters: str) -> None:
        found = [json.loads(line) for line in self.events("{{json .Actor.Attributes}}", *filters)]
        self.assertTrue(any(attributes.items() <= event.items() for event in found), found)

    def test_changes_of_services_tasks_and_nodes_emit_events(self) -> None:
        follower = self.background("n1", "swarmctl", "events", "--filter=service=told")
        self.create_service("told", "--replicas=2", *SLEEPER)
        self.swarmctl("service", "scale", "told=3")
        self.swarmctl("service", "rm", "told")
        for availability in "drain", "active":
            self.swarmctl("node", "update", "--availability", availability, "n2")
        service = self.events("{{.Type}} {{.Action}} {{json .Actor.Attributes}}", "type=service", "service=told")
        self.assertEqual(service[0], 'service create {"name":"told"}')
        self.assertRegex(service[-1], "^service remove")
        self.assert_event({"replicas.old": "2", "replicas.new": "3"}, "type=service", "service=told")
        self.assert_event({"state.new": "running", "node": "n2"}, "type=task", "service=told", "event=update")
        self.assert_event({"availability.new": "drain"}, "type=node", "node=n2")
        wait_for("the follower has seen the end", lambda: " service remove " in follower.output)
        # A worker reports the events of its own containers.
        self.assertIn(" container start ", self.swarmctl("events", "--since=5m", "--until=0s", node="n2").stdout)

    def test_restarted_manager_emits_no_events_while_it_replays_its_log(self) -> None:
        self.swarmctl("secret", "create", "old", "-", input="content")
        self.restart_daemon("n1")
        self.await_manager()
        self.swarmctl("secret", "create", "new", "-", input="content")
        self.assertEqual(self.events("{{.Actor.Attributes.name}}", "type=secret"), ["new"])
        self.swarmctl("secret", "rm", "old", "new")

    def test_dockers_client_reads_cluster_events(self) -> None:
        self.create_config("known")
        self.swarmctl("config", "rm", "known")
        template = "{{.Type}} {{.Action}} {{.Scope}} {{.Actor.Attributes.name}}"
        expected = ["config create swarm known", "config remove swarm known"]
        # The client truncates times to whole seconds, so the events of the current second are missing at first.
        self.becomes(lambda: self.events(template, "type=config", client="docker"), expected)
