#!/usr/bin/env python3
"""web-load.py [--reuse-ports] RATE WAY=PLACE:PORT[/PATH]...: HTTP requests at a constant rate until its input ends.

PLACE is a name, resolved at 127.0.0.11 for each connection (with NAME! only once, as nginx and Java do), or a
comma-separated list of addresses, used round-robin. Each WAY has a lane of new connections and one of keep-alive
connections, and with --reuse-ports one of new connections from a few client ports. All lanes get the same number of
requests. There are no retries. Each request starts on schedule, regardless of the others.

A request fails if its name does not resolve, its connection is refused or reset, or its response is truncated or not
200. It hangs if it has neither failed nor been answered after HANG_SECONDS; time in which this program had no CPU does
not count. In both cases it is lost. The environment may set HANG_SECONDS. A connection whose first SYN was dropped is
only late, and counts among `lost_syns`.

AGAIN=1 in the environment is for servers that close keep-alive connections without notice, as nginx does at shutdown: a
request that gets no response byte on such a connection is retried once on a new one, as browsers do.

Each output line is JSON: {"lost": …} immediately for each lost request, and {"total": …} for each lane at the end and
after each input line, counted since the previous total. Times are from the monotonic clock.
"""
import asyncio
import contextlib
import errno
import json
import os
import socket
import struct
import sys
import time
from collections import defaultdict, deque

HANG_SECONDS = int(os.environ.get("HANG_SECONDS", "5"))
TICK_SECONDS = 0.25
KEPT_CONNECTIONS = 8
# Each lane that reuses client ports has a range of its own, below the kernel's ephemeral ports.
FIRST_CLIENT_PORT = 20000
CLIENT_PORTS_PER_LANE = 2000
# Closed ports that a request tries before it takes an unused one.
CLOSED_PORT_ATTEMPTS = 4
# Longer than a task takes from its last new client to its exit.
IDLE_SECONDS = 5
# How long the kernel repeats an unanswered FIN, which blocks the client port. Its default is about two minutes.
CLOSE_TIMEOUT_MILLISECONDS = 1000
ASKS_AGAIN = os.environ.get("AGAIN") == "1"
REQUEST = b"GET %s HTTP/1.1\r\nHost: web\r\n%s\r\n\r\n"
CLOSE = b"Connection: close"
KEEP = b"Connection: keep-alive"
# web-server.py exits without waiting for such a connection.
IDLE = KEEP + b"\r\nX-Last-Request: 1"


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
            oldest = self.ticks - HANG_SECONDS / TICK_SECONDS
            for limit in [limit for limit, begun in self.limits.items() if begun < oldest]:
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


def has_lost_syn(peer, seconds):
    """Whether a connection that took so long to open has lost its first SYN. A lost SYN-ACK looks like a late one.

    The kernel repeats a SYN after a second, so a shorter round trip means that only a repetition arrived. A SYN that
    the server rejects, because it has the client's port in TIME_WAIT, is repeated at once and was not lost.
    """
    # tcpi_rtt and tcpi_total_retrans.
    microseconds, repetitions = struct.unpack("68xI28xI", peer.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 104))
    return repetitions > 0 and microseconds < 990_000 and seconds > 0.99


