"""The view from inside a container and a task: marker files, and the ways in which a program finds its own id."""

import io
import json
import re
import tarfile
from typing import Any

from session import Session, filtered

from .common import CONTAINER, IDLE, IMAGE, REGISTRY, SECOND, archive, container, members, service, setting, streams
from .tasks import settled

MARKED = f"{REGISTRY}/marked:1"
PROBES = {
    "marker": "stat -c '%F %a %u:%g' /.dockerenv",
    "other markers": "ls -d /.dockerinit /run/.containerenv /run/systemd/container",
    "root": "ls -A /",
    "etc": "ls -A /etc",
    "mtab": "readlink /etc/mtab",
    "hostname": "hostname; cat /etc/hostname; echo $HOSTNAME",
    "variables": "tr '\\0' '\\n' </proc/1/environ | cut -d= -f1 | sort",
    "mounted files": "cut -d' ' -f5 /proc/self/mountinfo | grep -vE '^/(proc|sys|dev)' | sort",
}
# Programs take the first match in /proc/self/mountinfo. Docker's data directory must be called `docker` for these.
ID_PATTERNS = {
    "below containers": r"containers/([0-9a-f]{64})",
    "below docker": r"/docker/containers/([0-9a-f]{64})/",
    "before hostname": r"/([0-9a-f]{64})/hostname /etc/hostname ",
    "before resolv conf": r"/([0-9a-f]{64})/resolv\.conf ",
}


def shell(api: Session, name: str, script: str) -> str:
    made = api.must(f"POST /containers/{name}/exec", {"Cmd": ["sh", "-c", script], "AttachStdout": True})
    return streams(api.must(f"POST /exec/{made['Id']}/start", {}))["stdout"]


def look(api: Session, identifier: str, case: str) -> None:
    seen: dict[str, Any] = {name: shell(api, identifier, script) for name, script in PROBES.items()}
    mounts = shell(api, identifier, "cat /proc/self/mountinfo")
    seen["id"] = {name: re.findall(pattern, mounts)[:1] for name, pattern in ID_PATTERNS.items()}
    found = api.must(f"GET /containers/{identifier}/json")
    seen["paths"] = {key: found[key].rpartition("/")[2] for key in ("HostsPath", "HostnamePath", "ResolvConfPath")}
    seen["has SandboxKey"] = bool(found["NetworkSettings"]["SandboxKey"])
    seen["changes"] = api.must(f"GET /containers/{identifier}/changes")
    api.note(f"inside: {case}", seen)


def containers(api: Session) -> None:
    for case, changes in {
        "plain": {},
        "read-only root": {"HostConfig.ReadonlyRootfs": True},
        "own hostname and user": {"Hostname": "own", "User": "1000"},
    }.items():
        # A private cgroup namespace is Docker's default with cgroup v2.
        definition = container(changes | {"HostConfig.CgroupnsMode": "private"})
        identifier = api.name(api.must("POST /containers/create", definition)["Id"], case)
        api.must(f"POST /containers/{identifier}/start")
        look(api, identifier, case)
        cgroups = "cut -d: -f3 /proc/self/cgroup | sort -u; cat /proc/1/cpuset"
        api.note(f"cgroups: {case}", shell(api, identifier, cgroups))
        api.must(f"DELETE /containers/{identifier}?force=1")


def top_layer(api: Session) -> list[str]:
    """Lists the files that the image adds, and removes the image."""
    with tarfile.open(fileobj=io.BytesIO(api.must(f"GET /images/{MARKED}/get"))) as saved:
        layer = json.load(saved.extractfile("manifest.json"))[0]["Layers"][-1]
        with tarfile.open(fileobj=saved.extractfile(layer)) as files:
            names = sorted(member.name for member in files if not member.isdir())
    api.must(f"DELETE /images/{MARKED}")
    return names


def marker(api: Session) -> None:
    api.must("POST /containers/create?name=marked", container())
    api.must("POST /containers/marked/start")
    shell(api, "marked", "touch /file")
    api.ask("GET /containers/marked/export", view=lambda body: [each for each in members(body) if "dockerenv" in each])
    api.must(f"POST /commit?container=marked&repo={MARKED}", {})
    api.note("marker: commit", top_layer(api))
    api.note("marker: removed", shell(api, "marked", "rm /.dockerenv; echo $?"))
    api.must("POST /containers/marked/restart?t=0")
    api.note("marker: removed, after a restart", shell(api, "marked", "ls /.dockerenv"))
    api.must("DELETE /containers/marked?force=1")
    for case, step in {"build": "touch /file", "in a step": "touch /file; cp /.dockerenv /seen; true"}.items():
        context = archive({"Dockerfile": f"FROM {IMAGE}\nRUN {step}\n".encode()})
        api.must(f"POST /build?t={MARKED}&networkmode=none", context)
        api.note(f"marker: {case}", top_layer(api))


def tasks(api: Session) -> None:
    changes = {
        "Mode.Replicated.Replicas": 1,
        "UpdateConfig": {"Monitor": SECOND},
        f"{CONTAINER}.Args": IDLE,
        f"{CONTAINER}.Mounts": [{"Type": "volume", "Source": "looker", "Target": "/www"}],
    }
    api.create("POST /services/create", service("looker", changes), "looker")
    states = ["running"]

    def running() -> str:
        identifier = settled(api, "looker", *states)[0]["Status"]["ContainerStatus"]["ContainerID"]
        return api.name(identifier, f"looker {len(states)}")

    first = running()
    look(api, first, "task")
    networks = api.must(f"GET /containers/{first}/json")["NetworkSettings"]["Networks"]
    fields = ("IPAddress", "IPPrefixLen", "Gateway", "EndpointID")
    api.note("networks: task", {name: [key for key in fields if each[key]] for name, each in networks.items()})
    api.ask(f"DELETE /containers/{first}", case="running")
    for number in (1, 2):
        api.update("/services/looker", setting({"TaskTemplate.ForceUpdate": number}), f"replacement {number}")
        states.append("shutdown")
        running()
        if number == 1:
            api.ask(f"DELETE /containers/{first}", case="ended")
            api.ask(f"GET /containers/{first}/json", case="removed")
        else:
            prune = filtered("POST /containers/prune", {"label": ["com.docker.swarm.service.name=looker"]})
            api.note("prune: ended task", api.must(prune)["ContainersDeleted"])
    api.ask("GET /services/looker/logs?stdout=1", view=streams)
    api.ask(f"DELETE /containers/{running()}?force=1", case="running")
    api.until(filtered("GET /containers/json", {"volume": ["looker"]}), bool)
    api.update("/services/looker", setting({"Mode.Replicated.Replicas": 0}), "no replicas")
    api.until(filtered("GET /containers/json", {"volume": ["looker"]}), lambda body: not body)
    # Docker removes the last container by itself. Here it stays until a prune, as the manual says.
    api.must(prune)
    api.until(filtered("GET /containers/json?all=1", {"volume": ["looker"]}), lambda body: not body)
    api.ask("DELETE /volumes/looker?force=1")
    api.must("DELETE /services/looker")
