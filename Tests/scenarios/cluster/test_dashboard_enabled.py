"""`swarmctl dashboard enable`, with curl in place of a browser."""

import hashlib
import json
import re
import shutil
import socket
import ssl
import subprocess
import unittest

from acme import ACMECase
from dashboard import ENABLED, ENABLED_BROWSER, PASSWORD, PICTURES, SCRIPTS, Visitor

from harness import IMAGE, eventually, slow
from harness.network_checks import SERVER, NetworkCase

HOST = "shop.lab.test"


class DashboardAtAPort(NetworkCase):
    is_story, budget_seconds = True, 50

    def visitor(self, name: str, port: int = 8443) -> Visitor:
        return Visitor(self, name, f"https://{self.bed.address('n1')}:{port}")

    def fingerprint(self) -> str:
        pem = ssl.get_server_certificate((self.bed.address("n1"), 8443))
        return hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).hexdigest()

    def test_a_port_in_use_is_refused(self) -> None:
        self.background("n1", "busybox", "httpd", "-f", "-p", 4101)
        self.becomes(lambda: self.listens(4101), True)
        self.fails_with("port 4101 is in use by busybox", self.swarmctl, "dashboard", "enable", "--port", 4101)
        self.create_service("taken", "--detach", "--publish=4102:80", *SERVER)
        self.fails_with("cannot both have port 4102", self.swarmctl, "dashboard", "enable", "--port", 4102)
        self.assertEqual(self.bed.get("/users"), [])

    def listens(self, port: int) -> bool:
        with socket.socket() as client:
            return client.connect_ex((self.bed.address("n1"), port)) == 0

    def test_the_link_sets_a_password_once(self) -> None:
        enabled = self.swarmctl("dashboard", "enable")
        ada = self.visitor("ada")
        self.assertIn(f"{ada.url}/#welcome=", enabled.stdout)
        self.assertIn(self.fingerprint(), enabled.stderr)
        self.assertEqual((ada.ask("/").status, ada.name()), (200, 401))
        self.assertEqual((ada.use_link(enabled.stdout), ada.name()), (200, "admin"))
        self.assertEqual(self.visitor("eve").use_link(enabled.stdout), 403)
        again = self.swarmctl("dashboard", "enable")
        self.assertNotIn("#welcome", again.output)
        self.assertIn(self.fingerprint(), again.stderr)
        self.assertEqual(ada.name(), "admin")
        kept = ada.jar.read_text()
        self.assertEqual(ada.ask("/logout", {}).status, 200)
        ada.jar.write_text(kept)
        self.assertEqual(ada.name(), 401)
        publish = ("service", "create", "--detach", "--publish=8443:80", *SERVER)
        self.fails_with("cannot both have port 8443", self.swarmctl, *publish)

    def test_a_login_has_its_users_rights_and_ends_with_a_reset(self) -> None:
        bob = self.visitor("bob")
        self.assertEqual(bob.use_link(self.swarmctl("user", "add", "bob", "--view", "shop", "--browser").stdout), 200)
        self.assertEqual((bob.name(), bob.ask("/people").status), ("bob", 403))
        link = self.swarmctl("user", "invite", "bob", "--browser").stdout
        self.becomes(bob.name, 401)
        self.assertEqual((bob.log_in("bob"), bob.use_link(link), bob.name()), (403, 200, "bob"))
        self.swarmctl("user", "rm", "bob")
        self.becomes(bob.name, 401)

    def test_a_pages_cookie_alone_opens_nothing(self) -> None:
        ada, page = self.visitor("ada"), ("-H", "X-Page-Key: 1-2-3")
        self.assertEqual(ada.ask("/login", {"name": "admin", "password": PASSWORD}, *page).status, 200)
        others = [ada.ask("/cluster", None, *options).status for options in (page, (), ("-H", "X-Page-Key: 1-2"))]
        self.assertEqual(others, [200, 401, 401])
        shells = [ada.ask(f"/tasks/none/shell?key={key}", None, "-H", f"Origin: {ada.url}") for key in ("1-2-3", "1")]
        self.assertEqual([reply.status == 401 for reply in shells], [False, True])

    def test_it_runs_without_root_and_outlasts_a_crash_and_a_reboot(self) -> None:
        def pids() -> list[str]:
            return self.on("n1", "pgrep", "-u", 60599, must_succeed=False).stdout.split()

        ada, fingerprint = self.visitor("ada"), self.fingerprint()
        (pid,) = pids()
        self.assertRegex(self.on("n1", "cat", f"/proc/{pid}/status").stdout, r"CapEff:\s+0+\n(.*\n)*NoNewPrivs:\s+1")
        self.on("n1", "kill", "-KILL", pid)
        self.becomes(ada.log_in, 200)
        self.kill("n1")
        self.becomes(pids, [])
        self.start("n1")
        self.reboot_node("n1")
        self.becomes(ada.log_in, 200)
        self.assertEqual(self.fingerprint(), fingerprint)

    def test_it_moves_with_an_own_certificate_and_is_disabled(self) -> None:
        request = "openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=own -keyout key -out crt"
        self.execute(*request.split(), "-addext", f"subjectAltName=IP:{self.bed.address('n1')}")
        self.swarmctl("dashboard", "enable", "--port", 4103, "--tls-cert", "crt", "--tls-key", "key")
        ada = Visitor(self, "ada", self.visitor("ada", 4103).url, "--cacert", "crt")
        self.assertEqual(ada.log_in(), 200)
        self.becomes(lambda: self.listens(8443), False)
        self.assertNotIn("PRIVATE KEY", json.dumps([self.bed.get("/swarm/http"), self.bed.get("/swarm")]))
        self.swarmctl("dashboard", "disable")
        # The former process still has the port.
        self.swarmctl("dashboard", "enable", "--port", 4103)
        self.assertEqual(self.visitor("ada", 4103).log_in(), 200)
        self.swarmctl("dashboard", "disable")
        self.becomes(lambda: self.listens(4103), False)


