"""Releases that turn visitors away where no route of the edition names their host, and healthy ones that look alike."""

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

    def file(self, keys: Keys, has_edition: bool = False, **others: Keys) -> Keys:
        entry = {} if self.has_route else {"x-http": [], "ports": [f"{self.port}:8000"]}
        return super().file(entry | keys, has_edition, **others) | {"configs": {"shop.py": {"content": HOST_APP}}}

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

    def update(self, old: Keys, new: Keys, has_edition: bool, **keys: object) -> Result:
        first = self.deploy(self.file(variables(RELEASE="1", **old) | keys, has_edition))
        self.assertNotIn("ALLOWED_HOSTS", first.output)
        self.becomes(self.visit, "200 1")
        with self.visitors() as self.answers:
            return self.deploy(self.file(variables(**new) | keys, has_edition), must_succeed=False, seconds=240)

    def is_named(self, old: Keys, new: Keys, words: str, kind: str, has_edition: bool = False, **keys: object) -> None:
        result = self.update(old, new, has_edition, **keys)
        self.assertEqual((result.status, result.stderr.count(words)), (0, 1), result.output)
        eventually(lambda: self.assertIn(f"{kind}/{self.name}_web", self.advice()))

    def is_held(self, old: Keys, new: Keys, words: str) -> None:
        result = self.update(old, new, has_edition=True)
        self.assertEqual((result.status, self.answers), (2, {"200 1"}), result.output)
        self.assertRegex(result.stderr, f"previous version served .*{words}.*x-readiness: {{tcp: 8000}}")

    def is_green(self, old: Keys, new: Keys, has_edition: bool = True, **keys: object) -> None:
        result = self.update(old, new, has_edition, **keys)
        self.assertEqual(result.status, 0, result.output)
        self.assertNotRegex(result.output + self.advice(), "ALLOWED_HOSTS|redirect")


@unittest.skipUnless(Path("/usr/lib/python3/dist-packages/gunicorn").exists(), "there is no gunicorn: make test-deps")
class LostVisitors(Visited):
    def test_refusal_at_a_port_is_named(self) -> None:
        self.is_named({}, {"ADMITS": "False"}, "previous version served with 400", "refused-host", has_edition=True)

    def test_refusal_at_a_port_fails_with_the_edition(self) -> None:
        self.is_held({"ALLOWED_HOSTS": self.host}, {"ALLOWED_HOSTS": "", "ADMITS": "False"}, "ALLOWED_HOSTS")

    def test_site_that_admits_only_its_own_name(self) -> None:
        self.is_green(*[{"ADMITS": "host == 'shop.test'"}] * 2)
        self.becomes(self.visit, "200 2")

    @slow
    def test_refusal_at_a_route_is_named_without_the_edition(self) -> None:
        self.is_named({}, {"ADMITS": "False"}, "previous version served with 400", "refused-host", **self.routed())

    def still_deploys(self, admits: str, route: Keys) -> None:
        """The edition's request is one that no visitor sends."""
        result = self.update({}, {"ADMITS": admits}, True, **route)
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


def in_code(name: str, code: str = "") -> Keys:
    return {"AT_START": f"ALLOWED_HOSTS = ['{name}']; {code}"}


class DjangoSite(Visited, Cell):
    budget_seconds = 400

    def file(self, keys: Keys, has_edition: bool = False, **others: Keys) -> Keys:
        self.build("notes:1")
        web = {"image": "notes:1", "volumes": [], "entrypoint": "python3 -Bm gunicorn --chdir / -b :8000"}
        file = super().file(web | {"command": "shop:app"} | keys, has_edition, **others)
        return file | {"configs": {"shop.py": {"content": DJANGO_APP}}}


@slow
class DjangoAtAPort(DjangoSite):
    def test_misspelt_name_is_named(self) -> None:
        old, new = hosts("localhost,shop.test"), hosts("localhost,shpo.test")
        self.is_named(old, new, "ALLOWED_HOSTS", "refused-host", has_edition=True)

    def test_misspelt_name_looks_like_a_move(self) -> None:
        self.is_named(hosts("shop.test"), hosts("shpo.test"), "ALLOWED_HOSTS", "refused-host", has_edition=True)

    def test_space_in_the_list_is_held(self) -> None:
        self.is_held(hosts("shop.test"), hosts("new.test, shop.test"), "ALLOWED_HOSTS")

    def test_stored_name_is_held(self) -> None:
        self.swarmctl("stack", "env", "set", self.name, "HOSTS=shop.test")
        self.is_held(hosts("${HOSTS}"), hosts("${HOSTS}", "ALLOWED_HOSTS = ['localhost']"), "ALLOWED_HOSTS")

    def test_lost_variable_is_held(self) -> None:
        self.is_held(hosts("*"), hosts(""), "ALLOWED_HOSTS")

    def test_redirect_to_itself_at_a_route_is_named(self) -> None:
        self.is_named(hosts("*"), hosts("*", TO_HTTPS), "SECURE_PROXY_SSL_HEADER", "redirect-loop", **self.routed())

    def test_redirect_to_itself_is_held(self) -> None:
        self.is_held(in_code("*"), in_code("*", TO_HTTPS), "SECURE_PROXY_SSL_HEADER")

    def test_first_list_of_names_deploys_with_a_warning(self) -> None:
        self.is_named(hosts("*"), hosts("shop.test"), "ALLOWED_HOSTS", "refused-host", has_edition=True)
        self.becomes(self.visit, "200 2")

    def test_shorter_list_of_names(self) -> None:
        self.is_green(hosts("localhost,old.test,shop.test"), hosts("shop.test"))

    def test_new_login(self) -> None:
        self.is_green(hosts("shop.test"), hosts("shop.test", "home = lambda request: HttpResponseRedirect('/login/')"))

    def test_redirect_that_trusts_a_proxy(self) -> None:
        trust = "SECURE_PROXY_SSL_HEADER = ('HTTP_X_FORWARDED_PROTO', 'https')"
        self.is_green(hosts("shop.test"), hosts("shop.test", f"{TO_HTTPS}; {trust}"))


@slow
class GoodUpdatesAtAPort(DjangoSite):
    """Updates with the edition that refuse a former name on purpose."""

    def moves(self, old: Keys, new: Keys, way_out: Keys | None = None) -> None:
        self.deploy(self.file(variables(RELEASE="1", **old), has_edition=True))
        # A version that is still loading has no answer to compare with.
        eventually(lambda: self.assertRegex(self.visit(), "^[24]00 "))
        keys = variables(**new)
        result = self.deploy(self.file(keys, has_edition=True), must_succeed=way_out is None, seconds=240)
        print(f"{self._testMethodName}: exit code {result.status}")
        if way_out and result.status != 0:
            self.assertIn("set x-readiness: {tcp: 8000}", result.stderr)
            self.deploy(self.file(keys | way_out, has_edition=True))
        self.becomes(self.visit, "200 2")

    def test_first_name_in_the_code(self) -> None:
        self.moves(in_code("*"), in_code("shop.test"))

    def test_variable_gives_way_to_the_code(self) -> None:
        self.moves(hosts("*"), in_code("shop.test"))

    def test_first_name_after_localhost(self) -> None:
        self.moves(hosts("localhost"), hosts("shop.test"))

    def test_corrected_name(self) -> None:
        self.moves(hosts("shpo.test"), hosts("shop.test"))

    def test_move_into_the_code_that_looks_like_a_lost_variable(self) -> None:
        self.moves(hosts("old.test"), in_code("shop.test"), way_out={"x-readiness": {"tcp": 8000}})
