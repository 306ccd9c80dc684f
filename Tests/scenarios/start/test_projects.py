"""Projects that were written for Compose: their files, set-up services and builds."""

import functools
import http.server
import json
import threading

from harness import IMAGE, LabCase, basic, slow
from harness.forge import Repository

SLEEPS = {"command": "sleep 999", "stop_signal": "KILL", "deploy": {"update_config": {"monitor": "1s"}}}
MAIN = {"services": {"web": SLEEPS | {"image": IMAGE, "environment": {"MODE": "example"}}}}
OVERRIDE = {"services": {"web": {"environment": {"MODE": "${MODE:-real}"}}}}
# The base sorts after the service that needs it.
LAYERED = {
    "app": SLEEPS | {"build": {"context": "app", "additional_contexts": {"base": "service:base"}}},
    "base": {"build": "base", "scale": 0, "command": "true"},
}
LAYERS = {"app/Dockerfile": "FROM base\nRUN cp /word /copy", "base/Dockerfile": f"FROM {IMAGE}\nCOPY word /word"}


@basic
class Projects(LabCase):
    at_once = 3

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def inside(self, service: str, script: str) -> str:
        return self.swarmctl("exec", f"{self.name}_{service}.1", "sh", "-c", script).text

    def test_mode_of_a_config_decides_whether_it_runs(self) -> None:
        self.write("start.sh", "#!/bin/sh\necho ran\n")
        uses = [{"source": "start", "target": "/script", "mode": 0o555}, {"source": "start", "target": "/text"}]
        web = SLEEPS | {"image": IMAGE, "configs": uses}
        self.deploy({"services": {"web": web}, "configs": {"start": {"file": "start.sh"}}})
        self.assertEqual(self.inside("web", "/script; /text 2>/dev/null || echo denied").split(), ["ran", "denied"])

    def test_files_are_read_or_named(self) -> None:
        self.write("compose.yml", MAIN)
        self.write("compose.override.yml", OVERRIDE)
        self.assertIn("real", self.swarmctl("stack", "config", "--strict").stdout)
        self.assertIn("example", self.swarmctl("stack", "config", "-c", "compose.yml").stdout)
        self.write("docker-compose.yml", OVERRIDE)
        self.assertIn("docker-compose.yml: it is not read", self.swarmctl("stack", "config").stderr)
        self.write("live/a.yml", MAIN)
        self.write("live/b.yml", OVERRIDE)
        self.write(".env", "COMPOSE_FILE=live/a.yml:live/b.yml\nMODE=top\n")
        self.swarmctl("stack", "deploy", self.name)
        self.assertEqual(self.inside("web", "echo $MODE"), "top")
        missing = self.swarmctl("stack", "config", COMPOSE_FILE="no.yml", must_succeed=False)
        self.assertIn("COMPOSE_FILE names no.yml", missing.stderr)

    def test_stack_keeps_its_choice_of_files_also_when_it_is_removed(self) -> None:
        deploy = ("stack", "deploy", self.name)
        self.write("compose.yml", MAIN)
        self.write("compose.override.yml", OVERRIDE)
        self.swarmctl(*deploy, "-c", "compose.yml")
        self.swarmctl("stack", "rm", self.name)
        self.assertIn("deploy once with: -c compose.yml -c compose.override.yml", self.swarmctl(*deploy).stderr)
        self.assertEqual(self.inside("web", "echo $MODE"), "example")

    def test_stack_without_kept_files_needs_their_names(self) -> None:
        deploy = ("stack", "deploy", "--keep-files=false", self.name)
        self.write("compose.yml", MAIN)
        self.write("compose.override.yml", OVERRIDE)
        self.assertIn("Merging compose.override.yml", self.swarmctl(*deploy).stderr)
        self.assertEqual(self.inside("web", "echo $MODE"), "real")
        self.fails_with("-c compose.yml -c compose.override.yml", self.swarmctl, *deploy)

    def test_commit_reads_its_override_file_only_if_it_is_named(self) -> None:
        repository = Repository(self.forge.folder / self.name)
        repository.commit({"compose.yml": json.dumps(MAIN), "compose.override.yml": json.dumps(OVERRIDE)})
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=2s")
        self.becomes(lambda: "usually for development" in str(self.bed.get(f"/stacks/{self.name}/source")), True)
        self.assertEqual(self.inside("web", "echo $MODE"), "example")
        repository.commit({".env": "COMPOSE_FILE=compose.yml:compose.override.yml"})
        self.becomes(lambda: self.inside("web", "echo $MODE"), "real")

    def test_commit_rebuilds_what_uses_a_changed_service(self) -> None:
        repository = Repository(self.forge.folder / self.name)
        repository.commit(LAYERS | {"compose.yml": json.dumps({"services": LAYERED}), "base/word": "one"})
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=2s")
        self.becomes(lambda: self.inside("app", "cat /copy"), "one")
        repository.commit({"base/word": "two"})
        self.becomes(lambda: self.inside("app", "cat /copy"), "two")
        repository.commit({"app/Dockerfile": "FROM base\nRUN cat /word /word >/copy"})
        self.becomes(lambda: self.inside("app", "cat /copy"), "twotwo")

    def test_forms_of_build(self) -> None:
        for name, text in (LAYERS | {"base/word": "one"}).items():
            self.write(name, text)
        self.execute("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "key")
        self.swarmctl("network", "create", "--driver=bridge", "--subnet=10.99.7.0/24", self.name)
        steps = "test -S $SSH_AUTH_SOCK && (ulimit -n; cat /word /etc/hosts; ip address) >/seen"
        self.write("app/Dockerfile", f"FROM base\nRUN --mount=type=ssh,id=forge {steps}")
        build = LAYERED["app"]["build"] | {
            "ssh": ["forge=./key"],
            "ulimits": {"nofile": 777},
            "network": self.name,
            "extra_hosts": {"twice": ["192.0.2.1", "192.0.2.2"]},
            "platforms": ["linux/arm64", "linux/amd64"],
            "cache_from": ["type=gha"],
            "pull": True,
            "privileged": False,
            "provenance": False,
            "isolation": "default",
        }
        said = self.deploy({"services": LAYERED | {"app": SLEEPS | {"build": build}}}, "--strict").stderr
        self.assertRegex(said, "(?s)is built only for.*a cache is ignored")
        self.assertRegex(self.inside("app", "cat /seen"), r"(?s)^777\none.*192\.0\.2\.2\s+twice.*inet 10\.99\.7\.")
        for target, fault in (("app", "in a circle"), ("none", "the files lack")):
            broken = {"build": {"context": "app", "additional_contexts": [f"base=service:{target}"]}}
            self.assertIn(fault, self.deploy({"services": {"app": broken}}, must_succeed=False).stderr)

    @slow
    def test_layout_and_folder_beside_a_remote_context(self) -> None:
        self.write("base/Dockerfile", f"FROM {IMAGE}\nRUN echo layout >/a")
        self.swarmctl("build", "--output=type=oci,dest=base.tar", "base")
        self.execute("tar", "-xf", "base.tar", "-C", "base")
        self.write("more/b", "folder ")
        self.write("app/c", "archive")
        self.write("app/Dockerfile", "FROM base\nCOPY --from=more b /\nCOPY --from=far c /")
        self.execute("tar", "-cf", "app.tar", "-C", "app", ".")
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=self.folder)
        server = self.enterContext(http.server.HTTPServer((self.host_address, self.port), handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        url = f"http://{self.host_address}:{self.port}/app.tar"
        contexts = {"base": "oci-layout://./base", "more": "more", "far": url}
        file = {"services": {"app": SLEEPS | {"build": {"context": url, "additional_contexts": contexts}}}}
        self.deploy(file, "--strict", cwd="/")
        self.assertEqual(self.inside("app", "cat /a /b /c").split(), ["layout", "folder", "archive"])
        contexts["base"] += ":other"
        self.assertIn("it has no image other", self.deploy(file, must_succeed=False).stderr)

    def test_privileged_step_and_uncached_stage(self) -> None:
        draw = "cat /proc/sys/kernel/random/uuid >>/ids"
        steps = f"FROM {IMAGE} AS old\nRUN --security=insecure mount -t tmpfs x /www && {draw}\n"
        steps += f"FROM old AS new\nRUN ! mount -t tmpfs x /www && {draw}\nFROM {IMAGE}\nCOPY --from=new /ids /"
        self.write("app/Dockerfile", steps)
        build = {"context": "app", "privileged": True, "no_cache_filter": ["new"]}
        file, seen = {"services": {"app": SLEEPS | {"build": build}}}, []
        for _ in range(2):
            self.deploy(file, "--strict")
            seen.append(self.inside("app", "cat /ids").split())
        self.assertEqual([first == second for first, second in zip(*seen, strict=True)], [True, False])
        self.assertIn("--allow security.insecure", self.swarmctl("build", "app", must_succeed=False).stderr)
        self.swarmctl("build", "--allow", "security.insecure", "app")
        Repository(self.forge.folder / self.name).commit({"compose.yml": json.dumps(file), "app/Dockerfile": steps})
        self.swarmctl("git", "follow", f"{self.name}git", self.forge.url(self.name), must_succeed=False)
        self.becomes(lambda: "only administrators run" in str(self.bed.get(f"/stacks/{self.name}git/source")), True)

    def test_commit_gets_no_key_and_no_dangerous_limit(self) -> None:
        key = self.folder / "key"
        self.execute("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        app = SLEEPS | {"build": {"ssh": [f"default={key}"], "ulimits": {"memlock": 7 * 1024}}}
        steps = f'FROM {IMAGE}\nRUN --mount=type=ssh test ! -S "$SSH_AUTH_SOCK" && test $(ulimit -l) != 7'
        files = {"compose.yml": json.dumps({"services": {"app": app}}), "Dockerfile": steps}
        Repository(self.forge.folder / self.name).commit(files)
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name))
        source = f"/stacks/{self.name}/source"
        self.becomes(lambda: self.bed.get(source)["State"], "deployed")
        self.assertRegex(str(self.bed.get(source)), "a commit gets no agent.*only administrators set the ulimit")

    @slow
    def test_repeated_work_is_advice(self) -> None:
        seed = {"image": IMAGE, "command": "sleep 1"}
        advice = f"repeated-work/{self.name}_seed"
        self.deploy({"services": {"seed": seed}}, "--detach")
        self.becomes(lambda: advice in str(self.bed.get("/swarm/problems")), True)
        self.deploy({"services": {"seed": seed | {"restart": "on-failure"}}})
        self.assertNotIn(advice, str(self.bed.get("/swarm/problems")))


class SetUpServices(LabCase):
    def test_worker_of_a_file_for_swarm_starts_again(self) -> None:
        worker = {"image": IMAGE, "command": "sh -c 'echo >>/out/runs; sleep 2'", "volumes": [f"{self.folder}:/out"]}
        self.deploy({"services": {"worker": worker, "web": SLEEPS | {"image": IMAGE}}}, "--detach")
        self.becomes(lambda: (self.folder / "runs").exists() and len((self.folder / "runs").read_text()) > 1, True)

    def test_set_up_runs_once_and_a_server_returns(self) -> None:
        def service(name: str, script: str) -> dict:
            command = ["sh", "-c", f"trap 'exit 0' TERM; echo >>/out/{name}; {script}"]
            return {"image": IMAGE, "command": command, "volumes": [f"{self.folder}:/out"]}

        def starts() -> list[int]:
            return [len((self.folder / name).read_text()) for name in ("seed", "server")]

        def expect(count: int) -> None:
            self.becomes(lambda: (starts(), len(self.tasks(f"{self.name}_server"))), ([1, count], 1))

        file = {"services": {"seed": service("seed", ""), "server": service("server", "sleep 999 & wait")}}
        file["services"]["db"] = SLEEPS | {"image": IMAGE, "restart": "always"}
        self.deploy(file)
        self.deploy(file)
        expect(1)
        self.swarmctl("node", "update", "--availability=drain", "n1")
        self.becomes(lambda: self.swarmctl("ps", "-q").text, "")
        self.swarmctl("node", "update", "--availability=active", "n1")
        expect(2)
        # An init system without swarmd's units ends the daemon, and then sends SIGTERM to the supervisors.
        pid = self.tasks(f"{self.name}_server")[0]["Status"]["ContainerStatus"]["PID"]
        self.kill("n1")
        self.on("n1", "sh", "-c", f"kill $(awk '/^PPid/ {{print $2}}' /proc/{pid}/status)")
        self.start("n1")
        expect(3)
