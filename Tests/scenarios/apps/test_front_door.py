"""What passes the front door: HTTP/2 streams, large heads, and the paths of files."""

import asyncio
import base64
import collections
import contextlib
import http.client
import itertools
import json
import random
import socket
import ssl
import time
from collections.abc import AsyncIterator
from urllib.parse import quote

import cut_peers
import http_peers
from http_peers import HTTP1_PORT, HTTP2_PORT, LARGE_BYTES, PREFACE, Connection
from path_readings import readings, spelling

from harness import IMAGE, PYTHON, SUPPORT, TIMEOUT_SECONDS, LabCase, basic, eventually, run, slow

OFFICE = "192.0.2.0/24"
GUARDED = ("/admin/", "/files/x/secret/")
ROUTES = [
    {"host": ["site.test", "rated.test", "guarded.test", "once.test"]},
    {"host": "rated.test", "path": "/push", "rate": "10000/s"},
    {"host": "once.test", "path": "/push", "rate": "2/h"},
    {"host": "api.test", "path": "/api"},
    *({"host": "guarded.test", "path": path, "allow": OFFICE} for path in GUARDED),
]
OPEN_ROUTES = [
    {"host": "tls.test", "certificate": "own"},
    {"host": "open.test"},
    {"host": "open.test", "path": "/push"},
]
STREAM_ROUTES = [
    {"host": "grpc.test", "certificate": "own"},
    {"host": "h2c.test"},
    {"host": "shut.test", "allow": OFFICE},
]
FILES = [".#draft", ".?x", ".;x", ". ", "...", ".git/config", "a;b/c", "100%", "%41", "a b", "café", "a\\b", "a;b\\c"]
# Some program reads these as `..`.
CLIMBING_FILES = ["..#x", "..;x", ".. ", "%2e%2e", "a/../b"]


