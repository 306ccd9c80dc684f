"""What test_planned_events.py shares with other scenarios."""

from harness import IMAGE, LabCase, eventually

VOLUMES = "/var/lib/swarm/volumes"
# Longer than a lease.
LEASE_SECONDS = 22


class PlannedCase(LabCase):
    def create(self, node: str, script: str, mount: str = "") -> None:
        self.allow(node)
        options = ["--name", self.name, "--constraint", f"node.labels.{self.name}==yes", "-p", f"{self.port}:80"]
        options += ["--mount", f"src={self.name},dst=/data{mount}"]
        command = ["sh", "-c", f"{script}; exec httpd -f -h /data"]
        self.swarmctl("service", "create", "-d", "--init", "--no-resolve-image", *options, IMAGE, *command)
        self.addCleanup(self.swarmctl, "service", "rm", self.name)
        self.becomes(lambda: len(self.tasks(self.name)), 1)

    def allow(self, node: str) -> None:
        self.swarmctl("node", "update", "--label-add", f"{self.name}=yes", node)

    def protect(self, source: str, copy: str) -> None:
        """Starts a task that counts its starts, and waits until the copy's node grants its lease."""
        self.create(source, "echo started >>/data/starts", ",volume-label=swarm.standby=1s")
        self.allow(copy)
        self.await_copy(copy)
        for node in (source, copy):
            eventually(lambda at=node: self.on(at, "grep", "-q", self.name, "/var/lib/swarm/leases"))
        self.becomes(self.starts, 1)
        self.task = self.tasks(self.name)[0]["ID"]

    def await_copy(self, node: str) -> None:
        listing = ["volume", "ls", "--cluster", "--filter", f"name={self.name}"]
        eventually(lambda: self.assertIn(f"standby on {node}, as of", self.swarmctl(*listing).text))

    def starts(self, node: str = "n1") -> int:
        return len(self.page("/starts", node=node).split())

    def assert_runs(self, node: str, seconds: int) -> None:
        """Asks at the node's own address, which needs neither its swarmd nor its router."""
        ask = f"timeout 10 busybox wget -qO- http://127.0.0.1:{self.port}/starts"
        self.assertEqual(self.on(node, "sh", "-c", f"sleep {seconds}; {ask}", seconds=seconds + 30).text, "started")

    def switch_off(self, node: str) -> None:
        self.bed.control("partition", node)
        self.kill(node)

    def assert_outlasts(self, away: list[str], node: str, seconds: int) -> None:
        """Brings the nodes back after that time. The first task must have run all along."""
        try:
            self.assert_runs(node, seconds)
        finally:
            self.bed.control("heal")
            for other in away:
                self.start(other)
            self.bed.wait_for_nodes()
        self.assert_runs(node, 5)
        self.assertEqual([task["ID"] for task in self.tasks(self.name)], [self.task])
