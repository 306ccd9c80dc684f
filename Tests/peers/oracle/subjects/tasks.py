"""Tasks that run, wait, complete and fail, with their containers and logs."""

from typing import Any

from session import Session, filtered

from .common import CONTAINER, IDLE, SECOND, only, service, setting, streams

VARYING = ["*PID"]


def tasks_of(name: str) -> str:
    return filtered("GET /tasks", {"service": [name]})


def settled(api: Session, name: str, *states: str) -> Any:
    """Waits until the service's tasks have these states, and returns the tasks sorted by state."""
    found = api.until(tasks_of(name), lambda body: sorted(task["Status"]["State"] for task in body) == sorted(states))
    return sorted(found, key=lambda task: task["Status"]["State"])


def lifecycle(api: Session) -> None:
    quick = {"Mode.Replicated.Replicas": 1, "UpdateConfig": {"Monitor": SECOND}, "RollbackConfig": {"Monitor": SECOND}}
    specs = {
        "failer": quick | {f"{CONTAINER}.Args": ["sh", "-c", "exit 7"], "TaskTemplate.RestartPolicy.Condition": "none"},
        "runner": quick
        | {
            f"{CONTAINER}.Args": IDLE,
            "Labels": {"a": "1"},
            f"{CONTAINER}.Labels": {"b": "2"},
            f"{CONTAINER}.Env": ["SLOT={{.Service.Name}}.{{.Task.Slot}}"],
        },
        "waiter": quick | {"TaskTemplate.Placement.Constraints": ["node.labels.missing==1"]},
        "once": {f"{CONTAINER}.Args": ["true"], "Mode": {"ReplicatedJob": {}}},
    }
    for name, changes in specs.items():
        api.create("POST /services/create", service(name, changes), name)
        # Docker handles events in order: once the next services have tasks, it has reacted to the failure.
        if name == "failer":
            settled(api, name, "failed")
    api.until(tasks_of("waiter"), lambda body: body[0]["Status"]["Err"])
    found = {
        name: settled(api, name, state)[0]
        for name, state in {"runner": "running", "waiter": "pending", "failer": "failed", "once": "complete"}.items()
    }
    for name, task in found.items():
        api.ask(
            f"GET /tasks/{api.name(task['ID'], f'{name}.1')}",
            varying=[*VARYING, "JobIteration.Index"],
            view=lambda body: {key: value for key, value in body.items() if key != "Spec"},
        )
    reads(api, found["runner"])
    task_container(api, found["runner"])
    rollout(api)
    for name in specs:
        api.must(f"DELETE /services/{name}")


def reads(api: Session, task: Any) -> None:
    api.ask(f"GET /tasks/{task['ID'][:12]}", view=only("ID", "Spec"))
    api.ask(f"GET /tasks/runner.1.{task['ID']}", view=only("ID"))
    api.ask("GET /tasks/missing", says="not found")
    api.ask(f"GET /containers/{task['ID']}/json", view=only("Name"))
    # Docker may still list tasks of removed services.
    api.select(
        "/tasks",
        lambda body: [item["ID"] for item in body if item["ID"] in api.names],
        "service=runner",
        f"service={task['ServiceID']}",
        "service=runner service=waiter",
        "service=runne",
        "service=missing",
        f"node={task['NodeID']}",
        "node=missing",
        "desired-state=running",
        "desired-state=shutdown",
        "desired-state=accepted",
        "desired-state=other",
        "name=runner",
        "name=runner.1",
        "name=run",
        f"id={task['ID'][:12]}",
        "label=a",
        "label=a=1",
        "label=b",
        "runtime=container",
        "service=runner _up-to-date=true",
        "unknown=1",
    )
    api.ask(
        "GET /services?status=true",
        case="with tasks",
        view=lambda body: {item["Spec"]["Name"]: item["ServiceStatus"] for item in body},
    )
    api.ask("GET /services/once", view=only("JobStatus"), varying=["JobStatus.JobIteration.Index"])
    api.until("GET /services/runner/logs?stdout=1&stderr=1", lambda body: all(streams(body).values()))
    for query in (
        "stdout=1",
        "stderr=1&timestamps=1",
        "stdout=1&details=1",
        "stdout=1&tail=0",
        "stdout=1&tail=x",
        "tail=1",
    ):
        api.ask(f"GET /services/runner/logs?{query}", view=streams)
    api.ask(f"GET /tasks/{task['ID']}/logs?stdout=1", view=streams)
    api.ask("GET /services/missing/logs?stdout=1")
    api.ask("GET /tasks/missing/logs?stdout=1")


def task_container(api: Session, task: Any) -> None:
    identifier = api.name(task["Status"]["ContainerStatus"]["ContainerID"], "runner's container")
    api.ask(
        f"GET /containers/{identifier}/json",
        view=only(
            "Name", "Config.Labels", "Config.Env", "Config.Cmd", "Config.Image", "Config.Hostname", "State.Status"
        ),
    )
    api.select(
        "/containers/json",
        lambda body: [item["Names"][0] for item in body],
        "is-task=true",
        "label=b=2",
        "label=com.docker.swarm.service.name=runner",
    )


def rollout(api: Session) -> None:
    path = "/services/runner"
    api.update(path, setting({f"{CONTAINER}.Env": ["A=2"]}), "variable")
    api.until(f"GET {path}", lambda found: found["UpdateStatus"]["State"] == "completed")
    api.ask(f"GET {path}", case="updated", view=only("UpdateStatus", f"PreviousSpec.{CONTAINER}.Env"))
    _, old = settled(api, "runner", "running", "shutdown")
    api.ask(f"GET /tasks/{old['ID']}", case="replaced", view=only("Status"), varying=VARYING)
    api.update(path, setting({}), "rollback", "&rollback=previous")
    api.until(f"GET {path}", lambda found: found["UpdateStatus"]["State"] == "rollback_completed")
    api.ask(f"GET {path}", case="rolled back", view=only("UpdateStatus", f"Spec.{CONTAINER}.Env"))
    api.update(path, setting({"Mode.Replicated.Replicas": 0}), "no replicas")
    api.until(tasks_of("runner"), lambda body: all(task["Status"]["State"] != "running" for task in body))
    api.ask(f"GET {path}", case="no replicas", view=only("UpdateStatus", "Spec.Mode"))
