#!/usr/bin/python3
"""What nodes enforce, in a lab: isolation in `ingress`, the guards of routes, and confined tasks' binds. Needs root."""

import argparse
import http.client
import json
import sys
import tarfile
import tempfile
import traceback
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "benchmarks"), str(HERE.parent / "matrix")]

from cluster import PYTHON, Lab, add_libraries  # noqa: E402
from setting import JSON, Fault  # noqa: E402
from testbed import Testbed, eventually  # noqa: E402

PREFIX = "10.213.91"
# The address from which this process reaches the nodes.
CLIENT = f"{PREFIX}.1"
NODES = ("n1", "n2")
# Not published: only the network ingress could lead to it.
PRIVATE_PORT = 9000
TIMEOUT_SECONDS = 30


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Fault(f"{what}: {found!r} instead of {wanted!r}")


def ask(node: str, host: str, path: str = "/", port: int = 80, body: str | None = None, **headers: str):
    """Returns the status, the headers and the body."""
    connection = http.client.HTTPConnection(f"{PREFIX}.{10 + int(node[1:])}", port, timeout=TIMEOUT_SECONDS)
    try:
        connection.request("GET" if body is None else "POST", path, body, {"Host": host} | headers)
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read().decode()
    except (OSError, http.client.HTTPException) as error:
        raise Fault(f"{host}{path} at {node}: {error}") from None
    finally:
        connection.close()


def await_status(wanted: int, host: str, path: str = "/", port: int = 80, **headers: str) -> None:
    for node in NODES:
        eventually(lambda n=node: expect(f"{host}{path} at {n}", ask(n, host, path, port, **headers)[0], wanted))


def values(body: str, name: str) -> list[str]:
    """The values of a header in the request that server.py has got, with `_` read as `-`."""
    return [value for key, value in json.loads(body)["headers"] if key.lower().replace("_", "-") == name]


def service(node: str, **keys: object) -> JSON:
    deploy = {"placement": {"constraints": [f"node.hostname=={node}"]}, "update_config": {"monitor": "1s"}}
    command = ["httpd", "-f", "-p", str(PRIVATE_PORT), "-h", "/etc"]
    return {"image": "box:1", "init": True, "command": command, "deploy": deploy} | keys


def program(node: str, routes: object) -> JSON:
    return service(node, command=[PYTHON, "-IS", "/server.py"], volumes=["/usr:/usr:ro"], **{"x-http": routes})


class Task:
    """The running task of a service."""

    def __init__(self, bed: Testbed, name: str):
        self.bed = bed
        (task,) = bed.get("/tasks", filters={"service": [name], "desired-state": ["running"]})
        self.name, self.node = name, bed.hostnames[task["NodeID"]]
        self.container = task["Status"]["ContainerStatus"]["ContainerID"]
        self.networks = {item["Network"]["Spec"]["Name"]: item for item in task["NetworksAttachments"]}

    def address(self, network: str = "ingress") -> str:
        return self.networks[network]["Addresses"][0].split("/")[0]

    def succeeds(self, script: str) -> bool:
        words = ("exec", self.container, "sh", "-c", f"if {script}; then echo works; else echo fails; fi")
        return self.bed.swarmctl(*words, node=self.node).stdout.split()[-1] == "works"

    def expect_reach(self, other: "Task", wanted: bool, network: str = "ingress") -> None:
        found = self.succeeds(f"nc -w 1 {other.address(network)} {PRIVATE_PORT} </dev/null")
        expect(f"{self.name} reaches {other.name} in {network}", found, wanted)


def published(node: str, port: int, **keys: object) -> JSON:
    return service(node, ports=[f"{port}:{PRIVATE_PORT}"], **keys)


def confine(bed: Testbed, stack: str, *allowed: str) -> None:
    bed.swarmctl("stack", "allow", stack, "--managers", *allowed)


