"""Local networks and overlays."""

from typing import Any

from session import Session, filtered

from .common import changed, container, only, service

# Docker fills in the other fields of an overlay some time after creating it.
STORED = only("Scope", "Internal", "Attachable", "EnableIPv6", "ConfigOnly")


def names(body: Any) -> list[str]:
    # Docker creates this bridge at some time after the swarm.
    return [network["Name"] for network in body if network["Name"] != "docker_gwbridge"]


def subnet(text: str, **more: Any) -> dict[str, Any]:
    return {"IPAM": {"Config": [{"Subnet": text, **more}]}}


def creations(api: Session, driver: str, taken: str) -> None:
    for case, changes in {
        "defaults": {},
        "internal": {"Internal": True, "Attachable": True},
        "name in use": {"Name": taken, "CheckDuplicate": True},
        "predefined name": {"Name": "host"},
        "no name": {"Name": None},
        "name with a space": {"Name": "a b"},
        "name with dots": {"Name": "a.b_c-d"},
        "invalid subnet": subnet("nonsense"),
        "gateway outside of the subnet": subnet("10.41.0.0/24", Gateway="10.42.0.1"),
        "range outside of the subnet": subnet("10.41.0.0/24", IPRange="10.42.0.0/25"),
        "IPv6 gateway": {"EnableIPv6": True} | subnet("fd00:41::/64", Gateway="fd00:41::ffff"),
        "MTU": {"Options": {"com.docker.network.driver.mtu": "1400"}},
        "unknown option": {"Options": {"colour": "red"}},
        "missing configuration": {"ConfigFrom": {"Network": "missing"}},
    }.items():
        api.attempt("networks", changed({"Name": "new", "Driver": driver}, changes), f"{driver}, {case}", STORED)


def local(api: Session) -> None:
    api.ask("GET /networks", view=lambda body: sorted(names(body)))
    for name in ("host", "none"):
        api.ask(f"GET /networks/{name}")
    api.ask("GET /networks/bridge", varying=["IPAM.Config"])
    addresses = subnet(
        "10.40.0.0/24", Gateway="10.40.0.1", IPRange="10.40.0.128/25", AuxiliaryAddresses={"a": "10.40.0.5"}
    )
    back = api.create("POST /networks/create", {"Name": "back", "Labels": {"a": "1"}} | addresses, "back")
    api.create("POST /networks/create", {"Name": "back2"} | subnet("10.43.0.0/24"), "back2")
    creations(api, "bridge", "back")
    api.attempt("networks", {"Name": "new"} | subnet("10.40.0.0/16"), "overlapping subnet")
    api.attempt("networks", {"Name": "new", "Driver": "host"}, "second host network")
    api.attempt("networks", {"Name": "new", "ConfigOnly": True} | subnet("10.44.0.0/24"), "configuration only", STORED)
    for reference in ("back", "back2", back[:12], "back?scope=swarm", "missing"):
        api.ask(f"GET /networks/{reference}", says="not found")
    api.record("GET /networks", api.send(filtered("GET /networks", {"label": ["a"]})), "fields")
    api.select(
        "/networks",
        names,
        "name=back",
        "name=ck2",
        "name=^back$",
        "driver=bridge",
        "driver=null",
        "type=custom",
        "type=builtin",
        "type=other",
        "scope=local",
        "scope=swarm",
        "label=a",
        "label=a=2",
        f"id={back[:12]}",
        "dangling=true",
        "dangling=false",
        "dangling=perhaps",
        "unknown=1",
    )
    endpoints(api)
    links(api)
    api.ask("DELETE /networks/bridge")
    api.ask("DELETE /networks/missing")
    for case, filters in {
        "unknown filter": {"unknown": ["1"]},
        "until": {"until": ["1h"]},
        "label": {"label!": ["a"]},
    }.items():
        api.record("POST /networks/prune", api.send(filtered("POST /networks/prune", filters)), case)
    api.ask("DELETE /networks/back")
    api.ask("GET /networks", case="after removal", view=lambda body: sorted(names(body)))


