"""What programs take for granted under Compose: an open pid 1, forwarding, and the machine's name servers."""

import os
import shutil
from functools import partial

from egress import DATABASE, SECRETS, GuardCase

from harness import IMAGE, PYTHON, LabCase

FORWARDING = "/proc/sys/net/ipv4/ip_forward"
# Takes a pid. Prints whether the mount of its executable is read-only, and whether the node has that mount.
EXECUTABLE = """
import os, sys
file = os.open(f"/proc/{sys.argv[1]}/exe", os.O_PATH)
mount = open(f"/proc/self/fdinfo/{file}").read().split("mnt_id:")[1].split()[0]
mounts = [line.split()[0] for line in open("/proc/self/mountinfo")]
print(bool(os.fstatvfs(file).f_flag & os.ST_RDONLY), mount in mounts)
"""
# Takes a pid and a text. Prints whether the process's writable memory has the text.
MEMORY = """
import sys
memory, found = open(f"/proc/{sys.argv[1]}/mem", "rb", 0), False
for place, rights, *_ in map(str.split, open(f"/proc/{sys.argv[1]}/maps")):
    start, end = (int(address, 16) for address in place.split("-"))
    if rights.startswith("rw"):
        memory.seek(start)
        found |= sys.argv[2].encode() in memory.read(end - start)
print(found)
"""


class InitProcess(LabCase):
    at_once, budget_seconds = 2, 20

    def test_the_first_line_of_a_program_can_use_it(self) -> None:
        script = "tr '\\0' '\\n' </proc/1/environ | grep SWIFT >/proc/1/fd/1; exit 7"
        # Swift's runtime would warn of this value.
        variable = "SWIFT_BACKTRACE=enable=yes"
        run = ("run", "--rm", "--init", "--env", variable)
        kinds = (
            "--read-only", "--user=1234", "--userns=required", "--userns=required --user=1234", "--cap-drop=ALL",
            "--security-opt=no-new-privileges", "--privileged", "--tty", "--memory=6m",
        )
        for options in kinds:
            result = self.swarmctl(*run, *options.split(), IMAGE, "sh", "-c", script, must_succeed=False)
            self.assertEqual((result.status, result.output.strip()), (7, variable), options)

    def test_it_has_nothing_of_the_supervisor(self) -> None:
        self.swarmctl("run", "-d", "--init", "--name", self.name, "--env=OWN=known-to-init", IMAGE, "sleep", 999)
        details = self.bed.get(f"/containers/{self.name}/json")
        pid = details["State"]["Pid"]
        links = ("exec", self.name, "sh", "-c", "for link in /proc/1/fd/* /proc/1/cwd; do readlink $link; done")
        expected = ["/dev/null", "pipe", "pipe", "anon_inode", "/"]
        self.becomes(lambda: [link.split(":")[0] for link in self.swarmctl(*links).text.split()], expected)
        self.assertEqual(self.on("n1", PYTHON, "-c", EXECUTABLE, pid).text, "True False")
        # The launch configuration has the container's whole id in many paths.
        for text, is_there in (("known-to-init", "True"), (details["Id"], "False")):
            self.assertEqual(self.on("n1", PYTHON, "-c", MEMORY, pid, text).text, is_there, text)


class PrivateInitProgram(LabCase):
    budget_seconds = 15

    def test_a_user_who_may_not_execute_it_gets_a_closed_init(self) -> None:
        program = shutil.copy(self.programs / "container-init", self.folder)
        os.chmod(program, 0o700)
        self.kill("n1")
        self.bed.control("start", f"--container-init={program}", "n1")
        script = "cat /proc/1/comm /proc/1/environ"
        run = ("run", "--rm", "--init", "--user=1234", "--cap-drop=ALL", IMAGE, "sh", "-c", script)
        self.becomes(lambda: self.swarmctl(*run, must_succeed=False).text, "swarm-init")


