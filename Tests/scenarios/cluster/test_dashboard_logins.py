"""People log in behind a reverse proxy of their own, stay logged in, and hear of wrong second factors."""

import json
import re
import shutil
import unittest

from dashboard import PASSWORD, Visitor
from notify import NotifyCase

from harness import eventually

NAME, PORT, INNER_PORT = "panel.test", 4443, 4480
FACTOR_KEY = "41" * 20
# Like nginx with a bare proxy_pass, it replaces `Host`.
PROXY = """
defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
  option forwardfor
listen dashboard
  bind 127.0.0.1:{port} ssl crt proxy.pem
  http-request set-header Host upstream
  server manager {manager}:{inner}
"""


@unittest.skipUnless(shutil.which("haproxy") and shutil.which("oathtool"), "make test-deps")
class DashboardBehindAProxy(NotifyCase):
    """The proxy and the browsers run beside the lab, so the manager sees the proxy as another machine."""

    workers, is_story, budget_seconds = 0, True, 60

    def setUp(self) -> None:
        request = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=proxy -keyout -"
        self.write("proxy.pem", self.execute(*request.split()).stdout)
        self.write("proxy.cfg", PROXY.format(port=PORT, manager=self.bed.address("n1"), inner=INNER_PORT))
        self.spawn(["haproxy", "-db", "-f", "proxy.cfg"], stdout=None, stderr=None)
        eventually(lambda: self.assertTrue(self.execute("ss", "-Hltn", f"sport = :{PORT}").text))

    def visitor(self, name: str) -> Visitor:
        visitor = Visitor(self, name, f"https://{NAME}:{PORT}")
        visitor.proxy = "127.0.0.1"
        return visitor

    def enable(self, proxy: str) -> str:
        words = (f"--listen=0.0.0.0:{INNER_PORT}", f"--host-name={NAME}:{PORT}", f"--trusted-proxy={proxy}")
        return self.swarmctl("dashboard", "enable", *words).stdout

    def first_verdict(self, visitor: Visitor) -> str | int:
        """Fails while the proxy or the manager cannot answer."""
        self.assertNotIn(name := visitor.name(), (502, 503))
        return name

    def test_only_the_trusted_proxy_is_answered_and_believed(self) -> None:
        ada = self.visitor("ada")
        for command in (("http", "set"), ("dashboard", "enable", f"--host-name={NAME}")):
            self.fails_with('--trusted-proxy: "a.test" is not', self.swarmctl, *command, "--trusted-proxy=a.test")
        self.enable("192.0.2.0/24")
        self.assertIn(f"--trusted-proxy {self.host_address}", ada.ask("/").body)
        link = self.enable(self.host_address)
        self.assertIn(f"{ada.url}/#welcome=", link)
        self.assertEqual((ada.use_link(link), ada.name()), (200, "admin"))
        ada.ask("/objects/configs", {"name": "note", "content": "a"}, "-H", "X-Forwarded-For: 192.0.2.41")
        self.assertRegex(self.swarmctl("audit").text, r"127\.0\.0\.1 \(dashboard\) +config create")
        self.assertRegex(self.swarmctl("audit").text, r"cluster update +reverse proxy")
        direct = self.on("n1", "curl", "-s", "--noproxy", "*", f"http://127.0.0.1:{INNER_PORT}/")
        self.assertIn("answers only its reverse proxy", direct.text)
        ada.url = f"https://other.test:{PORT}"
        self.assertEqual(ada.log_in(), 403)

    def test_sessions_outlast_a_restart_until_they_are_ended(self) -> None:
        ada, laptop, phone = map(self.visitor, ("ada", "laptop", "phone"))
        for visitor, stays in (ada, False), (laptop, True), (phone, False):
            head = visitor.ask("/login", {"name": "admin", "password": PASSWORD, "stays": stays}).head
            self.assertEqual(bool(re.search(rf"swarm-{INNER_PORT}=.*Max-Age=2592000", head)), stays)
        self.kill("n1")
        self.start("n1")
        # A 401 would make the page show its login form.
        self.assertEqual(eventually(lambda: self.first_verdict(laptop)), "admin")
        self.assertEqual(phone.name(), "admin")
        sessions = json.loads(laptop.ask("/people/sessions").body)
        self.assertEqual([session["IsCurrent"] for session in sessions[:3]], [False, True, False])
        self.assertEqual(laptop.ask(f"/people/sessions/{sessions[0]['ID']}", {}).status, 200)
        self.becomes(phone.name, 401)
        self.assertEqual(ada.name(), "admin")
        self.swarmctl("dashboard", "disable")
        self.enable(self.host_address)
        self.becomes(laptop.name, 401)

    def test_an_administrators_link_needs_the_password_again(self) -> None:
        ada = self.visitor("ada")
        self.assertEqual(ada.log_in(), 200)
        for path in "/people/add", "/people/reset":
            wish = {"name": "boss", "admin": True}
            self.assertEqual(ada.ask(path, wish).body, "wrong password")
            self.assertIn("secret", ada.ask(path, wish | {"password": PASSWORD}).body)

    def test_wrong_codes_are_reported_and_a_recovery_code_works_once(self) -> None:
        ada, other, hook = self.visitor("ada"), self.visitor("other"), self.add("ops")
        self.assertEqual(ada.log_in(), 200)
        code = self.execute("oathtool", "--totp", FACTOR_KEY).text
        added = ada.ask("/people/account", {"Password": PASSWORD, "FactorKey": FACTOR_KEY, "Code": code})
        recovery = json.loads(added.body)["recoveryCodes"][0]
        self.assertEqual([other.log_in(code="1") for _ in range(3)], [403] * 3)
        self.assertIn("Somebody has entered the password of admin", self.status())
        eventually(lambda: self.assertIn("the code is wrong", self.swarmctl("audit", "--refused").text))
        self.becomes(hook.events, ["problem wrong-codes admin"])
        self.assertEqual(other.log_in(code=recovery), 200)
        self.assertNotIn("Somebody", self.status())
        self.assertEqual(other.log_in(code=recovery), 403)
        self.assertIn("password and recovery code", self.swarmctl("audit").text)