def endpoints(api: Session) -> None:
    varying = ["*MacAddress", "*SandboxKey"]
    ports = {
        "ExposedPorts": {"80/tcp": {}, "81/udp": {}},
        "HostConfig.PortBindings": {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "8080"}]},
    }
    spec = container({"HostConfig.NetworkMode": "back2"} | ports)
    api.create("POST /containers/create?name=member", spec, "member")
    api.must("POST /containers/member/start")
    api.must("POST /containers/create?name=rival", spec)
    api.ask("POST /containers/rival/start", case="port in use", says="port is already allocated")
    api.must("DELETE /containers/rival?force=1")
    member = {"Container": "member"}
    fixed = {"IPAMConfig": {"IPv4Address": "10.40.0.9"}, "Aliases": ["store"]}
    outside = {"IPAMConfig": {"IPv4Address": "10.99.0.9"}}
    api.ask("POST /networks/back/connect", member | {"EndpointConfig": fixed})
    api.ask("POST /networks/back/connect", member, "again")
    api.ask("POST /networks/back/connect", {"Container": "missing"}, "missing container")
    api.ask("POST /networks/host/connect", member)
    api.ask("GET /containers/member/json", view=only("NetworkSettings"), varying=varying)
    api.ask(
        "GET /containers/json",
        case="member",
        varying=varying,
        view=lambda body: {"Ports": sorted(body[0]["Ports"], key=lambda port: port["PrivatePort"])},
    )
    api.ask("GET /networks/back", case="with a member", view=only("Containers"), varying=varying)
    api.select(
        "/containers/json",
        lambda body: [item["Names"][0] for item in body],
        "network=back",
        "network=bridge",
        "publish=8080",
        "publish=80",
        "expose=81/udp",
        "expose=70-90",
        "expose=81",
        "publish=x",
    )
    api.ask("DELETE /networks/back", case="in use", says="active endpoints")
    api.ask("POST /networks/back/disconnect", member)
    api.ask("POST /networks/back/disconnect", member, "again", says="is not connected")
    api.ask("POST /networks/missing/disconnect", member)
    api.ask("POST /networks/back/connect", member | {"EndpointConfig": outside}, "address outside of the subnet")
    api.ask("POST /networks/missing/connect", member)
    api.must("DELETE /containers/member?force=1")


def links(api: Session) -> None:
    api.must("POST /containers/create?name=db", container({"HostConfig.NetworkMode": "bridge"}))
    linked = container({"HostConfig.NetworkMode": "bridge", "HostConfig.Links": ["db:sql"]})
    api.attempt("containers", linked, "link", only("HostConfig.Links"), "?name=linked")
    api.must("DELETE /containers/db")
    later = {"HostConfig.NetworkMode": "back2", "NetworkingConfig.EndpointsConfig.back2.Links": ["later:db"]}
    answer = api.send("POST /containers/create?name=early", container(later))
    api.record(
        "POST /containers/early/start",
        api.send("POST /containers/early/start") if answer.ok else answer,
        "link to a later container",
    )
    api.send("DELETE /containers/early?force=1")
    api.must("POST /containers/create?name=onhost", container({"HostConfig.NetworkMode": "host"}))
    api.ask("POST /networks/host/disconnect", {"Container": "onhost", "Force": True}, "stopped container")
    api.must("DELETE /containers/onhost")


def overlay(api: Session) -> None:
    spec = {"Name": "mesh", "Driver": "overlay", "Attachable": True, "Labels": {"a": "1"}}
    spec |= subnet("10.50.0.0/24", Gateway="10.50.0.1")
    mesh = api.create("POST /networks/create", spec, "mesh")
    # Docker shows the driver once the network is allocated.
    api.until("GET /networks/mesh", lambda network: network["Driver"] and network["Options"])
    creations(api, "overlay", "mesh")
    api.attempt("networks", {"Name": "new", "Driver": "overlay", "Ingress": True}, "second ingress")
    for reference in ("mesh", "mesh?verbose=true", "mesh?verbose=perhaps", "mesh?scope=local", mesh[:12]):
        api.ask(f"GET /networks/{reference}")
    api.ask("GET /networks/ingress", view=only("Driver", "Scope", "Ingress", "Attachable", "IPAM"))
    api.select("/networks", names, "driver=overlay", "scope=swarm name=mesh", "label=a=1", "type=custom driver=overlay")
    own = {"HostConfig.NetworkMode": "mesh", "MacAddress": "02:42:0a:32:00:09"}
    api.attempt("containers", container(own), "MAC address in an overlay")
    api.must("POST /services/create", service("user", {"TaskTemplate.Networks": [{"Target": "mesh"}]}))
    api.ask("DELETE /networks/mesh", case="in use")
    api.record("POST /networks/prune", api.send(filtered("POST /networks/prune", {"label": ["a"]})), "overlay in use")
    api.must("DELETE /services/user")
    api.ask("DELETE /networks/mesh")
    api.ask("GET /networks/mesh", case="removed")
