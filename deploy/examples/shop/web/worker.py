import os
import signal
import sys

from shop import db, queue

signal.signal(signal.SIGTERM, lambda *a: (print("worker: bye", flush=True), sys.exit(0)))
print("worker", os.environ["APP_VERSION"], "waits for orders", flush=True)
while True:
    item = queue.brpop("orders", timeout=5)
    if not item:
        continue
    with db() as c:
        c.execute("update orders set done = true where id = %s", (int(item[1]),))
    print("order", int(item[1]), "done", flush=True)
