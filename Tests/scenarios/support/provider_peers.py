"""PowerDNS, a mail server, and mocks of the APIs of Cloudflare and Telegram that follow their documents."""

import contextlib
import email
import email.policy
import json
import sqlite3
import ssl
import subprocess
import urllib.parse
import urllib.request
import uuid
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

from cdn_peers import REQUEST_SECONDS, Answer, Request
from harness import eventually, run

POWERDNS_SCHEMA = Path("/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql")


def identity(folder: Path, name: str, address: str, host: str = "peer.test") -> tuple[Path, str]:
    """A file with a key and a self-signed certificate for the address and the host, and the certificate alone."""
    pem = folder / f"{name}.pem"
    key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", pem)
    names = ("-subj", f"/CN={name}", "-addext", f"subjectAltName=IP:{address},DNS:{host}")
    public = run("openssl", "req", "-x509", *key, *names, stderr=subprocess.PIPE).stdout
    pem.write_text(pem.read_text() + public)
    return pem, public


@dataclass
class PowerDNS:
    address: str
    key: str

    @property
    def url(self) -> str:
        return f"http://{self.address}:8081"

    @contextlib.contextmanager
    def serving(self, folder: Path, *zones: str) -> Iterator[Self]:
        with contextlib.closing(sqlite3.connect(folder / "pdns.db")) as database:
            database.executescript(POWERDNS_SCHEMA.read_text())
        options = [f"local-address={self.address}", "launch=gsqlite3", f"gsqlite3-database={folder}/pdns.db"]
        options += [f"webserver-address={self.address}", "webserver-allow-from=0.0.0.0/0", f"api-key={self.key}"]
        options += ["api=yes", f"socket-dir={folder}", "security-poll-suffix=", "disable-syslog=yes", "no-config"]
        options += [f"{cache}-ttl=0" for cache in ("cache", "query-cache", "negquery-cache")]
        with subprocess.Popen(["pdns_server", *(f"--{option}" for option in options)]) as server:
            try:
                eventually(lambda: run("curl", "-sS", "--noproxy", "*", self.url))
                for zone in zones:
                    self.call("POST", "", {"name": f"{zone}.", "kind": "Native", "nameservers": [f"ns.{zone}."]})
                    self.set(zone, f"ns.{zone}", "A", [self.address])
                yield self
            finally:
                server.kill()

    def call(self, method: str, path: str, body: object = None) -> Any:
        url, data = f"{self.url}/api/v1/servers/localhost/zones{path}", body and json.dumps(body).encode()
        request = urllib.request.Request(url, data, {"X-API-Key": self.key}, method=method)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(request, timeout=REQUEST_SECONDS) as answer:
            return json.loads(answer.read() or "null")

    def set(self, zone: str, name: str, kind: str, contents: list[str]) -> None:
        records = [{"content": content} for content in contents]
        change = {"name": f"{name}.", "type": kind, "ttl": 60, "changetype": "REPLACE", "records": records}
        self.call("PATCH", f"/{zone}.", {"rrsets": [change]})

    def texts(self, zone: str) -> list[str]:
        sets = self.call("GET", f"/{zone}.")["rrsets"]
        return [record["content"] for found in sets if found["type"] == "TXT" for record in found["records"]]


