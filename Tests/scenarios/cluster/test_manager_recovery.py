"""A cluster comes back after the permanent loss of most managers, or of all, and its remaining tasks keep running."""

import os
import re
import stat
import time
from typing import Any

from harness import IMAGE, eventually, slow, wait_for
from harness.managers import ManagerCase, Process
from harness.network_checks import SERVER

PORT = 8032
SURVIVORS = ("n1", "n4")


@slow
class ManagerRecovery(ManagerCase):
    managers, workers, budget_seconds = 3, 1, 300

    def deploy_web(self) -> None:
        self.swarmctl("network", "create", "--driver=overlay", "back")
        self.swarmctl("secret", "create", "hush", "-", input="hush\n")
        self.create_config("kept")
        self.create_service("web", "--replicas=6", "--network=back", "--secret=hush", f"--publish={PORT}:80", *SERVER)

    def lasting_state(self) -> dict[str, Any]:
        """The state that must survive a recovery."""
        state: dict[str, Any] = {
            kind: sorted(self.swarmctl(kind, "ls", "--format={{.ID}} {{.Name}}").text.splitlines())
            for kind in ("service", "secret", "config", "network")
        }
        # The rest of a token lists the current managers' addresses.
        state["tokens"] = [self.token(role).split("-")[:4] for role in ("worker", "manager")]
        state["root"] = self.bed.get("/swarm")["TLSInfo"]["TrustRoot"]
        self.assertIn("BEGIN CERTIFICATE", state["root"])
        return state

    def await_no_leader(self, manager: str = "n1") -> None:
        eventually(lambda: self.swarmctl("recover", "--dry-run", node=manager))

    def lose_quorum(self) -> None:
        self.kill("n2")
        self.kill("n3")
        self.await_no_leader()

    def rejoin(self) -> None:
        """Joins the machines of the lost managers again, as new members, and removes their former entries."""
        token = self.token("manager")
        for node in ("n2", "n3"):
            self.start(node)
            self.await_daemon(node)
            self.swarmctl("leave", "--force", node=node)
            self.swarmctl("join", "--advertise-addr", self.bed.address(node), token, node=node)
            self.swarmctl("image", "import", self.image_archive, IMAGE, node=node)
        self.becomes(lambda: sum(node.is_working_manager for node in self.node_list()), 3)

        def remove_former_nodes() -> list[str]:
            nodes = self.node_list()
            for node in nodes:
                if node.state == "down":
                    self.swarmctl("node", "rm", "--force", node.id)
            return [node.state for node in nodes]

        self.becomes(remove_former_nodes, ["ready"] * 4)

    def await_one_set_of_tasks(self, nodes: tuple[str, ...]) -> None:
        def wanted() -> list[tuple[str, bool]]:
            return [(task.state, task.node in nodes) for task in self.task_history("web") if task.desired == "running"]

        self.becomes(wanted, [("running", True)] * 6, seconds=60)

    def check_recovered(self, before: dict[str, Any], staying: set[Process], address: str) -> None:
        """`address` is the current one of n1."""
        self.await_manager()
        self.assertEqual(self.lasting_state(), before)
        self.await_one_set_of_tasks(SURVIVORS)
        self.assertLessEqual(staying, self.processes("web", nodes=SURVIVORS))
        self.until(f"the port answers at {address}", lambda: self.port_answers(address, PORT))
        self.await_port("n4", PORT)
        self.change_state("n1")

    def move_n1(self, old: str, new: str) -> None:
        # Without promote_secondaries, deleting the primary address also deletes the others in its subnet.
        promote = "echo 1 >/proc/sys/net/ipv4/conf/all/promote_secondaries"
        self.script("n1", f"{promote}; ip address add {new}/24 dev eth0; ip address del {old}/24 dev eth0")

    def take_out(self, *nodes: str) -> None:
        """Ensures that the nodes are running and belong to no cluster."""
        for node in nodes:
            if re.search(rf"(?m)^{node} +\S+ +down", self.bed.control("ls")):
                self.start(node)
            self.await_daemon(node)
            if self.swarm_info(node)["LocalNodeState"] != "inactive":
                self.swarmctl("leave", "--force", node=node)

    def init(self, node: str) -> None:
        self.swarmctl("init", "--advertise-addr", self.bed.address(node), node=node)

    def write_backups(self) -> str:
        """Leaves the files `backup` and `key`. Returns the key of an earlier backup, which does not fit."""
        backup, link, pipe = (self.folder / name for name in ("backup", "link", "pipe"))
        earlier_key = re.findall("SWMKEY-1-[A-Za-z0-9+/]{43}", self.swarmctl("backup", backup).stdout)[0]
        self.swarmctl("backup", "--key-file", "key", backup)
        # A backup follows a symlink, and does not overwrite anything but a regular file.
        link.symlink_to(backup)
        self.swarmctl("backup", "--key-file", "key", link)
        self.assertEqual(link.readlink(), backup)
        os.mkfifo(pipe, 0o600)
        self.is_refused("not a regular file", "backup", pipe)
        self.assertIn("standard output: ", self.on("n1", "sh", "-c", "swarmctl backup --key-file key - >backup").stderr)
        self.assertEqual(stat.S_IMODE(backup.stat().st_mode), 0o600)
        self.assertNotIn(b"PRIVATE KEY", backup.read_bytes())
        return earlier_key

    def test_backup_restores_the_cluster_after_all_managers_are_lost(self) -> None:
        self.deploy_web()
        before = self.lasting_state()
        wrong_key = self.write_backups()
        self.create_config("later")
        self.fails_with("already part of a swarm", self.swarmctl, "restore", "backup")

        staying = self.processes("web", nodes=["n4"])
        for node in self.manager_names:
            self.kill(node)
        # The advice for a damaged identity: keep the log, which may be all that is left.
        state = self.state_folder("n1")
        (state / "identity").rename(state / "identity.aside")
        log = os.listdir(state / "raft")
        self.start("n1")
        self.await_daemon("n1")
        self.is_refused("/tmp: it is a folder", "restore", "--key-file", "key", "/tmp")
        self.is_refused("invalid key", "restore", "backup", input=f"{wrong_key}\n")
        self.assertEqual(self.swarm_info("n1")["LocalNodeState"], "inactive")
        self.swarmctl("restore", "--key-file", "key", "--advertise-addr", self.bed.address("n1"), "backup")
        self.assertCountEqual(os.listdir(state / "raft.former.1"), log)
        self.assertEqual(self.lasting_state(), before)
        self.assertIn("kept", self.config_names())
        self.assertNotIn("later", self.config_names())
        # The worker knows this address, and keeps its tasks running.
        self.rejoin()
        self.assertLessEqual(staying, self.processes("web", nodes=["n4"]))
        self.await_one_set_of_tasks(tuple(self.nodes))
        self.swarmctl("service", "rm", "web")
        eventually(lambda: self.swarmctl("secret", "rm", "hush"))
        eventually(lambda: self.swarmctl("config", "rm", "kept"))
        eventually(lambda: self.swarmctl("network", "rm", "back"))

    def test_r21_recover_keeps_all_state_on_the_last_of_three_managers(self) -> None:
        self.deploy_web()
        self.is_refused("have a leader", "recover", "--yes")
        before, staying = self.lasting_state(), self.processes("web", nodes=SURVIVORS)
        self.lose_quorum()
        plan = self.swarmctl("recover", "--dry-run").stdout
        for text in ("1 service,", "1 worker", self.bed.address("n3")):
            self.assertIn(text, plan)
        self.fails_with("--yes", self.swarmctl, "recover")
        self.fails_with("the last copy of the swarm's state", self.swarmctl, "leave")
        # An unresponsive node, as after a power loss, must not block the recovery.
        self.bed.control("stop", "n4")
        began = time.monotonic()
        self.swarmctl("recover", "--yes")
        self.assertLess(time.monotonic() - began, 60)
        self.bed.control("cont", "n4")
        self.check_recovered(before, staying, self.bed.address("n1"))
        self.rejoin()

    def test_r21_recover_works_on_a_locked_manager_after_a_restart_at_another_address(self) -> None:
        if not self.bed.get("/services"):
            self.deploy_web()
        self.swarmctl("update", "--autolock", "true")
        key = self.swarmctl("unlock-key", "-q").text
        self.await_ready()
        before, staying = self.lasting_state(), self.processes("web", nodes=SURVIVORS)
        self.lose_quorum()
        self.restart_daemon("n1")
        self.await_daemon("n1")
        self.fails_with("swarmctl unlock", self.swarmctl, "recover", "--yes")
        self.swarmctl("unlock", input=f"{key}\n")
        self.await_no_leader()
        own, other = self.bed.address("n1"), f"{self.prefix}.77"
        self.move_n1(own, other)
        self.addCleanup(self.move_n1, other, own)
        printed = self.swarmctl("recover", "--yes", "--advertise-addr", other).stdout
        self.assertIn("continues as the only one", printed)
        self.assertIn("swarmctl join --renew TOKEN", printed)
        # The worker knows only stale manager addresses, but is not marked down for that.
        self.assertIn("Disconnected", self.swarmctl("node", "ls", "--format={{.Status}}").text)
        token = self.token()
        self.assertIn(f"{other}:2377", token)
        self.swarmctl("join", "--renew", token, node="n4")
        self.check_recovered(before, staying, other)
        self.assertEqual(self.swarmctl("unlock-key", "-q").text, key)

    def test_interrupted_init_is_atomic(self) -> None:
        """The node is killed as soon as its identity is written. If it is a member by then, its cluster is complete."""
        self.take_out("n2")
        init = f"swarmctl init --advertise-addr {self.bed.address('n2')} >/dev/null 2>&1"
        for file in ("keys", "node.conf"):
            self.script("n2", f"{init} & until [ -e /var/lib/swarm/identity/{file} ]; do :; done")
            self.restart_daemon("n2")
            self.await_daemon("n2")
            if self.swarm_info("n2")["LocalNodeState"] == "inactive":
                self.init("n2")
            eventually(lambda: self.token("worker", "n2"))
            self.swarmctl("leave", "--force", node="n2")

    def test_last_manager_leaves_once_another_has_the_state(self) -> None:
        """The succeeding manager is a learner at first."""
        self.take_out("n2", "n3")
        self.init("n2")
        self.create_config("inherited", "n2")
        self.swarmctl("join", "--advertise-addr", self.bed.address("n3"), self.token("manager", "n2"), node="n3")

        def has_left() -> bool:
            result = self.swarmctl("leave", "--force", node="n2", must_succeed=False)
            if result.status != 0:
                self.assertIn("still receiving the swarm's state", result.stderr)
            return result.status == 0

        wait_for("the first manager may leave", has_left)
        eventually(lambda: self.assertIn("inherited", self.config_names("n3")))
        self.swarmctl("leave", "--force", node="n3")

    def test_advertised_nat_address_is_kept_across_restarts(self) -> None:
        """The advertised address is not one of the machine's own."""
        self.take_out("n2", "n3")
        address = self.bed.address("n2")
        for wrong in (f"{address}:99999", "10.1.2"):
            self.is_refused("advertise address: ", "init", "--advertise-addr", wrong, node="n2")
        self.swarmctl("init", "--advertise-addr", "198.51.100.6", "--data-path-addr", address, node="n2")
        self.assertIn("198.51.100.6:2377", self.token("worker", "n2"))
        self.swarmctl("leave", "--force", node="n2")
        self.init("n2")
        self.swarmctl("join", "--manager", f"{address}:2377", self.token("manager", "n2"), node="n3")
        self.await_managers(["n2", "n3"], "n2")
        self.kill("n3")
        self.await_no_leader("n2")
        self.swarmctl("recover", "--yes", "--advertise-addr", "198.51.100.7", node="n2")
        for _ in range(2):
            self.await_manager("n2")
            self.assertEqual(self.swarm_info("n2")["NodeAddr"], "198.51.100.7")
            self.assertIn("198.51.100.7:2377", self.token("worker", "n2"))
            self.restart_daemon("n2")
