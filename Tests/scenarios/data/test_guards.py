"""Changes that are routine for most services, and for which only protected data makes a task wait."""

from typing import Any

from harness import CLIENTS, IMAGE, LabCase, Result, eventually, slow
from harness.forge import Repository

QUICK = {"update_config": {"monitor": "1s"}}
STICKY = {"deploy": QUICK | {"labels": {"swarm.sticky": "true"}}}
# Each task appends its release, so the file shows which data it has started on.
RECORD = "echo $RELEASE >>/data/log; exec sleep 9999"
CLOSED = "clients cannot reach port 80"


class GuardCase(LabCase):
    @property
    def web(self) -> str:
        return f"{self.name}_web"

    def file(self, release: int, labels: dict | None = None, **keys: Any) -> dict:
        web = {"image": IMAGE, "init": True, "command": ["sh", "-c", RECORD.replace("$", "$$")], "deploy": QUICK}
        web |= {"environment": {"RELEASE": str(release)}, "volumes": ["data:/data"]}
        data = {"name": f"{self.name}_{release}", "labels": labels or {}}
        return {"services": {"web": web | keys}, "volumes": {"data": data}}

    def log(self, service: str = "") -> list[str]:
        return self.swarmctl("exec", f"{service or self.web}.1", "cat", "/data/log").text.split()

    def await_data(self, service: str = "") -> None:
        """Waits until the managers know that the service has written to its volume."""
        filters = {"service": [service or self.web]}
        self.becomes(
            lambda: [m["Written"] and "NodeID" in m for m in self.bed.get("/swarm/volumes/slots", filters=filters)],
            [True],
        )

    def await_cause(self, cause: str, service: str = "") -> None:
        def check() -> None:
            tasks = self.bed.get("/tasks", filters={"service": [service or self.web]})
            self.assertTrue(
                any(task["Status"].get("Cause", {}).get("Name") == cause for task in tasks),
                [t["Status"] for t in tasks],
            )

        eventually(check)

    def update(self, client: str, *words: object, **options: Any) -> Result:
        return self.client(client, "service", "update", "--no-resolve-image", *words, self.web, **options)


