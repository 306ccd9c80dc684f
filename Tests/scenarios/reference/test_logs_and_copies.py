"""Logs and copies arrive whole, or their command says what is missing and fails."""

import contextlib
import io
import itertools
import os
import signal
import subprocess
import tarfile
from pathlib import Path

from harness import CLIENTS, IMAGE, LabCase, slow
from harness.commands import TIMEOUT_SECONDS

# More than the pipes and sockets between a node and a paused client hold.
LARGE_BYTES = 25_000_000
FILL = f"yes line | head -c {LARGE_BYTES} >/log"
AWAIT = "until [ -e /go ]; do sleep 0.2; done"
FLOOD = f"yes $(printf %01999d 1) | head -c {LARGE_BYTES}"
SMALL_LOG = ("--log-driver", "json-file", "--log-opt", "max-size=100k", "--log-opt", "max-file=2")


class TaskCase(LabCase):
    """Clients talk to n1, and tasks run on n2."""

    managers, workers = 1, 1

    def serve(self, script: str, *options: str) -> str:
        """Returns the name of the service's first task."""
        fixed = ("-d", "--no-resolve-image", "--init", "--restart-condition=none", "--constraint=node.hostname==n2")
        self.swarmctl("service", "create", "--name", self.name, *fixed, *options, IMAGE, "sh", "-c", script)
        self.becomes(lambda: len(self.tasks(self.name)), 1)
        return f"{self.name}.1"

    def shell(self, script: str) -> str:
        return self.swarmctl("exec", f"{self.name}.1", "sh", "-c", script).text

    def paused(self, client: str, *words: str, node: str = "n1") -> subprocess.Popen:
        """Starts a command, and reads the first byte of its output."""
        process = self.spawn(self.command(client, *words, node=node), bufsize=0)
        self.assertTrue(process.stdout.read(1), words)
        return process

    def fails(self, process: subprocess.Popen) -> tuple[bytes, bytes]:
        output, errors = process.communicate(timeout=TIMEOUT_SECONDS)
        self.assertEqual(process.returncode, 1, (process.args, errors[-500:]))
        return output, errors

    def container(self) -> str:
        return self.tasks(self.name)[0]["Status"]["ContainerStatus"]["ContainerID"]

    def open_logs(self) -> int:
        log, count = f"{self.container()}/container-json.log", 0
        for link in Path(f"/proc/{self.lab.daemon('n2')}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                count += os.readlink(link).endswith(log)
        return count


class LogsAndCopies(TaskCase):
    budget_seconds, at_once = 60, 3

    def overtake(self, *options: str) -> list[tuple[bytes, bytes]]:
        task = self.serve(f"echo first; {AWAIT}; {FLOOD}; echo last", *SMALL_LOG, *options)
        commands = [("logs", "-f", task), ("service", "logs", "--raw", "-f", self.tasks(self.name)[0]["ID"])]
        followers = [self.paused(client, *words) for client in CLIENTS for words in commands]
        self.swarmctl("exec", "-d", task, "touch", "/go")
        self.becomes(lambda: self.tasks(self.name), [])
        return [self.fails(follower) for follower in followers]

    def test_an_overtaken_follower_goes_on_and_is_told(self) -> None:
        for output, errors in self.overtake():
            self.assertEqual(output[-5:], b"last\n")
            self.assertIn(b"lines are missing", errors)

    @slow
    def test_an_overtaken_follower_of_a_terminal(self) -> None:
        for output, _ in self.overtake("--tty"):
            self.assertIn(b"last\r\n", output[-300:])
            self.assertIn(b"lines are missing", output[-300:])

    def test_a_long_line_is_one_line(self) -> None:
        half = "yes € | head -n 7000 | tr -d '\\n'"
        task = self.serve(f"echo first; {half}; echo aside >&2; {AWAIT}; {half}; echo; sleep 1d")
        self.becomes(lambda: self.swarmctl("logs", task).stderr, "aside\n")
        self.shell("touch /go")
        line = "€" * 14000 + "\n"
        self.becomes(lambda: self.swarmctl("logs", task).stdout == "first\n" + line, True)
        for client in CLIENTS:
            lines = self.client(client, "service", "logs", "-t", self.name).stdout.splitlines(keepends=True)
            self.assertEqual([len(text.split("| ")[1]) for text in lines], [6, len(line)])
            commands = [("logs", task), ("service", "logs", "--raw", self.name)]
            for words, option in itertools.product(commands, ["--tail=1", f"--since={lines[1].split()[0]}"]):
                shown = self.client(client, *words, option).output
                self.assertTrue(shown == line, (client, words, option, len(shown)))

    def test_a_gone_follower_leaves_no_open_log(self) -> None:
        task = self.serve("echo up; sleep 1d")
        commands = [("logs", "-f", task), ("service", "logs", "-f", self.name)]
        followers = [self.paused(client, *words) for client in CLIENTS for words in commands]
        self.assertEqual(self.open_logs(), len(followers))
        for follower in followers:
            follower.kill()
        self.becomes(self.open_logs, 0)

    def test_a_log_is_read_only_as_fast_as_its_reader_takes_it(self) -> None:
        count = 20_000
        self.serve(f"seq {count}; {FLOOD}; echo last; sleep 1d", "--log-driver=json-file", "--log-opt=max-size=100m")
        self.becomes(lambda: self.swarmctl("service", "logs", "--raw", "-n", 1, self.name).text, "last")
        slow_reader = self.paused("swarmctl", "service", "logs", self.name)
        whole = self.swarmctl("service", "logs", self.name).stdout
        texts = [line.partition("@n2    | ")[2] for line in whole.splitlines()]
        self.assertTrue(texts[:count] == [str(number + 1) for number in range(count)])
        self.becomes(self.open_logs, 1)
        rest, _ = slow_reader.communicate(timeout=TIMEOUT_SECONDS)
        self.assertTrue(rest.decode() == whole[1:])

    def test_a_file_that_is_truncated_fails_its_copy(self) -> None:
        task = self.serve("sleep 1d")
        # A program that does not append goes on at its old offset, after a hole.
        for change in (": >/log", f": >/log; truncate -s {LARGE_BYTES} /log"):
            self.shell(FILL)
            copies = [self.paused(client, "cp", f"{task}:/log", "-") for client in CLIENTS]
            self.shell(change)
            for copy in copies:
                self.assertEqual(self.fails(copy)[0][2048:].count(0), 0)

    def test_a_growing_file_is_copied(self) -> None:
        task = self.serve("sleep 1d")
        self.shell(FILL)
        copy = self.paused("swarmctl", "cp", f"{task}:/log", "-")
        self.shell("echo more >>/log; mv /log /log.1")
        output, errors = copy.communicate(timeout=TIMEOUT_SECONDS)
        self.assertEqual((copy.returncode, errors, output.count(b"line\n")), (0, b"", LARGE_BYTES // 5))

    def refuses_copy(self, source: str, target: str) -> None:
        for client in CLIENTS:
            refused = self.client(client, "cp", source, target, must_succeed=False)
            self.assertEqual(refused.status, 1, target)
            self.assertIn("cannot copy to", refused.stderr)

    def test_a_copy_that_the_container_would_not_see_fails(self) -> None:
        task = self.serve("sleep 1d", "--mount=type=tmpfs,dst=/memory")
        self.shell("ln -s /dev /link")
        file = str(self.write("root/dev/shm/file", "text"))
        for target in ("/dev/shm", "/dev/shm/file", "/proc", "/sys/file", "/link/file"):
            self.refuses_copy(file, f"{task}:{target}")
        self.refuses_copy("root/.", f"{task}:/")
        self.swarmctl("cp", file, f"{task}:/memory")
        self.assertEqual(self.shell("cat /memory/file"), "text")

    def test_a_copy_that_a_start_would_hide_fails(self) -> None:
        self.swarmctl("create", "--name", self.name, "--tmpfs=/www", IMAGE, "true")
        for target in ("/www", "/dev/shm/file", "/proc"):
            self.refuses_copy(str(self.write("file", "text")), f"{self.name}:{target}")

    def test_a_root_file_system_and_volumes_below_other_mounts_take_copies(self) -> None:
        files = ("/device", "/www/kept/file", "/dev/shm/file")
        mounts = ("--tmpfs=/www", "--volume=/www/kept", "--volume=/dev/shm")
        self.swarmctl("create", "--name", self.name, *mounts, IMAGE, "cat", *files)
        for file in files:
            self.write(f"root{file}", "x")
        self.write("root/dev/console", "")
        (self.folder / "root/proc").mkdir()
        self.swarmctl("cp", "root/.", f"{self.name}:/")
        self.assertEqual(self.swarmctl("start", "-a", self.name).text, "xxx")

    def test_an_upload_that_ends_early(self) -> None:
        task = self.serve("sleep 1d")
        self.shell("mkdir /in; echo old >/in/file")
        member, buffer = tarfile.TarInfo("file"), io.BytesIO()
        member.size = 8 << 20
        with tarfile.open(fileobj=buffer, mode="w") as archive:
            archive.addfile(member, io.BytesIO(b"x" * member.size))
        whole = buffer.getvalue()
        for client, is_killed in itertools.product(CLIENTS, (False, True)):
            upload = self.spawn(self.command(client, "cp", "-", f"{task}:/in"))
            upload.stdin.write(whole[: member.size // 2])
            self.becomes(lambda: self.shell("ls -A /in | wc -l"), "2")
            if is_killed:
                upload.kill()
            else:
                self.fails(upload)
            self.becomes(lambda: self.shell("ls -A /in; head -c 9 /in/file"), "file\nold")
        self.assertEqual(self.swarmctl("cp", "-", f"{task}:/in", input=whole.decode()).stderr, "")
        unmarked = self.swarmctl("cp", "-", f"{task}:/in", input=whole.rstrip(b"\0").decode())
        self.assertIn("no end marker", unmarked.stderr)


class LogsOfALostNode(TaskCase):
    budget_seconds = 60

    def test_a_cut_stream_fails_and_a_node_that_is_known_to_be_down_warns(self) -> None:
        self.swarmctl("update", "--dispatcher-heartbeat", "2s")
        web = {"image": IMAGE, "command": "sh -c 'echo served; sleep 1d'", "stop_signal": "KILL"}
        db = web | {"command": ["sh", "-c", f"touch /d/x; {FLOOD.replace('$', '$$')}; echo last; sleep 1d"]}
        db |= {"volumes": ["data:/d"], "deploy": {"placement": {"constraints": ["node.hostname==n2"]}}}
        self.deploy({"services": {"web": web | {"deploy": {"mode": "global"}}, "db": db}, "volumes": {"data": {}}})
        service = f"{self.name}_db"
        self.becomes(lambda: self.swarmctl("service", "logs", "--raw", "-n", 1, service).text, "last")
        task = self.tasks(service)[0]["ID"]
        readers = [self.paused(client, "service", "logs", service) for client in CLIENTS]
        self.kill("n2")
        self.becomes(lambda: self.bed.get("/nodes/n2")["Status"]["State"], "down")
        for reader in readers:
            self.fails(reader)
        warning = "logs of node n2 cannot be read: it is down"
        for client, name in itertools.product(CLIENTS, (service, task)):
            self.assertIn(warning, self.client(client, "service", "logs", name).stderr)
        shown = self.swarmctl("stack", "logs", self.name)
        self.assertEqual((shown.stdout.count("served"), shown.stderr.count(warning)), (1, 1))
        self.swarmctl("node", "rm", "--force", "n2")
        self.assertIn("served", self.swarmctl("stack", "logs", self.name).stdout)


@slow
class LogsAcrossRestarts(TaskCase):
    budget_seconds = 200

    def stop(self, node: str, number: signal.Signals) -> None:
        pid = self.lab.daemon(node)
        self.on(node, "kill", f"-{number.value}", Path(self.lab.folder, node, "swarmd.pid").read_text().strip())
        self.becomes(Path(f"/proc/{pid}/exe").exists, False)

    def test_a_stopping_daemon_is_no_clean_end(self) -> None:
        task = self.serve(f"{FILL}; {FLOOD}; echo last; sleep 1d")
        container = self.container()
        for node, number in itertools.product(self.nodes, (signal.SIGTERM, signal.SIGKILL)):
            self.becomes(lambda: self.swarmctl("service", "logs", "--raw", "-n", 1, self.name).text, "last")
            commands = [("logs", container), ("logs", "-f", "-n", "1", container), ("cp", f"{container}:/log", "-")]
            readers = [self.paused(client, *words, node=node) for client in CLIENTS for words in commands]
            commands = [("service", "logs", self.name), ("logs", "-f", "-n", "1", task), ("cp", f"{task}:/log", "-")]
            if node == "n1":
                commands.append(("service", "logs", "--raw", "-f", "-n", "1", self.name))
            readers += [self.paused(client, *words) for client in CLIENTS for words in commands]
            self.stop(node, number)
            self.start(node)
            for reader in readers:
                with self.subTest(node=node, signal=number):
                    self.fails(reader)

    def test_logs_without_a_node_have_the_other_lines_and_fail(self) -> None:
        options = ("--name", self.name, "-d", "--no-resolve-image", "--mode=global", "--env=NODE={{.Node.Hostname}}")
        self.swarmctl("service", "create", *options, IMAGE, "sh", "-c", "echo $NODE; sleep 1d")
        words = ("service", "logs", "--raw", self.name)
        self.becomes(lambda: sorted(self.swarmctl(*words).text.split()), ["n1", "n2"])
        self.kill("n2")
        self.addCleanup(self.start, "n2")
        for client in CLIENTS:
            shown = self.client(client, *words, must_succeed=False)
            self.assertEqual((shown.text, shown.status), ("n1", 1))

    def serve_later_lines(self, count: int) -> str:
        script = f"echo first; until [ -e /mnt/go ]; do sleep 0.2; done; seq {count}; touch /mnt/done; {AWAIT}"
        task = self.serve(script, *SMALL_LOG, f"--mount=type=bind,src={self.folder},dst=/mnt")
        self.becomes(lambda: self.swarmctl("service", "logs", "--raw", self.name).text, "first")
        return task

    def write_during_restart(self, task: str) -> None:
        self.stop("n2", signal.SIGTERM)
        self.write("go", "")
        self.becomes((self.folder / "done").exists, True)
        self.start("n2")
        self.becomes(lambda: self.swarmctl("exec", "-d", task, "touch", "/go").status, 0)

    def test_a_follower_gets_the_lines_written_during_a_restart(self) -> None:
        task = self.serve_later_lines(3)
        words = ("service", "logs", "--raw", "-f", "--tail=0", self.tasks(self.name)[0]["ID"])
        followers = [self.spawn(self.command(client, *words)) for client in CLIENTS]
        self.becomes(self.open_logs, len(followers))
        self.write_during_restart(task)
        for follower in followers:
            output, _ = follower.communicate(timeout=TIMEOUT_SECONDS)
            self.assertEqual((follower.returncode, output), (0, b"1\n2\n3\n"))

    def test_a_follower_is_told_of_a_rotation_during_a_restart(self) -> None:
        task = self.serve_later_lines(9000)
        words = ("service", "logs", "-f", self.tasks(self.name)[0]["ID"])
        followers = [self.paused(client, *words) for client in CLIENTS]
        self.write_during_restart(task)
        for follower in followers:
            output, errors = self.fails(follower)
            self.assertEqual(output[-5:], b"9000\n")
            self.assertIn(b"lines may be missing", errors)
