"""Stored variables reach every kind of deployment as text, and no viewer. test_pushes.py has those of pushes."""

import json
import time

from git import GitCase, compose

from harness import IMAGE, basic, slow
from harness.commands import eventually
from harness.forge import Repository
from harness.lab import UnixConnection

TEXT = 'it\'s "quoted" $HOME ${X:?} $$ \\n # no: comment\n<b>zebra&amp;</b> {{ name }}=é\n'
WEB = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "deploy": {"update_config": {"monitor": "1s"}}}


def idle(**keys: object) -> dict:
    return {"services": {"web": WEB | {"deploy": {"replicas": 0}} | keys}}


@basic
class Variables(GitCase):
    at_once, budget_seconds = 4, 60

    def env(self, verb: str, *words: object, **options: object) -> str:
        return self.swarmctl("stack", "env", verb, self.name, *words, **options).output

    def view(self, path: str, method: str = "GET") -> tuple[int, str]:
        connection = UnixConnection(f"/proc/{self.lab.daemon('n1')}/root/run/swarm/view/swarm.sock")
        try:
            connection.request(method, path)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def test_values_stay_text_and_viewers_see_none(self) -> None:
        self.swarmctl("user", "add", "auditor", "--view", self.name)
        self.env("set", f"A={TEXT}", "HOST=zebra-one", "--from-file", "B=-", input=TEXT)
        web = WEB | {"environment": ["A", "URL=<${B}>", "C=$HOST/zebra"], "secrets": ["key"]}
        web |= {"hostname": "$HOST", "labels": {"a": "$A"}}
        file = {"services": {"web": web}, "secrets": {"key": {"environment": "B"}}}
        said = self.deploy(file, "--strict").output
        task = self.tasks(f"{self.name}_web")[0]["ID"]
        inside = self.swarmctl("exec", task, "sh", "-c", 'printf %s "$A$URL"; cat /run/secrets/key').stdout
        self.assertEqual(inside, f"{TEXT}<{TEXT}>{TEXT}")
        self.env("set", "UNUSED=sleep")
        self.assertRegex(self.deploy(file, "--strict").output, r"(?s)Unchanged service.*not used: UNUSED")

        said += self.env("set", "A=zebra-two", "LONG=" + "zebra:" * 900)
        said += self.deploy(file, "--dry-run").output + self.deploy(file, "-d").output
        for keys in [{"stop_grace_period": "$B"}, {"ports": ["$LONG"]}, {"image": "$B"}]:
            said += self.deploy(idle(**keys), must_succeed=False).output
        said += self.swarmctl("stack", "history", self.name).output + self.swarmctl("audit").output
        self.assertIn("stack env set", said)
        self.assertNotIn("zebra", said)
        paths = ["/services", "/tasks", "/containers/json", "/swarm/problems", f"/events?until={time.time():.3f}"]
        for path in paths + [f"/stacks/{self.name}/{part}" for part in ("revisions", "deployments", "variables")]:
            status, answer = self.view(path)
            self.assertEqual(status, 200, path)
            self.assertNotIn("zebra", answer, path)
        for part in ("variables", "variables/values"):
            self.assertEqual(self.view(f"/stacks/{self.name}/{part}", "POST")[0], 403)

    def test_public_label_is_refused_unless_the_value_is_an_address(self) -> None:
        self.env("set", "A=zebra.test")
        header = {"traefik.http.middlewares.a.headers.customrequestheaders.X-Pin": "$A"}
        network = idle() | {"networks": {"default": {"labels": {"pin": "$A"}}}}
        for file in [idle(labels=header), idle(labels={"caddy.tls.dns": "cloudflare $A"}), network]:
            self.assertIn("viewers would read the stored variable A", self.deploy(file, must_succeed=False).stderr)
        said = self.deploy(idle(labels=header | {"traefik.http.routers.a.rule": "Host(`$A`)"}), "--dry-run").output
        self.assertIn("viewers can read the stored variable A", said)

    def test_config_advises_decrypt_for_a_required_variable(self) -> None:
        self.env("set", "A=zebra")
        self.write("compose.yml", idle(hostname="${A:?}"))
        self.assertIn("add --decrypt, and --stack", self.swarmctl("stack", "config", must_succeed=False).stderr)
        self.assertIn("zebra", self.swarmctl("stack", "config", "--decrypt", "--stack", self.name).stdout)
        self.write("compose.yml", idle(hostname="${A"))
        self.assertNotIn("--decrypt", self.swarmctl("stack", "config", must_succeed=False).stderr)

    def test_history_of_a_viewer_invents_no_change(self) -> None:
        file = self.write("compose.yml", idle(environment=["A"]))
        self.env("set", "A=zebra-one")
        self.swarmctl("stack", "deploy")
        self.env("set", "A=zebra-two")
        self.swarmctl("stack", "deploy", "-c", self.write("other/compose.yml", file.read_text()), self.name)
        history = ("stack", "history", "--format={{.Revision}}:{{.Changes}}", self.name)
        self.assertIn("environment", self.swarmctl(*history).text)
        viewed = self.on("n1", self.lab.swarmctl, "-H", "unix:///run/swarm/view/swarm.sock", *history)
        self.assertEqual(viewed.text, "2:\n1:")

    def test_deployment_shows_a_stored_host_name(self) -> None:
        self.env("set", "DOMAIN=giraffe.test")
        said = self.deploy(idle(**{"x-http": {"host": "www.$DOMAIN", "port": 80}})).output
        self.assertIn("http://www.giraffe.test", said)

    def test_shell_and_env_file_come_first_and_dot_env_last(self) -> None:
        advice = self.env("set", "--env-file", "-", input="A=kept\nB=kept\nexport C='kept'\n")
        self.assertIn(f"`swarmctl stack deploy {self.name}`", advice)
        self.write(".env", "A=dot\nB=dot\nC=dot\nD=dot-$C\n")
        self.write("compose.yml", idle(environment=list("ABCD")))
        # The folder names the stack.
        said = self.swarmctl("stack", "deploy", A="shell").output
        self.assertIn("overrides these stored variables: A", said)
        self.assertEqual(self.environment(self.name), ["A=shell", "B=kept", "C=kept", "D=dot-kept"])
        self.write("own.env", "A=file\nB=file\nD=$B-${C:?}\n")
        self.swarmctl("stack", "deploy", self.name, "--env-file", "own.env", A="shell")
        self.assertEqual(self.environment(self.name), ["A=shell", "B=file", "C=kept", "D=file-kept"])
        self.assertNotIn("kept", self.swarmctl("stack", "config").stdout)
        self.assertIn("dot-kept", self.swarmctl("stack", "config", "--decrypt").stdout)
        self.assertIn(f"stack env rm --all {self.name}", self.swarmctl("stack", "rm", self.name).stderr)
        self.assertEqual(self.env("ls").split(), ["NAME", "A", "B", "C"])
        self.env("rm", "--all")
        self.assertEqual(self.env("ls", "-q"), "")

    def test_mistakes_change_nothing_and_quote_no_value(self) -> None:
        self.assertIn("has no services yet", self.env("set", "A=1"))
        for words, text, reason in [
            (["set", "B=my", "zebra"], "", "NAME=VALUE"),
            (["set", "B=1", "a zebra=1"], "", "a name consists"),
            (["set", "COMPOSE_FILE=a.yml"], "", "set it in .env"),
            (["set", "--env-file=-"], "B=my$zebra\n", "single quotes"),
            (["set", "--from-file=B=-"], "", "is empty"),
            (["set", "--from-file=B=-"], "zebra\0", "zero byte"),
            (["set", "--from-file=B=-"], "zebra" * 14000, "at most"),
            (["rm", "A", "B"], "", "has no B"),
        ]:
            refusal = self.env(*words, input=text, must_succeed=False)
            self.assertIn(reason, refusal)
            self.assertNotIn("zebra", refusal)
        self.assertEqual(self.env("ls", "-q").split(), ["A"])
        self.assertIn("unchanged", self.env("set", "--from-file=A=-", input="1\n"))

    def test_deployer_sets_values_but_steers_no_administrator(self) -> None:
        invitation = self.swarmctl("user", "add", "-q", "ann", "--deploy", self.name).text
        ann = ("env", f"DOCKER_CONFIG={self.folder}", self.lab.swarmctl)
        eventually(lambda: self.execute(*ann, "context", "add", "ann", invitation))
        ann += ("--context", "ann", "stack", "env", "set")
        self.execute(*ann, "other", "A=1", must_succeed=False)
        self.execute(*ann, self.name, f"A={self.folder}")
        self.deploy(idle(environment=["A", "B=$A"]))
        self.write(".env", "B=$A/\nC=$B\n")
        mount = {"volumes": ["${C:-data}:/data:ro"]}
        uses = [mount, {"env_file": "$A/.env"}, {"extends": {"file": "$A"}}, {"environment": ["$A"]}]
        uses += [{"label_file": self.write(name, text).name} for name, text in [("bare", "A"), ("line", "x=$C")]]
        uses += [{"build": {"dockerfile_inline": f"FROM {IMAGE}", "args": args}} for args in (["A"], {"C": None})]
        for keys in [*uses, {"post_start": [{"command": "true", "environment": ["A"]}]}]:
            self.assertIn("a deployer has stored A", self.deploy(idle(**keys), must_succeed=False).stderr)
        self.write("compose.yml", idle(**mount))
        self.assertIn(str(self.folder), self.swarmctl("stack", "config", "--decrypt").stdout)
        self.env("set", f"A={self.folder}")
        self.deploy(idle(**mount))

    def test_change_deploys_a_followed_stack_and_previews_get_only_named_ones(self) -> None:
        repository = Repository(self.forge.folder / self.name)
        file = idle(environment={"A": "$A", "B": "$B", "C": "$C"})
        commit = repository.commit({"compose.yml": json.dumps(file), ".env": "A=dot\nB=dot\n"})
        self.env("set", "A=stored", "B=stored", f"C={TEXT}")
        self.follow(self.forge.url(self.name), "-e", "A=follow")
        self.await_commit(commit)
        self.assertEqual(self.environment(self.name), ["A=follow", "B=stored", f"C={TEXT}"])
        self.assertRegex(self.env("set", "A=new", "B=new"), r"(?s)`git follow` has for A.*swarmctl stack wait")
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(self.environment(self.name), ["A=follow", "B=new", f"C={TEXT}"])
        repository.git("branch", "try")
        self.follow("--previews=try", "--preview-env=B")
        self.becomes(lambda: self.environment(f"{self.name}--try"), ["A=dot", "B=new", "C="])
        self.env("rm", "B", "C")
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(self.environment(self.name), ["A=follow", "B=dot", "C="])

    @slow
    def test_paused_or_removed_stack_waits_for_the_advised_command(self) -> None:
        commit = Repository(self.forge.folder / self.name).commit({"compose.yml": compose({"A": "$A"})})
        self.follow(self.forge.url(self.name))
        for number, stop in enumerate([("git", "pause"), ("stack", "rm")]):
            self.await_commit(commit)
            self.swarmctl(*stop, self.name)
            advice = self.env("set", f"A={number}").split("`")[1].split()[1:]
            self.assertEqual(self.source()["State"], ["paused", "drifted"][number])
            self.swarmctl(*advice)
            self.swarmctl("stack", "wait", self.name)
            self.assertEqual(self.environment(self.name), [f"A={number}"])

    @slow
    def test_repository_with_only_a_dockerfile_gets_all(self) -> None:
        dockerfile = f'FROM {IMAGE}\nSTOPSIGNAL KILL\nCMD ["sleep", "999"]\n'
        commit = Repository(self.forge.folder / self.name).commit({"Dockerfile": dockerfile, ".env": "A=dot\n"})
        self.env("set", f"A={TEXT}", "b.c=1", "SWARM_DEPLOY_TIMEOUT=2m")
        self.follow(self.forge.url(self.name))
        self.await_commit(commit)
        self.assertEqual(self.environment(self.name), [f"A={TEXT}", "b.c=1"])
        self.env("rm", "--all")
        self.swarmctl("stack", "wait", self.name)
        self.assertEqual(self.environment(self.name), ["A=dot"])
