#!/usr/bin/env python3
"""web-server.py: answers HTTP/1.1 on port 80 with its hostname, and shuts down gracefully on SIGTERM.

After SIGTERM each response has `Connection: close`, and the program exits once all connections are closed. A keep-alive
client thus learns of the shutdown before its next request, and has read the response before the container's network is
removed. The exception is a connection whose last request had `X-Last-Request`: it stays open, but does not delay the
exit. /tmp/ready is created as soon as the server listens.
"""
import select
import signal
import socket

PORT = 80
ANSWER = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\nConnection: %s\r\n\r\n%s"
# Longer than a packet, so that an answer can be cut.
TEXT = socket.gethostname().encode() + b"\n" + b"." * 4000


class Server:
    def __init__(self):
        self.listener = socket.create_server(("", PORT), backlog=1024)
        self.listener.setblocking(False)
        self.poll = select.epoll()
        self.poll.register(self.listener, select.EPOLLIN)
        # Connections by descriptor, with what was read of a request.
        self.peers = {}
        # Descriptors of the connections that expect no further request.
        self.finished = set()
        self.is_ending = False
        signals, woken = socket.socketpair()
        woken.setblocking(False)
        self.signals = signals
        self.poll.register(signals, select.EPOLLIN)
        signal.set_wakeup_fd(woken.detach())
        signal.signal(signal.SIGTERM, lambda *_: None)

    def run(self):
        while True:
            # Serve every client that has connected, even at the last moment.
            is_over = self.is_ending and self.peers.keys() <= self.finished
            events = self.poll.poll(0 if is_over else None)
            if is_over and not events:
                return
            for descriptor, _ in events:
                if descriptor == self.listener.fileno():
                    self.accept()
                elif descriptor == self.signals.fileno():
                    self.signals.recv(16)
                    self.is_ending = True
                else:
                    self.serve(descriptor)

    def accept(self):
        try:
            peer, _ = self.listener.accept()
        except OSError:
            return
        peer.setblocking(False)
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.peers[peer.fileno()] = (peer, b"")
        self.poll.register(peer, select.EPOLLIN)

    def serve(self, descriptor):
        peer, request = self.peers[descriptor]
        try:
            part = peer.recv(65536)
            request += part
            self.finished.discard(descriptor)
            if part and request.endswith(b"\r\n\r\n"):
                is_last = self.is_ending or b"connection: close" in request.lower()
                peer.sendall(ANSWER % (len(TEXT), b"close" if is_last else b"keep-alive", TEXT))
                if b"x-last-request:" in request.lower():
                    self.finished.add(descriptor)
                request = b""
                if is_last:
                    # The client closes, once it has read all.
                    peer.shutdown(socket.SHUT_WR)
        except OSError:
            part = b""
        if part:
            self.peers[descriptor] = (peer, request)
        else:
            self.poll.unregister(peer)
            peer.close()
            del self.peers[descriptor]
            self.finished.discard(descriptor)


server = Server()
open("/tmp/ready", "w").close()
server.run()
