"""Files that Compose runs are not refused for trifles, and whatever differs here is said once."""

import json

from git import GitCase
from inside import OWN_VAR_LIB
from status import StatusCase

from harness import IMAGE, eventually, slow
from harness.forge import Repository

QUICK = {"update_config": {"monitor": "1ms"}}
IDLE = {"image": IMAGE, "command": "httpd -f -h /www", "stop_signal": "KILL", "deploy": QUICK}
SOCKET = {"volumes": ["/var/run/docker.sock:/api.sock:ro"]}


def web(**keys: object) -> dict:
    return {"services": {"web": IDLE | keys}}


class Trifles(GitCase):
    at_once, budget_seconds = 5, 40

    def inside(self, script: str) -> str:
        return self.swarmctl("exec", f"{self.name}_web.1", "sh", "-ec", script).text

    def test_harmless_settings_deploy_and_are_named_once(self) -> None:
        file = web(
            logging={"options": {"compress": "true", "max-file": "500", "max-size": "1.5MiB"}},
            secrets=["mail"],
            volumes=["./first:/d", f"{self.folder}:/d:ro"],
            ports=[f"127.0.0.1:{self.port}:80", f"127.0.0.2:{self.port}:80"],
            expose=["80:80", "53/udp"],
            dns="",
            stop_grace_period="1d",
            environment=["${EXTRA:-}"],
        )
        file["secrets"] = {"mail": {"file": self.write("mail", "").name}, "unused": {"file": "none"}}
        file["configs"] = {"other": {"external": True}}
        said = self.deploy(file).stderr
        for text in (" compress", "max-file", "mail is empty", "earlier mount", "mode: host", ".expose", ".unused"):
            self.assertEqual(said.count(text), 1, said)
        self.assertEqual(self.inside("cat /run/secrets/mail /d/mail"), "")
        for host in ("127.0.0.1", "127.0.0.2"):
            curl = ("curl", "-s", "--noproxy", "*", f"http://{host}:{self.port}")
            self.becomes(lambda curl=curl: self.on("n1", *curl, must_succeed=False).text, "hello")
        self.assertNotIn("Updating", self.deploy(file).output)

    def test_foreign_log_driver_folder_as_secret_and_named_owner(self) -> None:
        (self.folder / "certs").mkdir()
        self.write("certs/key", "inside")
        file = web(
            command="sh -c 'echo logged; exec httpd -f'",
            logging={"driver": "loki", "options": {"loki-url": "http://localhost:3100"}},
            secrets=["certs", {"source": "word", "uid": "root", "gid": "www-data"}],
        )
        file["secrets"] = {"certs": {"file": "certs"}, "word": {"file": self.write("word", "x").name}}
        said = self.deploy(file).stderr
        for text in ('"loki" is not supported', "is a folder", "is a name"):
            self.assertEqual(said.count(text), 1, said)
        script = "cd /run/secrets; cat certs/key; stat -c ' %u:%g' word; ! touch certs/new 2>/dev/null"
        self.assertEqual(self.inside(script), "inside 0:0")
        self.becomes(lambda: self.swarmctl("service", "logs", "--raw", f"{self.name}_web").text, "logged")
        self.assertNotIn("Updating", self.deploy(file).output)

    def test_variable_that_the_file_does_not_name(self) -> None:
        file = web(environment=["BARE", "URL=${INSIDE:-none}"], env_file="web.env", deploy={"replicas": 0})
        self.write("web.env", "LINE=${IN_LINE:-none}\n")
        words = ("stack", "env", "set", self.name, "INSIDE=1", "BARE=1", "IN_LINE=1")
        self.assertNotIn("No service gets", self.swarmctl(*words, "EARLY=1").stdout)
        self.deploy(file)
        self.assertIn("No service gets OTHER:", self.swarmctl(*words, "OTHER=1").stdout)
        file["services"]["web"]["environment"].append("OTHER")
        self.deploy(file, "--detach")
        eventually(lambda: self.assertNotIn("No service gets", self.swarmctl(*words, "OTHER=2").stdout))

    @slow
    def test_build_of_three_services_is_shown_once(self) -> None:
        self.write("Dockerfile", f"FROM {IMAGE}\nRUN echo compiled\n")
        service = {"build": ".", "deploy": {"replicas": 0}}
        said = self.deploy({"services": dict.fromkeys(("web", "worker", "beat"), service)}).output
        self.assertEqual(said.count("RUN echo compiled"), 1, said)

    def test_mistakes_stay_refused(self) -> None:
        self.fails_with("cannot be read", self.deploy, web(secrets=["s"]) | {"secrets": {"s": {"file": "none"}}})
        self.fails_with("as external", self.deploy, web(secrets=["s"]) | {"secrets": {"s": {"external": True}}})
        empty = web(secrets=["s"]) | {"secrets": {"s": {"environment": "TOKEN"}}}
        self.fails_with("s is empty", self.deploy, empty, "--strict", TOKEN="")
        self.fails_with("max-sise", self.deploy, web(logging={"options": {"max-sise": "1m"}}))
        self.fails_with("network_mode: host", self.deploy, web(ports=["50000-54096:50000-54096/udp"]))
        self.fails_with("larger than 0", self.swarmctl, "secret", "create", self.name, self.write("empty", ""))

    def test_deployed_content_is_not_emptied_by_accident(self) -> None:
        file = web(secrets=["s"], configs=["c"], deploy={"replicas": 0})
        file |= {"secrets": {"s": {"environment": "TOKEN"}}, "configs": {"c": {"file": self.write("c", "full").name}}}
        self.deploy(file, TOKEN="full")
        before = self.bed.get(f"/services/{self.name}_web")["Spec"]
        self.fails_with(f"secret {self.name}_s would become empty", self.deploy, file, TOKEN="")
        self.write("c", "")
        self.fails_with(f"config {self.name}_c would become empty", self.deploy, file, TOKEN="other")
        self.assertEqual(self.bed.get(f"/services/{self.name}_web")["Spec"], before)
        self.deploy(file, "--allow-loss", TOKEN="")
        file["configs"]["c"]["name"] = f"{self.name}_renamed"
        self.deploy(file, TOKEN="")

    def test_env_files_may_have_comments_in_another_encoding(self) -> None:
        self.write("other.yml", json.dumps(web(environment=["A=${WORD}"])))
        (self.folder / ".env").write_bytes(b"# caf\xe9\nCOMPOSE_FILE=other.yml\nWORD=arrived\n")
        self.assertIn("arrived", self.swarmctl("stack", "config").stdout)
        named = (self.folder / ".env").replace(self.folder / "named.env")
        words = ("stack", "config", "-c", "other.yml", "--env-file", named)
        self.assertIn("arrived", self.swarmctl(*words).stdout)
        named.write_bytes(b"WORD=caf\xe9\n")
        self.fails_with("not UTF-8", self.swarmctl, *words)

    def test_other_clients_hear_of_an_ignored_log_option(self) -> None:
        options = ("--log-driver=json-file", "--log-opt=compress=true", IMAGE, "true")
        for verb in (["run", "--rm"], ["service", "create", "-d", "--replicas=0", "--no-resolve-image"]):
            self.assertIn("compress is not applied", self.docker(*verb, *options).stderr)

    def test_service_with_a_dot_keeps_its_host_name(self) -> None:
        file = web(depends_on=["shop.test"])
        file["services"]["shop.test"] = IDLE
        self.assertIn("is named shop-test", self.deploy(file, "--strict").stderr)
        self.becomes(lambda: self.inside("wget -qO- http://shop.test || true"), "hello")

    def test_networks_whose_names_lack_a_variable(self) -> None:
        file = web(networks=["a", "b"], restart="none")
        file["networks"] = {"a": {"name": "${NONE:-}_net"}, "b": {"name": "net-${NONE:-}"}}
        self.deploy(file)
        self.becomes(lambda: self.inside("wget -qO- http://web || true"), "hello")
        self.assertLessEqual({"_net", "net-"}, {network["Name"] for network in self.bed.get("/networks")})
        self.assertNotIn("Creating", self.deploy(file).output)

    def test_variable_that_the_commit_does_not_name(self) -> None:
        file = web(environment=["BARE", "URL=${INSIDE:-none}"], deploy={"replicas": 0})
        commit = Repository(self.forge.folder / self.name).commit({"compose.yml": json.dumps(file)})
        self.follow(self.forge.url(self.name))
        self.await_commit(commit)
        words = ("INSIDE=1", "OTHER=2", "--from-file=BARE=-")
        said = self.swarmctl("stack", "env", "set", self.name, *words, input="\ufeffkey\r\n").stdout
        self.assertIn("No service gets OTHER:", said)
        self.becomes(lambda: self.environment(self.name), ["BARE=key", "URL=1"])

    def test_one_machine_needs_no_hint(self) -> None:
        self.assertNotRegex(self.deploy(web(ports=["25:25"], **SOCKET), "-d").stderr, "docker.sock|client-address")

    def test_task_saves_to_an_empty_volume_when_an_update_stops_it(self) -> None:
        # The image has an empty /tmp, which belongs to root.
        script = "chown 7 /tmp; trap 'stat -c %u /tmp >/tmp/owner; exit' TERM; touch /up; sleep 1d & wait"
        file = web(command=["sh", "-c", script], stop_signal="TERM", volumes=["data:/tmp"])
        self.deploy(file | {"volumes": {"data": {}}})
        self.becomes(lambda: self.inside("ls /up || true"), "/up")
        self.swarmctl("service", "update", "--force", f"{self.name}_web")
        self.assertEqual(self.inside("cat /tmp/owner"), "7")


