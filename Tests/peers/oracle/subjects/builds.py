"""Images from Dockerfiles and from archives that other programs have made."""

import gzip
import hashlib
import io
import json
import random
import tarfile
from typing import Any

from session import Session

from .common import IMAGE, REGISTRY, archive, json_lines, only

BUILT = f"{REGISTRY}/built:1"


def outcome(api: Session, title: str, request: str, body: bytes) -> None:
    """Records whether a request has made the image. A failure may come as a status, or in the stream of messages."""
    answer = api.send(request, body)
    failed = not answer.ok or any("error" in line for line in json_lines(answer.body))
    image = api.send(f"GET /images/{BUILT}/json")
    settings = only("Config.Env", "Config.Cmd", "Config.Labels", "Config.ExposedPorts")(image.body) if image.ok else {}
    api.note(title, {"failed": failed} if failed else {"failed": failed, "image": settings})
    api.send(f"DELETE /images/{BUILT}?force=1")


def classic(api: Session) -> None:
    whole = gzip.compress(archive({"file": random.Random(1).randbytes(200_000)}))
    files = {"whole.tgz": whole, "damaged.tgz": whole[:100_000]}
    api.must("POST /networks/create", {"Name": "builds"})
    for case, (steps, query) in {
        "settings": ('ARG A\nENV B=$A\nLABEL a=1\nEXPOSE 80\nCMD ["true"]', "&buildargs=%7B%22A%22:%221%22%7D"),
        "archive": ("ADD whole.tgz /x/\nRUN test -f /x/file\nCMD true", "&networkmode=none"),
        "damaged archive": ("ADD damaged.tgz /x/", ""),
        "missing file": ("COPY missing /x", ""),
        "failing step": ("RUN false", "&networkmode=none"),
        "unknown instruction": ("FETCH x", ""),
        "missing stage": ("CMD true", "&target=missing"),
        "missing Dockerfile": ("CMD true", "&dockerfile=missing"),
        "own network": ("RUN true\nCMD true", "&networkmode=builds"),
    }.items():
        context = archive({"Dockerfile": f"FROM {IMAGE}\n{steps}\n".encode()} | files)
        outcome(api, f"POST /build: {case}", f"POST /build?t={BUILT}&forcerm=1{query}", context)
    api.must("DELETE /networks/builds")


def load(api: Session) -> None:
    layer = archive({"file": b"x"})
    config: dict[str, Any] = {
        "architecture": api.must("GET /version")["Arch"],
        "os": "linux",
        "config": {"Cmd": ["true"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    index = {
        "config.json": json.dumps(config).encode(),
        "manifest.json": json.dumps(
            [{"Config": "config.json", "RepoTags": [BUILT], "Layers": ["1/layer.tar"]}]
        ).encode(),
    }
    linked = io.BytesIO(archive(index | {"blob.tar": layer}))
    with tarfile.open(fileobj=linked, mode="a") as tar:
        link = tarfile.TarInfo("1/layer.tar")
        link.type, link.linkname = tarfile.SYMTYPE, "../blob.tar"
        tar.addfile(link)
    for case, body in {
        "plain layer": archive(index | {"1/layer.tar": layer}),
        "compressed layer": archive(index | {"1/layer.tar": gzip.compress(layer)}),
        "layer as a link": linked.getvalue(),
        "wrong layer": archive(index | {"1/layer.tar": archive({"other": b"y"})}),
        "missing layer": archive(index),
    }.items():
        outcome(api, f"POST /images/load: {case}", "POST /images/load?quiet=1", body)