class Forwarding(GuardCase):
    workers, at_once, budget_seconds = 0, 3, 30

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        # Containers inherit the node's setting.
        if cls.bed.on("n1", "cat", FORWARDING).strip() != "0":
            raise AssertionError("the lab's node forwards for everybody")

    def test_only_containers_that_manage_their_network_forward(self) -> None:
        for options, value in {
            "--cap-add=NET_RAW": "0",
            "--cap-add=NET_ADMIN": "1",
            "--cap-add=NET_ADMIN --userns=required": "1",
            "--privileged": "1",
            "--cap-add=NET_ADMIN --sysctl=net.ipv4.ip_forward=0": "0",
            "--cap-add=NET_ADMIN --sysctl=net.ipv4.conf.all.forwarding=0": "0",
            "--cap-add=NET_ADMIN --network=host": "0",
        }.items():
            found = self.swarmctl("run", "--rm", *options.split(), IMAGE, "cat", FORWARDING).text
            self.assertEqual(found, value, options)

    def routed(self, subnet: str, routers: dict[str, str | None], clients: dict[str, tuple], **keys: object) -> None:
        """Deploys routers with their rules, and clients with a router and a rule each. A router also has `outer`.

        The router `gateway` states that it forwards.
        """
        places = {key: f"{subnet}.{200 + index}" for index, key in enumerate(routers)}
        services = {}
        for key, rule in routers.items():
            networks = {"inner": {"ipv4_address": places[key]}, "outer": {}}
            services[key] = self.service(rule, cap_add=["NET_ADMIN"], networks=networks)
            if key == "gateway":
                services[key]["sysctls"] = {"net.ipv4.ip_forward": 1}
        for key, (router, rule) in clients.items():
            route = f"busybox ip route replace default via {places[router]}"
            services[key] = self.service(rule, route, cap_add=["NET_ADMIN"], networks=["inner"])
        inner = {"ipam": {"config": [{"subnet": f"{subnet}.0/24"}]}} | keys
        self.deploy({"services": services, "networks": {"inner": inner, "outer": {}}})
        for key in routers:
            # The router's way out is `outer`, so that it sends its clients no redirects.
            script = "set $(busybox ip route | grep src | grep -v $0); busybox ip route replace default via ${1%.*}.1"
            self.swarmctl("exec", f"{self.name}_{key}", "sh", "-ec", script, f"{subnet}.0/24")

    def test_the_rules_of_sender_and_router_hold(self) -> None:
        clients = {"twin": ("free", None), "public": ("free", "public"), "behind": ("strict", None)}
        self.routed("10.88.1", {"free": None, "strict": "public"}, clients | {"most": ("free", "no-metadata")})
        secret = min(SECRETS)
        self.becomes(lambda: self.ask("twin", "198.51.100.7:90", DATABASE, secret), "open open open")
        self.assertEqual(self.ask("behind", "198.51.100.7:90", DATABASE), "open refused")
        self.assertEqual(self.ask("public", "198.51.100.7:90", "twin:90", DATABASE), "open open silent")
        self.assertEqual(self.ask("most", DATABASE, secret), "open silent")
        ports = [self.published(), {"target": 90, "published": self.port + 1000, "protocol": "udp"}]
        self.deploy({"services": {"db": self.service(ports=ports)}}, stack="guarded")
        places = (f"{self.bed.address('n1')}:{port}" for port in (self.port, f"{self.port + 1000}/udp"))
        self.becomes(partial(self.ask, "twin", *places), "refused open")

    def test_an_internal_network_stays_closed(self) -> None:
        self.routed("10.88.2", {"router": None}, {"inside": ("router", None)}, internal=True)
        self.becomes(lambda: self.ask("router", DATABASE, f"10.88.2.200>{DATABASE}"), "open open")
        self.assertEqual(self.ask("inside", "router:90", DATABASE), "open silent")

    def test_a_stated_gateway_passes_traffic_on_under_its_own_rule(self) -> None:
        self.routed("10.88.3", {"gateway": "public"}, {"closed": ("gateway", "none")})
        self.becomes(lambda: self.ask("closed", "198.51.100.7:90", DATABASE), "open refused")

    def test_a_stated_gateway_opens_an_internal_network(self) -> None:
        self.routed("10.88.4", {"gateway": None}, {"inside": ("gateway", None)}, internal=True)
        self.becomes(lambda: self.ask("inside", DATABASE), "open")


class LateNameServers(LabCase):
    budget_seconds = 30

    def test_containers_in_the_hosts_network_follow_the_node(self) -> None:
        def learn(text: str) -> None:
            self.on("n1", "sh", "-c", 'echo "$0" >/etc/resolv.conf', text)

        def files() -> list[str]:
            return [self.swarmctl("exec", name, "cat", "/etc/resolv.conf").text for name in names]

        names = (f"{self.name}_home", "plain", "edited")
        first, second, own = (f"nameserver 127.0.0.{number}" for number in (51, 52, 53))
        learn("# no lease yet")
        home = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "network_mode": "host"}
        self.deploy({"services": {"home": home | {"deploy": {"update_config": {"monitor": "1s"}}}}})
        for name in names[1:]:
            self.swarmctl("run", "-d", "--name", name, "--network=host", IMAGE, "sleep", 999)
        learn(first)
        self.becomes(files, [first] * 3)
        self.swarmctl("exec", "edited", "sh", "-c", f"echo {own} >/etc/resolv.conf")
        learn(second)
        self.becomes(files, [second, second, own])
        self.kill("n1")
        self.start("n1")
        self.becomes(files, [second, second, own])
        self.becomes(lambda: len(self.tasks(names[0])), 1)
        learn(first)
        self.becomes(files, [first, first, own])
