"""A login service at /verify, and a program that answers with the request that it has got."""

import http.server
import json


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        seen = json.dumps({"target": self.path, "body": body, "headers": self.headers.items()}).encode()
        is_question = self.path.startswith("/verify")
        is_known = self.headers.get("cookie") == "session=ann"
        self.send_response(302 if is_question and not is_known else 200)
        if is_question:
            self.send_header(*(("Remote-User", "ann") if is_known else ("Location", "/login")))
            self.send_header("X-Not-Copied", "1")
        self.send_header("Content-Length", str(len(seen)))
        self.end_headers()
        self.wfile.write(seen)

    do_POST = do_GET


http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
