"""Every stream delivers all of its bytes, or fails: one table of commands, routes, clients and events.

Each class of streams has a method for each event. All containers run on the worker.
"""

import contextlib
import itertools
import os
import random
import socket
import struct
import subprocess
import tarfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import CLIENTS, IMAGE, PYTHON, TIMEOUT_SECONDS, LabCase, eventually, slow, wait_for
from harness.networks import SlowLossyPath

MANAGER, WORKER = "n1", "n2"
ROUTES = {"local": WORKER, "relayed": MANAGER}
EVENTS = ("input_closed_first", "output_closed_first", "slow_reader", "client_goes")
RESTARTS = ("restart_after_exit", "restart")
# A cell is left out if it has all words of a row.
NOT_APPLICABLE = {
    "run relayed": "a plain container runs on the node that is asked",
    "start relayed": "tasks cannot be started by hand",
    "forward docker": "Docker's client has no such command",
    "tty input_closed_first": "the clients take a terminal's input only from a terminal, which has no half-close",
    "logs input_closed_first": "a log has no input",
    "cp restart_after_exit": "a copy has no program",
    "logs restart_after_exit": "a log has no exit code that could overtake it",
    "forward restart_after_exit": "a connection has no exit code that could overtake it",
}
# Without line ends, which a terminal would change.
DATA = random.Random(1).randbytes(1_500_000).hex().encode()
# Fits into all buffers on the way together, but not into the client's own.
TAIL_BYTES = 450_000
# Longer than the daemon waits for background processes.
PAUSE_SECONDS = 3
NUMBERS = itertools.count()


def feed(pipe, data, closes=True):
    def write():
        with contextlib.suppress(BrokenPipeError, ValueError):
            pipe.write(data)
            pipe.close() if closes else pipe.flush()

    threading.Thread(target=write, daemon=True).start()


