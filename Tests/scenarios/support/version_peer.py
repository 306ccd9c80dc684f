"""version_peer.py PORT: answers with $VERSION, the request's target, the size of its body, and its headers.

It echoes a line after any upgrade, and streams at /events. Version 5 answers with the status 500. Version 0 stops
listening at SIGTERM and exits later, as a program does that finishes its requests.
"""

import os
import signal
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

VERSION = os.environ["VERSION"]
# The answer to the key in the example of RFC 6455.
ACCEPT = b"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        if self.headers["Upgrade"]:
            self.wfile.write(b"HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: websocket\r\n%b\r\n" % ACCEPT)
            self.wfile.write(self.rfile.readline().upper())
        elif self.path == "/events":
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\ndata: first\n\n")
            self.rfile.read()
        else:
            self.describe()

    do_POST = do_PUT = do_GET

    def describe(self) -> None:
        left = size = int(self.headers["Content-Length"] or 0)
        while left and (piece := self.rfile.read(min(left, 1 << 20))):
            left -= len(piece)
        # self.path has its leading slashes merged.
        target = self.requestline.split()[1]
        text = f"version {VERSION}, {target}, {size - left} bytes\n{self.headers}".encode()
        status = 500 if VERSION == "5" else 200
        self.wfile.write(b"HTTP/1.1 %d OK\r\nContent-Length: %d\r\n\r\n%b" % (status, len(text), text))


def end(*_: object) -> None:
    server.socket.close()
    time.sleep(3 if VERSION == "0" else 0)
    os._exit(0)


server = ThreadingHTTPServer(("", int(sys.argv[1])), Handler)
signal.signal(signal.SIGTERM, end)
server.serve_forever()
