"""Mocks of a CDN that behaves as Cloudflare documents, and of an authority's renewal information (RFC 9773)."""

import base64
import contextlib
import http.client
import json
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

Answer = tuple[int, dict[str, str], bytes]
REQUEST_SECONDS = 10


class Request(BaseHTTPRequestHandler):
    def respond(self) -> None:
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, headers, body = self.server.answer(self)
        self.send_response_only(status)
        for name, value in headers.items():
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_DELETE = respond  # noqa: N815

    def forward(self, address: str, port: int, tls: ssl.SSLContext | None, added: dict[str, str]) -> Answer:
        with contextlib.closing(http.client.HTTPConnection(address)) as origin:
            origin.sock = socket.create_connection((address, port), REQUEST_SECONDS)
            if tls:
                origin.sock = tls.wrap_socket(origin.sock, server_hostname=self.headers["Host"].split(":")[0])
            origin.request(self.command, self.path, self.body or None, dict(self.headers) | added)
            answer = origin.getresponse()
            return answer.status, dict(answer.headers), answer.read()


@contextlib.contextmanager
def serving(answer: Callable[[Request], Answer], port: int, pem: Path | None = None) -> Iterator[None]:
    with ThreadingHTTPServer(("", port), Request) as server:
        server.answer = answer
        if pem:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(pem)
            server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def trusting(roots: Path | None) -> ssl.SSLContext:
    """Without roots, it accepts any certificate."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if roots:
        tls.load_verify_locations(roots)
    else:
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    return tls


@dataclass
class CDN:
    address: str
    origin: str
    roots: Path
    # "flexible", "full" or "strict".
    mode: str = "strict"
    always_uses_https: bool = False

    def answer(self, request: Request) -> Answer:
        if subnet := {"/ips-v4": f"{self.address}/32", "/ips-v6": "2001:db8::/32"}.get(request.path):
            return 200, {}, subnet.encode()
        is_secure = request.server.server_port == 443
        if self.always_uses_https and not is_secure:
            return 301, {"Location": f"https://{request.headers['Host'].split(':')[0]}{request.path}"}, b""
        clients = [*request.headers.get_all("X-Forwarded-For", []), request.client_address[0]]
        added = {"X-Forwarded-For": ",".join(clients), "X-Forwarded-Proto": "https" if is_secure else "http"}
        try:
            if not is_secure or self.mode == "flexible":
                return request.forward(self.origin, 80, None, added)
            return request.forward(self.origin, 443, trusting(self.roots if self.mode == "strict" else None), added)
        except ssl.SSLCertVerificationError:
            return 526, {}, b""
        except ssl.SSLError:
            return 525, {}, b""
        except OSError:
            return 521, {}, b""


@dataclass
class RenewalFront:
    """Adds renewal information to Debian's Pebble, which is older than that."""

    address: str
    port: int
    # The certificates to renew at once. All others get a window after their expiry.
    revoked: set[str] = field(default_factory=set)
    refuses_replacements: bool = False
    asked: list[str] = field(default_factory=list)
    # The field `replaces` of each new order.
    orders: list[str | None] = field(default_factory=list)

    def answer(self, request: Request) -> Answer:
        if (name := request.path.removeprefix("/renewal/")) != request.path:
            year = 2020 if name in self.revoked else 2200
            self.asked.append(name)
            window = {"start": f"{year}-01-01T00:00:00Z", "end": f"{year}-01-02T00:00:00.5+01:00"}
            return 200, {"Retry-After": "60"}, json.dumps({"suggestedWindow": window}).encode()
        if request.path == "/order-plz":
            payload = json.loads(base64.urlsafe_b64decode(json.loads(request.body)["payload"] + "=="))
            self.orders.append(payload.get("replaces"))
            if self.refuses_replacements and "replaces" in payload:
                return 409, {}, b'{"type": "urn:ietf:params:acme:error:alreadyReplaced"}'
        status, headers, body = request.forward(self.address, self.port, trusting(None), {})
        if request.path == "/dir":
            body = json.dumps(json.loads(body) | {"renewalInfo": f"https://{request.headers['Host']}/renewal"}).encode()
        return status, headers, body