class Guards(GuardCase):
    at_once, budget_seconds = 8, 130

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()

    def serve(self, is_routed: bool = False) -> dict:
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www"}
        web["deploy"] = QUICK | {"update_config": QUICK["update_config"] | {"order": "stop-first"}}
        web |= {"x-http": {"host": f"{self.name}.test", "port": 80}} if is_routed else {"ports": [f"{self.port}:80"]}
        # The health check lets the task report its port together with its start.
        web["healthcheck"] = {"test": "test -z \"$$(pidof sleep)\" || exit 0; netstat -ltn | grep -E ':8[01] '"}
        self.deploy({"services": {"web": web}})
        return web

    def repair(self) -> None:
        self.assertRegex(self.update("swarmctl", "--args", "sleep 9999").stderr, f"WARNING: .*{CLOSED}")
        self.swarmctl("exec", f"{self.web}.1", "pidof", "sleep")
        self.assertNotIn("WARNING", self.update("swarmctl", "--args", "httpd -f -h /www").output)

    def test_repair_by_hand(self) -> None:
        self.serve()
        self.repair()
        self.becomes(self.page, "hello")

    def test_repair_with_docker(self) -> None:
        self.serve()
        self.assertIn("listens at no port", self.update("docker", "--args", "sleep 9999", "--no-healthcheck").stderr)
        self.becomes(lambda: self.bed.get(f"/services/{self.web}")["UpdateStatus"]["State"], "completed")
        self.assertIn(CLOSED, self.docker("service", "ps", "--no-trunc", self.web).text)

    def test_repair_behind_a_route(self) -> None:
        self.serve(is_routed=True)
        self.repair()

    def test_repair_in_the_file(self) -> None:
        web = self.serve() | {"command": "sleep 9999", "x-readiness": {"start_period": "2s"}}
        self.assertRegex(self.deploy({"services": {"web": web}}).stderr, f"WARNING: .*{CLOSED}")

    def test_deployment_with_rollback_needs_a_listener(self) -> None:
        web = self.serve() | {"command": "sleep 9999", "x-readiness": {"start_period": "2s"}}
        result = self.deploy({"services": {"web": web}}, "--on-failure", "rollback", must_succeed=False)
        self.assertNotEqual(result.status, 0)
        self.becomes(self.page, "hello")

    @slow
    def test_other_updates_need_a_listener(self) -> None:
        self.serve()
        for words in (
            ("--args", "httpd -f -p 81"),
            ("--args", "sleep 9999", "--update-failure-action", "rollback"),
            ("--args", "sleep 9999", "--update-order", "start-first"),
        ):
            result = self.update(
                "swarmctl", "--label-add", "swarm.readiness.start-period=13s", *words, must_succeed=False
            )
            self.assertNotEqual(result.status, 0)
            self.assertIn(CLOSED, result.stderr)
            self.becomes(self.page, "hello")

    def release_caches(self, client: str) -> None:
        self.deploy(self.file(1), client=client)
        self.await_data()
        self.assertIn(f"stays in volume {self.name}_1", self.deploy(self.file(2), client=client).stderr)
        self.becomes(self.log, ["2"])
        self.await_data()
        result = self.update(client, "-d", "--env-add", "RELEASE=3", "--mount-add", f"src={self.name}_3,dst=/data")
        self.assertIn(f"stays in volume {self.name}_2", result.stderr)
        self.becomes(self.log, ["3"])
        self.client(client, "service", "rollback", "-d", self.web)
        self.becomes(self.log, ["2", "2"])

    def test_cache_for_each_release(self) -> None:
        self.release_caches("swarmctl")

    def test_cache_for_each_release_with_docker(self) -> None:
        self.release_caches("docker")

    def rename_protected(self, client: str, **keys: Any) -> None:
        self.deploy(self.file(1, **keys), client=client)
        self.await_data()
        advice = f"waits until `swarmctl volume use {self.web}.1 {self.name}_1`"
        self.assertIn(advice, self.deploy(self.file(2, **keys), "--detach", client=client).stderr)
        self.await_cause("volume-renamed")
        for other in CLIENTS:
            self.assertIn(advice, self.update(other, "-d", "--label-add", f"by={other}").stderr)
        self.assertEqual(self.log(), ["1"])
        self.swarmctl("volume", "use", f"{self.web}.1", f"{self.name}_1")
        self.becomes(self.log, ["1", "2"])

    def test_renamed_sticky_volume_waits(self) -> None:
        self.rename_protected("docker", **STICKY)

    def test_renamed_volume_with_standby_waits(self) -> None:
        self.rename_protected("swarmctl", labels={"swarm.standby": "1h"})

    @slow
    def test_rolled_back_rename_offers_no_empty_volume(self) -> None:
        self.deploy(self.file(1, **STICKY))
        self.await_data()
        renamed, offer = self.file(2, **STICKY), "TO CONTINUE WITH IT"
        undone = self.deploy(renamed, "--on-failure", "rollback", must_succeed=False).stderr
        self.assertIn("The stack was rolled back", undone)
        self.assertNotIn(offer, undone + self.swarmctl("stack", "status", self.name, must_succeed=False).output)
        self.assertIn("without --on-failure", undone)
        self.assertIn(offer, self.deploy(renamed, must_succeed=False).stderr)
        self.swarmctl("volume", "use", f"{self.web}.1", f"{self.name}_1")
        self.becomes(self.log, ["1", "2"])

    @slow
    def test_protected_volume_starts_empty_if_asked(self) -> None:
        self.deploy(self.file(1, **STICKY))
        self.await_data()
        self.assertNotIn("waits until", self.deploy(self.file(2, **STICKY), "--new-volumes").stderr)
        self.becomes(self.log, ["2"])

    @slow
    def test_volume_renamed_by_a_commit_waits(self) -> None:
        repository = Repository(self.forge.folder / self.name)

        def commit(release: int) -> None:
            file = self.file(release, volumes=[f"{release}data:/data"]) | {"volumes": {f"{release}data": {}}}
            repository.commit({"compose.yml": self.write("compose.yml", file).read_text()})

        commit(1)
        self.swarmctl("stack", "allow", self.name, "--image", "box")
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval", "24h")
        self.await_data()
        commit(2)
        self.swarmctl("git", "sync", self.name, must_succeed=False)
        eventually(lambda: self.assertIn("volume use", self.swarmctl("git", "inspect", self.name).text))
        self.assertEqual(self.log(), ["1"])

    def add_green(self, client: str, **keys: Any) -> str:
        """Returns the warnings. Docker's `stack deploy` drops those of new services, so it uses `service create`."""
        self.write("Dockerfile", f"FROM {IMAGE}\nVOLUME /data\n")
        self.swarmctl("build", "-q", "-t", f"{self.name}:1", ".")
        file = self.file(1, image=f"{self.name}:1", **keys)
        self.deploy(file)
        self.await_data()
        if client == "swarmctl":
            return self.deploy(file, "--detach", stack=f"green{self.name}").stderr
        options = ["-d", "--no-resolve-image", "--init", "-e", "RELEASE=1", "--name", f"green{self.web}"]
        options += ["--mount", f"src={self.name}_1,dst=/data"]
        return self.docker("service", "create", *options, f"{self.name}:1", "sh", "-c", RECORD).stderr

    def test_blue_and_green_share_uploads(self, client: str = "swarmctl") -> None:
        self.assertIn(f"both write to {self.name}_1", self.add_green(client))
        self.becomes(self.log, ["1", "1"])

    def test_green_waits_for_a_protected_volume(self, client: str = "swarmctl") -> None:
        self.assertIn("only one of the two runs", self.add_green(client, **STICKY))
        self.await_cause("volume-has-writer", service=f"green{self.web}")
        self.assertEqual(self.log(), ["1"])

    @slow
    def test_green_shares_with_docker(self) -> None:
        self.test_blue_and_green_share_uploads("docker")

    @slow
    def test_green_waits_with_docker(self) -> None:
        self.test_green_waits_for_a_protected_volume("docker")


