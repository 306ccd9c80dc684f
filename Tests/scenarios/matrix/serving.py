"""Updates that listen late, elsewhere or never: docs/reference/behaviour.md, "When a task receives traffic"."""

import contextlib
import functools
import http.client
import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import Enum, auto

from effects import expect, expect_no_loss
from runner import Result
from service import merged, version_of
from setting import JSON, Fault
from settings import deploy
from testbed import IMAGE, MANAGER, Testbed, eventually
from traffic import TIMEOUT_SECONDS, Traffic, Way, ask, ask_by_name

from harness import PYTHON

MAIN, SECOND = 8080, 9090
NETWORK, CALLER = "serving", "serving-caller"
# The product waits so long for a port that a task does not have to open.
LISTEN_SECONDS = 10
# An update is repeated if a busy machine has kept the program from listening in that time.
MAXIMUM_ATTEMPTS = 3
CHANGES_AT_ONCE = 6


class Outcome(Enum):
    COMPLETES = auto()
    # The update ends less, or more, than LISTEN_SECONDS after the new task's start.
    COMPLETES_AT_ONCE = auto()
    COMPLETES_AFTER_WAIT = auto()
    # The update pauses, and the new version has had no client.
    FAILS = auto()
    # The update pauses, but the new version had the clients, since no other task served.
    SERVES_AND_FAILS = auto()


@dataclass(frozen=True)
class Version:
    listens: str = f":{MAIN}"
    delay_seconds: int = 0
    published: tuple[int, ...] = ()
    routed: tuple[int, ...] = ()
    # Further keys of the service in a compose file, and keys next to `services`.
    keys: JSON = field(default_factory=dict)
    top: JSON = field(default_factory=dict)

    def adding(self, keys: JSON) -> "Version":
        return replace(self, keys=merged(self.keys, keys))

    def late(self, seconds: int = 4) -> "Version":
        """The default outlasts the old task of an update that does not wait."""
        return replace(self, delay_seconds=seconds)

    def at(self, listens: str, start_period: str | None = None) -> "Version":
        keys = {"x-readiness": {"start_period": start_period}} if start_period else {}
        return replace(self, listens=listens).adding(keys)


@dataclass(frozen=True)
class Change:
    """An update, start-first and of one replica unless the versions say otherwise."""

    name: str
    old: Version
    new: Version
    outcome: Outcome
    # The ways in which no request to the main port may be lost.
    ways: tuple[Way, ...]
    # The failed command prints this.
    message: str = str(MAIN)
    updates: int = 1
    has_open_stream: bool = False
    # As in `Operation`.
    known_fault: str | None = None
    is_slow: bool = True


def with_volume(size: str) -> Version:
    keys = deploy(replicas=2, placement={"constraints": [f"node.hostname == {MANAGER}"]}) | {
        "volumes": ["memory:/memory"], "x-canary": {"share": "50%", "promote_after": "3s", "max_latency": "1000x"}}
    options = {"type": "tmpfs", "device": "tmpfs", "o": f"size={size}"}
    return Version(routed=(MAIN,), keys=keys, top={"volumes": {"memory": {"driver_opts": options}}})


