"""What a compose file takes for granted at the start and the end of a task, and the causes that a deployment names."""

import shutil
from functools import partial
from typing import Any

from provider_peers import identity

from harness import IMAGE, PYTHON, SUPPORT, LabCase, Result, eventually, slow

QUICK = {"update_config": {"monitor": "100ms"}, "restart_policy": {"delay": "100ms"}}
APP = {"image": IMAGE, "init": True, "command": "sleep 9999", "volumes": ["data:/data"], "deploy": QUICK}
CHECK = {"test": "test -e /tmp/up", "interval": "500ms", "retries": 2}


def shell(line: str) -> list[str]:
    return ["sh", "-c", line.replace("$", "$$")]


class AppCase(LabCase):
    managers, workers = 1, 0

    @property
    def app(self) -> str:
        return f"{self.name}_app"

    def file(self, **keys: Any) -> dict[str, Any]:
        return {"services": {"app": APP | keys}, "volumes": {"data": {}}}

    def inside(self, *command: str) -> str:
        return self.swarmctl("exec", self.app, *command).text

    def ids(self) -> list[str]:
        return [task["ID"] for task in self.tasks(self.app)]


class LateChecksAndKills(AppCase):
    budget_seconds, at_once = 40, 4

    def test_a_migration_outlasts_its_health_check(self) -> None:
        self.deploy(self.file(healthcheck=CHECK, command=shell("touch /tmp/up; sleep 9999")))
        migration = shell("until test -e /data/go; do sleep 0.1; done; touch /tmp/up; sleep 9999")
        counted = CHECK | {"test": "echo >>/tmp/checks; test -e /tmp/up"}
        late = self.deploy(self.file(healthcheck=counted, command=migration), "--timeout=4s", must_succeed=False)
        self.assertEqual(late.status, 3, late.output)
        (task,) = self.bed.get("/tasks", filters={"service": [self.app], "desired-state": ["running"]})
        container = task["Status"]["ContainerStatus"]["ContainerID"]
        self.becomes(lambda: int(self.swarmctl("exec", container, "sh", "-c", "wc -l </tmp/checks").text) > 12, True)
        self.swarmctl("exec", container, "touch", "/data/go")
        self.becomes(self.ids, [task["ID"]])

    def test_a_rollback_waits_for_a_migration_on_the_same_image(self) -> None:
        def deploy(line: str, *options: str) -> Result:
            file = self.file(healthcheck=CHECK, command=shell(f"{line}; touch /tmp/up; sleep 9999"))
            return self.deploy(file, "--on-failure=rollback", *options, must_succeed=False)

        self.assertEqual(deploy("true").status, 0)
        late = deploy("echo half >/data/log; until test -e /data/go; do sleep 0.1; done; echo whole >/data/log",
                      "--timeout=4s")
        self.assertEqual(late.status, 3, late.output)
        self.assertIn("may be converting its data", late.output)
        status = self.swarmctl("status", must_succeed=False)
        self.assertEqual(status.status, 2, status.output)
        self.assertRegex(status.output, f"(?s){self.app} has 0 of 1 replicas.*start_period")
        (task,) = self.bed.get("/tasks", filters={"service": [self.app], "desired-state": ["running"]})
        self.swarmctl("exec", task["Status"]["ContainerStatus"]["ContainerID"], "touch", "/data/go")
        self.becomes(lambda: self.ids() not in ([], [task["ID"]]), True)
        self.assertEqual(self.inside("cat", "/data/log"), "whole")

    def test_a_port_that_is_still_closed_at_the_timeout_is_a_problem(self) -> None:
        def deploy(line: str, *options: str) -> int:
            file = self.file(command=shell(f"{line}; httpd -f"), ports=[f"{self.port}:80"])
            return self.deploy(file, *options, must_succeed=False).status

        self.assertEqual((deploy("true"), deploy("sleep 9999", "--timeout=4s")), (0, 3))
        said = partial(self.swarmctl, "status", must_succeed=False)
        eventually(lambda: self.assertIn(f"The new version of {self.app} does not answer", said().output))

    def test_a_program_that_always_starts_late_is_named_and_restarts(self) -> None:
        self.deploy(self.file())
        late = shell("until test $(wc -l </tmp/checks) -gt 8; do sleep 0.1; done 2>/dev/null; touch /tmp/up; httpd -f")
        check = CHECK | {"test": "echo >>/tmp/checks; test -e /tmp/up"}
        self.assertIn("set `start_period: 1m`", self.deploy(self.file(healthcheck=check, command=late)).output)
        (task,) = self.tasks(self.app)
        self.swarmctl("kill", task["Status"]["ContainerStatus"]["ContainerID"])
        self.becomes(lambda: self.ids() not in ([], [task["ID"]]), True)

    def test_a_version_that_listens_is_stopped_for_its_health(self) -> None:
        self.deploy(self.file(healthcheck=CHECK, command=shell("touch /tmp/up; sleep 9999")))
        self.fails_with("unhealthy", self.deploy, self.file(healthcheck=CHECK, command="httpd -f"), "--timeout=30s")

    def test_a_kill_after_the_grace_period_is_named_once(self) -> None:
        def deploy(version: int, replicas: int = 1) -> str:
            deaf = {"init": False, "stop_grace_period": "1s", "environment": {"V": version}}
            file = self.file(**deaf, deploy=QUICK | {"replicas": replicas})
            file["services"]["idle"] = APP | deaf | {"volumes": []}
            return self.deploy(file).output

        deploy(1)
        said = deploy(2)
        self.assertIn(f"{self.app}.1 was killed after stop_grace_period (1 second)", said)
        self.assertEqual(said.count("stop_grace_period"), 1, said)
        self.assertIn("stop_grace_period", self.swarmctl("service", "ps", "--no-trunc", self.app).text)
        self.assertNotIn("stop_grace_period", deploy(2, replicas=2))
        self.assertIn("stop_grace_period", self.swarmctl("service", "update", "--force", self.app).output)

    def test_a_raised_grace_period_lets_the_old_task_save(self) -> None:
        script = "trap 'sleep 3; echo saved >/data/dump; exit' TERM; touch /data/dump; sleep 1000 & wait"
        for period in ("1s", "30s"):
            said = self.deploy(self.file(command=["sh", "-c", script], stop_grace_period=period, deploy=QUICK)).output
        self.assertNotIn("was killed", said)
        self.assertEqual(self.swarmctl("exec", f"{self.app}.1", "cat", "/data/dump").text.strip(), "saved")

    def test_a_route_to_https_is_named(self) -> None:
        def status() -> str:
            return self.swarmctl("status", "--all", must_succeed=False).output

        pem, _ = identity(self.folder, "peer", "127.0.0.1")
        peer = [f"{SUPPORT / 'tls_peer.py'}:/peer.py:ro", f"{pem}:/peer.pem:ro"]
        route = {"host": "a.test", "port": 443, "certificate": "none"}
        file = self.file(command=[PYTHON, "-BES", "/peer.py"], volumes=["/usr:/usr:ro", *peer], **{"x-http": route})
        self.deploy(file)
        eventually(lambda: self.assertIn("Set `protocol: https`", status()))
        self.assertIn("Set `protocol: https`", self.deploy(file).output)
        route["protocol"] = "https"
        self.assertNotIn("protocol: https", self.deploy(file).output + status())


