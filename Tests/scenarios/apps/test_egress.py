"""`x-egress` and `x-allow`. Every address is a mock in the lab, including that of the metadata service."""

import json
import socket

from egress import (
    ALL,
    DATABASE,
    FRIENDS,
    NAME_SERVER,
    PEER,
    PUBLIC,
    SECRETS,
    STRANGERS,
    GuardCase,
)
from guides import PUBLIC_IMAGES, GuideCase

from harness import IMAGE, PYTHON, TIMEOUT_SECONDS, eventually, slow
from harness.case import PREFIX


class Egress(GuardCase):
    at_once, budget_seconds = 2, 40

    def test_each_rule_opens_only_its_places(self) -> None:
        rules = {
            "twin": (None, ALL),
            "none": ("none", set()),
            "public": ("public", PUBLIC | NAME_SERVER),
            "most": ("no-metadata", ALL - SECRETS),
            "role": (["metadata", "203.0.113.11"], SECRETS | NAME_SERVER | {"203.0.113.11:90"}),
            "list": (
                ["10.99.0.0/16:80-90/tcp", "[fd00:99::5]:91", "198.51.100.0/24", "2001:db8:2::/48"],
                PUBLIC | NAME_SERVER | {DATABASE, "[fd00:99::5]:91"},
            ),
        }
        services = {key: self.service(rule) for key, (rule, _) in rules.items()}
        self.deploy({"services": services, "networks": {"default": {"enable_ipv6": True}}})
        self.becomes(lambda: set(self.ask("twin", *ALL).split()), {"open"})
        for key, (_, places) in rules.items():
            found = dict(zip(ALL, self.ask(key, *ALL).split(), strict=True))
            self.assertEqual(found, {place: "open" if place in places else "refused" for place in ALL}, key)
        self.becomes(lambda: (self.ask("none", "twin:90"), self.ask("twin", "none:90")), ("open", "open"))
        listed = {line.split()[2] for line in self.refusals() if line.startswith(f"n1 {self.name}_most ")}
        self.assertEqual(listed, {f"{place}/tcp" for place in SECRETS})

    def test_only_allowed_clients_reach_a_port(self) -> None:
        ports = [self.published(), self.published(protocol="udp"), self.published(1000, mode="host")]
        twin = self.service(ports=[f"{self.port + 2000}:90"])
        self.deploy({"services": {"db": self.service("none", ports=ports), "twin": twin}})
        ways = [(port, node) for port in (self.port, f"{self.port}/udp") for node in self.nodes]
        for way in (*ways, (self.port + 1000, "n1")):
            self.becomes(lambda way=way: self.visit(FRIENDS, *way), "open open")
            self.assertEqual(self.visit(STRANGERS, *way), "refused refused", way)
        self.becomes(lambda: self.visit(STRANGERS, self.port + 2000, "n2"), "open open")
        self.assertEqual(self.ask("twin", f"{PREFIX}.11:{self.port}"), "refused")
        own = (f"127.0.0.1:{self.port}", f"[::1]:{self.port}")
        self.assertEqual(self.on("n1", PYTHON, self.peer, "ask", *own).text, "open open")
        self.assertLessEqual({f"n2 {client} {self.port}/tcp" for client in STRANGERS}, set(self.refusals()))


