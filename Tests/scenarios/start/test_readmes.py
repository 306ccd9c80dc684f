"""The commands that READMEs give for their compose files: names of containers, and `compose run`."""

import json
from typing import Any

from harness import IMAGE, LabCase, slow
from harness.case import Result
from harness.commands import TIMEOUT_SECONDS

CLIENTS = ("swarmctl", "docker")


def service(node: str = "", who: str = "", **keys: Any) -> dict[str, Any]:
    deploy = {"placement": {"constraints": [f"node.hostname=={node}"] if node else []}}
    command = ["sh", "-c", f"echo {who} | tee /tmp/who; exec sleep 600"]
    return {"image": IMAGE, "init": True, "command": command, "deploy": deploy} | keys


class ReadmeCase(LabCase):
    managers, workers, budget_seconds, at_once = 1, 1, 120, 6

    def ids(self, key: str) -> list[str]:
        return [task["ID"] for task in self.tasks(f"{self.name}_{key}")]

    def begin(self, services: dict[str, Any], stack: str = "", **sections: Any) -> None:
        self.deploy({"services": services} | sections, "--detach", stack=stack)
        self.becomes(lambda: all(self.tasks(f"{stack or self.name}_{key}") for key in services), True)

    def deployer(self, *words: object, **options: Any) -> Result:
        return self.execute(*self.command_of("ann", "swarmctl", *words), **options)


