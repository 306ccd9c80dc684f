"""Local volumes."""

from typing import Any

from session import Session, filtered

from .common import container, only

VARYING = ["*Mountpoint"]


def names(body: Any) -> list[str]:
    return [volume["Name"] for volume in body["Volumes"] or []]


def lifecycle(api: Session) -> None:
    api.ask("GET /volumes", case="none")
    api.ask("POST /volumes/create", {"Name": "data", "Labels": {"a": "1"}}, varying=VARYING)
    api.ask("POST /volumes/create", {"Name": "data", "Labels": {"a": "2"}}, "again", varying=VARYING)
    api.ask("POST /volumes/create", {"Name": "data2", "Driver": "local"}, "no labels", varying=VARYING)
    for case, body in {
        "no name": {},
        "name with a slash": {"Name": "a/b"},
        "name of one character": {"Name": "a"},
        "tmpfs": {"Name": "new", "DriverOpts": {"type": "tmpfs", "device": "tmpfs", "o": "size=1m"}},
        "unknown option": {"Name": "new", "DriverOpts": {"colour": "red"}},
        "type without a device": {"Name": "new", "DriverOpts": {"type": "tmpfs"}},
        "labels as a list": {"Name": "new", "Labels": ["a"]},
        "broken JSON": b"{",
    }.items():
        api.attempt("volumes", body, case, only("Name", "Driver", "Options", "Scope"))
    api.ask("GET /volumes/data", varying=VARYING)
    api.ask("GET /volumes/dat", says="no such volume")
    api.ask(
        "GET /volumes",
        varying=VARYING,
        view=lambda body: body | {"Volumes": sorted(body["Volumes"], key=lambda volume: volume["Name"])},
    )
    api.must("POST /containers/create?name=user", container({"HostConfig.Binds": ["data:/data"]}))
    api.select(
        "/volumes",
        names,
        "name=data",
        "name=ta2",
        "name=^data$",
        "label=a",
        "label=a=1",
        "label=a=2",
        "label=a label=b",
        "driver=local",
        "driver=loc",
        "dangling=true",
        "dangling=0",
        "dangling=perhaps",
        "unknown=1",
    )
    api.ask("DELETE /volumes/data", case="in use", says="in use")
    api.ask("DELETE /volumes/data?force=1", case="in use")
    api.ask("DELETE /volumes/missing")
    api.ask("DELETE /volumes/missing?force=1")
    for case, filters in {"unknown filter": {"unknown": ["1"]}, "label": {"label": ["a"]}, "all": {}}.items():
        api.record("POST /volumes/prune", api.send(filtered("POST /volumes/prune", filters)), case)
    api.must("DELETE /containers/user")
    api.ask("DELETE /volumes/data")
    api.ask("GET /volumes", case="after removal", view=names)