@slow
class EgressInUse(GuardCase):
    at_once, budget_seconds = 3, 150

    def test_first_moment_hooks_sidecars_and_commands(self) -> None:
        ask = f"busybox nc {DATABASE.replace(':', ' ')} >/test/%s 2>&1; true"
        volumes = [*self.mounts, f"{self.folder}:/test"]
        services = {}
        for key, rule in (("open", None), ("refused", "public")):
            services[key] = self.service(rule, ask % key, volumes=volumes)
            services[key]["x-pre-deploy"] = ["sh", "-c", ask % f"{key}-hook"]
            services[f"{key}-side"] = self.service(network_mode=f"service:{key}", command="sleep 999")
        self.deploy({"services": services})
        for key in ("open", "refused"):
            self.becomes(lambda key=key: key in self.execute("cat", key).text, True)
            self.assertIn(key, (self.folder / f"{key}-hook").read_text())
            self.assertEqual(self.ask(f"{key}-side", DATABASE), key)
            for service in (key, f"{key}-side"):
                command = ("service", "run", f"{self.name}_{service}", "--", *PEER, "ask", DATABASE)
                self.assertEqual(self.swarmctl(*command).text, key)

    def test_a_sidecar_that_outlives_its_owner(self) -> None:
        loop = f"while :; do nc -w 1 {DATABASE.replace(':', ' ')}; sleep 0.05; done >>/test/log 2>&1"
        side = self.service(None, loop, network_mode="service:app", volumes=[f"{self.folder}:/test"])
        self.deploy({"services": {"app": self.service("none"), "side": side | {"stop_signal": "TERM"}}})
        former = self.tasks(f"{self.name}_side")[0]["ID"]
        self.swarmctl("kill", self.tasks(f"{self.name}_app")[0]["Status"]["ContainerStatus"]["ContainerID"])
        self.becomes(lambda: [task["ID"] != former for task in self.tasks(f"{self.name}_side")], [True])
        self.swarmctl("stack", "rm", self.name)
        log = (self.folder / "log").read_text()
        self.assertEqual(("refused" in log, "open" in log), (True, False))

    def test_another_address_or_router_changes_nothing(self) -> None:
        keys = {"cap_add": ["NET_ADMIN"], "ports": ["90"]}
        services = {"twin": self.service(**keys), "app": self.service("public", **keys)}
        self.deploy({"services": services, "networks": {"default": {"ipam": {"config": [{"subnet": "10.88.0.0/24"}]}}}})
        ingress = self.bed.get("/networks/ingress")["IPAM"]["Config"][0]
        first = ingress["Gateway"].rpartition(".")[0]
        # No answer returns through another node, so the mock counts what arrives.
        inbox = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        inbox.bind((self.host_address, 0))
        inbox.settimeout(TIMEOUT_SECONDS)
        for key, own, outcome in (("app", 202, "refused"), ("twin", 201, "open")):
            inside = ("exec", f"{self.name}_{key}")
            link = "$(busybox ip route | awk '/default/ {print $5}')"
            self.swarmctl(*inside, "sh", "-c", f"busybox ip address add 10.88.0.{own}/24 dev {link}")
            self.assertEqual(self.ask(key, f"10.88.0.{own}>{DATABASE}"), outcome)
            send = f"from socket import *; socket(type=SOCK_DGRAM).sendto(b'{key}', {inbox.getsockname()})"
            # The two nodes have the first addresses of the ingress network.
            for node in (2, 3):
                self.swarmctl(*inside, "busybox", "ip", "route", "replace", self.host_address, "via", f"{first}.{node}")
                self.swarmctl(*inside, PYTHON, "-c", send)
        self.assertEqual([inbox.recv(10), inbox.recv(10)], [b"twin"] * 2)

    def test_internal_networks_stay_closed(self) -> None:
        web = self.service(command="httpd -f -h /www", **{"x-http": {"host": "in.test", "port": 80}})
        web["x-http"]["certificate"] = "none"
        services = {"web": web, "db": self.service(ports=[f"{self.port}:90"])}
        file = {"services": services, "networks": {"default": {"internal": True}}}
        self.deploy(file | {"services": {"db": services["db"] | {"x-egress": "any"}}}, "--strict")
        self.assertEqual(self.ask("db", DATABASE), "open")
        self.deploy(file, "--strict")
        self.becomes(lambda: [self.ask(key, DATABASE) for key in services], ["refused"] * 2)
        self.becomes(lambda: self.visit(STRANGERS, self.port, "n2"), "open open")
        get = ("busybox", "wget", "-qO-", "--header", "Host: in.test")
        self.becomes(lambda: self.on("outside", *get, f"http://{PREFIX}.12/").text, "hello")
        run = ("run", "--rm", "--label", "swarm.egress=public", IMAGE)
        self.becomes(lambda: self.swarmctl(*run, *get, "http://203.0.113.11/").text, "hello")

    def test_only_none_keeps_names_inside(self) -> None:
        self.on("outside", PYTHON, self.peer, "serve", f"{PREFIX}.2:53/udp")
        self.on("n1", PYTHON, self.peer, "serve", "127.0.0.53:53/udp")
        for server in ((), ("--dns=127.0.0.53",)):
            for rule, answer in (("public", "198.51.100.7"), ("none", "NXDOMAIN")):
                run = ("run", "--rm", f"--label=swarm.egress={rule}", *server, IMAGE)
                self.assertIn(answer, self.swarmctl(*run, "nslookup", "-type=a", "far.test", must_succeed=False).output)

    def test_plain_containers(self) -> None:
        run = ("run", *(f"--volume={mount}" for mount in self.mounts))
        ask = (IMAGE, *PEER, "ask", DATABASE, "198.51.100.7:90")
        self.assertEqual(self.swarmctl(*run, "--rm", *ask).text, "open open")
        guarded = (*run, "--name", self.name, "--label", "swarm.egress=public")
        self.assertEqual(self.swarmctl(*guarded, "--rm", *ask).text, "refused open")
        self.assertIn(f"n1 {self.name} {DATABASE}/tcp", self.refusals())
        ports = (f"--publish={PREFIX}.11:{self.port}:90", f"--publish=[2001:db8:1::11]:{self.port}:90")
        label = f"--label=swarm.allow.90={','.join(FRIENDS)}"
        server = self.swarmctl(*run, "-d", *ports, label, IMAGE, *self.service()["command"]).text
        self.swarmctl("commit", server, "copy:1")
        self.swarmctl("run", "--rm", "--network=host", "copy:1", "true")
        self.becomes(lambda: self.visit(FRIENDS, self.port), "open open")
        self.assertEqual(self.visit(STRANGERS, self.port), "refused refused")

    def test_guards_without_an_effect_are_refused(self) -> None:
        self.swarmctl("network", "create", "-d", "macvlan", "--subnet", "10.77.0.0/24", "-o", "parent=eth0", "lan")
        create = "service create --detach --no-resolve-image"
        for command, message in {
            "run --network host --label swarm.egress=none": "cannot be enforced in the network host",
            "run --network lan --label swarm.egress=none": "cannot be enforced in a macvlan network",
            "run --label swarm.egress=db.test": "host names are not supported",
            f"{create} --network host --container-label swarm.egress=none": "cannot be enforced in the network host",
            f"{create} --label swarm.egress=none": "--container-label",
            f"{create} -p 8090:90 --container-label swarm.allow.8090=10.99.0.5": "as swarm.allow.90 is",
        }.items():
            result = self.swarmctl(*command.split(), IMAGE, "true", must_succeed=False)
            self.assertEqual((result.status != 0, message in result.stderr), (True, True), result)

    def test_misplaced_rules_are_named(self) -> None:
        rule, db = {"x-egress": "public"}, {"image": IMAGE}
        for file, hint in (
            ({"services": {"db": db}} | rule, "belongs to each service"),
            ({"services": {"db": db}, "networks": {"default": rule}}, "belongs to each service"),
            ({"services": {"db": db | rule}, "networks": {"default": {"internal": True}}}, "does not open internal"),
        ):
            self.assertIn(hint, self.swarmctl("stack", "config", "-c", self.write("a.yml", file)).stderr)
        template = self.write("a.yml", {"services": {"db": db | rule}} | rule)
        self.assertEqual(self.swarmctl("stack", "config", "-c", template).stderr, "")

    def test_an_override_file_keeps_the_list(self) -> None:
        later = self.write("later.yml", {"services": {"db": {"ports": [f"{self.port}:90"]}}})
        self.deploy({"services": {"db": self.service(ports=[self.published()])}}, "-c", later)
        self.becomes(lambda: self.visit(FRIENDS, self.port), "open open")
        self.assertEqual(self.visit(STRANGERS, self.port), "refused refused")

    def test_an_export_and_dockers_client_keep_the_guards(self) -> None:
        def outcomes() -> tuple[str, ...]:
            return self.ask("db", DATABASE), self.visit(FRIENDS, self.port), self.visit(STRANGERS, self.port)

        def guards() -> dict[str, str]:
            labels = self.bed.get(f"/services/{self.name}_db")["Spec"]["TaskTemplate"]["ContainerSpec"]["Labels"]
            return {name: text for name, text in labels.items() if name.startswith(("swarm.egress", "swarm.allow"))}

        file = {"services": {"db": self.service("public", ports=[self.published()])}}
        self.deploy(file)
        stated = guards()
        self.deploy(self.swarmctl("stack", "export", self.name).stdout)
        self.assertEqual(guards(), stated)
        bare = self.service(ports=[f"{self.port}:90"])
        self.assertIn("keeps its x-egress", self.deploy({"services": {"db": bare}}, client="docker").output)
        self.assertEqual(guards(), stated)
        self.becomes(outcomes, ("refused", "open open", "refused refused"))
        self.deploy({"services": {"db": bare | {"labels": {"swarm.egress": "any"}}}}, client="docker")
        self.becomes(outcomes, ("open", "open open", "refused refused"))
        self.deploy({"services": {"db": bare}})
        self.becomes(outcomes, ("open", "open open", "open open"))


