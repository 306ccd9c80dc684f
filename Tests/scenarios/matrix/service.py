"""A case of the matrix in a cluster: its compose file, what is expected of it, and the checks after each operation."""

import contextlib
import copy
import functools
import json
import re
from collections.abc import Callable
from typing import Any

from effects import expect
from plan import Case
from setting import JSON, Fault, Mode, Trait
from settings import SETTINGS
from testbed import IMAGE, MANAGER, WORKERS, Testbed, eventually

# Lists whose order has a meaning. Clients sort the others.
ORDERED = {"Args", "Command", "Test", "Preferences", "PreStart", "PostStart", "PreStop"}
# Time for a task's log, or a change of the network, to arrive. Ports and names follow the tasks' states a little later.
SETTLE_SECONDS = 20
# The version that exits at once.
BROKEN = "broken"


def merged(first: Any, second: Any) -> Any:
    if isinstance(first, dict) and isinstance(second, dict):
        return first | {key: merged(first.get(key), value) for key, value in second.items()}
    return first + second if isinstance(first, list) else copy.deepcopy(second)


def flattened(value: Any, path: str = "") -> dict[str, Any]:
    """Maps paths to values, without the empty ones, which clients send in different ways."""
    if isinstance(value, dict):
        return {
            inner: leaf for key, member in value.items() for inner, leaf in flattened(member, f"{path}.{key}").items()
        }
    if isinstance(value, list):
        items = [json.dumps(flattened(item), sort_keys=True) if isinstance(item, dict) else item for item in value]
        value = items if path.rpartition(".")[2] in ORDERED else sorted(items)
    return {path: value} if value else {}


def version_of(spec: JSON) -> str:
    return next(entry[8:] for entry in spec["ContainerSpec"]["Env"] if entry.startswith("VERSION="))