class DoorCase(LabCase):
    program = "http_peers"

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        pem = cls.bed.work / "own.pem"
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-")
        names = ("-subj", "/CN=own", "-addext", "subjectAltName=DNS:grpc.test,DNS:tls.test")
        pem.write_text(run("openssl", "req", "-x509", *key, *names).stdout)

        def service(routes: list[dict[str, object]]) -> dict[str, object]:
            volumes = ["/usr:/usr:ro", *(f"{SUPPORT / name}:/{name}:ro" for name in ("http_peers.py", "cut_peers.py"))]
            quick = {"init": True, "deploy": {"update_config": {"monitor": "100ms"}}}
            return {
                "image": IMAGE,
                "command": [PYTHON, "-BES", f"/{cls.program}.py"],
                "volumes": volumes,
                "x-http": routes,
            } | quick

        services = {
            "web": service([route | {"port": HTTP1_PORT} for route in ROUTES]),
            "tls": service([route | {"port": HTTP1_PORT} for route in OPEN_ROUTES]),
            "rpc": service([route | {"port": HTTP2_PORT, "protocol": "grpc"} for route in STREAM_ROUTES]),
        }
        stack = cls.bed.work / "door.yml"
        stack.write_text(json.dumps({"services": services, "secrets": {"own": {"file": str(pem)}}}))
        run(cls.lab.swarmctl, "-H", cls.bed.socket(), "stack", "deploy", "--resolve-image=never", "-c", stack, "door")

    def setUp(self) -> None:
        self.address = self.bed.address("n1")

    def get(self, host: str, path: str) -> tuple[int, str]:
        """Returns the status and, if the task has answered, the path that it has got."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request("GET", path, headers={"Host": host})
            answer = connection.getresponse()
            return answer.status, answer.read().decode().split()[1]

    def curl(self, url: str, *options: str) -> str:
        return self.execute(
            "curl", "-sik", "--noproxy", "*", "--connect-to", f"::{self.address}:", *options, url
        ).stdout

    @contextlib.asynccontextmanager
    async def connect(self, scheme: str, host: str) -> AsyncIterator[Connection]:
        context = ssl.create_default_context(cafile=self.bed.work / "own.pem")
        context.set_alpn_protocols(["h2"])
        options = {"port": 443, "ssl": context, "server_hostname": host} if scheme == "https" else {"port": 80}
        async with asyncio.timeout(TIMEOUT_SECONDS):
            reader, writer = await asyncio.open_connection(self.address, **options)
            writer.write(PREFACE)
            connection = Connection(reader, writer)

            async def receive() -> None:
                async for _ in connection.header_blocks():
                    pass

            receiver = asyncio.create_task(receive())
            try:
                yield connection
            finally:
                receiver.cancel()
                writer.transport.abort()


@basic
class FrontDoor(DoorCase):
    budget_seconds = 80

    def test_a_two_way_stream_completes(self) -> None:
        data = random.Random(1).randbytes(2_000_000)

        async def echo(scheme: str, host: str) -> bytes:
            async with self.connect(scheme, host) as connection:
                stream = connection.request(scheme, host, "/echo", has_body=True)
                return (await asyncio.gather(connection.read(stream), connection.send(stream, data)))[0]

        for scheme, host in (("https", "grpc.test"), ("http", "h2c.test")):
            self.assertTrue(asyncio.run(echo(scheme, host)) == data, host)

    def test_a_websocket_over_http2_passes_its_last_bytes(self) -> None:
        async def echo(data: bytes) -> bytes:
            async with self.connect("https", "tls.test") as connection:
                stream = connection.websocket("tls.test", f"/websocket/{len(data)}")
                while not connection.blocks[stream]:
                    connection.changed.clear()
                    await connection.changed.wait()
                return (await asyncio.gather(connection.read(stream), connection.send(stream, data, ends=False)))[0]

        for size in (10, 200_000):
            data = random.Random(1).randbytes(size)
            self.assertTrue(asyncio.run(echo(data)) == data, size)

    def test_an_unread_response_holds_up_no_other_stream(self) -> None:
        async def call() -> None:
            async with self.connect("https", "grpc.test") as connection:
                unread, other = (connection.request("https", "grpc.test", "/large") for _ in range(2))
                self.assertEqual(len(await connection.read(other)), LARGE_BYTES)
                self.assertEqual(len(await connection.read(unread)), LARGE_BYTES)

        asyncio.run(call())

    def test_an_unread_request_holds_up_no_other_stream(self) -> None:
        async def call() -> None:
            async with self.connect("https", "grpc.test") as connection:
                for _ in range(3):
                    unread = connection.request("https", "grpc.test", "/silent", has_body=True)
                    await connection.send(unread, bytes(1 << 20), ends=False)
                other = connection.request("https", "grpc.test", "/large")
                self.assertEqual(len(await connection.read(other)), LARGE_BYTES)

        asyncio.run(call())

    def test_a_call_that_its_task_ends_early_is_not_cancelled(self) -> None:
        async def call() -> None:
            async with self.connect("https", "grpc.test") as connection:
                stream = connection.request("https", "grpc.test", "/failed/early", has_body=True)
                self.assertEqual(await connection.code(stream), 0)
                self.assertIn(http_peers.GRPC_STATUS, connection.blocks[stream][0][0])

        asyncio.run(call())

    def test_a_stream_outlives_swarmd_and_a_reload(self) -> None:
        async def call() -> None:
            async with self.connect("https", "grpc.test") as connection:
                stream = connection.request("https", "grpc.test", "/echo", has_body=True)
                await connection.send(stream, b"before", ends=False)
                self.assertEqual(await connection.received[stream].get(), b"before")
                self.kill("n1")
                self.start("n1")
                change = ("service", "update", "-d", "--label-add=swarm.http.headers=C: d", "door_tls")
                self.becomes(lambda: self.swarmctl(*change, must_succeed=False).status, 0)
                eventually(lambda: self.assertIn("c: d", self.curl("https://tls.test/")))
                await connection.send(stream, b"after")
                self.assertEqual((await connection.read(stream), await connection.code(0)), (b"after", 0))

        asyncio.run(call())

    @slow
    def test_a_slow_download_outlives_a_reload(self) -> None:
        """The end of the response waits in socket buffers, and the client's window updates must not reset them."""
        piece, slow_bytes, pause_seconds = http_peers.FRAME_BYTES, 400_000, 0.3

        async def call() -> None:
            async with self.connect("http", "h2c.test") as connection:
                connection.writer.transport.max_size = piece
                connection.writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 * piece)
                stream, missing = connection.request("http", "h2c.test", "/large"), LARGE_BYTES
                for window in (0, stream):
                    connection.frame(http_peers.WINDOW_UPDATE, 0, window, LARGE_BYTES.to_bytes(4, "big"))
                async for chunk in connection.chunks(stream):
                    if missing == LARGE_BYTES:
                        self.swarmctl("service", "update", "-d", "--label-add=swarm.http.headers=E: f", "door_tls")
                        eventually(lambda: self.assertIn("e: f", self.curl("https://tls.test/")))
                    missing -= len(chunk)
                    if missing < slow_bytes:
                        time.sleep(pause_seconds * len(chunk) / piece)  # noqa: ASYNC251 (also pauses the socket)
                self.assertEqual(missing, 0)

        asyncio.run(call())

    @slow
    def test_fast_resets_are_slowed_down(self) -> None:
        async def seconds_for(batches: int, resets: int) -> float:
            async with self.connect("http", "h2c.test") as connection:
                start = time.monotonic()
                for _ in range(batches):
                    streams = [connection.request("http", "h2c.test", "/silent") for _ in range(resets)]
                    await connection.ping()
                    for stream in streams:
                        await cut_peers.end(connection, stream, "reset")
                await connection.read(connection.request("http", "h2c.test", "/port"))
                return time.monotonic() - start

        # The first 1,000 pass at once, and then 500 each second.
        self.assertGreater(asyncio.run(seconds_for(batches=80, resets=100)), 12)

    def splitter(self) -> str:
        return self.on("n1", "sh", "-c", "pgrep --ns $$ --nslist mnt -x swarm-splitter", must_succeed=False).text

    def test_the_splitter_has_no_privileges_and_no_files(self) -> None:
        folder = f"/proc/{int(self.splitter())}"
        rights = self.on("n1", "sh", "-c", f"grep -hE '^(Uid|Gid|CapPrm)' {folder}/task/*/status | cut -f2-").text
        self.assertEqual(set(rights.split()), {"65534", "0" * 16})
        self.assertEqual(self.on("n1", "ls", "-A", f"{folder}/root/").text, "")

    @slow
    def test_calls_pass_without_the_splitter_until_it_is_back(self) -> None:
        self.kill("n1")
        self.on("n1", "kill", "-KILL", self.splitter())
        self.test_a_stream_keeps_its_guards_headers_and_trailers()
        self.start("n1")
        eventually(self.test_a_call_that_its_task_ends_early_is_not_cancelled)
        self.on("n1", "kill", "-KILL", self.splitter())
        eventually(self.test_a_call_that_its_task_ends_early_is_not_cancelled)

    def test_a_stream_keeps_its_scheme(self) -> None:
        async def seen(scheme: str, host: str) -> bytes:
            async with self.connect(scheme, host) as connection:
                stream = connection.request("https", host, "/sized")
                return await connection.read(stream) or connection.blocks[stream][0][0]

        self.assertIn(b"x-forwarded-proto\x05https", asyncio.run(seen("https", "grpc.test")))
        self.assertIn(b"x-forwarded-proto\x04http", asyncio.run(seen("http", "h2c.test")))
        self.assertIn(b"https://grpc.test/sized", asyncio.run(seen("http", "grpc.test")))

    async def open_call(self, host: str, path: str) -> tuple[bytes, list[tuple[bytes, bool]]]:
        """The body and the header blocks of the answer to a request that has not ended."""
        async with self.connect("http", host) as connection:
            stream = connection.request("http", host, path, has_body=True)
            return await connection.read(stream), connection.blocks[stream]

    def test_a_stream_keeps_its_guards_headers_and_trailers(self) -> None:
        self.assertIn(b"403", asyncio.run(self.open_call("shut.test", "/sized"))[0])
        _, ((head, ends),) = asyncio.run(self.open_call("h2c.test", "/failed"))
        head = head.removeprefix(http_peers.EMPTY_TABLE)
        self.assertEqual((head, ends), (http_peers.STATUS_200 + http_peers.GRPC_STATUS, True))
        seen, ((head, _), (trailers, _)) = asyncio.run(self.open_call("h2c.test", "/sized?a=%20"))
        self.assertEqual((head[-3:], trailers), (b"999", http_peers.GRPC_STATUS))
        self.assertEqual((seen.count(b"/sized?a=%20"), seen.count(self.host_address.encode())), (1, 2))

    def test_scaling_to_and_from_zero_needs_no_reload(self) -> None:
        def configuration() -> str:
            return self.on("n1", "sh", "-c", "ls -d /run/swarm/network/http/files-*").text

        before = configuration()
        self.swarmctl("service", "scale", "door_web=0")
        self.assertIn(" 503 ", self.curl("http://site.test/", "--max-time", "20"))
        stopped = configuration()
        # A proxy that is loaded meanwhile must hold requests later too.
        self.swarmctl("service", "update", "--label-add=swarm.http.headers=A: b", "door_tls")
        eventually(lambda: self.assertIn("a: b", self.curl("https://tls.test/")))
        self.swarmctl("service", "scale", "door_web=1")
        self.assertEqual((self.get("site.test", "/")[0], stopped), (200, before))
        self.assertNotIn("WARNING", self.swarmctl("http", "ls").output.upper())

    def test_all_hosts_have_a_large_window_for_uploads(self) -> None:
        async def window(host: str) -> int:
            async with self.connect("https", host) as connection:
                stream = connection.request("https", host, "/silent", has_body=True)
                await connection.send(stream, b"x", ends=False)
                while connection.balance[stream] < 0:
                    connection.changed.clear()
                    await connection.changed.wait()
                return connection.peer_window + connection.balance[stream]

        for host in ("tls.test", "grpc.test"):
            self.assertGreaterEqual(asyncio.run(window(host)), 1 << 20, host)

    def test_many_and_large_headers_pass(self) -> None:
        headers = self.write("headers", "".join(f"Cookie: {number}=x\nX-{number}: x\n" for number in range(500)))
        for version in ("--http1.1", "--http2"):
            for count, size in ((110, 10), (1000, 1), (6, 4000)):
                answer = self.curl(f"https://tls.test/cookies/{count}/{size}", version)
                self.assertEqual(answer.count("set-cookie: "), count, version)
            answer = self.curl("https://tls.test/", version, "-H", f"@{headers}")
            self.assertEqual((answer.count("=x"), answer.count(": x")), (500, 500), version)

    def test_a_client_cannot_name_its_address_on_any_kind_of_host(self) -> None:
        names = ("Forwarded", "X-Forwarded-For", "X_Forwarded_Port", "x-real_ip", "HTTP2-Settings")
        for url in ("http://site.test/", "https://tls.test/", "http://guarded.test/a", "http://guarded.test/%61"):
            for name in names:
                answer = self.curl(url, "-H", f"{name}: forged")
                self.assertNotIn("forged", answer, url)
                self.assertEqual(answer.count(f"x-real-ip: {self.host_address}"), 1, url)

    def test_files_pass_whatever_their_names(self) -> None:
        open_folders = [("rated.test", "/"), ("rated.test", "/files/")]
        folders = [*open_folders, ("guarded.test", "/"), ("guarded.test", "/files/"), ("api.test", "/api/")]
        for names, places in ((FILES, folders), (CLIMBING_FILES, open_folders)):
            for host, path in ((host, folder + quote(name, safe="")) for name in names for host, folder in places):
                self.assertEqual(self.get(host, path), (200, path), host)

    def test_a_stray_percent_sign_passes_where_no_guard_depends_on_the_path(self) -> None:
        for path in ("/files/100%", "/push/5%off/a%20b"):
            self.assertEqual(self.get("open.test", path), (200, path))
        refused = {"open.test": "/push/%u002e%u002e/x", "guarded.test": "/%6xdmin/", "api.test": "/api/%"}
        for host, path in refused.items():
            self.assertEqual(self.get(host, path)[0], 400, path)

    def test_stray_percent_signs_do_not_hide_the_end_of_a_path(self) -> None:
        paths = ["/push/" + "x" * offset + "%--" * 7000 + "/..%2f..%2fprivate" for offset in range(5)]
        self.assertEqual([self.get("open.test", path)[0] for path in paths], [400] * 5)

    def test_a_path_that_may_mean_any_counts_for_the_rate(self) -> None:
        paths = ["/x/%252e%252e/push", "/files/.%23draft", "/;a%2fb/push", "/x/..%20/push", "/files/a%3Bb%2Fc"]
        self.assertEqual([self.get("once.test", path)[0] for path in paths], [200, 200, 200, 429, 200])

    def test_an_http2_client_meets_the_same_guards(self) -> None:
        for path, status in (("/admin/", 403), ("/ADMIN/", 403), ("/open", 200)):
            self.assertIn(f"HTTP/2 {status}", self.curl("http://guarded.test" + path, "--http2-prior-knowledge"))

    def test_no_spelling_evades_a_guard(self) -> None:
        rng = random.Random(73)
        statuses: collections.Counter[int] = collections.Counter()
        for path in ["/x%3f/%252e%252e/admin", "/;x%252fadmin", *(spelling(rng) for _ in range(500))]:
            status, seen = self.get("guarded.test", path)
            statuses[status] += 1
            if status == 200:
                self.assertEqual([reading for reading in readings(seen) if reading.startswith(GUARDED)], [], path)
        self.assertEqual({status for status, count in statuses.items() if count > 50}, {200, 400, 403})

    def test_the_access_log_has_each_request_once(self) -> None:
        self.swarmctl("http", "set", "--access-log")

        def lines() -> list[dict[str, object]]:
            return [json.loads(line) for line in self.swarmctl("http", "logs").stdout.splitlines()]

        eventually(lambda: self.assertTrue(self.curl("http://site.test/") and lines()))
        for version in ("--http1.1", "--http2"):
            self.curl("https://tls.test/logged", version)

        def logged() -> list[tuple[object, ...]]:
            fields = ("http", "host", "path", "status", "client")
            return sorted(tuple(map(line.get, fields)) for line in lines() if line["host"] != "site.test")

        self.becomes(logged, [(version, "tls.test", "/logged", 200, self.host_address) for version in ("1.1", "2.0")])
        asyncio.run(self.open_call("h2c.test", "/failed"))
        self.becomes(
            lambda: [str(line["task"])[-5:] for line in lines() if line["path"] == "/failed"], [f":{HTTP2_PORT}"]
        )
        self.curl("http://site.test/", "-X", "NO METHOD")
        self.becomes(lambda: [line["status"] for line in lines() if not line["host"]], [400])

    def test_streams_reuse_connections_without_sharing_them(self) -> None:
        async def count_connections() -> int:
            async with self.connect("https", "grpc.test") as connection:
                return len(
                    {await connection.read(connection.request("https", "grpc.test", "/port")) for _ in range(50)}
                )

        # This reloads the proxy. HAProxy 2.6.12 reuses no HTTP/2 connection to a task that was added since.
        self.swarmctl("http", "set", "--trusted-proxy", self.host_address)
        eventually(
            lambda: self.assertIn(
                "x-real-ip: 192.0.2.7", self.curl("http://site.test/", "-HX-Forwarded-For: 192.0.2.7")
            )
        )
        self.assertLess(asyncio.run(count_connections()), 25)
        self.test_an_unread_response_holds_up_no_other_stream()
        self.test_a_stream_keeps_its_scheme()

    def test_the_search_for_the_client_ends_at_an_entry_that_is_no_address(self) -> None:
        def answer(entries: str) -> str:
            return self.curl("http://guarded.test/admin/", f"-HX-Forwarded-For: {entries}")

        self.swarmctl("http", "set", "--trusted-proxy", self.host_address)
        eventually(lambda: self.assertIn(" 200 ", answer(f"192.0.2.7, {self.host_address}")))
        self.assertIn(" 403 ", answer("192.0.2.7, unknown"))


