"""Services without tasks: reads, filters, conflicts, updates and rollbacks."""

from session import Session

from .common import CONTAINER, only, service, setting, spec_names

PORT = {"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080, "PublishMode": "ingress"}
VARYING = ["*VirtualIPs.Addr"]


def lifecycle(api: Session) -> None:
    spec = service("web", {"Labels": {"a": "1"}, "EndpointSpec": {"Mode": "vip", "Ports": [PORT]}})
    web = api.create("POST /services/create", spec, "web")
    nowhere = {"Mode": {"Global": {}}, "TaskTemplate.Placement.Constraints": ["node.labels.missing==1"]}
    api.create("POST /services/create", service("web2", nowhere), "web2")
    api.until("GET /services/web", lambda found: found["Endpoint"]["Ports"] and found["Endpoint"]["VirtualIPs"])
    api.ask("GET /services/web", varying=VARYING)
    api.ask("GET /services/web?insertDefaults=true", view=only("Spec"))
    for reference in (web, web[:12], "WEB", "missing", "web?insertDefaults=perhaps"):
        api.ask(f"GET /services/{reference}", view=only("ID"), says="not found")
    api.ask(
        "GET /services?status=true", view=lambda body: {item["Spec"]["Name"]: item["ServiceStatus"] for item in body}
    )
    api.ask("GET /services?status=perhaps", view=spec_names)
    api.ask("GET /services?filters=nonsense")
    api.select(
        "/services",
        spec_names,
        "name=web",
        "name=web2",
        "name=eb",
        "name=WEB",
        "name=web2 name=other",
        "label=a",
        "label=a=1",
        "label=a=2",
        "label=a=",
        "label=a label=b",
        f"id={web[:12]}",
        "mode=global",
        "mode=replicated",
        "mode=replicated-job",
        "mode=other",
        "name=web mode=global",
        "runtime=container",
        "unknown=1",
    )
    api.attempt("services", service("web"), "name in use")
    api.attempt("services", service("WEB"), "name in use, in capitals")
    for case, port in {
        "port in use": PORT,
        "port in use, by UDP": PORT | {"Protocol": "udp"},
        "port in use, on the host": PORT | {"PublishMode": "host"},
    }.items():
        api.attempt("services", service("new", {"EndpointSpec.Ports": [port]}), case)
    updates(api)
    api.ask("DELETE /services/web")
    api.ask("DELETE /services/web", case="again")
    api.must("DELETE /services/web2")
    api.ask("GET /services", case="none")


def updates(api: Session) -> None:
    spec = api.must("GET /services/web")["Spec"]
    api.ask("POST /services/web/update?version=1", spec, says="out of sequence")
    api.ask("POST /services/web/update", spec, "no version")
    api.ask("POST /services/missing/update?version=1", spec)
    api.update("/services/web", setting({}), "rollback without a previous spec", "&rollback=previous")
    api.update("/services/web", setting({}), "unknown rollback", "&rollback=other")
    api.update("/services/web", setting({}), "unknown source of the account", "&registryAuthFrom=other")
    for case, changes in {
        "nothing": {},
        "labels": {"Labels": {"b": "2"}},
        "no labels": {"Labels": None},
        "variable": {f"{CONTAINER}.Env": ["A=1"]},
        "no variable": {f"{CONTAINER}.Env": None},
        "network": {"TaskTemplate.Networks": [{"Target": "front"}]},
        "no network": {"TaskTemplate.Networks": None},
        "other port": {"EndpointSpec.Ports": [PORT | {"PublishedPort": 8081}]},
        "no port": {"EndpointSpec.Ports": None},
        "other name": {"Name": "renamed"},
        "no name": {"Name": None},
        "other mode": {"Mode": {"Global": {}}},
        "no image": {f"{CONTAINER}.Image": None},
    }.items():
        api.update("/services/web", setting(changes), case)
        api.ask("GET /services/web", case=f"after {case}", view=only(*(f"Spec.{path}" for path in changes)))
    for number in (1, 2):
        api.update("/services/web", setting({"Labels": {"step": str(number)}}), f"step {number}")
    labels = only("Spec.Labels", "PreviousSpec.Labels")
    api.ask("GET /services/web", case="before the rollback", view=labels)
    api.update("/services/web", setting({}), "rollback", "&rollback=previous")
    api.ask("GET /services/web", case="after the rollback", view=labels)