def tasks_are_isolated_in_ingress(bed: Testbed) -> None:
    probe = {"x-readiness": {"http": f"{PRIVATE_PORT}/hostname"}, "x-http": {"host": "near.test", "port": PRIVATE_PORT}}
    services = {"one": published("n2", 8001, cap_add=["NET_ADMIN"]), "near": published("n2", 8002, **probe)}
    bed.deploy("open", {"services": services | {"far": published("n1", 8003)}})
    one, near, far = (Task(bed, f"open_{name}") for name in ("one", "near", "far"))

    def check(is_open: bool) -> None:
        for other in (near, far):
            eventually(lambda other=other: one.expect_reach(other, True, "open_default"))
            eventually(lambda other=other: one.expect_reach(other, is_open))
        for port in (8001, 8002, 8003):
            await_status(200, "any", "/hostname", port)
        await_status(200, "near.test", "/hostname")

    check(is_open=False)

    # A task cannot use another address than its own, even towards its node.
    gateway = bed.get("/networks/ingress")["IPAM"]["Config"][0]["Gateway"]
    unused = gateway.rsplit(".", 1)[0] + ".250"
    bed.swarmctl("exec", one.container, "ip", "address", "add", f"{unused}/32", "dev", "eth1", node=one.node)

    def expect_ping(source: str, wanted: bool) -> None:
        expect(f"a ping from {source}", one.succeeds(f"ping -c 1 -W 1 -I {source} {gateway}"), wanted)

    eventually(lambda: expect_ping(one.address(), True))
    expect_ping(unused, False)

    # The setting outlasts an update by a client that does not know it, and a restart while no manager answers.
    swarm = bed.get("/swarm")
    spec = {key: value for key, value in swarm["Spec"].items() if key != "Protections"} | {"Labels": {"a": "b"}}
    bed.call("POST", "/swarm/update", spec, version=str(swarm["Version"]["Index"]))
    expect("the settings", bed.get("/swarm")["Spec"]["Protections"], {"IsolateIngress": True, "AppArmor": True})
    for node in NODES:
        bed.control("kill", node)
    bed.control("start", "n2")
    eventually(lambda: one.expect_reach(near, True, "open_default"))
    one.expect_reach(near, False)
    bed.control("start", "n1")
    eventually(lambda: bed.swarmctl("update", "--isolate-ingress", "false"))
    check(is_open=True)
    eventually(lambda: expect_ping(unused, True))

    confine(bed, "team", "--port", "8004")
    bed.deploy("team", {"services": {"web": published("n2", 8004)}})
    confined = Task(bed, "team_web")
    await_status(200, "any", "/hostname", 8004)
    for other in (one, far):
        confined.expect_reach(other, False)
        other.expect_reach(confined, False)
    eventually(lambda: one.expect_reach(near, True))
    bed.swarmctl("update", "--isolate-ingress", "true")
    eventually(lambda: one.expect_reach(near, False))
    # The check may find differences during a change. A periodic repair must not be what ends them.
    check_words = ("network", "check", "--format", "{{range .Repairs}}{{.Difference}}{{end}}")
    eventually(lambda: expect("the repairs of n1's network", bed.swarmctl(*check_words).stdout.strip(), ""))


