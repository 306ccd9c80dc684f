"""`init` and `join` end by testing the new node. The commands in their findings mend it."""

import re

from harness import IMAGE, LabCase, Result, eventually, slow
from harness.networks import Firewalld, OneToOneNAT, Ufw, chain, script

JOINED = "This node joined a swarm as a worker.\n"


class Rejoining:
    managers, workers, budget_seconds = 1, 1, 60

    def join_again(self, *options: str) -> Result:
        self.swarmctl("leave", node="n2")
        self.swarmctl("node", "rm", "--force", "n2")
        result = self.on("n2", "swarmctl", "join", *options, self.swarmctl("token", "worker", "-q").text)
        self.assertEqual(result.stdout, JOINED)
        return result


@slow
class NewNodes(Rejoining, LabCase):
    def test_healthy_node_has_no_finding(self) -> None:
        said = self.join_again().stderr
        self.assertRegex(said, r"passed: traffic to and from n1; this machine's firewall; haproxy \d.*; restic \d")
        self.assertNotRegex(said, "warning|note")

    def test_old_programs_are_named_unless_the_check_is_off(self) -> None:
        self.on("n2", "mount", "-t", "tmpfs", "tmpfs", "/usr/local/sbin")
        self.addCleanup(self.on, "n2", "umount", "--lazy", "/usr/local/sbin")
        for name, version in (("haproxy", "HAProxy version 2.4.24"), ("restic", "restic 0.12.1")):
            self.on("n2", "install", self.write(name, f"#!/bin/sh\necho {version}\n"), "/usr/local/sbin")
        self.assertRegex(self.join_again().stderr, "(?s)haproxy has the version 2.4.*restic has the version 0.12")
        self.assertNotIn("haproxy", self.join_again("--no-check").stderr)

    def test_missing_tun_device_is_named_with_its_remedy(self) -> None:
        self.on("n2", "mount", "-t", "tmpfs", "tmpfs", "/dev/net")
        self.addCleanup(self.on, "n2", "umount", "--lazy", "/dev/net")
        advice = "(?s)/dev/net/tun.*modprobe tun"
        self.swarmctl("network", "create", "--driver", "overlay", self.name)
        options = ("--name", self.name, "--network", self.name, "--constraint", "node.hostname==n2", "--init")
        self.swarmctl("service", "create", "--detach", *options, IMAGE, "sleep", "600")
        self.addCleanup(self.swarmctl, "service", "rm", self.name)
        eventually(lambda: self.assertRegex(self.swarmctl("service", "ps", "--no-trunc", self.name).stdout, advice))
        self.assertRegex(self.on("n2", "swarmctl", "check", must_succeed=False).output, advice)

        self.on("n2", "mknod", "/dev/net/tun", "c", "10", "200")
        self.assertNotRegex(self.on("n2", "swarmctl", "check", must_succeed=False).output, advice)
        eventually(lambda: self.assertIn("running", [task["Status"]["State"] for task in self.tasks(self.name)]))

    def test_traffic_that_is_lost_in_either_direction_is_named(self) -> None:
        # The rules are on the other node, so only a measurement finds them.
        for hook in ("input", "output"):
            script(self.bed, "n1", chain("filter", hook, "udp dport 4789 drop"))
            said = self.join_again().stderr
            self.on("n1", "nft", "delete table ip profile")
            self.assertRegex(said, "warning: .* n1.*\n.*ufw allow 4789/udp, or firewall-cmd .*=4789/udp")
            self.assertNotIn("traffic to and from", said)


@slow
class NewNodesBehindUfw(Rejoining, LabCase):
    profile = Ufw(("2377/tcp", "4789/udp"))

    def mend(self, node: str, result: Result, *ports: str) -> None:
        self.assertEqual(re.findall(r": ufw allow (\S+)\n", result.stderr), list(ports))
        script(self.bed, node, *(f"ufw allow {port}" for port in ports))
        self.assertNotIn("firewall", self.on(node, "swarmctl", "check", must_succeed=False).output)

    def test_commands_of_join_open_the_front_door(self) -> None:
        joined = self.join_again()
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "x-http": [{"host": "a.test", "port": 80}]}
        self.deploy({"services": {"web": web}})
        visit = ("curl", "-sfm2", "--noproxy", "*", "-H", "Host: a.test", self.bed.address("n2"))
        self.becomes(lambda: self.on("n2", *visit).text, "hello")
        self.assertNotEqual(self.on("outside", *visit, must_succeed=False).status, 0)
        self.mend("n2", joined, "80/tcp", "443/tcp")
        self.becomes(lambda: self.on("outside", *visit).text, "hello")

    def test_denial_that_would_win_over_the_command_is_named(self) -> None:
        script(self.bed, "n2", "ufw allow 80/tcp", "ufw allow 443/tcp", "ufw insert 1 deny 443")
        joined = self.join_again()
        self.assertIn("ufw delete NUMBER", joined.stderr)
        script(self.bed, "n2", "ufw --force delete 1")
        self.mend("n2", joined, "443/tcp")

    def test_init_names_the_ports_that_it_has_chosen(self) -> None:
        self.swarmctl("leave", "--force")
        result = self.on("n1", "swarmctl", "init", "--listen-addr", "0.0.0.0:2400", "--data-path-port", "4800")
        self.assertNotIn("firewall", result.stdout)
        self.mend("n1", result, "2400/tcp", "4800/udp", "80/tcp", "443/tcp")