class DashboardAtTheDoor(ACMECase):
    """The worker is the entry node, so requests reach the manager through the overlay."""

    workers, budget_seconds = 1, 60

    def test_a_host_name_gets_a_certificate_and_belongs_to_the_dashboard(self) -> None:
        self.start_authority()
        self.swarmctl("node", "update", "--label-add", "swarm.http.entry=true", "n2")
        # An order that is validated after the service's removal would fail, and delay the next one by a minute.
        route = (f"--label=swarm.http={HOST}", "--label=swarm.http.port=80", "--label=swarm.http.certificate=none")
        self.create_service("web", "--detach", *route, *SERVER)
        self.fails_with("cannot share the host name", self.swarmctl, "dashboard", "enable", "--host", HOST)
        self.swarmctl("service", "rm", "web")
        link = self.swarmctl("dashboard", "enable", "--host", HOST).stdout
        self.assertIn(f"https://{HOST}/#welcome=", link)
        self.await_served(HOST)
        ada, eve = (Visitor(self, name, f"https://{HOST}", "--cacert", "root.pem") for name in ("ada", "eve"))
        self.assertEqual(ada.use_link(link), 200)
        self.assertEqual([ada.name(node) for node in self.nodes], ["admin", "admin"])
        self.assertRegex(ada.ask("/").head, "(?i)strict-transport-security")
        self.assertEqual(Visitor(self, "plain", f"http://{HOST}").ask("/").status, 308)
        self.check_that_stacks_get_nothing()

        session = re.search(r"__Host-(swarm-door)\s+(\w+)", ada.jar.read_text())
        statuses = [eve.ask("/cluster", None, "-b", f"{prefix}{session[1]}={session[2]}").status
                    for prefix in ("", "__Host-")]
        self.assertEqual(statuses, [401, 200])
        self.assertEqual(eve.ask("/login", {"password": PASSWORD}).status, 401)
        # Both browsers have the same address.
        eventually(lambda: self.assertEqual(eve.log_in(password="not the right password"), 429))
        self.assertEqual(ada.log_in(), 200)
        ada.ask("/objects/configs", {"name": "note", "content": "a"}, "-H", "X-Forwarded-For: 192.0.2.41")
        self.assertRegex(self.swarmctl("audit", "--format", "json").stdout, rf"{self.host_address}.*dashboard")
        self.assertNotIn("192.0.2.41", self.swarmctl("audit", "--format", "json").stdout)

        self.swarmctl("dashboard", "disable")
        self.becomes(lambda: self.on("n2", "ss", "-Hltn", "sport = :443").text, "")

    def check_that_stacks_get_nothing(self) -> None:
        for host, key in (HOST, "path=/app"), ("a.lab.test", f"redirect-from={HOST}"):
            labels = (f"--label=swarm.http={host}", f"--label=swarm.http.{key}")
            self.fails_with("cannot share the host name", self.swarmctl, "service", "create", "-d", *labels, IMAGE)
        self.serve("*.lab.test")
        eventually(lambda: self.assertEqual(len(self.tasks("web")), 1))
        self.assertIn("<title>Swarm", Visitor(self, "any", f"https://{HOST}").ask("/").body)
        inner = self.on("n1", "nsenter", "--net=/run/swarm/network/node.netns", "ss", "-Hltn", "sport = :444").text
        headers = (f"Host: {HOST}", "X-Forwarded-Proto: https", "X-Forwarded-For: 192.0.2.41", "X-Swarm-Door: guess")
        wget = ("wget", "-O-", *(f"--header={line}" for line in headers), f"http://{inner.split()[3]}/")
        self.fails_with("403", self.swarmctl, "exec", "web.1", *wget)
        self.swarmctl("service", "rm", "web")


