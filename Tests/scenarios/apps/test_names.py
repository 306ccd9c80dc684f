"""Names and host ports as tasks come and go, on three nodes."""

import contextlib
from collections.abc import Iterator

from harness import IMAGE, PYTHON, eventually
from harness.network_checks import CURL, CURL_REFUSED, SERVE, SLEEPER, url
from harness.traffic import TrafficCase

# Answers "hello", and logs the address of each client.
LOGGING_SERVER = (IMAGE, "httpd", "-f", "-vv", "-p", "80", "-h", "/www")
ON_N2 = "--constraint=node.hostname==n2"


class NamesAndPorts(TrafficCase):
    managers, workers, budget_seconds = 1, 2, 150

    def start_askers(self, service: str, network: str) -> dict[str, int]:
        """Starts a container on each node to send lookups from. Returns their pids by node."""
        hostname = f"--hostname={service}-" + "{{.Node.Hostname}}"
        self.create_service(service, "--mode=global", hostname, "--network", network, *SLEEPER)
        return {node: self.task_pid(service, node) for node in self.nodes}

    def all_resolve(self, askers: dict[str, int], name: str, count: int, seconds: float = 30) -> None:
        for node, pid in askers.items():
            self.await_addresses(name, count, node, pid, seconds)

    def test_r3_dead_tasks_address_is_removed_from_dns_on_all_nodes(self) -> None:
        """The task has no successor, so its death alone must change the answers."""
        self.swarmctl("network", "create", "ends")
        options = ("--endpoint-mode=dnsrr", "--replicas=3", "--network=ends", "--restart-condition=none")
        self.create_service("brief", *options, *SLEEPER)
        askers = self.start_askers("ask-ends", "ends")
        # A global service's tasks are found by their host names.
        for node in self.nodes:
            self.all_resolve(askers, f"ask-ends-{node}", 1)
        self.all_resolve(askers, "brief", 3)
        self.on("n3", "kill", "-KILL", self.task_pid("brief", "n3"))
        self.all_resolve(askers, "brief", 2)
        self.all_resolve(askers, "tasks.brief", 2)
        self.swarmctl("service", "rm", "brief", "ask-ends")

    def test_r3_lost_nodes_addresses_are_removed_from_dns(self) -> None:
        """A lost node is detected after three heartbeats (15 s, +10 %). Its daemon stays away, and reports nothing."""
        self.swarmctl("network", "create", "losses")
        options = ("--endpoint-mode=dnsrr", "--mode=global", "--network=losses", "--restart-condition=none")
        self.create_service("spread", *options, *SLEEPER)
        askers = self.start_askers("ask-losses", "losses")
        self.all_resolve(askers, "spread", 3)
        pid = self.task_pid("spread", "n3")
        self.kill("n3")
        self.on("n3", "kill", "-KILL", pid)
        del askers["n3"]
        self.all_resolve(askers, "spread", 2, seconds=60)
        self.start("n3")
        self.bed.wait_for_nodes()
        self.swarmctl("service", "rm", "spread", "ask-losses")

    def test_alias_without_tasks_does_not_resolve_to_another_stack(self) -> None:
        """Two stacks share a network, and both have a `web`."""

        def create(stack: str, service: str, *options: str) -> None:
            label = f"com.docker.stack.namespace={stack}"
            labels = ("--label", label, "--container-label", label)
            self.create_service(f"{stack}_{service}", "--endpoint-mode=dnsrr", *labels, *options, *SLEEPER)

        self.swarmctl("network", "create", "shared")
        for stack in ("prod", "staging"):
            create(stack, "web", "--network=name=shared,alias=web")
        create("staging", "asker", "--network=shared", "--constraint=node.hostname==n3")
        asker = {"n3": self.task_pid("staging_asker", "n3")}
        self.all_resolve(asker, "web", 1)
        self.swarmctl("service", "scale", "staging_web=0")
        self.all_resolve(asker, "web", 0)
        self.becomes(lambda: self.tasks("staging_web"), [])
        # Once the node sees this change, it has received all earlier ones too.
        self.swarmctl("service", "scale", "prod_web=2")
        self.all_resolve(asker, "prod_web", 2)
        self.all_resolve(asker, "web", 0)
        self.swarmctl("service", "rm", "prod_web", "staging_web", "staging_asker")

    def test_dns_answer_that_is_cached_forever_loses_no_request(self) -> None:
        """nginx, HAProxy and Java look a name up once: that address must keep leading to a serving task."""
        web = {
            "image": IMAGE,
            "init": True,
            "command": ["sh", "-c", SERVE],
            "environment": {"VERSION": "${VERSION}"},
            "x-readiness": {"tcp": 80},
            "deploy": {"replicas": 2, "update_config": {"monitor": "500ms"}},
        }
        placement = {"placement": {"constraints": ["node.hostname == n1"]}}
        client = {"image": IMAGE, "init": True, "command": "sleep 1000", "deploy": placement}
        file = {"services": {"web": web, "client": client}}
        self.deploy(file, stack="kept", VERSION="1")
        pid = self.task_pid("kept_client", "n1")
        addresses = self.await_addresses("web", 2, "n1", pid)
        loads = [self.start_peer("n1", "http_client", 80, address, inside=pid) for address in addresses]
        self.deploy(file, stack="kept", VERSION="2")
        for replicas in (1, 3):
            self.swarmctl("service", "scale", f"kept_web={replicas}")
        self.swarmctl("node", "update", "--availability=drain", "n3")
        self.becomes(lambda: [task.node == "n3" for task in self.running_tasks("kept_web")], [False] * 3)
        for load in loads:
            load.program.stop()
        for load in loads:
            load.await_report()
        self.assertEqual(self.resolve("web", "n1", pid), addresses)
        self.swarmctl("node", "update", "--availability=active", "n3")
        self.swarmctl("stack", "rm", "kept")

    def test_single_replica_has_one_address_which_outlasts_scaling(self) -> None:
        """nginx takes two addresses for two servers, and shuns both for 10 s after a request during a restart."""
        self.swarmctl("network", "create", "single")
        self.create_service("only", "--network=single", "--init", IMAGE, "sh", "-c", SERVE)
        askers = self.start_askers("ask-single", "single")
        (address,) = set().union(*(self.await_addresses("only", 1, node, pid) for node, pid in askers.items()))
        self.swarmctl("service", "scale", "only=2")
        both = self.await_addresses("only", 2, "n1", askers["n1"])
        self.assertIn(address, both)
        self.becomes(lambda: self.count_servers(address, "n1", askers["n1"]), 2)
        self.swarmctl("service", "scale", "only=1")
        self.becomes(lambda: self.resolve("only", "n1", askers["n1"]), {address})
        self.becomes(lambda: [self.count_servers(cached, "n1", askers["n1"]) for cached in both], [1, 1])
        self.swarmctl("service", "rm", "only", "ask-single")

    def logs(self, service: str) -> str:
        return self.swarmctl("service", "logs", "--raw", service).output

    def await_client_address(self, service: str) -> None:
        eventually(lambda: self.assertIn(f"{self.bed.address('outside')}]:", self.logs(service)))

    def assert_refuses(self, node: str, port: int) -> None:
        answer = self.attempt("outside", *CURL, url(self.bed.address(node), port))
        self.assertEqual(answer.status, CURL_REFUSED, f"{node}: {answer.output}")

    def test_host_port_answers_only_on_its_node_and_keeps_the_client_address(self) -> None:
        self.create_service("local", "--publish=mode=host,target=80,published=8095", ON_N2, "--init", *LOGGING_SERVER)
        self.await_port("n2", 8095)
        for node in ("n1", "n3"):
            self.assert_refuses(node, 8095)
        self.await_client_address("local")
        self.swarmctl("service", "rm", "local")

    def test_task_that_fails_to_start_releases_its_host_port(self) -> None:
        """The port is free for the next task, and no other error hides the reason for the failed start."""
        options = ("--publish=mode=host,target=80,published=8097", ON_N2)
        self.fails_with("/nope", self.create_service, "wrong", "--restart-condition=none", *options, IMAGE, "/nope")
        self.create_service("right", *options, *LOGGING_SERVER)
        self.await_port("n2", 8097)
        self.swarmctl("service", "rm", "wrong", "right")

    def test_ingress_port_keeps_the_client_address_only_for_local_tasks(self) -> None:
        self.create_service("seen", "--publish=8096:80", ON_N2, "--init", *LOGGING_SERVER)
        self.await_port("n1", 8096)
        self.until("the request is logged", lambda: self.logs("seen"))
        self.assertNotIn(f"{self.bed.address('outside')}]:", self.logs("seen"))
        self.await_port("n2", 8096)
        self.await_client_address("seen")
        self.swarmctl("service", "rm", "seen")

    def test_service_that_keeps_client_addresses_answers_only_on_its_nodes(self) -> None:
        """No node forwards with its own address in place of the client's. The setting replaces no task."""
        label = "swarm.ports.client-address"
        self.fails_with(f'{label} is "yes"', self.create_service, "kept", f"--label={label}=yes", *SLEEPER)
        self.create_service("kept", f"--label={label}=keep", "--publish=8098:80", ON_N2, "--init", *LOGGING_SERVER)
        self.await_port("n2", 8098)
        self.await_client_address("kept")
        for node in ("n1", "n3"):
            self.assert_refuses(node, 8098)
        tasks = [task.id for task in self.task_history("kept")]
        self.update_service("kept", f"--label-rm={label}")
        self.await_port("n1", 8098)
        self.update_service("kept", f"--label-add={label}=keep")
        eventually(lambda: self.assert_refuses("n1", 8098))
        self.assertEqual([task.id for task in self.task_history("kept")], tasks)
        self.swarmctl("service", "rm", "kept")

    @contextlib.contextmanager
    def host_process(self, port: int) -> Iterator[None]:
        """Python's web server listens on a port of n3 during the block."""

        def is_listening() -> bool:
            return self.attempt("n3", "grep", "-q", f": 00000000:{port:04X} .* 0A ", "/proc/net/tcp").status == 0

        server = self.background("n3", PYTHON, "-m", "http.server", "--bind=0.0.0.0", "-d", self.folder, port)
        self.becomes(is_listening, True)
        yield
        server.stop()
        self.becomes(is_listening, False)

    def answer_of_n3(self, port: int) -> str:
        return self.on("outside", *CURL, "-i", url(self.bed.address("n3"), port)).stdout

    def check_of_n3(self) -> str:
        return self.swarmctl("network", "check", node="n3", must_succeed=False).stdout

    def test_host_process_keeps_a_port_that_it_bound_first(self) -> None:
        """Once the service has taken the port over, it is too late."""
        with self.host_process(8099):
            self.create_service("late", "--publish=8099:80", ON_N2, "--init", *LOGGING_SERVER)
            self.await_port("n1", 8099)
            eventually(
                lambda: self.assertIn("port 8099/tcp of this node is in use by python3 (pid", self.check_of_n3())
            )
            self.assertIn("SimpleHTTP", self.answer_of_n3(8099))
        with self.host_process(8099):
            self.assertIn("SimpleHTTP", self.answer_of_n3(8099))
        eventually(lambda: self.assertIn("hello", self.answer_of_n3(8099)), 40)
        with self.host_process(8099):
            self.assertIn("hello", self.answer_of_n3(8099))
            self.assertIn("also listens on it", self.check_of_n3())
        self.swarmctl("service", "rm", "late")

    def test_global_service_also_runs_where_a_host_process_holds_its_port(self) -> None:
        """The other nodes serve the port, and the task on the occupied node is one of their backends."""
        with self.host_process(8100):
            self.await_port("n3", 8100)
            self.create_service("global", "--mode=global", "--publish=8100:80", "--init", *LOGGING_SERVER)
            self.assertEqual({task.node for task in self.running_tasks("global")}, set(self.nodes))
            self.await_port("n1", 8100)
            self.assertIn("SimpleHTTP", self.answer_of_n3(8100))
            owner = "port 8100/tcp of this node is in use by python3 (pid"
            self.assertIn(owner, self.check_of_n3())
            self.assertIn(owner, self.daemon_log("n3"))
        self.swarmctl("service", "rm", "global")
