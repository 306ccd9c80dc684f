"""Deploys a stack again and again, and kills the client or the leader at a random moment of each deployment."""

import random
import subprocess
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from .commands import TIMEOUT_SECONDS, Fault, eventually
from .testbed import Testbed

BROKEN_EVERY = 4
# A deployment may have to wait for an election, for its tasks, and for those of its rollback.
END_SECONDS = 3 * TIMEOUT_SECONDS


class HookCounter(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.server.starts.append(self.path.lstrip("/"))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class KillTrial:
    """The services that change have the variable RELEASE, and one hook requests `hook_url` + RELEASE when it starts.

    `arguments` gives the words after `stack deploy` for a release, and for whether its tasks have to crash.
    """

    def __init__(self, bed: Testbed, stack: str, seed: int, say: Callable[[str], None] = print):
        self.bed, self.stack, self.chance, self.say = bed, stack, random.Random(seed), say
        self.server = ThreadingHTTPServer((f"{bed.lab.prefix}.1", 0), HookCounter)
        self.server.starts = []
        self.hook_url = "http://{}:{}/".format(*self.server.server_address)
        # The kills of each victim, and how many came while a deployment was under way.
        self.kills: Counter[str] = Counter()
        # Of the last deployment: what its client has printed, and whether it was submitted before the kill.
        self.output, self.was_submitted = "", False

    def __enter__(self) -> "KillTrial":
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.server.shutdown()
        self.server.server_close()

    def run(self, arguments: Callable[[int, bool], list[str]], rounds: int) -> None:
        """Expects release 0 to run. Release 1 is left in peace, and shows how long a deployment takes."""
        began = time.monotonic()
        self.judge(1, before=0, is_broken=False, status=self.deploy(arguments(1, False)))
        span, good = time.monotonic() - began, 1
        victims = self.chance.sample(["client", "leader"] * rounds, rounds)
        for number, victim in enumerate(victims, 1):
            release, is_broken = number + 1, number % BROKEN_EVERY == 0
            # Most steps are in the first part of a deployment, and the rest is a wait.
            moment = span * self.chance.random() ** 2
            self.say(f"release {release}{', broken' * is_broken}: the {victim} is killed after {moment:.2f} s")
            status = self.deploy(arguments(release, is_broken), victim, moment)
            good = self.judge(release, good, is_broken, status)
        if not self.kills["under way"]:
            raise Fault("no kill came during a deployment")

    def deploy(self, arguments: list[str], victim: str = "", moment: float = 0) -> int:
        leader = self.bed.await_leader()
        socket = self.bed.socket(self.chance.choice(self.bed.lab.nodes))
        command = [self.bed.lab.swarmctl, "-H", socket, "stack", "deploy", "--on-failure=rollback", *arguments]
        with tempfile.TemporaryFile("w+") as output:
            client = subprocess.Popen([*command, self.stack], stdin=subprocess.DEVNULL, stdout=output, stderr=output)
            try:
                if victim:
                    time.sleep(moment)
                    self.was_submitted = any(record["Phase"] != "preparing" for record in self.unfinished())
                    self.kills.update([victim] + ["under way"] * self.was_submitted)
                if victim == "client":
                    client.kill()
                elif victim == "leader":
                    self.bed.control("kill", leader)
                    self.bed.await_leader(other_than=leader)
                    self.bed.control("start", leader)
                return client.wait(END_SECONDS)
            finally:
                client.kill()
                output.seek(0)
                self.output = output.read()

    def records(self) -> list[dict[str, Any]]:
        return self.bed.get(f"/stacks/{self.stack}/deployments")

    def unfinished(self) -> list[dict[str, Any]]:
        return [record for record in self.records() if record["Phase"] not in ("succeeded", "failed")]

    def running_release(self) -> int:
        """Fails unless the deployments have ended, and all services and their tasks are of one release."""

        def releases(spec: dict[str, Any]) -> set[str]:
            return {word[8:] for word in spec["ContainerSpec"].get("Env") or [] if word.startswith("RELEASE=")}

        if records := self.unfinished():
            raise Fault(f"a deployment has not ended: {records}")
        found: dict[str, set[str]] = {}
        for service in self.bed.get("/services", filters={"label": [f"com.docker.stack.namespace={self.stack}"]}):
            spec = service["Spec"]
            tasks = self.bed.get("/tasks", filters={"service": [service["ID"]], "desired-state": ["running"]})
            states = [task["Status"]["State"] for task in tasks]
            if "Replicated" not in spec["Mode"] or states != ["running"] * spec["Mode"]["Replicated"]["Replicas"]:
                raise Fault(f"{spec['Name']} is {spec['Mode']}, and its tasks are {states}")
            found[spec["Name"]] = releases(spec["TaskTemplate"]).union(*(releases(task["Spec"]) for task in tasks))
        if len(all_releases := set().union(*found.values())) != 1:
            raise Fault(f"the stack is left half way: {found}")
        return int(all_releases.pop())

    def judge(self, release: int, before: int, is_broken: bool, status: int) -> int:
        """Returns the release that runs. A client that dies before it has submitted anything leaves the one before."""
        running = eventually(self.running_release, END_SECONDS)
        starts = self.server.starts.count(str(release))
        expected = release if not is_broken and (starts or status == 0) else before
        if running != expected or starts > 1 or (running == release and not starts) or (is_broken and status == 0):
            raise Fault(
                f"release {running} runs, and {expected} should; the hook of {release} has started {starts} times; "
                f"the client's status is {status}:\n{self.output}\n{self.records()[0]}"
            )
        if not starts and self.was_submitted:
            raise Fault(f"release {release} was submitted, but not deployed:\n{self.output}")
        return running
