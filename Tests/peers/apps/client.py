"""client.py EXAMPLE write|read: uses an example as an application would, from a container, with its usual library.

`write` stores one number after the other, and appends each confirmed one to /ledger/confirmed. The numbers are the
times of the attempts, so they stay unique when this program starts again. `read` prints the stored numbers.
"""

import contextlib
import http.client
import json
import os
import ssl
import sys
import time
import urllib.parse
from pathlib import Path

LEDGER = Path("/ledger")
TIMEOUT_SECONDS = 3
RETRY_SECONDS = 0.25


def password() -> str:
    return Path("/run/secrets/password").read_text().strip()


class Patroni:
    interval_seconds = 0.1

    def __init__(self) -> None:
        import psycopg2

        self.connection = psycopg2.connect(
            "postgresql://app@postgres1,postgres2,postgres3/app?target_session_attrs=read-write",
            password=password(),
            connect_timeout=TIMEOUT_SECONDS,
            tcp_user_timeout=TIMEOUT_SECONDS * 1000,
            keepalives_idle=TIMEOUT_SECONDS,
            keepalives_interval=1,
        )
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()
        self.cursor.execute("CREATE TABLE IF NOT EXISTS numbers (number bigint)")

    def write(self, number: int) -> None:
        self.cursor.execute("INSERT INTO numbers VALUES (%s)", [number])

    def read(self) -> list[object]:
        self.cursor.execute("SELECT number FROM numbers")
        return [number for (number,) in self.cursor]


class RedisSentinel:
    interval_seconds = 0.1

    def __init__(self) -> None:
        import redis

        options = {"password": password(), "socket_timeout": 1, "decode_responses": True}
        sentinels = [(f"sentinel{slot}", 26379) for slot in (1, 2, 3)]
        self.redis = redis.Sentinel(sentinels, sentinel_kwargs=options, **options).master_for("main")

    def write(self, number: int) -> None:
        self.redis.set(number, "")

    def read(self) -> list[object]:
        return list(self.redis.scan_iter(count=1000))


class RedisCluster(RedisSentinel):
    def __init__(self) -> None:
        import redis

        self.redis = redis.RedisCluster("redis", password=password(), socket_timeout=1, decode_responses=True)

    def read(self) -> list[object]:
        return self.redis.keys(target_nodes=self.redis.PRIMARIES)


class RabbitMQ:
    interval_seconds = 0.1

    def __init__(self) -> None:
        import pika

        address = f"amqp://app:{password()}@rabbitmq/?heartbeat=5&socket_timeout={TIMEOUT_SECONDS}"
        self.channel = pika.BlockingConnection(pika.URLParameters(address)).channel()
        self.channel.confirm_delivery()
        # Without a type, so that the example's default counts.
        self.queue = self.channel.queue_declare("numbers", durable=True).method

    def write(self, number: int) -> None:
        self.channel.basic_publish("", "numbers", str(number), mandatory=True)

    def read(self) -> list[object]:
        """Consumes up to its own message: while a node is lost, a full queue may count 0. Adds earlier reads."""
        if self.queue.consumer_count:
            raise OSError("an earlier reader is still connected, and may hold messages")
        self.write(last := time.time_ns())
        self.channel.basic_qos(prefetch_count=500)
        with (LEDGER / "received").open("a+", buffering=1) as file:
            for delivery, _, body in self.channel.consume("numbers"):
                print(int(body), file=file)
                self.channel.basic_ack(delivery.delivery_tag)
                if int(body) == last:
                    break
            else:
                raise OSError("the broker cancelled the consumer before the end of the queue")
            self.channel.connection.close()
            file.seek(0)
            return file.read().split()


class WordPress:
    """Logs in as a browser does, and publishes posts through the front door."""

    interval_seconds = 0.5
    # Kept between connections.
    headers: dict[str, str] = {}

    def __init__(self) -> None:
        if "X-WP-Nonce" not in self.headers:
            answer, _ = self.call("POST", "/wp-login.php", 302, log="admin", pwd=password())
            cookies = answer.headers.get_all("Set-Cookie")
            self.headers["Cookie"] = "; ".join(cookie.partition(";")[0] for cookie in cookies)
            self.headers["X-WP-Nonce"] = self.call("GET", "/wp-admin/admin-ajax.php?action=rest-nonce", 200)[1]

    def call(self, method: str, path: str, expected: int, **form: object) -> tuple[http.client.HTTPResponse, str]:
        context, site = ssl.create_default_context(cafile=LEDGER / "authority.pem"), os.environ["SITE"]
        with contextlib.closing(http.client.HTTPSConnection(site, context=context, timeout=15)) as connection:
            headers = self.headers | {"Content-Type": "application/x-www-form-urlencoded"}
            connection.request(method, path, urllib.parse.urlencode(form), headers)
            answer = connection.getresponse()
            text = answer.read().decode()
        if answer.status != expected:
            raise OSError(f"{path}: {answer.status} {text[-200:]}")
        return answer, text

    def write(self, number: int) -> None:
        self.call("POST", "/?rest_route=/wp/v2/posts&_fields=id", 201, title=number, status="publish")

    def read(self) -> list[object]:
        titles, page, pages = [], 0, 1
        while (page := page + 1) <= pages:
            query = f"per_page=100&page={page}&orderby=id&order=asc&_fields=title"
            answer, text = self.call("GET", f"/?rest_route=/wp/v2/posts&{query}", 200)
            titles += [post["title"]["rendered"] for post in json.loads(text)]
            pages = int(answer.headers["X-WP-TotalPages"])
        return [title for title in titles if title.isdigit()]


def write_forever(kind: type) -> None:
    with (LEDGER / "confirmed").open("a", buffering=1) as ledger:
        while True:
            try:
                client = kind()
                while True:
                    client.write(number := time.time_ns())
                    print(number, time.time(), file=ledger)
                    time.sleep(kind.interval_seconds)
            except Exception as error:
                with (LEDGER / "errors").open("a") as errors:
                    print(time.strftime("%T"), repr(error)[:300], file=errors)
                time.sleep(RETRY_SECONDS)


if __name__ == "__main__":
    example, action = sys.argv[1:]
    kind = {kind.__name__: kind for kind in (Patroni, RedisSentinel, RedisCluster, RabbitMQ, WordPress)}[example]
    if action == "write":
        write_forever(kind)
    print(*kind().read(), sep="\n")
