"""Machines that lack something: a controller, a file, a mount, bridge rules, a wide link, time or memory."""

import json
import socket
from pathlib import Path

from harness import IMAGE, LabCase, eventually, run, slow

IDLE = {"image": IMAGE, "command": "sleep 1d", "stop_signal": "KILL"}
WEB = IDLE | {"command": "httpd -f -h /www"}
ROUTE = {"host": "shop.test", "port": 80, "certificate": "none"}
# A link-local address that the test gives to its own namespace.
PROVIDER = "169.254.200.9"
# The form of the rules in Oracle Cloud's Ubuntu image.
PROVIDERS_RULES = """*filter
:InstanceServices - [0:0]
-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -p tcp -m multiport --dports 80,2377,8080,8081 -j ACCEPT
-A INPUT -j REJECT --reject-with icmp-host-prohibited
-A FORWARD -j REJECT --reject-with icmp-host-prohibited
-A OUTPUT -d 169.254.0.0/16 -j InstanceServices
-A OUTPUT -p tcp --dport 8081 -j REJECT --reject-with tcp-reset
-A InstanceServices -d 169.254.0.2/32 -p tcp -m owner --uid-owner 0 -m tcp --dport 3260 -j ACCEPT
-A InstanceServices -d 169.254.0.0/16 -p udp -m udp -m comment --comment "See the documentation" -j REJECT
-A InstanceServices -d 169.254.0.0/16 -p tcp -m tcp -m comment --comment "See it" -j REJECT --reject-with tcp-reset
COMMIT
"""
# Makes libnftables answer as on a kernel without the bridge family.
NO_BRIDGE_RULES = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
int nft_run_cmd_from_buffer(void *context, const char *text) {
    int (*real)(void *, const char *) = dlsym(RTLD_NEXT, "nft_run_cmd_from_buffer");
    return strstr(text, "table bridge") ? -1 : real(context, text);
}
"""
# Ends its checks as swarmd's timeout does, while the file `busy` exists.
BUSY_HAPROXY = """
#include <signal.h>
#include <string.h>
#include <unistd.h>
int main(int count, char **words) {
    if (!strcmp(words[1], "-c") && !access("/usr/local/sbin/busy", F_OK)) raise(SIGKILL);
    return execv(words[0] = "/usr/sbin/haproxy", words);
}
"""


class MachineCase(LabCase):
    def sh(self, script: str, **options: object) -> str:
        return self.on("n1", "sh", "-ec", script, **options).text

    def listed(self, section: str, kind: str) -> list[str]:
        """The summaries and details of this test's problems or advice."""
        items = json.loads(self.swarmctl("status", "--json", must_succeed=False).stdout).get(section) or []
        own = [item for item in items if item["Kind"] == kind and item.get("Stack") == self.name]
        return [" ".join([item["Summary"], *item["Details"]]) for item in own]

    def restart(self, *options: str) -> None:
        self.kill("n1")
        self.bed.control("start", *options, "n1")
        self.bed.wait_for_nodes()

    def reports(self, shortfall: str) -> None:
        self.becomes(lambda: self.bed.get("/nodes/n1")["Description"].get("Shortfalls"), [shortfall])


