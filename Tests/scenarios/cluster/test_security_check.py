"""`swarmctl check --security`: each finding goes when its remedy is applied as printed."""

import json
import re
import shlex

from harness import IMAGE, LabCase

RISKS = {
    "port": ["--publish=8080:80"],
    "hostport": ["--publish=target=53,protocol=udp,mode=host"],
    "privileged": ["--privileged"],
    "capability": ["--cap-add=SYS_ADMIN"],
    "pid": ["--pid=host"],
    "ipc": ["--ipc=host"],
    "network": ["--network=host"],
    "api": ["--mount=type=bind,source=/var/run/docker.sock,target=/the api,readonly"],
    "socket": ["--mount=type=bind,source=/run/other.sock,target=/other"],
}
HARMLESS = [
    "--publish=127.0.0.1:8081:80",
    "--cap-add=NET_ADMIN",
    "--log-driver=syslog",
    "--mount=type=bind,source=/etc/localtime,target=/etc/localtime,readonly",
]


class SecurityCheck(LabCase):
    managers, workers, budget_seconds = 1, 0, 50

    def findings(self) -> dict[str, str]:
        rows = map(json.loads, self.swarmctl("check", "--security", "--format=json").stdout.splitlines())
        return {row["Message"]: row["Remedy"] for row in rows}

    def status(self, *words: str) -> int:
        return self.swarmctl("check", *words, must_succeed=False).status

    def apply_remedy(self, text: str) -> None:
        remedies = [remedy for message, remedy in self.findings().items() if text in message]
        self.assertEqual(len(remedies), 1, f"{text}: {remedies}")
        for command in remedies[0].rpartition(": ")[2].split(" && "):
            self.swarmctl(*shlex.split(command)[1:])

    def test_remedies_end_their_findings(self) -> None:
        self.assertEqual(self.status("--security", "--strict"), 0)
        self.assertEqual((self.status("--security", "--state=/x"), self.status("--context=x")), (64, 64))
        for name, options in (RISKS | {"harmless": HARMLESS}).items():
            self.swarmctl("service", "create", "--detach", "--replicas=0", "--name", name, *options, IMAGE)
        self.swarmctl("user", "add", "ada", "--view=*")
        self.swarmctl("update", "--isolate-ingress=false", "--apparmor=false")
        self.assertEqual(self.status("--security", "--strict"), 1)
        self.assertIn("5 subjects checked: 20 warnings, 4 notes", self.swarmctl("check", "--security").stdout)
        services = [f"service {name}{' publishes' if 'port' in name else ''}" for name in RISKS]
        for text in [*services, "user ada", "ingress", "AppArmor", "not locked"]:
            self.apply_remedy(text)
            self.assertNotIn(text, "\n".join(self.findings()))
        self.swarmctl("service", "rm", *RISKS)
        self.apply_remedy("no user namespace, no limit on processes, open metadata service: harmless")
        self.swarmctl("service", "update", "--detach", "--cap-add=SYS_NICE", "harmless")
        self.apply_remedy("gets no user namespace")

        plain = {"image": IMAGE, "deploy": {"replicas": 0}, "configs": ["page"], "volumes": ["data:/data"]}
        risky = {"volumes": ["/etc:/a:ro", "top:/b"], "devices": ["/dev/kmsg"], "security_opt": ["seccomp=unconfined"]}
        top = {"driver_opts": {"type": "none", "o": "bind", "device": "/"}}
        rest = {"configs": {"page": {"content": "text"}}, "volumes": {"data": None, "top": top}}
        self.deploy({"services": {"web": plain | risky}} | rest, stack="shop")
        self.assertEqual(sum("compose file of shop" in remedy for remedy in self.findings().values()), 5)
        self.deploy({"services": {"web": plain}} | rest, "--allow-loss", stack="shop")

        self.swarmctl("user", "update", "ada", "--deploy-add=shop")
        self.apply_remedy("deployers of shop")
        port = {"target": 80, "published": 8082, "x-allow": ["203.0.113.0/24"]}
        inner = {"image": IMAGE, "deploy": {"replicas": 0}, "networks": ["back"], "x-swarm-defaults": False}
        stack = {"web": plain, "db": inner, "cache": inner, "door": inner | {"ports": [port]}}
        rest |= {"services": stack, "networks": {"back": {"internal": True}}}
        self.deploy(rest, stack="shop")
        found = self.findings()
        self.assertIn("no user namespace, no limit on processes: shop_cache, shop_db", found)
        self.assertIn("no user namespace, no limit on processes, a way out of internal networks: shop_door", found)
        for message, remedy in found.items():
            for key in re.findall(r"shop_(\w+)", message):
                stack[key] = stack[key] | dict(re.findall(r"`(\S+): (\S+)`", remedy))
        self.deploy(rest, stack="shop")
        self.deploy({"services": {"web": {"image": IMAGE, "deploy": {"replicas": 0}}}}, "--edition=2027")

        # Only this note stays, because a cluster always has join tokens.
        tokens = {role: self.swarmctl("token", role, "-q").stdout for role in ("worker", "manager")}
        self.apply_remedy("join tokens")
        for role, token in tokens.items():
            self.assertNotEqual(self.swarmctl("token", role, "-q").stdout, token)
        self.assertEqual(len(self.findings()), 1)