@slow
class RollbacksToACrashingVersion(AppCase):
    budget_seconds, at_once = 60, 2

    def check(self, *command: str) -> None:
        """Both versions crash on a broken file, two seconds after their start."""
        program = shell("test -e /data/broken && sleep 2 && exit 1; sleep 9999")
        settings = {"restart_policy": {"delay": "100ms"}, "update_config": {"failure_action": "pause"}}
        file = self.file(command=program, deploy=settings)
        self.deploy(file)
        self.inside("touch", "/data/broken")
        file["services"]["app"]["environment"] = {"V": 2}
        self.fails_with("paused", self.deploy, file)
        self.becomes(lambda: [task["Spec"]["ContainerSpec"].get("Env") for task in self.tasks(self.app)], [None])
        self.fails_with("failed 3 times", self.swarmctl, *command)

    def test_the_rollback_of_a_service_fails(self) -> None:
        self.check("service", "rollback", self.app)

    def test_the_rollback_of_a_stack_fails(self) -> None:
        self.check("stack", "rollback", "--to=1", self.name)


class StartSteps(AppCase):
    budget_seconds, at_once = 40, 4

    def test_steps_run_in_order_once_for_each_version(self) -> None:
        def deploy(version: int) -> None:
            steps = [
                {"command": shell("chown 1000 /data; echo one $V $(id -u) >>/data/log; chmod 666 /data/log; "
                                  "cat /proc/self/uid_map")},
                {"command": shell("echo $W $(id -u) $(pwd) $(wget -qO- peer) >>/data/log"), "user": "5",
                 "working_dir": "/etc", "environment": {"W": "two"}},
            ]
            program = shell("trap 'sleep 1; echo end >>/data/log; exit' TERM; touch /data/own; sleep 9999 & wait")
            file = self.file(user="1000", cap_drop=["ALL"], environment={"V": version}, pre_start=steps,
                             command=program, depends_on=["peer"])
            file["services"]["peer"] = APP | {"command": "httpd -f -h /www", "volumes": []}
            self.deploy({"x-swarm-edition": 2027} | file, "--strict")

        deploy(1)
        first = ["one 1 0", "two 5 /etc hello"]
        self.assertEqual(self.inside("cat", "/data/log").splitlines(), first)
        self.assertEqual(self.inside("stat", "-c%u", "/data/own"), "1000")
        # The step has the task's user namespace.
        said = self.swarmctl("service", "logs", "--raw", self.app).output
        self.assertEqual(said.split(), self.inside("cat", "/proc/self/uid_map").split())
        (task,) = self.tasks(self.app)
        self.swarmctl("kill", task["Status"]["ContainerStatus"]["ContainerID"])
        self.becomes(lambda: self.ids() not in ([], [task["ID"]]), True)
        deploy(2)
        self.assertEqual(self.inside("cat", "/data/log").splitlines(), [*first, "end", "one 2 0", first[1]])
        before = self.ids()
        exported = self.swarmctl("stack", "export", self.name).stdout
        self.assertIn("pre_start", exported)
        self.deploy(exported)
        self.assertEqual(self.ids(), before)
        self.swarmctl("stack", "rollback", self.name)
        self.assertEqual(self.inside("tail", "-n3", "/data/log").splitlines(), ["end", *first])

    def test_a_failing_step_ends_its_task(self) -> None:
        failing = shell("echo no schema >&2; echo '  at main' >&2; sleep 0.1; echo bye; exit 3")
        steps = [{"command": failing}, {"command": "touch /data/second"}]
        self.deploy(self.file())
        self.fails_with("exit code 3: no schema", self.deploy, self.file(pre_start=steps), "--on-failure=rollback")
        self.assertEqual(self.inside("ls", "/data"), "")

    def test_added_replicas_and_commands_run_no_step(self) -> None:
        self.deploy(self.file(pre_start=[{"command": shell("echo step >>/data/log")}]))
        for words in (["scale", f"{self.app}=2"], ["update", "--env-add=V=2", self.app]):
            self.assertRegex(self.swarmctl("service", *words).stderr, "pre_start .* is skipped")
        self.assertEqual(self.swarmctl("service", "run", self.app, "--", "cat", "/data/log").text, "step")
        self.assertIn("pre_start is skipped", self.swarmctl("service", "logs", self.app).output)

    def test_steps_that_a_deployer_may_not_run_are_ignored(self) -> None:
        self.bed.enrol("ann", "--deploy", self.name)

        def deploy(*options: str, **keys: Any) -> Result:
            file = self.file(pre_start=[{"command": "touch /data/stepped", "privileged": True}], **keys)
            words = "stack", "deploy", "--resolve-image=never", *options, "-c", self.write("a.yml", file), self.name
            return self.execute(*self.command_of("ann", "swarmctl", *words), must_succeed=False)

        self.assertIn("nothing was deployed", deploy("--strict").stderr)
        self.assertIn("nothing was deployed", deploy(cap_add=["SYS_ADMIN"]).stderr)
        done = deploy()
        self.assertEqual(done.status, 0, done.output)
        self.assertRegex(done.stderr, "(?s)pre_start .* is ignored.*privileged hook.*stack allow")
        self.assertEqual(self.inside("ls", "/data"), "")
        self.swarmctl("stack", "allow", self.name, "--setting", "privileged")
        self.assertEqual((deploy().status, self.inside("ls", "/data")), (0, "stepped"))

    def test_a_step_ends_with_its_task(self) -> None:
        marks = self.folder / "marks"
        marks.mkdir()
        step = shell("trap 'touch /marks/ended; exit' TERM; touch /marks/begun; sleep 9999 & wait")
        self.deploy(self.file(volumes=[f"{marks}:/marks"], pre_start=[{"command": step}]), "--detach")
        self.becomes((marks / "begun").exists, True)
        self.swarmctl("stack", "rm", self.name)
        self.becomes((marks / "ended").exists, True)


