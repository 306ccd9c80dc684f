#!/usr/bin/env python3
"""web-load.py RATE WAY=PLACE:PORT[/PATH]...: HTTP requests at a constant rate until its input ends.

PLACE is a name, resolved at 127.0.0.11 for each connection (with NAME! only once, as nginx and Java do), or a
comma-separated list of addresses, used round-robin. Each WAY gets the same number of requests, half on new connections
and half on keep-alive connections. A request is lost if its name does not resolve, its connection is refused or reset,
its response is truncated or not 200, or it takes 5 s in total. There are no retries. Each request starts on schedule,
regardless of the others. Time in which this program had no CPU does not count towards the timeout.

AGAIN=1 in the environment is for servers that close keep-alive connections without notice, as nginx does at shutdown: a
request that gets no response byte on such a connection is retried once on a new one, as browsers do.

Each output line is JSON: {"lost": …} immediately for each lost request, and {"total": …} for each WAY at the end and
after each input line, counted since the previous total. Times are from the monotonic clock.
"""
import asyncio
import contextlib
import json
import os
import socket
import sys
import time
from collections import deque

TIMEOUT_SECONDS = 5
TICK_SECONDS = 0.25
KEPT_CONNECTIONS = 8
ASKS_AGAIN = os.environ.get("AGAIN") == "1"
REQUEST = b"GET %s HTTP/1.1\r\nHost: web\r\nConnection: %s\r\n\r\n"


class Lost(Exception):
    """A request is lost; the message says why."""


class Unanswered(Lost):
    """The connection has ended before the first byte of an answer."""


class Patience:
    """Times requests out by counting ticks: on a busy machine a response may have arrived without being read yet."""

    def __init__(self):
        self.limits = {}
        self.ticks = 0
        # The longest time in which this program had no processor.
        self.pause = 0.0

    async def run(self):
        loop = asyncio.get_running_loop()
        while True:
            due = loop.time() + TICK_SECONDS
            await asyncio.sleep(TICK_SECONDS)
            self.pause = max(self.pause, loop.time() - due)
            self.ticks += 1
            for limit in [limit for limit, begun in self.limits.items() if self.ticks - begun > TIMEOUT_SECONDS / TICK_SECONDS]:
                # Expire it only once: an expired timeout cannot be rescheduled.
                del self.limits[limit]
                limit.reschedule(loop.time())

    @contextlib.asynccontextmanager
    async def limit(self):
        async with asyncio.timeout(None) as limit:
            self.limits[limit] = self.ticks
            try:
                yield
            finally:
                self.limits.pop(limit, None)


async def look_up(name):
    """The first address of a name, as most clients take it."""
    loop = asyncio.get_running_loop()
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    # One question, recursion desired; type A, class IN.
    query = b"\0\7\1\0\0\1\0\0\0\0\0\0" + labels + b"\0\0\1\0\1"
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as peer:
        peer.connect(("127.0.0.11", 53))
        await loop.sock_sendall(peer, query)
        answer = await loop.sock_recv(peer, 4096)
    if answer[3] & 15 or answer[6:8] == b"\0\0":
        raise Lost(f"{name} has no address (code {answer[3] & 15})")
    # The address follows the question and the record's 12-byte header.
    return socket.inet_ntoa(answer[len(query) + 12:len(query) + 16])


async def ask(peer, path, is_last):
    """The text of one whole answer, and whether the server keeps the connection."""
    loop = asyncio.get_running_loop()
    answer, end, length = b"", -1, 0
    try:
        await loop.sock_sendall(peer, REQUEST % (path, b"close" if is_last else b"keep-alive"))
        while end < 0 or len(answer) < end + length:
            part = await loop.sock_recv(peer, 65536)
            if not part:
                raise ConnectionError(f"the answer is cut after {len(answer)} bytes")
            answer += part
            if end < 0 and b"\r\n\r\n" in answer:
                end = answer.index(b"\r\n\r\n") + 4
                head = answer[:end].lower()
                if b" 200 " not in head.split(b"\r\n")[0]:
                    raise Lost(f"not 200: {answer[:40]!r}")
                length = int(head.split(b"content-length:")[1].split(b"\r\n")[0])
    except ConnectionError as error:
        raise error if answer else Unanswered(str(error)) from error
    return answer[end:], b"connection: close" not in answer[:end].lower()


