"""The lab of test_relayed_door.py: the stack `shop`, and a visitor at the test's own address."""

import re
import shutil
import socket
import tarfile
from pathlib import Path
from typing import Any, NamedTuple

from harness import PYTHON, Result, run
from harness.network_checks import NetworkCase

# Only n2 has it. It exposes port 8080, and has version_peer.py as /server.py.
WEB_IMAGE = "web:1"
ON_N2 = {"constraints": ["node.hostname==n2"]}
TASK = {
    "image": WEB_IMAGE,
    "volumes": ["/usr:/usr:ro"],
    "deploy": {"placement": ON_N2, "update_config": {"monitor": "100ms"}},
}
ANSWER_SECONDS = 20


class Response(NamedTuple):
    # With any interim responses. Lines end in "\n".
    head: str
    body: str
    curl_status: int = 0

    @property
    def status(self) -> int | None:
        """None without a response."""
        return int(self.head.split()[1]) if self.head else None


def request(target: str, headers: str = "", host: str = "shop.test") -> str:
    return f"GET {target} HTTP/1.1\r\nHost: {host}\r\n{headers}\r\n"


class RelayCase(NetworkCase):
    """n1 is the entry node, and n2 relays to it. The tasks run on n2."""

    managers, workers = 1, 1

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        work = cls.bed.work
        (work / "users").write_text(run("htpasswd", "-nbB", "ann", "secret").stdout)
        openssl = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout -".split()
        for name in ("own", "next"):
            made = run(*openssl, "-subj", f"/CN={name}", "-addext", "subjectAltName=DNS:own.test,DNS:h2.test")
            (work / f"{name}.pem").write_text(made.stdout)
        archive = shutil.copy(cls.image_archive, work / "web.tar")
        with tarfile.open(archive, "a") as image:
            image.add(Path(__file__).with_name("version_peer.py"), "server.py")
        cls.lab.on("n2", "image", "import", "--change", "EXPOSE 8080", str(archive), WEB_IMAGE)

    def deploy_shop(
        self, keys: dict[str, Any], version: int = 1, port: int = 8080, pem: str = "own", **others: dict[str, Any]
    ) -> Result:
        """Takes further keys of the service `web`, the file of the secret `own`, and further services."""
        web = TASK | {"command": f"{PYTHON} -IS /server.py {port}", "environment": [f"VERSION={version}"]} | keys
        services = {"web": web} | {name: TASK | {"init": True} | other for name, other in others.items()}
        work = self.bed.work
        secrets = {"users": {"file": f"{work}/users"}, "own": {"file": f"{work}/{pem}.pem", "name": pem}}
        return self.deploy({"services": services, "secrets": secrets}, "--prune", stack="shop")

    def get(self, url: str, *options: object, node: str = "n2") -> Response:
        curl = ("curl", "-s", "-D", "/dev/stderr", "--max-time", ANSWER_SECONDS, "--path-as-is", "--noproxy", "*")
        done = self.execute(*curl, "--connect-to", f"::{self.bed.address(node)}:", *options, url, must_succeed=False)
        return Response(done.stderr, done.stdout, done.status)

    def raw(self, *texts: str) -> Response:
        """Sends each text in turn on one connection to n2, and reads once after each."""
        received = ""
        with socket.create_connection((self.bed.address("n2"), 80), timeout=ANSWER_SECONDS) as peer:
            for text in texts:
                peer.sendall(text.encode())
                received += peer.recv(4096).decode()
        head, _, body = received.partition("\r\n\r\n")
        return Response(head.replace("\r\n", "\n") + "\n" * bool(head), body)

    def await_body(self, text: str, url: str, *options: object, node: str = "n2") -> None:
        self.until(f"{url} answers with {text!r}", lambda: text in self.get(url, *options, node=node).body)

    def responses(self, host: str) -> dict[str, int]:
        """The entry node's counters of a host's responses, by their other labels."""
        socket_path = self.bed.socket().removeprefix("unix://")
        metrics = self.execute("curl", "-sS", "--unix-socket", socket_path, "http://swarm/metrics").stdout
        rows = re.findall(rf'(?m)^swarm_http_responses_total{{host="{re.escape(host)}",(.*)}} (\d+)$', metrics)
        return {labels: int(count) for labels, count in rows}

    def open_nodes(self) -> set[str]:
        """The nodes that listen on port 80 or 443."""
        return {node for node in self.nodes if self.on(node, "ss", "-Htln", "sport = 80 or sport = 443").text}
