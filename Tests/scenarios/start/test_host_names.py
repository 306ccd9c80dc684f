"""What files that were written for one machine expect of host names, bridges, LANs and GPUs."""

import os
import re
import unittest
import urllib.request
from typing import Any

from harness import IMAGE, LabCase, slow

AT_HOST_NAME = "set -- $$(hostname -i); exec httpd -f -h /www -p $$1:3000"
NODES = ("n1", "n2")


def server(script: str = AT_HOST_NAME, **keys: Any) -> dict[str, Any]:
    deploy = {"update_config": {"monitor": "100ms"}, "placement": {"constraints": ["node.hostname==n1"]}}
    return {"image": IMAGE, "command": ["sh", "-c", script], "stop_signal": "KILL", "deploy": deploy} | keys


class HostNames(LabCase):
    managers, workers, budget_seconds, at_once = 1, 1, 60, 3

    def inside(self, key: str, script: str) -> str:
        return self.swarmctl("exec", f"{self.name}_{key}.1", "sh", "-c", script).text

    def visit(self, node: str) -> str:
        request = urllib.request.Request(f"http://{self.bed.address(node)}", headers={"Host": f"{self.name}.test"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
            return answer.read().decode().strip()

    def test_route_reaches_a_server_at_its_host_name(self) -> None:
        self.deploy({"services": {"web": server() | {"x-http": {"host": f"{self.name}.test", "port": 3000}}}})
        self.becomes(lambda: [self.visit(node) for node in NODES], ["hello"] * 2)

    @slow
    @unittest.skipUnless(os.path.exists("/usr/bin/node"), "Node.js is not installed")
    def test_node_js_answers_as_next_js_listens(self) -> None:
        program = 'require("http").createServer((_, answer) => answer.end("hello")).listen(3000, process.env.HOSTNAME)'
        ports = [f"{self.port}:3000", {"target": 3000, "published": self.port + 1000, "mode": "host"}]
        web = server(f"exec /usr/bin/node -e '{program}'", volumes=["/usr:/usr:ro"], ports=ports)
        web["x-http"] = {"host": f"{self.name}.test", "port": 3000}
        self.deploy({"services": {"web": web, "other": server()}})
        self.becomes(lambda: [(self.visit(node), self.page(node=node)) for node in NODES], [("hello", "hello")] * 2)
        self.becomes(lambda: self.page(port=self.port + 1000), "hello")
        self.assertEqual(self.inside("other", "wget -qO- web:3000"), "hello")
        self.assertRegex(self.inside("web", "netstat -tln"), r" 10\.[\d.]+:3000 ")

    def test_published_port_reaches_it_and_neighbours_of_other_networks_do_not(self) -> None:
        # The host name is in the internal network, and the default route in the other one.
        script = f"httpd -h /www -p 3001; {AT_HOST_NAME}"
        web = server(script, ports=[f"{self.port}:3000"], networks=["back", "front"])
        services = {"web": web, "other": server(networks=["front"])}
        self.deploy({"services": services, "networks": {"back": {"internal": True}, "front": {}}})
        self.becomes(lambda: [self.page(node=node) for node in NODES], ["hello"] * 2)
        self.becomes(lambda: self.inside("other", "wget -qO- web:3001"), "hello")
        self.assertIn("refused", self.inside("other", "wget -qO- web:3000 2>&1; true"))

    def test_server_at_its_ingress_address_keeps_its_clients(self) -> None:
        script = "set -- $$(tail -n 1 /etc/hosts); exec httpd -f -h /www -p $$1:3000"
        self.deploy({"services": {"web": server(script, ports=[f"{self.port}:3000"])}})
        self.becomes(lambda: self.page(node="n2"), "hello")

    def test_domain_name_completes_the_host_name(self) -> None:
        services = {"mail": server(hostname="mx", domainname="example.test")}
        self.deploy({"services": services, "networks": {"default": {"driver": "bridge"}}}, "--strict")
        names = self.inside("mail", "hostname; hostname -f; cat /proc/sys/kernel/domainname")
        self.assertEqual(names.split(), ["mx", "mx.example.test", "example.test"])

    def test_first_domain_name_waits_for_another_change(self) -> None:
        """Versions before 0.7.0 ignored the key, so the file may be unchanged."""
        self.deploy({"services": {"mail": server(hostname="mx")}})
        mail = server(hostname="mx", domainname="example.test")
        output = self.deploy({"services": {"mail": mail}}).output
        self.assertEqual(self.inside("mail", "hostname -f"), "mx")
        (command,) = re.findall(r"swarmctl (service update .*)", output)
        self.swarmctl(*command.split())
        self.becomes(lambda: self.inside("mail", "hostname -f"), "mx.example.test")

    def test_local_bridge_may_have_a_name(self) -> None:
        option = "com.docker.network.bridge.name=br-mail"
        self.assertIn("swarm0", self.swarmctl("network", "create", "-d", "bridge", "-o", option, self.name).stderr)
        self.swarmctl("run", "--rm", "--network", self.name, IMAGE, "true")


@slow
class AdvisedHardware(LabCase):
    budget_seconds = 60

    def test_advised_commands_create_the_macvlan_network(self) -> None:
        self.on("n1", "ip", "link", "add", "lan0", "up", "type", "bridge")
        ipam = {"config": [{"subnet": "192.0.2.0/24", "ip_range": "192.0.2.128/25"}]}
        lan = {"driver": "macvlan", "driver_opts": {"parent": "lan0"}, "ipam": ipam}
        output = self.deploy({"services": {"web": server()}, "networks": {"default": lan}}, "--dry-run").output
        for command in re.findall(r"`swarmctl (.*?)`", output):
            self.swarmctl(*command.split())
        (name,) = re.findall(r"external: true, name: (.*?)}", output)
        self.deploy({"services": {"web": server()}, "networks": {"default": {"external": True, "name": name}}})
        self.assertEqual(self.bed.get(f"/networks/{name}")["Driver"], "macvlan")
        self.assertRegex(self.swarmctl("exec", f"{self.name}_web.1", "hostname", "-i").text, r"^192\.0\.2\.1\d\d")

    def test_advised_option_declares_the_gpu(self) -> None:
        reserved = {"generic_resources": [{"discrete_resource_spec": {"kind": "gpu", "value": 1}}]}
        self.deploy({"services": {"web": server(deploy={"resources": {"reservations": reserved}})}}, "--detach")

        def advised() -> list[str]:
            tasks = self.swarmctl("service", "ps", "--no-trunc", f"{self.name}_web").text
            return re.findall(r"SWARMD_OPTIONS=(\S+ gpu=)/dev/", tasks)

        self.becomes(advised, ["--generic-resource gpu="])
        self.kill("n1")
        self.start("n1", "--generic-resource", "gpu=/dev/full")
        self.becomes(lambda: len(self.tasks(f"{self.name}_web")), 1)
        # With such a node, `gpus` reserves the resource too.
        self.deploy({"services": {"web": server(gpus="all")}})
        task = self.bed.get(f"/services/{self.name}_web")["Spec"]["TaskTemplate"]
        (resource,) = task["Resources"]["Reservations"]["GenericResources"]
        self.assertEqual(resource, {"DiscreteResourceSpec": {"Kind": "gpu", "Value": 1}})
        self.assertNotIn("HostConfig", task["ContainerSpec"])
