"""Checks of a setting's effect from outside its tasks."""
from typing import TYPE_CHECKING

from setting import Fault, Trait
from traffic import Traffic, ask, ask_udp

if TYPE_CHECKING:
    from service import Service


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Fault(f"{what}: {found!r} instead of {wanted!r}")


def expect_no_loss(traffic: Traffic, may_expire: bool) -> None:
    if failures := traffic.failures(may_expire):
        raise Fault(f"{len(failures)} of {len(traffic.answers)} requests to the {traffic.way} failed: {failures[0]}")


def published(name: str):
    """The port of this name answers on every node, or on those with a task if it leads to local tasks only."""
    def check(service: "Service") -> None:
        port = service.port(name)
        is_local = port["PublishMode"] == "host" or service.has(Trait.LOCAL_PORTS)
        for node in service.nodes_with_tasks() if is_local else service.cluster.reachable:
            request = ask_udp if port["Protocol"] == "udp" else ask
            answer = request(service.cluster.address(node), port["PublishedPort"])
            expect(f"port {name} of {node}", answer, service.version)
    return check


def closed_to_others(service: "Service") -> None:
    port = service.port("loopback")["PublishedPort"]
    for node in service.nodes_with_tasks():
        if ask(service.cluster.address(node), port) == service.version:
            raise Fault(f"the loopback port of {node} answers another machine")
        answer = service.cluster.on(node, "busybox", "wget", "-qO-", f"http://127.0.0.1:{port}/")
        expect(f"the loopback port of {node}", answer, service.version)


def refusals(service: "Service", node: str) -> list[tuple[str | None, int]]:
    check = service.cluster.get("/swarm/network/check", node)
    return [(found.get("Sender"), found["Port"]) for found in check["Refused"]]


def refuses_clients(service: "Service") -> None:
    port = service.port("listed")["PublishedPort"]
    for node in service.nodes_with_tasks():
        expect(f"an answer from {node}", ask_udp(service.cluster.address(node), port) == service.version, False)
        expect(f"a refusal of x-allow on {node}", (None, port) in refusals(service, node), True)


def refuses_egress(service: "Service") -> None:
    for node in service.nodes_with_tasks():
        expect(f"a refusal of x-egress on {node}", (service.name, 9) in refusals(service, node), True)


def on_node_network(service: "Service") -> None:
    for node in service.nodes_with_tasks():
        expect(f"the port of {node}", ask(service.cluster.address(node), service.target_port), service.version)


def routed(service: "Service") -> None:
    for node in service.cluster.reachable:
        expect(f"the front door of {node}", ask(service.cluster.address(node), 80, service.host), service.version)


def refuses_loopback(service: "Service") -> None:
    script = f"busybox wget -O- --header 'Host: {service.host}' http://127.0.0.1/ 2>&1; true"
    for node in service.cluster.reachable:
        expect(f"403 for a client on {node}", " 403 " in service.cluster.on(node, "sh", "-c", script), True)


def reaches_by_tls(service: "Service") -> None:
    words = ("busybox", "wget", "-qO-", "--header", f"Host: {service.host}", "http://127.0.0.1/scheme")
    for node in service.cluster.reachable:
        expect(f"the scheme at a task, by {node}", service.cluster.on(node, *words).strip(), "https")


def without_profile(service: "Service") -> None:
    for task in service.tasks():
        privileges = task["Spec"]["ContainerSpec"].get("Privileges", {})
        expect("AppArmor of a task", privileges.get("AppArmor"), {"Mode": "disabled"})


def virtual_ips(count: int):
    def check(service: "Service") -> None:
        ingress = service.cluster.get("/networks/ingress")["Id"]
        addresses = service.inspect().get("Endpoint", {}).get("VirtualIPs") or []
        expect("virtual IPs", sum(address["NetworkID"] != ingress for address in addresses), count)
    return check


def labelled(service: "Service") -> None:
    listed = service.cluster.get("/services", filters={"label": [f"matrix={service.number}"]})
    expect("services with the label", [found["Spec"]["Name"] for found in listed], [service.name])


def status(field: str, value: object):
    def check(service: "Service") -> None:
        for task in service.tasks():
            expect(f"{field} of a task", task["Status"]["ContainerStatus"].get(field), value)
    return check


def volume_labelled(service: "Service") -> None:
    for node in service.nodes_with_tasks():
        labels = service.cluster.get(f"/volumes/{service.stack}_data", node=node)["Labels"]
        expect(f"the volume's label on {node}", labels.get("kind"), "data")


def autoscaled(service: "Service") -> None:
    if "AutoscaleStatus" not in service.inspect():
        raise Fault("the service has no AutoscaleStatus")


def has_timeout(service: "Service") -> None:
    expect("the schedule's timeout", service.inspect()["Spec"]["Labels"].get("swarm.job.timeout"), "17m")