async def ask(peer, path, headers):
    """The text of one whole answer, and whether the server keeps the connection."""
    loop = asyncio.get_running_loop()
    answer, end, length = b"", -1, 0
    try:
        await loop.sock_sendall(peer, REQUEST % (path, headers))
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

    def __init__(self, way, place, port, path, kind, patience):
        self.patience = patience
        self.path = path.encode()
        self.name = f"{way}, {kind}"
        self.port, self.is_kept = port, kind == "kept"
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
        self.requests = self.lost = self.hung = self.lost_syns = 0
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
        begin = time.monotonic()
        peer = await self.dial(address)
        if has_lost_syn(peer, time.monotonic() - begin):
            self.lost_syns += 1
            print(f"{time.strftime('%T')} {self.name}: a SYN to {address} was repeated", file=sys.stderr, flush=True)
        progress.append(f"waited for {address} at client port {peer.getsockname()[1]}")
        return peer, address

    async def dial(self, address, client_port=None):
        peer = socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        try:
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if client_port:
                peer.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                peer.bind(("", client_port))
            await asyncio.get_running_loop().sock_connect(peer, (address, self.port))
        except BaseException:
            peer.close()
            raise
        return peer

    def headers(self):
        return KEEP if self.is_kept else CLOSE

    def release(self, peer, address, headers):
        """Ends a connection that gets no further request."""
        peer.close()

    async def request(self):
        """Never raises: failures are counted."""
        begin = time.monotonic()
        self.requests += 1
        # The last entry names the step that failed.
        progress = []
        peer, stays, headers = None, False, self.headers()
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
                    text, stays = await ask(peer, self.path, headers)
                except Unanswered:
                    if not (was_kept and ASKS_AGAIN):
                        raise
                    peer.close()
                    peer, address = await self.connect(progress)
                    text, stays = await ask(peer, self.path, headers)
            self.answered(begin, text)
        except (OSError, Lost) as error:
            self.lose(begin, progress[-1], error)
        stays = stays and self.is_kept
        if stays:
            self.idle.append((peer, address))
        else:
            self.open -= self.is_kept
            if peer:
                self.release(peer, address, headers)

    def answered(self, begin, text):
        now = time.monotonic()
        self.slowest = max(self.slowest, now - begin)
        self.gap = max(self.gap, now - self.answered_at)
        self.answered_at = now
        self.servers.add(text.split(b"\n")[0].decode())

    def lose(self, begin, step, error):
        self.lost += 1
        is_hung = isinstance(error, TimeoutError)
        self.hung += is_hung
        # The timeout's own error has no text.
        reason = str(error) or f"no answer in {HANG_SECONDS} s"
        print(json.dumps({"lost": {
            "way": self.name, "begin": begin, "end": time.monotonic(), "hung": is_hung,
            "reason": f"{reason} while it {step}"}}), flush=True)

    def total(self):
        """Returns the counts since the previous call."""
        gap = max(self.gap, time.monotonic() - self.answered_at)
        total = {"way": self.name, "requests": self.requests, "lost": self.lost, "failed": self.lost - self.hung,
                 "hung": self.hung, "slowest_s": round(self.slowest, 3), "gap_s": round(gap, 3),
                 "pause_s": round(self.patience.pause, 3), "lost_syns": self.lost_syns, "servers": sorted(self.servers)}
        self.count_anew()
        return total


class ReusingLane(Lane):
    """New connections from client ports that were just closed, as from a NAT or a load balancer.

    They meet the conntrack flows of earlier connections. Every other connection stays idle after its response, so that
    some outlive their task and leave a half-closed flow.
    """

    def __init__(self, way, place, port, path, first_port, patience):
        super().__init__(way, place, port, path, "reused ports", patience)
        # Client ports by server address.
        self.closed = defaultdict(deque)
        self.unused = defaultdict(lambda: iter(range(first_port, first_port + CLIENT_PORTS_PER_LANE)))

    async def dial(self, address):
        closed = self.closed[address]
        # Only an attempt that ends the loop can suspend, so no other request empties the queue meanwhile.
        for _ in range(min(len(closed), CLOSED_PORT_ATTEMPTS)):
            if peer := await self.dial_from(address, closed.popleft()):
                return peer
        for client_port in self.unused[address]:
            if peer := await self.dial_from(address, client_port):
                return peer
        raise Lost(f"all {CLIENT_PORTS_PER_LANE} client ports are in use")

    async def dial_from(self, address, client_port):
        """Returns None if this host's kernel is still closing the port's previous connection."""
        try:
            return await super().dial(address, client_port)
        except BaseException as error:
            self.closed[address].append(client_port)
            if isinstance(error, OSError) and error.errno == errno.EADDRNOTAVAIL:
                return None
            raise

    def headers(self):
        return IDLE if self.requests % 2 else CLOSE

    def release(self, peer, address, headers):
        asyncio.get_running_loop().call_later(IDLE_SECONDS if headers == IDLE else 0, self.close, peer, address)

    def close(self, peer, address):
        self.closed[address].append(peer.getsockname()[1])
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, CLOSE_TIMEOUT_MILLISECONDS)
        peer.close()


async def main():
    reuses_ports = sys.argv[1] == "--reuse-ports"
    rate, *ways = sys.argv[1 + reuses_ports:]
    rate = float(rate)
    patience, lanes = Patience(), []
    for index, word in enumerate(ways):
        way, _, target = word.partition("=")
        place, _, port = target.rpartition(":")
        port, _, path = port.partition("/")
        lanes += [Lane(way, place, int(port), f"/{path}", kind, patience) for kind in ("new", "kept")]
        if reuses_ports:
            first_port = FIRST_CLIENT_PORT + index * CLIENT_PORTS_PER_LANE
            lanes.append(ReusingLane(way, place, int(port), f"/{path}", first_port, patience))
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
