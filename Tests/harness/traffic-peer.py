"""traffic-peer.py ROLE ARGUMENT...: clients and servers that run in a container's network namespace or on a host.

A peer prints `progress N` when it is ready, and as it goes on. One that counts ends at SIGTERM, with `report JSON`.
"""

import contextlib
import json
import select
import signal
import socket
import struct
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

RESOLVER = ("127.0.0.11", 53)
TCP_MARKER_PORT, UDP_MARKER_PORT, STREAM_PORT, ECHO_PORT = 9000, 9001, 9100, 9101
REQUESTS_AFTER_STOP = 500
Report = dict[str, object]


def stop_request() -> threading.Event:
    is_stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: is_stopped.set())
    return is_stopped


def progress(count: int) -> None:
    if count % 10 == 0:
        print("progress", count, flush=True)


def repeat(request: Callable[[int], None], after_stop: int = 0) -> Report:
    """Makes 100 requests a second, one at a time and without retries."""
    is_stopped, count, problems = stop_request(), 0, []
    while not is_stopped.is_set() or (after_stop := after_stop - 1) >= 0:
        start = time.monotonic()
        try:
            request(count)
        except (OSError, ValueError) as error:
            problems.append(f"request {count}: {error!r}")
        progress(count)
        count += 1
        time.sleep(max(0, 0.01 - (time.monotonic() - start)))
    return {"count": count, "problems": problems}


def http_client(port: str, *addresses: str) -> Report:
    """Sends each request on a new connection, to the addresses in turn."""

    def request(number: int) -> None:
        with socket.create_connection((addresses[number % len(addresses)], int(port)), timeout=2) as peer:
            # A late answer is not a lost one.
            peer.settimeout(15)
            peer.sendall(b"GET / HTTP/1.0\r\n\r\n")
            answer = peer.makefile("rb").read()
        if b" 200 " not in answer.partition(b"\r\n")[0]:
            raise ValueError(f"not 200: {answer[:40]!r}")

    return repeat(request, REQUESTS_AFTER_STOP)


def query(name: str, number: int) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack(">6H", number & 0xFFFF, 0x100, 1, 0, 0, 0) + labels + b"\0" + struct.pack(">HH", 1, 1)


def echo_server() -> None:
    def serve(peer: socket.socket) -> None:
        with peer:
            peer.sendall(peer.recv(100))

    listener = socket.create_server(("0.0.0.0", ECHO_PORT), backlog=256)
    progress(0)
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()


def echo_client(name: str) -> Report:
    """Resolves the server's name for each request."""

    def request(number: int) -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as resolver:
            resolver.settimeout(2)
            resolver.connect(RESOLVER)
            resolver.send(query(name, number))
            address = socket.inet_ntoa(resolver.recv(4096)[-4:])
        with socket.create_connection((address, ECHO_PORT), timeout=2) as peer:
            peer.sendall(b"%d" % number)
            if peer.recv(100) != b"%d" % number:
                raise ValueError("another answer")

    return repeat(request)


def lookups(name: str) -> Report:
    """Sends 50 lookups a second, each from a new socket, without waiting for the answers to earlier ones."""
    is_stopped, count, slowest, problems = stop_request(), 0, 0.0, []
    waiting: dict[socket.socket, float] = {}

    def receive(until: float) -> None:
        nonlocal slowest
        for peer in select.select(list(waiting), [], [], max(0, until - time.monotonic()))[0]:
            with peer:
                slowest = max(slowest, time.monotonic() - waiting.pop(peer))
                answer = peer.recv(4096)
            if answer[3] & 15 != 0 or answer[7] == 0:
                problems.append(f"code {answer[3] & 15}, {answer[7]} answers")

    due = time.monotonic()
    while not is_stopped.is_set():
        if time.monotonic() >= due:
            due += 0.02
            peer = socket.socket(type=socket.SOCK_DGRAM)
            peer.connect(RESOLVER)
            peer.send(query(name, count))
            waiting[peer] = time.monotonic()
            progress(count)
            count += 1
        receive(due)
    end = time.monotonic() + 3
    while waiting and time.monotonic() < end:
        receive(end)
    return {"count": count, "slowest": slowest, "problems": problems + ["no answer"] * len(waiting)}


