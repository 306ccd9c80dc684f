"""A reboot loses no request at the other machines, keeps the order of depends_on, and is no alarm."""

import contextlib
import threading
from collections.abc import Iterator
from typing import Any

from postgres import build_postgres

from harness import IMAGE, LabCase, basic, slow
from harness.commands import Fault
from harness.receiver import Hook, Receivers

ANSWERS = {"test": "wget -qO- http://127.0.0.1/", "start_period": "120s", "start_interval": "200ms"}
START_FIRST = {"update_config": {"order": "start-first"}}
ONE_ATTEMPT = {"restart_policy": {"condition": "on-failure", "delay": "0s", "max_attempts": 1}}
# Kills the processes in a node's cgroups, supervisors first. A lab sees no others than its own.
POWER_CUT = """pids=$(grep -l "/$0/" /proc/[0-9]*/cgroup | cut -d / -f 3 | grep -vx $$)
kill -STOP $pids; kill -9 $pids; umount -l /run/swarm/network/*.netns; rm -rf /run/swarm/*; ip link del swarm0; :"""


def service(script: str, **keys: Any) -> dict[str, Any]:
    return {"image": IMAGE, "init": True, "command": ["sh", "-c", script]} | keys


def client(request: str, **keys: Any) -> dict[str, Any]:
    """An application that needs its database at its start and at its end."""
    script = f"""db() {{ {request} >/dev/null 2>&1 && echo $$1 || {{ echo failed; exit 1; }}; }}
        trap 'sleep 1; db saved; exit 0' TERM; db loaded; sleep 9999 & wait"""
    return service(script, depends_on={"db": {"condition": "service_healthy"}}, deploy=ONE_ATTEMPT) | keys


class RebootCase(LabCase):
    def web(self, before: str = "sleep 3", **keys: Any) -> dict[str, Any]:
        keys = {"deploy": START_FIRST} | keys
        return service(f"{before}; exec httpd -f -h /www", ports=[f"{self.port}:80"], healthcheck=ANSWERS) | keys

    def shut_down(self, node: str) -> None:
        self.assertEqual(self.swarmctl("system", "stop", node=node).output, "")
        self.kill(node)

    def boot(self, node: str) -> None:
        self.start(node)
        self.bed.wait_for_nodes()

    def said(self) -> list[str]:
        return sorted(self.swarmctl("service", "logs", "--raw", f"{self.name}_app").stdout.split())

    @contextlib.contextmanager
    def visitors(self, *nodes: str) -> Iterator[None]:
        """Requests the page at these nodes, without retries, and expects every answer."""
        answers, done = [], threading.Event()

        def visit() -> None:
            while not done.wait(0.02):
                try:
                    answers.extend(self.page(node=node) for node in nodes)
                except Fault as fault:
                    answers.append(str(fault))

        for node in nodes:
            self.becomes(lambda node=node: self.page(node=node), "hello")
        thread = threading.Thread(target=visit)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        self.assertEqual(set(answers), {"hello"} if nodes else set())


@basic
class RebootOfTheOnlyManager(RebootCase):
    workers, budget_seconds = 1, 60

    def test_site_stays_up_and_the_application_keeps_its_database(self) -> None:
        db = service("sleep 2; exec httpd -f -h /www", healthcheck=ANSWERS, volumes=["db:/data"])
        app = client("wget -qO- http://db/", volumes=["app:/data"])
        self.swarmctl("node", "update", "--availability=pause", "n2")
        self.deploy({"services": {"web": self.web(), "db": db, "app": app}, "volumes": {"db": {}, "app": {}}})
        self.swarmctl("node", "update", "--availability=active", "n2")
        with self.visitors("n2"):
            self.shut_down("n1")
            self.boot("n1")
            self.becomes(self.said, ["loaded", "loaded", "saved"])

    @slow
    def test_worker_admits_a_task_that_becomes_ready_without_a_manager(self) -> None:
        web = self.web("until [ -e /go ]; do sleep 0.1; done")
        web["deploy"] = {"placement": {"constraints": ["node.hostname==n2"]}}
        self.deploy({"services": {"web": web}}, "--detach")
        listing = ("ps", "-q", "--filter", f"name={self.name}")
        self.becomes(lambda: bool(self.swarmctl(*listing, node="n2").text), True)
        self.kill("n1")
        self.swarmctl("exec", self.swarmctl(*listing, node="n2").text, "touch", "/go", node="n2")
        with self.visitors("n2"):
            self.boot("n1")
            self.becomes(lambda: len(self.tasks(f"{self.name}_web")), 1)

    @slow
    def test_single_replica_behind_a_proxy_loses_no_request(self) -> None:
        self.swarmctl("node", "update", "--availability=pause", "n1")
        proxy = service("exec nc -ll -p 80 -e nc api 80", ports=[f"{self.port}:80"])
        proxy["deploy"] = {"placement": {"constraints": ["node.hostname==n1"]}}
        api = self.web(ports=[])
        self.deploy({"services": {"api": api}})
        self.swarmctl("node", "update", "--availability=active", "n1")
        self.deploy({"services": {"api": api, "proxy": proxy}})
        with self.visitors("n1"):
            self.shut_down("n2")
            self.boot("n2")

    @slow
    def test_shutdown_does_not_wait_for_a_replacement_that_fails(self) -> None:
        self.swarmctl("node", "update", "--availability=pause", "n1")
        web = self.web("[ $$NODE = n2 ] || exit 1", environment={"NODE": "{{.Node.Hostname}}"})
        self.deploy({"services": {"web": web}})
        self.swarmctl("node", "update", "--availability=active", "n1")
        self.shut_down("n2")


