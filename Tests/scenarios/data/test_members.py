"""Members of clustered software find each other before they are healthy, and keep their addresses and a majority."""

from typing import Any

from harness import IMAGE, LabCase, basic, run, slow

SERVE = "hostname >/tmp/index.html; exec httpd -f -h /tmp"


def member(check: str = "", **keys: Any) -> dict[str, Any]:
    service = {
        "image": IMAGE,
        "init": True,
        "command": ["sh", "-c", SERVE],
        "stop_grace_period": "0s",
        "deploy": {"update_config": {"monitor": "1s"}} | keys.pop("deploy", {}),
    }
    if check:
        service["healthcheck"] = {"test": check, "interval": "1s", "start_period": "5m"}
    return service | keys


def needs(*names: str) -> str:
    """A health check that passes for good once each of the names has answered."""
    asks = [
        f"{{ [ -e /tmp/{name} ] || {{ wget -qO- {name} && touch /tmp/{name}; }}; }}"
        for name in names
    ]
    return " && ".join(asks)


class MemberCase(LabCase):
    managers, workers = 1, 1

    def inside(self, task: str, script: str) -> str:
        command = ("exec", f"{self.name}_{task}", "sh", "-c", script)
        return self.swarmctl(*command, must_succeed=False).text

    def ids(self, key: str) -> set[str]:
        return {task["ID"] for task in self.tasks(f"{self.name}_{key}")}


@basic
class MemberNames(MemberCase):
    budget_seconds, at_once = 60, 4

    def aliases(self, key: str) -> list[str]:
        return self.bed.get(f"/services/{self.name}_{key}")["Spec"]["TaskTemplate"]["Networks"][0]["Aliases"]

    def test_members_whose_checks_need_each_other_become_healthy(self) -> None:
        services = {
            "slots": member(
                needs("m1", "m2"), hostname="m{{.Task.Slot}}", deploy={"replicas": 2}
            ),
            "a": member(needs("b"), hostname="a"),
            "b": member(needs("a"), deploy={"endpoint_mode": "vip"}),
            "own": member(needs("own"), deploy={"endpoint_mode": "dnsrr"}),
        }
        self.deploy({"services": services})

    def test_only_unready_tasks_reach_an_unready_service(self) -> None:
        services = {"db": member("test -e /tmp/ready", hostname="m1"), "app": member()}
        self.deploy({"services": services}, "--detach")
        self.becomes(lambda: self.inside("db.1", "wget -qO- db"), "m1")
        self.becomes(lambda: self.inside("app.1", "wget -qO- m1"), "m1")
        self.assertEqual(self.inside("app.1", "wget -qO- db || echo no"), "no")
        self.assertEqual(self.inside("app.1", "wget -qO- tasks.db || echo no"), "no")
        self.inside("db.1", "touch /tmp/ready")
        self.becomes(lambda: self.inside("app.1", "wget -qO- db"), "m1")
        first = "for i in $(seq 12); do nslookup -type=a db | grep -A1 -m1 ^Name; done"
        self.assertEqual(self.inside("app.1", f"{first} | sort -u | grep -c Addr"), "1")

    def test_a_ready_member_of_a_quorum_reaches_an_unready_one(self) -> None:
        quorum = {"x-quorum": "trio"}
        services = {
            "a": member(**quorum),
            "b": member("false", hostname="b", **quorum),
            "c": member("false", hostname="c", deploy={"endpoint_mode": "dnsrr"}, **quorum),
            "app": member(),
        }
        self.deploy({"services": services}, "--detach")
        self.becomes(lambda: len(self.ids("a") | self.ids("app")), 2)
        ask = "echo $(wget -qO- b || echo no; wget -qO- c || echo no)"
        self.becomes(lambda: self.inside("a.1", ask), "b c")
        self.becomes(lambda: self.inside("app.1", ask), "no no")

    def test_a_host_name_resolves_until_its_task_has_ended(self) -> None:
        hook = {"command": ["sh", "-c", "touch /tmp/bye; sleep 100"]}
        db = member(hostname="m1", pre_stop=[hook], stop_grace_period="100s")
        self.deploy({"services": {"db": db, "app": member()}})
        self.swarmctl("service", "scale", "--detach", f"{self.name}_db=0")
        answer = "wget -qO- m1/bye && echo stopping"
        self.becomes(lambda: self.inside("app.1", answer), "stopping")

    def test_a_container_name_is_added_without_replacing_the_task(self) -> None:
        db = member(hostname="m1", deploy={"endpoint_mode": "dnsrr"})
        self.deploy({"services": {"db": db}})
        before = self.ids("db")
        file = {"services": {"db": db | {"container_name": "shop-db"}}}
        self.assertIn("Adding the name shop-db", self.deploy(file).stdout)
        self.becomes(lambda: self.inside("db.1", "wget -qO- shop-db"), "m1")
        self.assertNotIn("Adding", self.deploy(file).stdout)
        self.assertEqual(self.ids("db"), before)
        self.deploy(file, client="docker")
        self.assertEqual(self.aliases("db"), ["db", "shop-db"])

    def test_a_removed_or_renamed_alias_ends_without_replacing_the_task(self) -> None:
        def file(*aliases: str) -> dict[str, Any]:
            return {"services": {"db": member(hostname="m1", networks={"default": {"aliases": aliases}})}}

        def answering() -> list[str]:
            names = "a b c tasks.a tasks.b tasks.c"
            return self.inside("db.1", f"for n in {names}; do timeout 1 wget -qO/dev/null $n && echo $n; done").split()

        self.deploy(file("a", "b"))
        before = self.ids("db")
        for alias in "bc":
            self.deploy(file(alias))
            self.becomes(answering, [alias, f"tasks.{alias}"])
            self.assertEqual(self.ids("db"), before)

    def test_a_container_name_outlasts_a_client_that_ignores_it(self) -> None:
        file = {"services": {"db": member(container_name="shop-db")}}
        self.deploy(file, "--detach")
        for _ in range(2):
            self.assertIn("keeps its container_name", self.deploy(file, client="docker").output)
            self.assertEqual(self.aliases("db"), ["db", "shop-db"])
        self.deploy({"services": {"db": member()}}, "--detach")
        self.assertEqual(self.aliases("db"), ["db"])

        self.deploy(file, "--detach")
        self.docker("service", "update", "--detach", "--label-rm=swarm.stack.container-name", f"{self.name}_db")
        self.deploy(file, client="docker")
        self.assertEqual(self.aliases("db"), ["db"])

    def test_a_container_on_another_node_keeps_its_names(self) -> None:
        self.swarmctl("network", "create", "--attachable", self.name)
        options = ("--detach", "--init", "--name=plain", "--network-alias=also", f"--network={self.name}")
        self.docker("run", *options, IMAGE, "sleep", "600", node="n2")
        services = {key: member(container_name=name) for key, name in {"a": "Plain", "b": "also", "c": "free"}.items()}
        file = {"services": services, "networks": {"default": {"external": True, "name": self.name}}}
        self.assertEqual(self.deploy(file, "--detach").stderr.count("a container has that name"), 2)
        self.assertEqual([self.aliases(key) for key in "abc"], [["a"], ["b"], ["c", "free"]])


