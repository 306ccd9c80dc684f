"""Both ends of HTTP/2 with flow control, and an HTTP/1.1 server. As a program, it is the task behind the front door."""

import asyncio
import base64
import collections
import hashlib
import itertools
import re
import struct
from collections.abc import AsyncIterator

HTTP1_PORT, HTTP2_PORT = 8001, 8002
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE, DEFAULT_WINDOW, FRAME_BYTES = 4, 65535, 16384
STATUS_200 = b"\x88"
GRPC_STATUS = b"\0\x0bgrpc-status\x015"
EMPTY_TABLE = b"\x20"
WEBSOCKET_GUID = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
LARGE_BYTES = 4_000_000


class Connection:
    """Renews a stream's window only when its data is read. Headers stay encoded: HAProxy writes paths as they are."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter):
        self.reader, self.writer = reader, writer
        self.peer_window = DEFAULT_WINDOW
        # The window updates less the bytes sent, by stream. Stream 0 is the connection.
        self.balance: dict[int, int] = collections.defaultdict(int)
        self.received: dict[int, asyncio.Queue[bytes | None]] = collections.defaultdict(asyncio.Queue)
        # Each stream's headers and trailers, and whether they end it.
        self.blocks: dict[int, list[tuple[bytes, bool]]] = collections.defaultdict(list)
        # The error code of each reset stream. Stream 0 has that of GOAWAY.
        self.codes: dict[int, int] = {}
        self.ended: set[int] = set()
        self.is_closed = False
        self.pongs = asyncio.Semaphore(0)
        self.changed = asyncio.Event()
        self.stream_ids = itertools.count(1, 2)
        self.frame(SETTINGS, 0, 0)

    def frame(self, kind: int, flags: int, stream: int, payload: bytes = b"") -> None:
        self.writer.write(len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload)

    async def header_blocks(self) -> AsyncIterator[tuple[int, bytes]]:
        """Handles all frames until the connection ends."""
        while first := await self.reader.read(1):
            head = first + await self.reader.readexactly(8)
            payload = await self.reader.readexactly(int.from_bytes(head[:3], "big"))
            kind, flags, stream = struct.unpack(">BBI", head[3:])
            if kind == SETTINGS and not flags & ACK:
                self.peer_window = dict(struct.iter_unpack(">HI", payload)).get(INITIAL_WINDOW_SIZE, self.peer_window)
                self.frame(SETTINGS, ACK, 0)
            elif kind == PING and flags & ACK:
                self.pongs.release()
            elif kind == WINDOW_UPDATE:
                self.balance[stream] += int.from_bytes(payload, "big")
            elif kind in (RST_STREAM, GOAWAY):
                self.codes.setdefault(stream, int.from_bytes(payload[:8][-4:], "big"))
            elif kind == DATA and payload:
                self.frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", len(payload)))
                self.received[stream].put_nowait(payload)
            elif kind == HEADERS:
                self.blocks[stream].append((payload, bool(flags & END_STREAM)))
                yield stream, payload
            if kind in (DATA, HEADERS) and flags & END_STREAM:
                self.received[stream].put_nowait(None)
                self.ended.add(stream)
            self.changed.set()

    async def code(self, stream: int) -> int:
        while stream not in self.codes:
            self.changed.clear()
            await self.changed.wait()
        return self.codes[stream]

    async def is_whole(self, stream: int) -> bool:
        """Waits for the end of the peer's message, and returns whether it came with END_STREAM."""
        while stream not in self.ended and stream not in self.codes and not self.is_closed:
            self.changed.clear()
            await self.changed.wait()
        return stream in self.ended

    async def ping(self) -> None:
        self.frame(PING, 0, 0, bytes(8))
        await self.pongs.acquire()

    def widen(self, stream: int) -> None:
        self.frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", LARGE_BYTES))

    async def send(self, stream: int, data: bytes, ends: bool = True) -> None:
        rest = memoryview(data)
        while rest:
            size = min(
                len(rest), FRAME_BYTES, DEFAULT_WINDOW + self.balance[0], self.peer_window + self.balance[stream]
            )
            if size <= 0:
                self.changed.clear()
                await self.changed.wait()
                continue
            self.frame(DATA, 0, stream, bytes(rest[:size]))
            rest = rest[size:]
            self.balance[0] -= size
            self.balance[stream] -= size
        if ends:
            self.frame(DATA, END_STREAM, stream)

    async def chunks(self, stream: int) -> AsyncIterator[bytes]:
        while chunk := await self.received[stream].get():
            self.frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", len(chunk)))
            yield chunk

    async def read(self, stream: int) -> bytes:
        return b"".join([chunk async for chunk in self.chunks(stream)])

    def request(self, scheme: str, host: str, path: str, has_body: bool = False, length: int | None = None) -> int:
        fields = {":method": "POST" if has_body else "GET", ":scheme": scheme, ":authority": host, ":path": path}
        if length is not None:
            fields["content-length"] = str(length)
        return self.start(fields, has_body)

    def websocket(self, host: str, path: str) -> int:
        fields = {":method": "CONNECT", ":protocol": "websocket", ":scheme": "https", ":authority": host, ":path": path}
        return self.start(fields, has_body=True)

    def start(self, fields: dict[str, str], has_body: bool) -> int:
        block = "".join(f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in fields.items())
        stream = next(self.stream_ids)
        self.frame(HEADERS, END_HEADERS | (0 if has_body else END_STREAM), stream, block.encode())
        return stream


