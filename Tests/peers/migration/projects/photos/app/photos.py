"""Stores each order as a row and as a file, and acknowledges it after both."""

import contextlib
import json
import os
from pathlib import Path

import psycopg2

UPLOADS = Path("/uploads")


def application(request, respond):
    server = psycopg2.connect(host="db", user="postgres", password=os.environ["PASSWORD"], connect_timeout=2)
    with contextlib.closing(server), server, server.cursor() as cursor:
        if request["REQUEST_METHOD"] == "GET":
            cursor.execute("SELECT item FROM orders")
            files = [file.read_text() for file in UPLOADS.iterdir()]
            status, answer = "200 OK", {"rows": [item for (item,) in cursor.fetchall()], "files": files}
        else:
            item = request["wsgi.input"].read().decode().removeprefix("item=")
            cursor.execute("INSERT INTO orders VALUES (%s)", [item])
            (UPLOADS / item).write_text(item)
            status, answer = "201 Created", item
    respond(status, [("Content-Type", "application/json")])
    return [json.dumps(answer).encode()]