STOP_FIRST = deploy(update_config={"order": "stop-first"})
INNER = Version()
ROUND_ROBIN = INNER.adding(deploy(endpoint_mode="dnsrr", replicas=2))
PUBLISHED = Version(published=(MAIN,))
ROUTED = Version(routed=(MAIN,))
PUBLIC = Version(published=(MAIN,), routed=(MAIN,))
PAIR = PUBLIC.adding(deploy(replicas=2)).adding(STOP_FIRST)
TWO_PORTS = Version(f":{MAIN} :{SECOND}", published=(MAIN, SECOND))
TWO_ROUTES = Version(f":{MAIN} :{SECOND}", routed=(MAIN, SECOND))
CLOSED_ROUTE = TWO_ROUTES.at(f":{MAIN}")
CHECKED = PUBLISHED.adding({"healthcheck": {"test": f"wget -qO- http://127.0.0.1:{MAIN}/"}})
PROBED = PUBLISHED.adding({"x-readiness": {"http": f"{MAIN}/"}})
UNHEALTHY = PUBLIC.adding({"healthcheck": {"test": "false", "interval": "1s", "retries": 3}})
STREAMING = ROUTED.adding(STOP_FIRST | {"stop_grace_period": "10m"})
NAME, PORT, DOOR, ALL = (Way.NAME,), (Way.PORT, Way.NAME), (Way.DOOR, Way.NAME), tuple(Way)
# A start period that outlasts LISTEN_SECONDS, after which a task must still get no clients.
PERIOD = "13s"

CHANGES = [
    # Neither a route nor a published port.
    Change("inner, late", INNER, INNER.late(), Outcome.COMPLETES, NAME, is_slow=False),
    Change("inner, late, dnsrr", ROUND_ROBIN, ROUND_ROBIN.late(), Outcome.COMPLETES, NAME, updates=2),
    Change("inner, other port", INNER, INNER.at(f":{SECOND}"), Outcome.COMPLETES_AFTER_WAIT, ()),
    Change("inner, never listened", INNER.at(""), INNER.at(""), Outcome.COMPLETES_AT_ONCE, ()),
    Change("inner, no other task", INNER, INNER.at("").adding(STOP_FIRST), Outcome.COMPLETES_AT_ONCE, ()),
    # All routed and published ports open.
    Change("public", PUBLIC, PUBLIC, Outcome.COMPLETES_AT_ONCE, ALL),
    Change("public, late", PUBLIC, PUBLIC.late(), Outcome.COMPLETES, ALL),
    Change("published, very late", PUBLISHED, PUBLISHED.late(LISTEN_SECONDS + 4), Outcome.COMPLETES, PORT),
    Change("route removed with its port", TWO_ROUTES, ROUTED, Outcome.COMPLETES_AT_ONCE, DOOR),
    # A port that the predecessor had stays closed.
    Change("published, never listens", PUBLISHED, PUBLISHED.at("", PERIOD), Outcome.FAILS, PORT, is_slow=False),
    Change("routed, never listens, twice", ROUTED, ROUTED.at("", PERIOD), Outcome.FAILS, DOOR, updates=2),
    Change("two replicas, never listen", PAIR, PAIR.at("", PERIOD), Outcome.FAILS, ALL),
    Change("loopback of IPv6", PUBLISHED, PUBLISHED.at(f"::1:{MAIN}", PERIOD), Outcome.FAILS, PORT),
    Change("loopback with a check", CHECKED, CHECKED.at(f"127.0.0.1:{MAIN}", PERIOD), Outcome.FAILS, PORT),
    Change("loopback with a probe", PROBED, PROBED.at(f"127.0.0.1:{MAIN}", PERIOD), Outcome.FAILS, PORT),
    Change("second route lost", TWO_ROUTES, TWO_ROUTES.at(f":{MAIN}", PERIOD), Outcome.FAILS, DOOR, str(SECOND)),
    Change("second route lost, no other task", TWO_ROUTES, TWO_ROUTES.at(f":{MAIN}", "25s").adding(STOP_FIRST),
           Outcome.SERVES_AND_FAILS, (Way.DOOR,), str(SECOND)),
    # Other closed ports.
    Change("second route never open", CLOSED_ROUTE, CLOSED_ROUTE, Outcome.COMPLETES, DOOR, is_slow=False),
    Change("second route added, closed", ROUTED, CLOSED_ROUTE.late(LISTEN_SECONDS + 4), Outcome.COMPLETES, DOOR),
    Change("second published port lost", TWO_PORTS, TWO_PORTS.at(f":{MAIN}"), Outcome.COMPLETES, PORT),
    Change("published, never listened", PUBLISHED.at(""), PUBLISHED.at(""), Outcome.COMPLETES, ()),
    # Open ports are not enough.
    Change("unhealthy", PUBLIC, UNHEALTHY, Outcome.FAILS, ALL, "unhealthy", is_slow=False),
    Change("open stream", STREAMING, STREAMING, Outcome.COMPLETES, (Way.DOOR,), has_open_stream=True),
    Change("canary with other volume options", with_volume("5m"), with_volume("6m"), Outcome.COMPLETES, (Way.DOOR,),
           known_fault="a canary cannot get changed driver_opts next to an old task", is_slow=False),
]


