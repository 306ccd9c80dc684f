"""Traffic and containers continue while a node's swarmd is killed and restarted."""

import shutil
from pathlib import Path

from harness import IMAGE, Result, eventually, run
from harness.network_checks import CURL_REFUSED, SLEEPER
from harness.traffic import TrafficCase


def carriers(program: Path) -> int:
    """Counts the network processes that run this executable."""
    pids = run("pgrep", "-f", "^swarm-network carry", must_succeed=False).stdout.split()
    return sum(Path(f"/proc/{pid}/exe").resolve() == program.resolve() for pid in pids)


class Continuity(TrafficCase):
    managers, workers, budget_seconds = 1, 1, 120

    def start_sleeper(self, service: str, node: str, *options: str) -> int:
        self.create_service(service, f"--constraint=node.hostname=={node}", *options, *SLEEPER)
        return self.task_pid(service, node)

    def copy_of_swarmd(self) -> Path:
        """Another executable, to which a daemon hands its network process over as in an upgrade."""
        return Path(shutil.copy(self.programs / "swarmd", self.folder))

    def test_stream_and_lookups_outlive_the_daemons_of_both_nodes(self) -> None:
        self.swarmctl("network", "create", "lasting")
        near = self.start_sleeper("near", "n1", "--network=lasting")
        far = self.start_sleeper("far", "n2", "--network=lasting")
        (address,) = self.await_addresses("tasks.near", 1, "n2", far)
        self.await_addresses("tasks.far", 1, "n1", near)
        server = self.start_peer("n1", "stream_server", inside=near)
        stream = self.start_peer("n2", "stream_client", address, inside=far)
        lookups = {
            "n1": self.start_peer("n1", "lookups", "far", inside=near),
            "n2": self.start_peer("n2", "lookups", "near", inside=far),
        }
        stream.goes_on(100)
        for node in ("n2", "n1"):
            self.restart_daemon(node)
            self.await_manager()
            stream.goes_on(200)
            lookups[node].goes_on(50)
        self.figures = f"longest silence of the stream {stream.finish()['slowest']:.3f} s"
        server.await_report()
        for node, peer in lookups.items():
            report = peer.finish()
            self.assertGreater(report["count"], 100)
            self.assertLess(report["slowest"], 2)
            self.figures += f"; slowest of {report['count']} lookups on {node} {report['slowest']:.3f} s"
        self.swarmctl("service", "rm", "near", "far")

    def test_r12_requests_by_name_succeed_during_a_daemon_outage_and_an_upgrade(self) -> None:
        """Container networking needs no daemon. Each node then gets another executable for both of its processes."""
        self.swarmctl("network", "create", "alone")
        answers = self.start_sleeper("answers", "n1", "--network=alone")
        asks = self.start_sleeper("asks", "n2", "--network=alone")
        self.start_peer("n1", "echo_server", inside=answers)
        self.await_addresses("tasks.answers", 1, "n2", asks)
        client = self.start_peer("n2", "echo_client", "answers", inside=asks)
        client.goes_on(50)
        for node in self.nodes:
            self.kill(node)
        client.goes_on(300)
        for node in self.nodes:
            self.start(node)
        self.await_manager()
        client.goes_on(200)

        copy, original = self.copy_of_swarmd(), self.programs / "swarmd"
        for replaced, node in enumerate(self.nodes):
            self.assertEqual(carriers(copy), replaced)
            self.restart_daemon(node, f"--swarmd={copy}")
            self.await_manager()
            self.becomes(lambda: (carriers(copy), carriers(original)), (replaced + 1, 1 - replaced))
            client.goes_on(200)
        client.finish()
        self.swarmctl("service", "rm", "answers", "asks")

    def test_stream_by_ipv6_outlives_two_upgrades(self) -> None:
        """IPv6 clients reach a published port through the network process, which hands them over to its successor."""
        server = self.start_peer("n1", "stream_server", inside=self.start_sleeper("streamed", "n1", "-p", "9100:9100"))
        stream = self.start_peer("n1", "stream_client", "::1")
        stream.goes_on(100)
        for program in (self.copy_of_swarmd(), self.programs / "swarmd"):
            others = carriers(program)
            self.restart_daemon("n1", f"--swarmd={program}")
            self.await_manager()
            self.becomes(lambda program=program: carriers(program), others + 1)
            stream.goes_on(200)
        stream.finish()
        server.await_report()
        self.swarmctl("service", "rm", "streamed")

    def test_system_stop_shuts_containers_down_gracefully(self) -> None:
        """systemd runs it at shutdown. The restart of swarmd stands for the next boot."""

        def words() -> list[str]:
            return self.swarmctl("service", "logs", "--raw", "polite").text.splitlines()

        script = "trap 'echo asked; sleep 1; echo done; exit 0' TERM; echo up; while true; do usleep 100000; done"
        self.create_service("polite", "--constraint=node.hostname==n2", IMAGE, "sh", "-c", script)
        self.becomes(words, ["up"])
        self.on("n2", "swarmctl", "system", "stop")
        # The node is marked down at once, without waiting for missed heartbeats.
        self.assertEqual(self.node_state("n2"), "down")
        refused = self.swarmctl("run", "--rm", IMAGE, "true", node="n2", must_succeed=False)
        self.assertEqual(refused.status, 125)
        self.assertIn("shutting down", refused.stderr)
        self.restart_daemon("n2")
        self.becomes(lambda: words().count("up"), 2)
        self.assertCountEqual(words(), ["up", "asked", "done", "up"])
        self.swarmctl("service", "rm", "polite")

    def test_mounted_api_socket_works_after_each_daemon_restart(self) -> None:
        """A bind mount refers to one inode, and swarmd recreates its socket file at each start."""

        def ping(pid: int) -> Result:
            request = ("curl", "-sS", "--max-time", "10", "--unix-socket", "/run/docker.sock", "http://node/_ping")
            return self.attempt("n1", "nsenter", "--target", pid, "--mount", "--", *request)

        def await_answers() -> None:
            self.becomes(lambda: [ping(pid).stdout for pid in pids], ["OK", "OK"])

        # The node has no socket at Docker's path, so swarmd mounts its own. The containers use the machine's curl.
        mounts = ["--mount=type=bind,src=/var/run/docker.sock,dst=/run/docker.sock"]
        mounts += [
            f"--mount=type=bind,src={path},dst={path},ro" for path in ("/usr", "/lib", "/lib64") if Path(path).exists()
        ]
        pids = [self.start_sleeper("asked", "n1", *mounts), self.start_container("n1", "asking", *mounts, *SLEEPER)]
        await_answers()
        for signal in ("TERM", "KILL", "KILL"):
            self.script("n1", f"kill -{signal} $(cat {self.lab.folder}/n1/swarmd.pid)")
            # The containers are refused, not held up.
            eventually(lambda: self.assertEqual([ping(pid).status for pid in pids], [CURL_REFUSED] * 2))
            self.start("n1")
            await_answers()
        self.assertEqual(self.script("n1", "stat -c '%U:%G %a' /run/swarm/swarm.sock"), "root:root 660")
        self.swarmctl("rm", "--force", "asking")
        self.swarmctl("service", "rm", "asked")
