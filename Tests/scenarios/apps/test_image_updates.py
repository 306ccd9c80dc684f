"""Tags move in Debian's registry: the cluster says so, saves the data, takes the image, and goes back if that fails."""

import json
import re
import shlex

from guides import GuideCase
from image_updates import BRIEF, EVERY_MINUTE, UpdateCase, needs_tools
from registries import WITH_ACCOUNT, RegistryCase

from harness import Result, slow, wait_for
from harness.distribution import CRASH, SERVE, Distribution
from harness.forge import Repository
from harness.guides import Command, follow, read_page
from harness.load import Diary, visitors
from harness.registry import error

CRASH_ON_REQUEST = f"{SERVE.removesuffix(' wait')} until [ -e /crash ]; do sleep 0.2; done; {CRASH}"
DEAF = "trap 'exit 0' TERM; echo 'a bad setting' >&2; sleep 9999 & wait"


def store(version: int, then: str = SERVE) -> str:
    """A program that converts its data to its own format, and refuses a newer one."""
    check = f'[ "$(cat /data/format 2>/dev/null || echo 0)" -le {version} ] || exit 1'
    return f"{check}; echo {version} >/data/format; {then}"


def serve_at(port: int, script: str = SERVE) -> str:
    return script.replace("httpd -f", f"httpd -f -p {port}")


class ImageUpdates(UpdateCase):
    budget_seconds, at_once = 55, 4

    def test_schedule_saves_the_data_and_changes_only_the_image(self) -> None:
        self.publish("one", store(1))
        self.release_with_data()
        newer = self.publish("two", store(2))
        self.registry.publish(f"{self.name}:1.1")
        self.assertEqual(self.outdated()["NewerDigest"], newer)
        text = self.swarmctl("stack", "outdated", self.name).text
        self.assertIn(f"image: {self.registry.host}/{self.name}:1.1", text)
        # No schedule of this cluster has been due yet, so this one is due at once.
        self.swarmctl("service", "update", "--label-add", f"swarm.auto-update={EVERY_MINUTE}", f"{self.name}_web")
        wait_for("the probation", lambda: "WatchedUntil" in str(self.bed.get("/swarm/outdated", stack=self.name)))
        self.assertEqual((self.page(), self.messages()), ("two", []))
        (deployment,) = self.deployments()
        self.assertRegex(deployment["Log"][0], f"Saved {self.name}_data on n1")
        spec = self.bed.get(f"/services/{self.name}_web")["Spec"]
        self.assertEqual(spec["Labels"]["swarm.auto-update"], EVERY_MINUTE)
        self.swarmctl("stack", "deploy", "--resolve-image=never", "-c", "compose.yml", self.name)
        self.assertEqual(self.page(), "two")
        # The deployment has removed the label.
        self.assertIn("without a verdict", self.await_messages("image-updated")["Summary"])

    def test_crashing_image_is_rolled_back_and_marked(self) -> None:
        self.publish("one")
        self.release()
        self.publish(script=CRASH)
        result = self.update(must_succeed=False)
        self.assertEqual(result.status, 2)
        self.assertIn("error: this release is broken", result.stderr)
        self.assertIn("the former image runs", self.await_messages("image-update-failed")["Summary"])
        self.becomes(self.page, "one")
        self.assertEqual(self.outdated()["Skipped"], "failed")

    def test_image_that_crashes_after_the_command_goes_back(self) -> None:
        self.publish("one")
        self.release()
        self.publish("two", CRASH_ON_REQUEST)
        self.assertIn("The managers watch", self.update().stdout)
        self.crash_twice()
        notice = self.await_notice()
        self.assertIn("the former image runs", notice["Summary"])
        self.becomes(self.page, "one")
        advised = next(line for line in notice["Details"] if "service logs" in line).split(": swarmctl ")[1]
        self.assertIn("this release is broken", self.swarmctl(*shlex.split(advised)).output)
        self.assertIn(f"image: {self.image}", self.swarmctl("status", "--since", "1h", must_succeed=False).text)
        self.assertEqual(self.outdated()["Skipped"], "failed")

    def test_hundred_services_cost_thirty_requests(self) -> None:
        for number in range(30):
            self.registry.publish(f"many{number}:1.0")
        image = self.registry.host + "/many{}:1.0"
        services = {f"s{n}": {"image": image.format(n % 30), "deploy": {"replicas": 0}} for n in range(100)}
        self.swarmctl("stack", "deploy", "--detach", "-c", self.write("compose.yml", {"services": services}), self.name)
        self.registry.publish("many0:1.0")
        before = len(self.registry.requests("/v2/many"))
        rows = json.loads(self.swarmctl("stack", "outdated", "--json", self.name).text)["Services"]
        moved = [row["Name"].split("_")[1] for row in rows if "NewerDigest" in row]
        self.assertEqual(moved, ["s0", "s30", "s60", "s90"])

        def methods() -> list[str]:
            lines = self.registry.requests("/v2/many")[before:]
            return [re.search(r'"(\w+) ', line)[1] for line in lines if "/manifests/" in line]

        self.becomes(methods, ["HEAD"] * 30)