@slow
class DashboardAfterTheLastRoute(NetworkCase):
    budget_seconds = 120

    def test_a_proxy_that_starts_or_stops_is_no_rival(self) -> None:
        for _ in range(40):
            self.create_service("web", "--detach", f"--label=swarm.http={HOST}", "--label=swarm.http.port=80", *SERVER)
            self.swarmctl("service", "rm", "web")
            self.swarmctl("dashboard", "enable", "--host", "swarm.test")
            self.swarmctl("dashboard", "disable")


@slow
class DashboardOfThreeManagers(NetworkCase):
    managers, budget_seconds = 3, 90

    def test_a_login_holds_at_every_node_and_another_manager_takes_over(self) -> None:
        enabled = self.swarmctl("dashboard", "enable", "--host", "swarm.test")
        self.assertIn("self-signed", enabled.stderr)
        ada = Visitor(self, "ada", "https://swarm.test")
        self.assertEqual(ada.use_link(enabled.stdout), 200)
        self.assertEqual([ada.name(node) for node in self.nodes], ["admin"] * 3)
        self.crash_node("n1")
        statuses = []
        self.becomes(lambda: statuses.append(ada.name("n3")) or statuses[-1], "admin", seconds=90)
        self.assertNotIn(401, statuses)
        login = {"name": "admin", "password": PASSWORD}
        self.becomes(lambda: (ada.ask("/login", login, node="n2").status, ada.name("n3")), (200, "admin"), seconds=90)
        command = self.command("swarmctl", "dashboard", node="n2")
        link = self.spawn(command, stderr=subprocess.STDOUT, text=True).stdout.readline().strip()
        self.execute("curl", "-sfL", "--noproxy", "*", "-b", "", "-o", "/dev/null", link)


@slow
@unittest.skipUnless(shutil.which("chromium") and shutil.which("oathtool"), "make client-deps")
class LoginPages(NetworkCase):
    def test_a_link_and_a_second_factor(self) -> None:
        PICTURES.mkdir(parents=True, exist_ok=True)
        self.swarmctl("dashboard", "enable")
        secret = self.swarmctl("user", "add", "ada", "--admin", "--browser", "-q").text.partition("#")[2]
        key = "41" * 20

        def browse(story: str, fragment: str, code_time: str = "now") -> None:
            code = self.execute("oathtool", "--totp", "--now", code_time, key).text
            given = {"story": story, "password": PASSWORD, "key": key, "code": code, "pictures": str(PICTURES)}
            script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "login.js"))
            self.on("n1", *ENABLED_BROWSER, self.folder / story, f"{ENABLED}#{fragment}",
                    input=f"const given = {json.dumps(given)};\n{script}")

        browse("welcome", secret)
        browse("spent", secret)
        # A code works once.
        browse("login", "/", "30 seconds")