class WaitLoops(MemberCase):
    """Applications that wait for their database, and members with different images that wait for each other."""

    workers, budget_seconds, at_once = 0, 120, 5
    OTHER, DATABASE = "other:1", "postgres:16"

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        context = cls.bed.work / "image"
        context.mkdir()
        for image in (cls.OTHER, cls.DATABASE):
            (context / "Dockerfile").write_text(f"FROM {IMAGE}\nENV NAME={image}\nCMD {SERVE}")
            cls.lab.on("n1", "build", "-q", "-t", image, str(context))

    def application(self, **keys: Any) -> dict[str, Any]:
        loop = "until nc -w 2 db 80 -e true; do sleep 0.5; done; touch /tmp/up"
        return member("test -e /tmp/up", command=["sh", "-c", f"httpd -h /www; {loop}; exec sleep 1d"], **keys)

    def assert_waits_for_the_database(self) -> None:
        # These answers show that the node knows of both tasks.
        self.becomes(lambda: self.inside("db.1", "wget -qO- db"), "m1")
        self.becomes(lambda: self.inside("app.1", "wget -qO- app"), "hello")
        self.assertEqual(self.inside("app.1", "wget -qO- db || wget -qO- tasks.db || ls /tmp/up || echo no"), "no")
        self.inside("db.1", "touch /tmp/ready")
        self.becomes(lambda: len(self.ids("app")), 1)

    def test_an_application_waits_for_a_healthy_database(self) -> None:
        db = member("test -e /tmp/ready", hostname="m1", image=self.OTHER)
        self.deploy({"services": {"db": db, "app": self.application()}}, "--detach")
        self.assert_waits_for_the_database()

    def test_so_does_one_with_the_same_image_that_depends_on_it(self) -> None:
        db = member("test -e /tmp/ready", hostname="m1", deploy={"endpoint_mode": "dnsrr"})
        self.deploy({"services": {"db": db, "app": self.application(depends_on=["db"])}}, "--detach")
        self.assert_waits_for_the_database()

    def test_a_quorum_of_different_images_forms(self) -> None:
        quorum = {"x-quorum": "pair"}
        services = {"a": member(needs("b"), **quorum), "b": member(needs("a"), image=self.OTHER, **quorum)}
        self.deploy({"services": services}, "--timeout=55s")

    def test_a_deadlock_ends_after_a_failed_health_check(self) -> None:
        a = member(needs("b"), deploy={"restart_policy": {"delay": "1s"}})
        a["healthcheck"]["start_period"] = "5s"
        self.deploy({"services": {"a": a, "b": member(needs("a"), image=self.OTHER)}}, "--detach")
        self.becomes(lambda: len(self.ids("a") | self.ids("b")), 2, seconds=55)

    @slow
    def test_a_deadlock_ends_after_a_minute_but_the_wait_for_a_known_database_does_not(self) -> None:
        db = member("test -e /tmp/ready", hostname="m1", image=self.DATABASE)
        del db["command"]
        services = {"db": db, "app": self.application()}
        self.deploy({"services": services}, "--detach")
        self.becomes(lambda: self.inside("app.1", "wget -qO- app && wget -qO- m1").split(), ["hello", "m1"])
        pair = {"a": member(needs("b")), "b": member(needs("a"), image=self.OTHER, deploy={"endpoint_mode": "dnsrr"})}
        self.deploy({"services": pair}, stack=f"{self.name}-pair")
        self.assert_waits_for_the_database()