class Service:
    def __init__(self, cluster: Testbed, case: Case, number: int):
        self.cluster, self.case, self.number, self.mode = cluster, case, number, case.mode
        self.rows = [SETTINGS[name] for name in case.names]
        self.stack, self.name, self.host = f"m{number}", f"m{number}_app", f"m{number}.test"
        self.target_port, self.published_port = 22000 + number, 23000 + number
        # The expected values of what operations change.
        self.version, self.order, self.image = "1", "stop-first", IMAGE
        self.replicas = 1 if case.mode is Mode.SINGLE else 2
        # Tasks that wait for a drained or lost node.
        self.waiting = 0
        # Tasks on a lost node that are to continue when it returns.
        self.stranded: dict[str, JSON] = {}
        # The state after the previous operation.
        self.kept: dict[str, Any] | None = None
        # The version and replicas with which a scheduled job has last been run.
        self.last_run: tuple[str, int] | None = None
        self.known_tasks: dict[str, JSON] = {}
        # The rows, version and state that a rollback is to restore.
        self.undone: tuple[Any, ...] = ()
        self.failures = 0
        # The tasks, during `check_together`.
        self.listing: list[JSON] | None = None

    def has(self, trait: Trait) -> bool:
        return any(trait & row.traits for row in self.rows)

    @property
    def is_tied_to_volume(self) -> bool:
        """Its tasks wait for a lost node, because no other node has their data."""
        has_only_copy = self.has(Trait.LOCAL_VOLUME) and self.mode is Mode.SINGLE
        return self.has(Trait.STICKY) or has_only_copy

    @property
    def monitor(self) -> str:
        """A good version's update waits this long. A broken one must exit within it, also on a busy machine."""
        return "30s" if self.version == BROKEN else "500ms"

    def filled(self, value: Any) -> Any:
        text = json.dumps(value).replace("@N@", str(self.number)).replace("@WORK@", str(self.cluster.work))
        return json.loads(text.replace("@VERSION@", self.version))

    def file(self) -> JSON:
        deploy: JSON = {
            "mode": "replicated" if self.mode is Mode.SINGLE else self.mode.value,
            "restart_policy": {"condition": "none" if self.mode.is_job else "any", "delay": "1s"},
        }
        if self.mode not in (Mode.GLOBAL, Mode.GLOBAL_JOB):
            deploy["replicas"] = self.replicas
        if not self.mode.is_job:
            # By default, the end of a failed update depends on earlier crashes, which other operations cause.
            deploy["update_config"] = {"order": self.order, "monitor": self.monitor, "failure_action": "pause"}
            deploy["rollback_config"] = {"monitor": "500ms"}
        environment = {
            "VERSION": self.version,
            "NUMBER": "@N@",
            "PORT": "22@N@",
            "IS_JOB": "yes" if self.mode.is_job else "",
            "PROBES": " ".join(row.name for row in self.rows if row.probe and row.at_start),
        }
        app = {
            "image": self.image,
            "command": ["/matrix/start.sh"],
            "environment": environment,
            "deploy": deploy,
            # The server uses the machine's Python.
            "volumes": ["/usr:/usr:ro"],
        }
        parts = [merged({"services": {"app": row.keys}}, row.top) for row in self.rows]
        return self.filled(functools.reduce(merged, parts, {"services": {"app": app}}))

    def deploy(self, *options: str, must_succeed: bool = True, file: JSON | None = None) -> int:
        return self.cluster.deploy(self.stack, file or self.file(), *options, must_succeed=must_succeed).returncode

    def post(self, *additions: JSON, environment: list[str] | None = None) -> None:
        """Sends the spec back to the API with additions."""
        found = self.inspect()
        spec = functools.reduce(merged, additions, found["Spec"])
        if environment:
            spec["TaskTemplate"]["ContainerSpec"]["Env"] = environment
        self.cluster.call("POST", f"/services/{self.name}/update", spec, version=str(found["Version"]["Index"]))

    # The cluster's view.

    def inspect(self) -> JSON:
        return self.cluster.get(f"/services/{self.name}")

    def all_tasks(self) -> list[JSON]:
        return self.listing or self.cluster.get("/tasks", filters={"service": [self.name]})

    def check_together(self, checks: list[Callable[[], object]]) -> None:
        """Runs checks on one listing of the tasks, which is costly. Removes the ones that pass."""
        self.listing = self.all_tasks()
        try:
            while checks:
                checks[0]()
                del checks[0]
        finally:
            self.listing = None

    def node(self, task: JSON) -> str:
        return self.cluster.hostnames.get(task.get("NodeID", ""), "no node")

    def tasks(self) -> list[JSON]:
        """The tasks that run on reachable nodes, or that have completed the job's last run."""
        if not self.mode.is_job:
            return [
                task
                for task in self.all_tasks()
                if task["Status"]["State"] == "running" and self.node(task) not in self.cluster.lost
            ]
        run = self.inspect()["JobStatus"]["JobIteration"]
        return [
            task for task in self.all_tasks() if task["JobIteration"] == run and task["Status"]["State"] == "complete"
        ]

    def nodes_with_tasks(self) -> list[str]:
        return sorted({self.node(task) for task in self.tasks()} - self.cluster.lost)

    def port(self, name: str) -> JSON:
        ports = [port for port in self.inspect()["Endpoint"].get("Ports") or [] if port.get("Name") == name]
        if not ports:
            raise Fault(f"the service has no port {name}")
        wanted = next(port for port in self.file()["services"]["app"]["ports"] if port["name"] == name)
        if "published" in wanted:
            expect(f"the number of port {name}", ports[0]["PublishedPort"], int(wanted["published"]))
        return ports[0]

    def networks(self) -> list[str]:
        return [network["Target"] for network in self.inspect()["Spec"]["TaskTemplate"]["Networks"]]

    def update_state(self) -> str:
        return (self.inspect().get("UpdateStatus") or {}).get("State", "completed")

    def describe_tasks(self) -> str:
        return "; ".join(
            f"{task.get('Slot', '')} version {version_of(task['Spec'])} on {self.node(task)} "
            f"is {task['Status']['State']}, wanted {task['DesiredState']} {task['Status'].get('Err', '')}".strip()
            for task in sorted(self.all_tasks(), key=lambda task: task["CreatedAt"])[-5:]
        )

    # Expectations.

    def eligible_nodes(self) -> list[str]:
        nodes = [*WORKERS] if self.has(Trait.WORKERS_ONLY) else [MANAGER, *WORKERS]
        # A job keeps the tasks that have completed.
        return [node for node in nodes if self.mode.is_job or node not in self.cluster.drained | self.cluster.lost]

    def expected_count(self) -> int:
        nodes = len(self.eligible_nodes())
        if self.mode in (Mode.GLOBAL, Mode.GLOBAL_JOB):
            return nodes
        return min(self.replicas - self.waiting, nodes if self.has(Trait.ONE_PER_NODE) else self.replicas)

    def check_tasks(self) -> None:
        """The expected number of tasks has the expected version, on eligible nodes."""
        if self.has(Trait.SCHEDULED) and self.last_run != (self.version, self.replicas):
            self.cluster.swarmctl("service", "run", self.name)
            self.last_run = (self.version, self.replicas)
        tasks = [task for task in self.tasks() if self.mode.is_job or task["DesiredState"] == "running"]
        nodes = [self.node(task) for task in tasks]
        is_right = (
            [version_of(task["Spec"]) for task in tasks] == [self.version] * self.expected_count()
            and set(nodes) <= set(self.eligible_nodes())
            and (not self.has(Trait.ONE_PER_NODE) or len(set(nodes)) == len(nodes))
            and all(task["Status"].get("ContainerStatus", {}).get("Ready", True) for task in tasks)
        )
        if not is_right:
            raise Fault(f"expected {self.expected_count()} tasks of version {self.version}: {self.describe_tasks()}")

    def check_settled(self) -> None:
        self.check_together([self.check_tasks, self.check_update_ended])

    def check_update_ended(self) -> None:
        if len(self.tasks()) != self.expected_count():
            raise Fault(f"old tasks still run: {self.describe_tasks()}")
        if not self.mode.is_job and not self.update_state().endswith("completed"):
            raise Fault(f"the update is {self.inspect()['UpdateStatus']}: {self.describe_tasks()}")

    def check_unchanged(self) -> None:
        """The spec and the addresses are as before, except for the values that operations set."""
        found = self.inspect()
        spec = found["Spec"]
        expect("the spec's version", version_of(spec["TaskTemplate"]), self.version)
        expect("the spec's image", spec["TaskTemplate"]["ContainerSpec"].pop("Image"), self.image)
        spec["Labels"].pop("com.docker.stack.image", None)
        if not self.mode.is_job:
            expect("the update's order", spec["UpdateConfig"].pop("Order"), self.order)
        if self.has(Trait.SCHEDULED):
            # `service run` raises it.
            del spec["TaskTemplate"]["ForceUpdate"]
        if "Replicated" in spec["Mode"]:
            expect("replicas", spec["Mode"]["Replicated"].pop("Replicas"), self.replicas)
        if "ReplicatedJob" in spec["Mode"]:
            expect("completions", spec["Mode"]["ReplicatedJob"].pop("TotalCompletions"), self.replicas)
            del spec["Mode"]["ReplicatedJob"]["MaxConcurrent"]
        spec["TaskTemplate"]["ContainerSpec"]["Env"].remove(f"VERSION={self.version}")
        now = flattened({"Spec": spec, "Endpoint": found.get("Endpoint")})
        before, self.kept = self.kept or now, now
        if changes := [
            f"{path[1:]}: {before.get(path)} became {now.get(path)}"
            for path in sorted({*before, *now})
            if before.get(path) != now.get(path)
        ]:
            raise Fault("; ".join(changes))

    def log(self, task: JSON) -> str:
        container = task["Status"]["ContainerStatus"]["ContainerID"]
        return self.cluster.swarmctl("logs", container, node=self.node(task)).stdout

    def check_report(self, output: str, source: str, is_start: bool) -> None:
        report = {name: text.strip() for name, text in re.findall(r"^probe ([\w-]+)=(.*)$", output, re.MULTILINE)}
        if "end" not in report:
            raise Fault(f"{source} has no complete report: {output[-300:]!r}")
        expect(f"the image in {source}", report.get("image"), self.image)
        if wrong := [
            f"{row.name}: `{row.probe[0]}` prints {report.get(row.name)!r}"
            for row in self.rows
            if row.probe
            and (row.at_start if is_start else row.by_exec)
            and not re.fullmatch(self.filled(row.probe[1]), report.get(row.name, "no report"))
        ]:
            raise Fault(f"in {source}, {'; '.join(wrong)}")

    def check_new_task(self, task: JSON) -> None:
        self.check_report(self.log(task), "a task's log", is_start=True)
        container = task["Status"]["ContainerStatus"]["ContainerID"]
        found = flattened(self.cluster.get(f"/containers/{container}/json", node=self.node(task)))
        for row in self.rows:
            for path, value in row.inspect.items():
                expect(f"{row.name}: {path} of a task's container", found.get(f".{path}"), value)

    def check_running_task(self, task: JSON) -> None:
        probes = " ".join(row.name for row in self.rows if row.probe and row.by_exec)
        container = task["Status"]["ContainerStatus"]["ContainerID"]
        output = self.cluster.swarmctl(
            "exec", "-e", f"PROBES={probes}", container, "/matrix/probe.sh", node=self.node(task)
        )
        self.check_report(output.stdout, "an exec", is_start=False)

    def check_stopped_task(self, task: JSON) -> None:
        rows = [row for row in self.rows if row.last_words]
        log = self.log(task) if rows else ""
        for row in rows:
            if not re.search(row.last_words or "", log):
                raise Fault(f"{row.name}: a stopped task's log ends with {log[-100:]!r}")

    def check_effects(self, checks_stopped: bool) -> None:
        """Every setting has its effect: in new, running and replaced tasks, and from outside."""
        tasks = {task["ID"]: task for task in self.tasks()}
        checks = [
            functools.partial(self.check_new_task, task) for id, task in tasks.items() if id not in self.known_tasks
        ]
        if checks_stopped:
            checks += [
                functools.partial(self.check_stopped_task, task)
                for id, task in self.known_tasks.items()
                if id not in tasks
            ]
        if tasks and not self.mode.is_job:
            checks.append(functools.partial(self.check_running_task, tasks[min(tasks)]))
        if tasks:
            checks += [functools.partial(row.check, self) for row in self.rows if row.check]
        self.known_tasks = tasks
        # From the first check that fails, each is repeated on its own.
        with contextlib.suppress(Fault):
            self.check_together(checks)
        for check in checks:
            eventually(check, SETTLE_SECONDS)
