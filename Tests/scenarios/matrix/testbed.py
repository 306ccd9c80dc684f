"""The lab that the matrix runs in: one manager and two workers, with the images and the files that settings mount."""

import contextlib
import io
import itertools
import json
import shutil
import subprocess
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

import harness
from harness import PYTHON, Lab, add_libraries, eventually, run
from harness.testbed import MANAGER
from setting import JSON, Fault
from settings import SETTINGS

HERE = Path(__file__).resolve().parent
WORKERS = {"n2": "a", "n3": "b"}
# Drained nodes, which become managers for a change of the leader. Only labs with such an operation have them.
SPARES = ("n4", "n5")
IMAGE, OTHER_IMAGE = "box:1", "box:2"
# The worker whose disk fills up. Its tasks' records are on a small file system of their own.
FULL = "n2"
SMALL_DISK = "/var/lib/swarm/small-disk"
MOUNT_SMALL_DISK = f"""
    mkdir -p {SMALL_DISK} /var/lib/swarm/records && mount -t tmpfs -o size=32m tmpfs {SMALL_DISK} &&
    cp -a /var/lib/swarm/records {SMALL_DISK} && mount --bind {SMALL_DISK}/records /var/lib/swarm/records"""
# The links keep the disk full when swarmd removes a record.
FILL_SMALL_DISK = f"cd {SMALL_DISK} && mkdir ballast && (cp -al records ballast; ! cat /dev/zero >ballast/zeros)"
CARD = {"name": "0", "containerEdits": {"deviceNodes": [{"path": "/dev/card", "hostPath": "/dev/zero"}]}}
CDI_FILE = json.dumps({"cdiVersion": "0.5.0", "kind": "example.com/card", "devices": [CARD]})
WRITE_CDI_FILE = 'mkdir -p /run/cdi; mountpoint -q /run/cdi || mount -t tmpfs cdi /run/cdi; echo "$0" >/run/cdi/a.json'
DAEMON_OPTIONS = ("--generic-resource", "ssd=1000", "--label", "rack=1")


def add_program(archive: str, tag: str) -> None:
    with tarfile.open(archive, "a") as image:
        add_libraries(image)
        image.add(HERE / "image", "matrix")
        image.add(HERE / "traffic.py", "matrix/traffic.py")
        # A new volume takes this owner, so that the row `user` can write to it.
        data = tarfile.TarInfo("data")
        data.type, data.uid, data.gid, data.mode = tarfile.DIRTYPE, 1000, 1001, 0o775
        image.addfile(data)
        files = {f"matrix/probes/{name}": row.probe[0] for name, row in SETTINGS.items() if row.probe}
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-")
        files["matrix/tls.pem"] = run("openssl", "req", "-x509", *key, "-subj", "/CN=m", stderr=subprocess.PIPE).stdout
        for path, text in (files | {"data/file": "image", "seeded/file": "image", "matrix/tag": f"{tag}\n"}).items():
            content = text.replace("@N@", "${NUMBER}").encode()
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            image.addfile(entry, io.BytesIO(content))


