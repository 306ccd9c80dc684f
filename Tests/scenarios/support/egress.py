"""What test_egress.py shares with other scenarios."""

import os
import shutil
from typing import Any
from unittest import mock

from harness import IMAGE, PYTHON, SUPPORT, LabCase
from harness.case import PREFIX

# The mock of the metadata service looks public, so that only its own rule closes it.
METADATA = ("198.51.100.254", "2001:db8:2::254")
FRIENDS, STRANGERS = ("198.51.100.7", "2001:db8:2::7"), ("198.51.100.200", "2001:db8:3::7")
PUBLIC = {"198.51.100.7:90", "198.51.100.7:90/udp", "[2001:db8:2::7]:90"}
DATABASE = "10.99.0.5:90"
PRIVATE = {DATABASE, "10.99.0.5:91", "10.99.0.5:90/udp", "[fd00:99::5]:90", "[fd00:99::5]:91", "[2001:db8:1::2]:90"}
SECRETS, NAME_SERVER = {f"{METADATA[0]}:90", f"[{METADATA[1]}]:90"}, {f"{METADATA[0]}:53/udp"}
NODE = {f"{PREFIX}.11:90", "203.0.113.11:90", "[2001:db8:1::11]:90"}
ALL = PUBLIC | PRIVATE | SECRETS | NAME_SERVER | NODE
PEER = (PYTHON, "-S", "/peer.py")


class GuardCase(LabCase):
    workers = 1

    @classmethod
    def setUpClass(cls) -> None:
        cls.enterClassContext(mock.patch.dict(os.environ, SWARM_METADATA_ADDRESSES=",".join(METADATA)))
        super().setUpClass()
        cls.peer = shutil.copy(SUPPORT / "egress_peer.py", cls.bed.work)
        cls.mounts = ["/usr:/usr:ro", f"{cls.peer}:/peer.py:ro"]
        mocks = (*METADATA, *FRIENDS, *STRANGERS, "10.99.0.5", "fd00:99::5")
        lines = [f"ip address add {address} dev lo {'nodad' * (':' in address)}" for address in mocks]
        cls.bed.on("outside", "sh", "-ec", "; ".join([*lines, "ip address add 2001:db8:1::2/64 dev eth0 nodad"]))
        for node in cls.nodes:
            own = f"ip address add 2001:db8:1::1{node[1]}/64 dev eth0 nodad; ip address add 203.0.113.1{node[1]} dev lo"
            cls.bed.on(node, "sh", "-ec", f"{own}; ip route add default via 2001:db8:1::2")
        cls.bed.on("outside", PYTHON, cls.peer, "serve", *ALL - NODE)
        cls.bed.on("n1", PYTHON, cls.peer, "serve", *NODE)

    def service(self, egress: object = None, first: str = "true", **keys: object) -> dict[str, Any]:
        """Answers at port 90, on n1."""
        script = f"{first}; {' '.join(PEER)} serve 0.0.0.0:90 0.0.0.0:90/udp; exec sleep 999"
        deploy = {"placement": {"constraints": ["node.hostname==n1"]}, "update_config": {"monitor": "1s"}}
        usual = {"image": IMAGE, "command": ["sh", "-c", script], "stop_signal": "KILL", "volumes": self.mounts}
        return usual | {"deploy": deploy} | keys | ({"x-egress": egress} if egress else {})

    def ask(self, key: str, *places: str) -> str:
        return self.swarmctl("exec", f"{self.name}_{key}", *PEER, "ask", *places).text

    def visit(self, sources: tuple[str, str], port: object, node: str = "n1") -> str:
        """The outcomes by IPv4 and IPv6."""
        places = (f"{sources[0]}>{self.bed.address(node)}:{port}", f"{sources[1]}>[2001:db8:1::1{node[1]}]:{port}")
        return self.on("outside", PYTHON, self.peer, "ask", *places).text

    def published(self, offset: int = 0, **keys: object) -> dict[str, Any]:
        allowed = ["198.51.100.0/25", "2001:db8:2::/48"]
        return {"target": 90, "published": self.port + offset, "x-allow": allowed} | keys

    def refusals(self) -> list[str]:
        return self.swarmctl("network", "refused", "--format", "{{.Node}} {{.From}} {{.To}}").text.splitlines()
