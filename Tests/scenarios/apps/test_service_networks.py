"""Services at given addresses, in Docker's networks `host`, `bridge` and `none`, and behind readiness checks."""

from harness import IMAGE, eventually
from harness.apps import AppCase, pinned_to
from harness.network_checks import SERVE, SERVER, SLEEPER

GIVEN_ADDRESSES = f"""\
services:
  db:
    image: {IMAGE}
    init: true
    command: ["sh", "-c", "{SERVE}"]
    networks: {{back: {{ipv4_address: 10.78.0.9}}}}
  web:
    image: {IMAGE}
    init: true
    command: sleep 1000
    networks: [back]
    deploy: {{replicas: 2}}
networks:
  back:
    ipam:
      config:
        - subnet: 10.78.0.0/24
          ip_range: 10.78.0.64/29
          gateway: 10.78.0.254
          aux_addresses: {{printer: 10.78.0.65}}
"""
# Prints a container's network setup and capabilities.
NETWORK_VIEW = """
readlink /proc/self/ns/net; hostname; cat /etc/hosts /etc/resolv.conf; grep -E 'Cap(Eff|Bnd)' /proc/self/status
cat /proc/sys/net/ipv4/ip_unprivileged_port_start
"""


class ServiceNetworks(AppCase):
    workers, budget_seconds = 2, 100

    def test_stack_gets_the_static_addresses_of_its_compose_file(self) -> None:
        def address(task: str) -> str:
            return self.inside(task, "ip -4 -o addr show eth0 | awk '{print $4}'")

        def answer() -> str:
            return self.inside("given_web.1", "wget -q -O - http://10.78.0.9/")

        self.assertEqual(self.deploy(GIVEN_ADDRESSES, stack="given").stderr, "")
        self.assertEqual(address("given_db.1"), "10.78.0.9/24")
        for task in "given_web.1", "given_web.2":
            self.assertIn(address(task), [f"10.78.0.{host}/24" for host in range(64, 72) if host != 65])
        before = answer()

        # The replacement task has the same address, and is reachable there.
        self.update_service("given_db", "--env-add=VERSION=2")
        self.assertEqual(address("given_db.1"), "10.78.0.9/24")
        eventually(lambda: self.assertNotEqual(answer(), before))
        self.fails_with("is for one task at a time", self.swarmctl, "service", "scale", "given_db=2")
        warned = self.deploy(GIVEN_ADDRESSES.replace("{ipv4_address", "{mac_address: x, ipv4_address"), stack="given")
        self.assertIn("given.yml:6:", warned.stderr)
        self.swarmctl("stack", "rm", "given")

    def test_service_in_the_host_network_behaves_like_a_plain_container(self) -> None:
        exporter = {"image": IMAGE, "init": True, "command": "httpd -f -p 9101 -h /www"}
        exporter |= {"networks": ["hostnet"], "deploy": {"mode": "global"}}
        networks = {"hostnet": {"external": True, "name": "host"}}
        self.deploy({"services": {"exporter": exporter}, "networks": networks}, stack="mon")
        for node in self.nodes:
            self.await_port(node, 9101)
        [task] = [task.id for task in self.running_tasks("mon_exporter") if task.node == "n2"]
        plain = self.swarmctl("run", "--rm", "--network=host", IMAGE, "sh", "-c", NETWORK_VIEW, node="n2").text
        self.assertEqual(self.inside(task, NETWORK_VIEW), plain)
        self.assertEqual(self.swarmctl("inspect", task, "--format={{.HostConfig.NetworkMode}}", node="n2").text, "host")
        members = self.swarmctl("network", "inspect", "host", "--format={{json .Containers}}", node="n2").text
        self.assertIn(f"mon_exporter.{self.bed.get('/nodes/n2')['ID']}", members)

        # The daemon leaves the node's network untouched when it recovers the container after a restart.
        self.restart_daemon("n2")
        eventually(lambda: self.swarmctl("exec", task, "true", node="n2"))
        eventually(lambda: self.assertIn(task, self.task_ids("mon_exporter")))
        self.await_port("n2", 9101)
        self.swarmctl("stack", "rm", "mon")
        self.becomes(lambda: self.port_answers(self.bed.address("n2"), 9101), False)

    def test_host_network_rejects_published_ports_and_other_networks(self) -> None:
        for option, reason in [
            ("--publish=8091:80", "cannot be published in host network mode"),
            ("--network=bridge", "cannot be in the network host and in others"),
        ]:
            self.fails_with(reason, self.create_service, self.name, "--network=host", option, IMAGE)

    def test_bridge_gives_a_task_on_an_internal_network_outside_access(self) -> None:
        self.swarmctl("network", "create", "--internal", "inner")
        networks = ["--network=inner", "--network=bridge"]
        self.create_service("both", *networks, "--init", pinned_to("n2"), f"--publish={self.port}:80", *SERVER)
        self.create_service("inner", "--network=inner", "--init", *SLEEPER)
        ping = f"ping -c 1 -W 2 {self.bed.address('outside')} > /dev/null && echo reached || echo lost"
        self.becomes(lambda: self.inside("both.1", ping), "reached")
        self.assertEqual(self.inside("inner.1", ping), "lost")
        # One entry each for the internal network, ingress and the bridge.
        self.assertEqual(self.inside("both.1", "grep -c $(hostname) /etc/hosts"), "3")
        self.becomes(lambda: self.inside("inner.1", "wget -q -O - http://both/"), self.inside("both.1", "hostname"))
        for node in self.nodes:
            self.await_port(node, self.port)
        # The verbose output covers the tasks of all nodes, whichever node is asked.
        services = self.swarmctl("network", "inspect", "--verbose", "inner", "--format={{json .Services}}").text
        self.assert_contains(services, '"both"', self.bed.address("n2"))
        # Connecting a task's container is rejected, because its replacement would lose the connection.
        connect = ["network", "connect", "inner", "both.1"]
        self.fails_with("service update --network-add", self.swarmctl, *connect, node="n2")
        self.assertNotIn("inner", self.swarmctl("network", "prune", "--force").stdout)
        self.swarmctl("service", "rm", "both", "inner")
        self.assertIn("inner", self.swarmctl("network", "prune", "--force").stdout)

    def test_service_in_the_network_none_has_only_loopback(self) -> None:
        self.create_service("alone", "--network=none", "--init", *SLEEPER)
        links = self.inside("alone.1", "ls /sys/class/net; ping -c 1 -W 2 127.0.0.1 > /dev/null && echo up")
        self.assertEqual(links, "lo\nup")
        self.swarmctl("service", "rm", "alone")

    def test_task_runs_after_pre_deploy_and_gets_traffic_only_while_ready(self) -> None:
        """The task keeps running throughout; only its reachability by name and port changes."""

        def replicas() -> str:
            return self.swarmctl("service", "ls", "--format={{.Name}} {{.Replicas}}").text

        def addresses(name: str, asker: int) -> int:
            return len(self.resolve(name, "n2", asker))

        placed = {"placement": {"constraints": ["node.hostname == n2"]}}
        client = {"image": IMAGE, "init": True, "command": "sleep 999", "deploy": placed}
        web = client | {"command": "httpd -f -h /www", "ports": [f"{self.port}:80"], "volumes": ["data:/data"]}
        web |= {"deploy": placed | {"endpoint_mode": "dnsrr"}, "x-pre-deploy": ["touch", "/data/prepared"]}
        web |= {"x-readiness": {"http": "80/ready", "interval": "200ms", "retries": 1}}
        self.deploy({"services": {"web": web, "client": client}, "volumes": {"data": {}}}, "--detach", stack="ready")
        tasks = ["service", "ps", "ready_web", "--no-trunc", "--format={{.DesiredState}} {{.CurrentState}} {{.Error}}"]
        eventually(lambda: self.assertRegex(self.swarmctl(*tasks).text, "Running Running.*404 Not Found"))
        web_pid = self.task_pid("ready_web", "n2")
        eventually(lambda: self.assertIn("ready_client 1/1", replicas()))
        client_pid = self.task_pid("ready_client", "n2")
        # Only a task that is not ready finds it.
        self.becomes(lambda: [addresses("ready_web", client_pid), addresses("ready_web", web_pid)], [0, 1])
        self.assertEqual(addresses("tasks.ready_web", web_pid), 1)
        self.assertFalse(self.port_answers(self.bed.address("n1"), self.port))
        self.assertIn("ready_web 0/1", replicas())

        self.inside("ready_web.1", "test -e /data/prepared && touch /www/ready")
        self.await_port("n1", self.port)
        self.becomes(lambda: addresses("ready_web", client_pid), 1)
        self.inside("ready_web.1", "rm /www/ready")
        self.becomes(lambda: addresses("ready_web", client_pid), 0)
        self.assertEqual(self.task_pid("ready_web", "n2"), web_pid)
        self.swarmctl("stack", "rm", "ready")
