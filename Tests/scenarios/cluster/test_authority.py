"""The cluster gets a new root certificate, and refuses a second machine with a node's identity."""

import re
import shutil

from harness import eventually, slow
from harness.managers import ManagerCase


@slow
class Authority(ManagerCase):
    managers, workers, budget_seconds = 3, 3, 400

    def root(self, manager: str = "n1") -> str:
        return self.swarmctl("ca", node=manager).text

    def is_rotating(self, manager: str = "n1") -> bool:
        return self.bed.get("/swarm", manager)["RootRotationInProgress"]

    def check_one_issuer(self) -> None:
        issuers = {node["Description"]["TLSInfo"]["CertIssuerPublicKey"] for node in self.bed.get("/nodes")}
        self.assertEqual(len(issuers), 1, issuers)

    def old_certificates(self, manager: str = "n1") -> int:
        return self.swarmctl("node", "ls", node=manager).text.count("old certificate")

    def take_n5_out(self) -> None:
        """Leaves n5 as a machine without a cluster, whose daemon is down."""
        former_id = self.ready_ids()["n5"]
        self.swarmctl("leave", node="n5")
        self.swarmctl("node", "rm", former_id)
        self.kill("n5")

    def copy_to_n5(self, original: str, *folders: str) -> None:
        """Copies folders of a node's state, and gives the copy its own address."""
        disk = self.state_folder("n5")
        self.execute("rm", "-rf", *(disk / folder for folder in folders))
        self.execute("cp", "-a", *(self.state_folder(original) / folder for folder in folders), disk)
        settings = disk / "identity/node.conf"
        address = re.escape(self.bed.address(original))
        settings.write_text(re.sub(rf"{address}\b", self.bed.address("n5"), settings.read_text()))

    def join_copy_as_a_new_node(self) -> None:
        """The remedy that the copy's error suggests."""
        self.swarmctl("leave", "--force", node="n5")
        self.swarmctl("join", self.token(), node="n5")
        self.await_ready()

    def test_r28_root_rotation_reaches_all_nodes_without_restarting_tasks(self) -> None:
        """All nodes are up: the command waits for them and then prints the new root."""
        self.keep_steady()
        ids, processes, old, old_token = self.ready_ids(), self.processes("steady"), self.root("n2"), self.token()
        self.assertRegex(old, "^-----BEGIN CERTIFICATE-----")
        self.is_refused("need --rotate", "ca", "--detach", status=64)
        printed = self.swarmctl("ca", "--rotate", node="n2").text
        new = self.root()
        self.assertNotEqual(new, old)
        self.assertTrue(printed.endswith(new), printed)
        self.assertFalse(self.is_rotating())
        self.check_one_issuer()
        self.assertEqual(self.ready_ids(), ids)
        self.assertEqual(self.processes("steady"), processes)
        # The old root is no longer trusted, not even for joining.
        for node in self.nodes:
            self.assertEqual((self.state_folder(node) / "identity/roots.pem").read_text().strip(), new, node)
        new_token = self.token()
        self.assertNotEqual(new_token, old_token)
        self.swarmctl("leave", node="n6")
        self.is_refused("its certificate is not of this cluster", "join", old_token, node="n6")
        self.swarmctl("join", new_token, node="n6")
        self.swarmctl("node", "rm", ids["n6"])
        self.await_ready()

    def test_r28_node_that_was_off_during_two_rotations_comes_back_by_itself(self) -> None:
        ids, old, old_token = self.ready_ids(), self.root(), self.token()
        self.kill("n5")
        self.is_refused("waiting for n5", "ca", "rotate", "--timeout=5s", status=3)
        self.assertTrue(self.is_rotating())
        self.check_info("n1", "Root Rotation In Progress: true")
        self.assertEqual(self.old_certificates(), 1)
        # Joining works during the rotation, even with a token from before it.
        self.swarmctl("leave", node="n6")
        self.swarmctl("join", old_token, node="n6")
        self.swarmctl("node", "rm", ids.pop("n6"))
        # The leader dies during the second rotation.
        self.swarmctl("ca", "rotate", "--detach")
        leader = self.await_leader_seen_by(["n1"])
        other = self.managers_except(leader)[0]
        self.kill(leader)
        self.until("another manager leads", lambda: self.await_leader_seen_by([other]) != leader)
        self.start(leader)
        self.becomes(lambda: (self.old_certificates(other), len(self.ready_ids(other))), (1, 5))
        self.assertTrue(self.is_rotating(other))
        self.assertEqual(self.root(other), old)
        self.start("n5")
        self.becomes(lambda: self.is_rotating(other), False)
        self.await_ready()
        self.assertLessEqual(ids.items(), self.ready_ids().items())
        self.assertNotEqual(self.root(), old)
        self.check_one_issuer()

    def test_r28_rotation_accepts_a_custom_root_and_limits_pending_rotations(self) -> None:
        self.execute("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", "own.key")
        request = "req -x509 -new -key own.key -subj /CN=own-root -days 3650 -out own.pem"
        extensions = "-addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign"
        self.execute("openssl", *request.split(), *extensions.split())
        self.is_refused("must be given together", "ca", "rotate", "--ca-cert=own.pem")
        self.swarmctl("ca", "rotate", "--ca-cert=own.pem", "--ca-key=own.key", "--cert-expiry=48h", "-q")
        self.assertEqual(self.root(), (self.folder / "own.pem").read_text().strip())
        self.assertEqual(self.bed.get("/swarm")["Spec"]["CAConfig"]["NodeCertExpiry"], 48 * 3600 * 10**9)
        self.kill("n6")
        for _ in range(4):
            self.swarmctl("ca", "--rotate", "--detach")
        self.is_refused("the limit is 5", "ca", "--rotate", "--detach")
        self.start("n6")
        self.becomes(self.is_rotating, False)
        self.await_ready()

    def test_r28b_cloned_node_is_rejected_and_reports_why(self) -> None:
        """The copy has the node's certificate, key and ID on its disk."""
        original_id = self.ready_ids()["n4"]
        self.take_n5_out()
        self.copy_to_n5("n4", "identity")
        self.keep_steady()
        processes = self.processes("steady")
        # At debug level, the node logs each session that ends.
        self.kill("n4")
        self.start("n4", "--log-level", "debug")
        self.await_session("n4")
        log_start = len(self.daemon_log("n4"))

        # A copy that leaves before it is detected does not affect the original node.
        identity, spare = self.state_folder("n5") / "identity", self.state_folder("n5") / "identity.kept"
        shutil.copytree(identity, spare)
        self.start("n5")
        self.await_daemon("n5")
        self.swarmctl("leave", "--force", node="n5")
        self.assertIn("the node itself", self.daemon_log("n5"))
        self.check_info("n4", "Swarm: active")
        self.assertIn("n4", self.ready_ids())

        self.kill("n5")
        self.execute("rm", "-rf", identity)
        spare.rename(identity)
        self.start("n5")
        self.await_info("n5", "Swarm: error", "is a copy", "leave --force")
        self.assertCountEqual(self.ready_ids(), self.nodes_except("n5"))
        self.assertEqual(self.ready_ids()["n4"], original_id)
        self.assertIn("a copy was refused", self.swarmctl("node", "ls").text)
        events = self.swarmctl("events", "--since=5m", "--until=0s", "--filter=type=node").text
        self.assertIn("a second machine with this node's identity", events)
        self.assertNotIn("session with ", self.daemon_log("n4")[log_start:], "the original has lost its session")
        self.assertEqual(self.processes("steady"), processes)
        self.check_info("n4", "Swarm: active")

        # After a kill and restart, the original node is admitted, never the copy.
        self.restart_daemon("n4")
        self.await_info("n4", "Swarm: active")
        self.join_copy_as_a_new_node()
        self.assertEqual(self.ready_ids()["n4"], original_id)

    def test_r28b_copy_of_a_manager_is_kept_out_of_raft(self) -> None:
        original_id = self.ready_ids()["n3"]
        self.take_n5_out()
        self.kill("n3")
        self.copy_to_n5("n3", "identity", "raft")
        self.start("n3")
        self.await_session("n3")
        self.change_state("n3")
        self.start("n5")
        eventually(lambda: self.assertIn("the manager of this copy is stopped", self.daemon_log("n5")))
        self.await_info("n5", "is a copy")
        self.is_refused("is a copy", "join", "--renew", self.token("manager"), node="n5")
        for node in self.manager_names:
            self.change_state(node)
        self.assertEqual(self.ready_ids()["n3"], original_id)
        self.check_managers()
        self.join_copy_as_a_new_node()
        self.assertEqual(self.ready_ids()["n3"], original_id)