def routes_admit_by_address_and_by_forward_auth(bed: Testbed) -> None:
    login = {"forward_auth": "http://auth:8000/verify?a=%2F", "forward_auth_headers": ["Remote-User"]}
    routes = [
        {"host": "app.test", **login},
        {"host": "mixed.test"},
        {"host": "mixed.test", "path": "/admin", **login},
        {"host": "mixed.test", "path": "/office", "allow": ["192.0.2.0/24", "2001:db8::/32"]},
        {"host": "here.test", "allow": CLIENT},
        {"host": "lost.test", "forward_auth": "http://nobody:8000"},
    ]
    app = program("n2", [route | {"port": 8000} for route in routes])
    bed.deploy("site", {"services": {"app": app, "auth": program("n2", {"host": "auth.test", "port": 8000})}})
    session = {"Cookie": "session=ann"}
    await_status(200, "app.test", **session)

    claims = {"X-Forwarded-Uri": "/public", "X_Forwarded_Method": "GET", "X-Original-URL": "/public"}
    status, headers, body = ask("n2", "APP.test.", "/cart?x=1", body="data", **claims)
    expect("the answer without a session", (status, headers["Location"]), (302, "/login"))
    expect("the question", (json.loads(body)["target"], json.loads(body)["body"]), ("/verify?a=%2F", ""))
    told = {name: values(body, f"x-forwarded-{name}") for name in ("host", "uri", "method", "for")}
    expect("its headers", told, {"host": ["app.test"], "uri": ["/cart?x=1"], "method": ["POST"], "for": [CLIENT]})
    expect("the client's X-Original-URL", values(body, "x-original-url"), [])

    forged = {"Remote-User": "root", "Remote_User": "root"}
    body = ask("n1", "app.test", body="data", **session, **forged)[2]
    expect("the admitted request", (values(body, "remote-user"), json.loads(body)["body"]), (["ann"], "data"))
    expect("a header that is not named", values(body, "x-not-copied"), [])
    expect("the identity on an open route", values(ask("n1", "mixed.test", **forged)[2], "remote-user"), [])

    for path in ("/admin", "/ADMIN", "//x/admin"):
        await_status(302, "mixed.test", path)
        await_status(200, "mixed.test", path, **session)
    for path in ("/office", "/OFFICE"):
        await_status(403, "mixed.test", path, **{"X-Forwarded-For": "192.0.2.7"})
    await_status(200, "here.test")
    bed.swarmctl("http", "set", "--trusted-proxy", CLIENT)
    await_status(200, "mixed.test", "/office", **{"X-Forwarded-For": "192.0.2.7"})
    await_status(200, "mixed.test", "/office", **{"X-Forwarded-For": "2001:db8::1"})
    await_status(403, "here.test", **{"X-Forwarded-For": "192.0.2.7"})
    body = ask("n1", "app.test", **{"X-Forwarded-Host": "public.test"})[2]
    expect("the host behind a trusted proxy", values(body, "x-forwarded-host"), ["app.test"])

    await_status(503, "lost.test", **session)
    eventually(lambda: expect("http ls warns", "a service named nobody" in bed.swarmctl("http", "ls").stdout, True))
    bed.swarmctl("service", "scale", "site_auth=0")
    await_status(503, "app.test", **session)
    bed.swarmctl("service", "scale", "site_auth=1")
    await_status(200, "app.test", **session)


