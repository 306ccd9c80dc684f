"""Takes several services through the operations together, and judges each after each operation."""

import functools
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from effects import expect, expect_no_loss
from harness import TIMEOUT_SECONDS
from operations import DRAINED, LOST, Operation, Requests, Tasks, activate, change_version, return_daemon, return_node
from plan import Case
from service import Service
from setting import Fault, Trait
from testbed import MANAGER, Testbed, eventually
from traffic import Traffic, Way, ask, ask_by_name

# A service is given up after so many failures in a row, since one fault often fails all later operations.
MAXIMUM_FAILURES = 3
MAXIMUM_SHRINK_ROUNDS = 12
SHRINK_PARTS = 4
# The manual's limit for a drain's wait for an absent member.
ABSENT_MEMBER_SECONDS = 120


@dataclass(frozen=True)
class Result:
    # None for a row of serving.py.
    case: Case | None
    operation: str
    fault: str | None
    known_fault: str | None = None
    # The order and ways in which requests were judged while several tasks were replaced, one at a time.
    judged: frozenset[tuple[str, Way]] = frozenset()

    @property
    def options(self) -> str:
        """The options of matrix.py that repeat it."""
        return f"--case {self.case} --only '^{self.operation}$'" if self.case else f"--serving '^{self.operation}$'"


class Step:
    """One operation on one service."""

    def __init__(self, service: Service, operation: Operation):
        self.service, self.operation = service, operation
        self.before = service.known_tasks | service.stranded
        service.stranded = {}
        self.fault: str | None = None
        self.traffic: list[Traffic] = []
        self.judged: set[tuple[str, Way]] = set()
        self.known_fault = operation.known_fault(service)

    def attempt(self, action: Callable[[], object]) -> None:
        try:
            if self.fault is None:
                action()
        except Fault as fault:
            self.fault = str(fault)

    def send(self, way: Way, request: Callable[..., str], *arguments: object) -> None:
        self.traffic.append(Traffic(way, functools.partial(request, *arguments)))

    def begin(self) -> None:
        service, address = self.service, self.service.cluster.address(MANAGER)
        if self.before and self.operation.requests is not Requests.NEVER:
            if service.has(Trait.PUBLISHED) and not service.has(Trait.LOCAL_PORTS):
                self.send(Way.PORT, ask, address, service.published_port)
            if service.has(Trait.ROUTED):
                self.send(Way.DOOR, ask, address, 80, service.host)
            if is_called_by_name(service):
                self.send(Way.NAME, ask_by_name, str(service.cluster.caller()), service.name, service.target_port)
        self.operation.act(service)

    def judge(self) -> None:
        # A drain stops sticky replicas one at a time, and waits for each although it cannot start elsewhere.
        absences = max(self.service.waiting - 1, 0) if self.operation.name == "drain" else 0
        eventually(self.service.check_settled, TIMEOUT_SECONDS + absences * ABSENT_MEMBER_SECONDS)
        self.check_requests()
        self.service.check_unchanged()
        self.check_old_tasks()
        self.service.check_effects(checks_stopped=self.operation.tasks is Tasks.REPLACED)

    def check_old_tasks(self) -> None:
        service, kind = self.service, self.operation.tasks
        now = {task["ID"] for task in service.tasks()}
        away = service.cluster.drained | service.cluster.lost if kind is Tasks.MOVED else set()
        # Scaling runs a job again.
        is_rerun = service.mode.is_job and self.operation.name.startswith("scale")
        if kind is Tasks.REPLACED or is_rerun:
            expect("old tasks that still run", now & set(self.before), set())
        elif kind is not Tasks.ANY and {id for id, task in self.before.items() if service.node(task) not in away} - now:
            raise Fault(f"tasks were replaced without a reason: {service.describe_tasks()}")

    @property
    def is_one_at_a_time(self) -> bool:
        return len(self.before) > 1 and not self.service.has(Trait.ALL_AT_ONCE)

    def is_promised(self, way: Way) -> bool:
        service, requests = self.service, self.operation.requests
        if requests is Requests.IN_DRAIN:
            return any(service.node(task) != DRAINED for task in self.before.values())
        if requests is Requests.IN_OUTAGE:
            stays = service.is_tied_to_volume and "disconnect" not in service.case.names
            return stays or all(service.node(task) != LOST for task in self.before.values())
        if requests is Requests.IN_UPDATE:
            # A canary's errors reach its clients.
            if "canary" in service.case.names and self.operation.name.startswith("failed"):
                return False
            # A node that has room for only one task stops the old one first.
            starts_first = service.order == "start-first" and not service.has(Trait.ONE_PER_NODE)
            return way == Way.DOOR or starts_first or self.is_one_at_a_time
        return requests is Requests.ALWAYS

    def check_requests(self) -> None:
        for traffic in self.traffic:
            traffic.stop()
        for traffic in self.traffic:
            # On a busy machine a new task can take longer to start than the front door holds requests.
            may_expire = traffic.way == Way.DOOR and self.operation.requests is Requests.IN_UPDATE
            may_expire = may_expire and not self.is_promised(Way.PORT)
            if self.is_promised(traffic.way):
                # Answers of both versions show that the requests spanned the update.
                if self.operation.tasks is Tasks.REPLACED and self.is_one_at_a_time and len(traffic.versions) > 1:
                    self.judged.add((self.service.order, traffic.way))
                expect_no_loss(traffic, may_expire)


