"""A task that speaks HTTP at port 80 and HTTPS at port 443. It answers with what it has seen of the request."""

import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self) -> None:
        size = len(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        body = f"sni={getattr(self.connection, 'asked_name', None)} host={self.headers['Host']} bytes={size}".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = answer


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/peer.pem")
tls.sni_callback = lambda connection, name, _: setattr(connection, "asked_name", name)
secure = ThreadingHTTPServer(("", 443), Handler)
secure.socket = tls.wrap_socket(secure.socket, server_side=True, do_handshake_on_connect=False)
threading.Thread(target=ThreadingHTTPServer(("", 80), Handler).serve_forever).start()
secure.serve_forever()
