"""The bytes of streams. Clients parse each line, each frame, or even each HTTP chunk by itself."""

import json
import re
import time
from typing import Any

from session import Answer, Session, filtered

from .common import CONTAINER, IMAGE, LIVE_REGISTRY, archive, container, frames, service
from .tasks import settled

SENT = f"{LIVE_REGISTRY}/sent"
OUTPUTS = {
    "lines": r"printf 'one\n\ntwo\r\n\303\244\n'; echo err >&2",
    "no line end": "printf last",
    "long line": r"head -c 20000 /dev/zero | tr '\0' x; echo",
}
# Whether these appear depends on the speed of a transfer.
PASSING = ("Waiting", "Downloading", "Verifying Checksum", "Extracting", "Pushing")


def shortened(text: str) -> str:
    """Shortens long lines, and keeps the width of times, at which clients cut them off."""
    text = re.sub(r"\d{4}-[\d-]+T[\d:.]+Z", lambda found: f"<time:{len(found[0])}>", text)
    return re.sub("x{100,}", lambda found: f"<{len(found[0])} x>", text)


def note_log(api: Session, request: str, case: str) -> None:
    answer = api.send(request)
    seen: dict[str, Any] = {"stdout": [], "stderr": []}
    for stream, text in frames(answer.body):
        seen[stream].append(shortened(text))
    seen["type"] = answer.headers.get("content-type")
    seen["a chunk per frame"] = all(len(chunk) == 8 + int.from_bytes(chunk[4:8]) for chunk in answer.chunks)
    api.record(request, Answer(answer.status, seen), case)


def logs(api: Session) -> None:
    begun = int(time.time())
    for case, script in (OUTPUTS | {"terminal": OUTPUTS["lines"]}).items():
        definition = container({"Cmd": ["sh", "-c", script], "Tty": case == "terminal"})
        api.must("POST /containers/create?name=talker", definition)
        api.must("POST /containers/talker/start")
        api.must("POST /containers/talker/wait")
        for query in ("", "&timestamps=1&follow=1"):
            request = f"GET /containers/talker/logs?stdout=1&stderr=1{query}"
            if case == "terminal":
                api.ask(request, case=case, view=lambda body: shortened(body.decode()))
            else:
                note_log(api, request, case)
        api.must("DELETE /containers/talker")
    events = filtered(f"GET /events?since={begun}&until={time.time():.9f}", {"container": ["talker"]})
    note_messages(api, "events", events)


def service_logs(api: Session) -> None:
    for number, (case, script) in enumerate(OUTPUTS.items()):
        name = f"talker{number}"
        job = {f"{CONTAINER}.Args": ["sh", "-c", script], "Mode": {"ReplicatedJob": {}}}
        api.must("POST /services/create", service(name, job))
        settled(api, name, "complete")
        for query in ("", "&timestamps=1&details=1"):
            note_log(api, f"GET /services/{name}/logs?stdout=1&stderr=1{query}", case)
        api.must(f"DELETE /services/{name}")


def parsed(text: bytes) -> Any:
    try:
        return json.loads(text)
    except ValueError:
        return None


def field_names(message: Any) -> list[str]:
    inner = [f"{key}.{name}" for key in ("aux", "errorDetail") for name in message.get(key, {})]
    return sorted([*message, *inner])


def note_messages(api: Session, case: str, request: str, body: Any = None) -> None:
    """Records how a stream of JSON is framed, and the fields of each kind of message."""
    answer = api.send(request, body)
    lines = b"".join(answer.chunks).splitlines(keepends=True)
    kinds = {
        f"{re.sub('[0-9]+$', 'N', api.neutral(message.get('status', '')))} ({' '.join(field_names(message))})"
        for message in filter(None, map(parsed, lines))
        if message.get("status") not in PASSING
    }
    seen = {
        "type": answer.headers.get("content-type"),
        "chunked": "transfer-encoding" in answer.headers,
        "line ends": sorted({line[len(line.rstrip()) :] for line in lines}),
        "a message per line": all(map(parsed, lines)),
        "a message per chunk": all(map(parsed, answer.chunks)),
        "empty messages": any(parsed(line) == {"stream": ""} for line in lines),
        "kinds": dict.fromkeys(sorted(kinds), True),
    }
    api.record("stream", Answer(answer.status, seen), case)


def builds(api: Session) -> None:
    for case, (step, query) in {
        "build": ("seq 20; sleep 3", ""),
        "quiet build": ("sleep 3", "&q=1"),
        "failing build": ("exit 3", ""),
    }.items():
        context = archive({"Dockerfile": f"FROM {IMAGE}\nRUN {step}\n".encode()})
        note_messages(api, case, f"POST /build?t={SENT}:1&networkmode=none&forcerm=1{query}", context)
        api.send(f"DELETE /images/{SENT}:1")


def transfers(api: Session) -> None:
    note_messages(api, "import", f"POST /images/create?fromSrc=-&repo={SENT}:1", archive({"sent": b"x"}))
    for case in ("push", "push again"):
        note_messages(api, case, f"POST /images/{SENT}/push?tag=1")
    api.must(f"DELETE /images/{SENT}:1")
    for case in ("pull", "pull again"):
        note_messages(api, case, f"POST /images/create?fromImage={SENT}&tag=1")
    api.ask(f"POST /images/create?fromImage={SENT}&tag=2", says="manifest unknown")
    api.must(f"POST /images/{SENT}:1/tag?repo={SENT}&tag=2")
    saved = api.must(f"GET /images/get?names={SENT}:1&names={SENT}:2")
    for case, query in {"load": "quiet=0", "load quietly": "quiet=1"}.items():
        note_messages(api, case, f"POST /images/load?{query}", saved)
    for tag in (1, 2):
        api.must(f"DELETE /images/{SENT}:{tag}")
