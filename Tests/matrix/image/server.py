"""Answers HTTP and UDP on PORT with VERSION. On a signal it answers the clients that have connected, and exits."""
import os
import select
import signal
import socket

PORT = int(os.environ["PORT"])
VERSION = os.environ["VERSION"].encode()
REQUEST_TIMEOUT_SECONDS = 5
# Connections that stay open until the program exits, because their clients have sent "idle".
idle: list[socket.socket] = []


def answer(listener: socket.socket) -> None:
    peer, _ = listener.accept()
    with peer:
        peer.settimeout(REQUEST_TIMEOUT_SECONDS)
        try:
            request = peer.recv(65536)
            if request == b"idle":
                idle.append(peer.dup())
                peer.sendall(VERSION)
            elif request:
                head = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\nConnection: close\r\n\r\n" % len(VERSION)
                peer.sendall(head + VERSION)
        except OSError:
            pass


def main() -> None:
    signals, wakeup = socket.socketpair()
    wakeup.setblocking(False)
    signal.set_wakeup_fd(wakeup.fileno())
    for number in (signal.SIGTERM, signal.SIGUSR1):
        signal.signal(number, lambda *_: None)
    datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    datagrams.bind(("", PORT))
    listener = socket.create_server(("", PORT), family=socket.AF_INET6, backlog=128, dualstack_ipv6=True)
    while True:
        ready = select.select([listener, datagrams, signals], [], [])[0]
        if listener in ready:
            answer(listener)
        elif datagrams in ready:
            datagrams.sendto(VERSION, datagrams.recvfrom(100)[1])
        else:
            print("stopped by", signal.Signals(signals.recv(1)[0]).name, flush=True)
            return


main()
