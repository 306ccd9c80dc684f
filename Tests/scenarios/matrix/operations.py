"""The columns of the matrix: what happens to a service."""

import contextlib
import os
import shutil
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path

from harness import PYTHON, ROOT
from harness.releases import LAST, archives, unpack
from effects import expect
from service import BROKEN, SETTLE_SECONDS, Service, flattened
from setting import SCALABLE, Fault, Mode, Setting, Trait
from testbed import FULL, IMAGE, OTHER_IMAGE, Testbed, eventually, run
from traffic import IdleClient

BUILD = ROOT / ".build"
# The worker that is drained, and the one that is lost.
DRAINED, LOST = "n2", "n3"
DOCKER_PY = """
import docker, sys
service = docker.from_env().services.get(sys.argv[1])
variables = service.attrs["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"]
service.update(env=[entry for entry in variables if not entry.startswith("VERSION=")] + [sys.argv[2]])
"""


class Tasks(Enum):
    """What an operation does to the tasks that ran before it."""

    KEPT = auto()
    REPLACED = auto()
    # Those on other nodes than the drained or lost one are kept.
    MOVED = auto()
    ANY = auto()


class Requests(Enum):
    """The condition under which the manual promises that no request is lost."""

    ALWAYS = auto()
    # Another task serves meanwhile, or the new one starts first. The front door holds requests instead.
    IN_UPDATE = auto()
    # A task on another node serves meanwhile.
    IN_DRAIN = auto()
    # The tasks on the node whose swarmd is away are tied to its volumes, or there are none.
    IN_OUTAGE = auto()
    NEVER = auto()


@dataclass(frozen=True)
class Operation:
    name: str
    tasks: Tasks
    requests: Requests
    # Runs for each service, concurrently, and sets what is expected of it. Commands that wait check their result.
    act: Callable[[Service], object] = lambda service: None
    # Runs once, after `act`.
    act_on_cluster: Callable[[Testbed], object] | None = None
    # False only if the operation makes no sense for a service, or the manual gives it another result.
    applies: Callable[[Service], bool] = lambda service: True
    # The fault of Tests/known-faults.md that a service may meet. Its result is reported, and fails nothing.
    known_fault: Callable[[Service], str | None] = lambda service: None
    # The operation that has to precede this one.
    after: str | None = None
    # Why it cannot run on this machine.
    obstacle: str | None = None
    # A condition of the cluster that lasts until all services are judged.
    during: Callable[[Testbed], contextlib.AbstractContextManager[None]] = lambda cluster: contextlib.nullcontext()
    # Runs only with --all, or if --only names it.
    is_slow: bool = False
    needs_spares: bool = False


def next_version(service: Service) -> str:
    service.version = str(int(service.version) + 1)
    return f"VERSION={service.version}"


def create(service: Service) -> None:
    service.deploy()
    service.check_tasks()
    if not service.case.is_all_in_file:
        environment = service.inspect()["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"]
        environment.remove(f"VERSION={service.version}")
        environment.append(next_version(service))
        service.post(*(row.spec for row in service.rows), environment=environment)