def is_called_by_name(service: Service) -> bool:
    return service.has(Trait.AWAITED) and not service.has(Trait.NAMELESS)


def concurrently(actions: Iterable[Callable[[], object]]) -> None:
    with ThreadPoolExecutor(max_workers=32) as pool:
        for future in [pool.submit(action) for action in actions]:
            future.result()


def run(
    cluster: Testbed,
    cases: list[Case],
    operations: list[Operation],
    report: Callable[[str], None],
    await_others: Callable[[], object] = lambda: None,
) -> list[Result]:
    """A service that fails an operation continues only if its tasks are as expected.

    `await_others` returns once no other test uses the cluster's nodes.
    """
    services = everyone = [Service(cluster, case, next(cluster.numbers)) for case in cases]
    results = []
    for operation in operations:
        if operation.act_on_cluster:
            await_others()
        began = time.monotonic()
        steps = [Step(service, operation) for service in services if operation.applies(service)]
        with operation.during(cluster):
            concurrently(lambda step=step: step.attempt(step.begin) for step in steps)
            if operation.act_on_cluster:
                operation.act_on_cluster(cluster)
            concurrently(lambda step=step: step.attempt(step.judge) for step in steps)
        expect(f"the bystander's tasks after {operation.name}", cluster.bystanders(), cluster.bystander)
        report(f"{operation.name}: {len(steps)} services, {time.monotonic() - began:.0f} s")
        for step in steps:
            for traffic in step.traffic:
                traffic.stop()
            judged = frozenset(step.judged)
            results.append(Result(step.service.case, operation.name, step.fault, step.known_fault, judged))
            if step.fault and step.known_fault:
                step.fault = recover(step.service)
                results.append(Result(step.service.case, operation.name, step.fault))
            step.service.failures = step.service.failures + 1 if step.fault else 0
            if step.fault:
                report(f"  FAILED {step.service.name}, {step.service.mode.value}, {operation.name}: {step.fault}")
                if not can_continue(step.service):
                    services = [service for service in services if service is not step.service]
        if operation.name == "create" and (called := list(filter(is_called_by_name, services))):
            cluster.start_caller([network for service in called for network in service.networks()])
    clean_up(cluster, everyone)
    return results


def recover(service: Service) -> str | None:
    """A known fault does not excuse the next update. Returns that update's fault."""
    step = Step(service, Operation("recovery", Tasks.ANY, Requests.NEVER, change_version))
    step.attempt(step.begin)
    step.attempt(step.judge)
    return step.fault and f"in the update after a known fault: {step.fault}"


def can_continue(service: Service) -> bool:
    if service.failures == MAXIMUM_FAILURES:
        return False
    try:
        service.check_settled()
        service.known_tasks = {task["ID"]: task for task in service.tasks()}
    except Fault:
        return False
    return True


def clean_up(cluster: Testbed, services: list[Service]) -> None:
    if cluster.is_daemon_away:
        return_daemon(cluster)
    if LOST in cluster.lost:
        return_node(cluster)
    if DRAINED in cluster.drained:
        activate(cluster)
    cluster.swarmctl("service", "rm", "caller", must_succeed=False)
    # A stack whose creation was refused does not exist.
    concurrently(
        lambda service=service: cluster.swarmctl("stack", "rm", service.stack, must_succeed=False)
        for service in services
    )


def needed_for(name: str, operations: list[Operation]) -> list[Operation]:
    """Returns an operation with those that have to precede it."""
    by_name = {operation.name: operation for operation in operations}
    chain = [by_name[name]]
    while chain[0].after:
        chain.insert(0, by_name[chain[0].after])
    return chain if name == "create" else [by_name["create"], *chain]


def shrink(cluster: Testbed, failure: Result, operations: list[Operation]) -> Case:
    """Removes parts of the settings as long as the operation still fails. The candidates of a round run together."""
    case, parts = failure.case, SHRINK_PARTS
    operations = needed_for(failure.operation, operations)
    for _ in range(MAXIMUM_SHRINK_ROUNDS):
        parts = min(parts, len(case.names))
        chunks = [set(case.names[index::parts]) for index in range(parts)]
        subsets = [set(), *chunks, *(set(case.names) - chunk for chunk in chunks)]
        candidates = [other for other in dict.fromkeys(Case.of(case.mode, names) for names in subsets) if other != case]
        failing = [
            result.case
            for result in run(cluster, candidates, operations, lambda _: None)
            if result.fault and not result.known_fault and result.operation == failure.operation
        ]
        if failing:
            case, parts = min(failing, key=lambda other: len(other.names)), SHRINK_PARTS
        if not case.names or not failing and parts >= min(len(case.names), 2 * SHRINK_PARTS):
            break
        if not failing:
            parts *= 2
    return case
