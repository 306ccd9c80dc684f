"""The table's rows: what happens to a stack, and what must hold afterwards."""

from collections.abc import Iterator
from contextlib import contextmanager

from .cell import Cell
from .columns import DJANGO

FAILED, TIMED_OUT = {2}, {3}
# For deployments that cannot end while the test holds the gate.
TIMEOUT = "--timeout=30s"
MIGRATE = "python3 -m django migrate"


@contextmanager
def typo_in_front(cell: Cell) -> Iterator[None]:
    front = cell.services["front"]
    cell.services["front"] = front | {"command": "httpd -f -h /wwww"}
    yield
    cell.services["front"] = front


@contextmanager
def held(cell: Cell, step: str, service: str) -> Iterator[None]:
    """Keeps a service in the middle of a step until the block ends. Its task must not be told to stop."""
    cell.gate.clear()
    yield
    cell.await_step(step)
    images = [task["Spec"]["ContainerSpec"]["Image"].split("@")[0] for task in cell.wanted_tasks(service)]
    cell.assertEqual((images, cell.steps.count(step)), ([cell.services[service]["image"]], 1), f"the {step} was cut")
    cell.gate.set()


@contextmanager
def maintenance_page(cell: Cell) -> Iterator[None]:
    """Closes Django's site. After the block, its owner must be able to open it again."""
    if cell.software is DJANGO:
        cell.visit("web", "/maintenance", "on")
    yield
    if cell.software is DJANGO:
        cell.becomes(lambda: cell.visit("web"), (503, "back soon"))
        cell.assertEqual(cell.visit("web", "/maintenance", "off"), (200, ""))


def begin_upgrade(cell: Cell) -> None:
    cell.deploy_and_check()
    cell.assertEqual(cell.version(), cell.software.old)
    cell.subject["image"] = f"{cell.software.image}:{cell.software.new}"


def finish_upgrade(cell: Cell) -> None:
    """Checks what a failed upgrade has left, and that the next deployment completes it."""
    cell.await_leader_done()
    cell.check_data()
    cell.check_front()
    if cell.software.is_known or not cell.has_edition:
        cell.assertEqual(cell.version(), cell.software.new)
    cell.deploy_and_check()
    cell.assertEqual(cell.version(), cell.software.new)


def first_deployment(cell: Cell) -> None:
    """Another service fails while the database sets itself up."""
    cell.services["front"]["depends_on"] = ["db"]
    with typo_in_front(cell), held(cell, "set-up", "db"):
        cell.assertIn(f"{cell.name}_front", cell.deploy_stack(TIMEOUT, statuses=FAILED | TIMED_OUT).stderr)
    cell.deploy_and_check()


def upgrade(cell: Cell) -> None:
    """Another service fails in the deployment that converts the data."""
    begin_upgrade(cell)
    with typo_in_front(cell):
        cell.assertIn(f"{cell.name}_front", cell.deploy_stack(statuses=FAILED).stderr)
    finish_upgrade(cell)


def long_upgrade(cell: Cell) -> None:
    """Another service fails in the middle of the conversion, which no health check reveals."""
    cell.services["front"]["depends_on"] = ["db"]
    begin_upgrade(cell)
    with typo_in_front(cell), held(cell, "conversion", cell.software.service):
        cell.deploy_stack(TIMEOUT, statuses=FAILED | TIMED_OUT)
    finish_upgrade(cell)


def timeout(cell: Cell) -> None:
    """The deployment waits for the conversion, which outlasts it."""
    listens = f"netstat -ltn | grep -q :{cell.software.port}"
    cell.services["db"]["healthcheck"] = {"test": listens, "start_period": "5m", "start_interval": "1s"}
    begin_upgrade(cell)
    with held(cell, "conversion", cell.software.service):
        cell.deploy_stack(TIMEOUT, statuses=TIMED_OUT)
    finish_upgrade(cell)


def refused_upgrade(cell: Cell) -> None:
    """PostgreSQL's new version refuses the old files, so going back is right."""
    del cell.subject["environment"]["POSTGRES_AUTO_UPGRADE"]
    begin_upgrade(cell)
    cell.assertIn("database files are incompatible", cell.deploy_stack(statuses=FAILED).output)
    cell.check_data()
    cell.assertEqual(cell.version(), cell.software.old)


def stop(cell: Cell) -> None:
    """A user stops containers that have no `restart`, and their servers exit with 0."""
    cell.deploy_and_check()
    with maintenance_page(cell):
        for service in sorted({"db", cell.software.service}):
            cell.stop_task(service)
    cell.check_data()
    cell.check_front()


def reboot(cell: Cell) -> None:
    cell.deploy_and_check()
    before = cell.containers("db")
    with maintenance_page(cell):
        cell.swarmctl("system", "stop")
        cell.kill("n1")
        cell.start("n1")
        cell.bed.wait_for_nodes()
    cell.check_data()
    cell.check_front()
    cell.assertNotEqual(cell.containers("db"), before)


def edition_line(cell: Cell) -> None:
    """The line is added and removed again, or removed and added again."""
    cell.deploy_and_check()
    for _ in range(2):
        cell.has_edition = not cell.has_edition
        cell.deploy_and_check()


def anonymous_volumes(cell: Cell) -> None:
    """The line changes for two replicas whose data is in their image's VOLUME."""
    del cell.subject["volumes"]
    cell.subject["deploy"] = {"replicas": 2}
    edition_line(cell)


def migration_hook(cell: Cell) -> None:
    """The first migration has one attempt, and only a plain depends_on."""
    cell.subject["environment"]["MIGRATE"] = "no"
    cell.subject["x-pre-deploy"] = MIGRATE
    cell.deploy_and_check()


def migration_service(cell: Cell) -> None:
    """A set-up service fails, because the database's set-up outlasts its wait. The same file then succeeds."""
    web = cell.subject
    web["environment"]["MIGRATE"] = "no"
    cell.services["migrate"] = {key: web[key] for key in ("image", "environment", "depends_on")} | {"command": MIGRATE}
    web["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
    with held(cell, "set-up", "db"):
        cell.assertIn(f"{cell.name}_migrate", cell.deploy_stack("--timeout=100s", statuses=FAILED | TIMED_OUT).stderr)
    cell.deploy_and_check()