@slow
class FailedImages(UpdateCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()

    def test_an_image_that_its_hook_could_not_pull_has_not_failed(self) -> None:
        self.publish("one")
        self.release(**{"x-pre-deploy": "echo migrated"})
        self.publish("two", architecture=self.registry.config["architecture"])
        # The registry still answers for the index, but not for the image's blobs.
        links = self.registry.log.parent / f"data/docker/registry/v2/repositories/{self.name}/_layers"
        hidden = links.rename(self.registry.log.parent / "hidden")
        self.fails_with("x-pre-deploy failed", self.update)
        self.assertNotIn("Skipped", self.outdated())
        hidden.rename(links)
        self.update()
        self.assertEqual(self.page(), "two")

    def test_the_advised_command_shows_why_a_hook_has_failed(self) -> None:
        self.publish("one")
        hook = "sh -c 'echo no such column; [ ! -e /broken/now ]'"
        self.release(**{"x-pre-deploy": hook}, volumes=[f"{self.folder}:/broken"])
        self.publish("two")
        (self.folder / "now").touch()
        self.fails_with(f"swarmctl stack logs {self.name}", self.update)
        self.becomes(lambda: self.swarmctl("stack", "logs", self.name).output.count("no such column"), 2)

    def test_a_commit_and_a_user_keep_the_running_image(self) -> None:
        repository = Repository(self.forge.folder / self.name)
        web = {"image": self.image, "ports": [f"{self.port}:80"], "deploy": BRIEF}
        self.publish("one")
        commit = repository.commit({"compose.yml": json.dumps({"services": {"web": web}})})
        self.swarmctl("stack", "allow", self.name, "--port", self.port, "--image", self.image.removesuffix(":1.0"))
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name))
        self.bed.await_source(self.name, "deployed", commit=commit)
        self.publish(script=CRASH)
        self.assertEqual(self.update(must_succeed=False).status, 2)
        self.becomes(self.page, "one")

        services = {"web": web | {"environment": ["COMMIT=second"]}}
        commit = repository.commit({"compose.yml": json.dumps({"services": services})})
        self.swarmctl("git", "sync", self.name)
        self.bed.await_source(self.name, "deployed", commit=commit)
        self.assertIn("second", self.swarmctl("exec", f"{self.name}_web.1", "env").text)
        self.assertEqual(self.page(), "one")

        self.swarmctl("git", "unfollow", self.name)
        path = self.write("compose.yml", {"services": services})
        running = self.outdated()["RunningDigest"]
        deploy = ("stack", "deploy", "--detach", "-c", path, self.name)
        self.assertIn(f"an update of {self.name}_web has failed", self.swarmctl(*deploy).stdout)
        self.assertEqual(self.outdated()["RunningDigest"], running)
        self.swarmctl(*deploy, "--resolve-image=always")
        self.assertNotEqual(self.outdated()["RunningDigest"], running)


