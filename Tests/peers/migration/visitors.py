"""Clients of the applications that are migrated."""
import http.client
import threading
import time

from machines import wait


def request(address, port, method, path, body=None):
    """Returns the status, or None without an answer."""
    connection = http.client.HTTPConnection(address, port, timeout=5)
    try:
        connection.request(method, path, body, {"Content-Type": "application/x-www-form-urlencoded"})
        return connection.getresponse().status
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


class Orders(threading.Thread):
    """Orders five times a second, and notes when each order was acknowledged."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address, self.acknowledged, self.is_over = address, [], False

    def run(self):
        number = 0
        while not self.is_over:
            number += 1
            if request(self.address, 8080, "POST", "/order", f"item=tea{number}") == 201:
                self.acknowledged.append((f"tea{number}", time.monotonic()))
            time.sleep(0.2)

    def await_more(self):
        count = len(self.acknowledged)
        wait("the shop takes orders", lambda: len(self.acknowledged) >= count + 10)

    def longest_gap(self, first):
        """The most seconds between two acknowledged orders, from the one at this index on."""
        times = [moment for _, moment in self.acknowledged[first:]]
        return max(later - earlier for earlier, later in zip(times, times[1:], strict=False))
