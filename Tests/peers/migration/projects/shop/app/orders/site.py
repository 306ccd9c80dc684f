"""Writes each order to four stores. It reaches them by a service's name, a `container_name`, and Compose's own name."""

import os
import socket
from pathlib import Path

import pymysql
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpResponse, JsonResponse
from django.urls import path

application = get_wsgi_application()
RECEIPTS = Path("/receipts")


def mariadb():
    account = {"user": "app", "password": os.environ["PASSWORD"], "db": "app"}
    return pymysql.connect(host="warehouse", autocommit=True, connect_timeout=2, **account)


def redis(command):
    with socket.create_connection(("shop-cache-1", 6379), timeout=2) as server:
        server.sendall(f"{command}\r\nQUIT\r\n".encode())
        lines = server.makefile().read().split()
    if lines[0].startswith("-"):
        raise OSError(lines)
    return [line for line in lines if line[0].isalpha()]


def order(request):
    item = request.POST["item"]
    with connection.cursor() as postgres, mariadb() as server, server.cursor() as stock:
        stock.execute("CREATE TABLE IF NOT EXISTS orders (item text)")
        for cursor in (postgres, stock):
            cursor.execute("INSERT INTO orders VALUES (%s)", [item])
    redis(f"RPUSH orders {item}")
    (RECEIPTS / item).touch()
    return HttpResponse(status=201)


def orders(_):
    found = {"redis": redis("LRANGE orders 0 -1"), "receipts": os.listdir(RECEIPTS)}
    with connection.cursor() as postgres, mariadb() as server, server.cursor() as stock:
        for name, cursor in {"postgres": postgres, "mariadb": stock}.items():
            cursor.execute("SELECT item FROM orders")
            found[name] = [item for (item,) in cursor.fetchall()]
    return JsonResponse(found)


def greeting(_):
    return HttpResponse(f"{os.environ['GREETING']} to release {Path('release').read_text()}")


urlpatterns = [path("", greeting), path("order", order), path("orders", orders)]
