"""Checks of a cluster's names, ports and overlay networks, which hold on every kind of host."""

import re
from typing import Any

from .case import IMAGE, Result
from .commands import Fault, eventually
from .hosts import HostCase, in_network_of
from .lab import PYTHON

# The image and command of a container that answers each request with its host name.
SERVE = "mkdir -p /www; hostname > /www/index.html; exec httpd -f -p 80 -h /www"
SERVER = (IMAGE, "sh", "-c", SERVE)
# With VERSION set, it has to load something before it listens.
SLOW_SERVER = (IMAGE, "sh", "-c", f'[ -z "$VERSION" ] || sleep 0.3; {SERVE}')
SLEEPER = (IMAGE, "sleep", "1000")
CURL = ("curl", "-sS", "-m", "2")
# The exit code of curl for a refused connection.
CURL_REFUSED = 7


def url(address: str, port: int = 80) -> str:
    return f"http://[{address}]:{port}/" if ":" in address else f"http://{address}:{port}/"


class NetworkCase(HostCase):
    def create_service(self, name: str, *words: object, **options: Any) -> Result:
        """Waits until the tasks run, unless the words have `--detach`."""
        return self.swarmctl("service", "create", "--no-resolve-image", "--name", name, *words, **options)

    def update_service(self, name: str, *words: object, **options: Any) -> Result:
        return self.swarmctl("service", "update", "--no-resolve-image", *words, name, **options)

    def start_container(self, node: str, name: str, *words: object) -> int:
        """Runs a plain container, and returns its first process in the lab's pid namespace."""
        self.swarmctl("run", "--detach", "--init", "--name", name, *words, node=node)
        return int(self.bed.get(f"/containers/{name}/json", node)["State"]["Pid"])

    def in_container(self, node: str, name: str, script: str, **options: Any) -> Result:
        return self.swarmctl("exec", name, "sh", "-c", script, node=node, **options)

    def resolve(self, name: str, node: str, pid: int | str, kind: str = "A") -> set[str]:
        """The addresses of a name in a container's network namespace. Fails if the resolver does."""
        dig = ("dig", "+time=2", "+tries=1", "+noall", "+answer", "+comments", "@127.0.0.11", name, kind)
        answer = self.on(node, *in_network_of(pid), *dig).stdout
        self.assertRegex(answer, "status: (NOERROR|NXDOMAIN)", f"{name} on {node}")
        return set(re.findall(rf"\sIN\s+{kind}\s+(\S+)", answer))

    def await_addresses(self, name: str, count: int, node: str, pid: int, seconds: float = 30) -> set[str]:
        """Waits until a name has that many addresses in a container's network namespace."""

        def addresses() -> set[str]:
            found = self.resolve(name, node, pid)
            self.assertEqual(len(found), count, f"{name} on {node}: {found}")
            return found

        return set(eventually(addresses, seconds))

    def count_servers(self, address: str, node: str, pid: int) -> int:
        """How many tasks of SERVER answer 16 requests from a container's network namespace. None may fail."""
        ask = f"for i in $(seq 16); do {' '.join(CURL)} '{url(address)}'; done"
        return len(set(self.on(node, *in_network_of(pid), "sh", "-ec", ask).text.splitlines()))

    def port_answers(self, address: str, port: int, host: str = "outside") -> bool:
        """Whether an HTTP server answers a new connection from a host."""
        return self.attempt(host, *CURL, url(address, port)).status == 0

    def await_port(self, node: str, port: int) -> None:
        """Waits until a node's port answers `outside`."""
        eventually(lambda: self.on("outside", *CURL, url(self.bed.address(node), port)))

    def await_network_matches(self, node: str, provoked: str = "") -> None:
        """Waits until `network check` finds no difference. `provoked` is a part of one that the test has caused.

        A check during a change, or while a busy node is slow to answer, may find differences that pass. The periodic
        repair would hide real ones meanwhile, so swarmd must not have repaired anything since its start.
        """

        def repairs() -> list[str]:
            template = "{{range .Repairs}}{{println .Difference}}{{end}}"
            check = self.attempt(node, "swarmctl", "network", "check", "--format", template)
            if check.status != 0:
                raise Fault(self.attempt(node, "swarmctl", "network", "check").output + check.stderr)
            return check.text.splitlines()

        unprovoked = [repair for repair in eventually(repairs) if not (provoked and provoked in repair)]
        self.assertEqual(unprovoked, [], f"{node} had to repair its network")

    def check_port_answers_everywhere(self, port: int) -> None:
        """On every node, from outside and at the node's 127.0.0.1."""
        for node in self.nodes:
            self.await_port(node, port)
            self.on(node, *CURL, url("127.0.0.1", port))

    def check_names_lead_to_every_task(self, network: str) -> None:
        """A name resolves round-robin to the tasks of all nodes."""
        self.create_service("names", "--endpoint-mode=dnsrr", "--network", network, "--replicas=3", "--init", *SERVER)
        self.assertGreater(len({task.node for task in self.running_tasks("names")}), 1, "one node shows nothing")
        ask = "for i in 1 2 3 4 5 6; do wget -q -O - http://names/; done; nslookup tasks.names; echo done"
        self.create_service("client", "--network", network, IMAGE, "sh", "-c", f"{ask}; exec sleep 1000")

        def whole_log() -> str:
            text = self.swarmctl("service", "logs", "--raw", "client").text
            self.assertIn("done", text)
            return text

        text = eventually(whole_log)
        self.assertEqual(len(set(text.splitlines()[:6])), 3, text)
        self.assertEqual(text.count("Name:\ttasks.names"), 3, text)
        self.swarmctl("service", "rm", "client", "names")

    def check_tasks_reach_outside(self) -> None:
        """A host outside the cluster sees each node's address as the source of its tasks' requests."""
        server = self.background("outside", PYTHON, "-u", "-m", "http.server", "-d", self.folder, 8000)
        self.until("the server outside answers", lambda: self.port_answers("127.0.0.1", 8000))
        ask = f"until wget -q -O /dev/null {url(self.bed.address('outside'), 8000)}; do sleep 0.2; done"
        self.create_service("outward", "--mode=global", IMAGE, "sh", "-c", f"{ask}; exec sleep 1000")
        sources = {self.bed.address(node) for node in self.nodes}
        self.becomes(lambda: sources - {line.partition(" ")[0] for line in server.output.splitlines()}, set())
        self.swarmctl("service", "rm", "outward")
        server.stop()

    def check_datagrams_follow_an_update(self, service: str) -> None:
        """The datagrams that a client keeps sending reach a task, and after an update its successor."""

        def has_datagrams(node: str, pid: int) -> bool:
            # The task does not listen, so the kernel counts them as `NoPorts`.
            counters = self.on(node, *in_network_of(pid), "grep", "^Udp: ", "/proc/net/snmp").text.splitlines()
            return int(dict(zip(*map(str.split, counters), strict=True))["NoPorts"]) > 0

        def await_reached(other_than: str = "") -> str:
            def reached() -> list[str]:
                tasks = [task for task in self.running_tasks(service) if task.id != other_than]
                return [task.id for task in tasks if has_datagrams(task.node, task.pid)]

            return str(self.until(f"datagrams arrive at a task of {service}", reached, 15)[0])

        first = await_reached()
        self.update_service(service, "--env-add=VERSION=2")
        await_reached(other_than=first)
