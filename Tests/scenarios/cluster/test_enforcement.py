"""What nodes enforce: isolation in `ingress`, the guards of routes, and the binds of confined tasks."""

import json
from pathlib import Path

from harness import IMAGE, PYTHON, SUPPORT, LabCase, eventually, wait_for
from harness.testbed import Answer

CLIENT = LabCase.host_address
# Not published: only the network ingress could lead to it.
PRIVATE_PORT = 9000


def values(body: str, name: str) -> list[str]:
    """The values of a header in the request that login_peer.py has got, with `_` read as `-`."""
    return [value for key, value in json.loads(body)["headers"] if key.lower().replace("_", "-") == name]


def service(node: str, **keys: object) -> dict:
    deploy = {"placement": {"constraints": [f"node.hostname=={node}"]}, "update_config": {"monitor": "1s"}}
    command = ["httpd", "-f", "-p", str(PRIVATE_PORT), "-h", "/etc"]
    return {"image": IMAGE, "init": True, "command": command, "deploy": deploy} | keys


def program(node: str, routes: object) -> dict:
    volumes = ["/usr:/usr:ro", f"{SUPPORT / 'login_peer.py'}:/server.py:ro"]
    return service(node, command=[PYTHON, "-IS", "/server.py"], volumes=volumes, **{"x-http": routes})


class Task:
    """The running task of a service."""

    def __init__(self, case: LabCase, name: str):
        self.case = case
        (task,) = wait_for(f"a task of {name} runs", lambda: case.tasks(name))
        self.name, self.node = name, case.bed.node_of(task)
        self.container = task["Status"]["ContainerStatus"]["ContainerID"]
        self.networks = {item["Network"]["Spec"]["Name"]: item for item in task["NetworksAttachments"]}

    def address(self, network: str = "ingress") -> str:
        return self.networks[network]["Addresses"][0].split("/")[0]

    def succeeds(self, script: str) -> bool:
        words = ("exec", self.container, "sh", "-c", f"if {script}; then echo works; else echo fails; fi")
        return self.case.swarmctl(*words, node=self.node).stdout.split()[-1] == "works"

    def expect_reach(self, other: "Task", wanted: bool, network: str = "ingress") -> None:
        # `-w` limits only the connect. Without `-e`, nc waits for the peer's close, which a new rule may drop.
        found = self.succeeds(f"nc -w 1 {other.address(network)} {PRIVATE_PORT} -e true")
        self.case.assertEqual(found, wanted, f"{self.name} reaches {other.name} in {network}")


def published(node: str, port: int, **keys: object) -> dict:
    return service(node, ports=[f"{port}:{PRIVATE_PORT}"], **keys)


