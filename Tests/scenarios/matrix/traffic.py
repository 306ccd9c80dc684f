"""Requests to the matrix's services, from the machine that the lab runs on or from a container."""
import http.client
import itertools
import socket
import struct
import threading
import time
from collections.abc import Callable
from enum import StrEnum

# The front door holds a request for so long while a service has no task.
HOLD_SECONDS = 30
TIMEOUT_SECONDS = HOLD_SECONDS + 5
DATAGRAM_TIMEOUT_SECONDS = 3
INTERVAL_SECONDS = 0.1
RECONNECT_TIMEOUT_SECONDS = 3
# The kernel would repeat an unanswered FIN for two minutes, and keep the port meanwhile.
CLOSE_TIMEOUT_MILLISECONDS = 500
# Below the ports that the kernel chooses, so that no other request has them.
CLIENT_PORTS = itertools.cycle(range(10000, 20000))
# struct tcp_info, up to tcpi_unacked.
UNACKNOWLEDGED_SEGMENTS = struct.Struct("24xI")


class Way(StrEnum):
    PORT = "published port"
    DOOR = "front door"
    NAME = "name"


def progress(peer: socket.socket | None) -> str:
    """How far a request got before it timed out."""
    if peer is None:
        return "while connecting"
    information = peer.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, UNACKNOWLEDGED_SEGMENTS.size)
    state = "unacknowledged" if UNACKNOWLEDGED_SEGMENTS.unpack(information)[0] else "acknowledged"
    return f"with the request from port {peer.getsockname()[1]} {state}"


def ask(address: str, port: int, host: str = "matrix") -> str:
    """Returns the version that answered, or the failure in angle brackets."""
    connection = http.client.HTTPConnection(address, port, timeout=TIMEOUT_SECONDS)
    answer = None
    try:
        connection.request("GET", "/", headers={"Host": host})
        answer = connection.getresponse()
        return answer.read().decode() if answer.status == 200 else f"<status {answer.status}>"
    except TimeoutError:
        return f"<timed out {progress(connection.sock) if answer is None else 'within the answer'}>"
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


def ask_by_name(caller: str, name: str, port: int) -> str:
    """Has image/caller.py, which listens at this path, look up the name and send the request."""
    with socket.socket(socket.AF_UNIX) as peer:
        try:
            peer.connect(caller)
            peer.sendall(f"{name} {port}\n".encode())
            return peer.recv(1000).decode() or "<the caller has ended>"
        except OSError as error:
            return f"<the caller: {error}>"


class IdleClient:
    """A connection that outlives its task. Its port is used again afterwards, as behind a balancer or NAT."""

    def __init__(self, address: str, port: int):
        self.target, self.own_port = (address, port), next(CLIENT_PORTS)
        self.peer = socket.socket()

    def greet(self, peer: socket.socket, seconds: float) -> str:
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        peer.settimeout(seconds)
        try:
            peer.bind(("", self.own_port))
            peer.connect(self.target)
            peer.sendall(b"idle")
            return peer.recv(100).decode()
        except ConnectionRefusedError:
            return "<refused>"
        except OSError as error:
            return f"<{error}>"

    def open(self) -> str:
        """Returns the version that answered, or the failure in angle brackets. So does `reconnect`."""
        return self.greet(self.peer, TIMEOUT_SECONDS)

    def close(self) -> None:
        self.peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, CLOSE_TIMEOUT_MILLISECONDS)
        self.peer.close()

    def reconnect(self) -> str:
        with socket.socket() as peer:
            # Close with a reset: TIME_WAIT would keep the port from the next attempt.
            peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            return self.greet(peer, RECONNECT_TIMEOUT_SECONDS)


class Traffic:
    """Sends requests on new connections, one after the other, until `stop`."""

    def __init__(self, way: Way, request: Callable[[], str]):
        self.way = way
        # Each with the seconds that it took.
        self.answers: list[tuple[str, float]] = []
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.run, args=(request,), daemon=True)
        self.thread.start()

    def run(self, request: Callable[[], str]) -> None:
        while not self.is_over.wait(INTERVAL_SECONDS):
            began = time.monotonic()
            self.answers.append((request(), time.monotonic() - began))

    def stop(self) -> None:
        self.is_over.set()

    @property
    def versions(self) -> set[str]:
        return {answer for answer, _ in self.answers if not answer.startswith("<")}

    def failures(self, may_expire: bool) -> list[str]:
        """Stops, and waits for the request that is under way. `may_expire` excuses the 503 that ends a full hold."""
        self.stop()
        self.thread.join()
        return [
            f"{answer} after {seconds:.1f} s, as request {index + 1}, among the answers "
            + ", ".join(other for other, _ in self.answers[max(0, index - 2) : index + 3])
            for index, (answer, seconds) in enumerate(self.answers)
            if answer.startswith("<") and not (may_expire and answer == "<status 503>" and seconds >= HOLD_SECONDS)]