class UnlikeDocker(StatusCase):
    workers, budget_seconds = 1, 40

    def test_socket_and_mail_port_get_a_hint_and_advice(self) -> None:
        services = {
            "reader": IDLE | SOCKET,
            "global": IDLE | SOCKET | {"deploy": {"mode": "global"}},
            "swarm": IDLE | SOCKET | {"deploy": {"placement": {"constraints": ["node.role==manager"]}}},
            "mail": IDLE | {"ports": ["25:25"]},
            "kept": IDLE | {"ports": ["587:587"], "deploy": {"labels": {"swarm.ports.client-address": "keep"}}},
        }
        said = self.deploy({"services": services}, "--detach", "--strict").stderr
        self.assertEqual((said.count("docker.sock"), said.count("client-address")), (1, 1), said)
        advice = [each["ID"] for each in self.bed.get("/swarm/problems")["Advice"] if " sees " in each["Summary"]]
        self.assertEqual(advice, [f"local-socket/{self.name}_reader", f"mail-clients/{self.name}_mail"])
        self.assertNotIn(" sees ", self.swarmctl("service", "update", "-d", "--force", f"{self.name}_mail").stderr)

    def test_folder_of_docker_is_empty_unless_the_node_has_it(self) -> None:
        self.kill("n2")
        self.on("n2", "sh", "-ec", OWN_VAR_LIB, self.folder)
        self.start("n2")
        self.bed.wait_for_nodes()
        mounts = ["/var/lib/docker/:/all:ro", "/var/lib/docker/containers:/logs"]
        file = web(volumes=mounts, deploy=QUICK | {"placement": {"constraints": ["node.role==worker"]}})
        self.assertIn("empty on a node without Docker", self.deploy(file, "--timeout=60s").stderr)
        look = ("exec", f"{self.name}_web.1", "sh", "-c", "touch /logs/new; find /all /logs -mindepth 1")
        self.assertEqual(self.swarmctl(*look).text, "")
        self.swarmctl("cp", f"{self.name}_web.1:/www", self.folder / "copy")
        self.on("n2", "mkdir", "/var/lib/docker", "/var/lib/docker/own")
        self.swarmctl("service", "update", "--force", f"{self.name}_web")
        self.assertEqual(self.swarmctl(*look).text, "/all/own")


@slow
class EndedCrashes(StatusCase):
    budget_seconds = 90

    def test_crashes_that_a_deployment_has_outlasted_are_no_problem(self) -> None:
        script = "cd /mnt; echo >>runs; [ $$(wc -l <runs) -gt 3 ] && until [ -e again ]; do sleep 0.2; done; exit 1"
        check = {"test": "[ $$(wc -l </mnt/runs) -gt 3 ]", "interval": "1s"}
        file = web(command=["sh", "-c", script], volumes=[f"{self.folder}:/mnt"], healthcheck=check)
        file["services"]["web"]["deploy"] = {"restart_policy": {"delay": "100ms"}}
        self.deploy(file)
        self.assertEqual(self.status(), [])
        self.write("again", "")
        self.expect("crash-loop")
