"""Nodes with the firewall that Docker sets up: it drops forwarded packets, and bridged frames traverse its rules."""

from harness import Result, eventually
from harness.network_checks import SERVER, NetworkCase

# The chains of a dockerd with its default bridge, created with iptables as dockerd does.
CHAINS = """
sysctl -qw net.ipv4.ip_forward=1
iptables -P FORWARD DROP
iptables -N DOCKER-USER 2>/dev/null || iptables -F DOCKER-USER
iptables -N DOCKER 2>/dev/null || iptables -F DOCKER
iptables -F FORWARD
iptables -A DOCKER-USER -j RETURN
iptables -A FORWARD -j DOCKER-USER
iptables -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
iptables -A FORWARD -o docker0 -j DOCKER
iptables -A FORWARD -i docker0 ! -o docker0 -j ACCEPT
iptables -A FORWARD -i docker0 -o docker0 -j ACCEPT
iptables -t nat -N DOCKER 2>/dev/null || iptables -t nat -F DOCKER
iptables -t nat -F PREROUTING
iptables -t nat -A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
"""
FILTER_BRIDGES = """
setting=/proc/sys/net/bridge/bridge-nf-call-iptables
if [ -e $setting ]; then
    echo 1 >$setting
else
    echo "this kernel has no $setting: bridged frames pass no rules of the host, with or without Docker"
fi
"""
REPAIR_SECONDS = 20


class DockerHosts(NetworkCase):
    managers, workers, budget_seconds = 1, 2, 150

    def setUp(self) -> None:
        for node in self.nodes:
            self.script(node, CHAINS + FILTER_BRIDGES)

    def check(self, node: str, **options: bool) -> Result:
        return self.swarmctl("network", "check", node=node, **options)

    def assert_repairs(self, node: str, difference: str, change: str) -> None:
        """`network check` reports what another program's script has changed, and the node then repairs it."""

        def is_reported() -> None:
            self.script(node, change)
            result = self.check(node, must_succeed=False)
            self.assertEqual(result.status, 1, result.output)
            self.assertIn(f"{node}: ", result.stdout)
            self.assertIn(difference, result.stdout)

        # The repair takes a second or two. If it comes before the check, the change is repeated.
        eventually(is_reported)
        eventually(lambda: self.check(node), REPAIR_SECONDS)

    def test_networks_work_with_dockers_forward_drop_policy(self) -> None:
        for node in self.nodes:
            self.assert_repairs(node, "foreign chain", CHAINS)
        rules = {"-P FORWARD DROP", "-A FORWARD -i swarm0 -m comment --comment swarm -j ACCEPT"}
        for node in self.nodes:
            self.becomes(lambda node=node: rules - set(self.script(node, "iptables -S").splitlines()), set())
        self.swarmctl("network", "create", "front")
        self.create_service("web", "--network=front", "--replicas=2", "--init", "--publish=8080:80", *SERVER)
        self.check_port_answers_everywhere(8080)
        self.check_names_lead_to_every_task("front")
        self.check_tasks_reach_outside()
        for node in self.nodes:
            self.await_network_matches(node, provoked="foreign chain")
        self.swarmctl("service", "rm", "web")

    def test_network_drift_is_reported_and_repaired(self) -> None:
        self.create_service("mended", "--replicas=3", "--publish=8081:80", "--init", *SERVER)
        eventually(lambda: self.check("n2"), REPAIR_SECONDS)
        # A foreign rule ahead of ours disables ours.
        self.assert_repairs("n2", "foreign chain", "iptables -I FORWARD -j RETURN")
        flush = "nft flush chain ip swarm prerouting"
        self.assert_repairs("n2", "rules of the host", flush)
        self.assert_repairs(
            "n2", "rules of the node's namespace", f"nsenter --net=/run/swarm/network/node.netns {flush}"
        )
        self.assert_repairs("n2", "swarm0", "ip link delete swarm0")
        self.check_port_answers_everywhere(8081)
        self.swarmctl("service", "rm", "mended")

    def test_leaving_removes_the_nodes_firewall_rules(self) -> None:
        eventually(lambda: self.check("n3"), REPAIR_SECONDS)
        self.on("n3", "swarmctl", "leave")
        self.assertNotIn("swarm0", self.script("n3", "iptables -S"))
        self.assertEqual(self.script("n3", "iptables -S DOCKER-USER"), "-N DOCKER-USER\n-A DOCKER-USER -j RETURN")
        self.refusal("n3", "nft list table ip swarm")
        self.refusal("n3", "ip link show swarm0")
        self.check("n3")
