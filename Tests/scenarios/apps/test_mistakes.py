"""The usual mistakes in a web application under gunicorn, and the healthy applications that resemble them."""

import subprocess
import time
import unittest
from collections.abc import Callable
from pathlib import Path

from mistakes import DJANGO_APP, STOP_FIRST, TO_HTTPS, Keys, Mistake, Site, command, variables
from peers.databases.cell import Cell

from harness import IMAGE, Result, basic, eventually, slow
from harness.case import NUMBERS
from harness.registry import Registry

WAITING = "Still waiting, in case it recovers."


PRELOAD = command(options="--preload")
IMPATIENT = {"healthcheck": {"test": "nc 127.0.0.1 8000 -e true", "interval": "1s", "retries": 2}}
MISTAKES = {
    "crash": Mistake(
        PRELOAD | variables(AT_START="time.sleep(2); 1 / 0"),
        ("non-zero exit", "ZeroDivisionError", "Correct the program"),
        shows_after_seconds=2,
    ),
    "missing_variable": Mistake(
        PRELOAD | {"environment": {}}, ("non-zero exit", "KeyError: 'DATABASE_URL'", "under environment")
    ),
    "memory": Mistake(
        PRELOAD | variables(AT_START="cache = b'x' * (300 << 20)") | {"mem_limit": "64M", "memswap_limit": "64M"},
        ("out of memory", "loading the shop", "more than its 64 MiB"),
    ),
    "wrong_port": Mistake(
        command(":3000"), ("listens on port 3000", "Listening at", "`port: 3000`"), (3, 3), crashes=False
    ),
    # Only the command changes, as in a repair by hand.
    "loopback": Mistake(
        command("127.0.0.1:8000") | variables(RELEASE="1"),
        ("8000 only at 127.0.0.1", "Listening at", "0.0.0.0"),
        crashes=False,
    ),
    "impatient_check": Mistake(
        command(before="echo warming up; sleep 60") | IMPATIENT,
        ("unhealthy", "warming up", "raise start_period"),
        shows_after_seconds=3,
    ),
    "missing_check": Mistake(
        {"healthcheck": IMPATIENT["healthcheck"] | {"test": "no-curl -f localhost || exit 1"}},
        ("cannot run the program of its health check", "no-curl: not found", "disable: true"),
        shows_after_seconds=3,
    ),
}
# Only the request for a first answer finds these. gunicorn listens before it loads the application.
UNANSWERED = {
    "server_error": Mistake(
        variables(STATUS="500 Broken"), ("500 Broken", "loading the shop", "x-readiness"), (3, 3), crashes=False
    ),
    "failing_worker": Mistake(
        variables(AT_START="time.sleep(2); 1 / 0"), ("non-zero exit", "Worker failed to boot"), shows_after_seconds=2
    ),
}
QUICK = {"missing_variable_in_update", "failing_worker_beside_the_old_task"}