class StickyMembers(MemberCase):
    budget_seconds = 60

    def test_members_keep_their_addresses_and_a_drain_waits_for_the_absent_one(
        self,
    ) -> None:
        service = f"{self.name}_db"
        db = member(
            hostname="m{{.Task.Slot}}",
            volumes=["data:/data"],
            deploy={"replicas": 2},
            **{"x-sticky": True},
        )
        volumes = {"data": {"name": "{{.Service.Name}}-{{.Task.Slot}}"}}
        self.deploy({"services": {"db": db}, "volumes": volumes})
        addresses = [self.inside(f"db.{slot}", "hostname -i") for slot in (1, 2)]

        def assert_peers_answer() -> None:
            self.becomes(lambda: self.inside("db.2", f"wget -qO- {addresses[0]}"), "m1")
            self.becomes(lambda: self.inside("db.1", f"wget -qO- {addresses[1]}"), "m2")

        before = self.ids("db")
        self.swarmctl("service", "update", "--force", service)
        self.assertFalse(self.ids("db") & before)
        assert_peers_answer()

        drained = self.swarmctl("node", "drain", "n1", "n2")
        self.assertRegex(drained.stderr, f"delayed, .*: {service} ")
        self.becomes(lambda: len(self.tasks(service)), 1)
        (last,) = self.tasks(service)
        absent = 3 - last["Slot"]
        self.assertIn(f"waits to stop {service}", self.swarmctl("status", must_succeed=False).stdout)
        lookup = f"nslookup -type=a m{absent} | tail -n +3"
        self.assertIn(addresses[absent - 1], self.inside(f"db.{last['Slot']}", lookup))
        nodes = {node["ID"] for node in self.bed.get("/nodes")}
        (other,) = nodes - {last["NodeID"]}
        # The drain of the last member's node goes on only when the other member is back.
        self.swarmctl("node", "activate", other)
        self.becomes(lambda: [task["NodeID"] for task in self.tasks(service)], [other])
        self.assertNotIn("waits to stop", self.swarmctl("status", must_succeed=False).stdout)
        self.swarmctl("node", "activate", last["NodeID"])
        assert_peers_answer()


