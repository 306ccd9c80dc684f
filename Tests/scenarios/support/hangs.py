"""What test_hangs.py shares with other scenarios."""

import os
import signal
from pathlib import Path

from harness import IMAGE, LabCase, eventually
from harness.lab import processes


def parent(pid: int) -> int:
    return int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])


class HangCase(LabCase):
    """A web server on n1, behind every node's proxy. Each test has a node to itself."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.lab.on(
            "n1", "service", "create", "--name=web", "--no-resolve-image", "--constraint=node.hostname==n1",
            "--label=swarm.http=web.test", "--label=swarm.http.port=80", IMAGE, "httpd", "-f", "-h", "/www",
        )

    def serves(self, node: str) -> None:
        command = ("curl", "-sm3", "--noproxy", "*", "-HHost: web.test", self.bed.address(node))
        self.becomes(lambda: self.execute(*command).text, "hello")

    def await_two_hangs(self, node: str) -> None:
        """Waits twice as long as swarmd needs on this machine to find a real hang."""
        # The log has a repeated message only once.
        for _ in range(2):
            self.stop(node, "swarm-network", 1)

    def pids(self, node: str, program: str) -> list[int]:
        """A node's processes of one program, the parent first."""
        daemon = self.lab.daemon(node)
        try:
            own = [pid for pid in processes(program, daemon) if f"/{node}/" in Path(f"/proc/{pid}/cgroup").read_text()]
            return sorted(own, key=lambda pid: parent(pid) in own)
        except OSError as error:
            self.fail(f"a process has just ended: {error}")

    def pair(self, node: str, program: str) -> list[int]:
        """The keeper and the carrier, or the master and its only worker, once they serve."""

        def find() -> list[int]:
            found = self.pids(node, program)
            self.assertEqual(len(found), 2)
            return found

        self.serves(node)
        return eventually(find)

    def hangs(self, node: str) -> int:
        return Path(self.lab.folder, node, "swarmd.log").read_text().count("is started again: it hangs")

    def is_replaced(self, node: str, program: str, pids: list[int]) -> None:
        self.becomes(lambda: set(pids) & set(self.pids(node, program)), set())
        self.serves(node)
        self.becomes(lambda: self.hangs(node), 1)

    def stop(self, node: str, program: str, *indexes: int) -> None:
        pair = self.pair(node, program)
        for index in indexes:
            os.kill(pair[index], signal.SIGSTOP)
        self.is_replaced(node, program, pair)
