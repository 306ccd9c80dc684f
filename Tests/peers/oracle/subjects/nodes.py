"""The only node of the swarm."""

from typing import Any

from session import Session

from .common import only, setting

VARYING = ["*TLSInfo", "*EngineVersion", "*Engine.Plugins"]


def ids(nodes: Any) -> list[str]:
    return [node["ID"] for node in nodes]


def lifecycle(api: Session) -> None:
    node = api.must("GET /nodes")[0]
    path, hostname = f"/nodes/{node['ID']}", node["Description"]["Hostname"]
    api.ask("GET /nodes", varying=VARYING)
    api.ask(f"GET {path}", varying=VARYING)
    api.record("GET /nodes/HOSTNAME", api.send(f"GET /nodes/{hostname}"), view=only("ID"))
    api.ask(f"GET /nodes/{node['ID'][:12]}", view=only("ID"))
    # Before the updates, each of which resets the membership in Docker.
    api.select("/nodes", ids, "membership=accepted", "membership=pending", "membership=x")
    for case, changes in {
        "labels": {"Labels": {"zone": "a", "empty": ""}},
        "pause": {"Availability": "pause"},
        "drain": {"Availability": "drain"},
        "active": {"Availability": "active"},
        "invalid availability": {"Availability": "sometimes"},
        "invalid role": {"Role": "chief"},
        "no role": {"Role": None},
        "no availability": {"Availability": None},
        "last manager demoted": {"Role": "worker"},
        "name": {"Name": "first"},
    }.items():
        api.update(path, setting(changes), case)
        api.ask(f"GET {path}", case=case, view=only("Spec"))
    api.update(path, setting({"Name": None}), "no name")
    api.select(
        "/nodes",
        ids,
        "role=manager",
        "role=worker",
        "role=manager role=worker",
        "role=chief",
        "node.label=zone",
        "node.label=zone=a",
        "node.label=zone=b",
        "node.label=zone node.label=other",
        "node.label=empty=",
        "label=zone",
        "name=nothing",
        f"name={hostname}",
        f"name={hostname[:1]}",
        f"id={node['ID'][:12]}",
        "id=nothing",
        "unknown=1",
    )
    api.ask(f"POST {path}/update?version=1", node["Spec"], says="out of sequence")
    api.ask(f"POST {path}/update?version=x", node["Spec"])
    api.ask("POST /nodes/missing/update?version=1", node["Spec"])
    api.ask("GET /nodes/missing", says="not found")
    api.ask("DELETE /nodes/missing")
    api.ask(f"DELETE {path}")
    api.ask(f"DELETE {path}?force=1")
