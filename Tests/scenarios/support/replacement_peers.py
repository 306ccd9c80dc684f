"""replacement_peers.py ROLE [ADDRESS PORT]: the server and the clients of test_replacements.py.

A client goes on to its next step when it gets a line, or the end of its input. It prints each request that is lost.
"""

import contextlib
import resource
import select
import socket
import sys
import time

# Below the kernel's own choices. Reopening them all takes longer than an ended task's flows stay.
PORTS, REOPEN_SECONDS = range(10000, 13000), 0.002
REQUEST_SECONDS, CONNECT_SECONDS, ANSWER_SECONDS = 0.01, 2, 15
CLOSE, HOLD, RELEASE = b"c", b"h", b"r"


def is_told(seconds: float) -> bool:
    return bool(select.select([sys.stdin], [], [], max(0, seconds))[0])


def serve() -> None:
    listener, held = socket.create_server(("", 80)), []
    while True:
        with contextlib.suppress(OSError), listener.accept()[0] as peer:
            peer.settimeout(ANSWER_SECONDS)
            order = peer.recv(1)
            if order == HOLD:
                held.append(peer.dup())
                peer.sendall(HOLD)
            while order == RELEASE and held:
                held.pop().close()


def ask(order: bytes, port: int = 0) -> socket.socket:
    peer = socket.socket()
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    peer.bind(("", port))
    peer.settimeout(ANSWER_SECONDS)
    peer.connect(SERVER)
    peer.sendall(order)
    peer.recv(1)
    return peer


def once() -> None:
    ask(CLOSE).close()


def reuse() -> None:
    """Leaves closed flows, then opens connections from the same ports, and then has them all answered."""
    # The flow of port 0 is never replaced, so only the node removes it.
    for port in (*PORTS, 0):
        ask(CLOSE, port).close()
    print("closed", flush=True)
    input()
    waiting = {}
    for port in PORTS:
        waiting[port] = ask(HOLD, port)
        if is_told(REOPEN_SECONDS):
            break
    sys.stdin.read()
    ask(RELEASE).close()
    deadline = time.monotonic() + ANSWER_SECONDS
    for port, peer in waiting.items():
        peer.settimeout(max(REQUEST_SECONDS, deadline - time.monotonic()))
        try:
            peer.recv(1)
        except OSError as error:
            print(f"port {port}: {error}")


def browse() -> None:
    while True:
        start = time.time()
        with socket.socket() as peer, peer.makefile("rb") as answer:
            try:
                peer.settimeout(CONNECT_SECONDS)
                peer.connect(SERVER)
                peer.settimeout(ANSWER_SECONDS)
                peer.sendall(b"GET / HTTP/1.0\r\n\r\n")
                if b"hello" not in answer.read():
                    raise OSError("no page")
            except OSError as error:
                print(f"{start:.3f} to {time.time():.3f}, from {peer.getsockname()} to {SERVER}: {error}")
        if is_told(start + REQUEST_SECONDS - time.time()):
            return


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    SERVER = (sys.argv[2], int(sys.argv[3])) if sys.argv[2:] else None
    {"serve": serve, "once": once, "reuse": reuse, "browse": browse}[sys.argv[1]]()
