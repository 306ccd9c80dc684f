"""Answers HTTP(S) and UDP on PORT with VERSION. On a signal it answers the clients that have connected, and exits.

LISTEN replaces the TCP port with any number of ADDRESS:PORT, which open after DELAY seconds.
"""
import os
import select
import signal
import socket
import time

PORT = int(os.environ["PORT"])
VERSION = os.environ["VERSION"].encode()
REQUEST_TIMEOUT_SECONDS = 5
HEAD = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\nConnection: close\r\n\r\n"
TLS_HANDSHAKE = b"\x16"
# Connections that stay open until the program exits, because their clients have sent "idle" or asked for /stream.
idle: list[socket.socket] = []


def answer_by_tls(plain: socket.socket) -> None:
    # The import is slow, and few tasks need it.
    import ssl

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("/matrix/tls.pem")
    with context.wrap_socket(plain, server_side=True) as peer:
        body = b"https" if peer.recv(65536).startswith(b"GET /scheme ") else VERSION
        peer.sendall(HEAD % len(body) + body)


def answer(listener: socket.socket) -> None:
    peer, _ = listener.accept()
    with peer:
        peer.settimeout(REQUEST_TIMEOUT_SECONDS)
        try:
            if peer.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE:
                answer_by_tls(peer)
                return
            request = peer.recv(65536)
            if request == b"idle":
                idle.append(peer.dup())
                peer.sendall(VERSION)
            elif request.startswith(b"GET /stream "):
                idle.append(peer.dup())
                peer.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\ndata: open\n\n")
            elif request:
                peer.sendall(HEAD % len(VERSION) + VERSION)
        except OSError:
            pass


def listen(place: str) -> socket.socket:
    address, _, port = place.rpartition(":")
    family = socket.AF_INET if "." in address else socket.AF_INET6
    return socket.create_server((address, int(port)), family=family, backlog=128, dualstack_ipv6=not address)


def main() -> None:
    signals, wakeup = socket.socketpair()
    wakeup.setblocking(False)
    signal.set_wakeup_fd(wakeup.fileno())
    for number in (signal.SIGTERM, signal.SIGUSR1):
        signal.signal(number, lambda *_: None)
    datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    datagrams.bind(("", PORT))
    time.sleep(int(os.environ.get("DELAY", "0")))
    listeners = [listen(place) for place in os.environ.get("LISTEN", f":{PORT}").split()]
    print("listening since", time.time(), flush=True)
    while True:
        ready = select.select([*listeners, datagrams, signals], [], [])[0]
        if ready[0] in listeners:
            answer(ready[0])
        elif datagrams in ready:
            datagrams.sendto(VERSION, datagrams.recvfrom(100)[1])
        else:
            print("stopped by", signal.Signals(signals.recv(1)[0]).name, flush=True)
            return


main()
