"""Firewalls on the nodes: the administrator's rules apply to containers, and clients avoid a node that is cut off."""

import json
import re
import shutil
import socket
import subprocess
import unittest

from harness import IMAGE, ROOT, LabCase, basic, networks, run, slow
from harness.commands import eventually

# Half of all requests would go to the other node, so this many cannot succeed by chance.
REQUESTS = 20
WEB, DATABASE = 8080, 5432
# An address outside of the private ranges, which the test gives to its own namespace.
STRANGER = "192.0.2.9"


class OneWayFirewall(LabCase):
    managers, workers, budget_seconds = 1, 1, 60

    def answering_nodes(self) -> set[str]:
        return {self.page("/hostname") for _ in range(REQUESTS)}

    def test_clients_avoid_a_node_that_sends_but_cannot_receive(self) -> None:
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /etc", "hostname": "{{.Node.Hostname}}"}
        web |= {"ports": [f"{self.port}:80"], "deploy": {"mode": "global"}}

        def pinned(node: str, command: str) -> dict[str, object]:
            deploy = {"placement": {"constraints": [f"node.hostname=={node}"]}}
            return {"image": IMAGE, "init": True, "command": ["sh", "-c", command], "deploy": deploy}

        sender = pinned("n2", "until ping -q -i 0.05 tasks.receiver; do sleep 1; done")
        self.deploy({"services": {"web": web, "sender": sender, "receiver": pinned("n1", "sleep 1d")}})
        self.becomes(self.answering_nodes, {"n1", "n2"})

        self.on("n2", "nft", "table ip wall { chain in { type filter hook input priority 0; udp dport 4789 drop; }; }")
        eventually(
            lambda: self.assertIn("does not answer", self.swarmctl("network", "check", must_succeed=False).output)
        )
        self.becomes(self.answering_nodes, {"n1"})
        self.assertEqual(self.answering_nodes(), {"n1"})

        self.on("n2", "nft", "delete table ip wall")
        self.becomes(self.answering_nodes, {"n1", "n2"})


class Walled:
    """One node, with a task that publishes two ports, and two servers outside. Rules block one of each."""

    managers, workers, budget_seconds = 1, 0, 90

    def setUp(self) -> None:
        super().setUp()
        servers = [self.enterContext(socket.create_server((self.host_address, 0))) for _ in range(2)]
        self.api, self.mail = (server.getsockname()[1] for server in servers)
        run("ip", "address", "replace", STRANGER, "dev", "lo")
        self.sh(f"ip route replace {STRANGER} via {self.host_address}")

    def sh(self, *lines: str) -> str:
        return self.on("n1", "sh", "-ec", "\n".join(lines)).stdout

    def publish(self, database: object = f"{DATABASE}:80") -> str:
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "ports": [f"{WEB}:80", database]}
        return self.deploy({"services": {"web": web}}, "--strict", stack="shop").output

    def admits(self, port: int) -> bool:
        try:
            socket.create_connection((self.bed.address("n1"), port), 1, (STRANGER, 0)).close()
        except OSError:
            return False
        return True

    def lets_out(self, port: int) -> bool:
        container = self.tasks("shop_web")[0]["Status"]["ContainerStatus"]["ContainerID"]
        connect = ["busybox", "nc", "-w", "1", self.host_address, port, "-e", "/bin/busybox", "true"]
        return self.swarmctl("exec", container, *connect, must_succeed=False).status == 0

    def expect(self, database: bool, mail: bool) -> None:
        """Waits until swarmd has nothing left to change, so that a closed port is the result of the final rules."""
        eventually(lambda: self.swarmctl("network", "check"))
        self.becomes(lambda: (self.admits(WEB), self.lets_out(self.api)), (True, True))
        self.becomes(lambda: (self.admits(DATABASE), self.lets_out(self.mail)), (database, mail))

    def advice(self) -> list[str]:
        items = json.loads(self.swarmctl("status", "--json").stdout).get("Advice") or []
        return [item["ID"] for item in items if item["Kind"] == "open-port"]

    def publish_and_close_as_advised(self) -> None:
        said = self.publish()
        self.assertEqual(re.findall(r"Port (\d+)/tcp of shop_web is open on n1", said), [str(DATABASE)], said)
        command = re.findall(r"To close it, run on n1[^:]*: (.*)", said)[0]
        self.becomes(lambda: self.admits(DATABASE), True)
        self.becomes(self.advice, [f"open-port/shop_web:{DATABASE}/tcp"])
        self.assertIn(command, self.swarmctl("status", "--all").stdout)
        self.assertIn(command, self.swarmctl("check", "--security").stdout)
        self.sh(command)
        self.becomes(self.advice, [])
        self.assertNotIn(command, self.swarmctl("check", "--security").stdout)


