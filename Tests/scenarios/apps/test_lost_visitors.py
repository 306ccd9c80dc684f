"""Releases that turn away the visitors of a route, healthy ones that look alike, and published ports."""

import contextlib
import http.client
import unittest
from pathlib import Path

from mistakes import DJANGO_APP, TO_HTTPS, Keys, Site, variables
from peers.databases.cell import Cell

from harness import Result, eventually, slow

HOST_APP = """
import os
def app(request, respond):
    host, path = request["HTTP_HOST"].partition(":")[0], request["PATH_INFO"]
    respond("200 OK" if eval(os.environ.get("ADMITS", "True")) else "400 Bad Request", [])
    return [os.environ["RELEASE"].encode()]
"""


class Visited(Site):
    """The site is at a published port, unless a test gives it a route."""

    host, path, has_route = "shop.test", "/", False

    def file(self, keys: Keys, **others: Keys) -> Keys:
        entry = {} if self.has_route else {"x-http": [], "ports": [f"{self.port}:8000"]}
        return super().file(entry | keys, **others) | {"configs": {"shop.py": {"content": HOST_APP}}}

    def routed(self, **route: object) -> Keys:
        self.has_route, self.host = True, f"ann.{self.name}.test"
        return {"x-http": {"host": self.host, "port": 8000} | route}

    def visit(self) -> str:
        connection = http.client.HTTPConnection(self.bed.address("n1"), 80 if self.has_route else self.port, timeout=30)
        with contextlib.closing(connection):
            try:
                connection.request("POST", self.path, headers={"Host": self.host})
                answer = connection.getresponse()
                return f"{answer.status} {answer.read().decode()}"
            except (OSError, http.client.HTTPException) as error:
                return repr(error)

    def update(self, old: Keys, new: Keys, **keys: object) -> Result:
        first = self.deploy(self.file(variables(RELEASE="1", **old) | keys))
        self.assertNotIn("ALLOWED_HOSTS", first.output)
        self.becomes(self.visit, "200 1")
        with self.visitors() as self.answers:
            return self.deploy(self.file(variables(**new) | keys), must_succeed=False, seconds=240)

    def is_named(self, old: Keys, new: Keys, words: str, kind: str, **keys: object) -> None:
        """Without the request for a first answer, the update succeeds."""
        result = self.update(old, new, **keys | {"x-swarm-defaults": False})
        self.assertEqual((result.status, result.stderr.count(words)), (0, 1), result.output)
        eventually(lambda: self.assertIn(f"{kind}/{self.name}_web", self.advice()))


@unittest.skipUnless(Path("/usr/lib/python3/dist-packages/gunicorn").exists(), "there is no gunicorn: make test-deps")
class LostVisitors(Visited):
    def test_readiness_holds_a_refusal_at_a_port_back(self) -> None:
        probe = {"http": {"port": 8000, "path": "/", "headers": {"Host": self.host}}, "start_period": "10s"}
        keys = {"x-readiness": probe, "deploy": {"labels": {"swarm.stack.keep-visitors": "true"}}}
        result = self.update({}, {"ADMITS": "False"}, **keys)
        self.assertEqual((result.status, self.answers), (2, {"200 1"}), result.output)
        self.assertRegex(result.stderr, "keep-visitors has no effect.*x-readiness")

    def test_refusal_at_a_route_is_named_without_the_defaults(self) -> None:
        self.is_named({}, {"ADMITS": "False"}, "previous version served with 400", "refused-host", **self.routed())

    def still_deploys(self, admits: str, route: Keys) -> None:
        """The node's request is one that no visitor sends."""
        result = self.update({}, {"ADMITS": admits}, **route)
        self.assertEqual(result.status, 0, result.output)
        self.becomes(self.visit, "200 2")
        self.assertIn("with 400", result.stderr)

    @slow
    def test_wildcard_whose_tenants_do_not_include_www(self) -> None:
        self.still_deploys("host.startswith('ann.')", self.routed(host=f"*.{self.name}.test"))

    @slow
    def test_api_behind_a_stripped_path_that_refuses_its_root(self) -> None:
        self.path = "/api/items"
        self.still_deploys("path == '/items'", self.routed(path="/api", strip_path=True))


def hosts(names: str, code: str = "") -> Keys:
    return {"ALLOWED_HOSTS": names, "AT_START": f"ALLOWED_HOSTS = os.environ['ALLOWED_HOSTS'].split(','); {code}"}


class DjangoSite(Visited, Cell):
    budget_seconds = 400

    def file(self, keys: Keys, **others: Keys) -> Keys:
        self.build("notes:1")
        web = {"image": "notes:1", "volumes": [], "entrypoint": "python3 -Bm gunicorn --chdir / -b :8000"}
        file = super().file(web | {"command": "shop:app"} | keys, **others)
        return file | {"configs": {"shop.py": {"content": DJANGO_APP}}}


@slow
class DjangoAtARoute(DjangoSite):
    def test_redirect_to_itself_is_named(self) -> None:
        self.is_named(hosts("*"), hosts("*", TO_HTTPS), "SECURE_PROXY_SSL_HEADER", "redirect-loop", **self.routed())
