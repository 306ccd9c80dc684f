"""What the scenarios of single sign-on share: a private CA, and a provider that can be made to misbehave."""

import base64
import hashlib
import http.server
import json
import secrets
import ssl
import subprocess
import threading
import time
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

CLIENT, SECRET = "swarm", "s3cret-of-the-client"


def openssl(folder: Path, words: str, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *words.split()], cwd=folder, input=data, capture_output=True, check=True).stdout


def certify(folder: Path, address: str) -> None:
    """Writes ca.pem, and for a server at the address tls.pem and tls.key."""
    request = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
    openssl(folder, f"{request} -subj /CN=authority -keyout ca.key -out ca.pem")
    openssl(folder, f"{request} -subj /CN=provider -keyout tls.key -out tls.pem -CA ca.pem -CAkey ca.key "
                    f"-addext subjectAltName=IP:{address} -addext basicConstraints=CA:FALSE")


def encoded(value: bytes | dict) -> str:
    data = value if isinstance(value, bytes) else json.dumps(value).encode()
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def query_of(url: str) -> dict[str, str]:
    return dict(parse_qsl(urlsplit(url).query))


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers.get("content-length", 0))).decode()))
        status, body = self.server.answer(self.path.rpartition("/")[2], form, self.headers.get("authorization", ""))
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.send_header("Location", self.server.issuer + "elsewhere")
        self.end_headers()
        self.wfile.write(data)

    do_POST = do_GET

    def log_message(self, *_: object) -> None:
        pass


class MockProvider(http.server.ThreadingHTTPServer):
    """Checks the client's secret, redirect URL and PKCE, but takes a code any number of times."""

    def __init__(self, folder: Path, address: str):
        super().__init__((address, 0), Handler)
        self.folder = folder
        self.issuer = f"https://{address}:{self.server_port}/o/swarm/"
        # The authorization requests and the people who have logged in with them, by their codes.
        self.logins: dict[str, tuple[dict[str, str], dict[str, Any]]] = {}
        # Answers that replace those of the endpoints, and the endpoints that were asked.
        self.faults: dict[str, tuple[int, object]] = {}
        self.asked: list[str] = []
        certify(folder, address)
        self.rotate_key()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder / "tls.pem", folder / "tls.key")
        self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def rotate_key(self) -> None:
        self.key = secrets.token_hex(4)
        openssl(self.folder, f"genrsa -out {self.key} 2048")
        self.modulus = bytes.fromhex(openssl(self.folder, f"rsa -in {self.key} -noout -modulus").decode().split("=")[1])

    def authorize(self, url: str, person: dict[str, Any]) -> dict[str, str]:
        """Returns the query with which a browser comes back. `person` has claims, and may replace the token's
        `header`, its signing `key` and the `userinfo`."""
        code = secrets.token_hex(8)
        self.logins[code] = (query_of(url), person)
        return {"code": code, "state": query_of(url)["state"]}

    def answer(self, endpoint: str, form: dict[str, str], authorization: str) -> tuple[int, object]:
        self.asked.append(endpoint)
        if endpoint in self.faults:
            return self.faults[endpoint]
        if endpoint == "openid-configuration":
            names = {"authorization_endpoint": "auth", "token_endpoint": "token", "jwks_uri": "keys",
                     "userinfo_endpoint": "me"}
            return 200, {"issuer": self.issuer} | {name: self.issuer + path for name, path in names.items()}
        if endpoint == "keys":
            return 200, {"keys": [{"kty": "RSA", "kid": self.key, "n": encoded(self.modulus), "e": "AQAB"}]}
        if endpoint == "me":
            person = self.logins[authorization.removeprefix("Bearer ")][1]
            return 200, {"sub": person["sub"]} | person.get("userinfo", {})
        return self.tokens(form, authorization) if endpoint == "token" else (404, {})

    def tokens(self, form: dict[str, str], authorization: str) -> tuple[int, object]:
        if unquote(base64.b64decode(authorization.removeprefix("Basic ")).decode()) != f"{CLIENT}:{SECRET}":
            return 401, {"error": "invalid_client"}
        request, person = self.logins.get(form["code"], ({}, {}))
        challenge = encoded(hashlib.sha256(form["code_verifier"].encode()).digest())
        if (request.get("code_challenge"), request.get("redirect_uri")) != (challenge, form["redirect_uri"]):
            return 400, {"error": "invalid_grant"}
        now = int(time.time())
        claims = {"iss": self.issuer, "aud": CLIENT, "iat": now, "exp": now + 300, "nonce": request["nonce"]} | person
        header, key = claims.pop("header", {"alg": "RS256", "kid": self.key}), claims.pop("key", self.key)
        claims.pop("userinfo", None)
        text = f"{encoded(header)}.{encoded(claims)}"
        signature = b"" if header["alg"] == "none" else openssl(self.folder, f"dgst -sha256 -sign {key}", text.encode())
        return 200, {"id_token": f"{text}.{encoded(signature)}", "access_token": form["code"], "token_type": "Bearer"}
