"""People manage a cluster with the `docker` command, and with Docker's Python library."""

import importlib
import importlib.util
import itertools
import shutil
from typing import Any

from harness import IMAGE, eventually
from harness.apps import AppCase, pinned_to
from harness.case import DOCKER
from harness.distribution import RegistryServer
from harness.network_checks import SLEEPER


class DockerClients(AppCase):
    workers, budget_seconds = 2, 120
    # The machine's own command is usually newer than Debian's.
    docker_program = shutil.which("docker") or DOCKER

    def shown(self, *words: str, template: str) -> str:
        return self.docker(*words, "--format", template).stdout

    def create(self, name: str, *words: str) -> str:
        return self.docker("service", "create", "--no-resolve-image", "--name", name, *words).stdout

    def library(self) -> tuple[Any, Any]:
        """A client of Debian's docker-py, and its class of modes, which spells them in lower case."""
        if not importlib.util.find_spec("docker"):
            self.skipTest("there is no Python module docker: make test-deps")
        docker = importlib.import_module("docker")
        client = docker.DockerClient(self.bed.socket())
        self.addCleanup(client.close)
        return client, docker.types.ServiceMode

    def test_docker_sees_the_engine_and_the_nodes(self) -> None:
        self.assertEqual(self.shown("version", template="{{.Server.APIVersion}} {{.Server.Os}}"), "1.56 linux\n")
        info = self.docker("info").stdout
        self.assert_contains(info, "Swarm: active", "Is Manager: true", "Nodes: 3", "Managers: 1")
        self.assertNotIn("WARNING", info)
        nodes = self.shown("node", "ls", template="{{.Hostname}} {{.Status}} {{.ManagerStatus}}")
        self.assertEqual(sorted(nodes.splitlines()), ["n1 Ready Leader", "n2 Ready ", "n3 Ready "])
        self.assertIn("Hostname:              \tn1", self.docker("node", "inspect", "self", "--pretty").stdout)
        self.docker("node", "update", "--label-add", "zone=eu", "n3")
        self.assertEqual(self.shown("node", "inspect", "n3", template="{{.Spec.Labels.zone}}"), "eu\n")
        self.docker("node", "update", "--label-rm", "zone", "n3")
        token = self.docker("swarm", "join-token", "--quiet", "worker").text
        self.assertRegex(token, "^SWMTKN-1-")
        self.assertIn(f"docker swarm join --token {token}", self.docker("swarm", "join-token", "worker").stdout)
        root = self.docker("swarm", "ca").stdout
        self.assertRegex(root, "^-----BEGIN CERTIFICATE-----")
        self.assertIn("-----BEGIN CERTIFICATE-----", self.docker("swarm", "ca", "--rotate").stdout)
        self.assertNotEqual(self.docker("swarm", "ca").stdout, root)
        self.assertEqual(self.shown("node", "ls", template="{{.TLSStatus}}"), "Ready\n" * 3)
        self.fails_with("last manager", self.docker, "node", "demote", "n1")
        self.fails_with("nobody", self.docker, "node", "inspect", "nobody")
        self.fails_with("already part of a swarm", self.docker, "swarm", "init")
        self.assertEqual(len(self.swarmctl("node", "ls", "-q").text.splitlines()), 3)

    def test_docker_creates_scales_updates_and_removes_a_service(self) -> None:
        def inspect(template: str) -> str:
            return self.shown("service", "inspect", "cli", template=template)

        for node in self.nodes:
            self.swarmctl("image", "tag", IMAGE, "box:2", node=node)
        options = ["--replicas=2", "--update-monitor=500ms", "--rollback-monitor=500ms", "--restart-delay=200ms"]
        created = self.create("cli", *options, "--init", IMAGE, "sh", "-c", "echo speaking; exec sleep 1000")
        self.assert_contains(created, "Service", "converged")
        self.assertEqual(len(self.tasks("cli")), 2)
        self.assertIn("cli 2/2 box:1", self.shown("service", "ls", template="{{.Name}} {{.Replicas}} {{.Image}}"))
        tasks = self.shown("service", "ps", "cli", template="{{.Name}} {{.DesiredState}} {{.CurrentState}}")
        self.assert_contains(tasks, "cli.1 Running Running", "cli.2 Running Running")
        pretty = self.docker("service", "inspect", "--pretty", "cli").stdout
        self.assert_contains(pretty, "Name:\t\tcli", " Replicas:\t2", " Image:\t\tbox:1")

        self.assertIn("converged", self.docker("service", "scale", "cli=3").stdout)
        self.assertEqual(len(self.tasks("cli")), 3)
        change = ["--no-resolve-image", "--image=box:2", "--update-parallelism=0"]
        self.assertIn("converged", self.docker("service", "update", *change, "cli").stdout)
        self.assertEqual(inspect("{{.UpdateStatus.State}}"), "completed\n")
        self.assertEqual(self.docker("service", "update", "--env-add=A=b", "--detach", "cli").stdout, "cli\n")
        self.becomes(lambda: inspect("{{.UpdateStatus.State}}"), "completed\n")
        self.assertIn("converged", self.docker("service", "rollback", "cli").stdout)
        state = inspect("{{.Spec.TaskTemplate.ContainerSpec.Env}} {{.UpdateStatus.State}}")
        self.assertEqual(state, "[] rollback_completed\n")
        self.assertIn("speaking\n", self.docker("service", "logs", "--raw", "cli").stdout)
        # One line of each task.
        self.assertRegex(self.docker("service", "logs", "--tail=1", "cli").stdout, r"\A(.*\| speaking\n){2,}\Z")

        self.assert_contains(self.shown("ps", template="{{.Image}} {{.Names}} {{.State}}"), " cli.", "running")
        again = ["service", "create", "--no-resolve-image", "--detach", "--name=cli", IMAGE]
        self.fails_with("already exists", self.docker, *again)
        self.assertEqual(self.docker("service", "rm", "cli").stdout, "cli\n")
        self.fails_with("no such service: cli", self.docker, "service", "inspect", "cli")

    def test_docker_runs_a_job_to_its_end(self) -> None:
        script = "now() { cut -d ' ' -f 1 /proc/uptime; }; echo begin $SLOT $(now); sleep 1; echo end $SLOT $(now)"
        options = ["--mode=replicated-job", "--replicas=5", "--max-concurrent=2", "--env=SLOT={{.Task.Slot}}"]
        self.assertIn("job complete", self.create("job", *options, IMAGE, "sh", "-c", script))
        listed = self.shown("service", "ls", "--filter=name=job", template="{{.Mode}} {{.Replicas}}")
        self.assertEqual(listed, "replicated job 0/2 (5/5 completed)\n")

        def whole_log() -> list[list[str]]:
            lines = [line.split() for line in self.docker("service", "logs", "--raw", "job").text.splitlines()]
            self.assertEqual([len(line) for line in lines], [3] * 10, lines)
            return lines

        lines = eventually(whole_log)
        self.assertEqual(len({(event, slot) for event, slot, _ in lines}), 10, lines)
        changes = sorted((float(time), 1 if event == "begin" else -1) for event, _, time in lines)
        self.assertEqual(max(itertools.accumulate(change for _, change in changes)), 2, lines)
        self.docker("service", "rm", "job")

        options = ["--no-resolve-image", "--name=hopeless", "--mode=global-job", "--restart-condition=none"]
        failed = self.docker("service", "create", *options, IMAGE, "false", must_succeed=False)
        self.assertNotEqual(failed.status, 0)
        self.assert_contains(failed.stderr, "the job has failed for good", "non-zero exit (1)")
        self.docker("service", "rm", "hopeless")

    def test_docker_reports_a_failed_update(self) -> None:
        self.create(self.name, "--update-monitor=5s", "--restart-delay=200ms", "--init", *SLEEPER)
        self.fails_with("paused", self.docker, "service", "update", "--no-resolve-image", "--args=false", self.name)
        self.assertIn("non-zero exit (1)", self.docker("service", "ps", "--no-trunc", self.name).stdout)
        self.docker("service", "rm", self.name)

    def test_docker_shows_the_retry_time_of_a_rejected_task(self) -> None:
        """The time must fit in the 30 characters of an error that the client shows."""
        self.create(self.name, "--detach", "--restart-delay=10m", "--mount=type=bind,src=/nowhere,dst=/data", *SLEEPER)
        time = r"next attempt at \d\d:\d\d:\d\d UTC"
        eventually(lambda: self.assertRegex(self.docker("service", "ps", self.name).stdout, time))
        self.docker("service", "rm", self.name)

    def test_docker_deploys_stacks(self) -> None:
        self.write("settings", "hello\n")
        web = {"image": IMAGE, "command": "sleep 1000", "init": True, "deploy": {"replicas": 2}}
        web |= {"networks": ["front"], "configs": ["settings"], "secrets": ["key"]}
        file = {"version": "3.8", "services": {"web": web}, "networks": {"front": {}}}
        file |= {"configs": {"settings": {"file": "./settings"}}, "secrets": {"key": {"file": "./settings"}}}

        def deploy() -> str:
            return self.deploy(file, "--detach=false", stack="cli", client="docker").stdout

        self.assertIn("Creating service cli_web", deploy())
        before = self.task_ids("cli_web")
        self.assertEqual(len(before), 2)
        self.assertIn("Updating service cli_web", deploy())
        self.assertEqual(self.task_ids("cli_web"), before)
        self.assertIn("cli 1", self.shown("stack", "ls", template="{{.Name}} {{.Services}}"))
        self.assertIn("cli_web.2", self.shown("stack", "ps", "cli", template="{{.Name}}"))
        self.assertEqual(self.shown("stack", "services", "cli", template="{{.Name}} {{.Replicas}}"), "cli_web 2/2\n")
        removed = self.docker("stack", "rm", "cli").stdout
        for thing in "service cli_web", "secret cli_key", "config cli_settings", "network cli_front":
            self.assertIn(f"Removing {thing}", removed)
        self.assertEqual(self.shown("stack", "ls", template="{{.Name}}"), "")

    def test_docker_manages_networks_secrets_configs_volumes_and_images(self) -> None:
        self.docker("network", "create", "--driver=overlay", "--subnet=10.77.0.0/24", "clinet")
        subnet = self.shown("network", "inspect", "clinet", template="{{(index .IPAM.Config 0).Subnet}}")
        self.assertEqual(subnet, "10.77.0.0/24\n")
        self.docker("network", "create", "bridged")
        networks = self.shown("network", "ls", template="{{.Name}} {{.Driver}} {{.Scope}}")
        self.assert_contains(networks, "clinet overlay swarm", "bridged bridge local")
        for network in "bridged", "clinet":
            self.assertEqual(self.docker("network", "rm", network).stdout, f"{network}\n")

        payload = self.write("payload", "open sesame\n")
        for kind in "secret", "config":
            name = f"cli{kind}"
            self.docker(kind, "create", "--label=a=b", name, payload)
            self.assertIn(f"{name} a=b", self.shown(kind, "ls", template="{{.Name}} {{.Labels}}"))
            self.assertEqual("Data" in self.docker(kind, "inspect", name).stdout, kind == "config", kind)
            self.assertEqual(self.docker(kind, "rm", name).stdout, f"{name}\n")
        self.assertEqual(self.docker("volume", "create", "clivolume").stdout, "clivolume\n")
        self.assertIn("clivolume local", self.shown("volume", "ls", template="{{.Name}} {{.Driver}}"))
        self.assertEqual(self.docker("volume", "rm", "clivolume").stdout, "clivolume\n")
        self.fails_with("no such volume", self.docker, "volume", "rm", "clivolume")

        self.docker("tag", IMAGE, "cli/box:9")
        self.assertIn("cli/box:9", self.shown("images", template="{{.Repository}}:{{.Tag}}"))
        self.assertEqual(self.shown("image", "inspect", "cli/box:9", template="{{.Os}}"), "linux\n")
        self.assertEqual(self.docker("rmi", "cli/box:9").stdout, "Untagged: cli/box:9\n")
        self.fails_with("cli/box:9", self.docker, "image", "inspect", "cli/box:9")
        self.assertEqual(self.docker("run", "--rm", IMAGE, "echo", "here").stdout, "here\n")

    def test_docker_logs_in_and_forwards_the_account(self) -> None:
        host = RegistryServer(type(self), account=("bob", "let-me-in")).host
        image = f"{host}/private:1"
        wrong = self.docker("login", "--username=bob", "--password=wrong", host, must_succeed=False)
        self.assertNotEqual(wrong.status, 0)
        self.assertRegex(wrong.stderr, "unauthorized|authentication")
        self.assertIn("Login Succeeded", self.docker("login", "--username=bob", "--password=let-me-in", host).stdout)
        self.docker("tag", IMAGE, image)
        self.docker("push", image)
        options = ["--with-registry-auth", "--name=private", pinned_to("n3")]
        self.docker("service", "create", *options, image, "sleep", "1000")
        self.assertEqual(self.task_nodes("private"), ["n3"])
        template = "{{.Spec.TaskTemplate.ContainerSpec.Image}}"
        self.assertIn("@sha256:", self.shown("service", "inspect", "private", template=template))
        self.docker("service", "rm", "private")

    def test_library_scales_a_service_which_keeps_its_replicas_on_update(self) -> None:
        client, mode = self.library()
        command, replicas = ["sleep", "1000"], "{{.Spec.Mode.Replicated.Replicas}}"
        client.services.create(IMAGE, command, name=self.name, init=True, mode=mode("replicated", 4))
        self.becomes(lambda: len(self.tasks(self.name)), 4)
        client.services.get(self.name).scale(6)
        self.assertEqual(self.inspect(self.name, replicas), "6")
        self.becomes(lambda: len(self.tasks(self.name)), 6)
        # The library sends no mode here.
        labels = {"Mode": "a", "mode": "b"}
        client.services.get(self.name).update(name=self.name, command=command, init=True, labels=labels)
        self.assertEqual(self.inspect(self.name, replicas + " {{.Spec.Labels.Mode}} {{.Spec.Labels.mode}}"), "6 a b")
        client.services.get(self.name).remove()

    def test_library_creates_a_global_service(self) -> None:
        client, mode = self.library()
        client.services.create(IMAGE, ["sleep", "1000"], name=self.name, init=True, mode=mode("global"))
        self.becomes(lambda: self.task_nodes(self.name), self.nodes)
        self.assertEqual(client.services.get(self.name).attrs["Spec"]["Mode"], {"Global": {}})
        client.services.get(self.name).remove()