class Lane:
    """One route to the service, with either new or keep-alive connections."""

    def __init__(self, way, place, port, path, is_kept, patience):
        self.patience = patience
        self.path = path.encode()
        self.name = f"{way}, {'kept' if is_kept else 'new'}"
        self.port, self.is_kept = port, is_kept
        self.is_looked_up_once = place.endswith("!")
        place = place.removesuffix("!")
        is_address = place.replace(".", "").replace(",", "").isdigit()
        self.host, self.addresses = (None, deque(place.split(","))) if is_address else (place, None)
        self.idle = deque()
        # Number of keep-alive connections, including those in use.
        self.open = 0
        self.answered_at = time.monotonic()
        self.count_anew()

    def count_anew(self):
        self.requests = self.lost = 0
        self.slowest = self.gap = 0.0
        self.servers = set()

    async def connect(self, progress):
        if self.host:
            progress.append(f"looked {self.host} up")
            address = await look_up(self.host)
            if self.is_looked_up_once:
                self.host, self.addresses = None, deque([address])
        else:
            address = self.addresses[0]
            self.addresses.rotate(-1)
        progress.append(f"connected to {address}")
        peer = socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        try:
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await asyncio.get_running_loop().sock_connect(peer, (address, self.port))
        except BaseException:
            peer.close()
            raise
        progress.append(f"waited for {address}")
        return peer, address

    async def request(self):
        """Never raises: failures are counted."""
        begin = time.monotonic()
        self.requests += 1
        # The last entry names the step that failed.
        progress = []
        peer, stays = None, False
        if self.is_kept and self.idle and self.open >= KEPT_CONNECTIONS:
            peer, address = self.idle.popleft()
            progress.append(f"waited for {address} on a kept connection")
        elif self.is_kept:
            self.open += 1
        try:
            async with self.patience.limit():
                was_kept = peer is not None
                if not was_kept:
                    peer, address = await self.connect(progress)
                try:
                    text, stays = await ask(peer, self.path, not self.is_kept)
                except Unanswered:
                    if not (was_kept and ASKS_AGAIN):
                        raise
                    peer.close()
                    peer, address = await self.connect(progress)
                    text, stays = await ask(peer, self.path, not self.is_kept)
            self.answered(begin, text)
        except (OSError, Lost) as error:
            self.lose(begin, progress[-1], error)
        stays = stays and self.is_kept
        if stays:
            self.idle.append((peer, address))
        else:
            self.open -= self.is_kept
            if peer:
                peer.close()

    def answered(self, begin, text):
        now = time.monotonic()
        self.slowest = max(self.slowest, now - begin)
        self.gap = max(self.gap, now - self.answered_at)
        self.answered_at = now
        self.servers.add(text.split(b"\n")[0].decode())

    def lose(self, begin, step, error):
        self.lost += 1
        # The timeout's own error has no text.
        reason = str(error) or f"no answer in {TIMEOUT_SECONDS} s"
        print(json.dumps({"lost": {
            "way": self.name, "begin": begin, "end": time.monotonic(), "reason": f"{reason} while it {step}"}}), flush=True)

    def total(self):
        """Returns the counts since the previous call."""
        gap = max(self.gap, time.monotonic() - self.answered_at)
        total = {"way": self.name, "requests": self.requests, "lost": self.lost, "slowest_s": round(self.slowest, 3),
                 "gap_s": round(gap, 3), "pause_s": round(self.patience.pause, 3), "servers": sorted(self.servers)}
        self.count_anew()
        return total


async def main():
    rate = float(sys.argv[1])
    patience, lanes = Patience(), []
    for word in sys.argv[2:]:
        way, _, target = word.partition("=")
        place, _, port = target.rpartition(":")
        port, _, path = port.partition("/")
        lanes += [Lane(way, place, int(port), f"/{path}", is_kept, patience) for is_kept in (False, True)]
    loop = asyncio.get_running_loop()
    ended = asyncio.Event()

    def tell():
        for lane in lanes:
            print(json.dumps({"total": lane.total()}), flush=True)
        patience.pause = 0.0

    def read():
        lines = os.read(0, 4096)
        for _ in range(lines.count(b"\n")):
            tell()
        if not lines:
            loop.remove_reader(0)
            ended.set()

    loop.add_reader(0, read)
    clock = asyncio.create_task(patience.run())
    start, number = loop.time(), 0
    async with asyncio.TaskGroup() as group:
        while not ended.is_set():
            wait = start + number / rate - loop.time()
            if wait > 0:
                await asyncio.sleep(wait)
            group.create_task(lanes[number % len(lanes)].request())
            number += 1
    clock.cancel()
    tell()


asyncio.run(main())
