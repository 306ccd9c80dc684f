"""Subnets of networks, and the routes that the nodes have to other machines."""

import json
import shlex
from ipaddress import IPv4Network
from typing import Any

from harness import IMAGE, LabCase, eventually, slow
from harness.networks import PrivateBesidePublic, script

WEB = {"image": IMAGE, "init": True, "command": "httpd -f -h /www"}
DATABASE_PORT = 5432


class SubnetCase(LabCase):
    def subnet(self, name: str, node: str = "n1") -> IPv4Network:
        def configs() -> list[dict[str, str]]:
            return self.bed.get(f"/networks/{name}", node)["IPAM"].get("Config") or []

        self.becomes(lambda: len(configs()), 1)
        return IPv4Network(configs()[0]["Subnet"])

    def next_subnet(self, *options: str, node: str = "n1") -> str:
        self.swarmctl("network", "create", *options, "probe", node=node)
        subnet = self.subnet("probe", node)
        self.swarmctl("network", "rm", "probe", node=node)
        return str(subnet)

    def route(self, node: str, subnet: object, *words: str) -> None:
        route = (str(subnet), *(words or ("via", self.gateway)))
        self.on(node, "ip", "route", "add", *route)
        self.addCleanup(self.on, node, "ip", "route", "del", *route)

    @property
    def gateway(self) -> str:
        return f"{self.lab.prefix}.2"

    def overlaps(self) -> dict[str, Any]:
        problems = json.loads(self.swarmctl("status", "--json", must_succeed=False).stdout)["Problems"]
        return {problem["Name"]: problem for problem in problems if problem["Kind"] == "subnet-overlap"}

    def follow_remedies(self, name: str, node: str = "n1") -> None:
        for remedy in self.overlaps()[name]["Remedies"]:
            self.client(*shlex.split(remedy["Command"]), node=node)

    def start_database(self) -> None:
        """Serves "rows" at all addresses of `outside`, until the lab ends."""
        self.write("index.html", "rows")
        script(self.bed, "outside", f"busybox httpd -p {DATABASE_PORT} -h {self.folder} >/dev/null 2>&1")

    def fetch(self, address: str) -> str:
        return self.swarmctl("exec", f"{self.name}_web.1", "timeout", "10", "wget", "-qO-", f"http://{address}").text


class PrivateNetwork(SubnetCase):
    workers, budget_seconds = 1, 60
    profile = PrivateBesidePublic()

    def test_tasks_and_private_hosts_reach_each_other(self) -> None:
        self.start_database()
        web = WEB | {"ports": [f"{self.port}:80"], "deploy": {"placement": {"constraints": ["node.hostname==n2"]}}}
        self.deploy({"services": {"web": web}})
        self.becomes(self.page, "hello")
        site = f"http://{self.profile.address('n1')}:{self.port}"
        for host in self.profile.hosts:
            self.assertEqual(self.fetch(f"{host}:{DATABASE_PORT}"), "rows")
            answer = self.on("outside", "curl", "-fsm10", "--noproxy", "*", "--interface", host, site)
            self.assertEqual(answer.text, "hello")
        self.assertEqual(self.overlaps(), {})

    def test_explicit_subnets_are_taken_in_and_next_to_the_route(self) -> None:
        for subnet in ("10.0.99.0/24", "10.1.0.0/24"):
            self.assertEqual(self.next_subnet("--subnet", subnet), subnet)

    def test_later_routes_of_a_worker_count_but_not_a_catch_all(self) -> None:
        self.route("n2", "0.0.0.0/1")
        self.route("n2", "128.0.0.0/1")
        self.route("n2", "10.128.0.0/9", "via", self.gateway, "table", "52")
        self.route("n2", "10.1.0.0/16", "nexthop", "via", self.gateway, "nexthop", "via", self.profile.gateway)
        self.route("n2", "172.18.5.0/24")
        eventually(lambda: self.assertRegex(self.next_subnet(), r"^10\.2\."))
        for node in self.nodes:
            self.becomes(lambda node=node: self.next_subnet("--driver", "bridge", node=node), "172.19.0.0/16")


@slow
class SubnetsAfterAnElection(SubnetCase):
    managers = 3

    def test_network_with_an_mtu_does_not_wait_for_the_lost_leader_and_avoids_its_routes(self) -> None:
        leader = self.lab.leader()
        others = [node for node in self.nodes if node != leader]
        hidden = IPv4Network("10.0.16.0/20")
        self.route(leader, hidden)
        self.route(leader, "172.18.5.0/24")
        for node in others:
            self.becomes(lambda node=node: self.next_subnet("--driver", "bridge", node=node), "172.19.0.0/16")
        self.kill(leader)
        for words in (["waiting"], ["--opt=com.docker.network.driver.mtu=1300", "narrow"]):
            self.swarmctl("network", "create", *words, node=others[0])
        subnet = self.subnet("narrow", others[0])
        self.assertFalse(self.bed.get("/networks/waiting", others[0])["IPAM"].get("Config"))
        for chosen in (subnet, self.subnet("waiting", others[0])):
            self.assertFalse(chosen.overlaps(hidden), chosen)