class RulesOfUfw(Walled, LabCase):
    profile = networks.Ufw((f"{WEB}/tcp", f"{DATABASE}/tcp"))

    def test_routes_count_and_a_denied_port_is_named(self) -> None:
        self.sh(f"ufw route deny in on swarm0 to any port {self.mail}", f"ufw deny {DATABASE}/tcp")
        self.publish_and_close_as_advised()
        self.expect(database=False, mail=False)
        self.sh("ufw default reject routed", "ufw reload")
        self.expect(database=False, mail=False)
        self.assertRegex(self.sh("iptables -S FORWARD"), "swarm0.*\n.*ufw-after-logging-forward")
        self.sh(f"ufw route prepend allow out on swarm0 from 192.0.2.0/24 to any port {DATABASE} proto tcp")
        self.becomes(lambda: self.admits(DATABASE), True)


@basic
class RulesOfNftables(Walled, LabCase):
    def test_rules_count_before_a_catch_all_in_another_chain(self) -> None:
        table = f"""table inet wall {{
            chain refuse {{ limit rate 1/hour log; reject; }}
            chain rules {{ tcp dport {self.mail} jump refuse; jump refuse; }}
            chain forward {{ type filter hook forward priority 0; jump rules; }}
            chain input {{ type filter hook input priority 0; tcp dport {DATABASE} drop; }}
        }}"""
        self.sh(f"nft '{table}'")
        self.publish_and_close_as_advised()
        self.expect(database=False, mail=False)
        self.sh(f"nft 'flush ruleset; {table}'")
        self.expect(database=True, mail=False)


class RulesOfDockerUser(Walled, LabCase):
    def restart(self, order: str) -> None:
        self.kill("n1")
        self.execute(self.lab.swarmctl, "lab", "start", "--dir", self.lab.folder, "n1", SWARM_FIREWALL_ORDER=order)

    def check(self) -> str:
        return self.on("n1", "swarmctl", "check", must_succeed=False).output

    def test_rules_count_unless_the_old_order_is_kept(self) -> None:
        bound = {"published": DATABASE, "target": 80, "mode": "host", "host_ip": self.bed.address("n1")}
        self.assertNotIn("firewall", self.publish(bound))
        self.sh(
            "iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP",
            f"iptables -A DOCKER-USER -s {STRANGER} -p tcp --dport {DATABASE} -j REJECT",
            f"iptables -A FORWARD -p tcp --dport {self.mail} -j REJECT",
        )
        self.expect(database=False, mail=False)
        self.restart("first")
        self.expect(database=True, mail=True)
        # This is how netfilter-persistent brings the rules of 0.6.0 back after each boot.
        self.sh("iptables-save -t filter | iptables-restore")
        self.assertRegex(self.check(), f"DOCKER-USER: .*{DATABASE}.*FORWARD: .*{self.mail}.*\n.*FIREWALL_ORDER=first")
        self.restart("last")
        self.expect(database=False, mail=False)
        self.assertNotIn("FIREWALL_ORDER", self.check())
        # With Docker, this rule for the container's port closes the published one.
        self.becomes(self.advice, [])
        self.sh("iptables -A DOCKER-USER -p tcp --dport 80 -j DROP")
        self.becomes(self.advice, [f"open-port/shop_web:{DATABASE}/tcp"])


