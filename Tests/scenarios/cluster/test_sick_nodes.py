"""Jobs and updates beside nodes that send heartbeats, but cannot do their work."""

from harness import IMAGE, LabCase, slow
from harness.commands import eventually

STATE = "/var/lib/swarm"
WALL = "table ip wall { chain in { type filter hook input priority -10; udp dport 4789 drop; }; }"
RUNS = 6


class SickNodeCase(LabCase):
    def create(self, name: str, *words: object) -> None:
        self.swarmctl("service", "create", "--name", name, "--no-resolve-image", "--stop-grace-period", "0s", *words)
        self.addCleanup(self.swarmctl, "service", "rm", name)

    def conditions(self, node: str) -> list[str]:
        return [condition["Kind"] for condition in self.bed.get(f"/nodes/{node}")["Status"].get("Conditions", [])]

    def places(self) -> list[str]:
        names = {node["ID"]: node["Description"]["Hostname"] for node in self.bed.get("/nodes")}
        return sorted(names[task["NodeID"]] for task in self.tasks(self.name))

    def set_availability(self, availability: str, *nodes: str) -> None:
        for node in nodes:
            self.swarmctl("node", "update", "--availability", availability, node)

    def serve_on_first_node(self, *options: object) -> None:
        self.set_availability("pause", *self.nodes[1:])
        order = ("--update-order", "start-first", "--update-monitor", "1s")
        page = ("-p", f"{self.port}:80", "--hostname", "{{.Node.Hostname}}")
        self.create(self.name, *order, *page, *options, IMAGE, "httpd", "-f", "-h", "/etc")
        self.set_availability("active", *self.nodes[1:])

    def update(self, *options: object) -> None:
        self.swarmctl("service", "update", "--no-resolve-image", "--force", *options, self.name)

    def update_state(self) -> str:
        return self.bed.get(f"/services/{self.name}").get("UpdateStatus", {}).get("State", "")

    def cut_off(self, node: str) -> None:
        self.on(node, "nft", WALL)
        self.addCleanup(self.reconnect, node)
        self.becomes(lambda: "overlay" in self.conditions(node), True)

    def reconnect(self, node: str) -> None:
        self.on(node, "nft", "flush table ip wall")
        self.becomes(lambda: "overlay" in self.conditions(node), False)


class TwoNodes(SickNodeCase):
    managers, workers, budget_seconds = 1, 1, 60

    def test_a_node_that_rejects_a_job_gets_no_further_run(self) -> None:
        """The first node has a folder that the second lacks, which no condition shows."""
        self.on("n1", "mkdir", f"{STATE}/reports")
        self.create(f"{self.name}-busy", "--constraint", "node.hostname==n1", IMAGE, "sleep", "1d")
        job = ("--mode", "replicated-job", "--restart-condition", "none", "-l", "swarm.job.schedule=0 3 29 2 *")
        self.create(self.name, *job, "--mount", f"type=bind,source={STATE}/reports,target=/reports", IMAGE, "true")
        failed = [self.swarmctl("service", "run", self.name, must_succeed=False).status != 0 for _ in range(RUNS)]
        self.assertEqual(failed[1:], [False] * (RUNS - 1))

    def test_an_update_stays_on_its_node_if_the_two_do_not_reach_each_other(self) -> None:
        self.serve_on_first_node()
        self.on("n2", "nft", WALL)
        # The first update begins before the conditions are known.
        for _ in range(2):
            self.update()
            self.assertEqual((self.places(), self.page("/hostname")), (["n1"], "n1"))
            self.becomes(lambda: ["overlay" in self.conditions(node) for node in self.nodes], [True, True])


@slow
class HungRecord(SickNodeCase):
    managers, workers, budget_seconds = 1, 1, 90

    def test_a_node_keeps_its_tasks_and_rejects_new_ones_while_a_write_hangs(self) -> None:
        there = ("--constraint", "node.hostname==n2", IMAGE, "sleep", "1d")
        for name in (self.name, "other"):
            self.create(name, *there)
        (kept,), (other,) = self.tasks(self.name), self.tasks("other")
        # Opening a pipe blocks until it has a reader.
        pipe = f"{STATE}/records/{other['ID']}.new"
        self.on("n2", "mkfifo", pipe)
        self.swarmctl("service", "update", "--detach", "--no-resolve-image", "--force", "other")
        self.becomes(lambda: [task["ID"] for task in self.tasks("other")].count(other["ID"]), 0)
        self.create("late", "--detach", *there)
        reason = "disk has not answered"
        eventually(lambda: self.assertIn(reason, self.swarmctl("service", "ps", "--no-trunc", "late").text))
        self.on("n2", "cp", pipe, "/dev/null")
        self.becomes(lambda: len(self.tasks("late")), 1)
        self.assertEqual([task["ID"] for task in self.tasks(self.name)], [kept["ID"]])


