"""Updates to unhealthy versions, and the tasks that stay up meanwhile."""

from harness import IMAGE
from harness.apps import AppCase, pinned_to
from harness.network_checks import SLEEPER

SERVE_VERSION = 'echo "$VERSION" > /www/index.html; touch /tmp/ok; exec httpd -f -p 80 -h /www'
# Waits for the server's start: two failed checks, 400 ms in all, would make a good version unhealthy.
CHECK = '[ "$VERSION" != bad ] && until [ -e /tmp/ok ]; do usleep 10000; done'


class ServiceUpdates(AppCase):
    workers, budget_seconds, at_once = 2, 50, 2

    def create(self, *options: str) -> None:
        health = ["--health-cmd", CHECK, "--health-interval=200ms", "--health-retries=2"]
        times = ["--update-monitor=1s", "--rollback-monitor=1s", "--restart-delay=200ms", "--stop-grace-period=1s"]
        words = [f"--publish={self.port}:80", "--env=VERSION=good", *health, *times, *options]
        self.create_service(self.name, *words, IMAGE, "sh", "-c", SERVE_VERSION)

    def failed_update(self) -> str:
        update = self.update_service(self.name, "--timeout=40s", "--env-add=VERSION=bad", must_succeed=False)
        self.assertNotEqual(update.status, 0, update.output)
        return update.stderr

    def update_state(self) -> str:
        return self.inspect(self.name, "{{.UpdateStatus.State}}")

    def versions(self) -> set[str]:
        """The answers to four requests at each node."""
        return {self.bed.request(node, self.port, "/").body.strip() for node in self.nodes * 4}

    def test_unhealthy_version_pauses_the_update_and_the_old_one_answers(self) -> None:
        self.create("--replicas=2")
        before = self.task_ids(self.name)
        self.assert_contains(self.failed_update(), "the update is paused", "unhealthy")
        self.assertEqual(self.update_state(), "paused")
        self.assertIn("update paused", self.inspect(self.name, "{{.UpdateStatus.Message}}"))
        # One of the two tasks was never touched, and the unhealthy one gets no requests.
        kept = self.task_ids(self.name) & before
        self.assertEqual(len(kept), 1)
        self.assertEqual(self.versions(), {"good"})

        self.swarmctl("service", "rollback", self.name)
        self.assertEqual(self.update_state(), "rollback_completed")
        after = self.task_ids(self.name)
        self.assertEqual(len(after), 2)
        self.assertLess(kept, after)
        self.assertIn("good", self.inspect(self.name, "{{json .Spec.TaskTemplate.ContainerSpec.Env}}"))
        self.assertEqual(self.versions(), {"good"})
        self.swarmctl("service", "rm", self.name)

    def test_unhealthy_task_shows_what_its_checks_printed(self) -> None:
        health = ["--health-cmd=echo no database; exit 3", "--health-interval=100ms", "--health-retries=6"]
        options = ["--detach", pinned_to("n1"), "--restart-condition=none", "--stop-grace-period=1s"]
        self.create_service(self.name, *options, *health, *SLEEPER)
        own = f"--filter=label=com.docker.swarm.service.name={self.name}"
        exited = ["ps", "--all", "--quiet", own, "--filter=status=exited"]
        container = self.until("the task has exited", lambda: self.swarmctl(*exited).text)
        template = "{{with .State.Health}}{{.Status}} {{.FailingStreak}} {{len .Log}} {{json .Log}}{{end}}"
        self.assertRegex(self.swarmctl("inspect", "--format", template, container).text, "^unhealthy 6 5 .*no database")
        events = self.swarmctl("events", "--since=5m", "--until=0s", own, "--format={{.Action}}").text
        self.assertIn("health_status: unhealthy", events)
        self.swarmctl("service", "rm", self.name)

    def test_failure_action_rolls_an_unhealthy_version_back(self) -> None:
        self.create("--replicas=2", "--update-failure-action=rollback")
        self.assertIn("the update was rolled back", self.failed_update())
        self.assertEqual(self.update_state(), "rollback_completed")
        self.assertEqual(len(self.tasks(self.name)), 2)
        self.assertEqual(self.versions(), {"good"})
        self.swarmctl("service", "rm", self.name)

    def test_start_first_stops_the_old_task_after_the_new_one_is_healthy(self) -> None:
        def status(task: str) -> dict[str, str]:
            return self.bed.get(f"/tasks/{task}")["Status"]

        self.create("--update-order=start-first")
        [old] = self.task_ids(self.name)
        self.update_service(self.name, "--env-add=VERSION=new")
        [new] = self.task_ids(self.name)
        self.assertNotEqual(new, old)
        self.becomes(lambda: status(old)["State"], "shutdown")
        # Both are RFC 3339 with nine fractional digits, so they can be compared as strings.
        self.assertLess(status(new)["Timestamp"], status(old)["Timestamp"])
        self.assertEqual(self.versions(), {"new"})
        self.swarmctl("service", "rm", self.name)
