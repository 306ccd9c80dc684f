"""Reads "NAME PORT" from each client of a unix socket, sends a request there, and returns the result."""

import socketserver
import sys

sys.path.append("/matrix")

from traffic import ask


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        name, port = self.rfile.readline().decode().split()
        self.wfile.write(ask(name, int(port)).encode())


class Server(socketserver.ThreadingUnixStreamServer):
    request_queue_size = 128


Server(sys.argv[1], Handler).serve_forever()