@dataclass
class Cloudflare:
    """Keeps the TXT records of one zone, and publishes them in PowerDNS."""

    names: PowerDNS
    zone: str
    writer: str
    reader: str
    records: dict[str, dict[str, Any]] = field(default_factory=dict)
    zone_id: str = field(default_factory=lambda: uuid.uuid4().hex)

    def answer(self, request: Request) -> Answer:
        status, result = self.result(request)
        errors = [] if status == 200 else [{"code": result[0], "message": result[1]}]
        body = {"success": not errors, "errors": errors, "messages": [], "result": None if errors else result}
        if request.command == "DELETE" and not errors:
            body = {"result": result}
        return status, {"Content-Type": "application/json"}, json.dumps(body).encode()

    def result(self, request: Request) -> tuple[int, Any]:
        path, _, query = request.path.removeprefix("/client/v4").partition("?")
        asked, token = dict(urllib.parse.parse_qsl(query)), request.headers["Authorization"].removeprefix("Bearer ")
        if token not in (self.writer, self.reader):
            return 403, (9109, "Invalid access token")
        if (request.command, path) == ("GET", "/zones"):
            return 200, [{"id": self.zone_id, "name": self.zone, "status": "active"}] * (asked["name"] == self.zone)
        records = f"/zones/{self.zone_id}/dns_records"
        if (request.command, path) == ("GET", records):
            return 200, [record for record in self.records.values() if record["name"] == asked["name.exact"]]
        if token != self.writer:
            return 403, (10000, "Authentication error")
        if (request.command, path) == ("POST", records):
            return self.create(json.loads(request.body))
        if request.command != "DELETE" or not (record := self.records.pop(path.removeprefix(records + "/"), None)):
            return 404, (81044, "Record does not exist.")
        self.publish(record["name"])
        return 200, {"id": record["id"]}

    def create(self, record: dict[str, Any]) -> tuple[int, Any]:
        is_quoted = record["content"][0] == record["content"][-1] == '"'
        if record["type"] != "TXT" or not is_quoted or not 60 <= record["ttl"] <= 86400:
            return 400, (1004, "DNS Validation Error")
        if any(all(other[key] == record[key] for key in ("name", "content")) for other in self.records.values()):
            return 400, (81058, "An identical record already exists.")
        record["id"] = uuid.uuid4().hex
        self.records[record["id"]] = record
        self.publish(record["name"])
        return 200, record

    def publish(self, name: str) -> None:
        self.names.set(self.zone, name, "TXT", [it["content"] for it in self.records.values() if it["name"] == name])


@dataclass
class Telegram:
    token: str
    chat: str
    messages: list[dict[str, Any]] = field(default_factory=list)

    def answer(self, request: Request) -> Answer:
        message = json.loads(request.body)
        units = len(message.get("text", "").encode("utf-16-le")) // 2
        for is_wrong, status, text in [
            (request.path != f"/bot{self.token}/sendMessage", 401, "Unauthorized"),
            (str(message.get("chat_id")) != self.chat, 400, "Bad Request: chat not found"),
            (not 1 <= units <= 4096, 400, "Bad Request: wrong length of the message"),
            (any(it["offset"] + it["length"] > units for it in message["entities"]), 400, "Bad Request: wrong entity"),
        ]:
            if is_wrong:
                return status, {}, json.dumps({"ok": False, "error_code": status, "description": text}).encode()
        self.messages.append(message)
        return 200, {}, json.dumps({"ok": True, "result": {"message_id": len(self.messages)}}).encode()


@dataclass
class Mailbox:
    """A handler for aiosmtpd, whose server refuses lines that are too long, and bytes outside of ASCII."""

    account: tuple[str, str] | None
    # Each with its recipients and its bytes.
    received: list[tuple[list[str], bytes]] = field(default_factory=list)

    def mails(self, text: str = "") -> list[Any]:
        mails = [email.message_from_bytes(raw, policy=email.policy.strict) for _, raw in self.received]
        return [mail for mail in mails if text in mail.get_content()]

    async def handle_RCPT(self, server: Any, session: Any, envelope: Any, address: str, options: Any) -> str:
        if not address.endswith("@example.com"):
            return "550 5.7.1 Relaying denied"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server: Any, session: Any, envelope: Any) -> str:
        self.received.append((envelope.rcpt_tos, envelope.original_content))
        return "250 OK"

    @contextlib.contextmanager
    def serving(self, address: str, port: int, pem: Path | None = None, is_wrapped: bool = False) -> Iterator[Self]:
        """With `pem`, it demands TLS: by STARTTLS, or from the start if it `is_wrapped`."""
        from aiosmtpd.controller import Controller
        from aiosmtpd.smtp import AuthResult

        def authenticate(*context: Any) -> AuthResult:
            login = context[-1]
            return AuthResult(success=(login.login.decode(), login.password.decode()) == self.account, handled=False)

        options = {"authenticator": authenticate, "auth_required": bool(self.account), "auth_require_tls": False}
        if pem:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(pem)
            options |= {"ssl_context": tls} if is_wrapped else {"tls_context": tls, "require_starttls": True}
        server = Controller(
            self, address, port, ready_timeout=REQUEST_SECONDS, server_hostname="mail.test", enable_SMTPUTF8=False,
            decode_data=True, **options)
        server.start()
        try:
            yield self
        finally:
            server.stop()