class NamesOfContainers(ReadmeCase):
    def who(self, name: str, client: str = "docker") -> str:
        return self.client(client, "exec", name, "cat", "/tmp/who").text

    def test_four_commands_find_a_task_on_any_node_before_it_is_healthy(self) -> None:
        sick = {"test": "false", "start_period": "1h"}
        names = {"far": "photos_postgres", "near": "near", "full": f"{self.name}_full"}
        services = {key: service("n2", key, container_name=name, healthcheck=sick) for key, name in names.items()}
        services["near"] |= service("n1", "near", network_mode="host")
        self.deploy({"services": services}, "--detach", "--strict")
        for key, name in names.items():
            self.becomes(lambda name=name: self.who(name), key)
            for client in CLIENTS:
                self.assertEqual(self.who(name, client), key)
                self.assertRegex(self.client(client, "logs", name).text, f"{key}$")
                self.assertIn(f"{self.name}_{key}", self.client(client, "inspect", name).stdout)
                self.client(client, "cp", self.write("sent", client + key), f"{name}:/tmp/sent")
                self.client(client, "cp", f"{name}:/tmp/sent", "back")
                self.assertEqual((self.folder / "back").read_text(), client + key)
            self.assertEqual(self.docker("inspect", "-f", "{{.State.Health.Status}}", name).text, "starting")
        for client in CLIENTS:
            self.assertEqual(self.client(client, "inspect", "-f", "{{.Spec.Name}}", names["full"]).text, names["full"])
            self.fails_with(f"service update --force {self.name}_far", self.client, client, "restart", names["far"])
            self.fails_with(f"service scale {self.name}_far=0", self.client, client, "stop", names["far"])

    def test_port_lists_those_of_the_service(self) -> None:
        names = {"here": "shop_back", "whole": f"{self.name}_whole", "away": "shop_front"}
        ports = {key: self.port + 1000 * index for index, key in enumerate(names)}
        server = {"command": "httpd -f -p 81"}
        self.begin({
            key: service("n1" if key == "here" else "n2", container_name=name, ports=[f"{ports[key]}:81"], **server)
            for key, name in names.items()
        })  # fmt: skip
        for key, name in names.items():
            self.assertEqual(self.swarmctl("port", name, "81").text, f"0.0.0.0:{ports[key]}")
            self.assertEqual(self.docker("port", name).text, f"81/tcp -> 0.0.0.0:{ports[key]}")
        container = self.tasks(f"{self.name}_here")[0]["Status"]["ContainerStatus"]["ContainerID"]
        self.assertEqual(self.docker("port", container).text, "")

    def test_other_meanings_come_first_and_two_holders_are_listed(self) -> None:
        other = f"{self.name}x"
        self.begin({"a": service(container_name="twice"), "b": service(who="name", container_name="keyed")})
        self.begin({"keyed": service(who="key", container_name="twice")}, stack=other)
        self.becomes(lambda: self.swarmctl("exec", "keyed", "cat", "/tmp/who", cwd="/").text, "key")
        for words in (("exec", "keyed", "true"), ("logs", "keyed"), ("cp", "keyed:/tmp/who", self.folder / "who")):
            self.assertIn(f"write {self.name}_b for that one", self.swarmctl(*words, cwd="/").stderr)
        self.assertNotIn("container_name", self.swarmctl("exec", f"{other}_keyed", "true").stderr)
        # In a stack's folder, the keys of other stacks do not count.
        self.becomes(lambda: self.who("keyed", "swarmctl"), "name")
        for client in CLIENTS:
            self.fails_with(f"{self.name}_a.1, {other}_keyed.1", self.client, client, "exec", "twice", "true")
        self.docker("run", "--detach", "--init", "--name=twice", IMAGE, *service(who="plain")["command"])
        self.becomes(lambda: self.who("twice"), "plain")

    def test_a_name_comes_and_goes_without_an_update(self) -> None:
        db = service(who="db", network_mode="host")
        self.begin({"db": db})
        before = self.ids("db")
        self.begin({"db": db | {"container_name": "late"}})
        self.becomes(lambda: self.who("late"), "db")
        self.begin({"db": db})
        self.fails_with("No such container", self.docker, "exec", "late", "true")
        self.assertEqual(self.ids("db"), before)
        self.assertNotIn("PreviousSpec", self.bed.get(f"/services/{self.name}_db"))

    def test_a_deployer_neither_takes_nor_sees_the_names_of_others(self) -> None:
        self.bed.enrol("ann", "--deploy", self.name)
        self.swarmctl("stack", "allow", self.name, "--image", IMAGE)
        admins = {"a": service(who="admin", container_name="vault"), "b": service(container_name="hidden")}
        self.begin(admins, stack=f"x{self.name}")
        names = {"a": "vault", "b": "unclaimed", "c": f"{self.name}-own"}
        services = {key: service(who=key, container_name=name) for key, name in names.items()}
        file = self.write("own.yml", {"services": services})
        self.deployer("stack", "deploy", "--detach", "--resolve-image=never", "-c", file, self.name)
        for key, name in names.items():
            self.becomes(lambda name=name: self.deployer("exec", name, "cat", "/tmp/who").text, key)
        self.assertEqual([self.who("vault"), self.who(names["c"])], ["admin", "c"])
        self.fails_with(f"use {self.name}_b.1", self.docker, "exec", "unclaimed", "true")
        for command in ("logs", "restart"):
            self.fails_with("No such container: hidden\n", self.deployer, command, "hidden")

    def test_the_help_fits_a_screen(self) -> None:
        lines = self.swarmctl("--help").text.splitlines()
        self.assertLess(len(lines), 24)
        self.assertLessEqual(max(map(len, lines)), 80)
        self.assertIn("stack", [line.split()[0] for line in lines[:8] if line])
        tree = json.loads(self.execute(self.lab.swarmctl, "--experimental-dump-help").stdout)["command"]
        shown = {part["commandName"] for part in tree["subcommands"] if part["shouldDisplay"]} - {"help"}
        self.assertIn("unlock-key", shown)
        self.assertLessEqual(shown, set(self.swarmctl("help", "--all").stdout.replace(",", "").split()))