@slow
class EgressAndDaemons(GuardCase):
    def test_guards_outlive_the_daemon_and_are_repaired(self) -> None:
        def check() -> None:
            for node in self.nodes:
                self.becomes(lambda node=node: self.visit(FRIENDS, self.port, node), "open open")
                self.assertEqual(self.visit(STRANGERS, self.port, node), "refused refused")
            inside = ("nsenter", f"--net=/proc/{pid}/ns/net", PYTHON, self.peer, "ask")
            self.assertEqual(self.on("n1", *inside, DATABASE, "198.51.100.7:90").text, "refused open")

        def repairs() -> str:
            return json.dumps(self.bed.get("/swarm/network/check")["Repairs"])

        self.assertNotIn("swarm_guard", self.on("n1", "nft", "list", "tables").text)
        self.deploy({"services": {"db": self.service("public", ports=[self.published()])}})
        pid = self.tasks(f"{self.name}_db")[0]["Status"]["ContainerStatus"]["PID"]
        self.becomes(lambda: self.visit(FRIENDS, self.port, "n2"), "open open")
        # The worker returns first, so it has only its stored view.
        for step, node in ((self.kill, "n1"), (self.kill, "n2"), (self.start, "n2"), (self.start, "n1")):
            step(node)
            check()
        eventually(lambda: self.assertIn(f"n1 {self.name}_db {DATABASE}/tcp", self.refusals()))
        eventually(lambda: self.swarmctl("network", "check"))
        self.assertNotIn("swarm_guard", repairs())
        self.on("n1", "nft", "delete", "table", "inet", "swarm_guard")
        self.becomes(lambda: "swarm_guard" in repairs(), True)
        check()
        self.kill("n1")
        self.on("n1", "nft", "delete", "table", "inet", "swarm_guard")
        self.assertNotIn("open", self.visit(STRANGERS, self.port))
        self.on("n1", "nft", "flush", "ruleset")
        self.assertNotIn("open", self.visit(STRANGERS, self.port))
        self.start("n1")
        check()
        self.bed.wait_for_nodes()
        self.swarmctl("stack", "rm", self.name)
        self.becomes(lambda: "swarm_guard" in self.on("n1", "nft", "list", "tables").text, False)

    def test_public_closes_the_other_nodes(self) -> None:
        other = "203.0.113.12"
        self.on("n1", "ip", "route", "add", other, "via", self.bed.address("n2"))
        self.on("n2", PYTHON, self.peer, "serve", f"{other}:90")
        self.swarmctl("leave", node="n2")
        self.deploy({"services": {"app": self.service("public")}})
        self.assertEqual(self.ask("app", f"{other}:90"), "open")
        token = self.bed.get("/swarm")["JoinTokens"]["Worker"]
        self.swarmctl("join", "--advertise-addr", other, "--token", token, f"{PREFIX}.11:2377", node="n2")
        self.becomes(lambda: self.ask("app", f"{other}:90"), "refused")


@slow
class EgressGuide(GuideCase):
    def test_guide(self) -> None:
        self.write("index.html", "in stock\n")
        for port in (8000, 9000):
            self.spawn(["busybox", "httpd", "-f", "-p", f"{self.host_address}:{port}"])
            eventually(lambda port=port: self.execute("busybox", "wget", "-qO-", f"http://{self.host_address}:{port}"))
        addresses = [(shown, self.host_address) for shown in ("192.168.1.20", "198.51.100.9")]
        self.follow("docs/apps/networks.md", *PUBLIC_IMAGES, *addresses, sections=("Limit who can connect",))
