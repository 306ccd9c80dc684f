"""Certificates behind a CDN, and their renewal at the authority's request. Pebble fetches each challenge."""

import base64
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import unittest

from cdn_peers import CDN, RenewalFront, serving, trusting
from guides import PUBLIC_IMAGES
from harness import IMAGE, LabCase, eventually, run, slow, wait_for
from harness.guides import follow, read_page

PORT, MANAGEMENT_PORT = 14000, 15000


@unittest.skipUnless(shutil.which("pebble"), "there is no pebble: make test-deps")
class CDNCase(LabCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        work, node = cls.bed.work, cls.bed.address("n1")
        pem, public, cls.roots = work / "mock.pem", work / "mock.crt", work / "roots.pem"
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", pem, "-out", public)
        names = f"subjectAltName=DNS:*.example.com,IP:{cls.host_address},IP:{node}"
        run("openssl", "req", "-x509", *key, "-subj", "/CN=mock", "-addext", names)
        pem.write_text(pem.read_text() + public.read_text())
        (work / ".curlrc").write_text(f'noproxy = "*"\ncacert = "{public}"\nresolve = "*:443:127.0.0.1"\n')
        settings = {"listenAddress": f":{PORT}", "managementListenAddress": f":{MANAGEMENT_PORT}", "httpPort": 80}
        settings |= {"certificate": str(pem), "privateKey": str(pem)}
        (work / "pebble.json").write_text(json.dumps({"pebble": settings}))
        # On the node, Pebble shares its file of hosts, and would notice a later change only after seconds.
        on_node = [cls.lab.swarmctl, "lab", "exec", "--dir", cls.lab.folder, "n1", "--"]
        run(*on_node, "sh", "-c", f"echo {cls.host_address} shop.example.com blog.example.com >>/etc/hosts")
        command = [*on_node, "env", "PEBBLE_VA_NOSLEEP=1"]
        command += ["PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0", "pebble", "-config", work / "pebble.json"]
        cls.addClassCleanup(cls.enterClassContext(subprocess.Popen(command)).terminate)
        eventually(lambda: run("curl", "-fsS", "-o", cls.roots, f"https://{node}:{MANAGEMENT_PORT}/roots/0"))
        cls.cdn, cls.authority = CDN(cls.host_address, node, cls.roots), RenewalFront(node, PORT)
        for server in ((cls.cdn.answer, 80), (cls.cdn.answer, 443, pem), (cls.authority.answer, PORT, pem)):
            cls.enterClassContext(serving(*server))
        directory = f"--acme-directory=https://{cls.host_address}:{PORT}/dir"
        cls.lab.on("n1", "http", "set", directory, f"--acme-cacert={public}")

    def setUp(self) -> None:
        self.host = "blog.example.com"
        self.cdn.mode, self.cdn.always_uses_https = "full", True

    def serve(self) -> None:
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "x-http": {"host": self.host, "port": 80}}
        self.deploy({"services": {"web": web}}, "--detach")

    def visit(self, *options: str) -> str:
        return self.execute("curl", "-sS", "-w", "%{http_code}", *options, f"https://{self.host}/").text

    def certificate(self) -> str:
        """RFC 9773's identifier of the certificate that the node serves, which must be valid."""
        with socket.create_connection((self.cdn.origin, 443)) as plain:
            with trusting(self.roots).wrap_socket(plain, server_hostname=self.host) as tls:
                pem = ssl.DER_cert_to_PEM_cert(tls.getpeercert(binary_form=True))
        text = run("openssl", "x509", "-noout", "-serial", "-ext", "authorityKeyIdentifier", input=pem).stdout
        serial = int(re.search(r"serial=(\w+)", text)[1], 16)
        issuer = bytes.fromhex(re.search(r"([0-9A-F]{2}:)+[0-9A-F]{2}", text)[0].replace(":", ""))
        parts = (issuer, serial.to_bytes(serial.bit_length() // 8 + 1))
        return ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in parts)

    def revoke(self) -> str:
        """Lets the authority ask for a renewal from its next answer on."""
        name = self.certificate()
        wait_for("the question for the renewal window", lambda: name in self.authority.asked)
        self.authority.orders.clear()
        self.authority.revoked.add(name)
        return name


class BehindCDN(CDNCase):
    budget_seconds = 40

    def test_a_certificate_arrives_and_is_renewed_on_request_during_maintenance(self) -> None:
        self.cdn.mode = "strict"
        self.serve()
        eventually(lambda: self.assertIn("turn off Always Use HTTPS", self.swarmctl("http", "ls").output))
        direct = self.visit("-k", "--resolve", f"{self.host}:443:{self.cdn.origin}")
        self.assertEqual(direct, "This host is waiting for its certificate.\n503")
        self.cdn.mode = "full"
        self.becomes(self.visit, "hello\n200")
        self.cdn.mode = "strict"
        self.swarmctl("stack", "maintenance", "on", self.name)
        first = self.revoke()
        # A changed setting makes the leader ask at once.
        self.swarmctl("http", "set", "--acme-email", "ops@example.com")
        wait_for("the next certificate", lambda: self.certificate() != first)
        self.assertEqual(self.authority.orders, [first])
        self.assertRegex(self.visit(), r"(?s)Down for maintenance.*503$")
        self.cdn.mode = "flexible"
        self.assertEqual(self.visit(), "308")


@slow
class CDNSettings(CDNCase):
    budget_seconds = 240

    def test_the_guide(self) -> None:
        self.cdn.mode, self.cdn.always_uses_https, self.host = "strict", False, "shop.example.com"
        self.write("Dockerfile", f"FROM {IMAGE}\nRUN echo shop, version 1 >/www/index.html\nCMD httpd -f -h /www\n")
        self.swarmctl("build", "--push", "-t", "shop-web:1", ".")
        variables = {"PATH": f"{self.programs}:{os.environ['PATH']}", "SWARM_HOST": self.bed.socket()}
        replacements = [("www.cloudflare.com", "cdn.example.com"), *PUBLIC_IMAGES]
        steps = read_page("docs/apps/proxy.md", replacements, ["Behind Cloudflare or another CDN"])
        follow(steps, self.folder, os.environ | variables)
        self.swarmctl("stack", "maintenance", "on", "shop", "--allow", "127.0.0.2")
        self.assertRegex(self.visit("--interface", "127.0.0.2"), "200$")
        self.assertRegex(self.visit("-H", "X-Forwarded-For: 127.0.0.2"), "503$")

    def test_the_leader_asks_again_and_outlasts_a_refused_replacement(self) -> None:
        self.serve()
        self.becomes(self.visit, "hello\n200")
        self.authority.refuses_replacements = True
        first = self.revoke()
        self.becomes(lambda: self.authority.orders, [first, None], 180)
        wait_for("the next certificate", lambda: self.certificate() != first)
        self.assertEqual(self.authority.asked.count(first), 2)