@basic
class Quorums(MemberCase):
    budget_seconds = 90

    def message(self, key: str) -> str:
        return self.bed.get(f"/services/{self.name}_{key}").get("UpdateStatus", {}).get("Message", "")

    def serving(self) -> int:
        return sum(len(self.ids(key)) for key in "abc")

    def assert_updated_in_turn(self) -> None:
        for waiting in (2, 1, 0):
            self.becomes(lambda: sum("other members of trio" in self.message(key) for key in "abc"), waiting)
            self.becomes(self.serving, 2)
            (key,) = [key for key in "abc" if not self.ids(key)]
            self.becomes(lambda key=key: self.inside(f"{key}.1", "touch /tmp/ready") or len(self.ids(key)), 1)

    def test_members_whose_volumes_get_new_options_stop_one_at_a_time(self) -> None:
        def file(check: str, size: str) -> dict[str, Any]:
            options = {"type": "tmpfs", "device": "tmpfs", "o": f"size={size}"}
            return {
                "services": {key: member(check, volumes=[f"{key}:/data"], **{"x-quorum": "trio"}) for key in "abc"},
                "volumes": {key: {"driver_opts": options} for key in "abc"},
            }

        self.deploy(file("true", "1m"))
        self.deploy(file("test -e /tmp/ready", "2m"), "--detach")
        self.assert_updated_in_turn()
        self.swarmctl("stack", "rm", self.name)

    def test_members_do_not_stop_together_to_swap_their_ports(self) -> None:
        def file(**ports: int) -> dict[str, Any]:
            quorum = {"x-quorum": "pair"}
            return {"services": {key: member(hostname=key, ports=[f"{ports[key]}:80"], **quorum) for key in ports}}

        def answers() -> list[str]:
            address = self.bed.get("/nodes/n1")["Status"]["Addr"]
            return [self.inside("a.1", f"timeout 2 wget -qO- {address}:{port}") for port in (8081, 8082)]

        self.deploy(file(a=8081, b=8082))
        before = self.ids("a") | self.ids("b")
        self.assertIn("a free port first", self.deploy(file(a=8082, b=8081), must_succeed=False).output)
        self.assertEqual(self.ids("a") | self.ids("b"), before)
        self.becomes(answers, ["a", "b"])
        self.deploy(file(a=8081, b=8083))
        self.deploy(file(a=8082, b=8083))
        self.deploy(file(a=8082, b=8081))
        self.becomes(answers, ["b", "a"])
        self.swarmctl("stack", "rm", self.name)

    def test_members_that_are_a_service_each_stop_one_at_a_time(self) -> None:
        def file(check: str) -> dict[str, Any]:
            place = {"placement": {"constraints": ["node.role==worker"], "max_replicas_per_node": 1}}
            keys = {"x-quorum": "trio", "x-sticky": True}
            return {"services": {key: member(check, deploy=place, **keys) for key in "abc"}}

        self.deploy(file("true"))
        self.deploy(file("test -e /tmp/ready"), "--detach")
        self.assert_updated_in_turn()

        self.addCleanup(self.swarmctl, "node", "activate", "n2")
        self.assertRegex(self.swarmctl("node", "drain", "n2").stderr, rf"delayed, .*: {self.name}_a \(1 of 3\)")
        self.becomes(lambda: len(self.bed.get("/containers/json", "n2")), 2)
        self.assertEqual(self.serving(), 2)

    def test_an_update_during_a_drain_warns_or_waits(self) -> None:
        service = f"{self.name}_db"
        place = {"replicas": 2, "placement": {"max_replicas_per_node": 1}}
        self.deploy({"services": {"db": member(deploy=place, **{"x-sticky": True})}})
        self.swarmctl("node", "drain", "n2")
        self.becomes(lambda: len(self.ids("db")), 1)
        self.becomes(lambda: "Pending" in self.swarmctl("service", "ps", service).stdout, True)
        self.assertIn("x-quorum", self.swarmctl("service", "update", "--detach", "--force", service).output)
        self.becomes(lambda: "completed" in self.message("db"), True)

        last = self.ids("db")
        self.swarmctl("service", "update", "--detach", "--force", "--label-add=swarm.quorum=pair", service)
        self.becomes(lambda: "other members of pair" in self.message("db"), True)
        self.assertEqual(self.ids("db"), last)
        self.swarmctl("node", "activate", "n2")
        self.becomes(lambda: len(self.ids("db") - last), 2)