@slow
class RebootOfSingleInstances(RebootCase):
    workers, budget_seconds = 1, 150

    def test_instances_that_must_be_alone_stay_alone(self) -> None:
        """As in 0.6.0, a task that needs some seconds to start does not meet its predecessor."""
        script = "trap 'echo ends; exit 0' TERM; sleep 8; echo starts; httpd -f -h /www & wait"
        one = service(script, healthcheck=ANSWERS | {"start_interval": "2s"})
        stated = {"update_config": {"order": "stop-first"}}
        waits = {"stop-after": "30s", "replace-after": "40s"}
        alone = {
            "bot": one,
            "shard": one | {"environment": ["SHARD={{.Task.Slot}}"], "deploy": {"replicas": 2}},
            "site": one | {"ports": [f"{self.port}:80"], "deploy": stated},
            "fenced": one | {"x-disconnect": waits, "deploy": START_FIRST},
        }
        self.swarmctl("node", "update", "--availability=pause", "n1")
        self.deploy({"services": alone})
        self.swarmctl("node", "update", "--availability=active", "n1")
        self.shut_down("n2")
        self.boot("n2")
        for name in alone:
            self.becomes(lambda name=name: len(self.course(name)), 3)
            self.assertEqual(self.course(name), ["starts", "ends", "starts"], name)

    def course(self, name: str) -> list[str]:
        lines = self.swarmctl("service", "logs", "--timestamps", f"{self.name}_{name}").stdout.splitlines()
        return [line.split()[-1] for line in sorted(lines) if f"{name}.1." in line]


@slow
class RebootOfOneMachine(RebootCase):
    budget_seconds = 200

    def test_machines_reboot_in_turn(self) -> None:
        build_postgres(self)
        self.write("password", "secret")
        db = {
            "image": "postgres:15",
            "environment": {"POSTGRES_PASSWORD_FILE": "/run/secrets/password"},
            "secrets": ["password"],
            "volumes": ["db:/var/lib/postgresql/data"],
            "healthcheck": ANSWERS | {"test": "pg_isready -h 127.0.0.1"},
        }
        sql = "create table if not exists visits (); insert into visits default values"
        app = client(f"PGPASSWORD=secret psql -h db -U postgres -c '{sql}'", image="postgres:15", entrypoint=["env"])
        app["stop_signal"] = "SIGTERM"
        for one in (db, app):
            one["deploy"] = one.get("deploy", {}) | {"placement": {"constraints": [f"node.hostname=={self.nodes[-1]}"]}}
        services = {"web": self.web(deploy={"replicas": 2}), "db": db, "app": app}
        self.deploy({"services": services, "volumes": {"db": {}}, "secrets": {"password": {"file": "password"}}})
        for node in reversed(self.nodes):
            with self.visitors(*(other for other in self.nodes if other != node)):
                self.shut_down(node)
                self.boot(node)
                self.becomes(self.said, ["loaded", "loaded", "saved"])
                self.becomes(lambda: len(self.tasks(f"{self.name}_web")), 2)
        rows = self.swarmctl("exec", f"{self.name}_db", "psql", "-U", "postgres", "-tc", "select count(*) from visits")
        self.assertEqual(rows.text, "3")


class RebootOfTwoMachines(RebootOfOneMachine):
    workers = 1


class RebootOfThreeMachines(RebootOfOneMachine):
    managers = 3


@slow
class RebootMessages(RebootCase):
    workers, budget_seconds = 1, 200

    def mark(self, hook: Hook, name: str) -> None:
        """Waits for the message about a new problem. Those about earlier ones come no later."""
        options = ("--detach", "--no-resolve-image", "--restart-condition=none", "--name", name)
        self.swarmctl("service", "create", *options, IMAGE, "false")
        self.becomes(lambda: len(hook.events(name)), 1)

    def test_only_outages_and_power_cuts_are_reported(self) -> None:
        hook = self.enterContext(Receivers(self.host_address)).hook("ops")
        self.swarmctl("update", "--dispatcher-heartbeat", "2s")
        self.swarmctl("notify", "add", "ops", hook.url)
        web = self.web(":", deploy={"replicas": 2, "placement": {"max_replicas_per_node": 1}})
        self.deploy({"services": {"web": web}})

        self.shut_down("n2")
        self.mark(hook, "first")
        status = self.swarmctl("status", "--all", must_succeed=False).output
        self.assertIn("Node n2 is down", status)
        self.assertNotIn("node rm", status)
        self.boot("n2")
        self.becomes(lambda: len(self.tasks(f"{self.name}_web")), 2)

        self.kill("n1")
        self.on("n1", "sh", "-c", POWER_CUT, "n1")
        log = f"{self.lab.folder}/n2/swarmd.log"
        self.becomes(lambda: self.execute("grep", "-q", "has the condition overlay", log).status, 0)
        self.boot("n1")
        seen = []

        def is_reported() -> bool:
            seen.append(self.swarmctl("status", "--all", must_succeed=False).output)
            return bool(hook.accepted("WARNING: Node n1 has lost its containers"))

        self.becomes(is_reported, True)
        self.assertNotIn("4789/udp", "".join(seen))
        self.mark(hook, "second")
        self.assertEqual(hook.events("n"), ["resolved node-restarted n1"])

        pinned = service("sleep 9999", deploy={"placement": {"constraints": ["node.hostname==n2"]}})
        self.deploy({"services": {"web": web, "pinned": pinned}})
        self.shut_down("n2")
        self.becomes(lambda: hook.events("n2"), ["problem node-down n2"])