def numbered_lines(peer: socket.socket) -> Iterator[bytes]:
    """Fails if a line is lost, doubled or out of order."""
    for number, line in enumerate(peer.makefile("rb")):
        if line != b"%d\n" % number:
            raise ValueError(f"{line!r} after {number} lines")
        yield line


def stream_server() -> Report:
    """Echoes the lines of one connection."""
    listener, count = socket.create_server(("0.0.0.0", STREAM_PORT)), 0
    progress(0)
    with listener.accept()[0] as peer:
        for line in numbered_lines(peer):
            peer.sendall(line)
            count += 1
    return {"count": count, "problems": []}


def stream_client(address: str) -> Report:
    """Sends 200 lines a second, and counts their echoes."""
    is_stopped, sent, count, silence = stop_request(), 0, 0, 0.0
    peer = socket.create_connection((address, STREAM_PORT), timeout=10)
    peer.settimeout(60)

    def write() -> None:
        nonlocal sent
        while not is_stopped.wait(0.005):
            peer.sendall(b"%d\n" % sent)
            sent += 1
        peer.shutdown(socket.SHUT_WR)

    threading.Thread(target=write, daemon=True).start()
    last = time.monotonic()
    for _ in numbered_lines(peer):
        silence, last = max(silence, time.monotonic() - last), time.monotonic()
        progress(count)
        count += 1
    if count != sent or not is_stopped.is_set():
        raise ValueError(f"the stream has ended after {count} of {sent} echoes")
    return {"count": count, "slowest": silence, "problems": []}


def datagram_client(address: str, port: str) -> None:
    """Keeps its source port."""
    peer = socket.socket(type=socket.SOCK_DGRAM)
    progress(0)
    while True:
        with contextlib.suppress(OSError):
            peer.sendto(b"line", (address, int(port)))
        time.sleep(0.1)


def marker_server() -> None:
    """Prints each marker that arrives."""
    listener, datagrams = socket.create_server(("0.0.0.0", TCP_MARKER_PORT)), socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind(("0.0.0.0", UDP_MARKER_PORT))
    progress(0)
    while True:
        ready = select.select([listener, datagrams], [], [])[0]
        if datagrams in ready:
            print("udp", datagrams.recv(4096).hex(), flush=True)
        if listener in ready:
            with listener.accept()[0] as peer:
                print("tcp", peer.recv(4096).hex(), flush=True)


def marker_client(address: str, tcp_marker: str, udp_marker: str) -> None:
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    progress(0)
    while True:
        with contextlib.suppress(OSError):
            datagrams.sendto(bytes.fromhex(udp_marker), (address, UDP_MARKER_PORT))
            with socket.create_connection((address, TCP_MARKER_PORT), timeout=1) as peer:
                peer.sendall(bytes.fromhex(tcp_marker))
        time.sleep(0.1)


def idle_client(address: str) -> Report:
    """Begins requests, waits until conntrack has expired each as idle, and completes it. A reset is no problem."""
    progress(0)
    count = 0
    while count < 4:
        with socket.create_connection((address, 80), timeout=5) as peer:
            peer.sendall(b"GET / HTTP/1.0\r\n")
            while f"sport={peer.getsockname()[1]} " in Path("/proc/net/nf_conntrack").read_text():
                time.sleep(0.05)
            with contextlib.suppress(ConnectionError):
                peer.sendall(b"\r\n")
                peer.recv(100)
        count += 1
    return {"count": count, "problems": []}


if __name__ == "__main__":
    try:
        report = globals()[sys.argv[1]](*sys.argv[2:])
    except (OSError, ValueError) as error:
        report = {"count": 0, "problems": [repr(error)]}
    print("report", json.dumps(report), flush=True)