def change(service: Service, must_succeed: bool = True) -> int:
    """Applies the expected version, image and order, by the file if it has all settings. Returns the exit code."""
    if service.case.is_all_in_file:
        return service.deploy(must_succeed=must_succeed)
    options = ["--env-add", f"VERSION={service.version}"]
    if service.inspect()["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] != service.image:
        options += ["--no-resolve-image", "--image", service.image]
    if not service.mode.is_job:
        options += ["--update-order", service.order, "--update-monitor", service.monitor]
    return service.cluster.swarmctl("service", "update", *options, service.name, must_succeed=must_succeed).returncode


def change_version(service: Service) -> None:
    next_version(service)
    change(service)
    service.check_tasks()


def update(order: str) -> Callable[[Service], None]:
    def act(service: Service) -> None:
        nodes = service.nodes_with_tasks() if service.has(Trait.PUBLISHED) else []
        clients = {node: IdleClient(service.cluster.address(node), service.published_port) for node in nodes}
        try:
            for node, idle in clients.items():
                expect(f"the published port of {node}", idle.open(), service.version)
            service.order = order
            # Platforms belong to an image, so another one would remove that setting.
            if "platforms" not in service.case.names:
                service.image = OTHER_IMAGE if service.image == IMAGE else IMAGE
            change_version(service)
            eventually(service.check_settled)
        finally:
            for idle in clients.values():
                idle.close()
        eventually(lambda: check_reused_ports(service, clients), SETTLE_SECONDS)

    return act


def check_reused_ports(service: Service, clients: dict[str, IdleClient]) -> None:
    """A connection to an ended task does not affect the next one from the same port."""
    for node, idle in clients.items():
        is_refused = service.has(Trait.LOCAL_PORTS) and node not in service.nodes_with_tasks()
        wanted = "<refused>" if is_refused else service.version
        expect(f"the published port of {node}, from the port of an old task's client", idle.reconnect(), wanted)


def roll_back(service: Service) -> None:
    service.cluster.swarmctl("service", "rollback", service.name)
    service.check_tasks()


def fail_update(service: Service) -> None:
    good, service.version = service.version, BROKEN
    code = change(service, must_succeed=False)
    if service.has(Trait.SCHEDULED):
        expect("the exit code of a change that starts no run", code, 0)
        code = service.cluster.swarmctl("service", "run", service.name, must_succeed=False).returncode
        service.last_run = None
    service.version = good
    if code == 0:
        raise Fault("the command reports success for a version that exits at once")
    if service.mode.is_job:
        change(service)
        return

    def has_ended() -> None:
        if service.update_state() not in ("paused", "rollback_completed"):
            raise Fault(f"the failed update is {service.update_state()}: {service.describe_tasks()}")

    eventually(has_ended)
    is_automatic = bool({"automatic-rollback", "canary"} & set(service.case.names))
    expect("the failed update's state", service.update_state(), "rollback_completed" if is_automatic else "paused")
    if not is_automatic:
        roll_back(service)


def update_without_room(service: Service) -> None:
    service.cluster.swarmctl("service", "update", "--detach", "--generic-resource-add", "absent=1", service.name)

    def explains() -> None:
        if not any("absent" in task["Status"].get("Err", "") for task in service.all_tasks()):
            raise Fault(f"no task names the missing resource: {service.describe_tasks()}")

    eventually(explains)
    roll_back(service)


def scale(service: Service, replicas: int, *options: str) -> None:
    service.replicas = replicas
    service.cluster.swarmctl("service", "scale", *options, f"{service.name}={replicas}")
    if not options:
        service.check_tasks()


def usual_replicas(service: Service) -> int:
    return 1 if service.mode is Mode.SINGLE else 2


def scale_up(service: Service) -> None:
    """Goes beyond the nodes' capacity if there is one, so that a replica waits."""
    if service.has(Trait.ONE_PER_NODE):
        scale(service, len(service.eligible_nodes()) + 1, "--detach")
    else:
        scale(service, service.replicas + 1)


def begin_update(service: Service) -> None:
    service.cluster.swarmctl("service", "update", "--detach", "--env-add", next_version(service), service.name)


def scale_down(service: Service) -> None:
    scale(service, usual_replicas(service))


def deploy_again(service: Service) -> None:
    if service.case.is_all_in_file:
        service.deploy("--detach")
    else:
        service.post()


def deploy_other_mode(service: Service) -> None:
    """A service cannot change its mode, so the file's other changes must not be made either."""
    file = service.file()
    app = file["services"]["app"]
    app["deploy"].pop("replicas", None)
    app["deploy"]["mode"] = "replicated" if service.mode is Mode.GLOBAL else "global"
    file["services"]["added"] = {"image": "box:1", "init": True, "command": ["sleep", "1000000"]}
    code = service.deploy("--detach", must_succeed=False, file=file)
    found = service.cluster.get("/services", filters={"label": [f"com.docker.stack.namespace={service.stack}"]})
    expect("the exit code of a deployment with another mode", code, 1)
    expect("the services after a refused deployment", [other["Spec"]["Name"] for other in found], [service.name])


def deploy_rows(service: Service, rows: list[Setting]) -> None:
    service.undone = (service.rows, service.version, service.kept)
    service.rows, service.kept = rows, None
    next_version(service)
    service.deploy()
    service.check_tasks()


def remove_settings(service: Service) -> None:
    deploy_rows(service, [])


def change_values(service: Service) -> None:
    """The deployment also removes the settings that a file cannot express."""
    # A canary cannot mount a volume with new options while an old task uses it. serving.py runs that known fault.
    kept = "volume-options" if "canary" in service.case.names else None
    deploy_rows(service, [row if row.name == kept else row.with_second_value() for row in service.rows if not row.spec])


def restore_settings(service: Service) -> None:
    service.rows, service.version, kept = service.undone
    roll_back(service)
    # Chosen ports and virtual IPs were given up.
    endpoint = flattened({"Endpoint": service.inspect().get("Endpoint")})
    service.kept = {path: value for path, value in kept.items() if path.startswith(".Spec")} | endpoint


def crash(service: Service) -> None:
    task = min(service.tasks(), key=lambda task: task["ID"])
    service.cluster.swarmctl("kill", task["Status"]["ContainerStatus"]["ContainerID"], node=service.node(task))

    def has_ended() -> None:
        if any(other["ID"] == task["ID"] for other in service.tasks()):
            raise Fault("a killed task still counts as running")

    eventually(has_ended)


def expect_waiting(node: str, is_lost: bool) -> Callable[[Service], None]:
    def act(service: Service) -> None:
        waits = service.has(Trait.STICKY) or is_lost and (service.is_tied_to_volume or service.has(Trait.OUTLASTS_LOSS))
        if waits and not service.mode.is_job:
            tasks = {task["ID"]: task for task in service.tasks() if service.node(task) == node}
            service.waiting = len(tasks)
            if is_lost and (service.is_tied_to_volume or "disconnect" in service.case.names):
                service.stranded = tasks

    return act


def expect_none_waiting(service: Service) -> None:
    service.waiting = 0


def drain(cluster: Testbed) -> None:
    cluster.drained = {DRAINED}
    cluster.swarmctl("node", "update", "--availability", "drain", DRAINED)


def activate(cluster: Testbed) -> None:
    cluster.drained = set()
    cluster.swarmctl("node", "update", "--availability", "active", DRAINED)


def lose_node(cluster: Testbed) -> None:
    cluster.lost = {LOST}
    cluster.control("partition", LOST)
    cluster.wait_for_nodes()


def return_node(cluster: Testbed) -> None:
    cluster.lost = set()
    cluster.control("heal")
    cluster.wait_for_nodes()
    cluster.wait_for_overlay(LOST)


def stop_daemon(cluster: Testbed) -> None:
    """Waits until the managers call the node down. Its containers and its network keep running."""
    cluster.lost, cluster.is_daemon_away = {LOST}, True
    cluster.control("kill", LOST)
    cluster.wait_for_nodes()


def return_daemon(cluster: Testbed) -> None:
    cluster.lost, cluster.is_daemon_away = set(), False
    cluster.start_daemon(LOST)
    cluster.wait_for_nodes()


def client(name: str, program: Path | str | None, remedy: str, *words: str, **environment: str) -> Operation:
    """A change of one variable by another client. `words` may have {service} and {variable}."""

    def act(service: Service) -> None:
        values = {"{service}": service.name, "{variable}": next_version(service)}
        socket = service.cluster.socket()
        run(
            str(program),
            *(values.get(word, word) for word in words),
            DOCKER_HOST=socket,
            SWARM_HOST=socket,
            DOCKER_CONFIG=str(service.cluster.work / "docker"),
            **environment,
        )

    obstacle = None if program and os.path.exists(program) else f"the client is missing: {remedy}"
    return Operation(f"change by {name}", Tasks.REPLACED, Requests.IN_UPDATE, act, obstacle=obstacle)


def clients(programs: str) -> list[Operation]:
    words = ("service", "update", "--detach", "--env-add", "{variable}", "{service}")
    released = unpack(LAST.commit) / "swarmctl" if LAST.commit in archives() else None
    return [
        client("swarmctl", Path(programs, "swarmctl"), "make build", *words),
        client(f"swarmctl of {LAST.version}", released, "make old-releases", *words),
        client("docker", shutil.which("docker") or BUILD / "docker-clients/usr/bin/docker", "make test-deps", *words),
        client("docker 29", BUILD / "docker-29/bin/docker", "make test-deps, with micromamba", *words),
        client(
            "docker-py",
            PYTHON,
            "make test-deps",
            "-c",
            DOCKER_PY,
            "{service}",
            "{variable}",
            PYTHONPATH=str(BUILD / "docker-py"),
        ),
    ]


def is_service(service: Service) -> bool:
    return not service.mode.is_job


def is_scalable(service: Service) -> bool:
    return service.mode in SCALABLE


def can_grow(service: Service) -> bool:
    return (is_scalable(service) or service.mode is Mode.REPLICATED_JOB) and not service.has(Trait.ONE_TASK)


def grows_from_one_volume(service: Service) -> bool:
    """Its second replica gets another volume of the same name, which the later drain has to put aside."""
    return can_grow(service) and service.is_tied_to_volume and not service.has(Trait.STICKY)


def grows_alike(service: Service) -> bool:
    return can_grow(service) and not grows_from_one_volume(service)


def can_start_first(service: Service) -> bool:
    return is_service(service) and not service.has(Trait.ONE_TASK)


def can_avoid_full_disk(service: Service) -> bool:
    return is_scalable(service) and not service.is_tied_to_volume


def fault_with_full_disk(service: Service) -> str | None:
    if "canary" in service.case.names:
        return "a refused canary is not tried on another node"
    if service.has(Trait.ONE_PER_NODE) and len({*service.eligible_nodes()} - {FULL}) <= service.replicas:
        return "a refused task does not take its predecessor's place"
    return None


def operations(programs: str) -> list[Operation]:
    """All operations, in the order in which they run."""

    def same_file(name: str) -> Operation:
        return Operation(name, Tasks.KEPT, Requests.ALWAYS, deploy_again)

    return [
        Operation("create", Tasks.ANY, Requests.NEVER, create),
        same_file("same file"),
        Operation("refused file", Tasks.KEPT, Requests.ALWAYS, deploy_other_mode),
        Operation("update stop-first", Tasks.REPLACED, Requests.IN_UPDATE, update("stop-first")),
        Operation("failed update stop-first", Tasks.ANY, Requests.IN_UPDATE, fail_update),
        Operation("restart of swarmd", Tasks.KEPT, Requests.ALWAYS, act_on_cluster=Testbed.restart_daemons),
        Operation("crash", Tasks.ANY, Requests.NEVER, crash, applies=is_service),
        Operation("no room", Tasks.KEPT, Requests.ALWAYS, update_without_room, applies=is_service),
        Operation(
            "update start-first", Tasks.REPLACED, Requests.IN_UPDATE, update("start-first"), applies=can_start_first
        ),
        Operation(
            "failed update start-first",
            Tasks.ANY,
            Requests.IN_UPDATE,
            fail_update,
            applies=can_start_first,
            after="update start-first",
        ),
        Operation("scale up", Tasks.KEPT, Requests.ALWAYS, scale_up, applies=grows_alike),
        Operation(
            "update while a replica waits",
            Tasks.REPLACED,
            Requests.IN_UPDATE,
            begin_update,
            applies=lambda service: grows_alike(service) and service.has(Trait.ONE_PER_NODE),
            after="scale up",
        ),
        Operation("scale down", Tasks.ANY, Requests.ALWAYS, scale_down, applies=grows_alike, after="scale up"),
        Operation("scale up from one volume", Tasks.KEPT, Requests.NEVER, scale_up, applies=grows_from_one_volume),
        Operation(
            "scale down to one volume",
            Tasks.ANY,
            Requests.NEVER,
            scale_down,
            applies=grows_from_one_volume,
            after="scale up from one volume",
        ),
        Operation("scale to 0", Tasks.ANY, Requests.NEVER, lambda service: scale(service, 0), applies=is_scalable),
        Operation("scale from 0", Tasks.ANY, Requests.NEVER, scale_down, applies=is_scalable, after="scale to 0"),
        Operation("drain", Tasks.MOVED, Requests.IN_DRAIN, expect_waiting(DRAINED, is_lost=False), drain),
        Operation("end of drain", Tasks.KEPT, Requests.IN_DRAIN, expect_none_waiting, activate, after="drain"),
        Operation("lost node", Tasks.MOVED, Requests.NEVER, expect_waiting(LOST, is_lost=True), lose_node),
        Operation("return of node", Tasks.KEPT, Requests.NEVER, expect_none_waiting, return_node, after="lost node"),
        # The drain has moved volumes to the node whose swarmd stops.
        Operation(
            "outage of swarmd",
            Tasks.MOVED,
            Requests.IN_OUTAGE,
            expect_waiting(LOST, is_lost=True),
            stop_daemon,
            after="end of drain",
            is_slow=True,
        ),
        Operation(
            "end of outage",
            Tasks.KEPT,
            Requests.IN_OUTAGE,
            expect_none_waiting,
            return_daemon,
            after="outage of swarmd",
            is_slow=True,
        ),
        *(
            step
            for operation in clients(programs)
            for step in (
                operation,
                Operation(
                    f"same file after {operation.name}",
                    Tasks.KEPT,
                    Requests.ALWAYS,
                    deploy_again,
                    after=operation.name,
                    obstacle=operation.obstacle,
                ),
            )
        ),
        Operation(
            "full disk",
            Tasks.REPLACED,
            Requests.IN_UPDATE,
            change_version,
            applies=can_avoid_full_disk,
            known_fault=fault_with_full_disk,
            during=Testbed.full_disk,
            is_slow=True,
        ),
        Operation(
            "another leader",
            Tasks.KEPT,
            Requests.ALWAYS,
            act_on_cluster=Testbed.change_leader,
            is_slow=True,
            needs_spares=True,
        ),
        # A spare leads by now, so the node that gets the requests keeps its swarmd.
        Operation(
            "update that loses its leader",
            Tasks.REPLACED,
            Requests.IN_UPDATE,
            begin_update,
            Testbed.change_leader,
            after="another leader",
            is_slow=True,
            needs_spares=True,
        ),
        Operation("removal of all settings", Tasks.ANY, Requests.NEVER, remove_settings, applies=is_service),
        Operation(
            "rollback to all settings",
            Tasks.ANY,
            Requests.NEVER,
            restore_settings,
            applies=is_service,
            after="removal of all settings",
        ),
        Operation("second values", Tasks.REPLACED, Requests.NEVER, change_values),
        Operation(
            "rollback to first values",
            Tasks.REPLACED,
            Requests.NEVER,
            restore_settings,
            applies=is_service,
            after="second values",
            is_slow=True,
        ),
    ]