class CutMessages(DoorCase):
    """One side stops in the middle. `tls.test` has an HTTP/1 task, and `grpc.test` an HTTP/2 task and the splitter."""

    program, budget_seconds = "cut_peers", 60
    task_cuts = (*itertools.product(("tls.test", "grpc.test"), ("close", "abort")), ("grpc.test", "reset"))

    def peer(self, host: str) -> cut_peers.Client:
        return cut_peers.Client(lambda: self.connect("https", host), host)

    def test_a_cut_response_is_reset(self) -> None:
        for (host, how), framing in itertools.product(self.task_cuts, ("sized", "open")):
            for pieces in (1, cut_peers.BUFFERED_PIECES):
                with self.subTest(host=host, how=how, framing=framing, pieces=pieces):
                    self.assertIn(asyncio.run(self.peer(host).download(how, framing, pieces)), cut_peers.ERRORS)

    def test_whole_messages_stay_whole(self) -> None:
        for host, framing in itertools.product(("tls.test", "grpc.test"), ("sized", "open", "closing")):
            for how in ("whole", "declined") if host == "grpc.test" else ("whole",):
                self.assertEqual(asyncio.run(self.peer(host).download(how, framing, cut_peers.MANY_PIECES)), "whole")
            self.assertEqual(asyncio.run(self.peer(host).upload("whole", framing)), "whole")

    def test_an_answer_passes_that_arrives_with_a_close_or_a_reset(self) -> None:
        for host, pieces in (("tls.test", 1), ("grpc.test", 1), ("grpc.test", 60)):
            with self.subTest(host=host, pieces=pieces):
                seen = {asyncio.run(self.peer(host).post_to_brief_task(pieces)) for _ in range(20)}
                self.assertEqual(seen, {"whole"})

    def test_a_cut_upload_gets_no_end(self) -> None:
        # Only a task that the proxy has read from its configuration gets pooled HTTP/2 connections on 2.6.12.
        self.swarmctl("service", "update", "--label-add=swarm.http.headers=A: b", "door_tls")
        eventually(lambda: self.assertIn("a: b", self.curl("https://tls.test" + cut_peers.path("go"))))
        bodies = [("sized", 1), *itertools.product(("open", "answered"), (1, cut_peers.BUFFERED_PIECES))]
        for host, how, body in itertools.product(("tls.test", "grpc.test"), ("close", "abort", "reset"), bodies):
            with self.subTest(host=host, how=how, body=body):
                self.assertEqual(asyncio.run(self.peer(host).upload(how, *body)), "cut")
        for cut in itertools.product(("close", "abort", "garble"), ("open", "answered")):
            peer = cut_peers.Client(lambda: self.connect("http", "h2c.test"), "h2c.test")
            opening = asyncio.open_connection(self.address, 80)
            self.assertEqual(asyncio.run(peer.upload_by_http1(opening, *cut)), "cut", cut)

    @slow
    def test_an_upload_goes_on_after_its_answer(self) -> None:
        def upload(how: str, framing: str, pieces: int) -> str:
            return asyncio.run(self.peer("grpc.test").upload_after_answer(how, framing, pieces))

        for body in itertools.product(("sized", "open"), (1, cut_peers.MANY_PIECES)):
            with self.subTest(body=body):
                self.assertEqual({upload("whole", *body) for _ in range(8)}, {"whole"})
                self.assertEqual(upload("reset", *body), "cut")

    @slow
    def test_a_response_that_was_held_is_reset_too(self) -> None:
        async def download(service: str, host: str) -> str:
            update = ("service", "update", "-d", service)
            self.swarmctl("service", "scale", f"{service}=0")
            self.swarmctl(*update, "--replicas=1", "--constraint-add=node.hostname==none")
            # Requests get 503 until the proxy holds them.
            with contextlib.suppress(TimeoutError):
                for _ in range(100):
                    await asyncio.wait_for(self.peer(host).ask("go"), 1)
                    await asyncio.sleep(0.1)
            release = asyncio.to_thread(self.swarmctl, *update, "--constraint-rm=node.hostname==none")
            return (await asyncio.gather(self.peer(host).download("close", "open", 1), release))[0]

        for service, host in (("door_tls", "tls.test"), ("door_rpc", "grpc.test")):
            self.assertIn(asyncio.run(download(service, host)), cut_peers.ERRORS)

    def test_a_post_does_not_meet_the_keep_alive_timeout_of_its_task(self) -> None:
        # The idle connection of another pool has set the proxy's only purge timer.
        self.assertIn("200 OK", self.curl("http://open.test" + cut_peers.path("go")))
        self.assertEqual(asyncio.run(self.peer("tls.test").post_after_a_pause()), cut_peers.PIECE)

    def test_a_post_that_a_task_has_received_is_not_refused(self) -> None:
        for (host, how), framing in itertools.product(self.task_cuts, ("ended", "open", "interim")):
            with self.subTest(host=host, how=how, framing=framing):
                allowed = ("502",) if (framing, how) == ("ended", "close") else ("502", *cut_peers.ERRORS)
                self.assertIn(asyncio.run(self.peer(host).post_to_dying_task(how, framing)), allowed)

    @slow
    def test_nor_is_it_refused_if_the_interim_answer_arrives_with_the_reset(self) -> None:
        seen = {asyncio.run(self.peer("grpc.test").post_to_dying_task("reset", "interim")) for _ in range(300)}
        self.assertLessEqual(seen, {"502", *cut_peers.ERRORS})


