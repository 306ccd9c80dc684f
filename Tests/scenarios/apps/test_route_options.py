"""Compression, sticky cookies and redirects, and the ordinary requests that the front door must not harm."""

import contextlib
import gzip
import http.client
import json
import time
import zlib
from collections.abc import Iterator

from web_peer import LINE, PAGE

from harness import IMAGE, PYTHON, SUPPORT, TIMEOUT_SECONDS, LabCase, eventually, run

HSTS = "Strict-Transport-Security"
GZIP = {"Accept-Encoding": "gzip"}
BODY_BYTES = 200_000
REDIRECTS = {"/old": "/new%20one", "/old/*": "/*", "/old/shop/*": "https://shop.example/a/* 302", "/q": "/?a='$b'"}
ROUTES = [
    {"host": "site.test", "redirect_from": "www.site.test", "redirects": REDIRECTS, "headers": {HSTS: "max-age=9"}},
    {"host": "plain.test", "compress": False},
    {"host": "sticky.test", "sticky": True},
    {"host": "upload.test", "max_body": BODY_BYTES, "forward_auth": "http://web:80/", "certificate": "none"},
    {"host": "rate.test", "rate": "5/s"},
    {"host": "login.test", "auth": "users", "certificate": "none"},
    {"host": "bug.test"},
]
VERSIONS = ("--http1.1", "--http2-prior-knowledge")