@slow
class RegularCheck(UpdateCase):
    def test_each_new_image_is_announced_once(self) -> None:
        def check() -> None:
            self.swarmctl("update", "--check-images", "daily")
            wait_for("the check", lambda: "CheckedAt" in self.bed.get("/swarm/outdated"))

        self.publish("one")
        self.release()
        self.publish("two")
        check()
        self.assertIn("swarmctl stack outdated", self.await_messages("image-available")["Details"][0])
        status = json.loads(self.swarmctl("status", "--json").text)
        self.assertIn(f"newer-image/{self.name}", [advice["ID"] for advice in status["Advice"]])
        check()
        self.registry.publish(f"{self.name}:2.0")
        check()
        self.assertNotIn(":1.0", self.await_messages("image-available", "image-available")["Summary"])
        self.swarmctl("update", "--check-images", "off")
        self.assertNotIn("newer", self.swarmctl("status", "--all").output)
        self.fails_with("hourly", self.swarmctl, "update", "--check-images", "often")


@slow
class UpdatesWithData(UpdateCase):
    budget_seconds, at_once = 300, 4

    def test_advised_restore_undoes_a_failed_conversion(self) -> None:
        self.publish("one", store(1))
        self.release_with_data()
        self.publish(script=store(2, then=CRASH))
        self.assertEqual(self.update(must_succeed=False, seconds=400).status, 2)
        message = self.await_notice()
        self.assertIn("does not run either", message["Summary"])
        advised = next(line for line in message["Details"] if "stack restore" in line).split(": swarmctl ")[1]
        self.swarmctl(*shlex.split(advised))
        self.becomes(self.page, "one")

    def test_restore_continues_a_rollback_that_has_failed_on_converted_data(self) -> None:
        self.publish("one", store(1))
        self.release_with_data()
        self.publish("two", store(2))
        self.update(seconds=400)
        backup = re.search(r"with backup (\w+)", self.swarmctl("stack", "status", self.name).text)[1]
        self.fails_with("paused", self.swarmctl, "stack", "rollback", self.name)
        self.becomes(self.page, "two")
        self.swarmctl("stack", "restore", self.name, "--at", backup)
        self.assertEqual(self.page(), "one")
        self.assertEqual(self.swarmctl("exec", f"{self.name}_web.1", "cat", "/data/format").text, "1")

    def test_update_fails_although_the_converted_service_keeps_its_image(self) -> None:
        self.publish("one", store(1))
        worker = {"image": self.image, "environment": ["IS_WORKER=1"]}
        web = {"image": self.image, "ports": [f"{self.port}:80"], "volumes": ["data:/data"], "deploy": BRIEF}
        worker |= {"tmpfs": ["/data"], "depends_on": ["web"], "deploy": BRIEF | {"update_config": {"monitor": "20s"}}}
        self.release(top={"services": {"web": web, "worker": worker}, "volumes": {"data": {}}})
        self.publish("two", f'[ -z "$IS_WORKER" ] || {{ sleep 8; exit 1; }}; {store(2)}')
        result = self.swarmctl("stack", "update", self.name, "web", "worker", must_succeed=False, seconds=400)
        self.assertEqual(result.status, 2)
        self.assertIn("rolled back in part", result.stderr)
        self.becomes(self.page, "two")

    def test_new_major_version_of_a_database_interrupts_it_once(self) -> None:
        folder = "/var/lib/postgresql/data"
        self.publish("sixteen", f"[ -e {folder}/rows ] || date +%N.%s >{folder}/rows; {SERVE}")
        self.release_with_data(folder, **{"x-auto-update": EVERY_MINUTE})
        rows = self.swarmctl("exec", f"{self.name}_web.1", "cat", f"{folder}/rows").text
        self.publish(script=CRASH)
        self.await_messages("image-update-failed")
        self.becomes(self.page, "sixteen")
        (task,) = self.tasks(f"{self.name}_web")
        rebuilt = self.publish(script=CRASH)

        def stored() -> tuple[str, str, bool]:
            (row,) = self.bed.get("/swarm/outdated", stack=self.name)["Services"]
            return row.get("NewerDigest"), row.get("Skipped"), row["Updating"]

        self.becomes(stored, (rebuilt, "database", False))
        self.assertEqual([task["ID"]], [task["ID"] for task in self.tasks(f"{self.name}_web")])
        self.assertEqual(self.swarmctl("exec", f"{self.name}_web.1", "cat", f"{folder}/rows").text, rows)
        self.assertEqual((len(self.deployments()), len(self.messages())), (1, 1))

    def test_failed_backup_skips_the_update(self) -> None:
        self.publish("one", store(1))
        self.release_with_data()
        (self.folder / "backups").rename(self.folder / "unmounted")
        self.publish("two", store(2))
        self.assertEqual(self.update(must_succeed=False).status, 2)
        history = self.swarmctl("status", "--since", "1h", must_succeed=False).text
        self.assertIn(f"the backup of {self.name}_data", history)
        self.assertEqual(self.page(), "one")
        (self.folder / "unmounted").rename(self.folder / "backups")

    def test_index_needs_the_platform_and_the_hook_runs(self) -> None:
        self.publish("one")
        self.release(**{"x-pre-deploy": "echo migrated"})
        self.publish("two", architecture="s390x")
        self.assertEqual(self.update(must_succeed=False).status, 2)
        self.assertIn("lacks the platform", self.await_messages("image-update-failed")["Summary"])
        self.publish("three", architecture=self.registry.config["architecture"])
        self.update()
        self.assertEqual(self.page(), "three")
        self.assertIn("Running x-pre-deploy", self.swarmctl("stack", "status", self.name).text)
        self.swarmctl("stack", "rollback", self.name)
        self.assertEqual(self.outdated()["Skipped"], "left")


