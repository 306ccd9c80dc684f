import os
import socket

from flask import Flask, jsonify, request
from shop import db, queue

app = Flask(__name__)
V = os.environ["APP_VERSION"]
if os.environ.get("CRASH") or V == "bad":
    raise SystemExit("app.py: cannot start: KeyError: 'PAYMENT_URL'")


@app.get("/")
def index():
    with db() as c:
        total, done = c.execute("select count(*), count(*) filter (where done) from orders").fetchone()
    return jsonify(version=V, host=socket.gethostname(), orders=total, done=done, greeting=os.environ.get("GREETING"))


@app.post("/order")
def order():
    with db() as c:
        n = c.execute(
            "insert into orders (item) values (%s) returning id", (request.form.get("item", "tea"),)
        ).fetchone()[0]
    queue.lpush("orders", n)
    return jsonify(id=n), 201


@app.get("/healthz")
def healthz():
    return ("broken", 500) if V == "sick" else "ok"
