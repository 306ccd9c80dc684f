"""Labs that begin with the last release's daemons, and their upgrade under load."""

import contextlib
import itertools
import json
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from . import releases
from .case import IMAGE, LabCase, Result
from .commands import eventually, wait_for
from .compatibility import changed_values, id_of
from .lab import PYTHON, program_options
from .load import Diary, Load
from .testbed import Testbed

PORT = 8040
# Requests per second: at each node's published port, and to each of two names from each node. That is 200 in all.
PORT_RATE, NAME_RATE = 20, 15
# The image's httpd has a backlog of nine and drops further SYNs, which looks like packet loss on a busy machine.
SERVER = r"""
import asyncio
page = b"".join(open(path, "rb").read() for path in ("/run/secrets/password", "/motto"))
async def answer(reader, writer):
    try:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.0 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % len(page) + page)
        await writer.drain()
    except (OSError, EOFError): pass
    writer.close()
async def serve():
    await (await asyncio.start_server(answer, port=80, backlog=1024)).serve_forever()
asyncio.run(serve())
"""
# A service with every option of the first release, and no tasks.
FULL_SERVICE = [
    *"""service create --detach --no-resolve-image --name full --replicas 0 --replicas-max-per-node 2
    --hostname {{.Node.Hostname}}-x --user 1000:1000 --workdir /tmp --tty --init --read-only --no-new-privileges
    --stop-signal SIGINT --stop-grace-period 7s --oom-score-adj 100 --limit-cpu 0.5 --limit-memory 64M --limit-pids 50
    --reserve-cpu 0.1 --reserve-memory 16M --endpoint-mode dnsrr --log-driver json-file --log-opt max-size=1m
    --health-cmd true --health-interval 3s --health-timeout 2s --health-start-period 1s --health-start-interval 1s
    --health-retries 4 --restart-condition on-failure --restart-delay 2s --restart-max-attempts 5 --restart-window 10s
    --update-parallelism 2 --update-delay 1s --update-order start-first --update-failure-action rollback
    --update-max-failure-ratio 0.2 --update-monitor 2s
    --rollback-parallelism 2 --rollback-delay 1s --rollback-order start-first --rollback-failure-action continue
    --rollback-max-failure-ratio 0.2 --rollback-monitor 2s
    --label a=b --container-label c=d --env E=1 --publish published=8041,target=81,protocol=udp
    --mount type=volume,source=more,target=/more --mount type=tmpfs,target=/mem
    --mount type=bind,source=/usr,target=/host,readonly --network name=inner,alias=other
    --secret source=password,target=/key,uid=1,gid=1,mode=0400 --config source=motto,target=/m
    --constraint node.role==worker --placement-pref spread=node.labels.zone --group 10 --cap-add NET_ADMIN
    --cap-drop CHOWN --sysctl net.ipv4.ip_unprivileged_port_start=0 --ulimit nofile=100:200 --dns 192.0.2.53
    --dns-option ndots:1 --dns-search example --add-host db:192.0.2.7""".split(),
    *("--entrypoint", "/bin/sh -c", IMAGE, "sleep", "1000"),
]


class Traffic:
    """Requests to `web` over every client path, each on a new connection.

    They go from outside to each node's published port, and from a container on each node to `tasks.web` and to `web`.
    """

    def __init__(self, bed: Testbed, containers: dict[str, int], diary: Diary, hang_seconds: int):
        """`containers` has the pid of a container on each node."""
        self.totals: dict[str, Counter[str]] = defaultdict(Counter)
        ports = [f"port of {node}={bed.address(node)}:{PORT}" for node in bed.lab.nodes]
        self.loads = [Load(bed.lab, "outside", PORT_RATE * len(ports), ports, diary, hang_seconds=hang_seconds)]
        for node, pid in containers.items():
            names = [f"{name} from {node}={name}:80" for name in ("tasks.web", "web")]
            self.loads.append(Load(bed.lab, node, NAME_RATE * len(names), names, diary, pid, hang_seconds=hang_seconds))
        # Each node has containers and a network process. With less weight, requests queue for seconds.
        bed.lab.weigh_by_nodes(times=2)

    def add(self, lanes: list[dict[str, Any]]) -> None:
        for lane in lanes:
            way = lane["way"].rpartition(", ")[0]
            self.totals[way].update({key: lane[key] for key in ("requests", "lost", "lost_syns")})

    def requests(self) -> int:
        """The number of requests so far."""
        for load in self.loads:
            self.add(load.count())
        return sum(total["requests"] for total in self.totals.values())

    def end(self) -> dict[str, Counter[str]]:
        """Returns the totals of each path."""
        for load in self.loads:
            self.add(load.end())
        return self.totals


