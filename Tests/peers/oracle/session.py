"""Sends requests to one daemon, and records the answers in a form that can be compared with another daemon's."""

import contextlib
import http.client
import json
import re
import time
import urllib.parse
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from cluster import UnixConnection

VERSION = "1.41"
WAIT_TIMEOUT_SECONDS = 60
POLL_INTERVAL_SECONDS = 0.05
ID = re.compile(r"\b(?:[0-9a-f]{64}|[0-9a-z]{25}|[0-9a-z]{12})\b")
# Go's zero time, in the year 1, means "never" and is compared.
TIME = re.compile(r"\b[12]\d{3}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)")


@dataclass
class Answer:
    status: int
    # Parsed JSON, or else bytes.
    body: Any
    headers: dict[str, str] = field(default_factory=dict)
    # Patterns of the fields whose values depend on the machine or the moment. Only their types are compared.
    varying: Sequence[str] = ()
    # The body as it was sent: its HTTP chunks, or one piece if it has a length.
    chunks: Sequence[bytes] = ()

    @property
    def ok(self) -> bool:
        return self.status < 300


@dataclass
class Transcript:
    answers: dict[str, Answer] = field(default_factory=dict)
    # Why subjects ended early.
    errors: list[str] = field(default_factory=list)


def filtered(path: str, filters: Any) -> str:
    return f"{path}{'&' if '?' in path else '?'}filters={urllib.parse.quote(json.dumps(filters))}"


def read_chunks(response: http.client.HTTPResponse) -> list[bytes]:
    if not response.chunked or response.length == 0:
        return [response.read()]
    chunks = []
    while size := int(response.fp.readline(), 16):
        chunks.append(response.fp.read(size))
        response.fp.readline()
    return chunks


