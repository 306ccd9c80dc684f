"""The same first hour in each shape of network. The profile has run `init` and `join`."""

import threading
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from harness import IMAGE, LabCase, networks, slow

# A page begins with its version and node, and fills many packets.
PADDING_BYTES = 30000
SERVE = f"(echo $$V $$NODE; head -c {PADDING_BYTES} /dev/zero) >/www/index.html; exec httpd -f -h /www"
PORT, HOST = 8080, "shop.test"
# So many requests do not miss one of five tasks by chance.
REQUESTS = 200
PAUSE_SECONDS = 0.05


class FirstHour:
    """The tests build on each other."""

    managers, workers, budget_seconds = 1, 2, 100

    def release(self, version: str, replicas: int) -> None:
        web = {"image": IMAGE, "init": True, "command": ["sh", "-c", SERVE], "ports": [f"{PORT}:80"]}
        web |= {"environment": {"V": version, "NODE": "{{.Node.Hostname}}"}, "x-http": [{"host": HOST, "port": 80}]}
        web["deploy"] = {"replicas": replicas, "update_config": {"parallelism": 2, "monitor": "1s"}}
        self.deploy({"services": {"web": web}}, stack="shop")

    def heading(self, page: str) -> str:
        heading, _, padding = page.partition("\n")
        self.assertEqual(len(padding), PADDING_BYTES, heading)
        return heading

    def visit(self, node: str, port: int = PORT) -> str:
        request = urllib.request.Request(f"http://{self.bed.address(node)}:{port}", headers={"Host": HOST})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
            return self.heading(answer.read().decode())

    @contextmanager
    def visitors(self) -> Iterator[list[str]]:
        """Visits the published port and the front door of each entrance. One failed request fails the test."""
        headings, done = [], threading.Event()

        def browse(node: str) -> None:
            while not done.wait(PAUSE_SECONDS):
                headings.extend([self.visit(node), self.visit(node, 80)])

        with ThreadPoolExecutor() as pool:
            visits = [pool.submit(browse, node) for node in self.profile.entrances(self.bed)]
            try:
                yield headings
            finally:
                done.set()
            for visit in visits:
                visit.result()

    def test_deploy_and_scale(self) -> None:
        self.release("v1", 3)
        self.swarmctl("service", "scale", "web=5")
        self.assertEqual(len(self.tasks("shop_web")), 5)
        for node in self.profile.entrances(self.bed):
            headings = set()
            for _ in range(REQUESTS):
                headings.add(self.visit(node))
                if len(headings) == len(self.nodes):
                    break
            self.assertEqual(headings, {f"v1 {other}" for other in self.nodes})

    def test_update_under_load_loses_no_request(self) -> None:
        with self.visitors() as headings:
            self.release("v2", 5)
        self.assertEqual({heading.split()[0] for heading in headings}, {"v1", "v2"})

    def test_exec_reaches_every_node_and_its_task_reaches_all_others(self) -> None:
        tasks = {task["NodeID"]: task for task in self.tasks("shop_web")}.values()
        addresses = [
            attachment["Addresses"][0].split("/")[0]
            for task in tasks
            for attachment in task["NetworksAttachments"]
            if attachment["Network"]["Spec"]["Name"] == "shop_default"
        ]
        text = "".join(f"{number}\n" for number in range(20000))
        fetch = "".join(f"; wget -qO /page {address}; head -n 1 /page >&2" for address in addresses)
        self.assertEqual(len(tasks), len(self.nodes))
        for task in tasks:
            result = self.swarmctl("exec", "-i", f"shop_web.{task['Slot']}", "sh", "-ec", "cat" + fetch, input=text)
            self.assertTrue(result.stdout == text, f"{len(result.stdout)} of {len(text)} bytes came back")
            self.assertCountEqual(result.stderr.splitlines(), [f"v2 {node}" for node in self.nodes])


@slow
class InAPrivateNetwork(FirstHour, LabCase):
    profile = networks.PrivateBesidePublic()


class InThreeClouds(FirstHour, LabCase):
    profile = networks.OneToOneNAT()


@slow
class InTwoHomes(FirstHour, LabCase):
    profile = networks.TwoHomes()


@slow
class BehindUfw(FirstHour, LabCase):
    profile = networks.Ufw()


@slow
class BehindFirewalld(FirstHour, LabCase):
    profile = networks.Firewalld()


class OverANarrowPath(FirstHour, LabCase):
    profile = networks.NarrowPath()


@slow
class OverASlowLossyPath(FirstHour, LabCase):
    profile = networks.SlowLossyPath()
