"""A registry on the loopback interface of a lab's nodes, with the quirks of hosted ones."""

import base64
import contextlib
import ctypes
import json
import threading
import urllib.parse
import uuid
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from .forge import digest
from .lab import Lab

USER, PASSWORD = "ci", "short-lived"
ACCOUNT = "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
TLS_HANDSHAKE = b"\x16"
Answer = tuple[int, bytes, dict[str, str]]


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    authorization: str | None

    @property
    def is_counted(self) -> bool:
        """Whether Docker Hub counts it against its quota."""
        return self.method == "GET" and "/manifests/" in self.path


def error(status: int, message: str, headers: dict[str, str] | None = None) -> Answer:
    return status, json.dumps({"errors": [{"message": message}]}).encode(), headers or {}


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            if self.rfile.peek(1)[:1] != TLS_HANDSHAKE:
                super().handle()

    def serve(self) -> None:
        request = Request(self.command, urllib.parse.unquote(self.path), self.headers["Authorization"])
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, body, headers = self.server.registry.answer(request, sent)
        self.send_response(status)
        for name, value in (headers | {"Content-Length": len(body), "Connection": "close"}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    do_GET = do_HEAD = do_POST = do_PATCH = do_PUT = serve


class Registry(contextlib.ExitStack):
    """All repositories have the same content. A test turns quirks on by setting attributes."""

    needs_account = False
    # Whether it asks for a token instead, which everybody gets, as for the public images of Docker Hub.
    has_public_tokens = False
    # Whether it gives everybody a token too, but answers 404 unless the token is that of the account.
    hides_images = False
    # The status with which all requests are refused. Amazon ECR answers an expired token with 403.
    expired_status = 0
    # The headers of a 429 for counted requests; None while there is quota.
    limit: dict[str, str] | None = None
    patch_status, patch_has_location = 202, True
    put_status = 201
    has_head = has_digest_header = True

    def __init__(self, lab: Lab, port: int) -> None:
        super().__init__()
        self.host = f"127.0.0.1:{port}"
        self.requests: list[Request] = []
        # By tag, digest or the id of an upload.
        self.content: dict[str, bytes] = {}
        # Answers that replace the usual ones, by a part of the path.
        self.fixed: dict[str, Answer] = {}
        # Likewise, but each for one request.
        self.once: dict[str, Answer] = {}
        with ThreadPoolExecutor(1) as thread:
            servers = list(thread.map(lambda node: self.listen(lab.daemon(node), port), lab.nodes))
        for server in servers:
            self.enter_context(server).registry = self
            threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
            self.callback(server.shutdown)

    @staticmethod
    def listen(pid: int, port: int) -> ThreadingHTTPServer:
        """Moves the calling thread into the network namespace of a process."""
        with open(f"/proc/{pid}/ns/net") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0):
                raise OSError(ctypes.get_errno(), "setns")
        return ThreadingHTTPServer(("127.0.0.1", port), Handler)

    @property
    def counted(self) -> int:
        return sum(request.is_counted for request in self.requests)

    def answer(self, request: Request, sent: bytes) -> Answer:
        self.requests.append(request)
        for part in list(self.once):
            if part in request.path and (answer := self.once.pop(part, None)):
                return answer
        for part, answer in self.fixed.items():
            if part in request.path:
                return answer
        if self.expired_status:
            return error(self.expired_status, "the token has expired")
        if self.has_public_tokens or self.hides_images:
            if request.path.startswith("/token"):
                if self.hides_images and request.authorization != ACCOUNT:
                    return 200, b'{"token": "stranger"}', {}
                return 200, b'{"token": "public"}', {}
            if request.authorization == "Bearer stranger":
                return error(404, "unknown")
            if request.authorization != "Bearer public":
                return error(401, "token required", {"WWW-Authenticate": f'Bearer realm="http://{self.host}/token"'})
        elif self.needs_account and request.authorization != ACCOUNT:
            return error(401, "authentication required", {"WWW-Authenticate": 'Basic realm="registry"'})
        if self.limit is not None and request.is_counted:
            return error(429, "the quota is used up", self.limit)
        if request.method == "HEAD" and not self.has_head:
            return error(405, "unsupported")
        path = request.path.partition("?")[0]
        name = path.rpartition("/")[2]
        return self.read(name) if request.method in ("GET", "HEAD") else self.write(request.method, path, name, sent)

    def read(self, name: str) -> Answer:
        if name and name not in self.content:
            return error(404, "unknown")
        body = self.content.get(name, b"")
        return 200, body, {"Docker-Content-Digest": digest(body)} if self.has_digest_header else {}

    def write(self, method: str, path: str, name: str, sent: bytes) -> Answer:
        if method == "POST":
            return 202, b"", {"Location": path + uuid.uuid4().hex}
        if method == "PATCH":
            self.content[name] = sent
            return self.patch_status, b"", {"Location": path} if self.patch_has_location else {}
        self.store(name, sent or self.content[name])
        return self.put_status, b"", {}

    def store(self, name: str, body: bytes) -> None:
        self.content[name] = self.content[digest(body)] = body
