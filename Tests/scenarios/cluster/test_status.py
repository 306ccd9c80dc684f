"""`swarmctl status` lists each problem once, with a command that works, and nothing in a healthy cluster."""

import json

from status import NOWHERE, WEB, StatusCase, kinds

from harness import IMAGE, eventually, slow
from harness.forge import Repository


class ProblemsOfServices(StatusCase):
    at_once, budget_seconds = 4, 40

    def test_starts_and_updates_are_no_problem(self) -> None:
        for order in ("stop-first", "start-first", "stop-first"):
            deploy = {"replicas": 2, "update_config": {"order": order, "monitor": "1s"}}
            path = self.write("app.yml", {"services": {"web": WEB | {"environment": {"V": order}, "deploy": deploy}}})
            self.assert_unnoticed("stack", "deploy", "--resolve-image=never", "-c", path, self.name)

    def test_a_replica_without_a_node(self) -> None:
        self.deploy({"services": {"web": WEB | {"deploy": NOWHERE}}}, "--detach")
        [problem] = self.expect("replicas-missing")
        self.assertIn("no suitable node", problem["Details"][0])
        self.assertIn("no suitable node", self.remedy(problem))
        self.swarmctl("service", "scale", f"{self.name}_web=0")
        self.expect()

    def test_a_crash_loop_is_the_same_everywhere(self) -> None:
        web = WEB | {"command": "sh -c 'echo no database; exit 3'", "deploy": {"restart_policy": {"delay": "0.1s"}}}
        self.deploy({"services": {"web": web}}, "--detach")
        [problem] = self.expect("crash-loop")
        self.assertIn("no database", self.remedy(problem))
        self.assertIn(problem["ID"], [each["ID"] for each in self.status()])
        self.assertIn(problem["ID"], [each["ID"] for each in self.dashboard()])
        self.assertIn(f'severity="failure",id="{problem["ID"]}"}} 1', self.view("/metrics"))
        self.deploy({"services": {"web": WEB}}, "--detach")
        self.expect()

    def test_a_failed_update_ends_with_its_rollback(self) -> None:
        self.deploy({"services": {"web": WEB}})
        web = f"{self.name}_web"
        self.swarmctl("service", "update", "--detach", "--update-failure-action=pause", "--args=false", web)
        self.becomes(lambda: [problem["Kind"] for problem in self.own()], ["update-failed"])
        self.remedy(self.own()[0])
        self.expect()

    def test_a_failed_job_ends_with_a_good_run(self) -> None:
        job = {"image": IMAGE, "command": "test -e /in/ready", "volumes": [f"{self.write('in/empty', '').parent}:/in"]}
        job["deploy"] = {"mode": "replicated-job", "restart_policy": {"condition": "none"}}
        self.deploy({"services": {"job": job}}, "--detach")
        [problem] = self.expect("job-failed")
        self.write("in/ready", "")
        self.remedy(problem)
        self.expect()

    def test_a_kill_for_memory(self) -> None:
        deploy = {"resources": {"limits": {"memory": "16M"}}, "restart_policy": {"condition": "none"}}
        web = WEB | {"command": "dd if=/dev/zero of=/dev/null bs=200M count=1", "deploy": deploy}
        self.deploy({"services": {"web": web}}, "--detach")
        self.expect("out-of-memory replicas-missing")

    def test_output_stays_text_and_is_hidden_from_viewers(self) -> None:
        check = {"test": r"printf 'hunter2\033[2J'; exit 1", "interval": "0.2s", "retries": 1}
        web = WEB | {"healthcheck": check, "deploy": {"restart_policy": {"condition": "none"}}}
        self.deploy({"services": {"web": web}}, "--detach")
        [problem] = self.expect("replicas-missing")
        text = self.swarmctl("status", must_succeed=False).stdout
        self.assertIn("hunter2", text)
        self.assertNotIn("\033", text)
        for answer in (self.view("/swarm/problems"), self.view("/metrics")):
            self.assertIn(problem["ObjectID"], answer)
            self.assertNotIn("hunter2", answer)