class Trial:
    """A change in a cluster."""

    def __init__(self, cluster: Testbed, change: Change, number: int):
        self.cluster, self.change, self.version = cluster, change, 1
        self.stack, self.name, self.host = f"s{number}", f"s{number}_app", f"s{number}.test"
        self.ports = {MAIN: 21000 + number, SECOND: 21500 + number}
        address = cluster.address(MANAGER)
        self.requests = {
            Way.PORT: functools.partial(ask, address, self.ports[MAIN]),
            Way.DOOR: functools.partial(ask, address, 80, self.host),
            Way.NAME: functools.partial(ask_by_name, str(cluster.caller(CALLER)), self.name, MAIN),
        }

    def file(self, version: Version) -> JSON:
        variables = {"VERSION": self.version, "PORT": MAIN, "LISTEN": version.listens, "DELAY": version.delay_seconds}
        update = {"order": "start-first", "monitor": "500ms", "failure_action": "pause"}
        app = deploy(update_config=update, restart_policy={"delay": "1s"}) | {
            "image": IMAGE,
            "command": [PYTHON, "-IS", "/matrix/server.py"],
            "environment": variables,
            "volumes": ["/usr:/usr:ro"],
            "networks": [NETWORK],
            "ports": [f"{self.ports[port]}:{port}" for port in version.published],
        }
        if version.routed:
            paths = {MAIN: "/", SECOND: "/second"}
            app["x-http"] = [{"host": self.host, "path": paths[port], "port": port} for port in version.routed]
        return {"services": {"app": merged(app, version.keys)}, "networks": {NETWORK: {"external": True}}} | version.top

    def tasks(self) -> list[JSON]:
        tasks = self.cluster.get("/tasks", filters={"service": [self.name]})
        return [task for task in tasks if task["Status"]["State"] in ("starting", "running")]

    def times(self, task: JSON) -> tuple[float, float]:
        """When the task's container started, and when its program had opened its ports."""
        node, container = self.cluster.hostnames[task["NodeID"]], task["Status"]["ContainerStatus"]["ContainerID"]
        started = self.cluster.get(f"/containers/{container}/json", node=node)["State"]["StartedAt"]
        log = self.cluster.swarmctl("logs", container, node=node).stdout
        if not (found := re.search(r"listening since (\S+)", log)):
            raise Fault(f"a task's program has not started: {log!r}")
        return datetime.fromisoformat(started).timestamp(), float(found[1])

    def check_serves(self, version: int) -> None:
        tasks = self.tasks()
        states = {(version_of(task["Spec"]), task["Status"]["State"]) for task in tasks}
        expect("the tasks' versions and states", states, {(str(version), "running")})
        for task in tasks:
            self.times(task)
        for way in self.change.ways:
            expect(f"the {way}", self.requests[way](), str(version))

    @contextlib.contextmanager
    def clients(self) -> Iterator[list[Traffic]]:
        with contextlib.ExitStack() as stack:
            if self.change.has_open_stream:
                stream = http.client.HTTPConnection(self.cluster.address(MANAGER), timeout=TIMEOUT_SECONDS)
                try:
                    stream.request("GET", "/stream", headers={"Host": self.host})
                    expect("the stream's status", stack.enter_context(stream.getresponse()).status, 200)
                except (OSError, http.client.HTTPException) as error:
                    raise Fault(f"the stream does not open: {error}") from None
            traffic = [Traffic(way, self.requests[way]) for way in self.change.ways]
            for sender in traffic:
                stack.callback(sender.stop)
            yield traffic

    def check_end(self, state: str) -> JSON:
        status = self.cluster.get(f"/services/{self.name}").get("UpdateStatus") or {}
        expect("the update's state", status.get("State"), state)
        return status

    def check_requests(self, traffic: list[Traffic]) -> None:
        settings = self.file(self.change.new)["services"]["app"]["deploy"]
        has_gap = settings["update_config"]["order"] == "stop-first" and settings.get("replicas", 1) == 1
        for sender in traffic:
            expect_no_loss(sender, may_expire=has_gap)
            if not sender.versions:
                raise Fault(f"no request to the {sender.way} was answered during the update")

    def fail_update(self) -> None:
        self.version += 1
        with self.clients() as traffic:
            result = self.cluster.deploy(self.stack, self.file(self.change.new), must_succeed=False)
            if result.returncode == 0 or self.change.message not in result.stdout:
                raise Fault(f"expected a failure with {self.change.message}, got {result.returncode}: {result.stdout}")
            eventually(lambda: self.check_end("paused"))
            eventually(lambda: self.check_serves(1))
        self.check_requests(traffic)
        for sender in traffic:
            serves = self.change.outcome is Outcome.SERVES_AND_FAILS
            expect(f"the failed version answered at the {sender.way}", str(self.version) in sender.versions, serves)

    def complete_update(self) -> None:
        new, outcome = self.change.new, self.change.outcome
        for _ in range(MAXIMUM_ATTEMPTS):
            self.version += 1
            with self.clients() as traffic:
                self.cluster.deploy(self.stack, self.file(new))
                eventually(lambda: self.check_serves(self.version))
                eventually(lambda: self.check_end("completed"))
            times = [self.times(task) for task in self.tasks()]
            is_in_time = all(listened - started < LISTEN_SECONDS - 1 for started, listened in times)
            if is_in_time or new.published or new.routed or not traffic:
                break
        else:
            raise Fault(f"the machine is too busy to start a program within {LISTEN_SECONDS} s")
        self.check_requests(traffic)
        seconds = datetime.fromisoformat(self.check_end("completed")["CompletedAt"]).timestamp() - max(times)[0]
        if outcome is (Outcome.COMPLETES_AFTER_WAIT if seconds < LISTEN_SECONDS else Outcome.COMPLETES_AT_ONCE):
            raise Fault(f"the update ended {seconds:.1f} s after the new task's start")

    def run(self, report: Callable[[str], None]) -> Result:
        change, began, fault = self.change, time.monotonic(), None
        fails = change.outcome in (Outcome.FAILS, Outcome.SERVES_AND_FAILS)
        update = self.fail_update if fails else self.complete_update
        try:
            self.cluster.deploy(self.stack, self.file(change.old))
            eventually(lambda: self.check_serves(1))
            for _ in range(change.updates):
                update()
        except Fault as error:
            fault = str(error)
        self.cluster.swarmctl("stack", "rm", self.stack, must_succeed=False)
        report(f"serving: {change.name}: {time.monotonic() - began:.0f} s")
        return Result(None, change.name, fault, change.known_fault)


def run(cluster: Testbed, changes: list[Change], report: Callable[[str], None]) -> list[Result]:
    if not changes:
        return []
    cluster.swarmctl("network", "create", NETWORK)
    cluster.start_caller([NETWORK], CALLER)
    trials = [Trial(cluster, change, number) for number, change in enumerate(changes)]
    with ThreadPoolExecutor(CHANGES_AT_ONCE) as pool:
        results = list(pool.map(lambda trial: trial.run(report), trials))
    cluster.swarmctl("service", "rm", CALLER)
    return results