class StackRuns(ReadmeCase):
    def words(self, file: dict[str, Any], *words: str) -> tuple[object, ...]:
        path = self.write(f"{self.name}.yml", file)
        return ("stack", "run", "-c", path, "--stack", self.name, "--pull=never", "--rm", *words)

    def run_in(self, file: dict[str, Any], *words: str, **options: Any) -> Result:
        return self.swarmctl(*self.words(file, *words), **{"input": ""} | options)

    def deployed(self) -> list[str]:
        found = self.bed.get("/services", filters={"label": [f"com.docker.stack.namespace={self.name}"]})
        return sorted(one["Spec"]["Name"].removeprefix(f"{self.name}_") for one in found)

    def test_a_set_up_command_precedes_the_first_deployment(self) -> None:
        health = {"test": "wget -qO- 127.0.0.1", "interval": "0.3s", "start_period": "1m"}
        db = service(command=["sh", "-c", "sleep 1; exec httpd -f -h /www"], healthcheck=health)
        keys = {"volumes": ["data:/data"], "secrets": ["key"], "depends_on": {"db": {"condition": "service_healthy"}}}
        file = {"x-swarm-edition": 2027, "volumes": {"data": {}}, "secrets": {"key": {"content": "secret"}}}
        file["services"] = {"db": db, "web": service("n2", **keys), "other": service()}
        result = self.run_in(file, "web", "sh", "-c", "wget -qO- db | tee /data/page; cat /run/secrets/key")
        self.assertEqual(result.stdout.split(), ["hello", "secret"])
        self.assertEqual(self.deployed(), ["db"])
        before = self.ids("db")
        file["services"]["web"] = service(**keys)
        self.assertNotIn("WARNING", self.deploy(file).output)
        self.assertEqual(self.swarmctl("exec", f"{self.name}_web", "cat", "/data/page").text, "hello")
        self.assertEqual(self.ids("db"), before)

    def test_a_service_of_a_profile_finds_the_volumes_and_changes_no_running_service(self) -> None:
        nodes = ("n1", "n2")
        services = {node: service(node, node, volumes=[f"{node}:/tmp"]) for node in nodes}
        file = {"services": services, "volumes": {node: {} for node in nodes}}
        self.begin(**file)
        before = [self.ids(node) for node in nodes]
        services["helper"] = service(profiles=["tools"])
        for node in nodes:
            services[node]["environment"] = ["NEW=yes"]
            keys = {"volumes": [f"{node}:/data"], "depends_on": [node, "helper"], "command": "cat /data/who"}
            services["tool"] = service(profiles=["tools"], **keys)
            result = self.run_in(file, "-q", "tool")
            self.assertEqual(result.output, f"{node}\n")
        self.assertEqual(self.run_in(file, "n2", "sh", "-c", "echo $NEW $(cat /tmp/who)").text, "yes n2")
        self.assertEqual([self.ids(node) for node in nodes], before)
        self.assertEqual(self.deployed(), ["helper", *nodes])

    def test_a_renamed_service_runs_by_its_written_key(self) -> None:
        file = {"services": {"_set.up": service(profiles=["tools"])}}
        self.assertEqual(self.run_in(file, "_set.up", "echo", "ran").text, "ran")

    def test_the_options_of_compose(self) -> None:
        file = {"services": {"db": service(), "web": service(depends_on=["db"])}}
        self.write("in/file", "mounted")
        options = ("--no-deps", "-T", "-e", "A=$b", "-u", "7", "-w/in", "-v", "./in:/in:ro", "--entrypoint", "sh -c")
        script = "echo $A $(id -u) $(cat file) $(cat); exit 9"
        result = self.run_in(file, *options, "web", script, input="piped", must_succeed=False)
        self.assertEqual((result.status, result.text), (9, "$b 7 mounted piped"))
        self.assertEqual(self.deployed(), [])
        self.fails_with("no service wbe: name one of db, web", self.run_in, file, "wbe")
        self.swarmctl("stack", "rm", self.name)

    def test_a_failed_dependency_stops_the_command_until_the_file_is_mended(self) -> None:
        web = service(depends_on={"first": {"condition": "service_completed_successfully"}})
        file = {"services": {"first": service(command=["sh", "-c", "echo no schema; exit 3"]), "web": web}}
        result = self.run_in(file, "web", "echo", "ran", must_succeed=False)
        self.assertEqual((result.status, result.stdout), (125, ""))
        self.assertIn("no schema", result.stderr)
        file["services"]["first"]["command"] = "true"
        self.assertEqual(self.run_in(file, "web", "echo", "ran").text, "ran")

    @slow
    def test_a_missing_folder_is_created_for_the_later_service(self) -> None:
        file = {"services": {"web": service(volumes=["./data:/data"])}}
        self.run_in(file, "web", "sh", "-c", "echo generated >/data/config")
        self.begin(**file)
        self.assertEqual(self.swarmctl("exec", f"{self.name}_web", "cat", "/data/config").text, "generated")

    def test_a_deployer_runs_only_what_it_could_deploy(self) -> None:
        self.bed.enrol("ann", "--deploy", self.name)
        self.swarmctl("stack", "allow", self.name, "--image", IMAGE)
        file = {"services": {"web": service()}}
        self.assertEqual(self.deployer(*self.words(file, "web", "echo", "ran"), input="").text, "ran")
        self.fails_with("may not", self.deployer, *self.words(file, "-v", f"{self.folder}:/host", "web", "true"))

    def test_a_build_that_services_share_is_printed_once(self) -> None:
        self.write("app/Dockerfile", f"FROM {IMAGE}\nRUN echo built >/mark\n")
        built = {"build": "app", "init": True, "command": "sleep 600"}
        file = {"services": dict.fromkeys(("web", "worker", "beat"), built)}
        self.assertEqual(self.deploy(file, "--detach").output.count("RUN echo built"), 1)
        self.write("app/Dockerfile", f"FROM {IMAGE}\nRUN echo changed >/mark\n")
        self.assertEqual(self.run_in(file, "web", "cat", "/mark").text, "changed")

    @slow
    def test_ports_are_published_on_request(self) -> None:
        file = {"services": {"web": service(ports=[f"{self.port}:80"])}}
        for option, port in (("--service-ports", 80), (f"-p{self.port}:81", 81)):
            words = self.words(file, option, "web", "sh", "-c", f"httpd -p {port} -h /www; cat")
            client = self.spawn(self.command("swarmctl", *words))
            self.becomes(self.page, "hello")
            client.communicate(b"", TIMEOUT_SECONDS)
            self.assertEqual(client.returncode, 0)
        self.begin(**file)
        self.assertEqual(self.run_in(file, "web", "echo", "beside").text, "beside")

    @slow
    def test_a_database_keeps_its_only_writer(self) -> None:
        self.docker("tag", IMAGE, "postgres:16")
        folder = "/var/lib/postgresql/data"
        db = service("n1", image="postgres:16", volumes=[f"data:{folder}"], command="postgres")
        file = {"services": {"db": db}, "volumes": {"data": {}}}
        self.run_in(file, "db", "touch", f"{folder}/first")
        self.deploy(file, "--detach")
        file["services"]["twin"] = db | {"profiles": ["tools"]}
        for key in file["services"]:
            self.fails_with(f"scale {self.name}_db=0", self.run_in, file, key, "touch", f"{folder}/second")

    @slow
    def test_a_first_deployment_waits_for_a_command_on_its_database(self) -> None:
        self.docker("tag", IMAGE, "postgres:16")
        db = service("n1", image="postgres:16", volumes=["data:/var/lib/postgresql/data"], command="postgres")
        file = {"services": {"db": db}, "volumes": {"data": {}}}
        words = self.words(file, f"-p{self.port}:80", "db", "sh", "-c", "httpd -h /www; cat")
        client = self.spawn(self.command("swarmctl", *words))
        self.becomes(self.page, "hello")
        self.deploy(file, "--detach")

        def states() -> str:
            return self.swarmctl("service", "ps", "--no-trunc", f"{self.name}_db").text

        self.becomes(lambda: f"{self.name}_db_run-" in states(), True)
        self.assertNotIn("Failed", states())
        client.communicate(b"", TIMEOUT_SECONDS)
        # The image has no server, so a task that starts fails.
        self.becomes(lambda: "Failed" in states(), True)

    @slow
    def test_corrected_files_replace_a_dependency_that_keeps_failing(self) -> None:
        health = {"test": "wget -qO- 127.0.0.1", "interval": "0.3s", "start_period": "1m"}
        db = service(command="httpd -f -h /www", healthcheck=health)
        web = service(depends_on={"db": {"condition": "service_healthy"}})
        self.deploy({"services": {"db": db | {"command": "sh -c 'sleep 4; exit 1'"}}}, "--detach")

        def is_starting_again() -> bool:
            states = self.swarmctl("service", "ps", f"{self.name}_db").text
            return states.count("Failed") > 1 and "Starting" in states

        self.becomes(is_starting_again, True)
        self.assertEqual(self.run_in({"services": {"db": db, "web": web}}, "web", "echo", "done").text, "done")

    @slow
    def test_a_stack_of_the_same_services_is_named(self) -> None:
        services = {"rare": service()}
        self.begin(services)
        path = self.write("unnamed.yml", {"name": f"{self.name}x", "services": services})
        result = self.swarmctl("stack", "run", "-c", path, "--pull=never", "rare", "true", input="")
        self.assertIn(f"add --stack {self.name}\n", result.stderr)
