"""Values and views that several subjects use."""

import copy
import io
import json
import struct
import tarfile
from collections.abc import Callable, Iterator
from typing import Any

# No registry listens here. If a daemon tried to pull, it would only reach its own loopback interface.
REGISTRY = "127.0.0.1:5000"
LIVE_REGISTRY = "127.0.0.1:5001"
IMAGE = f"{REGISTRY}/box:1"
MISSING_IMAGE = f"{REGISTRY}/missing:1"
SECOND = 1_000_000_000
MIB = 1 << 20
# A program that ends at SIGTERM, even as process 1.
IDLE = ["sh", "-c", "trap 'exit 3' TERM; echo out; echo err >&2; sleep 1000 & wait"]
CONTAINER = "TaskTemplate.ContainerSpec"


def changed(value: Any, changes: dict[str, Any]) -> Any:
    """Returns a copy with the fields at these dotted paths replaced. None removes a field."""
    result = copy.deepcopy(value)
    for path, item in changes.items():
        *parents, last = path.split(".")
        place = result
        for key in parents:
            place = place.setdefault(key, {})
        if item is None:
            place.pop(last, None)
        else:
            place[last] = copy.deepcopy(item)
    return result


def setting(changes: dict[str, Any]) -> Callable[[Any], Any]:
    return lambda spec: changed(spec, changes)


def only(*paths: str) -> Callable[[Any], Any]:
    """A view of the fields at these dotted paths."""

    def find(value: Any, path: str) -> Any:
        for key in path.split("."):
            value = value.get(key) if isinstance(value, dict) else None
        return value

    return lambda body: changed({}, {path: find(body, path) for path in paths})


def status_only(_: Any) -> None:
    """A view that leaves nothing to compare except the status."""


def spec_names(body: Any) -> list[str]:
    return sorted(item["Spec"]["Name"] for item in body)


def service(name: str, changes: dict[str, Any] | None = None) -> Any:
    """A service without replicas."""
    spec = {"Name": name, "TaskTemplate": {"ContainerSpec": {"Image": IMAGE}}, "Mode": {"Replicated": {"Replicas": 0}}}
    return changed(spec, changes or {})


def container(changes: dict[str, Any] | None = None) -> Any:
    return changed({"Image": IMAGE, "Cmd": IDLE, "HostConfig": {"NetworkMode": "none"}}, changes or {})


def frames(body: bytes) -> Iterator[tuple[str, str]]:
    """The stream and the text of each frame."""
    while body:
        stream, length = struct.unpack(">BxxxI", body[:8])
        yield "stdout" if stream == 1 else "stderr", body[8 : 8 + length].decode(errors="backslashreplace")
        body = body[8 + length :]


def streams(body: bytes) -> dict[str, str]:
    """A view of framed output, by stream: the order between the two is not defined."""
    output = {"stdout": "", "stderr": ""}
    for stream, text in frames(body):
        output[stream] += text
    return output


def json_lines(body: Any) -> list[Any]:
    return [json.loads(line) for line in body.splitlines()] if isinstance(body, bytes) else [body]


def archive(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
    return buffer.getvalue()


def members(body: bytes) -> list[str]:
    with tarfile.open(fileobj=io.BytesIO(body)) as tar:
        return sorted(f"{member.name} {member.mode & 0o7777:o} {member.uid} {member.size}" for member in tar)
