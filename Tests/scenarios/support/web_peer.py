"""A web application that answers with its host name, and has a path for each kind of response."""

import socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PAGE = b"<p>text</p>\n" * 10_000
LINE = b"data: the first line\n"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, body: bytes, before: bytes = b"", headers: bytes = b"") -> None:
        head = b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: %d\r\n%b\r\n" % (len(body), headers)
        self.wfile.write(before + head + body)

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        if path == "/bug":
            print("met", query, flush=True)
            self.close_connection = True
        elif path == "/stream":
            head = f"HTTP/1.1 200 OK\r\nContent-Type: {query}\r\nTransfer-Encoding: chunked\r\n\r\n{len(LINE):x}\r\n"
            self.wfile.write(head.encode() + LINE + b"\r\n")
        elif path == "/tagged":
            conditions = [self.headers.get(name, "") for name in ("If-Match", "If-None-Match")]
            self.answer("\n".join(conditions).encode(), headers=f"ETag: {query}\r\n".encode())
        elif path == "/hints":
            self.answer(PAGE, before=b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n")
        else:
            self.answer(PAGE if path == "/page" else socket.gethostname().encode() + b"\n")

    def do_PUT(self) -> None:
        total = len(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        while "Transfer-Encoding" in self.headers:
            size = int(self.rfile.readline(), 16)
            total += len(self.rfile.read(size + 2)) - 2
            if size == 0:
                break
        self.answer(b"%d" % total)


if __name__ == "__main__":
    ThreadingHTTPServer(("", 80), Handler).serve_forever()
