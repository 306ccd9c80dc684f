"""The task of move.py, which also imports it to know what each write looks like.

Each numbered write overwrites a block of BUSY and appends a line to JOURNAL, both in the volume /data. The same line then
goes to /confirmed, a file of the machine, as a confirmation would go to a client.
"""
import os
import random
import signal
import time

BUSY, JOURNAL = "busy", "journal"
BLOCK_BYTES = 8192
PAUSE_SECONDS = 0.01


def position(number, blocks):
    return random.Random(number).randrange(blocks)


def block(number):
    return number.to_bytes(8, "little") + random.Random(number).randbytes(BLOCK_BYTES - 8)


def main():
    stops = []
    signal.signal(signal.SIGTERM, lambda *_: stops.append(True))
    busy = os.open(f"/data/{BUSY}", os.O_WRONLY)
    blocks = os.fstat(busy).st_size // BLOCK_BYTES
    # The count comes from the volume, so a lost write shows as a number that is confirmed twice.
    with open(f"/data/{JOURNAL}") as lines:
        number = sum(1 for _ in lines)
    logs = [os.open(path, os.O_WRONLY | os.O_APPEND) for path in (f"/data/{JOURNAL}", "/confirmed")]
    while not stops:
        number += 1
        os.pwrite(busy, block(number), position(number, blocks) * BLOCK_BYTES)
        line = f"{number} {time.time():.6f} {os.environ['NODE']}\n".encode()
        for log in logs:
            os.write(log, line)
        time.sleep(PAUSE_SECONDS)


if __name__ == "__main__":
    main()
