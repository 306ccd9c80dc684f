"""The rollback of a deployment harms no data, and leaves no service down that had worked."""

import json

from deployments import service
from guarded_rollbacks import QUICK, TOLERANT, RollbackCase

from harness import IMAGE, slow
from harness.forge import Repository

STRICT = f"[ $$(cat /data/format || echo 0) -le $$V ] || exit 1; {TOLERANT}"


class GuardedRollbacks(RollbackCase):
    at_once, budget_seconds = 10, 240

    def test_store_goes_forward_if_its_former_version_fails(self) -> None:
        self.assertRegex(self.upgrade(STRICT), r"Undone: \S+_web\.\n\S+_store is at its new version again")
        self.assertEqual((self.versions(), self.page("/format")), ({"store": "2", "web": "1"}, "2"))
        self.assertIn(f"→ {self.name}:2", self.swarmctl("stack", "history", self.name).stdout)
        self.assertIn(f"{self.name}_web: the update failed", self.swarmctl("status", must_succeed=False).stdout)

    def test_store_returns_if_its_former_version_runs(self) -> None:
        self.assertIn("it is at revision 1 again", self.upgrade(TOLERANT))
        self.assertEqual((self.versions(), self.page("/format")), ({"store": "1", "web": "1"}, "1"))

    def test_database_keeps_its_image_until_a_user_rolls_back(self) -> None:
        output = self.upgrade(TOLERANT, volumes=["data:/data", "data:/var/lib/mysql"])
        self.assertIn("_store keeps its new version", output)
        self.assertEqual(self.versions(), {"store": "2", "web": "1"})
        self.assertIn("_store returns to another image", self.swarmctl("stack", "rollback", self.name).stderr)
        self.assertEqual(self.page("/format"), "1")

    @slow
    def test_renamed_database_keeps_its_image_and_gets_its_former_name(self) -> None:
        self.assertIn("_db keeps its new version", self.renaming(tag=2))
        self.assertEqual(self.versions(), {"db": "2", "web": "1"})
        ask = ("exec", f"{self.name}_web.1", "wget", "-qO-", "http://store/format")
        self.becomes(lambda: self.swarmctl(*ask, must_succeed=False).text, "2")

    @slow
    def test_renamed_database_with_the_same_image_returns(self) -> None:
        self.assertIn("it is at revision 1 again", self.renaming(tag=1))

    @slow
    def test_renamed_store_keeps_its_image_until_a_user_rolls_back(self) -> None:
        self.assertIn("_db keeps its new version", self.renaming(tag=2, is_database=False))
        self.assertEqual((self.versions(), self.page("/format")), ({"db": "2", "web": "1"}, "2"))
        self.swarmctl("service", "scale", f"{self.name}_db=0")
        back = self.swarmctl("stack", "rollback", "--to", "1", self.name)
        self.assertIn("_store returns to another image", back.stderr)

    def renaming(self, tag: int, is_database: bool = True) -> str:
        mounts = ["data:/data", "data:/var/lib/mysql"] if is_database else ["data:/data"]
        self.deploy(self.file(1, TOLERANT, volumes=mounts))
        file = self.file(2, TOLERANT, volumes=mounts, image=f"{self.name}:{tag}")
        file["services"]["db"] = file["services"].pop("store")
        file["services"]["web"]["depends_on"] = ["db"]
        return self.failure(file, "--prune")

    @slow
    def test_database_keeps_its_image_although_its_check_fails(self) -> None:
        check = {"test": "[ $$V = 1 ]", "interval": "2s", "start_period": "3s"}
        output = self.upgrade(TOLERANT, volumes=["data:/data", "data:/var/lib/mysql"], healthcheck=check)
        self.assertIn("_store keeps its new version", output)
        tasks = self.bed.get("/tasks", filters={"service": [f"{self.name}_store"]})
        self.assertEqual(sum(task["Spec"]["ContainerSpec"]["Env"] == ["V=1"] for task in tasks), 1)

    @slow
    def test_database_on_a_new_volume_returns_to_the_former_one(self) -> None:
        def file(version: int) -> dict:
            mounts = ["data:/data", f"v{version}:/var/lib/mysql"]
            return self.file(version, TOLERANT, volumes=mounts) | {"volumes": {"data": {}, f"v{version}": {}}}

        self.deploy(file(1))
        self.assertIn("it is at revision 1 again", self.failure(file(2), "--new-volumes"))

    def test_mended_first_deployment_may_rename_its_store_and_change_a_config(self) -> None:
        file = self.file(2, TOLERANT) | {"configs": {"c": {"name": f"{self.name}_c", "content": "typo"}}}
        file["services"]["web"]["configs"] = ["c"]
        self.assertIn("_store runs on", self.failure(file))
        file["configs"]["c"]["content"] = "mended"
        file["services"] = {"renamed": file["services"]["store"], "web": service(3, configs=["c"])}
        self.deploy(file)
        self.assertEqual(self.versions(), {"renamed": "2", "web": "3"})

    def test_conversion_outlasts_the_command(self) -> None:
        self.write("hold", "")
        self.assertIn("_store runs on", self.interrupted_upgrade(TOLERANT, "listens"))
        self.assertEqual(self.versions(), {"store": "2", "web": "1"})
        (self.folder / "hold").unlink()
        self.assertIn("was rolled back to revision 1", self.ending())
        self.assertEqual((self.page("/done-2"), self.page("/format")), ("", "1"))

    @slow
    def test_kept_deployment_advises_no_downgrade(self) -> None:
        self.deploy(self.file(1, STRICT))
        output = self.deploy(self.file(2, STRICT), "--on-failure=keep", must_succeed=False).stderr
        self.assertIn("_store may convert its data", output)
        self.assertNotIn("stack rollback", output)

    def test_store_that_crashes_is_rolled_back_at_once(self) -> None:
        self.assertIn("it is at revision 1 again", self.upgrade(f"[ $$V = 1 ] || exit 1; {TOLERANT}"))

    def answer(self, status: int, **more: object) -> str:
        """The message for a new version that answers with this status."""
        (self.folder / "cgi-bin").mkdir()
        self.write("cgi-bin/index.cgi", f'#!/bin/sh\nprintf "Status: $((V == 1 ? 200 : {status})) X\\r\\n\\r\\n"\n')
        (self.folder / "cgi-bin/index.cgi").chmod(0o755)
        more = {"x-http": {"host": f"p{self.port}.test", "port": 80}} | more
        return self.interrupted_upgrade("exec httpd -f -h /test", f"{status} X", **more)

    def test_answer_503_may_be_a_migration(self) -> None:
        self.assertIn("_store runs on", self.answer(503))

    def test_answer_500_is_rolled_back(self) -> None:
        self.assertIn("it is at revision 1 again", self.answer(500))

    @slow
    def test_answer_500_to_a_readiness_probe_is_rolled_back(self) -> None:
        self.assertIn("it is at revision 1 again", self.answer(500, **{"x-readiness": {"http": "80/"}}))

    def test_first_start_loses_its_clients_until_a_deployment_takes_it_over(self) -> None:
        host = f"p{self.port}.test"
        file = self.file(2, TOLERANT, **{"x-http": {"host": host, "port": 80}})

        def answers() -> list[str]:
            curl = ("curl", "-sfm2", "--noproxy", "*", "-H", f"Host: {host}")
            urls = [f"http://127.0.0.1:{port}/format" for port in (80, self.port)]
            return [self.on("n1", *curl, url, must_succeed=False).text for url in urls]

        self.assertIn("_store runs on without routes", self.failure(file))
        tasks = self.task_ids()
        self.becomes(answers, ["", ""])
        self.assertIn("_store runs on without routes", self.ending())
        file["services"]["web"] = service(3)
        self.deploy(file)
        self.becomes(answers, ["2", "2"])
        self.assertEqual(self.task_ids(), tasks)
        self.assertEqual([each["Phase"] for each in self.records()], ["succeeded", "failed"])

    def test_first_start_is_removed_after_its_start_period(self) -> None:
        file = self.file(2, TOLERANT, **{"x-readiness": {"start_period": "60s"}})
        self.assertIn("_store runs on", self.failure(file))
        self.becomes(self.outcome, ("failed", "tasks-failed", True))
        self.assertEqual(self.versions(), {})
        self.assertNotIn(self.name, self.swarmctl("network", "ls").stdout)


