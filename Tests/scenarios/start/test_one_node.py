"""Services on one node: real containers, seen with swarmctl, the API and /proc."""

import socket
import threading
from pathlib import Path

from harness import IMAGE, TIMEOUT_SECONDS, eventually, run, wait_for
from harness.containers import IMAGE_WITH_USER, ContainerCase
from harness.network_checks import SLEEPER

ONCE = "--restart-condition=none"
SHOW_PRIVILEGES = "grep -E '^(CapEff|Seccomp):' /proc/self/status"
DEFAULT_PRIVILEGES = "CapEff:\t00000000a80425fb\nSeccomp:\t2"
FINISH = "echo done; exec sleep 1000"


class OneNode(ContainerCase):
    budget_seconds = 200

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.import_image_with_user()
        cls.task_folders = Path(cls.lab.folder, "n1/lib/tasks")

    def tearDown(self) -> None:
        for service in self.bed.get("/services"):
            self.bed.call("DELETE", f"/services/{service['ID']}")

    def finished_log(self, service: str) -> str:
        return self.until(f"{service} is done", lambda: "done" in (log := self.service_log(service)) and log)

    def await_shown(self, service: str, pattern: str) -> None:
        eventually(lambda: self.assertRegex(self.shown_tasks(service), pattern))

    def test_service_is_created_scaled_and_removed(self) -> None:
        self.create_service("scaled", "--replicas=2", *SLEEPER)
        self.assertEqual(len(self.tasks("scaled")), 2)
        self.assert_contains(self.swarmctl("service", "scale", "scaled=5").stdout, "scaled.5", "n1")
        self.assertEqual(len(self.tasks("scaled")), 5)
        self.swarmctl("service", "rm", "scaled")
        self.becomes(lambda: list(self.task_folders.iterdir()), [])

    def test_thousands_of_pipelined_requests_are_answered(self) -> None:
        """They queue after one that waits for the disk, and must not use up the stack or the memory."""
        pings, status_line = 30_000, b"HTTP/1.1 20"
        body = b'{"Name":"in-one-go","Data":"YWJj"}'
        create = b"POST /configs/create HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
        requests = create + b"GET /_ping HTTP/1.1\r\nHost: x\r\n\r\n" * pings
        with socket.socket(socket.AF_UNIX) as peer:
            peer.settimeout(TIMEOUT_SECONDS)
            peer.connect(f"{self.lab.folder}/n1/swarm.sock")
            threading.Thread(target=peer.sendall, args=(requests,), daemon=True).start()
            answers, received = 0, b""
            while answers <= pings and (data := peer.recv(1 << 16)):
                received = received[1 - len(status_line) :] + data
                answers += received.count(status_line)
        self.assertEqual(answers, pings + 1)

    def test_containers_do_not_inherit_the_malloc_tunables_of_the_daemon(self) -> None:
        def environments(programs: str) -> str:
            return self.script("n1", f"for pid in $(pidof {programs}); do tr '\\0' '\\n' </proc/$pid/environ; done")

        self.create_service("heaps", *SLEEPER)
        self.assertIn("glibc.malloc.tcache_count=", environments("swarmd"))
        # The containers of earlier tests may end while they are read.
        others = self.until("the environments are read", lambda: environments("container-init sleep"))
        self.assertNotIn("GLIBC_TUNABLES", others)

    def test_container_is_confined_by_default(self) -> None:
        script = f"""{SHOW_PRIVILEGES}
            echo kcore $(cat /proc/kcore | wc -c)
            echo write $(echo 1 > /proc/sys/kernel/hostname 2>&1 && echo allowed || echo refused)
            echo descriptors $(ls /proc/self/fd)
            mknod /tmp/k c 1 11 && echo made
            cat /tmp/k >/dev/null 2>&1 && echo opened || echo denied
            {FINISH}"""
        self.create_service("confined", IMAGE, "sh", "-c", script)
        log = self.finished_log("confined")
        self.assert_contains(log, "CapEff:\t00000000a80425fb", "Seccomp:\t2", "kcore 0", "write refused")
        # 3 is the directory that `ls` itself has open.
        self.assert_contains(log, "descriptors 0 1 2 3\n", "made", "denied")
        self.assertNotIn("opened", log)

    def test_compose_options_for_host_access_and_hooks_apply_to_tasks(self) -> None:
        """A compose file gives a service's containers the same host access that `docker run` gives one container."""
        look = f"""head -c 4 /dev/spare | wc -c; grep ' /dev/shm ' /proc/mounts; pidof swarmd >/dev/null && echo seen
            /tools/busybox echo borrowed; {SHOW_PRIVILEGES}; {FINISH}"""
        near = {
            "image": IMAGE,
            "command": ["sh", "-c", look],
            "devices": ["/dev/zero:/dev/spare:r"],
            "shm_size": "32m",
            "pid": "host",
            "volumes": [{"type": "image", "source": IMAGE, "target": "/tools", "image": {"subpath": "bin"}}],
        }
        root = {
            "image": IMAGE,
            "command": ["sh", "-c", f"{SHOW_PRIVILEGES}; {FINISH}"],
            "privileged": True,
            "volumes": [f"{self.folder}:/near"],
            "post_start": [{"command": ["sh", "-c", "echo begun > /near/begun"]}],
            "pre_stop": [{"command": ["touch", "/near/left"]}],
        }
        self.deploy({"services": {"near": near, "root": root}}, stack="own")
        log = self.finished_log("own_near")
        self.assertRegex(log, r"^4\n")
        self.assert_contains(log, "size=32768k", "seen\nborrowed\n", DEFAULT_PRIVILEGES)
        log = self.finished_log("own_root")
        self.assertNotIn("a80425fb", log)
        self.assertIn("Seccomp:\t0", log)
        template = "{{.HostConfig.PidMode}} {{.HostConfig.ShmSize}}"
        self.assertEqual(self.swarmctl("inspect", "own_near.1", "--format", template).text, "host 33554432")
        wait_for("post_start has run", (self.folder / "begun").exists)
        self.swarmctl("stack", "rm", "own")
        wait_for("pre_stop has run", (self.folder / "left").exists)

    def test_containers_get_a_lower_open_file_limit_than_the_daemon(self) -> None:
        """The daemon needs a high limit for its containers, which get the usual one of system services."""
        soft, hard = run("grep", "Max open files", f"/proc/{self.lab.daemon('n1')}/limits").stdout.split()[3:5]
        self.assertEqual(soft, hard)
        self.create_service("files", ONCE, IMAGE, "sh", "-c", "ulimit -n; ulimit -Hn")
        self.becomes(lambda: self.service_log("files"), f"1024\n{min(int(hard), 524_288)}")

    def test_environment_user_folder_and_hostname_reach_the_container(self) -> None:
        options = ["--env=A=b c", "--user=app", "--workdir=/tmp", "--hostname=web-{{.Task.Slot}}"]
        script = 'echo "$A|$(id -u)|$(pwd)|$(hostname)"; exec sleep 1000'
        self.create_service("env", *options, "--stop-signal=SIGKILL", IMAGE_WITH_USER, "sh", "-c", script)
        self.becomes(lambda: self.service_log("env"), "b c|1000|/tmp|web-1")

    def test_exit_codes_and_start_errors_are_reported(self) -> None:
        self.create_service("three", "--detach", ONCE, IMAGE, "sh", "-c", "exit 3")
        self.await_shown("three", r"non-zero exit \(3\)")
        self.create_service("absent", "--detach", ONCE, IMAGE, "/nope")
        self.await_shown("absent", r"(?=.*/nope).*(?i:no such file)")

    def test_refused_task_waits_for_its_next_attempt(self) -> None:
        """The task is tried once, then again at the announced time or as soon as the service is fixed."""
        mount = "--mount=type=bind,src=/nowhere,dst=/data"
        self.create_service("refused", "--detach", "--mode=global", "--restart-delay=10m", mount, *SLEEPER)
        self.await_shown("refused", "next attempt at ")
        tasks = self.shown_tasks("refused").splitlines()
        self.assertEqual(len(tasks), 2, tasks)
        self.assertRegex(tasks[0], "^Pending.*/nowhere")
        self.swarmctl("service", "update", "--mount-rm=/data", "refused")
        self.assertEqual(len(self.tasks("refused")), 1)

    def test_memory_limit_is_enforced_and_named(self) -> None:
        script = "a=x; while true; do a=$a$a; done"
        self.create_service("hungry", "--detach", ONCE, "--limit-memory=16M", IMAGE, "sh", "-c", script)
        self.await_shown("hungry", "(?m)^Failed.*out of memory")

    def test_containers_outlive_the_daemon(self) -> None:
        """No log line is lost or duplicated, and an exit during the outage is reported."""
        count = "i=0; while true; do echo $i; i=$((i+1)); sleep 0.02; done"
        self.create_service("counter", IMAGE, "sh", "-c", count)
        end = "until [ -e /stop/now ]; do sleep 0.05; done; exit 7"
        mount = f"--mount=type=bind,src={self.folder},dst=/stop"
        self.create_service("brief", "--detach", ONCE, mount, IMAGE, "sh", "-c", end)
        [brief] = self.until("brief runs", lambda: self.tasks("brief"))
        [before] = self.task_processes("counter")
        self.kill("n1")
        self.write("now", "")
        record = self.task_folders / brief["Status"]["ContainerStatus"]["ContainerID"] / "exit"
        wait_for("the supervisor has recorded the exit", record.exists)
        self.start("n1")
        self.bed.wait_for_nodes()
        self.await_shown("brief", r"non-zero exit \(7\)")
        self.assertEqual(self.task_processes("counter"), [before])
        least = len(self.service_log("counter").split()) + 100
        lines = self.until("the log grows", lambda: len(log := self.service_log("counter").split()) > least and log)
        self.assertEqual(lines, [str(number) for number in range(len(lines))])

    def test_second_daemon_on_the_same_state_is_refused(self) -> None:
        self.assertIn("another swarmd uses the state folder /var/lib/swarm", self.refusal("n1", "swarmd --run /run/b"))

    def test_join_with_a_truncated_token_fails(self) -> None:
        token = self.swarmctl("token", "worker", "--quiet").text
        self.assertRegex(token, "^SWMTKN-1-")
        self.assertRegex(self.refusal("n1", f"swarmctl join {token[:40]}"), "token|already part of a swarm")

    def test_api_responds_in_dockers_format(self) -> None:
        def body(path: str) -> str:
            return self.execute(
                "curl", "-sS", "--unix-socket", f"{self.lab.folder}/n1/swarm.sock", f"swarm{path}"
            ).stdout

        self.assertEqual(body("/_ping"), "OK")
        self.assertIn('"LocalNodeState":"active"', body("/v1.41/info"))
        self.assertIn('"Hostname":"n1"', body("/nodes"))
        self.assertIn('"message"', body("/services/nope"))

    def test_service_without_a_command_is_an_error(self) -> None:
        message = f"idle: no command: neither the service nor the image {IMAGE} says what to run"
        self.exits_with(2, message, self.create_service, "idle", IMAGE)
        self.swarmctl("service", "rm", "idle")

    def test_program_that_cannot_start_ends_the_command(self) -> None:
        for words in ("--user=nope", IMAGE, "true"), ("--mode=replicated-job", IMAGE, "/nope"):
            self.exits_with(2, "nope", self.create_service, "unfit", "--timeout=60s", *words)
            self.swarmctl("service", "rm", "unfit")

    def test_too_large_an_environment_is_refused_with_its_limit(self) -> None:
        script = f"seq -f K%g=v 70000 | swarmctl run --rm --pull never --env-file /dev/stdin {IMAGE} true"
        self.assert_contains(self.refusal("n1", script), "environment is too large", "65536")
