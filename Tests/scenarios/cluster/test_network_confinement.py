"""`swarm-network` does its work with few privileges. NetworkProfileTests has the calls that its filters refuse."""

import os
import shutil
from pathlib import Path
from unittest import mock


from harness import IMAGE, PYTHON, TIMEOUT_SECONDS, LabCase, eventually, releases, slow

DAC_OVERRIDE, SETPCAP, NET_ADMIN, SYS_CHROOT, SYS_ADMIN = (1 << bit for bit in (1, 8, 12, 18, 21))
CARRIER = NET_ADMIN | SYS_ADMIN
KEEPER = CARRIER | DAC_OVERRIDE | SETPCAP | SYS_CHROOT
# Connects by IPv6, and sends its request when its input ends.
CLIENT = r"""
import socket, sys
connection = socket.create_connection(("::1", sys.argv[1]))
print("connected", flush=True)
sys.stdin.read()
connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
print(connection.makefile().read())
"""
# Answers each question with 192.0.2.7.
NAME_SERVER = """
import socket
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("10.77.3.53", 53))
while True:
    query, client = server.recvfrom(512)
    head, record = bytes.fromhex("8180 0001 0001 0000 0000"), bytes.fromhex("c00c 0001 0001 00000000 0004 c0000207")
    server.sendto(query[:2] + head + query[12:query.index(0, 12) + 5] + record, client)
"""


def status(thread: Path) -> dict[str, str]:
    return dict(line.split(":\t", 1) for line in (thread / "status").read_text().splitlines() if ":\t" in line)


class ConfinementCase(LabCase):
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

    def deploy_servers(self) -> None:
        def service(node: str) -> dict:
            deploy = {"placement": {"constraints": [f"node.hostname=={node}"]}, "update_config": {"monitor": "100ms"}}
            return {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "deploy": deploy}

        self.deploy({"services": {"n1": service("n1"), "n2": service("n2") | {"ports": [f"{self.port}:80"]}}})


class NetworkConfinement(ConfinementCase):
    def test_all_threads_are_confined_also_after_a_crash(self) -> None:
        self.deploy_servers()
        eventually(self.check)
        first = self.process("carry")
        self.on("n1", "kill", "-KILL", first.name)
        self.becomes(first.exists, False)
        eventually(self.check)

    def test_the_resolver_asks_a_server_inside_of_a_container(self) -> None:
        server = {"image": IMAGE, "init": True, "command": [PYTHON, "-BESc", NAME_SERVER], "volumes": ["/usr:/usr:ro"]}
        address = "10.77.3.53"
        server |= {"dns": address, "networks": {"default": {"ipv4_address": address}}}
        network = {"ipam": {"config": [{"subnet": "10.77.3.0/24"}]}}
        self.deploy({"services": {"dns": server}, "networks": {"default": network}}, "-d")
        lookup = ("exec", f"{self.name}_dns.1", "busybox", "nslookup", "-type=a", "own.test", "127.0.0.11")
        eventually(lambda: self.assertIn("192.0.2.7", self.swarmctl(*lookup).text))


@slow
class NetworkConfinementThroughUpgrades(ConfinementCase):
    budget_seconds = 120

    @classmethod
    def setUpClass(cls) -> None:
        cls.current, cls.programs = cls.programs.resolve(), releases.programs()
        super().setUpClass()

    def test_a_confined_process_takes_and_hands_over_a_connection(self) -> None:
        self.deploy_servers()
        self.becomes(self.page, "hello")
        for swarmd in (self.current / "swarmd", shutil.copy(self.current / "swarmd", self.folder)):
            former = self.process("carry")
            enter = ["nsenter", f"--net=/proc/{self.lab.daemon('n1')}/ns/net"]
            client = self.spawn([*enter, PYTHON, "-c", CLIENT, str(self.port)])
            self.assertEqual(client.stdout.readline(), b"connected\n")
            self.kill("n1")
            self.bed.control("start", f"--swarmd={swarmd}", f"--container-init={self.current}/container-init", "n1")
            eventually(lambda old=former.name: self.assertNotIn(old, self.process("carry").name.split()))
            self.assertIn(b"hello", client.communicate(timeout=TIMEOUT_SECONDS)[0])
            eventually(self.check)
