"""Specs as Go's client reads them, with `insertDefaults=false`: after a creation, and after an unchanged update."""

from typing import Any

from session import Session

from .common import CONTAINER, MIB, SECOND, only, service, setting

PATH = "/services/returned"
READ = f"GET {PATH}?insertDefaults=false"
ROLLOUT = {"Parallelism": 1, "FailureAction": "pause", "Monitor": 5 * SECOND, "Order": "stop-first"}
VOLUME = {"Type": "volume", "Source": "data", "Target": "/data"}
FORMS: dict[str, dict[str, Any]] = {
    "nothing stated": {},
    "defaults stated": {
        "UpdateConfig": ROLLOUT,
        "RollbackConfig": ROLLOUT,
        "EndpointSpec": {"Mode": "vip"},
        "TaskTemplate.RestartPolicy": {"Condition": "any", "Delay": 5 * SECOND},
        f"{CONTAINER}.StopGracePeriod": 10 * SECOND,
    },
    "empty objects": {
        "UpdateConfig": {},
        "RollbackConfig": {},
        "EndpointSpec": {},
        "TaskTemplate.RestartPolicy": {},
        "TaskTemplate.Resources": {},
        "TaskTemplate.Placement": {},
    },
    "a limit": {"TaskTemplate.Resources.Limits.MemoryBytes": 64 * MIB},
    "a reservation": {"TaskTemplate.Resources.Reservations.MemoryBytes": 64 * MIB},
    "empty volume options": {f"{CONTAINER}.Mounts": [VOLUME | {"VolumeOptions": {}}]},
    "local driver": {f"{CONTAINER}.Mounts": [VOLUME | {"VolumeOptions": {"DriverConfig": {"Name": "local"}}}]},
    "size of a tmpfs": {f"{CONTAINER}.Mounts": [{"Type": "tmpfs", "Target": "/a", "TmpfsOptions": {"SizeBytes": MIB}}]},
    "a job": {"Mode": {"GlobalJob": {}}, "TaskTemplate.Placement.Constraints": ["node.labels.missing==1"]},
}


def specs(body: Any) -> Any:
    """Adds the names of the task's objects, because the comparison ignores additional empty ones."""
    task = body["Spec"]["TaskTemplate"]
    return only("Spec", "PreviousSpec")(body) | {"objects": " ".join(sorted([*task, *task.get("Resources", {})]))}


def forms(api: Session) -> None:
    for case, changes in FORMS.items():
        spec = service("returned", {f"{CONTAINER}.Isolation": "default"} | changes)
        api.must("POST /services/create", spec)
        api.ask(READ, case=case, view=specs)
        api.update(PATH, lambda _, spec=spec: spec, f"{case}, unchanged")
        api.ask(READ, case=f"{case}, unchanged", view=specs)
        api.must(f"DELETE {PATH}")


def predecessors(api: Session) -> None:
    api.must("POST /services/create", service("returned"))
    labels = only("Spec.Labels", "PreviousSpec.Labels")
    for case, step in {"first": "1", "first again": "1", "second": "2", "second again": "2"}.items():
        api.update(PATH, setting({"Labels": {"step": step}}), case)
        api.ask(READ, case=case, view=labels)
    api.update(PATH, setting({}), "rollback", "&rollback=previous")
    api.ask(READ, case="rollback after an unchanged update", view=labels)
    api.must(f"DELETE {PATH}")
