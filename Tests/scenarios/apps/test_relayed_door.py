"""The front door on two nodes: its routes and their guards, updates behind it, and services that act on requests."""

import collections
import json
import re
import threading
import unittest
from typing import Any

from harness import IMAGE, Fault, eventually
from proxy_stacks import CORPUS, STACKS, ProxyStack
from relayed_door import ON_N2, WEB_IMAGE, RelayCase, request

SHOP = {"x-http": "shop.test"}
LOGIN = "Authorization: Basic YW5uOnNlY3JldA==\r\n"
WEBSOCKET_KEY = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
GUARDED_ROUTES = [
    {
        "host": ["shop.test", "*.shop.test"],
        "redirect_from": "old.test",
        "max_body": "1k",
        "headers": {"X-A": "%[src] 'b' # $$c"},
    },
    {"host": "shop.test", "path": "/admin", "strip_path": True, "auth": "users"},
    {"host": "rate.test", "rate": "2/h"},
    {"host": "shop.test", "path": "/login", "rate": "2/h"},
    {"host": "api.test", "path": "/api"},
]
# The processes of HAProxy on the script's node.
PROXIES = "--ns $$ --nslist mnt -x haproxy"
# HAProxy's master takes no commands during a reload. Here it is stopped for longer than an update takes.
UPDATE_WITH_A_STOPPED_MASTER = f"""
master=$(pgrep --oldest {PROXIES}) && kill -STOP $master || exit
swarmctl service update --detach --no-resolve-image --env-add VERSION=2 shop_web >&2
timeout 13 sh -c 'while sleep 0.2; do curl -sf -m 9 -H "Host: shop.test" "$0" || echo lost; done' "$1"
kill -CONT $master
"""


def upgrade(protocol: str, headers: str = "", host: str = "shop.test") -> str:
    return request("/", f"Connection: upgrade\r\nUpgrade: {protocol}\r\n{headers}", host)


