"""Plain containers from creation to removal, with their execs, files, logs and events."""

import base64
import json
import time
from typing import Any

from session import Session, filtered

from .common import IMAGE, MIB, SECOND, archive, container, json_lines, members, only, status_only, streams

VARYING = ["*Pid", "*Path", "*SandboxKey", "Mounts.Source", "*CgroupnsMode", "AppArmorProfile"]
STATE = only("State.Status", "State.Running", "State.Paused", "State.ExitCode")


def names(body: Any) -> list[str]:
    return [item["Names"][0] for item in body]


def lifecycle(api: Session) -> None:
    began = time.time()
    missing(api)
    spec = container({"Labels": {"a": "1"}, "Env": ["A=1"], "HostConfig.Binds": ["store:/data"]})
    web = api.create("POST /containers/create?name=web", spec, "web")
    api.ask("POST /containers/create?name=web", spec, "name in use", says="is already in use")
    api.ask("GET /containers/web/json", case="created", varying=VARYING)
    not_running(api, "created")
    api.ask("POST /containers/web/start")
    api.until("GET /containers/web/logs?stdout=1&stderr=1", lambda body: all(streams(body).values()))
    api.ask("GET /containers/web/json", case="running", varying=VARYING)
    api.ask(f"GET /containers/{web[:12]}/json", view=only("Name"))
    api.ask("GET /containers/json", varying=["Created", "Status", *VARYING])
    ended(api)
    lists(api, web)
    output(api)
    execs(api)
    files(api)
    control(api)
    events(api, began)
    api.must("DELETE /volumes/store")


def missing(api: Session) -> None:
    for action in ("json", "top", "logs?stdout=1", "changes", "export", "stats?stream=0", "archive?path=/"):
        api.ask(f"GET /containers/missing/{action}", says="No such container")
    for action in (
        "start",
        "stop",
        "restart",
        "kill",
        "pause",
        "unpause",
        "wait",
        "rename?name=other",
        "resize?h=1&w=1",
    ):
        api.ask(f"POST /containers/missing/{action}", says="No such container")
    api.ask("POST /containers/missing/update", {})
    api.ask("POST /containers/missing/exec", {"Cmd": ["true"]})
    api.ask("POST /containers/missing/attach?stream=1&stdout=1")
    api.ask("DELETE /containers/missing")
    api.ask("DELETE /containers/missing?force=1")
    api.ask("GET /exec/missing/json")
    api.ask("POST /exec/missing/start", {})
    api.ask("POST /exec/missing/resize?h=1&w=1")


def not_running(api: Session, case: str) -> None:
    for action in ("stop", "kill", "pause", "unpause", "resize?h=1&w=1", "wait"):
        api.ask(f"POST /containers/web/{action}", case=case)
    api.ask("GET /containers/web/top", case=case)
    api.ask("POST /containers/web/exec", {"Cmd": ["true"]}, case, says="is not running")


def ended(api: Session) -> None:
    api.create(
        "POST /containers/create?name=web2", container({"Cmd": ["sh", "-c", "echo one; exit 7"], "Tty": True}), "web2"
    )
    api.must("POST /containers/web2/start")
    api.ask("POST /containers/web2/wait")
    api.ask("GET /containers/web2/json", view=only("State"))
    api.ask("GET /containers/web2/logs?stdout=1")
    api.create("POST /containers/create?name=broken", container({"Cmd": ["/missing"]}), "broken")
    api.ask("POST /containers/broken/start", says="no such file or directory")
    api.ask("GET /containers/broken/json", view=STATE)


