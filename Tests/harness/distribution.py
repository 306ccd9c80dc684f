"""Debian's registry on a lab's host `registry`, whose tags a test moves."""

import contextlib
import json
import shlex
import urllib.request
import uuid
from typing import Any

from .case import IMAGE, LabCase
from .commands import run, wait_for
from .forge import MANIFEST_TYPE, digest

INDEX_TYPE = "application/vnd.oci.image.index.v1+json"
PORT = 5000
# Serves the text of $1 at port 80.
SERVE = "echo $1 >/www/index.html; trap 'exit 0' TERM; httpd -f -h /www & wait"
CRASH = "echo 'error: this release is broken' >&2; exit 1"


class RegistryServer:
    """An empty registry that runs until the lab ends. With an account, it requires that user and password."""

    def __init__(self, case: type[LabCase], port: int = PORT, account: tuple[str, str] | None = None) -> None:
        self.host, folder = f"{case.bed.address('registry')}:{port}", case.bed.work / f"distribution-{port}"
        self.log = folder / "log"
        folder.mkdir()
        storage = {"filesystem": {"rootdirectory": str(folder / "data")}}
        settings = {"version": 0.1, "storage": storage, "http": {"addr": f":{port}"}}
        if account:
            run("htpasswd", "-Bbc", folder / "htpasswd", *account)
            settings["auth"] = {"htpasswd": {"realm": "lab", "path": str(folder / "htpasswd")}}
        (folder / "config.yml").write_text(json.dumps(settings))
        start = f"cd {shlex.quote(str(folder))} && docker-registry serve config.yml >log 2>errors &"
        case.bed.on("registry", "sh", "-c", f"({start}) >/dev/null 2>&1")
        wait_for("the registry answers", self.answers)

    def call(self, method: str, place: str, body: bytes | None = None, **headers: str) -> Any:
        url = place if place.startswith("http") else f"http://{self.host}{place}"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return direct.open(urllib.request.Request(url, body, headers, method=method), timeout=30)

    def answers(self) -> bool:
        # Unlike /v2/, the root needs no account.
        with contextlib.suppress(OSError), self.call("GET", "/"):
            return True
        return False


class Distribution(RegistryServer):
    """All images have the layers of IMAGE, which is there as `base:1`, and differ in their commands."""

    def __init__(self, case: type[LabCase]) -> None:
        super().__init__(case)
        case.lab.on("n1", "tag", IMAGE, f"{self.host}/base:1")
        case.lab.on("n1", "push", f"{self.host}/base:1")
        accepted = f"{MANIFEST_TYPE}, application/vnd.docker.distribution.manifest.v2+json"
        self.manifest = json.load(self.call("GET", "/v2/base/manifests/1", Accept=accepted))
        self.config = json.load(self.call("GET", f"/v2/base/blobs/{self.manifest['config']['digest']}"))

    def publish(self, image: str, text: str = "", script: str = SERVE, architecture: str = "", built: str = "") -> str:
        """Moves REPOSITORY:TAG to a new image, and returns its digest. An architecture puts it into an index."""
        repository, tag = image.split(":")
        settings = {"Cmd": ["sh", "-c", script, "sh", text], "Labels": {"build": uuid.uuid4().hex}}
        changes = {"config": self.config.get("config", {}) | settings} | ({"created": built} if built else {})
        config = json.dumps(self.config | changes).encode()
        uploads = f"/v2/{repository}/blobs/uploads/"
        for layer in self.manifest["layers"]:
            self.call("POST", f"{uploads}?mount={layer['digest']}&from=base", b"")
        place = self.call("POST", uploads, b"").headers["Location"]
        self.call("PUT", f"{place}&digest={digest(config)}", config, **{"Content-Type": "application/octet-stream"})
        described = self.manifest["config"] | {"digest": digest(config), "size": len(config)}
        manifest, kind = json.dumps(self.manifest | {"config": described}).encode(), self.manifest["mediaType"]
        if architecture:
            self.call("PUT", f"/v2/{repository}/manifests/{digest(manifest)}", manifest, **{"Content-Type": kind})
            entry = {"mediaType": kind, "digest": digest(manifest), "size": len(manifest)}
            platforms = [{"os": "linux", "architecture": architecture}, {"os": "unknown", "architecture": "unknown"}]
            entries = [entry | {"platform": platform} for platform in platforms]
            index = {"schemaVersion": 2, "mediaType": INDEX_TYPE, "manifests": entries}
            manifest, kind = json.dumps(index).encode(), INDEX_TYPE
        self.call("PUT", f"/v2/{repository}/manifests/{tag}", manifest, **{"Content-Type": kind})
        return digest(manifest)

    def requests(self, text: str) -> list[str]:
        """The lines of the access log with this text."""
        return [line for line in self.log.read_text().splitlines() if text in line]
