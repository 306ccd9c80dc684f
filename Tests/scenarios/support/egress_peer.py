"""`serve PLACE…` answers in the background, and `ask PLACE…` prints what becomes of a request to each place.

A place is `[SOURCE>]ADDRESS:PORT[/udp]`.
"""

import contextlib
import os
import select
import socket
import sys

SILENCE_SECONDS = 5


def open_socket(place: str) -> tuple[socket.socket, tuple[str, int]]:
    source, _, target = place.rpartition(">")
    host, _, port = target.removesuffix("/udp").rpartition(":")
    kind = socket.SOCK_DGRAM if target.endswith("/udp") else socket.SOCK_STREAM
    own = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, kind)
    if source:
        own.bind((source, 0))
    return own, (host.strip("[]"), int(port))


def name_answer(query: bytes) -> bytes:
    """A DNS response with the address 198.51.100.7."""
    question = query[12 : query.index(0, 12) + 5]
    record = bytes.fromhex("c00c 0001 0001 00000000 0004") + socket.inet_aton("198.51.100.7")
    return query[:2] + bytes.fromhex("8180 0001 0001 0000 0000") + question + record


def serve(places: list[str]) -> None:
    sockets = dict(map(open_socket, places))
    for own, address in sockets.items():
        own.bind(address)
        if own.type == socket.SOCK_STREAM:
            own.listen()
    if os.fork():
        return
    os.setsid()
    for stream in range(3):
        os.dup2(os.open(os.devnull, os.O_RDWR), stream)
    while True:
        for own in select.select(sockets, [], [])[0]:
            with contextlib.suppress(OSError):
                if own.type == socket.SOCK_DGRAM:
                    request, client = own.recvfrom(512)
                    own.sendto(b"open" if request == b"?" else name_answer(request), client)
                else:
                    with own.accept()[0] as connection:
                        connection.send(b"open")


def ask(place: str) -> str:
    own, address = open_socket(place)
    own.settimeout(SILENCE_SECONDS)
    try:
        own.connect(address)
        if own.type == socket.SOCK_DGRAM:
            own.send(b"?")
        return own.recv(10).decode() or "ended"
    except (ConnectionRefusedError, ConnectionResetError):
        return "refused"
    except TimeoutError:
        return "silent"
    finally:
        own.close()


if __name__ == "__main__":
    if sys.argv[1] == "serve":
        serve(sys.argv[2:])
    else:
        print(*map(ask, sys.argv[2:]))