async def serve_http2(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Echoes at /echo, and sends LARGE_BYTES at /large. Other paths get the port that identifies the connection.

    /failed answers with headers only, /sized with the request's headers, their length and trailers, and /silent never.
    /failed/early also declines the rest of the request, as gRPC servers do.
    """

    async def answer(stream: int, block: bytes) -> None:
        if b"/silent" in block:
            return
        if b"/failed" in block:
            connection.frame(HEADERS, END_HEADERS | END_STREAM, stream, STATUS_200 + GRPC_STATUS)
            if b"/failed/early" in block:
                connection.frame(RST_STREAM, 0, stream, bytes(4))
            return
        if b"/sized" in block:
            connection.frame(HEADERS, END_HEADERS, stream, STATUS_200 + b"\0\x0econtent-length\x03999")
            await connection.send(stream, block.ljust(999), ends=False)
            connection.frame(HEADERS, END_HEADERS | END_STREAM, stream, GRPC_STATUS)
            return
        connection.frame(HEADERS, END_HEADERS, stream, STATUS_200)
        if b"/echo" in block:
            async for chunk in connection.chunks(stream):
                await connection.send(stream, chunk, ends=False)
            await connection.send(stream, b"")
        else:
            port = b"%d" % writer.get_extra_info("peername")[1]
            await connection.send(stream, bytes(LARGE_BYTES) if b"/large" in block else port)

    await reader.readexactly(len(PREFACE))
    connection = Connection(reader, writer)
    async with asyncio.TaskGroup() as answers:
        async for stream, block in connection.header_blocks():
            answers.create_task(answer(stream, block))


async def serve_websocket(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, head: bytes, size: int) -> None:
    """Echoes until `size` bytes have passed or the client has closed."""
    key = re.findall(rb"(?i)sec-websocket-key: (\S+)", head)[0]
    proof = base64.b64encode(hashlib.sha1(key + WEBSOCKET_GUID, usedforsecurity=False).digest())
    writer.write(b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n")
    writer.write(b"Sec-WebSocket-Accept: %s\r\n\r\n" % proof)
    while chunk := await reader.read(size):
        writer.write(chunk)
        size -= len(chunk)


async def serve_http1(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Answers with the request's head. /cookies/COUNT/BYTES also sets cookies, and /websocket/BYTES upgrades."""
    while first := await reader.read(1):
        head = first + await reader.readuntil(b"\r\n\r\n")
        segments = head.split()[1].split(b"/")
        if segments[1] == b"websocket":
            await serve_websocket(reader, writer, head, int(segments[2]))
            break
        count, size = map(int, segments[2:]) if segments[1] == b"cookies" else (0, 0)
        cookies = b"".join(b"Set-Cookie: %d=%s\r\n" % (number, b"x" * size) for number in range(count))
        writer.write(b"HTTP/1.1 200 OK\r\n%sContent-Length: %d\r\n\r\n%s" % (cookies, len(head), head))
    writer.close()


async def main() -> None:
    await asyncio.start_server(serve_http1, "0.0.0.0", HTTP1_PORT)
    await (await asyncio.start_server(serve_http2, "0.0.0.0", HTTP2_PORT)).serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