@slow
class Probations(UpdateCase):
    budget_seconds, at_once = 420, 6

    def test_sound_image_is_announced_at_the_end(self) -> None:
        self.publish("one")
        self.release()
        self.publish("two")
        self.update()
        self.assertEqual(self.messages(), [])
        self.assertNotIn("verdict", self.await_messages("image-updated", seconds=400)["Summary"])

    def test_closed_port_that_is_not_published_is_a_problem_and_stays(self) -> None:
        self.publish("one")
        self.release(ports=[])
        newer = self.publish(script=DEAF)
        self.update()
        self.await_problem("does not listen at port 80", "service rollback")
        self.assertIn("no longer listens at port 80; the new image stays", self.await_notice()["Summary"])
        self.assertEqual(self.outdated()["RunningDigest"], newer)

    def test_moved_port_is_a_problem_until_it_is_accepted(self) -> None:
        self.publish("one", serve_at(8000))
        self.release(ports=[])
        self.publish("two", serve_at(8080, CRASH_ON_REQUEST))
        self.update()
        (first,) = self.tasks(f"{self.name}_web")
        self.swarmctl("exec", first["ID"], "touch", "/crash", must_succeed=False)
        self.await_problem("does not listen at port 8000", "it listens at port 8080", "service rollback")
        self.assertIn("no longer listens at port 8000; the new image stays", self.await_notice()["Summary"])
        accept = f"swarmctl service update --force {self.name}_web"
        self.assertIn(accept, self.swarmctl("status", must_succeed=False).stdout)
        self.swarmctl(*accept.split()[1:])
        self.becomes(self.problems, "[]")

    def test_port_of_the_kernels_choice_is_no_loss(self) -> None:
        def ports() -> list[int]:
            return self.tasks(f"{self.name}_web")[0]["Status"]["ContainerStatus"].get("ListeningPorts", [])

        worker = "trap 'exit 0' TERM; nc -ll -e true & wait"
        self.publish("one", worker)
        self.release(ports=[])
        wait_for("the random port", ports)
        self.publish("two", worker)
        self.update()
        wait_for("the next random port", ports)
        self.await_messages("image-updated", seconds=400)
        self.assertEqual(self.problems(), "[]")

    def test_failing_route_names_the_update(self) -> None:
        self.publish("one")
        self.release(ports=[], **{"x-http": {"host": f"{self.name}.test", "port": 80}})
        answer = r"printf 'HTTP/1.1 %s X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n' \$(cat /status)"
        serve = f'nc -ll -p 80 -e sh -c "read line; {answer}; sleep 1"'
        self.publish(script=f"trap 'exit 0' TERM; echo 200 >/status; {serve} & wait")
        self.update()
        # An image that fails from its start never becomes ready.
        self.swarmctl("exec", f"{self.name}_web.1", "sh", "-c", "echo 500 >/status")

        def visited() -> str:
            for _ in range(10):
                self.bed.request("n1", 80, "/", seconds=2, Host=f"{self.name}.test")
            return self.problems()

        wait_for("the problem", lambda: "its last change was the update" in visited(), self.problems)
        self.await_problem("route-failing", "service rollback")

    def test_failure_names_what_has_its_new_image(self) -> None:
        other = f"{self.name}-jobs:1.0"
        self.publish("one")
        self.registry.publish(other)
        services = {"web": self.image, "jobs": f"{self.registry.host}/{other}"}
        self.release(top={"services": {key: {"image": image, "deploy": BRIEF} for key, image in services.items()}})
        self.publish(script=CRASH)
        self.registry.publish(other)
        way_back = f"swarmctl service rollback {self.name}_jobs"
        self.fails_with(way_back, self.swarmctl, "stack", "update", self.name, "web", "jobs")
        self.assertIn(way_back, self.await_notice()["Details"][-1])
        self.swarmctl(*way_back.split()[1:])