@slow
class ThreeNodes(SickNodeCase):
    managers, workers, budget_seconds = 1, 2, 240

    def test_an_update_avoids_a_node_that_is_cut_off_or_says_why_it_waits(self) -> None:
        self.serve_on_first_node()
        self.set_availability("pause", "n2")
        self.cut_off("n3")
        self.update()
        self.assertEqual(self.page("/hostname"), "n1")

        self.update("--detach", "--constraint-add", "node.hostname==n3")
        reason = "1 node not reachable through the overlay network"
        eventually(lambda: self.assertIn(reason, self.swarmctl("service", "ps", "--no-trunc", self.name).text))
        self.assertEqual(self.page("/hostname"), "n1")
        self.reconnect("n3")
        self.becomes(self.update_state, "completed")
        self.becomes(lambda: self.page("/hostname"), "n3")

    def test_a_successor_is_placed_anew_if_its_node_is_cut_off_later(self) -> None:
        self.serve_on_first_node()
        self.set_availability("pause", "n2")
        self.update("--detach", "--update-monitor", "10m")
        self.becomes(self.places, ["n1", "n3"])
        self.set_availability("active", "n2")
        self.cut_off("n3")
        self.becomes(self.places, ["n1", "n2"])

    def test_a_drain_that_begins_with_the_cut_keeps_its_task_until_the_path_is_back(self) -> None:
        self.serve_on_first_node()
        self.set_availability("pause", "n2")
        self.addCleanup(self.set_availability, "active", "n1")
        self.on("n3", "nft", WALL)
        self.set_availability("drain", "n1")
        self.cut_off("n3")
        self.becomes(self.places, ["n1"])
        self.assertEqual(self.page("/hostname"), "n1")
        self.reconnect("n3")
        self.becomes(self.places, ["n3"])

    def test_a_node_gets_its_share_as_soon_as_it_is_reached_again(self) -> None:
        self.serve_on_first_node()
        self.cut_off("n3")
        self.on("n3", "nft", "flush table ip wall")
        self.becomes(lambda: self.page("/hostname", node="n3"), "n1")
        self.create(f"{self.name}-all", "--mode", "global", IMAGE, "sleep", "1d")
        self.swarmctl("service", "scale", f"{self.name}=3")
        self.assertEqual(self.places(), ["n1", "n2", "n3"])

    def test_a_drain_avoids_a_node_that_is_cut_off_and_a_task_without_the_overlay_does_not(self) -> None:
        self.serve_on_first_node("--replicas", 2)
        self.cut_off("n3")
        self.addCleanup(self.set_availability, "active", "n1")
        self.set_availability("drain", "n1")
        self.becomes(self.places, ["n2", "n2"])
        self.update("--publish-rm", 80, "--constraint-add", "node.hostname==n3")
        self.assertEqual(self.places(), ["n3", "n3"])

    def test_a_full_node_gets_no_tasks_until_it_has_room(self) -> None:
        self.kill("n3")
        mount = f"mount -t tmpfs -o size=100m,mode=700 tmpfs {STATE}"
        self.on("n3", "sh", "-c", f"{mount} && cp -a {self.lab.folder}/n3/lib/. {STATE}")
        self.start("n3")
        self.bed.wait_for_nodes()
        self.on("n3", "sh", "-c", f"! cat /dev/zero >{STATE}/filler")
        self.becomes(lambda: "disk" in self.conditions("n3"), True)
        self.create(self.name, "--replicas", 4, "--restart-condition", "none", IMAGE, "sleep", "1d")
        self.assertEqual(self.places(), ["n1", "n1", "n2", "n2"])
        self.on("n3", "rm", f"{STATE}/filler")
        self.becomes(lambda: self.conditions("n3"), [])
        self.swarmctl("service", "scale", f"{self.name}=5")
        self.assertIn("n3", self.places())
