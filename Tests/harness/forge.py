"""A git server for a lab: `git http-backend`, sshd, an address for notices, and a registry with one image."""

import base64
import contextlib
import hashlib
import json
import os
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from .commands import wait_for

HTTP_PORT, SSH_PORT, WEBHOOK_PORT = 8090, 2222, 9000
TOKEN = "a s3cret:token"
IDENTITY = {
    f"GIT_{role}_{part}": text for role in ("AUTHOR", "COMMITTER") for part, text in [("NAME", "Ann"), ("EMAIL", "a@b")]
}
MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"


def run(*command, **options):
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, **options)
    assert result.returncode == 0, f"{command}: status {result.returncode}\n{result.stdout}{result.stderr}"
    return result.stdout.strip()


def digest(data):
    return "sha256:" + hashlib.sha256(data).hexdigest()


class Handler(BaseHTTPRequestHandler):
    """Below /open/ everybody reads, below /private/ the token does, and /slow/ never answers.

    /gate succeeds once the test has opened it.
    """

    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", headers=()):
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            for name, value in [*headers, ("Content-Length", len(body))]:
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(b"" if self.command == "HEAD" else body)

    def do_GET(self):
        forge, (path, _, query) = self.server.forge, self.path.partition("?")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        _, area, *rest = path.split("/")
        if area == "notices":
            forge.notices.append(json.loads(body))
            self.answer(204)
        elif area == "v2":
            self.registry(rest[-1])
        elif area == "gate":
            self.answer(200 if forge.is_gate_open else 503)
        elif area == "slow":
            self.rfile.read()
        elif (
            area == "private"
            and self.headers["Authorization"] != "Basic " + base64.b64encode(f"git:{TOKEN}".encode()).decode()
        ):
            self.answer(401, headers=[("WWW-Authenticate", 'Basic realm="git"')])
        else:
            forge.polls += rest[-1] == "refs"
            wait_for("the test to release the repository", lambda: rest[0] not in forge.stalled)
            self.backend("/" + "/".join(rest), query, body)

    do_POST = do_HEAD = do_GET

    def registry(self, name):
        if data := self.server.forge.blobs.get(name):
            self.answer(200, data, [("Content-Type", MANIFEST_TYPE), ("Docker-Content-Digest", digest(data))])
        else:
            self.answer(404 if name else 200, b'{"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]}')

    def backend(self, path, query, body):
        variables = {"GIT_PROJECT_ROOT": str(self.server.forge.folder), "GIT_HTTP_EXPORT_ALL": "1", "PATH": os.defpath}
        variables |= {"PATH_INFO": path, "QUERY_STRING": query, "REQUEST_METHOD": self.command}
        for name, header in [
            ("CONTENT_TYPE", "Content-Type"),
            ("HTTP_CONTENT_ENCODING", "Content-Encoding"),
            ("GIT_PROTOCOL", "Git-Protocol"),
        ]:
            variables[name] = self.headers.get(header, "")
        output = subprocess.run(["git", "http-backend"], input=body, env=variables, capture_output=True).stdout
        head, _, content = output.partition(b"\r\n\r\n")
        headers = dict(line.split(": ", 1) for line in head.decode().splitlines())
        self.answer(int(headers.pop("Status", "200").split()[0]), content, headers.items())


class Repository:
    """The forge serves the working copy's own branches, so a commit is a push."""

    def __init__(self, folder):
        self.folder = folder
        folder.mkdir(exist_ok=True)
        self.git("init", "-q", "-b", "main")

    def git(self, *arguments):
        return run("git", "-C", self.folder, *arguments, env={"PATH": os.defpath} | IDENTITY)

    def commit(self, files, *options):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(text)
        self.git("add", "--all")
        self.git("commit", "-q", "--allow-empty", "-m", "Change " + ", ".join(files), *options)
        return self.git("rev-parse", "HEAD")


class Forge:
    def __init__(self, folder, address):
        self.folder, self.address = Path(folder), address
        self.notices, self.blobs, self.polls = [], {}, 0
        self.web = self.sshd = None
        self.is_gate_open = False
        # Requests for these repositories wait.
        self.stalled = set()

    def __enter__(self):
        self.folder.mkdir()
        self.start_web()
        return self

    def __exit__(self, *_):
        self.stop_web()
        self.stop_sshd()

    def url(self, name, area="open"):
        return f"http://{self.address}:{HTTP_PORT}/{area}/{name}"

    def ssh_url(self, name):
        return f"ssh://root@{self.address}:{SSH_PORT}{self.folder}/{name}"

    def start_web(self):
        self.web = ThreadingHTTPServer((self.address, HTTP_PORT), Handler)
        self.web.forge = self
        threading.Thread(target=self.web.serve_forever, args=[0.05], daemon=True).start()

    def stop_web(self):
        if self.web:
            self.web.shutdown()
            self.web.socket.close()
        self.web = None

    def start_sshd(self, host_key):
        """Returns the line of known_hosts for the key of this name."""
        key = self.folder / host_key
        if not key.exists():
            run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        Path("/run/sshd").mkdir(exist_ok=True)
        settings = [
            f"ListenAddress={self.address}:{SSH_PORT}",
            f"HostKey={key}",
            f"AuthorizedKeysFile={self.folder}/authorized",
        ]
        settings += ["StrictModes=no", "PasswordAuthentication=no", "KbdInteractiveAuthentication=no", "PidFile=none"]
        settings += ["KexAlgorithms=curve25519-sha256", 'ForceCommand=git-shell -c "$SSH_ORIGINAL_COMMAND"']
        log = self.folder / "sshd.log"
        log.write_text("")
        self.sshd = subprocess.Popen(
            ["/usr/sbin/sshd", "-D", "-E", log, "-f", "/dev/null", *(f"-o{line}" for line in settings)]
        )
        wait_for("sshd listens", lambda: "listening" in log.read_text(), log.read_text)
        return f"[{self.address}]:{SSH_PORT} {key.with_suffix('.pub').read_text()}"

    def stop_sshd(self):
        if self.sshd:
            self.sshd.terminate()
            self.sshd.wait()
        self.sshd = None

    def push_image(self, layer, tag):
        root = {"type": "layers", "diff_ids": [digest(layer)]}
        machine = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
        config = json.dumps({"architecture": machine, "os": "linux", "config": {}, "rootfs": root}).encode()
        parts = [
            {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest(data), "size": len(data)}
            for kind, data in [("config.v1+json", config), ("layer.v1.tar", layer)]
        ]
        manifest = json.dumps(
            {"schemaVersion": 2, "mediaType": MANIFEST_TYPE, "config": parts[0], "layers": parts[1:]}
        ).encode()
        self.blobs = {digest(data): data for data in (layer, config, manifest)} | {tag: manifest}
