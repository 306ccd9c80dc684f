"""Requests to a manager about a container on another node: the manager responds as that node would."""

import functools
import os
import shlex
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness import CLIENTS, IMAGE, TIMEOUT_SECONDS, Result, wait_for
from harness.containers import ContainerCase
from harness.network_checks import SERVE, SLEEPER

ON_THE_WORKER = "--constraint=node.hostname==n2"
# A client must give up on an unreachable node within this time.
UNREACHABLE_SECONDS = 30
# Longer than the time after which a silent node counts as down.
PAUSE_SECONDS = 15


class RemoteContainers(ContainerCase):
    workers, budget_seconds = 1, 200

    def create_service(self, name: str, *words: object, **options: Any) -> Result:
        self.addCleanup(self.swarmctl, "service", "rm", name)
        return super().create_service(name, *words, **options)

    def create_remote(self, name: str, script: str = "exec sleep 1000", *options: str) -> None:
        self.create_service(name, ON_THE_WORKER, "--init", *options, IMAGE, "sh", "-c", script)

    def in_terminal(self, client: str, *words: str) -> list[str]:
        return ["script", "-qec", shlex.join(self.command(client, *words)), "/dev/null"]

    def follow(self, command: list[str]) -> tuple[subprocess.Popen, Path]:
        """Starts a command whose standard output goes to a new file."""
        path = self.folder / "followed"
        path.unlink(missing_ok=True)
        with path.open("w") as file:
            return self.spawn(command, stdin=subprocess.DEVNULL, stdout=file, text=True), path

    def test_exec_top_and_stats_work(self) -> None:
        self.create_remote("far")
        for client in CLIENTS:
            with self.subTest(client):
                cli = functools.partial(self.client, client)
                ended = cli("exec", "far.1", "sh", "-c", "echo out; echo err >&2; exit 3", must_succeed=False)
                self.assertEqual(ended, Result(3, "out\n", "err\n"))
                # The program exits only at the end of its input, and its output still arrives.
                counted = cli("exec", "-i", "far.1", "sh", "-c", "wc -l; echo done", input="a line\n" * 20_000)
                self.assertEqual(counted.stdout, "20000\ndone\n")
                # The client's input stays open longer than the program runs.
                held = self.spawn(self.command(client, "exec", "-i", "far.1", "echo", "said"))
                self.assertEqual((held.wait(TIMEOUT_SECONDS), held.stdout.read()), (0, b"said\n"))
                terminal = self.in_terminal(client, "exec", "-it", "far.1", "sh", "-c", "tty; exit 4")
                self.assertIn("/dev/pts/", self.exits_with(4, "", self.execute, *terminal).stdout)
                self.assertIn("sleep 1000", cli("top", "far.1").stdout)
                self.assertIn("far.1", cli("stats", "--no-stream", "--format", "{{.Name}}", "far.1").stdout)
                self.assertEqual(cli("exec", "far.1", "nothing", must_succeed=False).status, 127)

    def test_slot_names_the_new_task_while_the_former_one_still_stops_here(self) -> None:
        options = ("--constraint=node.role==manager", "--update-order=start-first", "--stop-grace-period=40s")
        self.create_service("moved", *options, IMAGE, "sleep", "1000")
        former = self.swarmctl("ps", "--quiet", "--filter", "name=moved").text
        constraints = ("--constraint-rm=node.role==manager", "--constraint-add=node.role==worker")
        self.swarmctl("service", "update", "--detach", *constraints, "--env-add=VERSION=2", "moved")
        self.becomes(lambda: self.swarmctl("exec", "moved.1", "sh", "-c", "echo $VERSION").text, "2")
        # The former task has been there all the time.
        self.swarmctl("exec", former, "true")

    def test_reader_that_pauses_loses_nothing(self) -> None:
        """A pager, a slow disk, or a database that builds an index during a restore.

        The small stream fits into the buffers on its way, and ends during the pause.
        """
        self.create_remote("dump")
        reader = f"sh -c 'sleep {PAUSE_SECONDS}; wc -c'"
        sizes = {}
        for client in CLIENTS if self.docker_program else ["swarmctl"]:
            enter = shlex.join(self.command(client, "exec"))
            for size in 1_000_000, 30_000_000:
                writer = f"head -c {size} /dev/zero"
                sizes |= {f"{enter} dump.1 {writer} | {reader}": size, f"{writer} | {enter} -i dump.1 {reader}": size}
        with ThreadPoolExecutor(len(sizes)) as pool:
            counts = pool.map(lambda line: int(self.execute("sh", "-c", line).text), sizes)
            self.assertEqual(dict(zip(sizes, counts, strict=True)), sizes)

    def check_attach_and_detach(self, client: str) -> None:
        def has_output() -> bool:
            self.client(client, "exec", "shell.1", "sh", "-c", "echo there > /proc/1/fd/1")
            return b"there\r" in shown.read_bytes()

        inspect = ("inspect", "-f", "{{.Config.Tty}} {{.State.Running}}", "shell.1")
        self.assertEqual(self.client(client, *inspect).stdout, "true true\n")
        attached, shown = self.follow(self.in_terminal(client, "attach", "--sig-proxy=false", "shell.1"))
        self.until("the client shows the output", has_output)
        attached.terminate()
        attached.wait(TIMEOUT_SECONDS)
        self.assertEqual(self.client(client, *inspect).stdout, "true true\n")

    def test_shell_keeps_running_after_attach_and_detach(self) -> None:
        """A shell with no client at its terminal waits for one."""
        self.create_service("shell", ON_THE_WORKER, "--tty", IMAGE, "sh")
        for client in CLIENTS:
            with self.subTest(client):
                self.check_attach_and_detach(client)

    def test_stats_and_top_cover_the_tasks_of_all_nodes(self) -> None:
        """An unresponsive node does not block the view."""
        self.create_service("wide", "--mode=global", "--init", *SLEEPER)
        stats = ("service", "stats", "--no-stream", "--format", "{{.Node}}", "wide")
        self.assertCountEqual(self.swarmctl(*stats).text.splitlines(), ["n1", "n2"])
        lines = self.swarmctl("top", "wide").text.splitlines()
        self.assertCountEqual([line[-2:] for line in lines if line.endswith((" on n1", " on n2"))], ["n1", "n2"])
        # A global service's task is named by its node's id instead of a slot.
        remote = f"wide.{self.bed.get('/nodes/n2')['ID']}"
        self.bed.control("stop", "n2")
        self.addCleanup(self.bed.wait_for_nodes)
        self.addCleanup(self.bed.control, "cont", "n2")
        rest = self.exits_with(0, "no usage data from n2", self.swarmctl, *stats, seconds=UNREACHABLE_SECONDS)
        self.assertEqual(rest.stdout, "n1\n")
        self.exits_with(1, "cannot be reached", self.swarmctl, "exec", remote, "true", seconds=UNREACHABLE_SECONDS)

    def test_files_are_copied_in_both_directions(self) -> None:
        self.create_remote("files", "exec sleep 1000", "--mount=type=bind,source=/usr,target=/fixed,readonly")
        # More data than the buffers on the way can hold.
        much = self.write("much", "\0" * 8_000_000)
        for client in CLIENTS:
            with self.subTest(client):
                cli = functools.partial(self.client, client)
                there, back = self.folder / client, self.folder / f"back-{client}"
                there.write_bytes(os.urandom(3_000_000))
                there.chmod(0o640)
                cli("cp", there, "files.1:/tmp/")
                cli("cp", f"files.1:/tmp/{there.name}", back)
                self.execute("cmp", there, back)
                self.assertEqual(back.stat().st_mode & 0o7777, 0o640)
                self.exits_with(1, "commit it there", cli, "commit", "files.1", "copy")
                self.exits_with(1, "/nothing", cli, "cp", "files.1:/nothing", ".")
                self.exits_with(1, "read-only", cli, "cp", much, "files.1:/fixed/")

    def test_names_that_are_not_utf8_keep_their_bytes(self) -> None:
        self.create_remote("names", "exec sleep 1000")
        names = r"a=$(printf 'caf\350') b=$(printf 'caf\351')"
        files = "mkdir -p /tmp/s/$a; cd /tmp/s; echo 1 >$a/$a; ln $a/$a $b; ln -s $b link; echo 2 >café"
        self.swarmctl("exec", "names.1", "sh", "-c", f"{names}; {files}")
        self.swarmctl("cp", "names.1:/tmp/s", "é")
        copy = os.fsencode(self.folder / "é")
        self.assertEqual(sorted(os.listdir(copy)), ["café".encode(), b"caf\xe8", b"caf\xe9", b"link"])
        self.assertEqual(os.readlink(copy + b"/link"), b"caf\xe9")
        self.assertTrue(os.path.samefile(copy + b"/link", copy + b"/caf\xe8/caf\xe8"))
        self.exits_with(1, "is not UTF-8", self.swarmctl, "cp", "é", "names.1:/tmp/")
        self.exits_with(1, "is not UTF-8", self.swarmctl, "cp", "é/link", "names.1:/tmp/")

    def test_log_ends_with_its_task(self) -> None:
        options = ("--restart-condition=none", "--detach", f"--mount=type=bind,src={self.folder},dst=/stop")
        for client in CLIENTS:
            with self.subTest(client):
                name = f"brief-{client}"
                self.create_remote(
                    name, f"echo first; until [ -e /stop/{name} ]; do sleep 0.1; done; echo last", *options
                )
                self.until("it runs", functools.partial(self.tasks, name))
                follower, shown = self.follow(self.command(client, "logs", "-f", f"{name}.1"))
                self.becomes(shown.read_text, "first\n")
                self.write(name, "")
                self.assertEqual((follower.wait(TIMEOUT_SECONDS), shown.read_text()), (0, "first\nlast\n"))
                self.assertEqual(self.client(client, "logs", "--tail=1", f"{name}.1").stdout, "last\n")

    def test_many_people_follow_the_logs_of_one_node(self) -> None:
        """More streams than an HTTP/2 connection allows by default."""
        self.create_remote("ticking", "while :; do echo tick; sleep 0.2; done")
        followers = [self.enterContext(socket.socket(socket.AF_UNIX)) for _ in range(250)]
        for follower in followers:
            follower.connect(f"{self.lab.folder}/n1/swarm.sock")
            follower.settimeout(TIMEOUT_SECONDS)
            follower.sendall(b"GET /v1.47/services/ticking/logs?stdout=1&follow=1&tail=1 HTTP/1.1\r\nHost: n1\r\n\r\n")
        for follower in followers * 2:
            received = b""
            while b"tick" not in received:
                self.assertTrue(data := follower.recv(4096), f"the stream has ended after {received!r}")
                received += data

    def test_port_forward_works_through_the_manager(self) -> None:
        self.create_remote("page", SERVE, "--hostname=far")
        _, shown = self.follow(self.command("swarmctl", "port-forward", "page.1", "8099:80"))
        wait_for("the client listens", lambda: "8099" in shown.read_text())
        address = "http://127.0.0.1:8099/"
        self.assertEqual(self.execute("curl", "-sS", address, address).stdout, "far\nfar\n")
        self.assertEqual(self.execute("curl", "-sS", address).stdout, "far\n")

    def test_workers_cannot_reach_the_containers_of_other_nodes(self) -> None:
        self.create_service("mine", "--constraint=node.hostname==n1", "--init", *SLEEPER)
        self.swarmctl("exec", "mine.1", "true")
        self.exits_with(1, "No such container: mine.1", self.swarmctl, "exec", "mine.1", "true", node="n2")

    def test_exec_fails_when_the_remote_daemon_dies(self) -> None:
        self.create_remote("lost")
        for client in CLIENTS:
            with self.subTest(client):
                process, shown = self.follow(self.command(client, "exec", "lost.1", "sh", "-c", "echo in; sleep 1000"))
                self.becomes(shown.read_text, "in\n")
                self.kill("n2")
                try:
                    self.assertNotEqual(process.wait(UNREACHABLE_SECONDS), 0)
                finally:
                    self.start("n2")
                self.assertRegex(process.stderr.read(), "cannot be reached|went away")
                self.until("the task is reachable", functools.partial(self.client, client, "exec", "lost.1", "true"))

    def test_worker_that_listens_at_another_port_is_reached(self) -> None:
        """The worker reports its port to the managers, and its labels, by which the task is placed on it."""
        former = self.bed.get("/nodes/n2")["ID"]
        self.swarmctl("leave", node="n2")
        self.swarmctl("node", "rm", former)
        self.kill("n2")
        self.start("n2", "--label", "rack=7")
        token = self.swarmctl("token", "worker", "--quiet").text
        self.on("n2", "swarmctl", "join", "--listen-addr=0.0.0.0:2378", token)
        self.assertIn("\nLabels: rack=7\n", self.swarmctl("info", node="n2").stdout)
        self.assertEqual(self.bed.get("/nodes/n2")["Description"]["Engine"]["Labels"], {"rack": "7"})
        self.create_remote("elsewhere", "echo said; exec sleep 1000", "--constraint=engine.labels.rack==7")
        self.assertEqual(self.swarmctl("exec", "elsewhere.1", "echo", "reached").stdout, "reached\n")
        self.assertEqual(self.swarmctl("service", "logs", "--raw", "elsewhere").stdout, "said\n")