class RouteOptions(LabCase):
    managers, budget_seconds = 2, 60

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        users = cls.bed.work / "users"
        users.write_text("".join(run("htpasswd", "-nbBC", "10", name, name * 2).stdout for name in ("ann", "bob")))
        web = {
            "image": IMAGE,
            "init": True,
            "command": [PYTHON, "-BES", "/peer.py"],
            "volumes": ["/usr:/usr:ro", f"{SUPPORT / 'web_peer.py'}:/peer.py:ro"],
            "deploy": {"replicas": 3, "update_config": {"monitor": "100ms"}},
            "x-http": [route | {"port": 80} for route in ROUTES],
        }
        model = {"services": {"web": web}, "secrets": {"users": {"file": str(users)}}}
        stack = cls.bed.work / "door.yml"
        stack.write_text(json.dumps(model).replace("$", "$$"))
        run(cls.lab.swarmctl, "-H", cls.bed.socket(), "stack", "deploy", "--resolve-image=never", "-c", stack, "door")

    @contextlib.contextmanager
    def request(self, host: str, path: str = "/", method: str = "GET") -> Iterator[http.client.HTTPResponse]:
        with contextlib.closing(http.client.HTTPConnection(self.bed.address("n1"), timeout=TIMEOUT_SECONDS)) as door:
            door.request(method, path, headers={"Host": host} | GZIP)
            yield door.getresponse()

    def curl(self, url: str, *options: object, node: str = "n1") -> list[str]:
        door = ("--noproxy", "*", "--connect-to", f"::{self.bed.address(node)}:")
        return self.execute("curl", "-s", *door, *options, url).stdout.split()

    def statuses(self, url: str, *options: object) -> list[str]:
        return self.curl(url, "-o", "/dev/null", "-w", "%{http_code} ", *options)

    def await_tasks(self, host: str, count: int) -> None:
        def check() -> None:
            for node in self.nodes:
                self.assertEqual(len(set(self.curl(f"http://{host}/[1-20]", node=node))), count)

        eventually(check)

    def tasks_of(self, visitor: int) -> set[str]:
        """The tasks that a visitor meets at all nodes and with all versions of HTTP."""
        jar = ("-b", f"jar{visitor}", "-c", f"jar{visitor}")
        return {self.curl("http://sticky.test", *jar, way, node=node)[0] for node in self.nodes for way in VERSIONS}

    def test_a_cookie_keeps_its_task_at_all_entry_nodes(self) -> None:
        self.await_tasks("sticky.test", 3)
        met = [self.tasks_of(visitor) for visitor in range(4)]
        self.assertEqual([len(tasks) for tasks in met], [1] * 4)
        self.assertGreater(len(set.union(*met)), 1)

    def test_an_export_keeps_the_options_of_labels(self) -> None:
        labels = {
            "traefik.enable": "true",
            "traefik.http.routers.a.rule": "Host(`old.test`)",
            "traefik.http.routers.a.middlewares": "zip",
            "traefik.http.middlewares.zip.compress": "true",
            "traefik.http.services.a.loadbalancer.server.port": "80",
            "traefik.http.services.a.loadbalancer.sticky.cookie": "true",
        }
        web = {"image": IMAGE, "deploy": {"replicas": 0, "labels": labels}}
        self.deploy({"x-http": "traefik", "services": {"web": web}})
        exported = self.write("export.yml", self.swarmctl("stack", "export", self.name).stdout)
        self.assertIn("swarm.http-option.compress", exported.read_text())
        again = self.swarmctl("stack", "deploy", "--resolve-image=never", "--strict", "-c", exported, self.name)
        self.assertIn("Unchanged", again.output)
        self.assertIn("old.test", self.swarmctl("http", "ls", must_succeed=False).stdout)
        self.swarmctl("service", "update", "--no-http", f"{self.name}_web")
        self.assertNotIn("old.test", self.swarmctl("http", "ls", must_succeed=False).stdout)

    def test_pages_are_compressed_unasked(self) -> None:
        with self.request("site.test", "/page") as answer:
            self.assertEqual(gzip.decompress(answer.read()), PAGE)
        with self.request("plain.test", "/page") as answer:
            self.assertEqual(answer.read(), PAGE)

    def test_a_task_gets_back_its_own_tag_of_a_compressed_page(self) -> None:
        for own in ('"v1"', 'W/"v1"'):
            with self.request("site.test", "/tagged?" + own) as answer:
                self.assertEqual(answer.getheader("Content-Encoding"), "gzip")
                tag = answer.getheader("ETag")
            conditions = ("-H", f"If-Match: {tag}", "-H", f"If-None-Match: {tag},{tag}")
            self.assertEqual(self.curl("http://site.test/tagged", *conditions), [own, f"{own},{own}"])

    def test_a_line_of_a_stream_arrives_before_the_next(self) -> None:
        for kind in ("text/event-stream", "text/plain", "application/json", "application/x-ndjson"):
            with self.request("site.test", "/stream?" + kind) as answer:
                piece = answer.read1()
                if kind != "text/event-stream" and answer.getheader("Content-Encoding"):
                    piece = zlib.decompressobj(wbits=31).decompress(piece)
                self.assertEqual(piece, LINE, kind)

    def test_redirects_keep_the_query_and_have_the_headers(self) -> None:
        for target, status, location in (
            (("site.test", "/old?a=%20"), 301, "/new%20one?a=%20"),
            (("site.test", "/old", "POST"), 308, "/new%20one"),
            (("site.test", "/old//other.test/a"), 301, "/other.test/a"),
            (("site.test", "/old/shop/b?c"), 302, "https://shop.example/a/b?c"),
            (("site.test", "/q?c"), 301, "/?a='$b'"),
            (("site.test", "/older"), 200, None),
            (("www.site.test", "/a?b"), 308, "http://site.test/a?b"),
        ):
            with self.request(*target) as answer:
                found = (answer.status, answer.getheader("Location"), answer.getheader(HSTS))
                self.assertEqual(found, (status, location, "max-age=9"))

    def test_a_body_of_unknown_length_passes_up_to_its_limit(self) -> None:
        for version in VERSIONS:
            upload = ("http://upload.test/", version, "-H", "Transfer-Encoding: chunked", "-H", "Expect:", "-T")
            for size in (1, BODY_BYTES):
                self.assertEqual(self.curl(*upload, self.write("body", "a" * size)), [str(size)])
        # The upload has no end, so that no unread byte turns the answer into a reset.
        with contextlib.closing(http.client.HTTPConnection(self.bed.address("n1"), timeout=TIMEOUT_SECONDS)) as door:
            body = b"%x\r\n" % (BODY_BYTES + 1) + b"a" * (BODY_BYTES + 1)
            door.request("PUT", "/", body, {"Host": "upload.test", "Transfer-Encoding": "chunked"})
            self.assertEqual(door.getresponse().status, 413)

    def test_a_rate_admits_a_whole_burst_in_each_period(self) -> None:
        self.assertEqual(self.statuses("http://rate.test/[1-5]"), ["200"] * 5)
        time.sleep(1)
        self.assertEqual(self.statuses("http://rate.test/[1-5]"), ["200"] * 5)
        eventually(lambda: self.assertIn("429", self.statuses("http://rate.test/[1-12]")))

    def test_a_password_is_hashed_once_and_admits_only_its_user(self) -> None:
        def shortest(login: str) -> float:
            times = self.curl("http://login.test/[1-3]", "-u", login, "-o", "/dev/null", "-w", "%{time_total} ")
            return min(map(float, times))

        for login, status in (("ann:annann", "200"), ("ann:", "401"), ("bob:annann", "401"), ("eve:annann", "401")):
            self.assertEqual(self.statuses("http://login.test/[1-2]", "-u", login), [status] * 2)
        eventually(lambda: self.assertLess(shortest("ann:annann") * 4, shortest("ann:wrong")))

    def test_an_unanswered_request_reaches_two_tasks(self) -> None:
        self.await_tasks("bug.test", 3)
        # A client repeats a request that ends without an answer on a connection that it has used before.
        self.assertEqual(self.statuses("http://bug.test/{a,bug?used}"), ["200", "502"])
        self.assertEqual(self.statuses("http://bug.test/bug?http2", VERSIONS[1]), ["502"])

        def check() -> None:
            log = self.swarmctl("service", "logs", "--raw", "door_web").stdout
            self.assertEqual([log.count("met used"), log.count("met http2")], [2, 2])

        eventually(check)

    def test_a_page_after_early_hints_is_whole_or_status_says_why_not(self) -> None:
        def check() -> None:
            door = ("--noproxy", "*", "--connect-to", f"::{self.bed.address('n1')}:")
            page = self.execute("curl", "-sm2", *door, "http://plain.test/hints", must_succeed=False).stdout
            if page != PAGE.decode():
                status = self.swarmctl("status", must_succeed=False).stdout
                self.assertRegex(status, r"plain.test after early hints(?s:.*)3\.2")

        eventually(check)

    def test_a_visitor_stays_at_one_version_during_a_canary(self) -> None:
        trial = ("--canary", "50%", "--canary-promote-after", "manual", "--env-add", "VERSION=2")
        self.swarmctl("service", "update", *trial, "door_web")
        self.await_tasks("sticky.test", 5)
        met = [self.tasks_of(visitor) for visitor in range(24)]
        self.assertEqual({len(tasks) for tasks in met}, {1})
        self.assertGreater(len(set.union(*met)), 3)
