"""`swarm-network` does its work with few privileges. NetworkProfileTests has the calls that its filters refuse."""

import os
from pathlib import Path
from unittest import mock

from harness import IMAGE, LabCase, eventually

DAC_OVERRIDE, SETPCAP, NET_ADMIN, SYS_CHROOT, SYS_ADMIN = (1 << bit for bit in (1, 8, 12, 18, 21))
CARRIER = NET_ADMIN | SYS_ADMIN
KEEPER = CARRIER | DAC_OVERRIDE | SETPCAP | SYS_CHROOT


def status(thread: Path) -> dict[str, str]:
    return dict(line.split(":\t", 1) for line in (thread / "status").read_text().splitlines() if ":\t" in line)


class NetworkConfinement(LabCase):
    managers, workers, budget_seconds = 1, 1, 60

    @classmethod
    def setUpClass(cls) -> None:
        cls.enterClassContext(mock.patch.dict(os.environ, SWARM_OVERLAY_THREADS="2"))
        super().setUpClass()

    def process(self, half: str) -> Path:
        pid = self.on("n1", "sh", "-c", f"pgrep --ns $$ --nslist net -f '^swarm-network {half}'").text
        return Path(f"/proc/{self.lab.daemon('n1')}/root/proc/{pid}")

    def check(self) -> None:
        self.assertEqual(self.swarmctl("exec", f"{self.name}_n1.1", "wget", "-qO-", "http://n2").text, "hello")
        self.assertEqual(self.on("n1", "curl", "-sm3", "--noproxy", "*", f"http://[::1]:{self.port}").text, "hello")
        inherited = int(status(Path("/proc/self"))["Seccomp_filters"])
        for half, capabilities, filters in [("keep", KEEPER, 1), ("carry", CARRIER, 2)]:
            for thread in map(status, (self.process(half) / "task").iterdir()):
                self.assertEqual({int(thread[name], 16) for name in ("CapEff", "CapPrm", "CapBnd")}, {capabilities})
                self.assertEqual((thread["NoNewPrivs"], int(thread["Seccomp_filters"])), ("1", inherited + filters))
        carrier = self.process("carry")
        self.assertEqual([file.name for file in (carrier / "root").iterdir()], ["tun"])
        # The second thread has a queue of its own, for which the carrier enters the node's namespace.
        links = self.on("n1", "nsenter", "--net=/run/swarm/network/node.netns", "ip", "-d", "link").text
        self.assertIn("numqueues 2", links)

    def test_all_threads_are_confined_also_after_a_crash(self) -> None:
        def service(node: str) -> dict:
            deploy = {"placement": {"constraints": [f"node.hostname=={node}"]}, "update_config": {"monitor": "100ms"}}
            return {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "deploy": deploy}

        self.deploy({"services": {"n1": service("n1"), "n2": service("n2") | {"ports": [f"{self.port}:80"]}}})
        eventually(self.check)
        first = self.process("carry")
        self.on("n1", "kill", "-KILL", first.name)
        self.becomes(first.exists, False)
        eventually(self.check)