class ChangedPasswords(LabCase):
    managers, budget_seconds = 2, 60

    def status(self, node: str, user: str) -> int:
        login = "Basic " + base64.b64encode(f"{user}:secret".encode()).decode()
        with contextlib.closing(http.client.HTTPConnection(self.bed.address(node), timeout=TIMEOUT_SECONDS)) as door:
            door.request("GET", "/", headers={"Host": "site.test", "Authorization": login})
            return door.getresponse().status

    def test_they_are_in_force_when_the_deployment_returns(self) -> None:
        route = {"host": "site.test", "port": 80, "auth": "users", "certificate": "none"}
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "x-http": route}
        web["deploy"] = {"update_config": {"monitor": "100ms"}}
        hashed = self.execute("htpasswd", "-nbB", "user", "secret").text.removeprefix("user")
        for number, node in enumerate(("n1", "n2") * 2):
            # The proxy computes each hash when it loads the file.
            users = self.write("users", "".join(f"user{other}{hashed}\n" for other in range(number, number + 100)))
            self.deploy({"services": {"web": web}, "secrets": {"users": {"file": str(users)}}}, node=node)
            for user, status in ((number - 1, 401), (number, 200)):
                self.assertEqual([self.status(entry, f"user{user}") for entry in ("n1", "n2")], [status] * 2)


@slow
class AbsentEntryNode(LabCase):
    managers, budget_seconds = 3, 60

    def test_a_deployment_names_it_only_if_it_misses_a_change(self) -> None:
        def deploy(allowed: str) -> str:
            route = {"host": "site.test", "port": 80, "allow": allowed}
            web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "x-http": route}
            web["deploy"] = {"update_config": {"monitor": "100ms"}, "placement": {"constraints": ["node.hostname==n1"]}}
            return self.deploy({"services": {"web": web}}).output

        deploy("0.0.0.0/0")
        absent = "n2" if self.lab.leader() == "n3" else "n3"
        self.kill(absent)
        self.assertNotIn(f"node {absent}", deploy("0.0.0.0/0"))
        self.assertIn(f"node {absent}: the node is down", deploy(OFFICE))