class RelayedDoor(RelayCase):
    budget_seconds = 200

    def check_ports_are_free_without_the_shop(self) -> None:
        self.swarmctl("stack", "rm", "shop")
        self.becomes(self.open_nodes, set())

    def test_the_entry_node_logs_requests_while_it_is_told_to(self) -> None:
        def await_refusal(text: str, *options: str) -> None:
            logs = ("http", "logs", *options)
            eventually(lambda: self.assertIn(text, self.swarmctl(*logs, must_succeed=False).stderr))

        def logged_request() -> dict[str, Any]:
            self.get("http://shop.test/a?secret", "-A", agent)
            line = json.loads(self.swarmctl("http", "logs", "--tail=1", "shop.test").text or "{}")
            self.assertEqual(line.get("status"), 200)
            return line

        def follows_an_answer_of_the_door() -> bool:
            self.get("http://other.test/")
            return '"status":404' in follower.output

        agent = 'a"}\\'
        self.deploy_shop(SHOP)
        await_refusal("http set --access-log")
        self.swarmctl("http", "set", "--access-log")
        line = eventually(logged_request)
        expected = {"client": self.host_address, "service": "shop_web", "path": "/a", "user_agent": agent}
        self.assertEqual({key: line[key] for key in expected}, expected)
        self.assertEqual(self.on("n1", "stat", "-c", "%a %u", "/var/lib/swarm/http/access.log").text, "600 0")
        await_refusal("no entry node", "--node=n2")

        follower = self.background("n1", "swarmctl", "http", "logs", "-f", "other.test")
        self.until("the front door's own answer is followed", follows_an_answer_of_the_door)
        follower.stop()

        self.swarmctl("http", "set", "--no-access-log")
        await_refusal("http set --access-log")
        self.check_ports_are_free_without_the_shop()

    def deploy_proxy_stack(self, stack: ProxyStack) -> None:
        password_hash = (self.bed.work / "users").read_text().strip().removeprefix("ann:")
        variables = f"DOMAIN={stack.name}.test\nADMIN_USER=ann\nHASHED_PASSWORD='{password_hash}'\n"
        files = ["-c", self.write("stack.yml", stack.file.read_text())]
        files += ["-c", self.write("override.yml", stack.override), "--env-file", self.write("env", variables)]
        # A service that the override misses would make a node pull its image.
        images = re.findall(" image: (.*)", self.swarmctl("stack", "config", *files).stdout)
        self.assertEqual([image.strip("'\"") for image in images], [IMAGE] * len(stack.ports))
        deployed = self.swarmctl("stack", "deploy", "--detach", "--resolve-image=never", *files, stack.name)
        self.assertNotIn("is not published", deployed.stderr)

    @unittest.skipUnless(CORPUS.exists(), "there are no compose files in ../shared")
    def test_stacks_for_other_proxies_answer_by_their_host_names(self) -> None:
        self.addCleanup(self.becomes, self.open_nodes, self.open_nodes())
        self.addCleanup(self.swarmctl, "stack", "rm", *(stack.name for stack in STACKS))
        for stack in STACKS:
            self.deploy_proxy_stack(stack)
        services = {"portainer": "portainer", "grafana.prom": "grafana", "gitlab": "gitlab", "discourse": "app"}
        for host, service in services.items():
            self.await_body(f"served by {service}\n", f"http://{host}.test/")
        self.await_body("served by unsee\n", "https://unsee.prom.test/", "-ku", "ann:secret")
        statuses = [self.get(f"{scheme}://unsee.prom.test/", "-k").status for scheme in ("http", "https")]
        self.assertEqual(statuses, [308, 401])

    def test_a_canary_is_promoted_on_request_and_taken_back_for_its_errors(self) -> None:
        def versions(canary: str = "") -> dict[str, int]:
            """How many of 40 requests each version has answered."""
            header = ("-H", f"X-Canary: {canary}") if canary else ()
            answers = self.get("http://shop.test/[1-40]", *header).body
            return collections.Counter(re.findall(r"(?m)^version (\d)", answers))

        def update_message() -> str:
            versions()
            return self.bed.get("/services/shop_web")["UpdateStatus"].get("Message", "")

        keys = SHOP | {"x-canary": {"share": "50%", "header": "X-Canary", "promote_after": "manual"}}
        self.deploy_shop(keys)
        self.assertIn("service promote shop_web", self.deploy_shop(keys, version=2).output)
        self.becomes(lambda: set(versions()), {"1", "2"})
        self.assertEqual((versions("always"), versions("never")), ({"2": 40}, {"1": 40}))
        tasks = self.swarmctl("service", "ps", "shop_web")
        self.assertIn("(canary)", tasks.stdout)
        self.assertIn("shop_web: canary: ", tasks.stderr)
        self.swarmctl("service", "promote", "shop_web")
        self.becomes(lambda: versions("never"), {"2": 40})

        # The probe replaces the request for a first answer, which would keep all visitors from this version.
        self.deploy_shop(keys | {"x-readiness": {"tcp": 8080}}, version=5)
        eventually(lambda: self.assertIn("taken back due to its errors", update_message()))
        self.becomes(lambda: versions("always"), {"2": 40})

    def test_a_task_that_does_not_listen_never_counts_as_running(self) -> None:
        words = ("--timeout=12s", "--http=deaf.test", "--http-port=80", "--init", IMAGE, "sleep", "100")
        created = self.create_service("deaf", *words, must_succeed=False)
        self.swarmctl("service", "rm", "deaf")
        self.assertEqual(created.status, 3, created.output)

    def test_a_service_sleeps_unless_a_request_is_open_and_wakes_at_the_next(self) -> None:
        def is_asleep() -> bool:
            return not self.running_tasks("shop_web") and "asleep" in self.swarmctl("service", "ls").stdout

        self.deploy_shop(SHOP | {"x-sleep": "2s"})
        self.until("it sleeps", is_asleep, seconds=30)
        self.assertIn("version 1, /a, 4 bytes", self.get("http://shop.test/a", "-d", "body").body)
        # curl exits with 28 if it has ended the stream itself. Its time includes a wake, in case the service sleeps.
        stream = self.get("http://shop.test/events", "-N", "--max-time", 15)
        self.assertEqual((stream.body, stream.curl_status), ("data: first\n\n", 28))
        self.until("it sleeps again", is_asleep, seconds=30)

    def test_a_published_port_becomes_a_host_name_on_every_node_that_has_the_ports_free(self) -> None:
        self.deploy_shop({"ports": ["80:8080"]})
        other = self.background("n2", "busybox", "httpd", "-f", "-p", 443)
        eventually(lambda: self.assertIn(f"pid={other.pid},", self.on("n2", "ss", "-Hltnp", "sport = 443").text))
        printed = self.deploy_shop(SHOP).output
        for text in ("ports 80 and 443", "http://shop.test: ", f"port 443 is in use by busybox (pid {other.pid})"):
            self.assertIn(text, printed)
        self.assertIn("version 1, /a", self.get("http://shop.test/a", node="n1").body)

        other.stop()
        self.await_body("version 1", "http://shop.test/")
        forwarded = ("http://shop.test/", "-H", "X-Forwarded-For: 192.0.2.1")
        for node in self.nodes:
            seen = self.get(*forwarded, node=node)
            self.assertIn(f"x-forwarded-for: {self.host_address}\n", seen.body)
            self.assertNotIn("192.0.2.1", seen.head + seen.body)
        by_ipv6 = self.on("n2", "curl", "-s", "-H", "Host: shop.test", "http://[::1]/")
        self.assertIn("x-forwarded-for: ::1\n", by_ipv6.stdout)
        self.assertEqual(self.get("http://other.test/").status, 404)

        self.swarmctl("http", "set", "--trusted-proxy", self.host_address)
        self.await_body("x-real-ip: 192.0.2.1", *forwarded)
        taken = "shop.test is already served by service 'shop_web'"
        self.fails_with(taken, self.create_service, "b", "--http=shop.test", WEB_IMAGE)

    def test_routes_guard_their_requests(self) -> None:
        plain = {"certificate": "none"}
        route = {"host": "shop.test", "path": "/other-service", "auth": "users"} | plain
        routes = [guarded | plain for guarded in GUARDED_ROUTES]
        self.deploy_shop({"x-http": routes}, other={"command": "busybox httpd -f -p 8080", "x-http": route})
        self.swarmctl("http", "set", "--trusted-proxy", self.host_address)
        self.await_body("x-original-url: /a", "http://a.shop.test/", "-H", "X-Original-URL: /a")
        self.assertIn("x-a: %[src] 'b' # $c\n", self.get("http://shop.test/").head)
        self.assertIn("location: http://shop.test/a?b\n", self.get("http://old.test/a?b").head)
        self.check_no_spelling_avoids_the_login()
        self.check_no_header_or_upgrade_avoids_the_login()
        self.check_limits()
        self.check_malformed_heads()
        eventually(self.check_curves)

    def check_no_spelling_avoids_the_login(self) -> None:
        """shop.test/admin has a login, and a.shop.test leads to the same task."""
        for path in ("/admin", "/admin//", "/%61dmin", "/admin;x"):
            self.assertEqual(self.get(f"http://shop.test{path}").status, 401, path)
        for path in ("/x/../admin", r"/x;\..\admin", "/;x%2fy/admin", "/admin%00"):
            self.assertEqual(self.get(f"http://shop.test{path}").status, 400, path)
        for target in ("//admin/", "//x/admin", r"/\x/admin", "/ADMIN", "/%2561dmin", "/ad%09min", "/admin%3f"):
            self.assertEqual([self.raw(request(target, login)).status for login in ("", LOGIN)], [401, 200], target)
        for target in ("/admin#", "x/admin", "http://a.shop.test/", "/x/%252e%252e/admin"):
            self.assertEqual(self.raw(request(target)).status, 400, target)
        for host, path in (
            ("a.shop.test", "/shop.test/admin"),
            ("shop.test", "/static/app.js"),
            ("shop.test", "/a%2f@b/admin"),
            ("api.test", "/api/x"),
        ):
            self.assertIn(f"version 1, {path},", self.get(f"http://{host}/{path}").body, "the slashes are merged")
        self.assertIn("version 1, /a,", self.get("http://shop.test/admin/a", "-u", "ann:secret").body)
        self.assertIn("version 1, /x/y,", self.raw(request(r"/admin/\x/y", LOGIN)).body)
        self.assertEqual(self.raw(request("/Other-Service")).status, 401)
        foreign = self.raw(request("/Other-Service", LOGIN))
        self.assertEqual(foreign.status, 200)
        self.assertNotIn("authorization", foreign.head + foreign.body)
        self.assertEqual(self.raw(request("/admin", host="a.shop.test:@shop.test")).status, 400)
        self.assertEqual(self.raw(request("/Administrator//100%25?a=//b")).status, 200)

    def check_no_header_or_upgrade_avoids_the_login(self) -> None:
        for url, value, passes in (
            ("shop.test/", "/Admin", False),
            ("shop.test/", "/x%3f/../admin", False),
            ("api.test/api", "/admin", False),
            ("a.shop.test/", "http://shop.test/admin", False),
            ("api.test/api", "https://api.test/api/x?y", True),
        ):
            response = self.get(f"http://{url}", "-H", f"X-Original-URL: {value}")
            self.assertEqual((response.status, "x-original-url" in response.body), (200, passes), value)
        # The task accepts any upgrade.
        for text in (upgrade("tcp"), upgrade("DERP", host="a.shop.test"), upgrade("websocket, h2c", WEBSOCKET_KEY)):
            self.assertIn("ECHO", self.raw(text, "echo\n").body, text)
        self.assertEqual(self.raw("CONNECT shop.test:80 HTTP/1.1\r\nHost: shop.test:80\r\n\r\n").status, 405)
        for protocol in ("h2c", "x\r\nUpgrade: H2C", "TLS/1.0", "SPDY/3.1", "DERP"):
            headers = f"Connection: Upgrade, HTTP2-Settings\r\nHTTP2-Settings: AA\r\nUpgrade: {protocol}\r\n"
            response = self.raw(request("/", headers))
            self.assertEqual(response.status, 200, protocol)
            self.assertNotIn("http2-settings: ", response.body.lower(), protocol)

    def check_limits(self) -> None:
        paths = ("/Login", "//x/login", "/login", "/LOGIN", "/other")
        self.assertEqual([self.get(f"http://shop.test{path}").status for path in paths], [200, 200, 429, 429, 200])
        for options in ((), ("-H", "Transfer-Encoding: chunked")):
            self.assertEqual(self.get("http://shop.test/", "-d", "x" * 2000, *options).status, 413, options)
        self.assertEqual([self.get("http://rate.test/").status for _ in range(3)], [200, 200, 429])
        self.assertEqual(self.responses("rate.test")['service_name="shop_web",code="4xx"'], 1)

    def check_malformed_heads(self) -> None:
        head = "POST / HTTP/1.1\r\nHost: shop.test\r\n"
        for rest in ("Content-Length: 1\r\nContent-Length: 2", "Transfer-Encoding: chunked, x", "Host: old.test"):
            self.assertIn(self.raw(f"{head}{rest}\r\n\r\n").status, (400, 422, 501), rest)
        self.assertEqual(self.raw(f"{head}X-A: {'x' * 40_000}\r\n\r\n").status, 400)
        self.assertEqual(self.raw(head).status, 408, "a slow client")

    def check_curves(self) -> None:
        """The manager relays the curves of n1's requests and of n2's task."""
        self.get("http://shop.test/")
        ids = [self.bed.get(f"/nodes/{node}")["ID"] for node in self.nodes]
        entry, worker = (self.bed.get(f"/nodes/{node}/curves", service="shop_web") for node in ids)
        requests = {row["Host"]: row["Requests"] for row in entry.get("Hosts") or []}
        for curve in (requests.get("shop.test"), worker.get("CPU")):
            self.assertTrue(any(value and value > 0 for value in curve or []), curve)

    def test_tls_and_streams_pass_the_relay(self) -> None:
        keys = {"x-http": [{"host": "shop.test"}, {"host": "own.test", "certificate": "own"}]}
        route = {"host": "h2.test", "protocol": "grpc", "certificate": "own"}
        h2 = {"command": "/usr/sbin/nghttpd --no-tls 8080", "x-http": route}
        trust_own, trust_next = (("--cacert", self.bed.work / f"{name}.pem") for name in ("own", "next"))
        self.assertIn("https://own.test: ", self.deploy_shop(keys, h2=h2).output)
        eventually(lambda: self.assertRegex(self.get("https://own.test/", *trust_own).head, "^HTTP/2 200"))
        self.assertIn("location: https://own.test/a\n", self.get("http://own.test/a").head)
        self.assertIn("server: nghttpd", self.get("https://h2.test/server.py", *trust_own).head)
        found = self.attempt("n2", "grep", "-rl", "PRIVATE KEY", "/run/swarm/network/http")
        self.assertEqual(found.status, 1, f"a relay has no keys: {found.output}")

        for protocol in ("websocket", "tcp"):
            self.assertIn("ECHO", self.raw(upgrade(protocol, WEBSOCKET_KEY), "echo\n").body, protocol)
        self.assertRegex(self.get("http://shop.test/", "--http2").head, "^HTTP/1.1 200")
        self.assertIn("data: first", self.get("http://shop.test/events", "-N", "--max-time", 10).body)
        self.execute("truncate", "-s", "50M", "large")
        self.assertIn(f"{50 << 20} bytes", self.get("http://shop.test/", "-T", "large").body)

        self.deploy_shop(keys, pem="next", h2=h2)
        self.becomes(lambda: self.get("https://own.test/", *trust_next).status, 200)

    def test_an_old_task_serves_until_a_slow_proxy_has_left_it(self) -> None:
        update = {"order": "start-first", "monitor": "100ms"}
        self.deploy_shop(SHOP | {"deploy": {"placement": ON_N2, "update_config": update}})
        self.await_body("version 1", "http://shop.test/", node="n1")
        answers = self.on("n1", "sh", "-c", UPDATE_WITH_A_STOPPED_MASTER, "sh", f"http://{self.bed.address('n1')}/")
        self.assertIn("version 1", answers.stdout)
        self.assertNotIn("lost", answers.stdout)
        self.await_body("version 2", "http://shop.test/", node="n1")

    def test_no_request_is_lost_when_the_only_task_changes_its_port_or_the_daemons_die(self) -> None:
        def visit() -> None:
            while not stop.wait(0.01):
                try:
                    answers.append(self.bed.request("n2", 80, "/", seconds=40, Host="shop.test").body.split(",")[0])
                except Fault as loss:
                    answers.append(str(loss))

        def await_answers() -> None:
            before = len(answers)
            self.until("requests go on", lambda: len(answers) > before + 5, seconds=30)

        def proxies() -> set[str]:
            return set(self.script("n1", f"pgrep {PROXIES}").split())

        self.deploy_shop(SHOP, version=0)
        answers, stop, visitor = [], threading.Event(), threading.Thread(target=visit)
        self.addCleanup(stop.set)
        visitor.start()
        await_answers()
        self.deploy_shop({"x-http": {"host": "shop.test", "port": 81}}, version=2, port=81)
        await_answers()
        before = proxies()
        for node in self.nodes:
            self.kill(node)
        await_answers()
        for node in self.nodes:
            self.start(node)
        self.bed.wait_for_nodes()
        await_answers()
        stop.set()
        visitor.join()
        self.assertEqual(set(answers), {"version 0", "version 2"})
        self.assertLessEqual(proxies(), before)

        # Without swarmd, the keeper restarts the proxy while the connection waits.
        self.kill("n1")
        self.addCleanup(self.await_manager)
        self.addCleanup(self.start, "n1")
        self.script("n1", f"pkill -KILL {PROXIES}")
        self.assertIn("version 2", self.get("http://shop.test/", node="n1").body)

    def test_a_held_request_ends_with_its_client_and_counts_once(self) -> None:
        def counts() -> list[int]:
            """The responses by class, from 1xx to 5xx."""
            return list(self.responses("held.test").values())

        options = ("--detach", "--http=held.test", "--constraint=node.labels.held==true", "--init")
        self.create_service("held", *options, WEB_IMAGE, "busybox", "httpd", "-f", "-p", 8080)
        self.addCleanup(self.swarmctl, "service", "rm", "held")
        url = "http://held.test/server.py"
        self.until("the route is there", counts)
        for body in ((), ("-d", "body")):
            self.assertIsNone(self.get(url, "--max-time", 1, *body, node="n1").status)
        self.becomes(counts, [0, 0, 0, 2, 0], seconds=30)
        self.swarmctl("node", "update", "--label-add=held=true", "n2")
        self.assertEqual(self.get(url, node="n1").status, 200)
        self.becomes(counts, [0, 1, 0, 2, 0])

    def test_the_ports_are_free_again_without_a_host(self) -> None:
        self.deploy_shop(SHOP)
        self.check_ports_are_free_without_the_shop()