class ContainerNames(MemberCase):
    workers, budget_seconds = 0, 40

    def test_a_name_that_is_taken_or_forbidden_is_ignored_in_that_network(self) -> None:
        self.swarmctl("network", "create", "shared")
        networks = {"shared": {"external": True}}

        def file(name: str) -> dict[str, Any]:
            db = member(container_name=name, networks=["default", "shared"])
            return {"services": {name.replace("-", ""): db}, "networks": networks}

        def aliases(service: str) -> list[list[str]]:
            task = self.bed.get(f"/services/{service}")["Spec"]["TaskTemplate"]
            return sorted(place["Aliases"] for place in task["Networks"])

        self.deploy(file("the-db"), "--detach", stack="first")
        self.assertEqual(aliases("first_thedb"), [["thedb", "the-db"]] * 2)
        strict = self.deploy(file("the-db"), "--strict", stack="second", must_succeed=False)
        self.assertIn("nothing was deployed", strict.stderr)
        second = self.deploy(file("the-db"), "--detach", stack="second")
        self.assertIn("shared: the service first_thedb has that name", second.stderr)
        self.assertEqual(aliases("second_thedb"), [["thedb"], ["thedb", "the-db"]])

        words = self.swarmctl("user", "add", "ann", "--deploy", "team").stdout.split()
        invitation = next(word for word in words if word.startswith("SWMINV-"))
        self.swarmctl("stack", "allow", "team", "--network", "shared")
        ann = (self.lab.swarmctl, "--context", "lab")
        folder = {"DOCKER_CONFIG": str(self.folder)}
        run(self.lab.swarmctl, "context", "add", "lab", invitation, **folder)
        path = self.write("team.yml", file("a-cache"))
        deploy = ("stack", "deploy", "-d", "--resolve-image=never", "-c", str(path))
        third = run(*ann, *deploy, "team", **folder)
        self.assertIn("stack allow team --alias a-cache", third.stdout)
        self.assertEqual(aliases("team_acache"), [["acache"], ["acache", "a-cache"]])

    def test_a_removed_name_keeps_the_task_in_a_stack_with_deployers(self) -> None:
        def file(*aliases: str) -> dict[str, Any]:
            db = member(networks={"default": {"aliases": aliases}}, deploy={"rollback_config": {"monitor": "1s"}})
            return {"services": {"db": db}}

        def deploy_as_bob(*aliases: str) -> None:
            words = ("stack", "deploy", "-c", str(self.write("bob.yml", file(*aliases))), self.name)
            run(self.lab.swarmctl, "--context", "lab", *words, DOCKER_CONFIG=str(self.folder))

        words = self.swarmctl("user", "add", "bob", "--deploy", self.name).stdout.split()
        invitation = next(word for word in words if word.startswith("SWMINV-"))
        run(self.lab.swarmctl, "context", "add", "lab", invitation, DOCKER_CONFIG=str(self.folder))
        self.swarmctl("image", "push", "--to-cluster", IMAGE)
        self.swarmctl("stack", "deploy", "-c", self.write("first.yml", file("a")), self.name)
        self.swarmctl("stack", "allow", self.name, "--as-it-runs", "--managers")
        unconfined = self.ids("db")
        deploy_as_bob()
        self.assertEqual(self.ids("db"), unconfined)
        # A deployer's own name confines the service, which takes a new task.
        deploy_as_bob("b")
        confined = self.ids("db")
        self.assertNotEqual(confined, unconfined)
        self.swarmctl("stack", "rollback", self.name)
        self.assertEqual(self.ids("db"), confined)

    def test_no_other_stack_takes_the_host_name_of_a_member(self) -> None:
        self.swarmctl("network", "create", "proxy")
        networks = {"proxy": {"external": True}}
        services = {"db": member(hostname="m{{.Task.Slot}}"), "app": member(networks=["default", "proxy"])}
        self.deploy({"services": services, "networks": networks})
        self.deploy({"services": {"m1": member(hostname="other", networks=["proxy"])}, "networks": networks}, stack="x")
        self.becomes(lambda: self.inside("app.1", "wget -qO- x_m1"), "other")
        self.assertEqual(self.inside("app.1", "wget -qO- m1"), "other")
        self.swarmctl("service", "update", "--label-add=swarm.quorum=db", f"{self.name}_db")
        self.becomes(lambda: self.inside("app.1", "wget -qO- m1"), "m1")

        guest = {"default": {"external": True, "name": f"{self.name}_default"}}
        file = {"services": {"web": member(container_name="m1")}, "networks": guest}
        self.assertRegex(self.deploy(file, "--detach", stack="y").stderr, "the service .* has that name")