@slow
class ProblemsOfStacks(StatusCase):
    at_once, budget_seconds = 3, 90

    def test_a_sleeping_service_is_no_problem(self) -> None:
        web = WEB | {"x-http": {"host": f"{self.name}.test", "port": 80}, "x-sleep": "10s"}
        self.deploy({"services": {"web": web}})
        eventually(lambda: self.assertIn("asleep", self.swarmctl("stack", "services", self.name).stdout))
        self.assertEqual(self.own(), [])

    def test_a_certificate_that_expires_soon(self) -> None:
        host = f"{self.name}.test"
        for days, expected in [(3, ["certificate-expiring"]), (60, [])]:
            request = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -days {days}"
            chain = self.execute("openssl", *request.split(), "-subj", "/CN=a", "-addext", f"subjectAltName=DNS:{host}")
            secret = {"content": chain.stdout + (self.folder / "key").read_text()}
            web = WEB | {"x-http": {"host": host, "port": 80, "certificate": "tls"}}
            self.deploy({"services": {"web": web}, "secrets": {"tls": secret}}, "--detach")
            self.expect(*expected)

    def test_a_missing_repository_and_a_bad_commit(self) -> None:
        forge = self.start_forge()
        self.swarmctl("image", "push", IMAGE)
        self.swarmctl("git", "follow", self.name, forge.url(self.name), "--interval", "1s")
        self.expect("source-unreachable")
        repository = Repository(forge.folder / self.name)
        repository.commit({"compose.yml": "services: ["})
        self.assertIn("compose.yml", self.remedy(self.expect("deployment-failed")[0]))
        repository.commit({"compose.yml": json.dumps({"services": {"web": WEB}})})
        self.becomes(lambda: self.bed.get(f"/stacks/{self.name}/source")["State"], "deployed")
        self.expect()

    def test_a_failing_backup(self) -> None:
        self.swarmctl("volume", "repository", "add", self.folder / "backups")
        backup = {"to": str(self.folder / "backups"), "at": "0 3 * * *", "before": "test -e /data/ready"}
        self.deploy({"services": {"db": WEB | {"volumes": ["data:/data"]}}, "volumes": {"data": {"x-backup": backup}}})
        self.swarmctl("volume", "backup", f"{self.name}_data", must_succeed=False)
        [problem] = self.expect("backup-failing")
        self.swarmctl("exec", self.tasks(f"{self.name}_db")[0]["ID"], "touch", "/data/ready")
        self.remedy(problem)
        self.expect()


@slow
class ProblemsOfNodes(StatusCase):
    managers, budget_seconds = 3, 120

    def test_moves_and_drains_are_no_problem(self) -> None:
        services = {"db": WEB | {"volumes": ["data:/data"]}, "web": WEB | {"deploy": {"replicas": 3}}}
        path = self.write("app.yml", {"services": services, "volumes": {"data": {"x-standby": "5s"}}})
        self.assert_unnoticed("stack", "deploy", "--resolve-image=never", "-c", path, self.name)
        home = self.tasks(f"{self.name}_db")[0]["NodeID"]
        other = next(node["ID"] for node in self.bed.get("/nodes") if node["ID"] != home)
        self.assert_unnoticed("volume", "move", f"{self.name}_data", other)
        self.assert_unnoticed("service", "update", "--force", f"{self.name}_db")
        self.assert_unnoticed("node", "drain", other)
        self.swarmctl("node", "activate", other)
        self.swarmctl("stack", "rm", self.name)
        self.becomes(self.status, [])

    def test_a_lost_node_is_one_problem(self) -> None:
        pinned = WEB | {"deploy": {"placement": {"constraints": ["node.hostname==n3"]}}}
        db = WEB | {"volumes": ["data:/data"], "deploy": {"placement": {"constraints": ["node.hostname!=n2"]}}}
        services = {"pinned": pinned, "db": db, "agent": WEB | {"deploy": {"mode": "global"}}}
        self.swarmctl("node", "update", "--availability", "pause", "n3")
        self.deploy({"services": {"db": db}, "volumes": {"data": {}}})
        self.swarmctl("node", "activate", "n3")
        self.deploy({"services": services, "volumes": {"data": {"x-standby": "5s"}}})
        self.becomes(self.status, [])
        self.kill("n3")
        expected = r"^node-down majority-at-risk replicas-missing standby-\w+$"
        eventually(lambda: self.assertRegex(";".join(kinds(self.status())), expected))
        [here], [there] = self.status(), self.status("n2")
        self.assertEqual((here["ID"], here["Since"]), (there["ID"], there["Since"]))
        self.assertIn("swarmctl node demote n3", self.swarmctl("status", must_succeed=False).stdout)
        self.start("n3")
        self.becomes(self.status, [])

    def test_without_a_leader(self) -> None:
        self.kill("n2")
        self.kill("n3")
        self.becomes(lambda: kinds(self.status()), ["no-leader"])
        self.assertIn("swarmctl recover", self.swarmctl("status", must_succeed=False, seconds=15).stdout)
        self.start("n2")
        self.start("n3")
        self.becomes(self.status, [])

    def test_a_locked_manager(self) -> None:
        self.swarmctl("update", "--autolock=true", node="n3")
        self.kill("n3")
        self.start("n3")
        [problem] = self.status("n3")
        self.assertEqual(problem["Remedies"][0]["Command"], "swarmctl unlock")