@slow
class GuardedRollbacksOfLeaders(RollbackCase):
    managers, budget_seconds = 3, 400

    def replace_leader(self) -> None:
        leader = self.bed.await_leader()
        self.kill(leader)
        self.bed.await_leader(other_than=leader)
        self.start(leader)

    def test_new_leaders_wait_for_the_conversion_and_go_forward(self) -> None:
        self.write("hold", "")
        self.assertIn("_store runs on", self.upgrade(STRICT, "--timeout=20s"))
        self.replace_leader()
        (self.folder / "hold").unlink()
        self.becomes(self.versions, {"store": "1", "web": "1"})
        self.replace_leader()
        self.becomes(lambda: "_store is at its new version again" in self.ending(), True)
        self.becomes(lambda: self.page("/done-2"), "")

    def test_stack_rm_removes_a_first_start(self) -> None:
        self.assertIn("_store runs on", self.failure(self.file(2, TOLERANT)))
        self.swarmctl("stack", "rm", self.name)
        self.assertEqual((self.versions(), self.outcome()[0]), ({}, "failed"))

    def test_commit_goes_forward_too(self) -> None:
        forge = self.start_forge()
        repository = Repository(forge.folder / self.name)
        self.swarmctl("image", "push", IMAGE)

        def commit(version: int) -> str:
            file = self.file(version, STRICT, image=IMAGE, ports=[], volumes=["data:/data"], deploy=QUICK)
            return repository.commit({"compose.yml": json.dumps(file)})

        commit(1)
        self.swarmctl("git", "follow", self.name, forge.url(self.name), "--interval=2s")
        self.swarmctl("stack", "wait", self.name)
        commit(2)
        self.becomes(self.outcome, ("failed", "tasks-failed", True))
        self.assertEqual(self.versions(), {"store": "2", "web": "1"})
        self.assertIn("_store is at its new version again", self.ending())
        commit(3)
        self.becomes(self.versions, {"store": "3", "web": "3"})