@slow
class OverlappingSubnets(SubnetCase):
    workers, budget_seconds = 1, 120

    def test_the_remedies_reconnect_a_stack_after_a_node_brings_a_route(self) -> None:
        self.swarmctl("leave", node="n2")
        web = WEB | {"ports": [f"{self.port}:80", f"{self.port}:53/udp"]}
        stack = {"services": {"web": web, "api": WEB}}
        self.deploy(stack)
        self.swarmctl("service", "update", "--http", "api.localhost", "--http-port", "80", f"{self.name}_api")
        labels = self.bed.get(f"/services/{self.name}_api")["Spec"]["Labels"]
        before = {name: self.subnet(name) for name in ("ingress", f"{self.name}_default")}
        self.route("n2", "10.0.0.0/16")
        self.swarmctl("join", self.swarmctl("token", "worker", "-q").text, node="n2")
        self.becomes(lambda: set(self.overlaps()), set(before))
        self.assertIn("node n2 has a route to 10.0.0.0/16", self.swarmctl("status", must_succeed=False).stdout)
        self.start_database()
        for name, subnet in before.items():
            self.assertEqual(self.subnet(name), subnet)
            self.on("outside", "ip", "address", "add", f"{subnet[200]}/32", "dev", "lo")
            self.follow_remedies(name)
            self.becomes(lambda host=subnet[200]: self.fetch(f"{host}:{DATABASE_PORT}"), "rows")
        for node in self.nodes:
            self.becomes(lambda node=node: self.page(node=node), "hello")
        self.becomes(lambda: self.fetch("api"), "hello")
        self.assertEqual(self.bed.get(f"/services/{self.name}_api")["Spec"]["Labels"], labels)
        self.assertEqual(self.overlaps(), {})
        self.assertNotRegex(self.deploy(stack).stderr, "WARNING.*network")

    def test_the_remedies_move_local_networks(self) -> None:
        self.swarmctl("network", "create", "--driver", "bridge", self.name, node="n2")
        self.swarmctl("run", "--rm", "--network", self.name, IMAGE, "true", node="n2")
        for name in (self.name, "bridge"):
            self.route("n2", self.subnet(name, "n2")[300])
        self.becomes(lambda: set(self.overlaps()), {self.name, "bridge"})
        self.follow_remedies(self.name, "n2")
        self.kill("n2")
        self.start("n2")
        self.becomes(self.overlaps, {})

    def test_a_thousand_routes_count_while_their_node_is_down(self) -> None:
        routes = [f"route add 10.{n // 250}.{n % 250}.9 via {self.gateway} table 7\n" for n in range(1000)]
        self.swarmctl("network", "create", "--subnet", "10.3.249.0/24", self.name)
        self.route("n2", "10.184.0.0/13")
        self.on("n2", "ip", "-batch", self.write("routes", "".join(routes)))
        eventually(lambda: self.assertIn(self.name, self.overlaps()))
        for node in ("n2", "n1"):
            self.kill(node)
        self.start("n1")
        eventually(self.overlaps)
        self.assertEqual(self.next_subnet(), "10.4.0.0/24")


@slow
class AddressPools(SubnetCase):
    budget_seconds = 60

    def form(self, *options: str) -> None:
        self.swarmctl("leave", "--force")
        self.swarmctl("init", *options)

    def serves(self) -> None:
        self.deploy({"services": {"web": WEB | {"ports": [f"{self.port}:80"]}}})
        self.becomes(self.page, "hello")

    def test_an_explicit_pool_works_within_a_route(self) -> None:
        self.route("n1", "10.20.0.0/15")
        self.form("--default-addr-pool", "10.20.0.0/16")
        self.serves()
        self.assertEqual(str(self.subnet("ingress")), "10.20.0.0/20")

    def test_networks_work_with_routes_to_all_private_ranges(self) -> None:
        for subnet in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"):
            self.route("n1", subnet)
        self.form()
        self.serves()

    def test_another_private_range_replaces_the_default_pool(self) -> None:
        self.route("n1", "10.0.0.0/8")
        self.form()
        self.serves()
        self.assertEqual(str(self.subnet("ingress")), "172.16.128.0/20")
        self.assertEqual(self.overlaps(), {})

    def test_another_private_range_replaces_the_pools_of_local_networks(self) -> None:
        self.route("n1", "172.16.0.0/12")
        self.route("n1", "192.168.0.0/16")
        self.becomes(lambda: self.next_subnet("--driver", "bridge"), "10.254.0.0/16")

    def test_an_added_pool_serves_a_waiting_network(self) -> None:
        self.form("--default-addr-pool", "10.20.0.0/24")
        self.swarmctl("network", "create", self.name)
        refusals = {"10.20.0.0/16": "overlaps", "10.30.0.0/25": "no room", "224.0.0.0/8": "overlaps", "x": "not an"}
        for pool, reason in refusals.items():
            self.assertIn(reason, self.swarmctl("update", "--default-addr-pool-add", pool, must_succeed=False).stderr)
        for _ in range(2):
            self.swarmctl("update", "--default-addr-pool-add", "10.30.0.0/16")
        self.assertEqual(str(self.subnet(self.name)), "10.30.0.0/24")
        self.assertEqual(self.bed.get("/swarm")["DefaultAddrPool"], ["10.20.0.0/24", "10.30.0.0/16"])
