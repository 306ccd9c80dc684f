"""Requests to the matrix's services, from the machine that the lab runs on."""
import http.client
import socket
import threading

# Longer than the front door holds a request while a service has no task.
TIMEOUT_SECONDS = 35
DATAGRAM_TIMEOUT_SECONDS = 3
INTERVAL_SECONDS = 0.1


def ask(address: str, port: int, host: str = "matrix") -> str:
    """Returns the version that answered, or the failure in angle brackets."""
    connection = http.client.HTTPConnection(address, port, timeout=TIMEOUT_SECONDS)
    try:
        connection.request("GET", "/", headers={"Host": host})
        answer = connection.getresponse()
        return answer.read().decode() if answer.status == 200 else f"<status {answer.status}>"
    except (OSError, http.client.HTTPException) as error:
        return f"<{error}>"
    finally:
        connection.close()


def ask_udp(address: str, port: int) -> str:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer:
        peer.settimeout(DATAGRAM_TIMEOUT_SECONDS)
        try:
            peer.connect((address, port))
            peer.send(b"?")
            return peer.recv(100).decode()
        except OSError as error:
            return f"<{error}>"


class Traffic:
    """Sends requests on new connections, one after the other, until `end`."""

    def __init__(self, way: str, address: str, port: int, host: str):
        self.way = way
        self.answers: list[str] = []
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.run, args=(address, port, host), daemon=True)
        self.thread.start()

    def run(self, address: str, port: int, host: str) -> None:
        while not self.is_over.wait(INTERVAL_SECONDS):
            self.answers.append(ask(address, port, host))

    def end(self) -> list[str]:
        """Returns the failures."""
        self.is_over.set()
        self.thread.join()
        return [answer for answer in self.answers if answer.startswith("<")]