class Testbed(harness.Testbed):
    def __init__(self, lab: Lab, work: Path):
        super().__init__(lab, work)
        self.drained: set[str] = set()
        # Only the lost node's swarmd is away, not its network.
        self.is_daemon_away = False
        # Services' numbers are part of their ports and subnets.
        self.numbers = itertools.cycle(range(100, 250))
        self.hostnames = {node["ID"]: node["Description"]["Hostname"] for node in self.get("/nodes")}

    def swarmctl(self, *words: str, node: str = MANAGER, must_succeed: bool = True) -> subprocess.CompletedProcess[str]:
        return run(self.lab.swarmctl, "-H", self.socket(node), *words, must_succeed=must_succeed)

    def deploy(
        self, stack: str, file: JSON, *options: str, must_succeed: bool = True
    ) -> subprocess.CompletedProcess[str]:
        path = self.work / f"{stack}.yml"
        path.write_text(json.dumps(file, indent=1, ensure_ascii=False))
        words = ("stack", "deploy", "--resolve-image", "never", "-c", str(path), *options, stack)
        return self.swarmctl(*words, must_succeed=must_succeed)

    def start_daemon(self, node: str) -> None:
        self.on(node, "sh", "-ec", WRITE_CDI_FILE, CDI_FILE)
        self.control("start", node, "--", *DAEMON_OPTIONS)

    def restart_daemons(self) -> None:
        for node in self.lab.nodes:
            self.control("kill", node)
            self.start_daemon(node)
        self.wait_for_nodes()

    def wait_for_overlay(self, node: str) -> None:
        """New tasks avoid a node for some seconds after its partition has ended."""

        def is_reached() -> None:
            # A node is ready before it reports its conditions, so the managers' view is not enough.
            log = Path(self.lab.folder, node, "swarmd.log").read_text(errors="replace")
            is_noted = log.rfind("node has the condition overlay") > log.rfind("no longer has the condition overlay")
            stored = self.get(f"/nodes/{node}")["Status"].get("Conditions", [])
            if is_noted or any(condition["Kind"] == "overlay" for condition in stored):
                raise Fault(f"{node} still has the condition overlay")

        eventually(is_reached)

    def managers(self, asked: str = MANAGER) -> dict[str, JSON]:
        nodes = self.get("/nodes", node=asked)
        return {node["Description"]["Hostname"]: node["ManagerStatus"] for node in nodes if node.get("ManagerStatus")}

    def change_leader(self) -> None:
        """Kills the leader's swarmd, and starts it again once another manager leads."""

        def are_complete() -> None:
            for node in (MANAGER, *SPARES):
                found = self.managers(node)
                if [status["Reachability"] for status in found.values()] != ["reachable"] * (1 + len(SPARES)):
                    raise Fault(f"according to {node}, the managers are {found}")

        if len(self.managers()) == 1:
            self.swarmctl("node", "promote", *SPARES)
        eventually(are_complete)
        old = self.lab.leader()

        def has_changed() -> None:
            found = self.managers(SPARES[0] if old == MANAGER else MANAGER)
            if not any(status.get("Leader") for node, status in found.items() if node != old):
                raise Fault(f"no manager has succeeded {old}: {found}")

        self.control("kill", old)
        eventually(has_changed)
        self.start_daemon(old)
        eventually(are_complete)
        self.wait_for_nodes()

    @contextlib.contextmanager
    def full_disk(self) -> Iterator[None]:
        self.on(FULL, "sh", "-c", FILL_SMALL_DISK)
        try:
            yield
        finally:
            self.on(FULL, "rm", "-r", f"{SMALL_DISK}/ballast")

    def create_on_manager(self, name: str, *words: str) -> None:
        options = ("--no-resolve-image", "--init", "--update-monitor", "1s", "--constraint", "node.role==manager")
        self.swarmctl("service", "create", "--name", name, *options, *words)

    def caller(self, name: str = "caller") -> Path:
        """The socket of a container that sends requests to services' names."""
        return self.work / name / "socket"

    def start_caller(self, networks: list[str], name: str = "caller") -> None:
        path = self.caller(name)
        path.parent.mkdir(exist_ok=True)
        path.unlink(missing_ok=True)
        self.create_on_manager(
            name,
            *(f"--network={network}" for network in networks),
            # A name without tasks is not looked up outside the container.
            "--dns=127.0.0.53",
            "--mount=type=bind,src=/usr,dst=/usr,readonly",
            f"--mount=type=bind,src={path.parent},dst=/caller",
            "box:1",
            *(PYTHON, "-IS", "/matrix/caller.py", f"/caller/{path.name}"),
        )

        def listens() -> None:
            if not path.exists():
                raise Fault(f"the caller does not listen: {self.swarmctl('service', 'logs', name).stdout}")

        eventually(listens)

    def add_images(self, archive: str) -> None:
        other = shutil.copy(archive, f"{archive}.other")
        add_program(archive, IMAGE)
        add_program(other, OTHER_IMAGE)
        for node in self.lab.nodes:
            self.swarmctl("image", "import", other, OTHER_IMAGE, node=node)

    def prepare(self) -> None:
        self.lab.import_image(self.add_images)
        for node in sorted({*SPARES} & {*self.lab.nodes}):
            self.swarmctl("node", "update", "--availability", "drain", node)
        self.on(FULL, "sh", "-c", MOUNT_SMALL_DISK)
        self.restart_daemons()
        for node, zone in WORKERS.items():
            self.swarmctl("node", "update", "--label-add", f"zone={zone}", node)
        self.create_on_manager("bystander", "box:1", "sleep", "1000000")
        self.bystander = self.bystanders()

    def bystanders(self) -> list[tuple[str, str]]:
        """The tasks of a service that no operation concerns."""
        return [
            (task["ID"], task["Status"]["State"]) for task in self.get("/tasks", filters={"service": ["bystander"]})
        ]


@contextlib.contextmanager
def testbed(programs: str, number: int, has_spares: bool) -> Iterator[Testbed]:
    """Labs with different numbers can run side by side."""
    prefix = f"10.213.{60 + number}"
    workers = len(WORKERS) + (len(SPARES) if has_spares else 0)
    with tempfile.TemporaryDirectory(prefix="swarm-matrix.", dir="/var/tmp") as folder:
        work = Path(folder)
        work.chmod(0o755)
        below = work / "bind/below"
        below.mkdir(parents=True)
        (work / "text").write_text("text")
        run("mount", "-t", "tmpfs", "tmpfs", str(below))
        (below / "file").write_text("below\n")
        try:
            with Lab(programs, managers=1, workers=workers, folder=f"/run/{work.name}", prefix=prefix) as lab:
                bed = Testbed(lab, work)
                bed.prepare()
                yield bed
        finally:
            run("umount", str(below))
