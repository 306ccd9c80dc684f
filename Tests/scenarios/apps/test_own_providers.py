"""The cluster uses what people have: their proxy, HTTPS server, mailbox, Telegram bot and DNS provider."""

import importlib.util
import json
import shutil
import subprocess
import unittest
from pathlib import Path

from cdn_peers import serving
from provider_peers import POWERDNS_SCHEMA, Cloudflare, Mailbox, PowerDNS, Telegram, identity

from harness import IMAGE, PYTHON, ROOT, SUPPORT, LabCase, eventually, run, slow
from harness.receiver import SECRET

WEB = {"image": IMAGE, "command": "httpd -f -h /www", "stop_signal": "KILL"}
QUICK = {"update_config": {"monitor": "100ms"}}
ACCOUNT = ("ops@example.com", f'{SECRET} "a\\b" ü:%41')
ADDRESSES = "from=swarm@example.com&to=ann+ops@example.com,bob@example.com"
FROM_PIPX = ROOT / ".build/pipx/venvs/dns-lexicon"
needs_mail = unittest.skipUnless(importlib.util.find_spec("aiosmtpd"), "there is no aiosmtpd: make test-deps")


class ProviderCase(LabCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.pem, public = identity(cls.bed.work, "trusted", cls.host_address)
        cls.trusted = cls.bed.work / "trusted.crt"
        cls.trusted.write_text(public)
        cls.mount("--bind", cls.trusted, "/etc/ssl/certs/ca-certificates.crt")
        cls.lab.on("n1", "update", "--dispatcher-heartbeat", "1s")

    @classmethod
    def mount(cls, *words: object) -> None:
        run(cls.lab.swarmctl, "lab", "exec", "--dir", cls.lab.folder, "n1", "--", "mount", *words)

    def visit(self, url: str, *options: object, node: str = "n1") -> str:
        """The body and the target of a redirect."""
        door = ("--noproxy", "*", "--connect-to", f"::{self.bed.address(node)}:")
        return self.execute("curl", "-sS", "-m", "10", "-w", "%{redirect_url}", *door, *options, url).text

    def notify(self, name: str, url: str, *words: str, **options: str) -> str:
        added = self.swarmctl("notify", "add", *words, name, url, **options).output
        self.addCleanup(self.swarmctl, "notify", "rm", name, must_succeed=False)
        return added

    def assert_kept_secret(self) -> None:
        shown = json.dumps([self.bed.get(path) for path in ("/swarm", "/swarm/http", "/receivers")])
        logs = "".join(log.read_text() for log in Path(self.lab.folder).glob("*/swarmd.log"))
        self.assertNotIn(SECRET, shown + logs + self.swarmctl("status", "--all", must_succeed=False).output)


class OwnProviders(ProviderCase):
    workers, budget_seconds = 1, 50

    def test_the_door_moves_beside_another_proxy(self) -> None:
        own = {"port": 80, "certificate": "tls", "redirect_from": "www.a.test"}
        self.swarmctl("secret", "create", "tls", self.pem)
        site = WEB | {"deploy": QUICK, "x-http": own | {"host": "a.test"}}
        stack = {"services": {"web": site}, "secrets": {"tls": {"external": True}}}
        self.deploy(stack)
        self.addCleanup(self.swarmctl, "http", "set", "--ports", "")
        self.addCleanup(self.swarmctl, "stack", "rm", self.name)
        self.becomes(lambda: self.visit("http://a.test/x"), "https://a.test/x")
        stack["services"]["proxy"] = WEB | {"deploy": QUICK, "ports": ["80:80"]}
        self.fails_with("port '80'", self.deploy, stack)
        self.swarmctl("http", "set", "--ports", "8080,8443")
        for node in self.nodes:
            self.becomes(lambda node=node: self.visit("https://a.test:8443/", "-k", node=node), "hello")
        self.assertEqual(self.visit("http://a.test:8080/x"), "https://a.test:8443/x")
        self.assertEqual(self.visit("https://www.a.test:8443/x", "-k"), "https://a.test:8443/x")
        # A proxy in front passes on the host without a port.
        self.assertEqual(self.visit("http://a.test:8080/x", "-H", "Host: a.test"), "https://a.test/x")
        self.assertIn("https://a.test:8443: ", self.deploy(stack).stdout)
        for node in self.nodes:
            self.becomes(lambda node=node: self.page(port=80, node=node), "hello")
            self.assertEqual(self.visit("http://a.test:8080/", node=node), "https://a.test:8443/")
        self.fails_with("publishes port 80", self.swarmctl, "http", "set", "--ports", "")
        self.fails_with("port '8080'", self.swarmctl, "service", "create", "-d", "-p", "8080:80", IMAGE)

    def test_a_route_reaches_a_task_that_speaks_https(self) -> None:
        peer = [f"{SUPPORT / 'tls_peer.py'}:/peer.py:ro", f"{self.pem}:/peer.pem:ro"]
        web = WEB | {"command": [PYTHON, "-BES", "/peer.py"], "volumes": ["/usr:/usr:ro", *peer], "deploy": QUICK}
        routes = [{"host": ["b.test", "c.test"], "port": 443, "protocol": "https"}, {"host": "d.test", "port": 80}]
        self.deploy({"services": {"web": web | {"x-http": routes}}})
        self.addCleanup(self.swarmctl, "stack", "rm", self.name)
        self.becomes(lambda: self.visit("http://d.test/"), "sni=None host=d.test bytes=0")
        for host, version in [("b.test", "--http1.1"), ("c.test", "--http1.1"), ("b.test", "--http2-prior-knowledge")]:
            self.assertEqual(self.visit(f"http://{host}/", version, "-d", "abc"), f"sni={host} host={host} bytes=3")
        # The next task is added to the running proxy.
        self.swarmctl("service", "update", "--force", f"{self.name}_web")
        self.assertEqual(self.visit("http://b.test/", node="n2"), "sni=b.test host=b.test bytes=0")
        self.swarmctl("service", "update", "--label-add", "swarm.http.protocol=http", f"{self.name}_web")
        eventually(lambda: self.assertIn("502", self.visit("http://b.test/", "-d", "abc")))

    @needs_mail
    def test_mail_and_telegram_get_a_problem_as_text(self) -> None:
        box = self.enterContext(Mailbox(ACCOUNT).serving(self.host_address, 587, self.pem))
        bot = Telegram(SECRET, "-17")
        self.enterContext(serving(bot.answer, self.port, self.pem))
        self.notify("mail", f"smtp://{ACCOUNT[0]}@{self.host_address}?{ADDRESSES}", "--token-stdin", input=ACCOUNT[1])
        chat = f"https://{self.host_address}:{self.port}/bot{SECRET}/sendMessage?chat_id="
        self.notify("phone", chat + "18", "--format", "telegram")
        self.fails_with("chat not found", self.swarmctl, "notify", "test", "phone")
        self.notify("phone", chat + "-17&message_thread_id=4", "--format", "telegram")
        text = "@ann<b>=3D🐝"
        folder = {"type": "bind", "source": f"/missing/{text}", "target": "/data", "read_only": True}
        broken = WEB | {"volumes": [folder], "deploy": {"restart_policy": {"condition": "none"}}}
        self.deploy(json.dumps({"services": {"web": broken}}, ensure_ascii=False), "--detach")
        self.addCleanup(self.swarmctl, "stack", "rm", self.name)
        self.becomes(lambda: (len(box.mails(text)), sum(text in it["text"] for it in bot.messages)), (1, 1))
        mail, message = box.mails(text)[0], next(it for it in bot.messages if text in it["text"])
        self.assertRegex(mail["Subject"], r"^\[swarm\] FAILURE: ")
        self.assertEqual(box.received[0][0], ["ann+ops@example.com", "bob@example.com"])
        self.assertEqual([address.addr_spec for address in mail["To"].addresses], box.received[0][0])
        self.assertTrue(mail["Date"].datetime and mail["Message-ID"].endswith("@example.com>"))
        length = len(message["text"].encode("utf-16-le")) // 2
        self.assertEqual(message["entities"], [{"type": "pre", "offset": 0, "length": length}])
        self.assertEqual((message["message_thread_id"], "parse_mode" in message), (4, False))
        self.assert_kept_secret()


@slow
class ProviderFaults(ProviderCase):
    workers, budget_seconds = 1, 90

    @needs_mail
    def test_a_mail_server_is_checked_before_it_gets_the_password(self) -> None:
        unknown, _ = identity(self.folder, "unknown", self.host_address)
        account = ("ops", SECRET)
        servers = {587: (self.pem,), 465: (self.pem, True), 588: (unknown,), 589: ()}
        boxes = {port: Mailbox(account) for port in servers}
        for port, tls in servers.items():
            self.enterContext(boxes[port].serving(self.host_address, port, *tls))
        relay = self.enterContext(Mailbox(None).serving(self.host_address, 25))
        server = f"ops:{SECRET}@{self.host_address}"
        for url, reason in [
            (f"smtp://{server}:588?{ADDRESSES}", "needs a certificate"),
            (f"smtp://{server}:589?{ADDRESSES}", "offers no STARTTLS"),
            (f"smtp://{server}:590?{ADDRESSES}", "accepts no connection"),
            (f"smtps://{server}:587?{ADDRESSES}", "smtps:// is for port 465"),
            (f"smtp://ops:{SECRET}x@{self.host_address}?{ADDRESSES}", "refuses the user or the password"),
            (f"smtp://{self.host_address}?{ADDRESSES}", "may need a user"),
            (f"smtp://{server}?{ADDRESSES},eve@example.net", "recipient: eve@example.net\nIts answer: 550 5.7.1 Relay"),
        ]:
            self.notify("mail", url)
            self.fails_with(reason, self.swarmctl, "notify", "test", "mail")
            self.assert_kept_secret()
        url = f"smtp://ops@{self.host_address}?{ADDRESSES}"
        self.fails_with("needs a password", self.swarmctl, "notify", "add", "mail", url)
        self.assertEqual([box.received for box in boxes.values()], [[]] * 4)
        for url, box in [(f"smtps://{server}?", boxes[465]), (f"smtp://{self.host_address}?tls=none&", relay)]:
            self.notify("mail", url + ADDRESSES)
            self.swarmctl("notify", "test", "mail")
            self.assertEqual(len(box.mails("TEST")), 1)

    def test_the_door_stays_while_its_new_port_is_taken(self) -> None:
        self.swarmctl("secret", "create", "tls", identity(self.folder, "tls", self.host_address, "e.test")[0])
        routes = [{"host": "a.test", "port": 80}, {"host": "e.test", "port": 80, "certificate": "tls"}]
        site = WEB | {"deploy": QUICK, "x-http": routes}
        self.deploy({"services": {"web": site}, "secrets": {"tls": {"external": True}}})
        self.swarmctl("run", "-d", "--name", "rival", "-p", "8080:80", IMAGE, "sleep", "1000")
        self.fails_with("port 8080 is in use by container rival", self.swarmctl, "http", "set", "--ports", "8080,443")
        self.fails_with("in use by the cluster's nodes", self.swarmctl, "http", "set", "--ports", "2377,443")
        self.assertIn("http://a.test ", self.swarmctl("http", "ls").text)
        # The other manager does not know this node's ports.
        self.swarmctl("node", "promote", "n2")
        eventually(lambda: self.swarmctl("http", "ls", node="n2"))
        self.assertIn("http ls", self.swarmctl("http", "set", "--ports", "8080,443", node="n2").stderr)
        eventually(lambda: self.assertRegex(self.swarmctl("http", "ls").stderr, "stays at .*rival publishes port 8080"))
        self.assertEqual(self.visit("http://a.test/"), "hello")
        on_node = [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"]
        listen = "import socket, sys; port = socket.create_server(('', 8443)); print(flush=True); sys.stdin.read()"
        other = self.spawn([*on_node, PYTHON, "-c", listen])
        other.stdout.readline()
        self.fails_with("port 8443 is in use by python3", self.swarmctl, "http", "set", "--ports", "80,8443")
        self.swarmctl("http", "set", "--ports", "80,8443", node="n2")
        self.swarmctl("node", "demote", "n2")
        fault = "stays at ports 80 and 443: port 8443 is in use by python3"
        eventually(lambda: self.assertIn(fault, self.swarmctl("http", "ls").stderr))
        self.assertEqual(self.visit("http://e.test/"), "https://e.test/")
        other.stdin.close()
        self.becomes(lambda: self.swarmctl("http", "ls").stderr, "")
        self.assertEqual(self.visit("http://e.test/"), "https://e.test:8443/")
        # A new swarmd leaves the proxy alone, and the machine's check knows its ports.
        keeper = self.on("n1", "ss", "-Hltnp", "sport", "8443").text
        self.kill("n1")
        self.start("n1")
        self.swarmctl("service", "scale", f"{self.name}_web=2")
        self.assertEqual(self.on("n1", "ss", "-Hltnp", "sport", "8443").text, keeper)
        self.assertEqual(self.on("n1", "ss", "-Hltn", "sport", "443").text, "")
        self.on("n1", "nft", "add table inet own; add chain inet own in { type filter hook input priority 0; }")
        self.on("n1", "nft", "add rule inet own in tcp dport { 443, 8443 } drop")
        findings = self.on("n1", self.lab.swarmctl, "check", must_succeed=False).stdout
        self.assertEqual(("port 8443/tcp" in findings, "port 443/tcp" in findings), (True, False))

    def test_status_names_https_at_a_plain_port(self) -> None:
        route = {"host": "f.test", "port": 80, "protocol": "https"}
        self.deploy({"services": {"web": WEB | {"deploy": QUICK, "x-http": route}}})
        self.addCleanup(self.swarmctl, "stack", "rm", self.name)

        def is_named() -> None:
            self.assertIn("503", self.visit("http://f.test/"))
            self.assertIn("if its port speaks plain HTTP", self.swarmctl("status", "--all", must_succeed=False).output)

        eventually(is_named)

    def test_a_tunnel_on_the_node_names_the_visitor(self) -> None:
        route = {"host": "shop.example.com", "port": 80, "certificate": "none", "allow": "192.0.2.7"}
        self.deploy({"services": {"web": WEB | {"deploy": QUICK, "x-http": route}}})
        self.swarmctl("http", "set", "--trusted-proxy", "127.0.0.1")
        headers = ("-HHost: shop.example.com", "-HX-Forwarded-Proto: https", "-HX-Forwarded-For: 192.0.2.7")
        self.becomes(lambda: self.on("n1", "curl", "-sS", "--noproxy", "*", *headers, "http://127.0.0.1").text, "hello")
        self.assertIn("403", self.visit("http://shop.example.com/", *headers))


@slow
@unittest.skipUnless(shutil.which("pebble") and POWERDNS_SCHEMA.exists(), "a server is missing: make test-deps")
class DNSProviders(ProviderCase):
    budget_seconds = 120

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        work, host = cls.bed.work, cls.host_address
        zones = ("example.com", "lab.example.org", "pipx.example.org", "example.net", "home.lan")
        cls.names = cls.enterClassContext(PowerDNS(host, SECRET).serving(work, *zones))
        (work / "resolv.conf").write_text(f"nameserver {host}\n")
        cls.mount("--bind", work / "resolv.conf", "/etc/resolv.conf")
        run("install", "-D", ROOT / "deploy/package/dns-lexicon", work / "lib/swarm/dns-lexicon")
        cls.mount("-t", "overlay", "-o", f"lowerdir={work}/lib:/usr/local/lib", "overlay", "/usr/local/lib")
        settings = {"listenAddress": f"{host}:14000", "managementListenAddress": f"{host}:15000"}
        settings |= {"certificate": str(cls.pem), "privateKey": str(cls.pem)}
        (work / "pebble.json").write_text(json.dumps({"pebble": settings}))
        command = ["env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "pebble", "-dnsserver", f"{host}:53"]
        command += ["-config", work / "pebble.json"]
        cls.addClassCleanup(cls.enterClassContext(subprocess.Popen(command)).terminate)
        cls.roots = work / "roots.pem"
        fetch = ("curl", "-fsS", "--noproxy", "*", "--cacert", cls.trusted, "-o", cls.roots)
        eventually(lambda: run(*fetch, f"https://{host}:15000/roots/0"))
        cls.lab.on("n1", "http", "set", f"--acme-directory=https://{host}:14000/dir", f"--acme-cacert={cls.trusted}")

    def choose(self, provider: str, zone: str, credentials: str, refusal: str = "") -> None:
        words = ("--dns-provider", provider, "--dns-zone", zone, "--dns-token-file", self.write("token", credentials))
        before = self.bed.get("/swarm/http")["Settings"]
        result = self.swarmctl("http", "set", *words, must_succeed=not refusal)
        self.assertNotIn(SECRET, result.output)
        self.assertIn(refusal, result.stderr)
        if refusal:
            self.assertEqual((result.status, self.bed.get("/swarm/http")["Settings"]), (1, before))

    def serve(self, domain: str) -> None:
        site = WEB | {"deploy": QUICK, "x-http": {"host": f"*.{domain}", "port": 80}}
        self.deploy({"services": {"web": site}}, stack=domain.replace(".", "-"))
        self.becomes(lambda: self.visit(f"https://any.{domain}/", "--cacert", self.roots), "hello")

    @unittest.skipUnless(FROM_PIPX.exists(), "there is no Lexicon from pipx: make client-deps")
    def test_lexicon_from_pipx_sets_the_records(self) -> None:
        venv = shutil.copytree(FROM_PIPX, self.folder / "opt/pipx/venvs/dns-lexicon", symlinks=True)
        run("chmod", "-R", "go-w", self.folder / "opt")
        self.mount("-t", "overlay", "-o", f"lowerdir={venv.parents[2]}:/opt", "overlay", "/opt")
        self.addCleanup(self.on, "n1", "umount", "--lazy", "/opt")
        self.choose("powerdns", "pipx.example.org", SECRET, "/opt/pipx/venvs/dns-lexicon/bin/lexicon powerdns --help")
        self.choose("powerdns", "pipx.example.org", f"pdns_server={self.names.url}\nauth_token={SECRET}")
        self.serve("pipx.example.org")
        self.assertEqual(self.names.texts("pipx.example.org"), [])
        self.assert_kept_secret()

    @unittest.skipUnless(Path("/usr/bin/lexicon").exists(), "there is no Lexicon from Debian 12: make client-deps")
    def test_lexicon_sets_the_records_in_powerdns(self) -> None:
        options = f"pdns-server = {self.names.url}\nauth_token={SECRET}"
        self.choose("powerdns", "lab.example.org", options + "x", "it refuses the token")
        self.choose("powerdns", "other.example.org", options, "answers 404: check the zone")
        self.choose("powerdns", "lab.example.org", SECRET, "compare the options")
        self.choose("nobody", "lab.example.org", options, "Lexicon does not have this provider")
        self.choose("powerdns", "home.lan", options)
        self.choose("powerdns", "lab.example.org", options)
        self.names.set("example.com", "_acme-challenge.example.com", "TXT", ['"other"'])
        for domain in ("lab.example.org", "example.com"):
            self.serve(domain)
        self.assertEqual((self.names.texts("lab.example.org"), self.names.texts("example.com")), ([], ['"other"']))
        self.assert_kept_secret()

    def test_cloudflare_gets_the_record_also_for_an_alias(self) -> None:
        api = Cloudflare(self.names, "example.net", writer=f"w{SECRET}", reader=f"r{SECRET}")
        self.enterContext(serving(api.answer, self.port, self.pem))
        options = f"api_url=https://{self.host_address}:{self.port}/client/v4\nauth_token="
        self.choose("cloudflare", "example.net", options + SECRET, "403 (9109 Invalid access token)")
        self.choose("cloudflare", "example.net", options + api.reader, "the permission Zone, DNS, Edit")
        self.choose("cloudflare", "example.com", options + api.writer, "sees no active zone")
        self.choose("cloudflare", "example.net", options + api.writer)
        _, other = api.create({"type": "TXT", "name": "_acme-challenge.a.example.net", "content": '"other"', "ttl": 60})
        self.names.set("example.com", "_acme-challenge.b.example.com", "CNAME", ["b.example.net."])
        for domain in ("a.example.net", "b.example.com"):
            self.serve(domain)
        self.assertEqual(list(api.records.values()), [other])
        self.assert_kept_secret()
