#!/usr/bin/env python3
"""deploy.py PROGRAMS: measures `stack deploy` of a change to SERVICES (20) services over a slow link.

The client reaches its manager through a relay on loopback, which delays each round trip by DELAY_MS (80), also that of
a new connection. "written" ends when `--detach` returns, "started" when the last new task runs, and "running" when the
client has watched them for their `monitor` of 1 s.
ROUNDS (5) sets the repetitions. baseline.py describes BASELINE.
It also times `stack config` of files below and above the limits.
"""
import asyncio
import contextlib
import json
import signal
import subprocess
import sys
import tempfile
import threading
import time
from datetime import datetime
from pathlib import Path

from baseline import compare, find_sides, in_order
from bulk import measure_stack_files
from cluster import median, setting, table

SERVICES, ROUNDS, DELAY_MS = setting("SERVICES", 20, 5), setting("ROUNDS", 5, 1), setting("DELAY_MS", 80, 80)
WAYS = {"written": ["--detach"], "running": []}
DEPLOY_SECONDS = 600


async def delay(reader, writer):
    """Passes each piece on half a round trip after its arrival, so pieces in flight do not wait for each other."""
    pieces = asyncio.Queue()

    async def receive():
        with contextlib.suppress(ConnectionError):
            while piece := await reader.read(1 << 16):
                pieces.put_nowait((time.monotonic() + DELAY_MS / 2000, piece))
        pieces.put_nowait((time.monotonic() + DELAY_MS / 2000, b""))

    receiver = asyncio.create_task(receive())
    while True:
        due, piece = await pieces.get()
        await asyncio.sleep(due - time.monotonic())
        if not piece or writer.is_closing():
            break
        writer.write(piece)
    writer.close()
    await receiver


def start_relay(socket):
    """Returns the address of a relay to the socket, which ends with this program."""
    async def serve(reader, writer):
        await asyncio.sleep(DELAY_MS / 1000)
        answers, requests = await asyncio.open_unix_connection(socket)
        await asyncio.gather(delay(reader, requests), delay(answers, writer))

    loop = asyncio.new_event_loop()
    server = loop.run_until_complete(asyncio.start_server(serve, "127.0.0.1", 0))
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return f"tcp://127.0.0.1:{server.sockets[0].getsockname()[1]}"


class Stack:
    def __init__(self, lab, file):
        self.lab, self.file, self.version = lab, file, 0
        self.near = f"unix://{lab.folder}/n1/swarm.sock"
        self.far = start_relay(self.near.removeprefix("unix://"))

    def deploy(self, host, *options):
        command = [self.lab.swarmctl, "-H", host, "stack", "deploy", "--resolve-image=never", "-c", self.file, *options]
        done = subprocess.run([*command, "bench"], capture_output=True, text=True, timeout=DEPLOY_SECONDS)
        if done.returncode != 0:
            raise RuntimeError(f"{command}: {done.stdout[-1000:]}{done.stderr[-1000:]}")

    def update(self, *options):
        """Returns the seconds that the client takes."""
        self.version += 1
        service = {"image": "box:1", "command": "sleep 1000000", "stop_signal": "KILL",
                   "environment": [f"V={self.version}"], "deploy": {"update_config": {"monitor": "1s"}}}
        self.file.write_text(json.dumps({"services": {f"s{number}": service for number in range(SERVICES)}}))
        started, self.began = time.monotonic(), time.time()
        self.deploy(self.far, *options)
        seconds = time.monotonic() - started
        services = self.lab.api("n1").call("GET", "/services")
        written = [each["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] for each in services]
        if written != [service["environment"]] * SERVICES:
            raise RuntimeError(f"the client has returned before the services were written: {written}")
        # The next round begins on a cluster at rest.
        self.deploy(self.near)
        return seconds

    def last_start(self):
        """Returns the seconds from the beginning of the last update until its last task ran."""
        states = [task["Status"] for task in self.lab.api("n1").call("GET", "/tasks")]
        starts = [datetime.fromisoformat(each["Timestamp"]) for each in states if each["State"] == "running"]
        return max(starts).timestamp() - self.began


def main():
    sides = find_sides()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("deploy.py: ended"))
    times = {}
    with contextlib.ExitStack() as labs:
        folder, stacks = Path(labs.enter_context(tempfile.TemporaryDirectory())), {}
        for side in sides:
            lab = labs.enter_context(side.lab(managers=1))
            lab.import_image()
            stacks[side] = Stack(lab, folder / side.file("stack"))
            stacks[side].update()
        for number in range(ROUNDS):
            for way, options in WAYS.items():
                for side in in_order(sides, number):
                    times.setdefault(side.label(way), []).append(stacks[side].update(*options))
                    if not options:
                        times.setdefault(side.label("started"), []).append(stacks[side].last_start())
    table([("until the services are", "p50 s", "least s", "most s")] + [
        (name, *(f"{pick(values):.2f}" for pick in (median, min, max))) for name, values in times.items()])
    medians = {name: round(median(values), 3) for name, values in times.items()}
    baseline = compare(sides, medians)
    figures = {"services": SERVICES, "delay_ms": DELAY_MS, "rounds": ROUNDS, "median_s": medians, **baseline}
    print(json.dumps(figures | {"files": measure_stack_files(f"{sides[0].programs}/swarmctl")}))


main()