class Session:
    def __init__(self, socket: str, archive: bytes) -> None:
        self.socket = socket
        # The root directory of the image that containers and tasks run.
        self.archive = archive
        self.transcript = Transcript()
        self.names: dict[str, str] = {}

    def send(self, request: str, body: Any = None) -> Answer:
        """Sends `METHOD /path` without recording it. A body of bytes is sent as it is."""
        method, path = request.split(" ", 1)
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        is_archive = isinstance(body, bytes) and b"ustar" in body[:512]
        headers = {"Content-Type": "application/x-tar" if is_archive else "application/json"}
        if "/push" in path:
            # Docker demands credentials, which may be empty.
            headers["X-Registry-Auth"] = "e30="
        with contextlib.closing(UnixConnection(self.socket)) as connection:
            # A daemon may refuse a request before it has read the body.
            with contextlib.suppress(BrokenPipeError, ConnectionResetError):
                connection.request(method, path if re.match(r"/v\d", path) else f"/v{VERSION}{path}", data, headers)
            response = connection.getresponse()
            chunks = read_chunks(response)
        content: Any = b"".join(chunks)
        if content and response.headers.get_content_type() == "application/json":
            with contextlib.suppress(ValueError):
                content = json.loads(content)
        received = {name.lower(): value for name, value in response.getheaders()}
        return Answer(response.status, content, received, chunks=chunks)

    def must(self, request: str, body: Any = None) -> Any:
        """Sends a request that only prepares others, and returns the answer's body."""
        answer = self.send(request, body)
        if not answer.ok:
            raise RuntimeError(f"{request}: {answer.status} {answer.body}")
        return answer.body

    def until(self, request: str, condition: Callable[[Any], Any]) -> Any:
        """Repeats a read until its body meets the condition, and returns that body."""
        deadline = time.monotonic() + WAIT_TIMEOUT_SECONDS
        while True:
            answer = self.send(request)
            with contextlib.suppress(KeyError, IndexError):
                if answer.ok and condition(answer.body):
                    return answer.body
            if time.monotonic() > deadline:
                raise TimeoutError(f"{request} still answers {answer.status} {str(answer.body)[:1000]}")
            time.sleep(POLL_INTERVAL_SECONDS)

    def name(self, identifier: str, name: str) -> str:
        """Makes an id appear as `<name>` in the transcript, and returns the id."""
        digits = identifier.removeprefix("sha256:")
        self.names |= {digits: f"<{name}>", digits[:12]: f"<{name}:12>"}
        return identifier

    def placeholder(self, word: str) -> str:
        is_plain_word = len(word) == 12 and not re.fullmatch("[0-9a-f]+", word)
        return self.names.get(word, word if is_plain_word else "<id>")

    def neutral(self, value: Any) -> Any:
        """Replaces ids and times, which differ between any two daemons."""
        if isinstance(value, bytes):
            value = value.decode(errors="replace")
        if isinstance(value, str):
            return TIME.sub("<time>", ID.sub(lambda found: self.placeholder(found[0]), value))
        if isinstance(value, dict):
            return {self.neutral(key): self.neutral(item) for key, item in value.items()}
        return [self.neutral(item) for item in value] if isinstance(value, list) else value

    def record(
        self,
        request: str,
        answer: Answer,
        case: str = "",
        *,
        view: Callable[[Any], Any] | None = None,
        varying: Sequence[str] = (),
        says: str = "",
    ) -> Answer:
        """`view` selects what is compared of a success. `says` is a phrase that clients look for in an error."""
        title = self.neutral(f"{request}: {case}" if case else request)
        if title in self.transcript.answers:
            raise ValueError(f"two requests are called {title}")
        body = view(answer.body) if view and answer.ok else answer.body
        if says and isinstance(body, dict) and not answer.ok:
            body = body | {"phrase": says if says in body.get("message", "") else body.get("message")}
        self.transcript.answers[title] = Answer(answer.status, self.neutral(body), varying=varying)
        return answer

    def ask(self, request: str, body: Any = None, case: str = "", **options: Any) -> Answer:
        """Sends a request and records its answer, with the options of `record`."""
        return self.record(request, self.send(request, body), case, **options)

    def note(self, title: str, effect: Any) -> None:
        self.record(title, Answer(200, effect))

    def create(self, request: str, body: Any, name: str) -> str:
        """Creates an object that later requests need, and returns its id."""
        answer = self.ask(request, body, "" if request.endswith(f"={name}") else name)
        if not answer.ok:
            raise RuntimeError(f"{request}: {answer.status} {answer.body}")
        return self.name(answer.body.get("ID") or answer.body["Id"], name)

    def attempt(
        self, kind: str, body: Any, case: str, view: Callable[[Any], Any] | None = None, query: str = ""
    ) -> None:
        """Tries to create an object, and removes it again. `view` selects what is compared of the stored object."""
        request = f"POST /{kind}/create{query}"
        answer = self.send(request, body)
        if not answer.ok:
            self.record(request, answer, case)
            return
        path = f"/{kind}/{answer.body.get('ID') or answer.body.get('Id') or answer.body['Name']}"
        stored = view(self.must(f"GET {path}{'/json' if kind == 'containers' else ''}")) if view else {}
        self.record(request, Answer(answer.status, stored), case)
        self.must(f"DELETE {path}{'?v=1' if kind == 'containers' else ''}")

    def update(self, path: str, change: Callable[[Any], Any], case: str, query: str = "") -> Answer:
        """Posts a changed spec, and retries if the daemon itself has written the object in between."""
        deadline = time.monotonic() + WAIT_TIMEOUT_SECONDS
        while True:
            found = self.must(f"GET {path}")
            answer = self.send(f"POST {path}/update?version={found['Version']['Index']}{query}", change(found["Spec"]))
            if answer.ok or "out of sequence" not in str(answer.body) or time.monotonic() > deadline:
                return self.record(f"POST {path}/update", answer, case)

    def select(self, path: str, names: Callable[[Any], list[str]], *filters: str) -> None:
        """Records which objects each filter selects. A filter is one or more `KEY=VALUE`, separated by spaces."""
        for text in filters:
            terms: dict[str, dict[str, bool]] = {}
            for term in text.split(" "):
                key, value = term.split("=", 1)
                terms.setdefault(key, {})[value] = True
            self.record(
                f"GET {path}",
                self.send(f"GET {filtered(path, terms)}"),
                text,
                view=lambda body: {"selection": " ".join(sorted(self.neutral(names(body))))},
            )