def confined_binds_follow_no_links(bed: Testbed) -> None:
    allowed, outside = bed.work / "allowed", bed.work / "outside"
    for folder in (allowed / "data", outside):
        folder.mkdir(parents=True)
        (folder / "file").write_text(folder.name)
    (allowed / "link").symlink_to(outside)
    confine(bed, "binds", "--bind", str(allowed), "--volume-driver", f"bind:{allowed}/*")

    def binding(source: Path, **keys: object) -> JSON:
        mount = {"type": "bind", "source": str(source), "target": "/data", "bind": {"create_host_path": True}}
        return service("n2", volumes=[mount, "/etc/localtime:/zone:ro"], **keys)

    services = {"real": binding(allowed / "data"), "made": binding(allowed / "new/deep")}
    services["ended"] = binding(allowed / "data", command=["true"], restart="no")
    for name, source in (("link", "link"), ("below", "link/new")):
        services[name] = binding(allowed / source)
    volumes = {}
    for name, source in (("volume", "data"), ("linked", "link")):
        volumes[name] = {"driver_opts": {"type": "none", "o": "bind", "device": str(allowed / source)}}
        services[name] = service("n2", volumes=[f"{name}:/data"], command=["true"], restart="no")
    bed.deploy("binds", {"services": services, "volumes": volumes}, "--detach")

    def statuses(name: str) -> list[JSON]:
        return [task["Status"] for task in bed.get("/tasks", filters={"service": [f"binds_{name}"]})]

    for name, state in (("real", "running"), ("made", "running"), ("volume", "complete"), ("ended", "complete")):
        eventually(lambda n=name, s=state: expect(n, [status["State"] for status in statuses(n)], [s]))
    expect("the bound file", Task(bed, "binds_real").succeeds("grep -q data /data/file && test -s /zone"), True)
    expect("the created folder", (allowed / "new/deep").is_dir(), True)
    for name in ("link", "below", "linked"):
        eventually(lambda n=name: expect(n, any("symbolic link" in s.get("Err", "") for s in statuses(n)), True))
    expect("the folder outside", [path.name for path in outside.iterdir()], ["file"])

    # `cp` mounts the binds and volumes of an ended task anew.
    def copy(must_succeed: bool) -> None:
        for name in ("ended", "volume"):
            source = statuses(name)[0]["ContainerStatus"]["ContainerID"] + ":/data/file"
            bed.swarmctl("cp", source, str(bed.work / name), node="n2", must_succeed=must_succeed)
            expect(f"the copy from {name}", (bed.work / name).read_text(), "data")

    copy(must_succeed=True)
    (allowed / "data").rename(allowed / "former")
    (allowed / "data").symlink_to(outside)
    copy(must_succeed=False)
    bed.swarmctl("stack", "rm", "--detach", "binds")


def a_profile_outlasts_other_clients_until_it_is_removed(bed: Testbed) -> None:
    def options() -> object:
        spec = json.loads(bed.swarmctl("service", "inspect", "armor").stdout)[0]["Spec"]
        return spec["TaskTemplate"]["ContainerSpec"].get("Privileges", {}).get("AppArmor")

    words = ("--detach", "--no-resolve-image", "--security-opt")
    bed.swarmctl("service", "create", "--name=armor", "--replicas=0", *words, "apparmor=unconfined", "box:1")
    found = bed.get("/services/armor")
    bed.call("POST", "/services/armor/update", found["Spec"], version=str(found["Version"]["Index"]))
    expect("after another client's update", options(), {"Mode": "disabled"})
    bed.swarmctl("service", "update", *words, "apparmor=", "armor")
    expect("after its removal", options(), None)


TESTS = [a_profile_outlasts_other_clients_until_it_is_removed]
TESTS += [tasks_are_isolated_in_ingress, routes_admit_by_address_and_by_forward_auth, confined_binds_follow_no_links]


def add_server(archive: str) -> None:
    with tarfile.open(archive, "a") as image:
        add_libraries(image)
        image.add(HERE / "server.py", "server.py")


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs")
    parser.add_argument("--only", default="", help="a part of the names of the tests to run")
    parser.add_argument("--xunit", type=Path)
    options = parser.parse_args()
    marks = []
    with tempfile.TemporaryDirectory(prefix="swarm-guards.", dir="/var/tmp") as folder:
        work = Path(folder)
        with Lab(options.programs, managers=1, workers=1, folder=f"/run/{work.name}", prefix=PREFIX) as lab:
            lab.import_image(add_server)
            bed = Testbed(lab, work)
            for test in (test for test in TESTS if options.only in test.__name__):
                try:
                    test(bed)
                    marks.append("")
                except Fault:
                    traceback.print_exc()
                    marks.append("<failure/>")
                print("not ok" if marks[-1] else "ok", test.__name__, flush=True)
    if options.xunit:
        cases = "".join(f"<testcase>{mark}</testcase>\n" for mark in marks)
        options.xunit.write_text(f"<testsuite>\n{cases}</testsuite>\n")
    print(f"guards: {marks.count('')} passed, {marks.count('<failure/>')} failed")
    return "<failure/>" in marks


sys.exit(main())