@slow
class ClosedPorts(UpdateCase):
    """One at a time, because the leader deploys no two images at once."""

    budget_seconds = 420

    def test_closed_port_goes_back_after_two_minutes(self) -> None:
        self.publish("one")
        self.release()
        self.publish(script=DEAF)
        result = self.update(must_succeed=False, seconds=200)
        self.assertEqual(result.status, 2)
        self.assertIn("a bad setting", result.stderr)
        self.becomes(self.page, "one")

    def test_closed_port_with_data_is_a_problem_and_keeps_its_time(self) -> None:
        self.publish("one", store(1))
        self.release(top={"volumes": {"data": {}}}, volumes=["data:/data"])
        newer = self.publish(script=store(2, then=DEAF))
        self.spawn(self.command("swarmctl", "stack", "update", self.name, "web"))
        self.await_problem("does not listen at port 80", "service rollback")
        self.await_messages("update-failed")
        self.assertEqual(self.outdated()["RunningDigest"], newer)
        self.swarmctl("stack", "cancel", self.name)

    def test_update_says_that_it_waits_for_another_stack(self) -> None:
        other = f"{self.name}-other"
        self.publish("one")
        self.release(deploy={"update_config": {"monitor": "10s"}}, ports=[])
        self.swarmctl("stack", "deploy", "-c", "compose.yml", other)
        self.publish("two")
        self.spawn(self.command("swarmctl", "stack", "update", other, "web"))
        wait_for("the other update", lambda: len(self.bed.get(f"/stacks/{other}/deployments")) > 1)
        waits = [line for line in self.update().stdout.splitlines() if line.startswith("Waiting")]
        self.assertEqual(waits, ["Waiting for the update of another stack"])


@slow
class ProbationsWithoutLeader(UpdateCase):
    managers, workers, budget_seconds = 3, 1, 200

    def test_the_next_leader_counts_on(self) -> None:
        def change_leader() -> None:
            leader = self.bed.await_leader()
            self.kill(leader)
            self.bed.await_leader(other_than=leader)
            self.start(leader)

        self.publish("one")
        self.release(deploy=BRIEF | {"placement": {"constraints": ["node.role == worker"]}})
        self.publish("two", CRASH_ON_REQUEST)
        self.update()
        self.crash_twice(between=change_leader)
        self.assertIn("the former image runs", self.await_notice()["Summary"])
        self.becomes(self.page, "one")


