"""Services with one address for all of their tasks, from containers on several nodes."""

import shutil

from harness import Result, eventually
from harness.case import DOCKER
from harness.hosts import in_network_of
from harness.network_checks import SERVER, SLEEPER, SLOW_SERVER
from harness.traffic import TrafficCase


class VirtualIPs(TrafficCase):
    managers, workers, budget_seconds = 1, 1, 100
    docker_program = shutil.which("docker") or DOCKER
    # The first process of a plain container on n2, which is named `client`.
    client_pid = 0

    def setUp(self) -> None:
        if not self.client_pid:
            self.swarmctl("network", "create", "--attachable", "--subnet=10.60.0.0/24", "shop")
            type(self).client_pid = self.start_container("n2", "client", "--network=shop", *SLEEPER)

    def create(self, name: str, *words: str) -> str:
        """Returns the new service's virtual IP."""
        self.create_service(name, "--endpoint-mode=vip", "--network=shop", *words)
        return self.virtual_ip(name)

    def virtual_ip(self, service: str) -> str:
        address, length = self.bed.get(f"/services/{service}")["Endpoint"]["VirtualIPs"][-1]["Addr"].split("/")
        self.assertEqual(length, "24")
        return address

    def lookup(self, name: str) -> set[str]:
        return self.resolve(name, "n2", self.client_pid)

    def get(self, host: str, **options: bool) -> Result:
        return self.in_container("n2", "client", f"timeout 2 wget -q -O - http://{host}/", **options)

    def test_virtual_ip_balances_requests_and_survives_an_update(self) -> None:
        # Without a probe or a published port, nothing tells the node that a new task does not listen yet.
        options = ("--mode=global", "--init", "--update-monitor=1s", "--readiness-tcp=80")
        address = self.create("web", *options, *SLOW_SERVER)
        self.becomes(lambda: self.lookup("web"), {address})
        self.assertEqual(len(self.lookup("tasks.web")), 2)
        answers = self.in_container("n2", "client", "set -e; for i in $(seq 16); do wget -q -O - http://web/; done")
        self.assertEqual(len(set(answers.text.splitlines())), 2)
        self.in_container("n2", "client", "ping -c 1 -W 2 web")
        # A task reaches itself as well as the other one.
        for node in self.nodes:
            self.assertEqual(self.count_servers(address, node, self.task_pid("web", node)), 2, f"from {node}")
        with self.losing_no_request("n2", 80, address, inside=self.client_pid):
            self.replace_tasks("web")
        self.assertEqual(self.virtual_ip("web"), address)

        self.update_service("web", "--endpoint-mode=dnsrr")
        self.await_addresses("web", 2, "n2", self.client_pid)
        self.assertNotIn("VirtualIPs", self.bed.get("/services/web")["Endpoint"])
        self.swarmctl("service", "rm", "web")

    def test_service_without_tasks_refuses_connections(self) -> None:
        """They are refused at once, whether the client resolved the name earlier or does so now."""
        address = self.create("idle", "--replicas=0", "--init", *SERVER)
        eventually(lambda: self.fails_with("refused", self.get, address))
        self.assertIn(address, self.in_container("n2", "client", "nslookup idle", must_succeed=False).stdout)
        self.swarmctl("service", "scale", "idle=1")
        eventually(lambda: self.get(address))
        self.swarmctl("service", "scale", "idle=0")
        self.becomes(lambda: self.tasks("idle"), [])
        eventually(lambda: self.fails_with("refused", self.get, address))
        self.swarmctl("service", "rm", "idle")

    def test_r9_udp_client_that_keeps_its_port_follows_an_update(self) -> None:
        """A syslog forwarder keeps its source port, and NAT rules see only the first packet of a flow."""
        address = self.create("log", "--stop-grace-period=1s", *SLEEPER)
        self.start_peer("n2", "datagram_client", address, 514, inside=self.client_pid)
        self.check_datagrams_follow_an_update("log")
        self.swarmctl("service", "rm", "log")

    def test_dns_and_virtual_ips_recover_after_a_container_flushes_its_rules(self) -> None:
        """Many firewall scripts begin by flushing all rules."""

        def is_reached() -> None:
            self.assertEqual(self.lookup("flushed"), {address})
            self.get(address)

        address = self.create("flushed", "--init", *SERVER)
        eventually(is_reached)
        for _ in range(2):
            self.on("n2", *in_network_of(self.client_pid), "nft", "flush", "ruleset")
            eventually(is_reached, 15)
        self.swarmctl("service", "rm", "flushed")

    def test_docker_client_gets_virtual_ips_by_default(self) -> None:
        options = ("--no-resolve-image", "--name=shop", "--network=shop", "--publish=8087:80")
        self.assertNotIn("WARNING", self.docker("service", "create", *options, *SERVER).stderr)
        template = "{{.Endpoint.Spec.Mode}} {{range .Endpoint.VirtualIPs}}{{.Addr}} {{end}}"
        endpoint = self.docker("service", "inspect", "shop", "--format", template).text
        self.assertRegex(endpoint, r"^vip 10\.\S+ \S+$")
        self.assertIn(" 10.60.0.", endpoint)
        eventually(lambda: self.get("shop"))
        self.await_port("n2", 8087)
        self.docker("service", "rm", "shop")

    def test_r8_idle_connection_goes_on_or_ends_and_never_hangs(self) -> None:
        """That holds however long it was idle. None expires in less than 20 minutes."""
        self.swarmctl("network", "create", "--attachable", "idle")
        self.create_service("rests", "--endpoint-mode=vip", "--network=idle", "--mode=global", "--init", *SERVER)
        pid = self.start_container("n2", "idler", "--network=idle", *SLEEPER)
        timeout = "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established"
        self.assertGreater(int(self.on("n2", *in_network_of(pid), "cat", timeout).text), 1200)
        self.await_addresses("tasks.rests", 2, "n2", pid)
        (address,) = self.await_addresses("rests", 1, "n2", pid)
        self.on("n2", *in_network_of(pid), "sh", "-c", f"echo 1 >{timeout}")
        self.assertEqual(self.start_peer("n2", "idle_client", address, inside=pid).await_report(20)["count"], 4)
        self.swarmctl("rm", "--force", "idler", node="n2")
        self.swarmctl("service", "rm", "rests")