@slow
class RulesOfFirewalld(Walled, LabCase):
    profile = networks.Firewalld((f"{WEB}/tcp",))

    def test_policies_count_and_a_denied_port_is_named(self) -> None:
        rule = f"rule family=ipv4 port port={self.mail} protocol=tcp reject"
        settings = ["--add-ingress-zone ANY", "--add-egress-zone ANY", f"--add-rich-rule '{rule}'"]
        self.sh(
            "firewall-cmd --permanent --new-policy mail",
            *(f"firewall-cmd --permanent --policy mail {setting}" for setting in settings),
            "firewall-cmd --reload",
        )
        self.publish_and_close_as_advised()
        self.expect(database=False, mail=False)


@slow
@unittest.skipUnless(shutil.which("dockerd"), "there is no dockerd: make bench-deps")
class RulesOfUfwDocker(Walled, LabCase):
    profile = networks.Ufw((f"{WEB}/tcp", f"{DATABASE}/tcp"))
    budget_seconds = 120

    def load(self, *more: str) -> None:
        """Loads rules like ufw-docker's: private addresses may connect, and nobody else may connect to them."""
        private, deny = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"), "ufw-docker-logging-deny"
        lines = ["*filter", *(f":{chain} - [0:0]" for chain in ("DOCKER-USER", "ufw-user-forward", deny))]
        lines += ["-A DOCKER-USER -j ufw-user-forward", *(f"-A DOCKER-USER -s {net} -j RETURN" for net in private)]
        lines += [*(f"-A DOCKER-USER -d {net} -p tcp --syn -j {deny}" for net in private), *more]
        lines += ["-A DOCKER-USER -j RETURN", f"-A {deny} -m limit -j LOG", f"-A {deny} -j DROP", "COMMIT"]
        text = "\n".join(lines)
        self.sh(f"echo '{text}' | cat /usr/share/ufw/iptables/after.rules - >/etc/ufw/after.rules", "ufw reload")

    def run_dockerd(self) -> None:
        """Starts Docker's daemon on the node, and stops it once it has written its rules."""
        home = "/run/dockerd"
        daemon = f"dockerd --data-root {home}/data --exec-root {home} -p {home}/pid -H unix://{home}/sock -s vfs"
        # The default subnet is also that of the network `bridge`, which `status` would report.
        daemon += " --bip 172.30.0.1/24"
        mounts = "".join(f"mount --mkdir -t tmpfs tmpfs {folder}; " for folder in (home, "/etc/docker", "/opt"))
        command = [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--", "unshare", "-m", "sh", "-ec"]
        process = self.spawn([*command, f"echo $$; {mounts}exec {daemon}"], stderr=subprocess.STDOUT, text=True)
        pid = int(process.stdout.readline())
        self.assertTrue(any("API listen on" in line for line in process.stdout), "dockerd has not started")
        self.sh(f"kill {pid}")
        process.communicate()

    def test_rules_count_after_restarts_of_docker(self) -> None:
        self.load()
        self.sh(f"ufw route allow {WEB}/tcp", f"ufw route deny {self.mail}/tcp")
        self.run_dockerd()
        self.assertIn(f"Port {DATABASE}/tcp of shop_web is open", self.publish())
        self.expect(database=True, mail=False)
        self.load(*re.findall(r"(?m)^    (-A DOCKER-USER .*)", (ROOT / "docs/cluster/firewall.md").read_text()))
        self.expect(database=False, mail=False)
        self.run_dockerd()
        self.expect(database=False, mail=False)
        self.becomes(self.advice, [])