@basic
@unittest.skipUnless(Path("/usr/lib/python3/dist-packages/gunicorn").exists(), "there is no gunicorn: make test-deps")
class Mistakes(Site):
    def test_crash_of_a_worker_after_its_first_seconds(self) -> None:
        script = "sleep 2; echo no queue; yes '    at frame' | head -n 30; exit 1"
        worker = {"image": IMAGE, "command": ["sh", "-c", script]}
        worker["deploy"] = {"restart_policy": {"delay": "1s"}}
        result = self.deploy({"services": {"worker": worker}}, "--timeout=20s", must_succeed=False)
        self.assertEqual(result.status, 3)
        self.assertRegex(result.stdout, f"(?s)no queue.*{WAITING}")
        self.assertIn("no queue", result.stderr)

    def test_one_screen_shows_the_last_lines_once(self) -> None:
        worker = {"image": IMAGE, "command": ["sh", "-c", "date +'%T no queue'; exit 1"]}
        path = self.write("worker.yml", {"services": {"worker": worker}})
        deploy = self.command("swarmctl", "stack", "deploy", "--resolve-image=never", "--timeout=20s", "-c", path)
        output = self.spawn([*deploy, self.name], stderr=subprocess.STDOUT, text=True).stdout.read()
        self.assertEqual((output.count("no queue"), output.count("Correct the program")), (1, 1), output)
        self.assertIn("no queue", self.swarmctl("stack", "status", self.name, must_succeed=False).output)

    def fail_at_once(self, cases: dict[str, Keys], is_update: bool = False) -> dict[str, str]:
        """Returns what each deployment has printed to one log, without the task's own lines, which are indented."""

        def deploy(kind: str, keys: Keys, *options: str) -> subprocess.Popen[str]:
            stack = self.name + kind
            web = {"image": IMAGE, "init": True, "x-http": {"host": f"{stack}.test", "port": 8000}} | keys
            path = self.write(f"{kind}.yml", {"services": {"web": web}})
            options += () if kind.startswith("plain") else ("--on-failure=rollback",)
            options += ("--resolve-image=" + ("always" if kind == "tag" else "never"), "-c", path, stack)
            words = self.command("swarmctl", "stack", "deploy", *options)
            return self.spawn(words, stderr=subprocess.STDOUT, text=True)

        good = {"command": "httpd -f -p 8000"}
        for client in [deploy(kind, good) for kind in cases if is_update]:
            output = client.stdout.read()
            self.assertEqual(client.wait(), 0, output)
        clients, outputs = {kind: deploy(kind, keys, "--timeout=40s") for kind, keys in cases.items()}, {}
        for kind, client in clients.items():
            # Only the cluster's first route gets the note on the front door.
            skipped = ("    ", "The reverse proxy")
            outputs[kind] = "".join(line for line in client.stdout if not line.startswith(skipped))
            print(f"{kind}: {len(outputs[kind].split())} words:\n{outputs[kind]}")
            self.assertIn(client.wait(), (2, 3), outputs[kind])
        return outputs

    @slow
    def test_failed_deployments_are_brief(self) -> None:
        registry = self.enterContext(Registry(self.lab, 5000 + next(NUMBERS)))
        nowhere = {"deploy": {"placement": {"constraints": ["node.labels.disk==ssd"]}}}
        cases = {
            "tag": ({"image": f"{registry.host}/shop:2"}, "cannot pull", "the registry has no"),
            "port": ({"command": "httpd -f -p 3000"}, "listens on port 3000", "`port: 3000`"),
            "crash": ({"command": "cat /queue"}, "non-zero exit", "Correct the program"),
            "where": (nowhere, "constraints not satisfied", "disk==ssd. Correct its constraints, or label a node"),
        }
        outputs = self.fail_at_once({kind: keys for kind, (keys, _, _) in cases.items()})
        for kind, (_, cause, advice) in cases.items():
            with self.subTest(kind):
                output = outputs[kind]
                self.assertLess(len(output.split()), 120, output)
                self.assertIn(output.count(cause), (1, 2), output)
                self.assertIn(advice, output)
                self.assertNotRegex(output, "cannot check")

    @slow
    def test_failed_updates_repeat_nothing(self) -> None:
        port, local = {"command": "httpd -f -p 3000"}, {"command": "httpd -f -p 127.0.0.1:8000"}
        sound = {"command": "httpd -f -h /www -p 8000"}
        check = sound | {"healthcheck": {"test": "wget -q -O /dev/null 127.0.0.1:8000/none", "interval": "3s"}}
        cases = {"port": port, "plainport": port, "local": local, "plainlocal": local, "check": check}
        outputs = self.fail_at_once(cases | {"hook": sound | {"x-pre-deploy": "cat /queue"}}, is_update=True)
        for kind in ("port", "plainport"):
            self.assertEqual(outputs[kind].count("listens on port 3000"), 1, outputs[kind])
        record = self.swarmctl("stack", "status", f"{self.name}port", must_succeed=False).output
        self.assertRegex(record, "not complete after.*listens on port 3000")
        for kind in ("local", "plainlocal"):
            self.assertIn("only at 127.0.0.1", outputs[kind])
            self.assertNotRegex(outputs[kind], r"(?m)^\S+_web: .*only at 127.0.0.1")
        self.assertIn("Correct the check", outputs["check"])
        self.assertIn(f"not changed: {self.name}hook_web_pre-deploy: task: non-zero exit (1)\n", outputs["hook"])

    def test_crashes_end_a_first_deployment_that_is_rolled_back(self) -> None:
        file = {"services": {"worker": {"image": IMAGE, "command": "cat /queue"}}}
        result = self.deploy(file, "--on-failure=rollback", must_succeed=False)
        self.assertEqual(result.status, 2)
        self.assertRegex(result.stderr, r"(?s)failed \d+ times.*can't open '/queue'")

    def test_command_that_listens_on_loopback_at_once(self) -> None:
        keys = {"command": "httpd -f -p 127.0.0.1:8000"} | variables(RELEASE="1")
        self.in_update(Mistake(keys, ("8000 only at 127.0.0.1", "0.0.0.0"), crashes=False))

    def test_unused_published_port(self) -> None:
        result = self.deploy(self.file({"x-http": [], "ports": [f"{self.port}:9000"]}))
        web = f"{self.name}_web"
        eventually(lambda: self.assertIn("listens on port 8000", self.tasks(web)[0]["Status"]["Message"]))
        self.assertNotIn(WAITING, result.output)
        again = self.deploy(self.file({"x-http": [], "ports": [f"{self.port}:9000"]}))
        self.assertIn("Publish port 8000 instead", again.stderr)
        self.assertEqual(self.problems(), "[]")
        self.assertIn(f"unused-port/{web}", self.swarmctl("status", "--all", must_succeed=False).stdout)

    def test_no_room_for_two_tasks(self) -> None:
        memory = self.bed.get("/nodes")[0]["Description"]["Resources"]["MemoryBytes"] * 2 // 3
        keys = {"deploy": {"resources": {"reservations": {"memory": str(memory)}}}}
        self.release(**keys)
        self.succeed(self.file(keys))

    def fail_late(self, keys: Keys, *words: str) -> None:
        """Changes only the command, to one that the managers take for a repair at first, and so do not undo."""
        self.release(**STOP_FIRST)
        keys = keys | variables(RELEASE="1") | STOP_FIRST
        self.fail_with(Mistake(keys, words, shows_after_seconds=30, crashes=False), 2)
        self.swarmctl("service", "rollback", f"{self.name}_web")
        self.becomes(self.visit, "200 1")

    @slow
    def test_late_loopback(self) -> None:
        keys = command("127.0.0.1:8000", before="sleep 30")
        self.fail_late(keys, "8000 only at 127.0.0.1", "Listening at")

    @slow
    def test_late_crash_of_a_new_command(self) -> None:
        keys = command(before="sleep 30", options="--no-such")
        self.fail_late(keys, "non-zero exit", "unrecognized arguments")

    def change_command(self, script: str, *options: str) -> Result:
        self.deploy(self.file({"x-http": [], "ports": [f"{self.port}:80"], "command": "httpd -f -h /www"} | STOP_FIRST))
        words = ("--no-resolve-image", "--args", f"sh -c '{script}'", *options, f"{self.name}_web")
        return self.swarmctl("service", "update", *words, must_succeed=False)

    @slow
    def test_late_loopback_at_a_published_port(self) -> None:
        self.assertEqual(self.change_command("sleep 30; httpd -f -p 127.0.0.1:80").status, 2)
        self.assertIn("80 only at 127.0.0.1", self.problems())

    @slow
    def test_new_command_that_listens_late(self) -> None:
        self.assertEqual(self.change_command("sleep 30; httpd -f -h /www").status, 0)
        self.becomes(self.page, "hello")

    @slow
    def test_repair_with_a_script(self, *options: str, seconds: int = 9999) -> None:
        self.assertEqual(self.change_command(f"touch /mended; sleep {seconds}", *options).status, 0)

    @slow
    def test_repair_with_a_short_timeout(self) -> None:
        self.test_repair_with_a_script("--timeout=45s")

    @slow
    def test_repair_that_ends(self) -> None:
        self.test_repair_with_a_script(seconds=40)

    @slow
    def test_crash_after_the_deployment_is_advice(self) -> None:
        self.release(**command(before="(until [ -e /night ]; do sleep 1; done; kill -9 $$$$) &"))
        self.swarmctl("exec", f"{self.name}_web.1", "touch", "/night", must_succeed=False)
        advice = f"crashed-task/{self.name}_web"
        eventually(lambda: self.assertIn(advice, self.swarmctl("status", "--all", must_succeed=False).stdout))

    @slow
    def test_exit_with_zero(self) -> None:
        hourly = {"image": IMAGE, "command": "sleep 4", "deploy": {"restart_policy": {"delay": "1h"}}}
        self.deploy({"services": {"hourly": hourly}})

    @slow
    def test_start_of_a_minute(self) -> None:
        file = self.file(command(before="sleep 60"))
        self.deploy(file, "--detach")
        eventually(lambda: self.assertIn("no port yet", self.swarmctl("stack", "ps", "--no-trunc", self.name).text))
        self.assertNotIn("failure", self.problems())
        self.assertNotIn(WAITING, self.succeed(file).output)

    @slow
    def test_update_that_opens_its_metrics_a_minute_earlier(self) -> None:
        self.release()
        with self.visitors() as answers:
            self.succeed(self.file(command(before="httpd -p 9100; sleep 60")))
        self.assertEqual(answers, {"200 1", "200 2"})

    @slow
    def test_application_that_loads_for_a_minute(self) -> None:
        keys = command(options="--timeout 0") | variables(AT_START="time.sleep(60)")
        self.assertNotIn(WAITING, self.succeed(self.file(keys)).output)

    @slow
    def test_late_database(self) -> None:
        db = {"image": IMAGE, "init": True, "command": "sh -c 'sleep 70; exec httpd -f -p 5432'"}
        keys = PRELOAD | variables(AT_START="socket.create_connection(('db', 5432))")
        self.succeed(self.file(keys, db=db))

    @slow
    def test_late_database_outside_of_the_cluster(self) -> None:
        self.succeed(self.file(command(before=f"[ $$(date +%s) -gt {int(time.time()) + 30} ] || exit 1")))

    @slow
    def test_late_database_of_another_stack(self) -> None:
        self.swarmctl("network", "create", self.name)
        db = ("--name", f"{self.name}db", "--network", self.name, IMAGE, "sh", "-c", "sleep 30; httpd -f -p 5432")
        self.swarmctl("service", "create", "--detach", "--init", "--no-resolve-image", *db)
        keys = PRELOAD | variables(AT_START=f"socket.create_connection(('{self.name}db', 5432))")
        file = self.file(keys | {"networks": [self.name]})
        self.succeed(file | {"networks": {self.name: {"external": True}}})

    @slow
    def test_crashing_dependency_is_named_while_it_is_awaited(self) -> None:
        db = {"image": IMAGE, "command": "sh -c 'echo no password; exit 1'", "healthcheck": {"test": "false"}}
        file = self.file({"depends_on": {"db": {"condition": "service_healthy"}}}, db=db)
        self.assertIn("no password", self.deploy(file, "--timeout=20s", must_succeed=False).stdout)

    @slow
    def test_repair_with_sleep(self) -> None:
        self.release()
        keys = variables(RELEASE="1") | {"command": "sleep 9999", "deploy": {"update_config": {"order": "stop-first"}}}
        self.assertIn("WARNING", self.deploy(self.file(keys)).stderr)
        self.succeed(self.file({}))


