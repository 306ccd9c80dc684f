"""One server in memory with as much of REST, S3, Swift, B2, Azure and Google Cloud Storage as restic uses.

restic has no option for the address of the last three. So the server poses as an HTTPS proxy, and answers every request
itself. It connects to nothing, and checks no credentials.
"""

import base64
import contextlib
import hashlib
import json
import re
import ssl
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, unquote

from .commands import run

HOSTS = {
    "rest.test": "rest",
    "s3.test": "s3",
    "swift.test": "swift",
    "api.backblazeb2.com": "b2",
    "account.blob.core.windows.net": "azure",
    "storage.googleapis.com": "gs",
}
# For each storage: how a location begins, and its variables.
ACCESS = {
    "rest": ("rest:https://rest.test/bucket/", {}),
    "s3": ("s3:s3.test/bucket/", {"AWS_ACCESS_KEY_ID": "some-id", "AWS_SECRET_ACCESS_KEY": "some-key"}),
    "swift": ("swift:bucket:/", {"ST_AUTH": "https://swift.test/auth/v1.0", "ST_USER": "user", "ST_KEY": "some-key"}),
    "b2": ("b2:bucket:", {"B2_ACCOUNT_ID": "some-id", "B2_ACCOUNT_KEY": "some-key"}),
    "azure": ("azure:bucket:/", {"AZURE_ACCOUNT_NAME": "account", "AZURE_ACCOUNT_KEY": "c29tZS1rZXk="}),
    "gs": ("gs:bucket:/", {"GOOGLE_PROJECT_ID": "project", "GOOGLE_ACCESS_TOKEN": "some-token"}),
}
# How each storage answers for a missing file, and refuses a deletion.
MISSING = {
    "s3": (404, "NoSuchKey", "The specified key does not exist."),
    "b2": (404, "not_found", "File with such name does not exist."),
    "azure": (404, "BlobNotFound", "The specified blob does not exist."),
}
REFUSED = {
    "s3": (403, "AccessDenied", "Access Denied."),
    "b2": (403, "access_denied", "Access Denied"),
    "azure": (409, "BlobImmutableDueToPolicy", "This operation is not permitted as the blob is immutable."),
    "gs": (403, "retentionPolicyNotMet", "Object is subject to bucket's retention policy and cannot be deleted"),
}


class Storages(ThreadingHTTPServer):
    def __init__(self, address: str, folder: Path) -> None:
        super().__init__((address, 0), Request)
        self.files: dict[str, bytes] = {}
        self.blocks: dict[str, bytes] = {}
        # The beginnings of the names that may not be deleted, and the attempts to do so.
        self.protected: set[str] = set()
        self.refused: list[str] = []
        self.certificate, key = folder / "storages.pem", folder / "storages.key"
        names = "subjectAltName=" + ",".join(f"DNS:{host}" for host in HOSTS)
        request = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=storages"
        run(*request.split(), "-addext", names, "-keyout", key, "-out", self.certificate)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.certificate, key)
        own = f"{address}:{self.server_port}"
        # Google's library would look for a metadata service, even with a token.
        self.variables = {"HTTPS_PROXY": own, "HTTP_PROXY": own, "GCE_METADATA_HOST": own, "NO_PROXY": address}

    @contextlib.contextmanager
    def running(self) -> Iterator["Storages"]:
        threading.Thread(target=self.serve_forever, daemon=True).start()
        with self:
            yield self
            self.shutdown()

    def sizes(self, prefix: str) -> dict[str, int]:
        return {name: len(data) for name, data in sorted(self.files.copy().items()) if name.startswith(prefix)}