class MissingFiles(MachineCase):
    budget_seconds, at_once = 30, 3

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        layers = cls.bed.work / "etc"
        script = f"""mount --mkdir -t tmpfs etc {layers}; cd {layers}; mkdir u w; cp /etc/hosts /etc/resolv.conf u
            mount -t overlay -o lowerdir=/etc,upperdir=u,workdir=w overlay /etc
            rm -f /etc/timezone; ln -sf /usr/share/zoneinfo/Asia/Tokyo /etc/localtime"""
        run(cls.lab.swarmctl, "lab", "exec", "--dir", cls.lab.folder, "n1", "--", "sh", "-ec", script)

    def test_timezone_is_supplied_unless_the_machine_has_one(self) -> None:
        bind = "/etc/timezone:/etc/timezone:ro"
        self.deploy({"services": {"app": IDLE | {"volumes": [bind], "user": "1000"}}})
        self.assertEqual(self.swarmctl("exec", f"{self.name}_app", "cat", "/etc/timezone").text, "Asia/Tokyo")
        plain = ("run", "--rm", "-v", bind, IMAGE, "cat", "/etc/timezone")
        self.assertEqual(self.swarmctl(*plain).text, "Asia/Tokyo")
        self.sh("test ! -e /etc/timezone; echo Europe/Oslo >/etc/timezone")
        self.assertEqual(self.swarmctl(*plain).text, "Europe/Oslo")

    def test_bare_mount_point_is_a_problem_until_the_task_has_the_share(self) -> None:
        options = {"bare": "nofail", "manual": "noauto", "mounted": "defaults"}
        for name, option in options.items():
            self.sh(f"mkdir {self.folder}/{name}; echo 'nas:/a {self.folder}/{name} nfs {option} 0 0' >>/etc/fstab")
        self.sh(f"mount -t tmpfs share {self.folder}/mounted")
        file = {"services": {name: IDLE | {"volumes": [f"{self.folder}/{name}:/media"]} for name in options}}
        self.deploy(file)
        self.becomes(
            lambda: [text.split()[1] for text in self.listed("Problems", "mount-missing")], [f"{self.name}_bare"]
        )
        self.assertEqual(self.swarmctl("status", must_succeed=False).status, 2)
        self.assertIn("bare is in /etc/fstab, but is not mounted", self.deploy(file, "--strict").output)
        # The new line makes the node measure at once.
        self.sh(f"mount -t tmpfs share {self.folder}/bare; echo >>/etc/fstab")
        eventually(lambda: self.assertIn("after the task started", str(self.listed("Problems", "mount-missing"))))
        self.swarmctl("service", "update", "--detach", "--force", f"{self.name}_bare")
        self.becomes(lambda: (self.listed("Problems", "mount-missing"), len(self.tasks(f"{self.name}_bare"))), ([], 1))

    def test_bare_mount_point_below_a_writable_bind_is_advice(self) -> None:
        for name in ("late", "early"):
            share = f"{self.folder}/{name}/films"
            self.sh(f"mkdir -p {share}; echo 'nas:/a {share} nfs nofail 0 0' >>/etc/fstab")
        self.sh(f"mount -t tmpfs share {self.folder}/early/films")
        binds = {"writer": "late:/media", "reader": "late:/media:ro", "served": "early:/media"}
        self.deploy({"services": {name: IDLE | {"volumes": [f"{self.folder}/{bind}"]} for name, bind in binds.items()}})
        self.sh("echo >>/etc/fstab")
        self.becomes(
            lambda: [text.split()[2] for text in self.listed("Advice", "task-shortfall")], [f"{self.name}_writer"]
        )
        self.assertIn("films is in /etc/fstab, but is not mounted", self.listed("Advice", "task-shortfall")[0])
        self.assertEqual(self.listed("Problems", "mount-missing"), [])

    def test_user_namespace_that_a_file_system_refuses_is_named(self) -> None:
        self.sh(f"mount --mkdir -t ramfs ram {self.folder}/ram")
        services = {"odd": IDLE | {"volumes": [f"{self.folder}/ram:/far"]}, "usual": IDLE}
        file = {"x-swarm-edition": 2027, "services": services}
        self.deploy(file)
        self.becomes(lambda: len(self.listed("Advice", "task-shortfall")), 1)
        text = f"{self.name}_odd runs without a user namespace: the node cannot map the owners of /far"
        self.assertIn(text, self.swarmctl("check", "--security").stdout)
        self.assertIn(text, self.deploy(file, "--strict").output)


class ProvidersNetwork(MachineCase):
    budget_seconds = 30

    def fetches(self, url: str) -> bool:
        return self.sh(f"curl -s -m 3 --noproxy '*' '{url}' || true") == "hello"

    def test_ports_answer_although_link_local_addresses_are_refused(self) -> None:
        run("ip", "address", "replace", PROVIDER, "dev", "lo")
        self.sh(f"ip route replace {PROVIDER} via {self.host_address}")
        server = self.enterContext(socket.create_server((PROVIDER, 0)))
        call = f"busybox nc -w 3 {PROVIDER} {server.getsockname()[1]} -e true"
        self.sh(call)
        self.deploy({"services": {"web": WEB | {"ports": ["8080:80", "8081:80"], "x-http": ROUTE}}}, "--detach")
        self.becomes(lambda: self.fetches("127.0.0.1:8081"), True)
        self.sh("iptables-restore", input=PROVIDERS_RULES)
        self.becomes(lambda: (self.fetches("127.0.0.1:8080"), self.fetches("[::1]:8080")), (True, True))
        door = ("timeout", "3", "wget", "-qO-", "--header", "Host: shop.test", f"http://{self.bed.address('n1')}/")
        self.becomes(lambda: self.swarmctl("exec", f"{self.name}_web", "busybox", *door).text, "hello")
        self.assertFalse(self.fetches("127.0.0.1:8081"))
        self.fails_with("refused", self.on, "n1", *call.split())
        # This is how netfilter-persistent brings the rules back after a boot.
        self.sh("iptables-save -t filter | iptables-restore")
        eventually(lambda: self.swarmctl("network", "check"))
        self.assertEqual(self.sh("iptables -S").count("169.254.57.0/30"), 1)

    def test_builds_and_containers_download_on_a_narrow_link(self) -> None:
        self.write("site/big", "x" * 200_000)
        self.spawn(["busybox", "httpd", "-f", "-p", f"{self.host_address}:{self.port}", "-h", "site"])
        eventually(lambda: self.sh(f"busybox nc {self.host_address} {self.port} -e true"))
        self.sh("ip link set eth0 mtu 1400")
        get = f"busybox timeout 20 wget -qO /dev/null http://{self.host_address}:{self.port}/big; exit $?"
        self.swarmctl("run", "--rm", IMAGE, "sh", "-c", get)
        self.write("Dockerfile", f"FROM {IMAGE}\nRUN {get}\n")
        self.swarmctl("build", ".")