def lists(api: Session, web: str) -> None:
    for query in ("all=1", "limit=2", "limit=x", "all=1&filters=nonsense"):
        api.ask(f"GET /containers/json?{query}", view=names)
    api.ask("GET /containers/json?size=1", view=lambda body: only("SizeRw", "SizeRootFs")(body[0]), varying=["*"])
    api.select("/containers/json", names, "status=exited", "exited=7", "before=broken")
    api.select(
        "/containers/json?all=1",
        names,
        "name=web",
        "name=eb2",
        "name=^/web$",
        "name=^web$",
        f"id={web[:12]}",
        "label=a",
        "label=a=2",
        "label=a label=b",
        "status=running",
        "status=created status=exited",
        "status=other",
        "exited=7",
        "exited=0",
        "exited=x",
        f"ancestor={IMAGE}",
        "before=web2",
        "since=web2",
        "since=missing",
        "volume=store",
        "volume=/data",
        "network=none",
        "health=none",
        "health=healthy",
        "health=other",
        "is-task=false",
        "is-task=true",
        "is-task=perhaps",
        "unknown=1",
    )
    api.ask(
        "GET /info",
        case="containers",
        view=only("Containers", "ContainersRunning", "ContainersPaused", "ContainersStopped"),
    )
    api.ask(
        "GET /system/df",
        varying=["*"],
        view=lambda body: body | {"Containers": [item for item in body["Containers"] if item["Names"] == ["/web"]]},
    )


def output(api: Session) -> None:
    for query in (
        "stdout=1",
        "stderr=1",
        "stdout=1&stderr=1&timestamps=1",
        "stdout=1&tail=0",
        "stdout=1&tail=all",
        "stdout=1&tail=x",
        "stdout=1&until=1",
        "stdout=1&since=4000000000",
        "stdout=1&since=x",
        "tail=1",
    ):
        api.ask(f"GET /containers/web/logs?{query}", view=streams)
    api.ask("POST /containers/web/attach?logs=1&stdout=1&stderr=1", view=streams)
    api.ask("GET /containers/web/top", view=only("Titles"))
    api.ask("GET /containers/web/stats?stream=0&one-shot=1", varying=["*"], view=portable_stats)


def portable_stats(body: Any) -> Any:
    """Leaves out the figures whose names depend on the kernel and the version of cgroups."""
    return only(
        "read",
        "preread",
        "name",
        "id",
        "num_procs",
        "pids_stats.current",
        "memory_stats.usage",
        "memory_stats.limit",
        "cpu_stats.cpu_usage.total_usage",
        "cpu_stats.cpu_usage.usage_in_usermode",
        "cpu_stats.system_cpu_usage",
        "cpu_stats.online_cpus",
        "cpu_stats.throttling_data",
        "precpu_stats.cpu_usage.total_usage",
    )(body)


def execs(api: Session) -> None:
    attached = {"AttachStdout": True, "AttachStderr": True}
    script = "echo $A $B $(id -u) $PWD; echo err >&2; exit 5"
    spec = attached | {"Cmd": ["sh", "-c", script], "Env": ["B=2"], "User": "7", "WorkingDir": "/www"}
    first = api.create("POST /containers/web/exec", spec, "exec")
    api.ask(f"GET /exec/{first}/json", case="created")
    api.ask(f"POST /exec/{first}/start", {}, view=streams)
    api.until(f"GET /exec/{first}/json", lambda found: not found["Running"])
    api.ask(f"GET /exec/{first}/json", case="ended", varying=VARYING)
    api.ask(f"POST /exec/{first}/start", {"Detach": True}, "again")
    api.ask("POST /containers/web/exec", {}, "no command")
    api.ask("POST /containers/web/exec", {"Cmd": ["true"], "DetachKeys": "nonsense"}, "invalid detach keys")
    for case, fields in {
        "missing program": {"Cmd": ["/missing"]},
        "missing user": {"Cmd": ["true"], "User": "ann"},
    }.items():
        failing = api.must("POST /containers/web/exec", attached | fields)["Id"]
        api.ask(f"POST /exec/{failing}/start", {}, case, view=status_only)
        api.until(f"GET /exec/{failing}/json", lambda found: found["ExitCode"] is not None)
        api.ask(f"GET /exec/{failing}/json", case=case, view=only("Running", "ExitCode"))


