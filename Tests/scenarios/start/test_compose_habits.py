"""What a file for Compose takes for granted: joinable networks and Docker's addresses."""

from harness import IMAGE, LabCase, Result

SOCKET = "/var/run/docker.sock:/var/run/docker.sock"


def idle(**keys: object) -> dict:
    return {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL"} | keys


def stack(attachable: bool = False, **keys: object) -> dict:
    return {"services": {"app": idle(**keys)}, "networks": {"default": {"attachable": True} if attachable else {}}}


class ComposeHabits(LabCase):
    managers, workers, at_once, budget_seconds = 1, 1, 3, 40

    def job(self, node: str = "n1") -> Result:
        words = "run", "--rm", f"--network={self.name}_default", IMAGE, "nslookup", "-type=a", "app"
        return self.swarmctl(*words, node=node, must_succeed=False)

    def task_ids(self) -> list[str]:
        return [task["ID"] for task in self.tasks(f"{self.name}_app")]

    def test_jobs_join_the_new_network_of_a_runner(self) -> None:
        self.deploy(stack(volumes=[SOCKET]))
        self.assertEqual(self.job().status, 0)
        self.assertNotIn("network", self.deploy(stack(volumes=[SOCKET])).stderr)
        self.assertNotIn("network", self.deploy(stack(), "--detach").stderr)
        closed = stack() | {"networks": {"default": {"attachable": False}}}
        self.assertIn("another value of attachable", self.deploy(closed, "--detach").stderr)

    def test_a_runners_existing_network_is_opened_only_on_request(self) -> None:
        self.swarmctl("network", "create", f"--label=com.docker.stack.namespace={self.name}", f"{self.name}_default")
        self.assertNotIn("network", self.deploy(stack(volumes=[SOCKET])).stderr)
        self.assertIn("write `attachable: true`", self.job().stderr)
        tasks, opened = self.task_ids(), stack(True, volumes=[SOCKET])
        self.assertIn("becomes attachable", self.deploy(opened, "--dry-run").stdout)
        self.assertNotEqual(self.job().status, 0)
        self.assertNotIn("network", self.deploy(opened).stderr)
        self.assertEqual((self.job().status, self.job("n2").status, self.task_ids()), (0, 0, tasks))

    def test_a_deployer_opens_its_own_network(self) -> None:
        self.bed.enrol("ann", "--deploy", self.name)
        for attachable in (False, True):
            words = "stack", "deploy", "--resolve-image=never", "-c", self.write("a.yml", stack(attachable)), self.name
            self.execute(*self.command_of("ann", "swarmctl", *words))
            self.assertEqual(self.job().status == 0, attachable)

    def test_a_link_in_place_of_a_confined_bind_is_not_followed(self) -> None:
        bound, other = self.write("bound", "old"), self.write("other", "longer")
        self.bed.enrol("bob", "--deploy", self.name)
        self.swarmctl("stack", "allow", self.name, "--managers", "--bind", f"{bound}:ro")
        file = stack(volumes=[f"{bound}:/bound:ro"], deploy={"placement": {"constraints": ["node.role == manager"]}})
        words = "stack", "deploy", "--resolve-image=never", "-c", self.write("a.yml", file), self.name
        self.execute(*self.command_of("bob", "swarmctl", *words))
        (task,) = self.tasks(f"{self.name}_app")
        bound.unlink()
        bound.symlink_to(other)
        self.assertEqual(self.bed.get(f"/containers/{task['Status']['ContainerStatus']['ContainerID']}/binds"), [])

    def test_the_network_of_another_stack_stays_closed(self) -> None:
        self.swarmctl("network", "create", "--label=com.docker.stack.namespace=other", f"{self.name}_default")
        self.assertIn("is not changed", self.deploy(stack(True), "--detach").stderr)
        self.assertNotEqual(self.job().status, 0)

    def test_dockers_addresses_get_hints_that_strict_ignores(self) -> None:
        variables = {"DB": "pg://ann:hunter2@172.17.0.1/db", "PROXIES": "172.16.0.0/12"}
        variables["ALL"] = "172.16.0.0/12,10.0.0.0/8"
        said = self.deploy(stack(environment=variables), "--strict", "--detach").stderr
        self.assertRegex(said, "environment.DB .*host-gateway")
        self.assertIn("environment.PROXIES lists a range", said)
        self.assertNotRegex(said, "hunter2|environment.ALL")
        bound = self.deploy(stack(ports=[f"172.17.0.1:{self.port}:80"]), "--dry-run", must_succeed=False)
        self.assertIn("ports has the address 172.17.0.1", bound.stderr)
