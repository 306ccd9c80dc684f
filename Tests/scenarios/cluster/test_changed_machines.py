"""A machine gets another address, interface, host name or disk, and its services go on."""

import os
import shlex
from pathlib import Path

from harness import IMAGE, LabCase, eventually, slow
from harness.guides import Command, follow, read_page

# The second step hides a folder of the first by an extended attribute, which a careless copy loses.
DOCKERFILE = f"""FROM {IMAGE}
RUN mkdir /app && touch /app/old
RUN rm -r /app && mkdir /app && touch /app/new && chown 7 /app/new
"""
# Stands in for ssh, and for the machines' systemd.
SSH = """#!/bin/sh -e
node=$1; shift
case "$*" in
"systemctl stop swarm-containers swarmd")
    swarmctl -H "unix://$LAB/$node/swarm.sock" system stop; swarmctl lab kill --dir "$LAB" "$node" ;;
"systemctl start swarmd") swarmctl lab start --dir "$LAB" "$node" ;;
systemctl*) ;;
*) swarmctl lab exec --dir "$LAB" "$node" -- sh -ec "$*" ;;
esac
"""


class MachineCase(LabCase):
    def shell(self, node: str, script: str) -> str:
        return self.on(node, "sh", "-ec", script).text

    def renumber(self, node: str, like: str, link: str = "eth0") -> None:
        """Gives a machine the address that a node of that name would have."""
        address = f"ip -4 address flush {link}; ip address add {self.bed.address(like)}/24 dev {link}"
        self.shell(node, f"{address}; ip route replace default via {self.lab.prefix}.2")

    def shut_down(self, node: str) -> None:
        self.swarmctl("system", "stop", node=node)
        self.kill(node)

    def serve(self, constraint: str) -> list[str]:
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "ports": [f"{self.port}:80"]}
        self.deploy({"services": {"web": web | {"deploy": {"placement": {"constraints": [constraint]}}}}})
        return self.running()

    def running(self) -> list[str]:
        return [task["ID"] for task in self.tasks(f"{self.name}_web")]

    def says(self, text: str, command: str = "status --all", node: str = "n1") -> None:
        eventually(lambda: self.assertIn(text, self.swarmctl(*command.split(), node=node, must_succeed=False).output))

    def is_well(self) -> None:
        eventually(lambda: self.assertNotIn("Node ", self.swarmctl("status", "--all").output))

    def copy_carelessly(self, node: str) -> None:
        self.shell(node, "cd /var/lib/swarm/images; mv layers old; cp -r old layers; rm -r old")

    def build(self, node: str) -> None:
        self.write("Dockerfile", DOCKERFILE)
        self.swarmctl("build", "-q", "-t", "app:1", ".", node=node)


@slow
class ChangedMachines(MachineCase):
    workers, budget_seconds = 1, 60

    def test_copied_layers_are_unpacked_again(self) -> None:
        self.build("n2")
        self.kill("n2")
        self.copy_carelessly("n2")
        self.start("n2")
        files = self.swarmctl("run", "--rm", "app:1", "sh", "-c", "stat -c '%n %u' /app/*", node="n2")
        self.assertEqual(files.text, "/app/new 7")

    def test_worker_is_renamed_and_its_manager_moves(self) -> None:
        before = self.serve("node.hostname==n2")
        self.kill("n2")
        self.on("n2", "hostname", "store")
        self.start("n2")
        self.says("is pinned to n2, which is now called store")
        self.assertEqual(self.running(), before)
        self.renumber("n1", like="n50")
        self.becomes(lambda: "moved to" in (Path(self.lab.folder) / "n2/swarmd.log").read_text(), True)
        self.swarmctl("service", "scale", f"{self.name}_web=2")
        self.becomes(lambda: self.page(node="n50"), "hello")


@slow
class LateAddresses(MachineCase):
    workers, budget_seconds = 1, 200

    def test_only_manager_boots_without_an_address(self) -> None:
        before = self.serve(f"node.ip=={self.bed.address('n1')}")
        self.shut_down("n1")
        self.shell("n1", "ip -4 address flush eth0")
        self.start("n1")
        self.becomes(lambda: self.running() not in ([], before), True)
        started = self.running()
        self.says(f"does not have {self.bed.address('n1')}")
        self.renumber("n1", like="n1")
        self.becomes(lambda: self.page(node="n2"), "hello")
        self.is_well()
        self.assertEqual(self.running(), started)

    def test_worker_boots_without_an_address_and_gets_one_on_another_interface(self) -> None:
        self.serve("node.hostname==n2")
        self.shut_down("n2")
        self.shell("n2", "ip -4 address flush eth0; ip link set eth0 down; ip link set eth0 name ens3 up")
        self.start("n2")
        self.says(f"does not have {self.bed.address('n2')}", "info", "n2")
        self.renumber("n2", like="n52", link="ens3")
        self.becomes(self.page, "hello")
        self.becomes(lambda: self.page(node="n52"), "hello")

    def test_status_has_the_remedy_when_both_have_moved(self) -> None:
        self.kill("n2")
        self.renumber("n1", like="n61")
        self.renumber("n2", like="n62", link="ens3")
        self.start("n2")
        self.says("swarmctl join --renew TOKEN")
        self.swarmctl("join", "--renew", self.swarmctl("token", "worker", "-q").text, node="n2")
        self.bed.wait_for_nodes()