@slow
class NewNodesBehindFirewalld(Rejoining, LabCase):
    profile, budget_seconds = Firewalld(("2377/tcp", "4789/udp")), 100

    def test_commands_of_join_open_the_front_door_and_keep_the_published_ports(self) -> None:
        commands = re.findall(r": (firewall-cmd .*)\n", self.join_again().stderr)
        self.assertEqual([re.findall(r"\d+/tcp", command) for command in commands], [["80/tcp"], ["443/tcp"]])
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "ports": [f"{self.port}:80"]}
        self.deploy({"services": {"web": web | {"x-http": [{"host": "a.test", "port": 80}]}}})
        visit = ("curl", "-sfm2", "--noproxy", "*", "-H", "Host: a.test", self.bed.address("n2"))
        self.becomes(lambda: self.on("n2", *visit).text, "hello")
        self.assertNotEqual(self.on("outside", *visit, must_succeed=False).status, 0)
        script(self.bed, "n2", *commands)
        self.assertNotIn("firewall", self.on("n2", "swarmctl", "check", must_succeed=False).output)
        self.becomes(lambda: self.on("outside", *visit).text, "hello")
        self.assertEqual(self.page(node="n2"), "hello")

    def test_containers_reach_other_hosts_again_after_a_reload(self) -> None:
        self.swarmctl("run", "-d", "--init", "--name=caller", IMAGE, "sleep", "1d")
        ping = ("exec", "caller", "ping", "-c1", "-W1", f"{self.lab.prefix}.2")
        self.swarmctl(*ping)
        self.on("n1", "firewall-cmd", "--reload")
        eventually(lambda: self.swarmctl(*ping))

        # In the trusted zone, they need no rule of swarmd.
        self.kill("n1")
        self.addCleanup(self.start, "n1")
        pid = self.on("n1", "pgrep", "-f", "^sleep 1d").text
        ping = ("nsenter", f"--net=/proc/{pid}/ns/net", "busybox", *ping[2:])
        self.on("n1", "firewall-cmd", "--reload")
        self.assertNotEqual(self.on("n1", *ping, must_succeed=False).status, 0)
        self.on("n1", "firewall-cmd", "--permanent", "--zone=trusted", "--add-interface=swarm0")
        self.on("n1", "firewall-cmd", "--reload")
        self.on("n1", *ping)


@slow
class ForgottenPublicAddress(LabCase):
    """A manager behind NAT needs `--advertise-addr`. Each test omits it, and then follows the remedy."""

    workers, profile = 1, OneToOneNAT()

    def found_cluster(self, *options: str) -> None:
        for node in ("n2", "n1"):
            self.swarmctl("leave", "--force", node=node)
        self.swarmctl("init", *options)

    def join(self, role: str, *options: str) -> str:
        return self.on("n2", "swarmctl", "join", *options, self.swarmctl("token", role, "-q").text).stderr

    def test_manager_that_the_leader_does_not_reach(self) -> None:
        self.found_cluster("--advertise-addr", self.bed.address("n1"))
        said = self.join("manager")
        self.swarmctl("node", "demote", "n2")
        self.swarmctl("leave", "--force", node="n2")
        self.assertNotIn("warning", self.join("manager", "--advertise-addr", self.bed.address("n2")))
        state = ("node", "inspect", "self", "--format={{.ManagerStatus.Reachability}}")
        self.becomes(lambda: self.swarmctl(*state, node="n2").text, "reachable")
        self.assertRegex(said, f"warning: .* at {self.profile.address('n2')}\n.*node demote")

    def test_worker_that_reaches_no_advertised_address(self) -> None:
        self.found_cluster()
        said = self.join("worker", "--manager", f"{self.bed.address('n1')}:2377")
        self.kill("n1")
        self.start("n1", "--advertise-addr", self.bed.address("n1"))
        self.becomes(lambda: self.bed.get("/nodes/n1")["ManagerStatus"]["Addr"], f"{self.bed.address('n1')}:2377")
        self.join("worker", "--renew")
        self.bed.wait_for_nodes()
        self.becomes(lambda: "n2: path to n1: direct" in self.swarmctl("network", "check", "--all").stdout, True)
        self.assertRegex(said, "warning: no manager .*\n.*--advertise-addr.*join --renew")
