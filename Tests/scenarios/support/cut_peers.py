"""Clients and tasks that stop in the middle of a message. As a program, it is the task behind the front door."""

import asyncio
import collections
import contextlib
import re
import socket
import struct
import time
import uuid
from collections.abc import Awaitable, Callable

from http_peers import END_HEADERS, HEADERS, HTTP1_PORT, HTTP2_PORT, PREFACE, RST_STREAM, STATUS_200, Connection

CANCEL = 8
# The default of Gunicorn.
KEEP_ALIVE_SECONDS = 2
# As HAProxy encodes it: entry 28 of the static table, and the digits with their number.
CONTENT_LENGTH = re.compile(rb"\x5c[\x01-\x09](\d+)")
PIECE = b"x" * 1000
# More than the receiver's window takes, and more than the proxy's buffers take too.
BUFFERED_PIECES, MANY_PIECES = 80, 300
# INTERNAL_ERROR and CANCEL, which promise nothing.
ERRORS = ("reset 2", "reset 8")
# A task sees each upload `begun`, and then `whole` or `cut`.
uploads: dict[str, asyncio.Queue[bytes]] = collections.defaultdict(asyncio.Queue)
# A task ends a response, or reads on in a large upload, once the client says `go`.
signals: dict[str, asyncio.Event] = collections.defaultdict(asyncio.Event)


def disconnect(writer: asyncio.StreamWriter, how: str) -> None:
    """`abort` sends a TCP reset, and `close` a FIN."""
    if how == "abort":
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        writer.transport.abort()
    else:
        writer.close()


async def end(connection: Connection, stream: int, how: str) -> None:
    if how == "whole":
        await connection.send(stream, PIECE)
    elif how == "declined":
        await connection.send(stream, PIECE)
        connection.frame(RST_STREAM, 0, stream, bytes(4))
    elif how == "reset":
        connection.frame(RST_STREAM, 0, stream, struct.pack(">I", CANCEL))
    else:
        disconnect(connection.writer, how)


def path(verb: str, name: str = "", how: str = "", framing: str = "", pieces: int = 1) -> str:
    return f"/~{verb}/{name}/{how}/{framing}/{pieces}~"


def order(head: bytes) -> tuple[str, str, str, str, int]:
    """The arguments of `path`."""
    verb, name, how, framing, pieces = re.findall(rb"/~(.*?)~", head)[0].decode().split("/")
    return verb, name, how, framing, int(pieces)


def chunk(data: bytes) -> bytes:
    return b"%x\r\n%s\r\n" % (len(data), data)


async def reply(verb: str, name: str) -> bytes:
    if verb == "state":
        return await uploads[name].get()
    signals[name].set()
    return b"ok"