class RestoreInPlace(GuardCase):
    workers = 1

    def create(self, name: str, *words: str, mount: str = "") -> None:
        options = ["-d", "--no-resolve-image", "--init", "--name", name, "-e", "RELEASE=1", *words]
        self.swarmctl(
            "service", "create", *options, "--mount", mount or f"src={name},dst=/data", IMAGE, "sh", "-c", RECORD
        )

    def test_own_volumes_count_while_the_worker_is_away(self) -> None:
        sticky = ("--label", "swarm.sticky=true")
        self.swarmctl("node", "update", "--availability", "pause", "n2")
        self.create("plain")
        self.create("sticky", *sticky)
        self.create("anonymous", mount="dst=/data")
        self.create("copied", mount="src=copied,dst=/data,volume-label=swarm.standby=1s")
        self.create("moved")
        own, doubted = ("plain", "sticky", "anonymous"), ("copied", "moved")
        for service in own + doubted:
            self.await_data(service)
        self.swarmctl("node", "update", "--availability", "active", "n2")
        self.swarmctl("backup", "--key-file", "key", "backup")
        self.swarmctl("volume", "move", "moved", "n2")
        self.kill("n2")
        self.swarmctl("leave", "--force")
        self.swarmctl("restore", "--key-file", "key", "--advertise-addr", self.bed.address("n1"), "backup")

        self.create("later")
        self.create("later-sticky", *sticky)
        for service in own:
            self.becomes(lambda service=service: self.log(service), ["1", "1"])
        self.becomes(lambda: self.log("later"), ["1"])
        self.await_cause("volume-missing", service="later-sticky")
        running = self.swarmctl("ps", "--format", "{{.Names}}").text.split()
        self.assertEqual({name.split(".")[0] for name in running}, {*own, "later"})
