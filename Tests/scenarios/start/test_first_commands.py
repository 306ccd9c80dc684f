"""The README's commands exactly as they are typed, on machines that also have Docker's bridges."""

from harness import IMAGE, Result
from harness.containers import ContainerCase
from harness.network_checks import CURL, url

DEPLOY = "swarmctl stack deploy -c compose.yml"
BRIDGES = {"docker0": "172.17.0.1/16", "br-0123456789ab": "172.18.0.1/16"}
QUICK = "monitor: 100ms"


class FirstCommands(ContainerCase):
    workers, budget_seconds, is_story = 1, 150, True
    lab_options = ("--no-cluster",)

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.project = cls.bed.work / "shop"
        cls.project.mkdir()

    def type(self, line: str, node: str = "n1") -> Result:
        return self.on(node, "sh", "-c", line, cwd=self.project)

    def write_stack(self, port: str, deploy: str = "") -> None:
        (self.project / "compose.yml").write_text(f"""\
services:
  web:
    image: {IMAGE}
    command: [sh, -c, 'echo $$V >/tmp/index.html; exec httpd -f -p 80 -h /tmp']
    stop_grace_period: 0s
    environment: {{V: "${{V:-1}}"}}
    ports: [{port}]
    {deploy and f"deploy: {{{deploy}}}"}
""")

    def answer(self, node: str, port: int) -> str:
        """The page that `outside` gets at a node's port; empty if there is none."""
        return self.attempt("outside", *CURL, url(self.bed.address(node), port)).stdout

    def test_the_four_commands_work_as_typed(self) -> None:
        for node in self.nodes:
            for bridge, address in BRIDGES.items():
                self.script(node, f"ip link add {bridge} up type bridge; ip address add {address} dev {bridge}")
        # A second network is no obstacle for a machine that joins.
        self.script("n2", "ip link add eth9 type veth; ip address add 10.200.0.2/24 dev eth9")
        self.assertIn(f"reach this one at {self.bed.address('n1')}", self.type("swarmctl init").stderr)
        token = self.type("swarmctl token worker -q").text
        self.assertIn(f"at {self.bed.address('n2')}", self.type(f"swarmctl join {token}", "n2").stderr)
        self.write_stack("'8080:80'")
        self.assertIn("shop", self.type(DEPLOY).stderr)
        self.assertIn("shop_web", self.type("swarmctl service scale web=5").stderr)
        nodes = [task.node for task in self.running_tasks("shop_web")]
        self.assertEqual((len(nodes), set(nodes)), (5, {"n1", "n2"}))
        self.assertEqual(self.answer("n2", 8080), "1\n")
        self.type("swarmctl stack rm shop")

    def test_daemons_check_their_invariants(self) -> None:
        self.assertIn("SWARM_CHECK_INVARIANTS is set", self.daemon_log("n1"))

    def check_host_port_through_update_and_rollback(self, deploy: str) -> None:
        self.write_stack("{target: 80, published: 8201, mode: host}", f"{deploy}, rollback_config: {{{QUICK}}}")
        for line, version in (f"V=1 {DEPLOY}", 1), (f"V=2 {DEPLOY}", 2), ("swarmctl service rollback shop_web", 1):
            self.type(line)
            self.becomes(lambda: {self.answer(node, 8201) for node in self.nodes}, {f"{version}\n"})
        self.assertEqual(self.shown_tasks("shop_web", "{{.Error}}"), "")
        self.type("swarmctl stack rm shop")

    def test_global_service_with_a_host_port_is_updated_and_rolled_back(self) -> None:
        self.check_host_port_through_update_and_rollback(f"mode: global, update_config: {{{QUICK}}}")

    def test_replicas_with_a_host_port_are_updated_and_rolled_back(self) -> None:
        self.check_host_port_through_update_and_rollback(f"replicas: 2, update_config: {{{QUICK}}}")

    def test_start_first_with_a_host_port_is_updated_and_rolled_back(self) -> None:
        self.check_host_port_through_update_and_rollback(
            f"mode: global, update_config: {{order: start-first, {QUICK}}}"
        )

    def test_loopback_port_stays_closed_after_a_change_by_dockers_client(self) -> None:
        update = self.command("docker", "service", "update", "-d", "--no-resolve-image", "--env-add=V=2", "shop_web")
        deploy = f"mode: global, update_config: {{{QUICK}}}"
        self.write_stack("'127.0.0.1:8214:80'", deploy)
        self.type(DEPLOY)
        self.execute(*update)
        self.becomes(lambda: self.on("n1", *CURL, url("127.0.0.1", 8214)).stdout, "2\n")
        self.assertEqual(self.answer("n1", 8214), "")
        # swarmctl knows the address, so it removes it by omitting it.
        self.write_stack("{target: 80, published: 8214, mode: host}", deploy)
        self.type(DEPLOY)
        self.becomes(lambda: self.answer("n1", 8214), "1\n")
        self.type("swarmctl stack rm shop")
