"""`stack stop` and `stack start`."""

import shutil
import unittest
from typing import Any

from harness import IMAGE, LabCase, slow

BRIEF = {"update_config": {"monitor": "100ms"}}


class StopCase(LabCase):
    def server(self, name: str, *after: str, **keys: Any) -> dict[str, Any]:
        """Takes a moment to start and to stop, and notes both."""
        script = f"""trap 'sleep 0.5; echo -{name} >>/log/order; exit' TERM
            sleep 0.5; echo +{name} >>/log/order; touch /up; httpd -h /www; sleep 999 & wait"""
        health = {"test": "test -e /up", "start_period": "60s", "start_interval": "100ms"}
        service = {"image": IMAGE, "init": True, "command": ["sh", "-c", script], "healthcheck": health}
        if after:
            service["depends_on"] = {key: {"condition": "service_healthy"} for key in after}
        volumes = [f"{self.folder}:/log", *keys.get("volumes", [])]
        return service | {"deploy": BRIEF} | keys | {"volumes": volumes}

    def note(self, word: str, **keys: Any) -> dict[str, Any]:
        script = f"echo {word} >>/log/order"
        return {"image": IMAGE, "command": ["sh", "-c", script], "volumes": [f"{self.folder}:/log"]} | keys

    def order(self) -> list[str]:
        """The notes since the last call."""
        words = (self.folder / "order").read_text().split()
        (self.folder / "order").write_text("")
        return words

    def stack(self, verb: str, *words: object, **options: Any) -> str:
        return self.swarmctl("stack", verb, *words, self.name, **options).output

    def shell(self, service: str, script: str) -> str:
        return " ".join(self.swarmctl("exec", f"{self.name}_{service}.1", "sh", "-c", script).text.split())

    def living(self) -> list[str]:
        tasks = self.bed.get("/tasks", filters={"label": [f"com.docker.stack.namespace={self.name}"]})
        return [task["ID"] for task in tasks if task["Status"]["State"] not in ("shutdown", "complete", "failed")]

    def problems(self) -> list[str]:
        return [problem["Summary"] for problem in self.bed.get("/swarm/problems")["Problems"]]


class StackStop(StopCase):
    budget_seconds = 55

    def test_removal_has_the_same_order(self) -> None:
        services = {"db": self.server("db"), "web": self.server("web", "db"), "proxy": self.server("proxy", "web")}
        self.deploy({"services": services})
        self.order()
        self.stack("rm")
        self.assertEqual(self.order(), ["-proxy", "-web", "-db"])

    def test_order_and_data_last_through_a_reboot(self) -> None:
        web = self.server("web", "db", ports=[f"{self.port}:80"], **{"x-pre-deploy": "sh -c 'echo hook >>/log/order'"})
        web["depends_on"]["migrate"] = {"condition": "service_completed_successfully"}
        services = {
            "db": self.server("db", volumes=["data:/named", "/anonymous"]),
            "migrate": self.note("migrate", depends_on={"db": {"condition": "service_healthy"}}),
            "job": self.note("job", deploy={"mode": "replicated-job"}),
            "web": web,
            "proxy": self.server("proxy", "web", deploy=BRIEF | {"mode": "global"}),
        }
        self.deploy({"services": services, "volumes": {"data": None}})
        self.shell("db", "echo kept | tee /named/row /anonymous/row")
        self.assertCountEqual(self.order(), ["+db", "migrate", "job", "hook", "+web", "+proxy"])

        def settings() -> list[object]:
            return [(service["Spec"], service["Version"], service["Endpoint"]) for service in self.bed.get("/services")]

        before = settings()
        self.stack("stop")
        self.assertEqual(self.order(), ["-proxy", "-web", "-db"])
        self.swarmctl("system", "stop")
        self.kill("n1")
        self.start("n1")
        self.bed.wait_for_nodes()
        self.assertIn("is stopped", self.stack("stop"))
        self.assertIn("0/0 (stopped)", self.stack("services"))
        self.assertIn(f"swarmctl stack start {self.name}", self.swarmctl("status").output)
        self.assertEqual((self.living(), self.problems(), self.order()), ([], [], []))

        self.stack("start")
        self.assertEqual(self.order(), ["+db", "+web", "+proxy"])
        self.assertEqual((self.shell("db", "cat /named/row /anonymous/row"), self.page()), ("kept kept", "hello"))
        self.assertEqual(settings(), before)
        self.stack("rm", "--detach")

    def test_only_a_deployment_or_a_removal_ends_it(self) -> None:
        for verb in ("stop", "start"):
            self.fails_with("not found", self.swarmctl, "stack", verb, self.name)
        file, web = {"services": {"web": self.server("web")}}, f"{self.name}_web"
        file["services"]["job"] = self.note("job", deploy={"mode": "replicated-job"})
        self.deploy(file)
        self.stack("stop")
        for words in (["scale", f"{web}=2"], ["update", "--env-add", "A=1", web], ["rollback", web]):
            self.assertIn(f"swarmctl stack start {self.name}", self.swarmctl("service", *words).output)
        self.fails_with("is stopped", self.swarmctl, "service", "run", web, "--", "true")
        self.fails_with("is stopped", self.swarmctl, "service", "run", f"{self.name}_job")
        for verb in ("ps", "status"):
            self.assertEqual(self.stack(verb).count(f"swarmctl stack start {self.name}"), 1)
        self.assertIn("the deployment starts it", self.deploy(file, "--dry-run").stderr)
        self.assertEqual(self.living(), [])
        self.deploy(file)
        self.assertEqual((len(self.tasks(web)), self.order().count("job")), (1, 1))

        self.stack("stop", "--detach")
        self.stack("rm")
        self.assertNotIn("Stopped", self.bed.get("/swarm/problems"))