class Request(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True
    server: Storages

    def log_message(self, *_: object) -> None:
        pass

    def do_CONNECT(self) -> None:
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        self.close_connection = True
        with contextlib.suppress(OSError), self.server.tls.wrap_socket(self.connection, server_side=True) as inner:
            Request(inner, self.client_address, self.server)

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        self.query = dict(parse_qsl(query, keep_blank_values=True))
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        while self.headers["Transfer-Encoding"] and (chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]):
            self.body += chunk
        self.kind = HOSTS.get(self.headers["Host"])
        self.name = unquote(path).partition("/bucket/")[2]
        self.listed = self.server.sizes(self.query.get("prefix", ""))
        getattr(self, self.kind)() if self.kind else self.reply(404)

    do_HEAD = do_PUT = do_POST = do_DELETE = do_GET  # noqa: N815

    def reply(self, status: int, content: object = b"", **headers: object) -> None:
        kind = "application/xml" if isinstance(content, str) else "application/json"
        text = content if isinstance(content, str | bytes) else json.dumps(content)
        body = text.encode() if isinstance(text, str) else text
        self.send_response(status)
        usual = {"Content_Length": len(body), "Content_Type": kind, "Last_Modified": self.date_time_string()}
        for name, value in (usual | headers).items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def fail(self, status: int, code: str = "", message: str = "") -> None:
        bodies = {
            "b2": {"status": status, "code": code, "message": message},
            "gs": {"error": {"code": status, "message": message}},
        }
        xml = f"<Error><Code>{code}</Code><Message>{message}</Message></Error>"
        self.reply(status, bodies.get(self.kind, xml), x_ms_error_code=code)

    def file(self, written: int = 200, deleted: int = 204, **headers: object) -> None:
        """Writes, deletes or reads the file, as the method says."""
        if self.command in ("PUT", "POST"):
            self.server.files[self.name] = self.body
            return self.reply(written, Etag=hashlib.md5(self.body).hexdigest())
        if (data := self.server.files.get(self.name)) is None:
            return self.fail(*MISSING.get(self.kind, (404,)))
        if self.command == "DELETE":
            if self.name.startswith(tuple(self.server.protected)):
                self.server.refused.append(self.name)
                return self.fail(*REFUSED.get(self.kind, (403,)))
            del self.server.files[self.name]
            return self.reply(deleted, {} if self.kind == "b2" else b"")
        headers["Etag"] = hashlib.md5(data).hexdigest()
        if not (span := self.headers["Range"] or self.headers["x-ms-range"]):
            return self.reply(200, data, **headers)
        first, last = (int(text or len(data)) for text in span.removeprefix("bytes=").split("-"))
        if not (part := data[first : last + 1]):
            return self.fail(416)
        return self.reply(206, part, Content_Range=f"bytes {first}-{first + len(part) - 1}/{len(data)}", **headers)

    def rest(self) -> None:
        if not self.name.endswith("/"):
            return self.file(deleted=200)
        files = [{"name": Path(name).name, "size": size} for name, size in self.server.sizes(self.name).items()]
        return self.reply(200, files, Content_Type="application/vnd.x.restic.rest.v2")

    def s3(self) -> None:
        if self.name:
            return self.file()
        if "location" in self.query:
            return self.reply(200, "<LocationConstraint/>")
        rows = "".join(f"<Contents><Key>{name}</Key><Size>{n}</Size></Contents>" for name, n in self.listed.items())
        return self.reply(200, f"<ListBucketResult>{rows}</ListBucketResult>")

    def swift(self) -> None:
        if self.name:
            return self.file(written=201)
        if self.path.startswith("/auth"):
            return self.reply(204, X_Storage_Url="https://swift.test/v1", X_Auth_Token="token")
        files = [{"name": name, "bytes": n} for name, n in self.listed.items() if name > self.query.get("marker", "")]
        return self.reply(200, files, X_Container_Bytes_Used=0, X_Container_Object_Count=0)

    def azure(self) -> None:
        if self.query.get("comp") == "block":
            self.server.blocks[self.name] = self.server.blocks.get(self.name, b"") + self.body
            return self.reply(201)
        if self.query.get("comp") == "blocklist":
            self.body = self.server.blocks.pop(self.name)
        if self.name:
            return self.file(written=201, deleted=202)
        row = "<Blob><Name>{}</Name><Properties><Content-Length>{}</Content-Length></Properties></Blob>"
        rows = "".join(row.format(*file) for file in self.listed.items())
        listing = f"<EnumerationResults><Blobs>{rows}</Blobs></EnumerationResults>"
        return self.reply(201 if self.command == "PUT" else 200, listing)

    def gs(self) -> None:
        def described(name: str) -> dict[str, str]:
            data = self.server.files.get(name, b"")
            return {"name": name, "size": str(len(data)), "crc32c": crc32c(data)}

        if self.path.startswith("/upload/"):
            parts = self.body.split(b"\r\n--" + self.headers.get_boundary().encode())
            about, data = (part.partition(b"\r\n\r\n")[2] for part in parts[:2])
            self.server.files[name := json.loads(about)["name"]] = data
            return self.reply(200, described(name))
        if self.name in ("", "o"):
            return self.reply(200, {"name": "bucket", "items": list(map(described, self.listed))})
        self.name = self.name.removeprefix("o/")
        if self.command == "GET" and self.query.get("alt") == "json" and self.name in self.server.files:
            return self.reply(200, described(self.name))
        return self.file()

    def b2(self) -> None:
        def described(name: str) -> dict[str, object]:
            size = len(self.server.files.get(name, b""))
            return {"fileId": name, "fileName": name, "size": size, "contentLength": size, "action": "upload"}

        if self.name:
            return self.file(X_Bz_File_Id=self.name)
        if self.path == "/upload":
            self.server.files[name := unquote(self.headers["X-Bz-File-Name"])] = self.body[
                : -40 if self.headers["X-Bz-Content-Sha1"] == "hex_digits_at_end" else None
            ]
            return self.reply(200, described(name))
        asked, url = json.loads(self.body or "{}"), "https://" + self.headers["Host"]
        match re.sub(".*/b2_", "", self.path):
            case "authorize_account":
                places = {"apiUrl": url, "downloadUrl": url}
                return self.reply(200, places | {"authorizationToken": "token", "apiInfo": {"storageApi": places}})
            case "list_buckets":
                return self.reply(200, {"buckets": [{"bucketId": "bucket", "bucketName": "bucket"}]})
            case "get_upload_url":
                return self.reply(200, {"uploadUrl": url + "/upload"})
            case "list_file_names":
                return self.reply(200, {"files": list(map(described, self.server.sizes(asked.get("prefix", ""))))})
            case "get_file_info":
                return self.reply(200, described(asked["fileId"]))
            case "delete_file_version" | "hide_file":
                self.command, self.name = "DELETE", asked["fileName"]
                return self.file(deleted=200)
        return self.fail(400)


def crc32c(data: bytes) -> str:
    value = 0xFFFFFFFF
    for byte in data:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ 0x82F63B78 * (value & 1)
    return base64.b64encode((value ^ 0xFFFFFFFF).to_bytes(4)).decode()