class ImagesOfStartSteps(AppCase):
    def test_steps_run_the_images_of_their_deployment(self) -> None:
        own, tool = f"{self.name}-own", f"{self.name}-tool"
        note = shell("echo $BUILT >>/data/log")
        file = self.file(image=own, build={"context": ".", "args": ["N=own"]},
                         pre_start=[{"image": f"{own}:latest", "command": note}, {"image": tool, "command": note}])
        file["services"]["tool"] = APP | {"image": tool, "build": {"context": ".", "args": ["N=tool"]}, "volumes": []}
        shutil.copy(self.image_archive, self.folder)
        for version in (1, 2):
            self.write("Dockerfile", f"FROM scratch\nADD box.tar /\nARG N\nENV BUILT=${{N}}{version}\n")
            self.deploy(file, "--build")
        self.assertEqual(self.inside("cat", "/data/log").split(), ["own1", "tool1", "own2", "tool2"])
        # A node that has an older image under a tag would run that one.
        steps = self.bed.get(f"/services/{self.app}")["Spec"]["TaskTemplate"]["ContainerSpec"]["PreStart"]
        pinned = self.bed.get(f"/services/{self.name}_tool")["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]
        self.assertIn("@sha256:", pinned)
        self.assertEqual([step.get("Image") for step in steps], [None, pinned])
        before = self.ids()
        self.deploy(file)
        self.assertEqual(self.ids(), before)