@slow
class UnusualStackStops(StopCase):
    managers, budget_seconds = 3, 400

    def tearDown(self) -> None:
        self.stack("rm")

    def test_dockers_client(self) -> None:
        file = {"version": "3.8", "services": {"web": {"image": IMAGE, "init": True, "command": "sleep 999"}}}
        web = f"{self.name}_web"
        self.deploy(file, client="docker")
        self.stack("stop")
        self.assertIn("is stopped", self.docker("service", "scale", f"{web}=2").output)
        self.assertIn("is stopped", self.docker("service", "update", "--force", web).output)
        self.assertEqual(self.living(), [])
        self.deploy(file, client="docker")
        self.becomes(lambda: bool(self.tasks(web)), True)
        self.stack("stop")
        self.docker("stack", "rm", self.name)
        self.assertNotIn("Stopped", self.bed.get("/swarm/problems"))

    def test_replicas_return_to_their_data_under_another_leader(self) -> None:
        self.deploy({"services": {"db": self.server("db", volumes=["/inner"], deploy=BRIEF | {"replicas": 2})}})
        self.shell("db", "echo kept >/inner/row")

        def places() -> dict[int, str]:
            return {task["Slot"]: task["NodeID"] for task in self.tasks(f"{self.name}_db")}

        before = places()
        self.stack("stop", "--detach")
        nodes = self.bed.get("/nodes")
        leader = next(node["Description"]["Hostname"] for node in nodes if node["ManagerStatus"].get("Leader"))
        self.kill(leader)
        self.start(leader)
        self.bed.wait_for_nodes()
        self.becomes(self.living, [])
        self.stack("start")
        self.assertEqual((places(), self.shell("db", "cat /inner/row")), (before, "kept"))

    def test_a_start_is_judged(self) -> None:
        command = ["sh", "-c", "test -e /log/broken && echo no-disk && exit 1; sleep 999"]
        self.deploy({"services": {"web": self.note("", command=command, init=True, deploy=BRIEF)}})
        self.stack("stop")
        self.write("broken", "")
        self.fails_with("no-disk", self.swarmctl, "stack", "start", "--timeout", "15s", self.name)
        self.stack("stop")
        self.assertEqual(self.problems(), [])

    def test_a_deployment_does_not_start_the_former_version(self) -> None:
        hook = {"x-pre-deploy": "sh -c 'sleep 2; echo hook >>/log/order'"}
        self.deploy({"services": {"db": self.server("db"), "web": self.server("old", "db")}})
        self.stack("stop")
        self.order()
        self.deploy({"services": {"db": self.server("db"), "web": self.server("new", "db", **hook)}})
        self.assertEqual(self.order(), ["+db", "hook", "+new"])

    def test_a_changed_variable_and_a_rollback_wait_for_the_start(self) -> None:
        web = self.server("web", "db", environment=["LEVEL=${LEVEL:-info}"], **{"x-pre-deploy": "true"})
        self.deploy({"services": {"db": self.server("db"), "web": web}})
        self.stack("stop")
        for level in ("debug", "trace"):
            changed = self.swarmctl("stack", "env", "set", self.name, f"LEVEL={level}", "--deploy")
            self.assertIn("x-pre-deploy", changed.stderr)
            self.assertNotIn("runs first", changed.output)
        self.stack("rollback")
        self.assertEqual((self.living(), self.problems()), ([], []))
        self.stack("start")
        self.assertEqual(self.shell("web", "echo $LEVEL"), "debug")

    @unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
    def test_backups_and_restores_go_on(self) -> None:
        backup = {"to": str(self.bed.work / "repository"), "before": "true"}
        db = self.server("db", volumes=["data:/data"])
        self.deploy({"services": {"db": db}, "volumes": {"data": {"x-backup": backup}}})
        self.shell("db", "echo old >/data/row")
        self.stack("stop")
        self.becomes(lambda: "scheduled" in self.swarmctl("volume", "ls", "--backups").text, True)
        self.stack("start")
        self.shell("db", "echo new >/data/row")
        self.stack("stop")
        self.assertIn("stays stopped", self.stack("restore"))
        self.assertEqual((self.living(), self.problems()), ([], []))
        self.stack("start")
        self.assertEqual(self.shell("db", "cat /data/row"), "old")