async def serve_http1(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(EOFError, ConnectionError):
        while True:
            idle_since = time.monotonic()
            head = await reader.readuntil(b"\r\n\r\n")
            verb, name, how, framing, pieces = order(head)
            # The keep-alive timeout ends just as this request arrives.
            if verb == "late" and time.monotonic() - idle_since > KEEP_ALIVE_SECONDS:
                return disconnect(writer, "close")
            if verb == "late":
                verb = "brief"
            if verb == "die":
                if framing == "interim":
                    writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
                await reader.readuntil(PIECE)
                return disconnect(writer, how)
            if verb == "brief":
                await reader.readuntil(chunk(b"") if b"chunked" in head else PIECE)
                # The answer and the FIN share a packet.
                writer.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
                return writer.write(b"HTTP/1.0 200 OK\r\n\r\n" + PIECE)
            if verb == "download":
                length = b"Content-Length: %d" % (len(PIECE) * (pieces + 1))
                header = {"sized": length, "open": b"Transfer-Encoding: chunked", "closing": b"Connection: close"}
                wrap = chunk if framing == "open" else bytes
                writer.write(b"HTTP/1.1 200 OK\r\n%s\r\n\r\n%s" % (header[framing], wrap(PIECE * pieces)))
                await signals[name].wait()
                if how == "whole":
                    writer.write(wrap(PIECE) + wrap(b""))
                if how != "whole" or framing == "closing":
                    return disconnect(writer, how)
                continue
            if verb == "upload":
                await reader.readuntil(PIECE)
                uploads[name].put_nowait(b"begun")
                state = b"cut"
                try:
                    await reader.readuntil(chunk(b"") if b"chunked" in head else PIECE)
                    state = b"whole"
                finally:
                    uploads[name].put_nowait(state)
            writer.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
            writer.write(chunk(await reply(verb, name)) + chunk(b""))


async def serve_http2(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    async def outcome(stream: int, block: bytes, first: bytes = b"") -> bytes:
        """A body that differs from its Content-Length is malformed (RFC 9113, 8.1.1)."""
        if not await connection.is_whole(stream):
            return b"cut"
        size = len(first + await connection.read(stream))
        return b"whole" if all(int(length) == size for length in CONTENT_LENGTH.findall(block)) else b"cut"

    async def answer(stream: int, block: bytes) -> None:
        verb, name, how, framing, pieces = order(block)
        if verb == "die":
            if framing == "interim":
                connection.frame(HEADERS, END_HEADERS, stream, b"\x08\x03100")
            await connection.received[stream].get()
            return await end(connection, stream, how)
        if verb == "brief":
            writer.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
            connection.frame(HEADERS, END_HEADERS, stream, STATUS_200)
            await end(connection, stream, "declined")
            return writer.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        if verb == "download":
            length = b"\0\x0econtent-length\x07%07d" % (len(PIECE) * (pieces + 1))
            connection.frame(HEADERS, END_HEADERS, stream, STATUS_200 + (length if framing == "sized" else b""))
            await connection.send(stream, PIECE * pieces, ends=False)
            await signals[name].wait()
            return await end(connection, stream, how)
        if verb == "accept":
            connection.widen(stream)
            connection.frame(HEADERS, END_HEADERS, stream, STATUS_200)
            await connection.send(stream, b"ok")
            return uploads[name].put_nowait(await outcome(stream, block))
        if framing == "answered":
            connection.frame(HEADERS, END_HEADERS, stream, STATUS_200)
        if verb == "upload":
            first = await connection.received[stream].get() or b""
            uploads[name].put_nowait(b"begun")
            if pieces > 1:
                await signals[name].wait()
                connection.widen(stream)
            state = await outcome(stream, block, first)
            uploads[name].put_nowait(state)
            if state != b"whole":
                return None
        if framing != "answered":
            connection.frame(HEADERS, END_HEADERS, stream, STATUS_200)
        return await connection.send(stream, await reply(verb, name))

    await reader.readexactly(len(PREFACE))
    connection = Connection(reader, writer)
    async with asyncio.TaskGroup() as answers:
        with contextlib.closing(writer), contextlib.suppress(EOFError, ConnectionError):
            async for stream, block in connection.header_blocks():
                answers.create_task(answer(stream, block))
        connection.is_closed = True
        connection.changed.set()


class Client:
    """Each case returns what the receiver of the message has seen."""

    def __init__(self, connect: Callable[[], contextlib.AbstractAsyncContextManager[Connection]], host: str):
        self.connect, self.host, self.name = connect, host, uuid.uuid4().hex

    async def ask(self, verb: str) -> str:
        async with self.connect() as connection:
            return (await connection.read(connection.request("https", self.host, path(verb, self.name)))).decode()

    async def download(self, how: str, framing: str, pieces: int) -> str:
        async with self.connect() as connection:
            target = path("download", self.name, how, framing, pieces)
            stream = connection.request("https", self.host, target, has_body=how == "declined")
            first = await connection.received[stream].get() or b""
            await self.ask("go")
            connection.widen(stream)
            if not await connection.is_whole(stream):
                return f"reset {connection.codes[stream]}"
            return "whole" if first + await connection.read(stream) == PIECE * (pieces + 1) else "short"

    async def upload(self, how: str, framing: str, pieces: int = 1) -> str:
        async with self.connect() as connection:
            length = 2 * len(PIECE) if framing == "sized" else None
            target = path("upload", self.name, how, framing, pieces)
            stream = connection.request("https", self.host, target, has_body=True, length=length)
            await connection.send(stream, PIECE * pieces, ends=False)
            await self.ask("state")
            await end(connection, stream, how)
            await self.ask("go")
            return await self.ask("state")

    async def upload_after_answer(self, how: str, framing: str, pieces: int) -> str:
        async with self.connect() as connection:
            length = (pieces + 1) * len(PIECE) if framing == "sized" else None
            stream = connection.request("https", self.host, path("accept", self.name), has_body=True, length=length)
            await connection.read(stream)
            await connection.send(stream, PIECE * pieces, ends=False)
            await end(connection, stream, how)
            return await self.ask("state")

    async def upload_by_http1(
        self, opening: Awaitable[tuple[asyncio.StreamReader, asyncio.StreamWriter]], how: str, framing: str
    ) -> str:
        reader, writer = await opening
        target = path("upload", self.name, how, framing)
        head = f"POST {target} HTTP/1.1\r\nHost: {self.host}\r\nTransfer-Encoding: chunked\r\n\r\n"
        writer.write(head.encode() + chunk(PIECE))
        await self.ask("state")
        if framing == "answered":
            await reader.readuntil(b"\r\n\r\n")
        with contextlib.closing(writer):
            if how == "garble":
                writer.write(b"no size\r\n")
            else:
                disconnect(writer, how)
            return await self.ask("state")

    async def post_to_brief_task(self, pieces: int) -> str:
        async with self.connect() as connection:
            stream = connection.request("https", self.host, path("brief"), has_body=True)
            await connection.send(stream, PIECE * pieces, ends=pieces == 1)
            return "whole" if await connection.is_whole(stream) else f"reset {connection.codes[stream]}"

    async def post_after_a_pause(self) -> bytes:
        async with self.connect() as connection:
            for _ in range(5):
                await connection.read(connection.request("https", self.host, path("go")))
            await asyncio.sleep(KEEP_ALIVE_SECONDS + 1)
            stream = connection.request("https", self.host, path("late"), has_body=True)
            await connection.send(stream, PIECE)
            return await connection.read(stream)

    async def post_to_dying_task(self, how: str, framing: str) -> str:
        async with self.connect() as connection:
            # These leave idle connections to the task.
            for _ in range(5):
                await connection.read(connection.request("https", self.host, path("go")))
            stream = connection.request("https", self.host, path("die", "", how, framing), True)
            await connection.send(stream, PIECE, ends=framing != "open")
            if not await connection.is_whole(stream):
                return f"reset {connection.codes[stream]}"
            return re.findall(rb"\d{3}", connection.blocks[stream][-1][0])[0].decode()


async def main() -> None:
    await asyncio.start_server(serve_http1, "0.0.0.0", HTTP1_PORT, limit=MANY_PIECES * len(PIECE))
    await (await asyncio.start_server(serve_http2, "0.0.0.0", HTTP2_PORT)).serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
