"""user_peer.py hold FOLDER HOST REQUEST | log-in REQUEST | session REQUEST: clients of users on the lab's hosts."""

import contextlib
import json
import socket
import ssl
import subprocess
import sys

PORT = 2374
LOGIN_SOCKET = "/run/swarm-users/login.sock"


def hold(folder: str, host: str, request: str) -> None:
    """Sends a request with a context's key, and then neither writes nor closes."""
    context = ssl.create_default_context(cafile=f"{folder}/ca.pem")
    context.load_cert_chain(f"{folder}/cert.pem", f"{folder}/key.pem")
    connection = context.wrap_socket(socket.create_connection((host, PORT)), server_hostname=host)
    upgrade = "Connection: Upgrade\r\nUpgrade: h2c\r\n" if "/grpc" in request else ""
    connection.sendall(f"{request} HTTP/1.1\r\nHost: m\r\n{upgrade}\r\n".encode())
    answer = connection.recv(4096)
    assert answer.split()[1] == (b"101" if upgrade else b"200"), answer
    print("open", flush=True)
    with contextlib.suppress(OSError):
        while connection.recv(4096):
            pass


def log_in(request: str) -> None:
    """Sends a request to the login socket, and prints who the session's caller is, or the refusal."""
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(LOGIN_SOCKET)
    connection.sendall(request.encode() + b"\n")
    answer = json.loads(connection.makefile().readline())
    if "Refusal" in answer:
        sys.exit(answer["Refusal"])
    client = ["swarmctl", "-H", f"unix://{answer['Socket']}"]
    subprocess.run([*client, "whoami", "-f", "{{.Name}} {{.Origin}}"], check=True)


def session(request: str) -> None:
    """Prints the login socket's answer, and ends when the daemon ends the session."""
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(LOGIN_SOCKET)
    connection.sendall(request.encode() + b"\n")
    with contextlib.suppress(ConnectionResetError):
        for line in connection.makefile():
            print(line, end="", flush=True)


if __name__ == "__main__":
    {"hold": hold, "log-in": log_in, "session": session}[sys.argv[1]](*sys.argv[2:])