class Enforcement(LabCase):
    workers, budget_seconds = 1, 120

    def ask(
        self, node: str, host: str, path: str = "/", port: int = 80, body: str | None = None, **headers: str
    ) -> Answer:
        return self.bed.request(node, port, path, body, Host=host, **headers)

    def await_status(self, wanted: int, host: str, path: str = "/", port: int = 80, **headers: str) -> None:
        for node in self.nodes:
            self.becomes(lambda node=node: self.ask(node, host, path, port, **headers).status, wanted)

    def confine(self, stack: str, *allowed: str) -> None:
        self.swarmctl("stack", "allow", stack, "--managers", *allowed)

    def test_a_profile_outlasts_other_clients_until_it_is_removed(self) -> None:
        def options() -> object:
            spec = json.loads(self.swarmctl("service", "inspect", "armor").stdout)[0]["Spec"]
            return spec["TaskTemplate"]["ContainerSpec"].get("Privileges", {}).get("AppArmor")

        words = ("--detach", "--no-resolve-image", "--security-opt")
        self.swarmctl("service", "create", "--name=armor", "--replicas=0", *words, "apparmor=unconfined", IMAGE)

        def update() -> None:
            found = self.bed.get("/services/armor")
            self.bed.call("POST", "/services/armor/update", found["Spec"], version=str(found["Version"]["Index"]))

        eventually(update)
        self.assertEqual(options(), {"Mode": "disabled"}, "after another client's update")
        self.swarmctl("service", "update", *words, "apparmor=", "armor")
        self.assertEqual(options(), None, "after its removal")

    def test_tasks_are_isolated_in_ingress(self) -> None:
        probe = {
            "x-readiness": {"http": f"{PRIVATE_PORT}/hostname"},
            "x-http": {"host": "near.test", "port": PRIVATE_PORT},
        }
        services = {"one": published("n2", 8001, cap_add=["NET_ADMIN"]), "near": published("n2", 8002, **probe)}
        self.deploy({"services": services | {"far": published("n1", 8003)}}, stack="open")
        one, near, far = (Task(self, f"open_{name}") for name in ("one", "near", "far"))

        def check(is_open: bool) -> None:
            for other in (near, far):
                eventually(lambda other=other: one.expect_reach(other, True, "open_default"))
                eventually(lambda other=other: one.expect_reach(other, is_open))
            for port in (8001, 8002, 8003):
                self.await_status(200, "any", "/hostname", port)
            self.await_status(200, "near.test", "/hostname")

        check(is_open=False)

        # A task cannot use another address than its own, even towards its node.
        gateway = self.bed.get("/networks/ingress")["IPAM"]["Config"][0]["Gateway"]
        unused = gateway.rsplit(".", 1)[0] + ".250"
        self.swarmctl("exec", one.container, "ip", "address", "add", f"{unused}/32", "dev", "eth1", node=one.node)

        def expect_ping(source: str, wanted: bool) -> None:
            self.assertEqual(one.succeeds(f"ping -c 1 -W 1 -I {source} {gateway}"), wanted, f"a ping from {source}")

        eventually(lambda: expect_ping(one.address(), True))
        expect_ping(unused, False)

        # The setting outlasts an update by a client that does not know it, and a restart while no manager answers.
        def update() -> None:
            swarm = self.bed.get("/swarm")
            spec = {key: value for key, value in swarm["Spec"].items() if key != "Protections"} | {"Labels": {"a": "b"}}
            self.bed.call("POST", "/swarm/update", spec, version=str(swarm["Version"]["Index"]))

        eventually(update)
        self.assertEqual(
            self.bed.get("/swarm")["Spec"]["Protections"], {"IsolateIngress": True, "AppArmor": True}, "the settings"
        )
        for node in self.nodes:
            self.kill(node)
        self.start("n2")
        eventually(lambda: one.expect_reach(near, True, "open_default"))
        one.expect_reach(near, False)
        self.start("n1")
        eventually(lambda: self.swarmctl("update", "--isolate-ingress", "false"))
        check(is_open=True)
        eventually(lambda: expect_ping(unused, True))

        self.confine("team", "--port", "8004")
        self.deploy({"services": {"web": published("n2", 8004)}}, stack="team")
        confined = Task(self, "team_web")
        self.await_status(200, "any", "/hostname", 8004)
        for other in (one, far):
            confined.expect_reach(other, False)
            other.expect_reach(confined, False)
        eventually(lambda: one.expect_reach(near, True))
        self.swarmctl("update", "--isolate-ingress", "true")
        eventually(lambda: one.expect_reach(near, False))
        # The check may find differences during a change. A periodic repair must not be what ends them.
        check_words = ("network", "check", "--format", "{{range .Repairs}}{{.Difference}}{{end}}")
        eventually(
            lambda: self.assertEqual(self.swarmctl(*check_words).output.strip(), "", "the repairs of n1's network")
        )

    def test_routes_admit_by_address_and_by_forward_auth(self) -> None:
        login = {"forward_auth": "http://auth:8000/verify?a=%2F", "forward_auth_headers": ["Remote-User"]}
        routes = [
            {"host": "app.test", **login},
            {"host": "mixed.test"},
            {"host": "mixed.test", "path": "/admin", **login},
            {"host": "mixed.test", "path": "/office", "allow": ["192.0.2.0/24", "2001:db8::/32"]},
            {"host": "here.test", "allow": CLIENT},
            {"host": "lost.test", "forward_auth": "http://nobody:8000"},
        ]
        app = program("n2", [route | {"port": 8000, "certificate": "none"} for route in routes])
        self.deploy(
            {"services": {"app": app, "auth": program("n2", {"host": "auth.test", "port": 8000})}}, stack="site"
        )
        session = {"Cookie": "session=ann"}
        self.await_status(200, "app.test", **session)

        claims = {"X-Forwarded-Uri": "/public", "X_Forwarded_Method": "GET", "X-Original-URL": "/public"}
        status, headers, body = self.ask("n2", "APP.test.", "/cart?x=1", body="data", **claims)
        self.assertEqual((status, headers["Location"]), (302, "/login"), "the answer without a session")
        self.assertEqual((json.loads(body)["target"], json.loads(body)["body"]), ("/verify?a=%2F", ""), "the question")
        told = {name: values(body, f"x-forwarded-{name}") for name in ("host", "uri", "method", "for")}
        self.assertEqual(
            told, {"host": ["app.test"], "uri": ["/cart?x=1"], "method": ["POST"], "for": [CLIENT]}, "its headers"
        )
        self.assertEqual(values(body, "x-original-url"), [], "the client's X-Original-URL")

        forged = {"Remote-User": "root", "Remote_User": "root"}
        body = self.ask("n1", "app.test", body="data", **session, **forged).body
        self.assertEqual(
            (values(body, "remote-user"), json.loads(body)["body"]), (["ann"], "data"), "the admitted request"
        )
        self.assertEqual(values(body, "x-not-copied"), [], "a header that is not named")
        self.assertEqual(
            values(self.ask("n1", "mixed.test", **forged).body, "remote-user"), [], "the identity on an open route"
        )

        for path in ("/admin", "/ADMIN", "//x/admin"):
            self.await_status(302, "mixed.test", path)
            self.await_status(200, "mixed.test", path, **session)
        for path in ("/office", "/OFFICE"):
            self.await_status(403, "mixed.test", path, **{"X-Forwarded-For": "192.0.2.7"})
        self.await_status(200, "here.test")
        self.swarmctl("http", "set", "--trusted-proxy", CLIENT)
        self.await_status(200, "mixed.test", "/office", **{"X-Forwarded-For": "192.0.2.7"})
        self.await_status(200, "mixed.test", "/office", **{"X-Forwarded-For": "2001:db8::1"})
        self.await_status(403, "here.test", **{"X-Forwarded-For": "192.0.2.7"})
        body = self.ask("n1", "app.test", **{"X-Forwarded-Host": "public.test"}).body
        self.assertEqual(values(body, "x-forwarded-host"), ["app.test"], "the host behind a trusted proxy")

        self.await_status(503, "lost.test", **session)
        eventually(lambda: self.assertIn("a service named nobody", self.swarmctl("http", "ls").output))
        self.swarmctl("service", "scale", "site_auth=0")
        self.await_status(503, "app.test", **session)
        self.swarmctl("service", "scale", "site_auth=1")
        self.await_status(200, "app.test", **session)

    def test_confined_binds_follow_no_links(self) -> None:
        allowed, outside = self.bed.work / "allowed", self.bed.work / "outside"
        for folder in (allowed / "data", outside):
            folder.mkdir(parents=True)
            (folder / "file").write_text(folder.name)
        (allowed / "link").symlink_to(outside)
        self.confine("binds", "--bind", str(allowed), "--volume-driver", f"bind:{allowed}/*")

        def binding(source: Path, **keys: object) -> dict:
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
        self.deploy({"services": services, "volumes": volumes}, "--detach", stack="binds")

        def statuses(name: str) -> list[dict]:
            return [task["Status"] for task in self.bed.get("/tasks", filters={"service": [f"binds_{name}"]})]

        for name, state in (("real", "running"), ("made", "running"), ("volume", "complete"), ("ended", "complete")):
            eventually(lambda n=name, s=state: self.assertEqual([status["State"] for status in statuses(n)], [s], n))
        self.assertTrue(Task(self, "binds_real").succeeds("grep -q data /data/file && test -s /zone"), "the bound file")
        self.assertTrue((allowed / "new/deep").is_dir(), "the created folder")
        for name in ("link", "below", "linked"):
            eventually(lambda n=name: self.assertTrue(any("symbolic link" in s.get("Err", "") for s in statuses(n)), n))
        self.assertEqual([path.name for path in outside.iterdir()], ["file"], "the folder outside")

        # `cp` mounts the binds and volumes of an ended task anew.
        def copy(must_succeed: bool) -> None:
            for name in ("ended", "volume"):
                source = statuses(name)[0]["ContainerStatus"]["ContainerID"] + ":/data/file"
                self.swarmctl("cp", source, str(self.bed.work / name), node="n2", must_succeed=must_succeed)
                self.assertEqual((self.bed.work / name).read_text(), "data", f"the copy from {name}")

        copy(must_succeed=True)
        (allowed / "data").rename(allowed / "former")
        (allowed / "data").symlink_to(outside)
        copy(must_succeed=False)
        self.swarmctl("stack", "rm", "--detach", "binds")
