"""Everyday use of plain containers on one node."""

import functools
import os
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness import CLIENTS, IMAGE, PYTHON, SUPPORT, Result
from harness.containers import IMAGE_WITH_USER, ContainerCase
from harness.network_checks import CURL, SERVER, SLEEPER, url

Client = Callable[..., Result]
ISOLATED = "--network=none"
FETCH = ("wget", "-q", "-O", "-")


def with_each_client(test: Callable[[Any, Client], None]) -> Callable[[Any], None]:
    """Both clients have the same commands, flags and formats."""

    @functools.wraps(test)
    def run(case: ContainerCase) -> None:
        for client in CLIENTS:
            with case.subTest(client):
                test(case, functools.partial(case.client, client))

    return run


class Containers(ContainerCase):
    budget_seconds = 150

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.import_image_with_user()

    def launch(self, name: str, *words: object) -> None:
        self.swarmctl("run", "--detach", "--init", "--name", name, *words)

    def inspect(self, name: str, template: str) -> str:
        return self.swarmctl("inspect", "--format", template, name).text

    def visit(self, port: int) -> str:
        """The page at a port of n1, for a host outside the cluster; empty if there is none."""
        return self.attempt("outside", *CURL, url(self.bed.address("n1"), port)).stdout

    @with_each_client
    def test_run_returns_output_and_exit_code(self, cli: Client) -> None:
        ended = cli("run", "--rm", IMAGE, "sh", "-c", "echo out; echo err >&2; exit 7", must_succeed=False)
        self.assertEqual(ended, Result(7, "out\n", "err\n"))
        self.exits_with(127, "nosuch", cli, "run", "--rm", ISOLATED, IMAGE, "nosuch")
        self.exits_with(125, "nosuch", cli, "run", "--rm", "--pull=never", "nosuch:1", "true")
        self.assertEqual(cli("ps", "--all", "--quiet").text, "")
        options = ["--env=A=b c", "--user=app", "--workdir=/tmp", "--hostname=here", "--memory=64m"]
        script = """echo "$A|$(id -u)|$(pwd)|$(hostname)"
            touch /x 2>/dev/null || echo read-only; touch /data/x && echo open"""
        shown = cli("run", "--rm", *options, "--read-only", "--tmpfs=/data", IMAGE_WITH_USER, "sh", "-c", script)
        self.assertEqual(shown.text, "b c|1000|/tmp|here\nread-only\nopen")

    @with_each_client
    def test_logs_exec_copy_and_stats_work_on_a_server(self, cli: Client) -> None:
        options = ["--detach", "--name=web", "--init", "--publish=8080:80", "--memory=64m", "--volume=pages:/www"]
        cli("run", *options, IMAGE, "sh", "-c", "echo first >/www/index.html; echo ready; exec httpd -f -p 80 -h /www")
        self.becomes(lambda: self.visit(8080), "first\n")
        self.assertEqual(cli("logs", "web").text, "ready")
        self.assertIn("0.0.0.0:8080", cli("port", "web", "80/tcp").text)
        self.assertIn("httpd -f -p 80", cli("top", "web").text)

        ended = cli("exec", "web", "sh", "-c", "echo second >/www/index.html; echo err >&2; exit 4", must_succeed=False)
        self.assertEqual(ended, Result(4, "", "err\n"))
        self.assertEqual(self.visit(8080), "second\n")
        cli("cp", "web:/www/index.html", self.folder)
        self.assertEqual((self.folder / "index.html").read_text(), "second\n")
        cli("cp", self.write("index.html", "third\n"), "web:/www")
        self.assertEqual(self.visit(8080), "third\n")

        figures = cli("stats", "--no-stream", "--format", "{{.Name}} {{.MemUsage}} {{.PIDs}}", "web").text
        self.assertRegex(figures, "^web .* / 64MiB")
        self.assertNotIn(" 0B", figures)
        self.fails_with("stop the container before removing", cli, "rm", "web")
        cli("stop", "web")
        self.assertEqual(cli("ps", "--filter=name=web", "--quiet").text, "")
        self.assertEqual(cli("ps", "--all", "--format", "{{.Names}} {{.Image}} {{.State}}").text, f"web {IMAGE} exited")
        cli("rm", "web")
        # The named volume outlives the container.
        self.assertEqual(cli("run", "--rm", "--volume=pages:/www", IMAGE, "cat", "/www/index.html").text, "third")
        cli("volume", "rm", "pages")
        (self.folder / "index.html").unlink()

    @with_each_client
    def test_volumes_from_shares_the_volumes_of_a_container(self, cli: Client) -> None:
        """A backup with the database's own image, which declares the data directory as a volume."""
        cli("create", "--name=base", IMAGE, "true")
        cli("commit", "--change", "VOLUME /data", "base", "database:1")
        cli("rm", "base")
        cli("run", "--name=db", "database:1", "sh", "-c", "echo precious >/data/row")
        backup = ("run", "--rm", "--volumes-from")
        for words in ("db", "database:1"), ("db:ro", "-v", "/data", IMAGE):
            self.assertEqual(cli(*backup, *words, "cat", "/data/row").stdout, "precious\n")
        self.assertEqual(cli(*backup, "db", "-v", "other:/data", "database:1", "ls", "/data").stdout, "")
        cli("rm", "--volumes", "db")
        cli("volume", "rm", "other")
        cli("image", "rm", "database:1")

    def test_bind_of_the_host_root_keeps_no_volume_mounted(self) -> None:
        """Monitoring programs bind the node's root. A volume that stayed mounted there would hold on to its memory."""
        # systemd does this on a real machine.
        self.on("n1", "mount", "--make-rshared", "/")
        self.swarmctl("volume", "create", "--opt=type=tmpfs", "--opt=device=tmpfs", "--opt=o=size=1m", "memory")
        self.launch("user", ISOLATED, "--volume=memory:/m", *SLEEPER)
        self.launch("monitor", ISOLATED, "--volume=/:/rootfs:ro", *SLEEPER)
        count = ("exec", "monitor", "grep", "-c", "volumes/memory/", "/proc/self/mountinfo")
        self.assertEqual(self.swarmctl(*count).stdout, "1\n")
        self.swarmctl("rm", "--force", "user")
        self.assertEqual(self.swarmctl(*count, must_succeed=False).stdout, "0\n")
        self.assertEqual(self.inspect("monitor", "{{(index .Mounts 0).Propagation}}"), "rslave")
        self.swarmctl("rm", "--force", "monitor")
        self.swarmctl("volume", "rm", "memory")

    @with_each_client
    def test_files_are_copied_into_the_workdir_before_the_start(self, cli: Client) -> None:
        cli("create", "--name=work", "--workdir=/new/space", IMAGE, "cat", "file")
        cli("cp", self.write("file", "there\n"), "work:/new/space")
        self.assertEqual(cli("start", "--attach", "work").text, "there")
        cli("rm", "work")

    @unittest.skipUnless(os.path.exists("/dev/fuse"), "needs /dev/fuse")
    def test_share_that_denies_root_is_usable_by_its_owner(self) -> None:
        self.on("n1", "mkdir", "/run/nas")
        self.background("n1", PYTHON, SUPPORT / "share_peer.py", "/run/nas")
        self.becomes(lambda: self.script("n1", "stat --format '%u %a' /run/nas"), "1000 700")
        self.refusal("n1", "ls /run/nas")
        self.swarmctl("volume", "create", "--opt=type=none", "--opt=o=bind", "--opt=device=/run/nas", "nas")
        run = ("run", "--rm", ISOLATED, "--volume=nas:/data", "--workdir=/data")
        self.assertEqual(self.swarmctl(*run, "--user=1000:1000", IMAGE, "pwd").stdout, "/data\n")
        self.fails_with("chdir /data: permission denied", self.swarmctl, *run, IMAGE, "pwd")
        self.swarmctl("volume", "rm", "nas")
        self.on("n1", "umount", "/run/nas")

    def test_containers_of_a_network_know_each_other(self) -> None:
        ask = (*FETCH, "http://store/")
        self.swarmctl("network", "create", "--driver=bridge", "shop")
        self.launch("db", "--network=shop", "--network-alias=store", *SERVER)
        self.until("its alias is known", lambda: self.swarmctl("run", "--rm", "--network=shop", IMAGE, *ask))
        self.launch("late", *SLEEPER)
        self.fails_with("wget: ", self.swarmctl, "exec", "late", *ask)
        self.swarmctl("network", "connect", "shop", "late")
        self.swarmctl("exec", "late", *ask)
        self.swarmctl("network", "disconnect", "shop", "late")
        self.fails_with("wget: ", self.swarmctl, "exec", "late", *ask)
        self.swarmctl("rm", "--force", "db", "late")
        self.swarmctl("network", "rm", "shop")

    def test_container_without_a_network_can_be_connected_later(self) -> None:
        """The container gets its first interface while it runs, also after a restart of the daemon."""
        ports = {"first": 8093, "second": 8094}
        self.swarmctl("network", "create", "--driver=bridge", "late")
        self.launch("db", "--network=late", *SERVER)
        for name, port in ports.items():
            self.launch(name, ISOLATED, f"--publish={port}:80", *SERVER)
        refusal = "one of the networks in private (none) mode"
        self.fails_with(refusal, self.swarmctl, "network", "connect", "late", "first")
        for name, port in ports.items():
            self.assertEqual(self.visit(port), "")
            self.swarmctl("network", "disconnect", "none", name)
            self.swarmctl("rename", name, f"{name}-x")
            if name == "second":
                self.restart_daemon("n1")
                self.await_manager()
            self.swarmctl("network", "connect", "late", f"{name}-x")
            self.swarmctl("exec", f"{name}-x", *FETCH, "http://db/")
            self.until("its published port answers", functools.partial(self.visit, port))
            self.await_network_matches("n1")
        self.swarmctl("restart", "first-x")
        self.swarmctl("exec", "first-x", *FETCH, "http://db/")
        self.swarmctl("rm", "--force", "first-x", "second-x", "db")
        self.swarmctl("network", "rm", "late")

    def test_link_sets_variables_and_follows_the_address_of_its_target(self) -> None:
        """Docker's legacy links use /etc/hosts and variables, since the network `bridge` has no DNS names."""
        linked = ("run", "--rm", "--link=db:sql", IMAGE)
        self.swarmctl("create", "--name=db", "--init", "--expose=5432", "--env=KIND=a b", *SLEEPER)
        self.fails_with("Cannot link to a non running container: /db", self.swarmctl, *linked, "true")
        self.swarmctl("start", "db")
        script = "echo $SQL_PORT_5432_TCP_PORT $SQL_ENV_KIND; ping -c 1 $SQL_PORT_5432_TCP_ADDR"
        self.assertRegex(self.swarmctl(*linked, "sh", "-c", script).stdout, "^5432 a b\n")
        self.launch("app", "--link=db:sql", *SLEEPER)
        # Another container takes the address of db while that is stopped.
        self.swarmctl("stop", "db")
        self.launch("other", *SLEEPER)
        self.swarmctl("start", "db")
        template = "{{.NetworkSettings.Networks.bridge.IPAddress}}"
        address = self.inspect("db", template)
        self.assertRegex(self.swarmctl("exec", "app", "grep", "sql", "/etc/hosts").text, f"^{address}\tsql (.* )?db$")
        self.assertNotEqual(self.inspect("other", template), address)
        self.swarmctl("rm", "--force", "db", "app", "other")

    def test_ports_of_an_internal_network_are_not_shown_as_published(self) -> None:
        ports = ("ps", "--filter=name=safe", "--format", "{{.Ports}}")
        self.swarmctl("network", "create", "--driver=bridge", "--internal", "vault")
        self.launch("safe", "--network=vault", "--publish=8082:80", *SLEEPER)
        self.assertEqual(self.swarmctl(*ports).text, "80/tcp")
        self.swarmctl("network", "connect", "bridge", "safe")
        self.assertIn("8082->80/tcp", self.swarmctl(*ports).text)
        self.swarmctl("rm", "--force", "safe")
        self.swarmctl("network", "rm", "vault")

    def test_restart_emits_events_in_order(self) -> None:
        actions = functools.partial(self.events, "{{.Action}}")
        self.launch("again", "--volume=kept:/data", *SLEEPER)
        self.swarmctl("restart", "again")
        restart = ["create", "start", "kill", "die", "stop", "start", "restart"]
        self.assertEqual(actions("type=container", "container=again"), restart)
        # The volume is first mounted briefly, to be populated from the image.
        mounts = ["mount", "unmount", "mount", "unmount", "mount"]
        self.assertEqual(actions("type=volume", "volume=kept"), ["create", *mounts])
        self.swarmctl("rm", "--force", "again")
        self.assertEqual(actions("type=container", "container=again"), [*restart, "kill", "die", "destroy"])
        self.swarmctl("volume", "rm", "kept")

    def test_inspect_top_and_events_report_the_state_of_a_container(self) -> None:
        health = ("--health-cmd", "test ! -e /dev/shm", "--health-interval=20m")
        self.launch("told", "--user=app", "--ipc=none", ISOLATED, *health, IMAGE_WITH_USER, "sleep", "1000")
        self.becomes(lambda: self.inspect("told", "{{.State.Health.Status}}"), "healthy")
        processes = self.swarmctl("top", "told", "-o", "pid,args").text
        self.assertIn("container-init -- sleep 1000", processes)
        self.assertNotIn("monitor", processes)
        paths = self.inspect("told", "{{json .HostConfig.MaskedPaths}} {{json .HostConfig.ReadonlyPaths}}")
        self.assert_contains(paths, '"/proc/kcore"', '"/proc/sys"')
        self.assertEqual(self.swarmctl("exec", "told", "nosuch", must_succeed=False).status, 127)
        exit_code = "{{.Actor.Attributes.exitCode}}"
        self.becomes(lambda: self.events(exit_code, "container=told", "event=exec_die"), ["127"])
        # Some clients resize a container even if it has no terminal.
        post = ("curl", "-sS", "--unix-socket", f"{self.lab.folder}/n1/swarm.sock", "-XPOST", "-w", "%{http_code}")
        self.assertEqual(self.execute(*post, "http://swarm/containers/told/resize?h=20&w=80").stdout, "200")
        self.swarmctl("stop", "told")
        # As in Docker, a stopped container is unhealthy, so that clients stop waiting for its health.
        template = "{{.State.Health.Status}} {{(index .State.Health.Log 0).ExitCode}}"
        self.assertEqual(self.inspect("told", template), "unhealthy 0")
        [end] = self.events(exit_code + " {{.Actor.Attributes.execDuration}}", "container=told", "event=die")
        self.assertRegex(end, r"^143 \d+$")
        self.swarmctl("rm", "told")

    def test_invalid_settings_are_rejected_with_a_reason(self) -> None:
        run = functools.partial(self.swarmctl, "run")
        self.exits_with(125, "Range of CPUs is from 0.01 to ", run, "--cpus=5000", ISOLATED, IMAGE, "true")
        self.exits_with(125, "mount a directory onto a file", run, "--rm", "--volume=/etc/passwd:/tmp", IMAGE, "true")
        create = ("create", "--name=wrong", "--sysctl=vm.swappiness=1", IMAGE, "true")
        self.exits_with(1, "Sysctls: vm.swappiness ", self.swarmctl, *create)
        self.assertEqual(self.swarmctl("ps", "--all", "--quiet", "--filter=name=wrong").text, "")

    def test_hosts_file_has_the_long_and_the_short_host_name(self) -> None:
        hosts = self.swarmctl("run", "--rm", "--hostname=web.example.org", IMAGE, "cat", "/etc/hosts").text
        self.assertRegex(hosts, r"\tweb\.example\.org web$")

    def check_containers_outlive(self, signal: str) -> None:
        """The containers are unaffected by the daemon's end, and no log line is lost."""

        def processes() -> list[str]:
            return [self.inspect(name, "{{.State.Pid}} {{.State.StartedAt}} {{.RestartCount}}") for name in lasting]

        lasting, run = ("steady", "web"), ("run", "--detach", ISOLATED)
        self.swarmctl(
            *run, "--name=steady", IMAGE, "sh", "-c", "i=0; while :; do echo $i; i=$((i+1)); sleep 0.02; done"
        )
        self.launch("web", "--publish=8081:80", *SERVER)
        # These containers exit while the daemon is down.
        end = "until [ -e /stop/now ]; do sleep 0.05; done; echo last; exit 3"
        for options in ["--name=ending"], ["--name=brief", "--rm"]:
            self.swarmctl(*run, f"--volume={self.folder}:/stop", *options, IMAGE, "sh", "-c", end)
        page = self.until("the server answers", lambda: self.visit(8081))
        before = processes()

        daemon = Path(self.lab.folder, "n1/swarmd.pid").read_text().strip()
        self.on("n1", "kill", f"-{signal}", daemon)
        self.until("swarmd is gone", lambda: self.on("n1", "test", "!", "-e", f"/proc/{daemon}"))
        self.write("now", "")
        self.assertEqual(self.visit(8081), page)
        self.start("n1")
        self.until("swarmd answers", lambda: self.swarmctl("ps"))

        self.assertEqual(processes(), before)
        self.assertEqual(self.visit(8081), page)
        self.assertEqual(self.swarmctl("exec", "steady", "echo", "hello").text, "hello")
        self.becomes(lambda: self.inspect("ending", "{{.State.Status}} {{.State.ExitCode}}"), "exited 3")
        self.becomes(lambda: self.swarmctl("inspect", "brief", must_succeed=False).status, 1)
        self.assertEqual(self.swarmctl("logs", "ending").text, "last")
        lines = self.until(
            "the log grows", lambda: len(log := self.swarmctl("logs", "steady").text.split()) > 50 and log
        )
        self.assertEqual(lines, [str(number) for number in range(len(lines))])
        self.swarmctl("rm", "--force", *lasting, "ending")

    def test_containers_outlive_a_terminated_daemon(self) -> None:
        self.check_containers_outlive("TERM")

    def test_containers_outlive_a_killed_daemon(self) -> None:
        self.check_containers_outlive("KILL")

    def test_restart_policies_apply_after_an_exit_and_a_reboot(self) -> None:
        failing = ("--name=failing", "--restart=on-failure:2", ISOLATED, IMAGE, "sh", "-c", "echo tried; exit 5")
        self.swarmctl("run", "--detach", *failing)
        template = "{{.State.Status}} {{.State.ExitCode}} {{.RestartCount}}"
        self.becomes(lambda: self.inspect("failing", template), "exited 5 2")
        self.assertEqual(self.swarmctl("logs", "failing").text, "tried\ntried\ntried")

        policies = {"always": "always", "unless": "unless-stopped", "never": "no"}
        for name, policy in policies.items():
            for suffix in "", "-stopped":
                self.launch(name + suffix, f"--restart={policy}", ISOLATED, *SLEEPER)
        stopped = [f"{name}-stopped" for name in policies]
        self.swarmctl("stop", *stopped)
        # The program exits without a stop request, so the restart policy applies.
        self.on("n1", "kill", "-KILL", self.inspect("unless", "{{.State.Pid}}"))
        self.becomes(lambda: self.inspect("unless", "{{.State.Status}} {{.RestartCount}}"), "running 1")
        self.reboot_node("n1")
        # As in Docker, `always` also starts a stopped container when the machine boots.
        running = ["always", "always-stopped", "unless"]
        self.becomes(lambda: sorted(self.swarmctl("ps", "--format", "{{.Names}}").text.split()), running)
        self.assertEqual(self.inspect("never", "{{.State.Status}}"), "exited")
        self.swarmctl("rm", "--force", "failing", *policies, *stopped)