WRONG_HOST = variables(AT_START="ALLOWED_HOSTS = ['localhost']")
REFUSED_HOST = Mistake(WRONG_HOST, ("with 400", "ALLOWED_HOSTS", "x-readiness"), crashes=False)


class DjangoMistakes(Site, Cell):
    def file(self, keys: Keys, **others: Keys) -> Keys:
        self.build("notes:1")
        web = {"image": "notes:1", "volumes": [], "entrypoint": "python3 -Bm gunicorn --chdir / -b :8000"}
        file = super().file(web | {"command": "shop:app"} | keys, **others)
        return file | {"configs": {"shop.py": {"content": DJANGO_APP}}}

    def answers(self, status: int) -> None:
        self.becomes(lambda: self.visit()[:3], str(status))

    def test_unknown_host(self) -> None:
        self.beside_the_old_task(REFUSED_HOST)

    def test_redirect_to_itself(self) -> None:
        """Only the stored answer can decide, because the former task has stopped."""
        self.release(**STOP_FIRST)
        mistake = Mistake(variables(AT_START=TO_HTTPS), ("redirects", "SECURE_PROXY_SSL_HEADER"), crashes=False)
        self.fail_with(mistake, 2, **STOP_FIRST)
        self.becomes(self.visit, "200 1")

    @slow
    def test_unknown_host_with_the_first_use_of_the_defaults(self) -> None:
        self.release(**{"x-swarm-defaults": False})
        self.fail_with(REFUSED_HOST, 2)
        self.becomes(self.visit, "200 1")

    def deploys(self, code: str, status: int) -> None:
        self.release()
        output = self.deploy(self.file(variables(AT_START=code))).output
        self.assertNotRegex(output, "(answers|redirects) clients|the site's host name|rejects requests")
        self.answers(status)

    def test_new_login(self) -> None:
        self.deploys("home = lambda request: HttpResponseRedirect('/login/?next=/')", 302)

    @slow
    def test_new_password(self) -> None:
        self.deploys("home = lambda request: HttpResponse(status=401)", 401)

    @slow
    def test_redirect_with_a_cookie(self) -> None:
        self.deploys("home = lambda request: HttpResponseRedirect('/', headers={'Set-Cookie': 'seen=1'})", 302)

    @slow
    def test_redirect_that_trusts_the_front_door(self) -> None:
        self.deploys(f"{TO_HTTPS}; SECURE_PROXY_SSL_HEADER = ('HTTP_X_FORWARDED_PROTO', 'https')", 301)

    @slow
    def test_site_that_has_always_refused(self) -> None:
        self.assertIn("ALLOWED_HOSTS", self.deploy(self.file(WRONG_HOST)).stderr)
        self.deploy(self.file(WRONG_HOST | {"hostname": "second"}))
        self.succeed(self.file({}))
        self.swarmctl("stack", "rollback", self.name)
        self.answers(400)

    @slow
    def test_first_release_that_redirects_to_itself(self) -> None:
        self.assertIn("X-Forwarded-Proto", self.deploy(self.file(variables(AT_START=TO_HTTPS))).stderr)
        self.assertIn("redirect-loop/", self.advice())

    @slow
    def test_intended_refusal(self) -> None:
        self.release()
        self.deploy(self.file(WRONG_HOST | {"x-readiness": {"tcp": 8000}}))
        self.answers(400)

    @slow
    def test_probe_reaches_the_view_behind_a_redirect(self) -> None:
        keys = variables(AT_START=f"{TO_HTTPS}; home = lambda request: HttpResponse(status=503)")
        self.deploy(self.file(keys | {"x-readiness": {"http": "8000/"}}), "--detach")
        eventually(lambda: self.assertIn("8000: 503", self.swarmctl("stack", "ps", "--no-trunc", self.name).text))

    def starve(self, keys: Keys, words: str, kind: str) -> None:
        """gunicorn's master outlives its workers, so the task neither fails nor answers."""
        path = self.write("starved.yml", self.file(keys))
        deploy = self.command("swarmctl", "stack", "deploy", "--resolve-image=never", "--timeout=60s", "-c", path)
        client = self.spawn([*deploy, self.name], stderr=subprocess.STDOUT, text=True)
        self.assertTrue(any(words in line for line in client.stdout))
        self.assertIn(f"{kind}/{self.name}_web", self.advice())
        self.assertEqual(client.wait(), 3)

    @slow
    def test_workers_without_memory(self) -> None:
        keys = variables(AT_START="time.sleep(3); b'x' * (300 << 20)") | {"mem_limit": "96M", "memswap_limit": "96M"}
        self.starve(keys, "lack of memory. Its limit is 96 MiB", "memory-kill")

    @slow
    def test_workers_without_threads(self) -> None:
        code = "home = lambda request: [threading.Thread(target=time.sleep, args=[9]).start() for _ in range(20)]"
        self.starve(variables(AT_START=code) | {"pids_limit": 12}, "Its limit is 12", "refused-fork")

    @slow
    def test_probe_and_limits_that_fit(self) -> None:
        self.succeed(self.file({"x-readiness": {"http": "8000/"}, "mem_limit": "256M", "pids_limit": 12}))
        self.assertNotRegex(self.advice(), "memory-kill|refused-")


def add_tests(check: Callable[[Mistakes, Mistake], None], mistakes: dict[str, Mistake]) -> None:
    for name, mistake in mistakes.items():

        def test(self: Mistakes, mistake: Mistake = mistake) -> None:
            check(self, mistake)

        title = f"{name}_{check.__name__}"
        setattr(Mistakes, f"test_{title}", test if title in QUICK else slow(test))


add_tests(Mistakes.at_first, MISTAKES)
add_tests(Mistakes.in_update, MISTAKES)
add_tests(Mistakes.beside_the_old_task, MISTAKES | UNANSWERED)
