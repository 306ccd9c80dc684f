"""What test_acme.py shares with other scenarios."""

import itertools

from harness import eventually
from harness.hosts import Background
from harness.network_checks import SERVER, NetworkCase

SECRET = "c2VjcmV0IG9mIHRoZSBsYWIncyBuYW1lIHNlcnZlciE="
# Each test has its own port, so that the cluster sees another authority.
PORTS = itertools.count(14000)
NAMED_CONF = """
key "acme" {{ algorithm hmac-sha256; secret "{secret}"; }};
controls {{ }};
options {{
    directory "{folder}"; pid-file none; session-keyfile none;
    recursion no; dnssec-validation no; notify no; listen-on-v6 {{ none; }};
}};
zone "lab.test" {{ type primary; file "zone"; update-policy {{ grant acme zonesub TXT; }}; }};
"""
# Stops at `present` or `cleanup` if the file `hold-VERB` exists, and renames that to `held`.
HOOK = r"""#!/bin/sh
cd {folder}
{prelude}
if [ -e "hold-$1" ]; then mv "hold-$1" held; sleep 20; exit 1; fi
if [ "$1" = present ]; then change="add $2 1"; else change="delete $2"; fi
printf 'server {server}\nupdate %s TXT "%s"\nsend\n' "$change" "$3" | nsupdate -y "$(cat tsig)"
"""


class ACMECase(NetworkCase):
    # The names below lab.test that lead to the nodes.
    names: tuple[str, ...] = ("shop",)

    def setUp(self) -> None:
        """Starts the name server, in which only `names` have addresses."""
        self.name_server = self.bed.address("outside")
        zone = ["$TTL 1", "@ SOA ns root 1 60 60 60 1", "@ NS ns", f"ns A {self.name_server}"]
        zone += [f"{name} A {self.bed.address(node)}" for name in self.names for node in self.nodes]
        zone += [f"_acme-challenge.{name} CNAME {name}.proofs" for name in ("plain", "strict", "silent", "told")]
        self.write("zone", "\n".join(zone) + "\n")
        self.write("tsig", f"hmac-sha256:acme:{SECRET}\n")
        settings = self.write("named.conf", NAMED_CONF.format(secret=SECRET, folder=self.folder))
        self.start_server("outside", "/usr/sbin/named", "-g", "-n", 1, "-c", settings)
        self.becomes(lambda: self.records("NS", "lab.test"), "ns.lab.test.")

    def tearDown(self) -> None:
        for service in self.bed.get("/services"):
            self.swarmctl("service", "rm", service["ID"])

    def start_server(self, host: str, *command: object) -> Background:
        server = self.background(host, *command, outlives_test=True)
        # After SIGTERM, named would still answer in the next test.
        self.addCleanup(server.stop, "KILL")
        return server

    def start_authority(self, valid_seconds: int = 86_400) -> None:
        address, port = self.bed.address("registry"), next(PORTS)
        certificate, key = self.folder / "server.pem", self.folder / "key.pem"
        request = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=pebble"
        self.execute(*request.split(), "-addext", f"subjectAltName=IP:{address}", "-keyout", key, "-out", certificate)
        settings = {
            "listenAddress": f":{port}",
            "managementListenAddress": f":{port + 1000}",
            "httpPort": 80,
            "tlsPort": 443,
            "certificate": str(certificate),
            "privateKey": str(key),
            "certificateValidityPeriod": valid_seconds,
        }
        command = ["env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=30", "PEBBLE_AUTHZREUSE=0", "pebble"]
        command += ["-strict", "-config", self.write("pebble.json", {"pebble": settings})]
        self.pebble = self.start_server("registry", *command, "-dnsserver", f"{self.name_server}:53")
        download = ("curl", "-sf", "--noproxy", "*", "--cacert", certificate, "-o", "root.pem")
        eventually(lambda: self.execute(*download, f"https://{address}:{port + 1000}/roots/0"))
        authority = ("--acme-directory", f"https://{address}:{port}/dir", "--acme-cacert", certificate)
        self.swarmctl("http", "set", *authority, "--acme-email", "ops@lab.test", "--dns-server", "", "--dns-hook", "")

    def use_hook(self, prelude: str = "") -> None:
        hook = self.write("hook", HOOK.format(folder=self.folder, prelude=prelude, server=self.name_server))
        hook.chmod(0o755)
        self.swarmctl("http", "set", "--dns-hook", hook)

    def records(self, kind: str, name: str) -> str:
        return self.execute("dig", "+short", "+time=1", f"@{self.name_server}", kind, name).text

    def logged(self, text: str) -> int:
        return self.pebble.output.count(text)

    def serve(self, hosts: str, name: str = "web") -> None:
        self.create_service(name, "--detach", f"--label=swarm.http={hosts}", "--label=swarm.http.port=80", *SERVER)

    def chain(self, host: str, node: str) -> str:
        """The certificates with which a node answers. Fails unless curl verifies them."""
        curl = ("curl", "-sSf", "-m", 5, "--noproxy", "*", "--cacert", "root.pem", "-o", "/dev/null", "-w", "%{certs}")
        return self.execute(*curl, "--resolve", f"{host}:443:{self.bed.address(node)}", f"https://{host}/").stdout

    def await_served(self, host: str) -> None:
        eventually(lambda: [self.chain(host, node) for node in self.nodes], seconds=60)