def files(api: Session) -> None:
    path, content = "/containers/web/archive?path=", archive({"new": b"content"})
    for target in ("/tmp", "/missing", "/etc/passwd"):
        api.ask(f"PUT {path}{target}", content)
    for source in ("/tmp/new", "/www", "/www/.", "/bin/sh", "/missing", "/etc/passwd/", ""):
        api.ask(f"GET {path}{source}", view=members)
    for source in ("/tmp/new", "/bin/sh", "/missing"):
        header = api.ask(f"HEAD {path}{source}").headers.get("x-docker-container-path-stat")
        api.note(f"HEAD {path}{source}: header", header and json.loads(base64.b64decode(header)))
    api.ask("GET /containers/web/changes", view=lambda body: sorted(f"{item['Path']} {item['Kind']}" for item in body))
    api.ask("GET /containers/web/export", view=lambda body: [name for name in members(body) if name.startswith("tmp")])


def control(api: Session) -> None:
    for case, body in {
        "limits": {"CpuShares": 256, "PidsLimit": 99, "NanoCpus": SECOND},
        "restart policy": {"RestartPolicy": {"Name": "unless-stopped"}},
        "no restart policy": {"RestartPolicy": {"Name": "no"}},
        "unknown restart policy": {"RestartPolicy": {"Name": "sometimes"}},
        "memory of 1 KiB": {"Memory": 1024},
        "reservation": {"MemoryReservation": 32 * MIB},
    }.items():
        api.ask("POST /containers/web/update", body, case)
        api.ask("GET /containers/web/json", case=case, view=only(*(f"HostConfig.{name}" for name in body)))
    for name in ("web2", "web", "a%20b", ""):
        api.ask(f"POST /containers/web/rename?name={name}")
    api.ask("POST /containers/web2/rename?name=renamed")
    for step, action in enumerate(("start", "unpause", "kill?signal=NOTHING", "pause", "pause", "start", "unpause"), 1):
        api.ask(f"POST /containers/web/{action}", case=f"step {step}")
        api.ask("GET /containers/web/json", case=f"step {step}", view=STATE)
    api.ask("DELETE /containers/web", case="running")
    api.ask("POST /containers/broken/stop?t=x")
    api.ask("POST /containers/web/restart?t=0")
    api.until("GET /containers/web/logs?stdout=1", lambda body: streams(body)["stdout"].count("out") >= 2)
    api.ask("POST /containers/web/kill")
    api.until("GET /containers/web/json", lambda found: not found["State"]["Running"])
    api.ask("GET /containers/web/json", case="killed", view=STATE)
    not_running(api, "killed")
    for case, filters in {
        "unknown filter": {"unknown": ["1"]},
        "until": {"until": ["1h"]},
        "label": {"label!": ["a"]},
    }.items():
        api.record(
            "POST /containers/prune",
            api.send(filtered("POST /containers/prune", filters)),
            case,
            view=lambda body: sorted(api.neutral(body["ContainersDeleted"] or [])),
        )
    api.ask("DELETE /containers/web")
    api.ask("GET /containers/json?all=1", case="after removal")


def events(api: Session, began: float) -> None:
    def request(filters: Any) -> str:
        return filtered(f"GET /events?since={began:.6f}&until={time.time():.6f}", filters)

    api.record(
        "GET /events",
        api.send(request({"container": ["renamed"], "type": ["container"]})),
        "rename and removal",
        view=json_lines,
        varying=["time", "timeNano"],
    )
    for case, filters in {
        "container": {"container": ["web2"], "type": ["container"]},
        "action": {"event": ["pause", "unpause"]},
        "label": {"label": ["a=1"], "event": ["create", "destroy"]},
        "volume": {"type": ["volume"], "event": ["create"]},
    }.items():
        api.record(
            "GET /events",
            api.send(request(filters)),
            case,
            view=lambda body: [f"{event['Action']} {event['Actor']['ID']}" for event in json_lines(body)],
        )
