"""A context survives the loss of its manager. Tests/machines/ssh has the cases that need a real sshd."""

import json
import os
import signal
from collections.abc import Callable
from pathlib import Path

from harness import IMAGE, PYTHON, TIMEOUT_SECONDS, LabCase, Result, basic, eventually, slow

# Leads to the socket of the node with that address, and loses the answer to a POST. `posts` lists their nodes.
LOSSY_SSH = f"""#!{PYTHON}
import os, select, socket, sys
node = "n" + sys.argv[sys.argv.index("--") + 1][-1]
daemon = socket.socket(socket.AF_UNIX)
if os.path.exists("posts") and node == "n1":
    sys.exit(255)
daemon.connect(os.environ["LAB"] + "/" + node + "/swarm.sock")
is_post = False
while True:
    if 0 in select.select([0, daemon], [], [])[0]:
        request = os.read(0, 65536) or sys.exit()
        is_post |= request.startswith(b"POST ")
        daemon.sendall(request)
    elif is_post:
        with open("posts", "a") as posts:
            print(node, file=posts)
        sys.exit()
    else:
        os.write(1, daemon.recv(65536) or sys.exit())
"""


class ContextCase(LabCase):
    """Each test has a context of its own name, for n1 over TLS."""

    managers = 3

    def setUp(self) -> None:
        self.bed.wait_for_nodes()
        invitation = self.swarmctl("user", "add", self.name, "--admin", "-q").text
        self.execute(self.lab.swarmctl, "context", "add", self.name, invitation)
        storage = json.loads(self.laptop("context", "inspect").stdout)[0]["Storage"]
        self.record = Path(storage["MetadataPath"]) / "swarmctl.json"
        for node in self.nodes:
            whoami = (self.lab.swarmctl, "-H", f"tcp://{self.bed.address(node)}:2374", "whoami")
            eventually(lambda whoami=whoami: self.execute(*whoami, SWARM_CERT_PATH=storage["TLSPath"] + "/docker"))

    def laptop(self, *words: object, **options: object) -> Result:
        return self.execute(self.lab.swarmctl, "--context", self.name, *words, **options)

    def refused(self, text: str, *words: object) -> None:
        result = self.laptop(*words, must_succeed=False)
        self.assertEqual(result.status, 4, words)
        self.assertIn(text, result.stderr)

    def lose_manager(self) -> None:
        self.kill("n1")
        self.addCleanup(self.start, "n1")


@basic
class LostManager(ContextCase):
    def test_a_write_without_an_answer_is_not_repeated(self) -> None:
        self.write("ssh", LOSSY_SSH).chmod(0o755)
        self.execute(self.lab.swarmctl, "context", "create", "lossy", "--host", f"ssh://{self.bed.address('n1')}")
        config = (self.lab.swarmctl, "--context", "lossy", "config")
        options = {"PATH": f"{self.folder}:{os.environ['PATH']}", "LAB": self.lab.folder}
        result = self.execute(*config, "create", self.name, "-", input="text", must_succeed=False, **options)
        self.assertIn("may have been carried out", result.stderr)
        self.assertEqual((self.folder / "posts").read_text(), "n1\n")
        listing = self.execute(*config, "ls", **options)
        self.assertIn(self.name, listing.stdout)
        self.assertIn("using the manager", listing.stderr)

    def test_others_serve_the_cluster_and_nothing_of_their_own(self) -> None:
        self.swarmctl("service", "create", "--name=web", "--constraint=node.hostname==n2", IMAGE, "sleep", "999")
        for node in ("n2", "n3"):
            self.swarmctl("run", "-d", "--name=plain", "-v", "data:/data", IMAGE, "sleep", "999", node=node)
        self.assertEqual(self.laptop("node", "ls").stderr, "")
        self.lose_manager()
        self.assertIn("using the manager", self.laptop("config", "create", self.name, "-", input="text").stderr)
        self.assertIn(self.name, self.swarmctl("config", "ls", node="n3").stdout)
        self.becomes(lambda: self.laptop("exec", "web.1", "echo", "here").text, "here")
        self.laptop("cp", self.write("sent", "text"), "web:/file")
        self.laptop("cp", "web.1:/file", "received")
        self.assertEqual((self.folder / "received").read_text(), "text")
        self.assertIn("sleep 999", self.laptop("top", "web").stdout)
        self.assertIn("n1 was not checked", self.laptop("network", "check", "--all", must_succeed=False).stderr)
        for line in ("exec plain true", "cp sent plain:/data", "cp plain:/data .", "top plain"):
            self.refused("is not a task", *line.split())
        self.refused("name the node", "node", "update", "--label-add=a=b", "self")
        for line in ("leave --force", "rm -f plain", "volume rm data", "system prune -f", "http logs"):
            self.refused("cannot reach the daemon", *line.split())
        known = json.loads(self.record.read_text())
        for change, text in (({"cluster": "other"}, "another cluster"), ({"user": "other"}, "not the context's")):
            self.record.write_text(json.dumps(known | change))
            self.refused(text, "config", "rm", self.name)


@slow
class MoreLostManagers(ContextCase):
    budget_seconds = 200

    def test_a_damaged_record_is_learned_again(self) -> None:
        known = json.loads(self.record.read_text())
        self.record.write_text("{")
        self.laptop("node", "ls")
        self.assertEqual(json.loads(self.record.read_text()), known)

    def wait_through(self, loss: Callable[[], None]) -> None:
        """Loses n1 while `service create` waits for a task that cannot start yet."""
        create = ["service", "create", "--name", self.name, f"--constraint=node.labels.{self.name}==yes"]
        # Otherwise the task gets the image that n1 shares, of which no other manager has a copy yet.
        create.append("--no-resolve-image")
        command = self.spawn([self.lab.swarmctl, "--context", self.name, *create, IMAGE, "sleep", "999"], text=True)
        self.assertTrue(command.stdout.readline())
        loss()
        eventually(lambda: self.swarmctl("node", "update", f"--label-add={self.name}=yes", "n2", node="n2"))
        errors = command.communicate(timeout=TIMEOUT_SECONDS)[1]
        self.assertEqual(command.returncode, 0, errors)
        self.assertIn("using the manager", errors)

    def test_a_waiting_command_outlasts_a_killed_manager(self) -> None:
        self.wait_through(self.lose_manager)

    def test_commands_outlast_a_hung_manager(self) -> None:
        daemon = self.lab.daemon("n1")
        self.addCleanup(os.kill, daemon, signal.SIGCONT)
        self.wait_through(lambda: os.kill(daemon, signal.SIGSTOP))
        self.assertIn(self.name, self.laptop("service", "ls").stdout)

    def test_a_demoted_manager_is_replaced(self) -> None:
        self.swarmctl("node", "demote", "n1", node="n2")
        self.becomes(lambda: "using the manager" in self.laptop("node", "ls").stderr, True)