class ReleaseCase(LabCase):
    """The daemons begin as those of the last release, which `self.start` starts too. `self.swarmctl` is today's."""

    checks_rest = True
    version = releases.LAST.version

    @classmethod
    def old_programs(cls) -> Path:
        return releases.programs(cls.version)

    @classmethod
    def setUpClass(cls) -> None:
        cls.old = cls.old_programs()
        cls.lab_options = program_options(cls.old)
        super().setUpClass()

    def old_swarmctl(self, *words: object, node: str = "n1", **options: Any) -> Result:
        return self.on(node, self.old / "swarmctl", *words, **options)

    def start_upgraded(self, node: str) -> None:
        self.bed.control("start", *program_options(self.programs), node)

    def assert_runs(self, node: str, programs: Path) -> None:
        self.assertTrue(Path(f"/proc/{self.lab.daemon(node)}/exe").samefile(programs / "swarmd"), node)

    def upgrade(self, node: str) -> None:
        self.assert_runs(node, self.old)
        self.kill(node)
        self.start_upgraded(node)
        eventually(lambda: self.swarmctl("info", node=node))
        self.assert_runs(node, self.programs)
        self.bed.wait_for_nodes()


class UpgradeCase(ReleaseCase):
    """The old daemons store objects of every kind. `web` and `every` last, `changing` and `counted` are changed."""

    managers, workers = 3, 1
    maxDiff = None

    def setUp(self) -> None:
        self.diary = Diary()
        self.swarmctl("secret", "create", "password", self.write("password", "hush\n"))
        self.swarmctl("config", "create", "motto", self.write("motto", "steady\n"))
        self.swarmctl("network", "create", "--subnet=10.61.0.0/24", "inner")
        web = f"""--replicas=4 --replicas-max-per-node=1 --publish={PORT}:80 --network=inner --endpoint-mode=vip
            --secret=password --config=source=motto,target=/motto --mount=type=volume,source=data,target=/data
            --mount=type=bind,source=/usr,target=/usr,readonly --health-interval=300ms""".split()
        create = ("service", "create", "--no-resolve-image", "--name")
        self.swarmctl(*create, "web", *web, "--health-cmd", "echo beat >> /data/beats", IMAGE, PYTHON, "-c", SERVER)
        sleep = (IMAGE, "sleep", "100000")
        self.swarmctl(*create, "every", "--mode=global", "--network=inner", *sleep)
        quick = ("--update-parallelism=0", "--update-monitor=300ms", "--stop-grace-period=0s")
        self.swarmctl(*create, "changing", "--mode=global", *quick, *sleep)
        self.swarmctl(*create, "counted", *quick, *sleep)
        self.old_swarmctl(*FULL_SERVICE)
        self.await_secret_and_config()

    def await_secret_and_config(self) -> None:
        for node in self.nodes:
            self.becomes(lambda node=node: self.bed.request(node, PORT, "/", seconds=2).body, "hush\nsteady\n")

    def lasting_tasks(self) -> set[tuple[str, str, int, str]]:
        """The ID, node, pid and start time of each task of `web` and `every`: equal values mean the same process."""
        services = {self.bed.get(f"/services/{name}")["ID"] for name in ("web", "every")}
        processes, found = Path(f"/proc/{self.lab.daemon('n1')}/root/proc"), set()
        for task in self.bed.get("/tasks"):
            if task["ServiceID"] in services and task["Status"]["State"] == "running":
                pid = task["Status"]["ContainerStatus"]["PID"]
                found.add((task["ID"], task["NodeID"], pid, (processes / f"{pid}/stat").read_text().split()[21]))
        return found

    def stored(self) -> dict[str, Any]:
        """The stored objects that the upgrade must not change."""
        # A node reports all but its spec again at each start.
        objects = {f"nodes/{node['ID']}": node["Spec"] for node in self.bed.get("/nodes")}
        # A service may be given a virtual IP, and a network's containers come and go.
        for kind, volatile in {"secrets": "", "configs": "", "networks": "Containers", "services": "UpdatedAt"}.items():
            for item in self.bed.get(f"/{kind}"):
                if item.get("Spec", {}).get("Name") not in ("changing", "counted"):
                    objects[f"{kind}/{id_of(item)}"] = {key: item[key] for key in item if key != volatile}
        return objects

    def assert_unchanged(self, old: Any, new: Any) -> None:
        self.assertEqual(list(changed_values(old, new)), [])

    def start_traffic(self, hang_seconds: int) -> Traffic:
        pids = {self.bed.node_of(task): task["Status"]["ContainerStatus"]["PID"] for task in self.tasks("every")}
        traffic = Traffic(self.bed, pids, self.diary, hang_seconds)
        wait_for("requests are sent", lambda: traffic.requests() > 200)
        return traffic

    def end_without_loss(self, traffic: Traffic) -> None:
        totals = traffic.end()
        self.assertEqual(len(totals), 3 * len(self.nodes))
        faulty = {
            way: dict(total)
            for way, total in totals.items()
            if total["lost"] or total["requests"] <= 100 or total["lost_syns"]
        }
        if faulty:
            self.fail(f"{faulty}\n{self.on('n1', 'swarmctl', 'network', 'check', '--all', must_succeed=False).output}")
        total = sum(totals.values(), Counter())
        self.figures += f"{total['requests']} requests, none lost. "

    def upgrade_all(self) -> None:
        """Upgrades node by node under load while services are changed, then restarts all daemons at once."""
        tasks = self.lasting_tasks()
        self.assertEqual(len(tasks), 8)
        # The timeout covers four repetitions of a SYN, so only a path that stays broken reaches it.
        traffic = self.start_traffic(hang_seconds=20)
        # Both directions: a new follower and a new worker under an old leader, then an old manager among new ones.
        order = ["n2", "n4", "n1", "n3"]
        for step, node in enumerate(order, 1):
            self.diary.say(f"{node} is upgraded")
            # n1 is the leader. It is killed while writes arrive through one new and one old manager.
            with self.writing_through("n2", "n3") if node == "n1" else contextlib.nullcontext():
                self.upgrade(node)
            self.diary.say(f"{node} is back")
            self.assertEqual(self.lasting_tasks(), tasks, f"after the upgrade of {node}")
            self.await_health_checks(node)
            older = order[step:]
            self.change_services(step, next((manager for manager in older if manager != "n4"), "n2"))
            if older:
                self.check_mixed_cluster(older)
        self.diary.say("all daemons restart")
        for node in order:
            self.kill(node)
        for node in order:
            self.start_upgraded(node)
        eventually(lambda: self.bed.get("/nodes"))
        self.assertEqual(self.lasting_tasks(), tasks, "after the restart of all daemons")
        self.end_without_loss(traffic)

    def check_mixed_cluster(self, older: list[str]) -> None:
        """Subclasses check here how the cluster behaves while these nodes are old."""

    def await_health_checks(self, node: str) -> None:
        """Each health check of `web` is an exec by the container's supervisor, and appends a line."""
        (beats,) = Path(self.lab.folder, node, "lib/volumes/data").glob("*/beats")
        before = beats.read_text().count("\n")
        wait_for(f"the health check on {node} runs again", lambda: beats.read_text().count("\n") > before + 1)

    def change_services(self, step: int, manager: str) -> None:
        """Replaces containers on every node through the upgraded n2, and scales a service through `manager`."""
        self.swarmctl("service", "update", "--no-resolve-image", f"--env-add=STEP={step}", "changing", node="n2")
        self.swarmctl("service", "scale", f"counted={step + 1}", node=manager)
        self.assertEqual([len(self.tasks(service, "n2")) for service in ("changing", "counted")], [4, step + 1])

    @contextlib.contextmanager
    def writing_through(self, *managers: str) -> Iterator[None]:
        """Six clients create configs meanwhile. None may fail: managers retry writes whose outcome is unknown."""
        created: set[str] = set()
        ended = threading.Event()

        def write(writer: int) -> None:
            with contextlib.closing(self.lab.api(managers[writer % len(managers)]).connection) as connection:
                for number in itertools.takewhile(lambda _: not ended.is_set(), itertools.count()):
                    name = f"write-{writer}-{number}"
                    body = json.dumps({"Name": name, "Data": "eA=="})
                    connection.request("POST", "/configs/create", body, {"Content-Type": "application/json"})
                    answer = connection.getresponse()
                    text = answer.read()
                    self.assertEqual(answer.status, 201, f"{name}: {text!r}")
                    created.add(name)
                    time.sleep(0.01)

        def await_writes() -> None:
            enough = len(created) + 20
            wait_for("the clients write", lambda: len(created) > enough or any(each.done() for each in writers))

        with ThreadPoolExecutor(6) as pool:
            writers = [pool.submit(write, number) for number in range(6)]
            try:
                await_writes()
                yield
                await_writes()
            finally:
                ended.set()
        for writer in writers:
            writer.result()
        for manager in managers:
            listed = {config["Spec"]["Name"] for config in self.bed.get("/configs", manager)}
            self.assertEqual(created - listed, set(), f"{manager} lacks writes")
