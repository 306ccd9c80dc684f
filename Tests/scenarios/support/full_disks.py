"""What test_full_disks.py shares with other scenarios."""

import base64
import os
import tarfile

from harness import IMAGE, LabCase
from harness.commands import Fault

STATE = "/var/lib/swarm"
FILLER = f"{STATE}/filler"
INODES = 4000
FILL = {
    "space": f"cat /dev/zero >>{FILLER}/zeros",
    "inodes": f"seq -f {FILLER}/%g {2 * INODES} | xargs touch 2>/dev/null",
}
CONFIG_BYTES = 900_000
CONFIGS_IN_SEGMENT = 9
# More than the current segment, the spare one and the reserve hold.
TOO_MANY_CONFIGS = 5 * CONFIGS_IN_SEGMENT


class SmallDiskCase(LabCase):
    """Every node has a small disk, and a task that must outlast each test."""

    @classmethod
    def mount(cls, node: str) -> str:
        return f"mount -t tmpfs -o size=300m,nr_inodes={INODES},mode=700 tmpfs {STATE}"

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for node in cls.nodes:
            cls.bed.control("kill", node)
            copy = f"cp -a --sparse=never {cls.lab.folder}/{node}/lib/. {STATE}"
            cls.bed.on(node, "sh", "-c", f"{cls.mount(node)} && {copy} && mkdir {FILLER}")
            cls.bed.control("start", node)
        cls.bed.wait_for_nodes()
        create = ("service", "create", "--name", "steady", "--mode", "global", "--no-resolve-image")
        cls.lab.on("n1", *create, IMAGE, "sleep", "9999")

    def setUp(self) -> None:
        self.acknowledged: list[str] = []
        self.before = {node: self.running(node) for node in self.nodes}
        for node in self.nodes:
            self.addCleanup(self.free, node)

    def tearDown(self) -> None:
        self.assertEqual({node: self.running(node) for node in self.nodes}, self.before)

    def running(self, node: str) -> list[str]:
        return [container["Id"] for container in self.bed.get("/containers/json", node)]

    def state(self, node: str = "n1") -> str:
        return self.bed.get("/info", node)["Swarm"]["LocalNodeState"]

    def warns(self, node: str = "n1") -> bool:
        return "this node's disk is full" in self.swarmctl("info", node=node).output

    def fill(self, node: str = "n1", resource: str = "space") -> None:
        self.on(node, "sh", "-c", f"! {FILL[resource]}")

    def free(self, node: str = "n1") -> None:
        self.on(node, "find", FILLER, "-type", "f", "-delete")

    def store(self, node: str = "n1") -> None:
        name = f"c{os.urandom(8).hex()}"
        data = base64.b64encode(os.urandom(CONFIG_BYTES)).decode()
        self.bed.call("POST", "/configs/create", {"Name": name, "Data": data}, node)
        self.acknowledged.append(name)

    def exhaust(self, node: str = "n1", through: str = "n1") -> None:
        """Writes until the node's log has no room. Only that node may refuse a write."""
        for _ in range(TOO_MANY_CONFIGS):
            try:
                self.store(through)
            except Fault as refusal:
                self.assertEqual(through, node, refusal)
                self.assertIn("the disk is full", str(refusal))
                break
            if self.state(node) == "error":
                break
        self.becomes(lambda: "is suspended" in self.swarmctl("node", "ls", node=node, must_succeed=False).stderr, True)

    def expect_resumed(self, node: str = "n1") -> None:
        self.becomes(lambda: self.state(node), "active")
        self.store(node)
        names = self.swarmctl("config", "ls", "--format", "{{.Name}}", node=node).text.split()
        self.assertLessEqual(set(self.acknowledged), set(names))
        self.swarmctl("config", "rm", *names, node=node)
        self.acknowledged = []
        self.bed.wait_for_nodes()
        self.becomes(lambda: self.on(node, "test", "-e", f"{STATE}/raft/reserve").status, 0)

    def add_image(self, *name: str, node: str = "n1", size: int = 15 << 20) -> str:
        (self.folder / "blob").write_bytes(os.urandom(size))
        with tarfile.open(self.folder / "image.tar", "w") as archive:
            archive.add(self.folder / "blob", "blob")
        return self.swarmctl("image", "import", "image.tar", *name, node=node).text