class Stream:
    """One cell. A method for a restart yields when the daemon is to go, and continues when it is back."""

    def __init__(self, case, kind, route, client):
        self.case, self.kind, self.client, self.node = case, kind, client, ROUTES[route]
        self.name = f"cell{next(NUMBERS)}"
        self.folder = case.bed.work / self.name
        self.folder.mkdir()

    def spawn(self, *words):
        with open(self.folder / "errors", "a") as errors:
            process = self.case.spawn(self.case.command(self.client, *words, node=self.node), stderr=errors)
        timeout = threading.Timer(2 * TIMEOUT_SECONDS, process.kill)
        timeout.start()
        self.case.addCleanup(timeout.cancel)
        return process

    @property
    def errors(self):
        return (self.folder / "errors").read_text()

    def await_file(self, name):
        wait_for(f"the file {name}", (self.folder / name).exists, lambda: self.errors)

    def same(self, got, expected):
        self.case.assertTrue(got == expected, f"{len(got)} bytes instead of these {len(expected)}: {self.errors}")

    def ends(self, process, status, output):
        self.same(process.stdout.read(), output)
        self.case.assertEqual(process.wait(), status, self.errors)

    def fails(self, process):
        process.stdout.read()
        self.case.assertGreater(process.wait(), 0, self.errors)

    def is_open(self, part):
        """Whether the worker's daemon has a file open whose path contains this."""
        for link in Path(f"/proc/{self.case.lab.daemon(WORKER)}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                if part in os.readlink(link):
                    return True
        return False


class Program(Stream):
    def begin(self, script, data=b"", closes=True):
        """Runs a script in the cell's folder. In it, `take` copies all input."""
        verb, *tty = self.kind.split()
        # The input of these containers stays open for later clients.
        take = f"head -c {len(data)}" if verb in ("attach", "start") else "cat"
        script = f"cd {self.folder}; take() {{ {take}; }}; {script}"
        mode, work = "-t" if tty else "-i", self.case.bed.work
        if verb == "exec":
            process = self.spawn("exec", mode, self.case.box, "sh", "-c", script)
        elif verb == "run":
            process = self.spawn("run", mode, *self.case.container, "sh", "-c", script)
        elif verb == "start":
            host = {"Binds": [f"{work}:{work}"], "NetworkMode": "none", "LogConfig": {"Type": "none"}}
            config = {"Image": IMAGE, "Cmd": ["sh", "-c", script], "OpenStdin": True, "HostConfig": host}
            process = self.spawn("start", "-ai", self.case.bed.call("POST", "/containers/create", config, WORKER)["Id"])
        else:
            process = self.spawn("attach", self.case.task(self.name, f"read -r _; {script}"))
            data = b"attached\n" + data
        feed(process.stdin, data, closes)
        return process

    def input_closed_first(self):
        self.ends(self.begin("take >copy; sleep 1; cat copy; exit 3", DATA), 3, DATA)

    def output_closed_first(self):
        if "tty" in self.kind:
            self.ends(self.begin("printf bye; exec >log 2>&1 <&-; sleep 1; exit 3"), 3, b"bye")
        else:
            self.ends(self.begin("printf bye; exec >log 2>&1; sleep 1; take >copy; exit 3", DATA), 3, b"bye")
            self.same((self.folder / "copy").read_bytes(), DATA)

    def slow_reader(self):
        """The program exits during the second pause, and leaves its input unread."""
        process = self.begin("cat ../data; exit 3", DATA)
        for part in DATA[:1], DATA[1:-TAIL_BYTES]:
            self.same(process.stdout.read(len(part)), part)
            time.sleep(PAUSE_SECONDS)
        self.ends(process, 3, DATA[-TAIL_BYTES:])

    def client_goes(self):
        """The program gets the input that was sent, and is not held up by its output."""
        sent, take = (b"", ":") if "tty" in self.kind else (b"half of it", "take")
        script = f"exec 3<&0; {take} <&3 >copy & cat ../data && wait && touch done"
        process = self.begin(script, sent, closes=False)
        self.same(process.stdout.read(1), DATA[:1])
        self.await_file("copy")
        self.case.becomes((self.folder / "copy").read_bytes, sent)
        process.kill()
        self.await_file("done")

    def restart(self):
        """The program of `exec` and `run` takes the cut for the end of its input, and exits with 0."""
        process = self.begin("printf begun; " + ("sleep 1000" if "tty" in self.kind else "cat"), closes=False)
        self.same(process.stdout.read(5), b"begun")
        yield
        self.fails(process)

    def restart_after_exit(self):
        process = self.begin(f"head -c {TAIL_BYTES} ../data & sleep 1; touch done; wait", closes=False)
        self.await_file("done")
        yield
        output = process.stdout.read()
        if process.wait() <= 0:
            self.same(output, DATA[:TAIL_BYTES])


class Copy(Stream):
    def download(self, size):
        with open(self.folder / "file", "wb") as file:
            file.write(DATA)
            file.truncate(size)
        process = self.spawn("cp", f"{self.case.box}:{self.folder}/file", "-")
        self.case.assertTrue(process.stdout.peek(1), self.errors)
        return process

    def upload_half(self):
        entry = tarfile.TarInfo("upload")
        entry.size = 2 * len(DATA)
        process = self.spawn("cp", "-", f"{self.case.box}:{self.folder}")
        process.stdin.write(entry.tobuf() + DATA)
        process.stdin.flush()
        return process

    def input_closed_first(self):
        process = self.upload_half()
        process.stdin.close()
        self.fails(process)

    def output_closed_first(self):
        self.abandon(lambda process: process.stdout.close())

    def client_goes(self):
        self.abandon(subprocess.Popen.kill)

    def abandon(self, leave):
        process = self.download(1 << 30)
        self.case.assertTrue(self.is_open(f"{self.name}/file"))
        leave(process)
        process.wait(TIMEOUT_SECONDS)
        self.case.becomes(lambda: self.is_open(f"{self.name}/file"), False)

    def slow_reader(self):
        process = self.download(len(DATA))
        time.sleep(PAUSE_SECONDS)
        with tarfile.open(fileobj=process.stdout, mode="r|") as archive:
            self.same(archive.extractfile(archive.next()).read(), DATA)
        process.stdout.read()
        self.case.assertEqual(process.wait(), 0, self.errors)

    def restart(self):
        download, upload = self.download(1 << 30), self.upload_half()
        yield
        feed(upload.stdin, DATA + bytes(tarfile.RECORDSIZE))
        self.fails(download)
        self.fails(upload)
        if self.node != self.case.restarted:
            self.case.assertIn("was lost before it answered", self.errors)


class Log(Stream):
    def follow(self, script):
        """The script runs once the client follows the log."""
        script = f"cd {self.folder}; echo begun; until [ -e go ]; do sleep 0.2; done; {script}"
        self.container = self.case.task(self.name, script, "json-file")
        process = self.spawn("logs", "-f", self.container)
        self.same(process.stdout.readline(), b"begun\n")
        (self.folder / "go").touch()
        return process

    def output_closed_first(self):
        self.ends(self.follow("printf unfinished; exec >&- 2>&-; sleep 1"), 0, b"unfinished")

    def slow_reader(self):
        process = self.follow("head -c 1000000 ../data | fold -w 1000; touch done")
        self.await_file("done")
        time.sleep(PAUSE_SECONDS)
        self.ends(process, 0, b"\n".join(DATA[start : start + 1000] for start in range(0, 1_000_000, 1000)))

    def client_goes(self):
        process = self.follow("sleep 1000")
        path = self.case.bed.get(f"/containers/{self.container}/json", WORKER)["LogPath"]
        self.case.assertTrue(self.is_open(path))
        process.kill()
        self.case.becomes(lambda: self.is_open(path), False)

    def restart(self):
        process = self.follow("sleep 1000")
        yield
        self.fails(process)


class Port(Stream):
    HAND_OVER = """
import socket, sys
listener, test = socket.create_server(("127.0.0.1", 0)), socket.socket(socket.AF_UNIX)
test.connect(sys.argv[1])
socket.send_fds(test, [b"."], [listener.fileno()])
"""

    def connect(self):
        """Returns both ends of a forwarded connection. The container hands its listening socket to the test."""
        path = str(self.folder / f"socket{next(NUMBERS)}")
        with socket.create_server(path, family=socket.AF_UNIX) as door:
            self.case.swarmctl("exec", self.case.box, PYTHON, "-c", self.HAND_OVER, path, node=WORKER)
            with door.accept()[0] as visitor:
                listener = socket.socket(fileno=socket.recv_fds(visitor, 1, 1)[1][0])
        with listener:
            listener.settimeout(TIMEOUT_SECONDS)
            self.process = self.spawn("port-forward", self.case.box, f"0:{listener.getsockname()[1]}")
            host, port = self.process.stdout.readline().decode().split()[0].split(":")
            ends = socket.create_connection((host, port)), listener.accept()[0]
        for end in ends:
            self.case.enterContext(end).settimeout(TIMEOUT_SECONDS)
            end.sendall(b".")
        self.same(b"".join(end.recv(1) for end in ends), b"..")
        return ends

    def transfer(self, source, target, pause=0):
        def send():
            source.sendall(DATA * 3)
            source.shutdown(socket.SHUT_WR)

        with ThreadPoolExecutor() as pool, target.makefile("rb") as reader:
            sent = pool.submit(send)
            time.sleep(pause)
            self.same(reader.read(), DATA * 3)
            sent.result()

    def input_closed_first(self, pause=0):
        client, server = self.connect()
        self.transfer(client, server, pause)
        self.transfer(server, client, pause)

    def output_closed_first(self, pause=0):
        client, server = self.connect()
        self.transfer(server, client, pause)
        self.transfer(client, server, pause)

    def slow_reader(self):
        self.input_closed_first(PAUSE_SECONDS)
        self.output_closed_first(PAUSE_SECONDS)

    def are_reset(self, *ends):
        for end in ends:
            self.case.assertRaises(ConnectionResetError, end.recv, 1)

    def client_goes(self):
        for order in iter, reversed:
            leaving, staying = order(self.connect())
            leaving.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            leaving.close()
            self.are_reset(staying)
        ends = self.connect()
        self.process.kill()
        self.are_reset(*ends)

    def restart(self):
        ends = self.connect()
        yield
        self.are_reset(*ends)


KINDS = dict.fromkeys(("exec", "exec tty", "run", "run tty", "start", "attach"), Program)
KINDS |= {"cp": Copy, "logs": Log, "forward": Port}


def cells(events, routes=ROUTES):
    for cell in itertools.product(KINDS, routes, CLIENTS, events):
        if not any(set(row.split()) <= set(" ".join(cell).split()) for row in NOT_APPLICABLE):
            yield cell


class StreamCase(LabCase):
    workers = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        (cls.bed.work / "data").write_bytes(DATA)
        cls.container = ["--network=none", "--log-driver=none", "-v", f"{cls.bed.work}:{cls.bed.work}", IMAGE]
        cls.box = cls.task("box", "sleep 10000")

    @classmethod
    def task(cls, name, script, log_driver="none"):
        """Starts a service's only task, and returns the id of its container."""
        mounts = [{"Type": "bind", "Source": path, "Target": path} for path in (str(cls.bed.work), "/usr")]
        mounts[1]["ReadOnly"] = True
        container = {"Image": IMAGE, "Command": ["sh", "-c", script], "Env": ["PATH=/bin"], "OpenStdin": True}
        template = {
            "ContainerSpec": container | {"Mounts": mounts},
            "Placement": {"Constraints": [f"node.hostname=={WORKER}"]},
            "RestartPolicy": {"Condition": "none"},
            "LogDriver": {"Name": log_driver},
        }
        service = cls.bed.call("POST", "/services/create", {"Name": name, "TaskTemplate": template})["ID"]

        def running():
            states = [task["Status"] for task in cls.bed.get("/tasks", filters={"service": [service]})]
            assert [status["State"] for status in states] == ["running"], states
            return states[0]["ContainerStatus"]["ContainerID"]

        return eventually(running)

    def add_context(self, *rights):
        """Adds the user and context `ci`, and returns the environment of its client."""
        added = self.swarmctl("user", "add", "ci", *rights).output
        invitation = next(word for word in added.split() if word.startswith("SWMINV-"))
        home = {"HOME": str(self.folder)}
        eventually(lambda: self.execute(self.lab.swarmctl, "context", "add", "ci", invitation, **home))
        return home

    def play(self, kind, route, client, event):
        return getattr(KINDS[kind](self, kind, route, client), event)()

    def restart(self, node, signal):
        """All cells that pass through the node share one restart."""
        plays, self.restarted = {}, node
        for event in RESTARTS:
            with ThreadPoolExecutor(8) as pool:
                for cell in cells([event], ROUTES if node == WORKER else ["relayed"]):
                    play = self.play(*cell)
                    plays[cell] = play, pool.submit(next, play)
        pid = Path(self.lab.folder, node, "swarmd.pid").read_text().strip()
        program = Path(f"/proc/{self.lab.daemon(node)}/exe")
        self.on(node, "sh", "-c", f"kill -{signal} {pid}")
        self.becomes(program.exists, False)
        eventually(lambda: self.start(node))
        for cell, (play, begun) in plays.items():
            with self.subTest(" ".join(cell)):
                begun.result()
                next(play, None)
        eventually(lambda: self.swarmctl("exec", self.box, "true"))


class Streams(StreamCase):
    """The table's cells are added below."""

    at_once, budget_seconds = 10, 120

    def each(self, kind, route="local"):
        return [Program(self, kind, route, client) for client in CLIENTS]

    def test_quiet_migration_ends_with_its_exit_code(self):
        streams = self.each("exec") + self.each("exec tty", "relayed")
        processes = [stream.begin("exec >log 2>&1 <&-; sleep 13; exit 3") for stream in streams]
        for stream, process in zip(streams, processes, strict=True):
            stream.ends(process, 3, b"")

    def test_script_may_leave_a_server_behind(self):
        for stream in self.each("exec"):
            stream.ends(stream.begin("sleep 1000 & cat ../data"), 0, DATA)

    def test_endless_background_output_is_cut_with_a_warning(self):
        stream = Program(self, "exec", "local", "docker")
        process = stream.begin("until [ -e done ]; do head -c 20000 ../data; sleep 0.1; done &")
        process.stdout.read()
        (stream.folder / "done").touch()
        self.assertEqual(process.wait(), 0)
        self.assertIn("discarded", stream.errors)

    def test_background_process_gets_all_input(self):
        for stream in self.each("exec"):
            script = "exec 3<&0 >log 2>&1; (cat <&3 >copy; touch done) & until [ -s copy ]; do sleep 0.05; done"
            stream.ends(stream.begin(script, DATA * 5), 0, b"")
            stream.await_file("done")
            self.assertEqual((stream.folder / "copy").stat().st_size, len(DATA) * 5)

    def test_input_that_a_background_process_holds_up_is_an_error(self):
        for stream in self.each("exec"):
            stream.fails(stream.begin("read -rn 1 _; exec 3<&0; sleep 1000 &", DATA))
            self.assertIn("has not read all input", stream.errors)

    def test_input_arrives_after_its_client_has_left(self):
        for stream in self.each("run"):
            script = (
                f"cd {stream.folder}; while [ $(dd bs=65536 count=1 | tee -a copy | wc -c) != 0 ]; do sleep 0.02; done"
            )
            process = stream.spawn("run", "-i", "-a", "stdin", *self.container, "sh", "-c", script + "; touch done")
            feed(process.stdin, DATA)
            self.assertEqual(process.wait(), 0, stream.errors)
            stream.await_file("done")
            stream.same((stream.folder / "copy").read_bytes(), DATA)

    def test_start_without_input_shows_the_output(self):
        for stream in self.each("start"):
            stream.ends(stream.begin("sleep 1; printf late"), 0, b"late")

    def test_reader_that_has_enough_decides_the_exit_code(self):
        command = self.command("swarmctl", "exec", self.box, "yes")
        for reader, status in (("grep -q y", 0), ("false", 1)):
            result = self.execute("bash", "-o", "pipefail", "-c", f'"$@" | {reader}', "-", *command, must_succeed=False)
            self.assertEqual(result.status, status, result.stderr)

    def test_input_that_cannot_be_read_is_an_error(self):
        command = self.command("swarmctl", "exec", "-i", self.box, "cat")
        result = self.execute("sh", "-c", 'exec "$@" <.', "-", *command, must_succeed=False)
        self.assertEqual(result.status, 1)
        self.assertIn("cannot read standard input", result.stderr)

    def test_change_of_rights_fails_a_running_exec(self):
        home = self.add_context("--deploy", self.name)
        file = self.write("stack.yml", {"services": {"db": {"image": IMAGE, "command": "sleep 1000"}}})
        deploy = ["stack", "deploy", "--resolve-image=never", "-c", file, self.name]
        self.execute(self.lab.swarmctl, "--context", "ci", *deploy, **home)
        echo = [self.lab.swarmctl, "--context", "ci", "exec", "-i", f"{self.name}_db.1", "cat"]
        self.assertEqual(len(self.execute(*echo, input=DATA.decode(), **home).stdout), len(DATA))
        command = [self.command("docker")[0], "--context", "ci", "exec", "-i", f"{self.name}_db.1"]
        process = self.spawn([*command, "sh", "-c", "echo; cat"], env=os.environ | home)
        self.assertEqual(process.stdout.readline() or process.stderr.read(), b"\n")
        self.swarmctl("user", "update", "ci", "--view-add", "shop")
        self.assertGreater(process.wait(TIMEOUT_SECONDS), 0)
        self.assertIn(b"incomplete", process.stderr.read())


for cell in cells(EVENTS):
    setattr(Streams, "_".join(["test", *cell]).replace(" ", "_"), lambda self, cell=cell: self.play(*cell))


class SlowPath(SlowLossyPath):
    loss_percent = 0


@slow
class FullSendBuffers(StreamCase):
    """When a program exits, its output fills the node's socket: unacknowledged, or with more of it waiting."""

    profile = SlowPath()
    sizes = (8_000, 60_000)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for node in cls.nodes:
            cls.bed.on(node, "sh", "-c", "echo 4096 4096 4096 >/proc/sys/net/ipv4/tcp_wmem")

    def test_exit_code_arrives_from_another_node(self):
        for client, size in itertools.product(CLIENTS, self.sizes):
            stream = Program(self, "exec", "relayed", client)
            stream.ends(stream.begin(f"take; head -c {size} ../data; exit 3"), 3, DATA[:size])

    def test_exit_code_arrives_through_a_context(self):
        home = self.add_context("--admin")
        box = self.swarmctl("run", "-d", *self.container, "sleep", "1000").text
        for size, words in itertools.product(self.sizes, (["exec", "-i", box], ["run", "-i", *self.container])):
            script = f"cat; head -c {size} {self.bed.work}/data; exit 3"
            command = [self.lab.swarmctl, "--context", "ci", *words, "sh", "-c", script]
            result = self.execute(*command, input="", must_succeed=False, **home)
            self.assertEqual((result.status, len(result.stdout)), (3, size), result.stderr)


@slow
class StreamRestarts(StreamCase):
    budget_seconds = 150

    def test_worker_is_killed(self):
        self.restart(WORKER, "KILL")

    def test_manager_is_stopped(self):
        self.restart(MANAGER, "TERM")

    def test_worker_is_stopped(self):
        self.restart(WORKER, "TERM")

    @slow
    def test_manager_is_killed(self):
        self.restart(MANAGER, "KILL")
