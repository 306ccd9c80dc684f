"""What test_mistakes.py shares with other scenarios."""

import contextlib
import http.client
import subprocess
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from harness import IMAGE, PYTHON, LabCase, Result, eventually

Keys = dict[str, Any]
# The variables choose the release's behaviour.
APP = """
import os, socket, sys, time
print("loading the shop", file=sys.stderr, flush=True)
exec(os.environ.get("AT_START", ""))
os.environ["DATABASE_URL"]
def app(request, respond):
    status = os.environ.get("STATUS", "200 OK") if request["HTTP_HOST"].endswith(".test") else "400 Bad Host"
    respond(status, [])
    return [os.environ["RELEASE"].encode()]
"""
GUNICORN = f"{PYTHON} -Bm gunicorn --chdir / shop:app"
STOP_FIRST = {"deploy": {"update_config": {"order": "stop-first"}}}
NAMING_SECONDS = 15
# Starting Python and reading a log take this much longer while other labs run.
BUSY_SECONDS = 30


def command(address: str = ":8000", before: str = "", options: str = "") -> Keys:
    return {"command": ["sh", "-c", f"{before}\nexec {GUNICORN} -b {address} {options}"]}


def variables(**values: str) -> Keys:
    return {"environment": {"DATABASE_URL": "db", "RELEASE": "2"} | values}


@dataclass(frozen=True)
class Mistake:
    keys: Keys
    # In the deployment's output, and the first also in `status`.
    words: tuple[str, ...]
    # The exit codes of a first deployment and of an update. 3 is the timeout, which a slow start may need.
    codes: tuple[int, int] = (3, 2)
    shows_after_seconds: int = 0
    # Whether the task ends, so that an updated service goes back by itself.
    crashes: bool = True


class Site(LabCase):
    at_once, budget_seconds = 6, 150

    def file(self, keys: Keys, **others: Keys) -> Keys:
        web = {"image": IMAGE, "init": True, "volumes": ["/usr:/usr:ro"], "configs": ["shop.py"]}
        web |= command() | variables() | {"x-http": {"host": f"{self.name}.test", "port": 8000}} | keys
        return {"services": {"web": web, **others}, "configs": {"shop.py": {"content": APP}}}

    def visit(self) -> str:
        connection = http.client.HTTPConnection(self.bed.address("n1"), timeout=BUSY_SECONDS)
        with contextlib.closing(connection):
            try:
                # The front door repeats no POST, which would hide a loss.
                connection.request("POST", "/", headers={"Host": f"{self.name}.test"})
                answer = connection.getresponse()
                return f"{answer.status} {answer.read().decode()}"
            except (OSError, http.client.HTTPException) as error:
                return repr(error)

    @contextlib.contextmanager
    def visitors(self) -> Iterator[set[str]]:
        answers: set[str] = set()
        done = threading.Event()

        def keep_visiting() -> None:
            while not done.wait(0.1):
                answers.add(self.visit())

        thread = threading.Thread(target=keep_visiting)
        thread.start()
        try:
            yield answers
        finally:
            done.set()
            thread.join()

    def problems(self) -> str:
        found = self.bed.get("/swarm/problems")["Problems"]
        return str([one for one in found if one.get("Stack") == self.name or f"{self.name}_" in str(one)])

    def advice(self) -> str:
        return str([one for one in self.bed.get("/swarm/problems")["Advice"] if one.get("Stack") == self.name])

    def release(self, **keys: Any) -> None:
        self.deploy(self.file(variables(RELEASE="1") | keys))
        self.becomes(self.visit, "200 1")

    def tearDown(self) -> None:
        self.swarmctl("stack", "rm", self.name, must_succeed=False)

    def fail_with(self, mistake: Mistake, code: int, **keys: Any) -> None:
        limit = mistake.shows_after_seconds + NAMING_SECONDS + BUSY_SECONDS
        path = self.write("broken.yml", self.file(mistake.keys | keys))
        options = ("--resolve-image=never", "-c", path, f"--timeout={limit + 5 if code == 3 else 120}s")
        words = self.command("swarmctl", "stack", "deploy", *options, self.name)
        began, client, named = time.monotonic(), self.spawn(words, stderr=subprocess.STDOUT, text=True), ""
        while not all(word in named for word in mistake.words) and (line := client.stdout.readline()):
            named += line
        seconds = time.monotonic() - began
        print(f"{self._testMethodName}: named after {seconds:.1f} s:\n{named}")
        for word in mistake.words:
            self.assertIn(word, named)
        self.assertLess(seconds, limit)
        # A rollback replaces the update's problem with its own.
        expected = "rolled back" if mistake.crashes and code == 2 else mistake.words[0]
        eventually(lambda: self.assertIn(expected, self.problems()))
        rest = client.stdout.read()
        print(rest)
        self.assertEqual(client.wait(), code, rest)

    def at_first(self, mistake: Mistake) -> None:
        self.fail_with(mistake, mistake.codes[0])

    def in_update(self, mistake: Mistake) -> None:
        self.release(**STOP_FIRST)
        self.fail_with(mistake, mistake.codes[1], **STOP_FIRST)
        if mistake.codes[1] == 3:
            self.assertIn(f"service rollback {self.name}_web", self.swarmctl("status", must_succeed=False).stdout)
            self.swarmctl("service", "rollback", f"{self.name}_web")
        self.becomes(self.visit, "200 1")

    def beside_the_old_task(self, mistake: Mistake) -> None:
        self.release()
        with self.visitors() as answers:
            self.fail_with(mistake, mistake.codes[1])
        self.assertEqual(answers, {"200 1"})

    def succeed(self, file: Keys) -> Result:
        result = self.deploy(file, seconds=300)
        self.becomes(self.visit, "200 2")
        return result


DJANGO_APP = """
import os, threading, time
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, HttpResponseRedirect
from django.urls import path
MIDDLEWARE = ["django.middleware.security.SecurityMiddleware", "django.middleware.common.CommonMiddleware"]
ALLOWED_HOSTS, ROOT_URLCONF, SECRET_KEY, TIME_ZONE, USE_I18N = [".test"], "shop", "only for tests", "UTC", False
home = lambda request: HttpResponse(os.environ["RELEASE"])
exec(os.environ.get("AT_START", ""))
settings.configure(**{name: value for name, value in globals().items() if name.isupper()})
urlpatterns = [path("", home)]
app = get_wsgi_application()
"""
TO_HTTPS = "SECURE_SSL_REDIRECT = True"
