"""Pushes that are held, mended or interrupted. Tests/machines/ssh/push.py has those that need a real sshd."""

import json
import re
import shlex
import shutil
import subprocess

from pushes import SSH

from harness import IMAGE, TIMEOUT_SECONDS, LabCase, slow
from harness.commands import eventually
from harness.forge import Repository


def service(version: object, check: str = "true") -> dict:
    health = {"test": check, "interval": "1s", "start_period": "1h"}
    quick = {"stop_signal": "KILL", "deploy": {"update_config": {"monitor": "1s"}}, "healthcheck": health}
    return {"image": IMAGE, "command": "sleep 999", "environment": [f"V={version}"]} | quick


class Pushes(LabCase):
    at_once, budget_seconds = 3, 90

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)
        # The labs of a machine share /var/tmp.
        cls.cache = cls.bed.work / "cache"
        cls.cache.mkdir(0o700)
        cls.bed.on("n1", "mount", "--bind", "--mkdir=0700", str(cls.cache), "/var/tmp/swarm-git-0")

    def setUp(self) -> None:
        self.execute("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "key")
        self.swarmctl("user", "add", f"dev-{self.name}", "--deploy", self.name, "--ssh-key", "key.pub")
        fingerprint = self.execute("ssh-keygen", "-l", "-f", "key.pub").text.split()[1]
        enter = shlex.join([self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"])
        script = SSH.format(enter=enter, swarmctl=self.lab.swarmctl, fingerprint=fingerprint)
        self.repository = Repository(self.folder / "repository")
        self.repository.git("config", "core.sshCommand", self.write("ssh", script))
        self.repository.git("config", "ssh.variant", "simple")
        (self.folder / "ssh").chmod(0o755)

    def commit(self, env: str = "", **services: dict) -> str:
        files = {"compose.yml": json.dumps({"services": services}), ".env": f"SWARM_DEPLOY_TIMEOUT=25m\n{env}"}
        return self.repository.commit(files)

    def begin_push(self, *options: str) -> subprocess.Popen:
        command = ["git", "-C", str(self.repository.folder), "push", *options, f"ssh://manager/{self.name}", "main"]
        return self.spawn(command, stderr=subprocess.STDOUT, text=True)

    def finish(self, push: subprocess.Popen, status: int) -> str:
        output = push.communicate(timeout=TIMEOUT_SECONDS)[0]
        self.assertEqual(push.returncode, status, output)
        return output

    def push(self, *options: str, status: int = 0) -> str:
        return self.finish(self.begin_push(*options), status)

    def version(self, name: str = "web") -> str:
        return self.bed.get(f"/services/{self.name}_{name}")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"][0][2:]

    def state(self) -> tuple[str, str]:
        source = self.bed.get(f"/stacks/{self.name}/source", held="1")
        return source["State"], source["Deployed"]["Commit"]

    @slow
    def test_push_must_meet_the_demands_on_its_stack(self) -> None:
        self.swarmctl("stack", "allow", self.name, "--userns")
        self.commit(web=service(1))
        self.assertIn("userns_mode: required", self.push(status=1))
        self.commit(web=service(2) | {"userns_mode": "required"})
        self.push()

    def test_held_push_is_deployed_with_the_option_approve(self) -> None:
        first = self.commit("WORD=hunter2", web=service("${WORD}"))
        self.push()
        second = self.commit("WORD=hunter2", web=service("${WROD}"))
        self.assertRegex(self.push(status=1), r"(?s)environment\.V.*git push -o approve.*the commit is held")
        self.assertEqual((self.state(), self.version()), (("held", first), "hunter2"))
        refusal = self.swarmctl("stack", "approve", self.name, second[:7], must_succeed=False)
        self.assertIn("git push -o approve", refusal.stderr)
        self.assertIn("deployed although", self.push("-o", "approve"))
        self.assertEqual((self.state(), self.version()), (("deployed", second), ""))

    def store(self, word: str) -> str:
        return self.swarmctl("stack", "env", "set", self.name, f"WORD={word}").stdout

    def test_changed_variable_deploys_the_pushed_commit_again(self) -> None:
        web = service("${WORD}") | {"deploy": {"replicas": 0}}
        self.deploy({"services": {"web": web}}, WORD="by hand")
        commit = self.commit(web=web)
        self.assertIn("swarmctl stack env set", self.push(status=1))
        self.assertIn("`git push`", self.store("one"))
        self.push()
        for word in ("two", "$three"):
            self.assertIn("swarmctl stack wait", self.store(word))
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual((self.state(), self.version()), (("deployed", commit), "$three"))

    def test_changed_variable_needs_a_push_after_a_change_by_hand_or_without_the_commit(self) -> None:
        commit = self.commit(web=service("${WORD}") | {"deploy": {"replicas": 0}})
        self.push()
        for word, obstacle in [
            ("one", lambda: self.swarmctl("service", "update", "--label-add", "a=b", f"{self.name}_web")),
            ("two", lambda: shutil.rmtree(self.cache / self.name)),
        ]:
            obstacle()
            self.assertIn("`git push`", self.store(word))
            self.assertEqual(self.state(), ("drifted", commit))
            self.push()
            self.assertEqual((self.state(), self.version()), (("deployed", commit), word))

    def test_only_an_administrator_repeats_the_push_of_an_administrator(self) -> None:
        self.swarmctl("user", "update", f"dev-{self.name}", "--admin")
        self.commit(web=service("${WORD}") | {"deploy": {"replicas": 0}, "cap_add": ["NET_ADMIN"]})
        self.push()
        invitation = self.swarmctl("user", "add", "-q", "ann", "--deploy", self.name).text
        ann = ("env", f"DOCKER_CONFIG={self.folder}", self.lab.swarmctl)
        eventually(lambda: self.execute(*ann, "context", "add", "ann", invitation))
        said = self.execute(*ann, "--context", "ann", "stack", "env", "set", self.name, "WORD=one").stdout
        self.assertIn("`git push`", said)
        self.store("two")
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(self.version(), "two")

    def test_host_name_is_refused_before_the_build(self) -> None:
        build = {"context": ".", "dockerfile_inline": f"FROM {IMAGE}"}
        self.commit(web=service(1) | {"build": build, "x-http": {"host": "other.test", "port": 80}})
        output = self.push(status=1)
        self.assertIn("--http-host other.test", output)
        self.assertNotIn("Building", output)

    def test_push_deletes_a_variable_and_an_empty_one_deploys_again(self) -> None:
        self.commit("WORD=sale", web=service("${WORD}"), worker=service(1))
        self.push()
        self.commit(web=service("${WORD}"), worker=service(1))
        self.assertIn("deployed although environment.V", self.push())
        self.swarmctl("service", "rm", f"{self.name}_worker")
        self.repository.commit({})
        self.push()
        self.assertEqual((self.version(), self.version("worker")), ("", "1"))

    @slow
    def test_failed_build_keeps_its_whole_log(self) -> None:
        build = {"context": ".", "dockerfile_inline": f"FROM {IMAGE}\nRUN seq 3000 | sed s/^/line/; exit 7"}
        self.commit(web={"build": build})
        self.assertIn("line3000", self.push(status=1))
        log = self.swarmctl("stack", "logs", "--raw", "--builds", self.name).stdout
        self.assertEqual(re.findall(r"(?m)^#\d+ line(\d+)$", log), [str(number) for number in range(1, 3001)])

    @slow
    def test_mend_does_not_wait_behind_a_broken_push(self) -> None:
        self.commit(web=service(1))
        self.push()
        self.commit(web=service(2, check="false"))
        broken = self.begin_push()
        self.becomes(self.version, "2")
        mend = self.commit(web=service(3))
        self.push()
        self.assertIn(f"has pushed {mend[:7]}, which took over", self.finish(broken, 1))
        self.assertEqual((self.state(), self.version()), (("deployed", mend), "3"))

    @slow
    def test_broken_mend_undoes_both_pushes(self) -> None:
        good = self.commit(web=service(1), api=service(1))
        self.push()
        self.commit(web=service(2, check="false"), api=service(2))
        broken = self.begin_push()
        self.becomes(lambda: (self.version(), self.version("api")), ("2", "2"))
        self.repository.commit({"compose.yml": "services: ["})
        self.assertIn("The stack was rolled back", self.push(status=1))
        self.finish(broken, 1)
        self.assertEqual((self.state(), self.version(), self.version("api")), (("failed", good), "1", "1"))

    @slow
    def test_leader_completes_a_push_whose_session_ends(self) -> None:
        self.commit(web=service(1), api=service(1))
        self.push()
        # The hook ends by itself, after the session.
        commit = self.commit(api=service(2), web=service(2) | {"x-pre-deploy": "sleep 5"})
        push = self.begin_push()
        self.becomes(lambda: self.version("api"), "2")
        self.swarmctl("user", "update", f"dev-{self.name}", "--view-add", "other")
        self.assertIn("the session of", self.finish(push, 128))
        self.becomes(self.state, ("deployed", commit))
        self.repository.commit({"compose.yml": "services: ["})
        self.push(status=1)
        self.assertEqual((self.state(), self.version()), (("failed", commit), "2"))

    @slow
    def test_variable_is_deployed_after_a_push_that_the_leader_has_completed(self) -> None:
        commit = self.commit(api=service("$WORD"), web=service("$WORD") | {"x-pre-deploy": "sleep 5"})
        self.push()
        self.swarmctl("service", "update", "--label-add", "a=b", f"{self.name}_api")
        self.store("one")
        push = self.begin_push()
        self.becomes(lambda: self.version("api"), "one")
        self.swarmctl("user", "update", f"dev-{self.name}", "--view-add", "other")
        self.finish(push, 128)
        self.becomes(self.state, ("deployed", commit))
        self.store("two")
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(self.version(), "two")
