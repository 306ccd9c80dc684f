"""Tasks on several nodes that talk, are found by name, and are reached from outside."""

import os
from pathlib import Path

from harness import IMAGE, Fault, Result, eventually
from harness.hosts import Background, in_network_of
from harness.network_checks import CURL, SERVER, SLEEPER, SLOW_SERVER, url
from harness.traffic import TrafficCase

# The source and destination port of the overlay's datagrams.
OVERLAY_PORTS = (4789).to_bytes(2) * 2


class Networks(TrafficCase):
    managers, workers, budget_seconds = 3, 1, 300

    def test_published_port_answers_on_every_node_and_loses_no_request_in_an_update(self) -> None:
        self.swarmctl("network", "create", "front")
        options = ("--network=front", "--replicas=2", "--init", "--update-monitor=1s", "--publish=8080:80")
        self.create_service("web", *options, *SLOW_SERVER)
        self.check_port_answers_everywhere(8080)
        with self.losing_no_request("outside", 8080, *map(self.bed.address, ("n1", "n2", "n3"))):
            self.replace_tasks("web", manager="n2")
        self.swarmctl("service", "rm", "web")

    def test_r9_udp_client_that_keeps_its_port_follows_an_update(self) -> None:
        """A syslog forwarder keeps its source port, and NAT rules see only the first packet of a flow."""
        self.create_service("log", "--publish=5140:514/udp", "--stop-grace-period=1s", *SLEEPER)
        self.start_peer("outside", "datagram_client", self.bed.address("n4"), 5140)
        self.check_datagrams_follow_an_update("log")
        self.swarmctl("service", "rm", "log")

    def test_r10_services_find_each_other_by_name_across_nodes(self) -> None:
        self.swarmctl("network", "create", "back")
        self.check_names_lead_to_every_task("back")

    def test_tasks_reach_the_outside(self) -> None:
        self.check_tasks_reach_outside()

    def capture(self, node: str, file: Path, *enter: str) -> Background:
        tcpdump = self.background(node, *enter, "tcpdump", "-Z", "root", "-i", "eth0", "-U", "-w", file)
        eventually(lambda: self.assertIn("listening on", tcpdump.output))
        return tcpdump

    def test_r19_overlay_traffic_never_leaves_a_node_in_plaintext(self) -> None:
        """A task sends random markers over TCP and UDP to a task on another node, while the cluster changes.

        They appear inside the sender's namespace, which is the control, but on no underlay.
        """
        tcp_marker, udp_marker = os.urandom(32), os.urandom(32)
        self.on("n4", "swarmctl", "leave")
        # n4 joins again under a new id, so this entry would stay down.
        eventually(lambda: self.swarmctl("node", "rm", "n4"))
        self.swarmctl("network", "create", "secret")
        for name, node in (("receiver", "n2"), ("source", "n1")):
            self.create_service(name, "--network=secret", f"--constraint=node.hostname=={node}", *SLEEPER)
        sink, source = self.task_pid("receiver", "n2"), self.task_pid("source", "n1")
        # The node may hear of the new network a moment after its container runs.
        address = self.until("the name leads to the sink", lambda: self.resolve("receiver", "n1", source)).pop()
        files = {place: self.folder / f"{place}.pcap" for place in (*self.nodes, "inside")}
        captures = [self.capture(node, files[node]) for node in self.nodes]
        captures.append(self.capture("n1", files["inside"], *in_network_of(source)))
        server = self.start_peer("n2", "marker_server", inside=sink).program
        self.start_peer("n1", "marker_client", address, tcp_marker.hex(), udp_marker.hex(), inside=source)

        def await_markers(moment: str) -> None:
            before, lines = len(server.output), {f"tcp {tcp_marker.hex()}", f"udp {udp_marker.hex()}"}
            self.until(f"both markers arrive {moment}", lambda: lines <= set(server.output[before:].splitlines()))

        def restart(node: str) -> None:
            self.restart_daemon(node)
            self.bed.wait_for_nodes()

        await_markers("at first")
        self.on("n4", "swarmctl", "join", self.swarmctl("token", "worker", "--quiet").text)
        await_markers("after a join")
        restart("n1")
        restart("n2")
        restart(self.await_leader_seen_by(["n1"]))
        await_markers("after the restarts and the death of the leader")
        for capture in captures:
            capture.stop()
            self.until("tcpdump has ended", lambda capture=capture: "packets captured" in capture.output)
        packets = {place: file.read_bytes() for place, file in files.items()}
        for marker in (tcp_marker, udp_marker):
            self.assertEqual([place for place in packets if marker in packets[place]], ["inside"])
        for node in ("n1", "n2"):
            self.assertTrue(OVERLAY_PORTS in packets[node], f"the capture on {node} has missed the overlay")
        self.swarmctl("service", "rm", "source", "receiver")

    def test_manager_checks_the_networks_of_all_nodes(self) -> None:
        """The check reports manual changes, repairs, and nodes that do not answer."""

        def check(node: str = "n1", **options: bool) -> Result:
            return self.swarmctl("network", "check", "--all", node=node, **options)

        report = eventually(check).stdout
        for node in self.nodes:
            self.assertIn(f"{node}: no differences\n", report)
        self.assertEqual(check("n4", must_succeed=False).status, 1, "a worker knows no other node")
        self.on("n4", "ip", "link", "delete", "swarm0")
        repair = r"(?m)^n4: repaired .*: link swarm0 is missing$"
        eventually(lambda: self.assertRegex(check().stdout, repair), 20)
        self.kill("n4")
        silent = check(must_succeed=False)
        self.assertEqual(silent.status, 1)
        self.assertIn("n4 was not checked: ", silent.stderr)
        self.assertIn("n2: no differences\n", silent.stdout)
        self.start("n4")
        eventually(check)

    def test_removed_network_serves_its_tasks_until_they_have_ended(self) -> None:
        """A new network with the same name and subnet waits for them."""
        # The first process of a container ignores TERM.
        script = """
            httpd -p 80 -h /www
            until [ -e /shared/end ]; do
                for host in 2 3; do wget -q -O /dev/null http://10.77.0.$host/ || continue 2; done
                echo both >> /shared/answers
                sleep 0.1
            done"""
        answers = self.write("answers", "")
        create_network = ("network", "create", "--subnet=10.77.0.0/24", "again")
        self.swarmctl(*create_network)
        options = ("--endpoint-mode=dnsrr", "--network=again", "--replicas=2", "--stop-grace-period=120s")
        shared = f"--mount=type=bind,source={self.folder},target=/shared"
        self.create_service("leaving", *options, shared, IMAGE, "sh", "-c", script)
        self.until("its tasks talk", answers.read_text)
        self.swarmctl("service", "rm", "leaving")
        self.swarmctl("network", "rm", "again")
        self.assertNotIn("again", self.swarmctl("network", "ls").text)
        self.swarmctl(*create_network)
        self.create_service("next", "--detach", "--network=again", "--stop-grace-period=1s", *SLEEPER)
        eventually(
            lambda: self.assertIn("whose tasks still stop", self.swarmctl("service", "ps", "--no-trunc", "next").text)
        )
        before = answers.read_text().count("\n")
        self.until("the tasks of the removed one talk on", lambda: answers.read_text().count("\n") > before + 10)
        self.write("end", "")
        (task,) = self.until("the task of the new one runs", lambda: self.running_tasks("next"))
        self.swarmctl("service", "rm", "next")
        eventually(lambda: self.assertRaisesRegex(Fault, "not found", self.bed.get, f"/tasks/{task.id}"))
        eventually(lambda: self.swarmctl("network", "rm", "again"))

    def test_networks_outlive_the_daemon(self) -> None:
        self.swarmctl("network", "create", "lasting")
        self.create_service("stays", "--network=lasting", "--replicas=3", "--init", "--publish=8090:80", *SERVER)
        before = [task.id for task in self.task_history("stays")]
        self.restart_daemon("n2")
        self.await_port("n2", 8090)
        self.becomes(lambda: len(self.running_tasks("stays")), 3)
        self.assertCountEqual([task.id for task in self.task_history("stays")], before)
        self.swarmctl("service", "rm", "stays")

    def test_r7_containers_of_a_rebooted_node_talk_to_others_again(self) -> None:
        """The overlay key is only in memory: a rebooted node has a new one, which the other nodes adopt."""

        def key_digest() -> str:
            return self.script("n4", "sha256sum /run/swarm/network/overlay.key")

        def tasks_of_n4() -> set[str]:
            return {task.id for task in self.running_tasks("echoes") if task.node == "n4"}

        self.swarmctl("network", "create", "reborn")
        self.create_service("echoes", "--network=reborn", "--mode=global", "--init", *SERVER)
        former_digest, (former_task,) = key_digest(), tasks_of_n4()
        self.assertEqual(self.script("n4", "find /var/lib/swarm -ignore_readdir_race -name 'overlay.key*'"), "")
        self.reboot_node("n4")
        self.until("its task is replaced", lambda: tasks_of_n4() - {former_task})
        self.assertNotEqual(key_digest(), former_digest)
        for node in ("n4", "n1"):
            pid = self.task_pid("echoes", node)
            for address in self.await_addresses("tasks.echoes", 4, node, pid):
                request = (node, *in_network_of(pid), *CURL, url(address))
                eventually(lambda request=request: self.on(*request))
        self.swarmctl("service", "rm", "echoes")