class NoMemoryController(MachineCase):
    budget_seconds = 30

    def test_all_commands_name_the_limit_and_its_remedy(self) -> None:
        if not Path("/sys/fs/cgroup/memory").is_mount():
            self.skipTest("only cgroup v1 can hide a controller; the piece package/debian-13-small covers v2")
        self.sh("umount /sys/fs/cgroup/memory")
        self.restart()
        self.reports("memory-limit")
        services = {"app": IDLE | {"mem_limit": "32m"}, "free": IDLE | {"pids_limit": 50}}
        said = [self.deploy({"services": services}, "--strict", "--detach").output]
        self.becomes(lambda: len(self.listed("Advice", "node-shortfall")), 1)
        said += self.listed("Advice", "node-shortfall") + [self.swarmctl("check", "--security").stdout]
        for text in said:
            self.assertIn(f"On n1, {self.name}_app runs without", text)
            self.assertNotIn("_free runs without", text)
        said.append(self.sh("swarmctl check || true"))
        self.swarmctl("leave", "--force")
        init = self.command("swarmctl", "init", "--advertise-addr", self.bed.address("n1"))
        for text in [*said, self.on("n1", *init).stderr]:
            self.assertRegex(text, r"(?s)without a memory limit.*cgroup_enable=memory")


@slow
class NoBridgeRules(MachineCase):
    budget_seconds = 40

    def test_the_editions_rule_steps_back_and_a_stated_one_does_not(self) -> None:
        self.execute("gcc", "-shared", "-fPIC", "-o", "nft.so", "-xc", "-", input=NO_BRIDGE_RULES)
        daemon = self.write(
            "swarmd", f'#!/bin/sh\nLD_PRELOAD={self.folder}/nft.so exec "{self.programs}/swarmd" "$@"\n'
        )
        daemon.chmod(0o755)
        self.restart("--swarmd", str(daemon))
        self.reports("egress-rules")
        said = self.deploy({"x-swarm-edition": 2027, "services": {"web": WEB | {"ports": [f"{self.port}:80"]}}}).output
        self.assertRegex(said, "without the edition's x-egress.*CONFIG_NF_TABLES_BRIDGE")
        self.becomes(self.page, "hello")
        self.deploy({"services": {"db": IDLE}, "networks": {"default": {"internal": True}}}, stack="inner")
        stated = {"x-swarm-edition": 2027, "services": {"app": IDLE | {"x-egress": "no-metadata"}}}
        self.deploy(stated, "--detach", stack="stated")
        eventually(
            lambda: self.assertIn("cannot be enforced", self.swarmctl("stack", "ps", "--no-trunc", "stated").text)
        )
        self.assertEqual((self.tasks("stated_app"), self.page()), ([], "hello"))


@slow
class BusyMachine(MachineCase):
    budget_seconds = 100

    def test_killed_check_of_the_front_door_is_repeated(self) -> None:
        self.execute("gcc", "-o", "haproxy", "-xc", "-", input=BUSY_HAPROXY)
        busy = self.write("busy", "")
        self.sh(f"mount --bind {self.folder} /usr/local/sbin")
        self.deploy({"services": {"web": WEB | {"x-http": ROUTE}}}, "--detach")
        self.becomes(lambda: len(self.tasks(f"{self.name}_web")), 1)
        eventually(lambda: self.assertIn("its configuration", self.swarmctl("http", "ls", must_succeed=False).output))
        busy.unlink()
        self.becomes(lambda: self.bed.request("n1", 80, "/", Host="shop.test").status, 200)

    def test_thrashing_ends_the_hungriest_container_unless_there_is_swap(self) -> None:
        """The node reads made-up figures. The piece package/debian-13-small has a real shortage."""
        if not Path("/proc/pressure/memory").exists():
            self.skipTest("this kernel has no PSI")
        for name, score in (("hungry", 1000), ("modest", 0)):
            self.swarmctl("run", "-d", "--name", name, f"--oom-score-adj={score}", IMAGE, "sleep", "1d")
        figures = "MemTotal: 500000 kB\nMemFree: 4000 kB\nMemAvailable: 4000 kB\nSwapFree: {} kB\n"
        self.write("meminfo", figures.format(900_000))
        self.write("vmstat", "pgmajfault 0\n")
        self.write("memory", "full total=0\n")
        step = 'echo "pgmajfault $i" 1<>vmstat; echo "full total=${i}000" 1<>memory'
        self.spawn(["sh", "-c", f"i=0; while :; do i=$((i + 1000)); {step}; sleep 0.5; done"])
        self.sh(f"for f in meminfo vmstat pressure/memory; do mount --bind {self.folder}/${{f#*/}} /proc/$f; done")

        def running() -> list[bool]:
            return [self.bed.get(f"/containers/{name}/json")["State"]["Running"] for name in ("hungry", "modest")]

        # Half as long again as swarmd waits.
        self.becomes(lambda: int((self.folder / "vmstat").read_text().split()[1]) > 72_000, True)
        self.assertEqual(running(), [True, True])
        self.write("meminfo", figures.format(0))
        self.becomes(running, [False, True])
        self.sh("umount -l /proc/meminfo /proc/vmstat /proc/pressure/memory")
