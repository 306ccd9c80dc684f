"""A swarm splits in two if `restore` or `recover` is used while its other managers are healthy."""

from harness import eventually, slow
from harness.managers import ManagerCase


@slow
class PartedSwarms(ManagerCase):
    managers = 3

    def test_managers_ignore_a_cluster_restored_from_their_backup(self) -> None:
        self.swarmctl("backup", "--key-file", "key", "backup")
        # n1 gets a new disk.
        self.kill("n1")
        self.execute("find", self.state_folder("n1"), "-mindepth", "1", "-delete")
        self.start("n1")
        self.await_daemon("n1")
        restore = ("restore", "--key-file", "key", "--advertise-addr", self.bed.address("n1"), "backup")
        self.is_refused("is still running at", *restore)
        self.bed.control("partition", "n1")
        self.swarmctl(*restore)
        self.create_config("of-one")
        self.await_leader_in(["n2", "n3"])
        self.create_config("of-two", "n2")
        self.bed.control("heal")
        # A starting node looks for a leader at all addresses that it knows.
        for node in ("n2", "n3", "n2"):
            self.restart_daemon(node)
            self.await_manager(node)
        self.assertEqual([self.config_names(node) for node in self.nodes], [["of-one"], ["of-two"], ["of-two"]])
        # A manager that is left alone reports the other swarm and the remedy.
        self.kill("n3")
        self.await_info("n2", "keeps its own state")
        self.swarmctl("leave", "--force", node="n2")
        self.swarmctl("join", "--availability", "drain", self.token(), node="n2")
        listing = ("node", "ls", "--format={{.Hostname}} {{.Status}} {{.Availability}}")
        eventually(lambda: self.assertIn("n2 Ready Drain", self.swarmctl(*listing).text))