@slow
class UpdatesUnderLoad(UpdateCase):
    managers, budget_seconds = 3, 800

    def kill_leader(self, count: int) -> None:
        """Kills it during the update with this number, and starts it again."""
        leader = self.bed.await_leader()
        wait_for("the update", lambda: len(self.deployments()) >= count)
        self.assertNotIn(self.deployments()[0]["Phase"], ("succeeded", "failed"))
        self.kill(leader)
        self.bed.await_leader(other_than=leader)
        self.start(leader)

    def test_good_and_crashing_image_while_the_leader_dies(self) -> None:
        self.publish("one")
        pace = {"order": "start-first", "monitor": "5s"}
        self.release(
            top={"x-auto-update": EVERY_MINUTE},
            deploy={"replicas": 2, "update_config": pace, "rollback_config": pace},
            **{"x-readiness": {"http": {"port": 80, "path": "/"}, "interval": "1s"}},
        )
        load = visitors(self.bed, 20, f"{self.port}/index.html", Diary())
        self.publish("two")
        self.kill_leader(1)
        self.await_messages("image-updated", seconds=500)
        self.publish(script=f"sleep 3; {CRASH}")
        self.kill_leader(2)
        self.await_messages("image-updated", "image-update-failed")
        self.figures = f"{load.end_without_loss()} requests, none lost"
        self.assertEqual({self.page(node=node) for node in self.nodes}, {"two"})
        self.assertEqual([deployment["Phase"] for deployment in self.deployments()], ["failed", "succeeded"])


@slow
class ChecksOfHostedRegistries(RegistryCase):
    at_once = 2

    def outdated(self) -> Result:
        return self.swarmctl("stack", "outdated", self.name, must_succeed=False)

    def deploy_private(self) -> None:
        self.publish()
        self.registry.fixed["/tags/list"] = (200, b'{"tags": ["1", "2"]}', {})
        self.registry.needs_account = True
        self.create("n1", *WITH_ACCOUNT, f"--label=com.docker.stack.namespace={self.name}")
        self.reaches("running", "n1")
        self.registry.requests.clear()

    def test_private_image_is_checked_with_its_account_and_no_quota(self) -> None:
        self.deploy_private()
        self.registry.store("1", self.registry.content["1"] + b" ")
        result = self.outdated()
        self.assertEqual((result.status, self.registry.counted), (0, 0), result.output)
        self.assertIn(f"swarmctl stack update {self.name} {self.name}", result.text)
        self.assertIn(f"{self.name}:2", result.text)

    def test_endless_list_of_tags_is_no_outage(self) -> None:
        self.deploy_private()
        page = json.dumps({"tags": [f"build-{number}" for number in range(100_001)]}).encode()
        self.registry.fixed["/tags/list"] = (200, page, {})
        result = self.outdated()
        self.assertEqual(result.status, 0, result.output)
        self.assertIn("has too many tags", result.text)

    def test_retry_after_is_honoured(self) -> None:
        self.deploy_private()
        self.registry.fixed["/manifests/"] = error(429, "slow down", {"Retry-After": "600"})
        self.assertIn("asked again in 10 minutes", self.outdated().stderr)
        result = self.outdated()
        self.assertEqual((result.status, len(self.registry.requests)), (1, 1))
        self.assertIn("wants no requests for", result.stderr)
        self.assertNotIn("No service has", result.output)


@slow
@needs_tools
class CurrentImagesGuide(GuideCase):
    workers = 0

    def test_guide(self) -> None:
        registry = Distribution(type(self))
        for image in ("web:2", "cache:7.2"):
            registry.publish(image)
        self.addCleanup(self.swarmctl, "stack", "rm", "shop")
        steps = read_page("docs/apps/image-updates.md", [("registry.example", registry.host)])
        first = next(i for i, step in enumerate(steps) if isinstance(step, Command) and "outdated" in step.text)
        follow(steps[:first], self.folder, self.variables())
        for image in ("web:2", "cache:7.4", "cache:8.0"):
            registry.publish(image)
        follow(steps[first:], self.folder, self.variables())