class CaseWithSpareMachine(MachineCase):
    workers, budget_seconds = 2, 200

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.lab.on("n3", "leave")
        cls.lab.on("n1", "node", "rm", "--force", "n3")


@slow
class CopiedMachines(CaseWithSpareMachine):
    def test_layers_that_cannot_be_unpacked_again_are_named(self) -> None:
        blobs = Path(self.lab.folder) / "n2/lib/images/blobs/sha256"
        earlier = set(blobs.iterdir())
        self.build("n2")
        self.kill("n2")
        self.copy_carelessly("n2")
        for blob in set(blobs.iterdir()) - earlier:
            if blob.read_bytes().startswith(b"\x1f\x8b"):
                os.truncate(blob, 20)
        self.start("n2")
        self.says("app:1")
        self.swarmctl("image", "rm", "app:1", node="n2")
        self.is_well()

    def clone_manager(self) -> None:
        for node in ("n3", "n1"):
            self.kill(node)
        self.shell("n3", "cd /var/lib/swarm; rm -rf identity raft")
        self.shell("n3", f"cd {self.lab.folder}/n1/lib; cp -a identity raft /var/lib/swarm")

    def worker_stays_with_the_original(self, before: list[str]) -> None:
        self.says("Node n2 is down", node="n3")
        self.says(f"(it asks {self.bed.address('n1')}:2377)", "info", "n2")
        self.start("n1")
        self.becomes(self.page, "hello")
        self.assertEqual(self.running(), before)

    def test_copy_of_the_manager_gets_no_worker_if_it_boots_first(self) -> None:
        before = self.serve("node.hostname==n2")
        self.clone_manager()
        self.start("n3")
        self.says("calls no workers", node="n3")
        self.worker_stays_with_the_original(before)

    def test_copy_of_unknown_hardware_gets_no_worker_while_the_original_reboots(self) -> None:
        before = self.serve("node.hostname==n2")
        self.clone_manager()
        settings = Path(self.lab.folder) / "n3/lib/identity/node.conf"
        self.execute("sed", "-i", "/^hardware=/d", str(settings))
        for node in ("n1", "n3"):
            self.start(node)
        self.becomes(lambda: "moved-from" in settings.read_text(), False)
        for node in ("n1", "n3"):
            self.kill(node)
        self.start("n3")
        self.worker_stays_with_the_original(before)

    def test_former_name_goes_to_the_node_that_takes_it(self) -> None:
        self.serve("node.hostname==n2")
        for node, name in (("n2", "retired"), ("n1", "n2")):
            self.kill(node)
            self.on(node, "hostname", name)
            self.start(node)
            eventually(lambda name=name: self.swarmctl("node", "inspect", name))
        manager = self.bed.get("/info")["Swarm"]["NodeID"]
        self.becomes(lambda: [task["NodeID"] for task in self.tasks(f"{self.name}_web")], [manager])


@slow
class MovingGuide(CaseWithSpareMachine):
    def test_guide(self) -> None:
        self.serve("node.hostname==n2")
        db = {"image": IMAGE, "init": True, "command": "sleep 9999", "volumes": ["data:/data"]}
        db["deploy"] = {"placement": {"constraints": ["node.hostname==n1"]}}
        self.deploy({"services": {"db": db}, "volumes": {"data": {}}}, stack="shop")
        self.swarmctl("exec", "shop_db.1", "touch", "/data/orders")
        self.write("bin/ssh", SSH).chmod(0o755)
        names = {
            "ssh://root@new": self.bed.socket("n3"),
            "ssh://root@worker": self.bed.socket("n2"),
            "root@old": "n1",
            "root@new": "n3",
            "/mnt/disk": str(self.folder),
            "/var/lib/swarm.": f"{self.folder}/swarm.",
            "/etc/fstab": f"{self.folder}/fstab",
            "$ mount ": f"$ mount --fstab {self.folder}/fstab ",
        }
        steps = read_page("docs/cluster/nodes.md", names.items(), ("Move to a larger disk", "Move to another provider"))
        for step in steps:
            if isinstance(step, Command) and not step.text.startswith(("ssh", "swarmctl", "export")):
                step.text = f"ssh n1 {shlex.quote(step.text)}"
        path = f"{self.folder}/bin:{self.programs}:{os.environ['PATH']}"
        variables = {"PATH": path, "SWARM_HOST": self.bed.socket(), "LAB": str(self.lab.folder)}
        follow(steps, self.folder, os.environ | variables)
        self.becomes(lambda: self.swarmctl("exec", "shop_db.1", "ls", "/data", node="n3").text, "orders")
        self.swarmctl("service", "scale", f"{self.name}_web=2", node="n3")
        self.becomes(lambda: self.page(node="n3"), "hello")
