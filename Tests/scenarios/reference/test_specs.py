"""What Docker's clients see of a service's spec, and where its account at a registry goes."""

import base64
import json
from typing import Any

from api_versions import DOCKER_29
from registries import SECRET, WITH_ACCOUNT, RegistryCase

from harness import CLIENTS, IMAGE, Result, eventually
from harness.registry import ACCOUNT, PASSWORD, USER, Registry

BARE_TAG = "was sent without a digest"


def got_account(registry: Registry) -> bool:
    return ACCOUNT in {request.authorization for request in registry.requests}


class SpecCase(RegistryCase):
    def update(self, client: str, *words: str) -> Result:
        return self.client(client, "service", "update", "--detach", *words, self.name, **SECRET)

    def spec(self, image: str = IMAGE, replicas: int = 0) -> dict[str, Any]:
        task = {"ContainerSpec": {"Image": image}}
        return {"Name": self.name, "TaskTemplate": task, "Mode": {"Replicated": {"Replicas": replicas}}}

    def service(self, **query: str) -> Any:
        return self.bed.get(f"/services/{self.name}", **query)

    def post(self, spec: dict[str, Any], **query: str) -> Any:
        version = self.service()["Version"]["Index"]
        return self.bed.call("POST", f"/services/{self.name}/update", spec, version=version, **query)


class ReturnedSpecs(SpecCase):
    budget_seconds, at_once = 30, 3

    def previous(self, client: str) -> str:
        return self.client(client, "service", "inspect", "--format={{.PreviousSpec.Labels.step}}", self.name).text

    def test_unchanged_update_is_shown_as_in_docker_and_keeps_the_way_back(self) -> None:
        self.create("n1", "--no-resolve-image", "--label=step=1", image=IMAGE)
        self.reaches("running", "n1")
        self.update("docker", "--label-add=step=2")
        version = self.service()["Version"]
        self.update("docker", "--label-add=step=2")
        self.assertEqual([self.previous("docker"), self.previous("swarmctl")], ["2", "1"])
        self.assertEqual(self.service()["Version"], version)
        self.docker("service", "rollback", "--detach", self.name)
        self.assertEqual([self.service()["Spec"]["Labels"]["step"], self.previous("docker")], ["1", "2"])
        self.update("docker", "--label-add=step=1")
        self.update("swarmctl", "--label-add=step=3")
        self.assertEqual(self.previous("docker"), self.previous("swarmctl"))
        self.reaches("running", "n1")

    def test_defaults_are_left_out_on_request(self) -> None:
        def configs(**query: str) -> list[str]:
            return sorted(key for key in self.service(**query)["Spec"] if key.endswith("Config"))

        self.bed.call("POST", "/services/create", self.spec())
        self.assertEqual(configs(insertDefaults="false"), [])
        self.assertEqual([configs(), configs(insertDefaults="true")], [["RollbackConfig", "UpdateConfig"]] * 2)
        self.update("swarmctl", "--update-parallelism=3")
        self.assertEqual(configs(insertDefaults="false"), ["UpdateConfig"])
        self.post(self.service()["Spec"])
        self.assertEqual(configs(insertDefaults="false"), configs())

    def test_docker_changes_one_setting_and_the_others_keep_their_defaults(self) -> None:
        self.bed.call("POST", "/services/create", self.spec())
        expected = self.service()["Spec"]
        self.update("docker", "--update-delay=1s", "--rollback-delay=1s", "--restart-max-attempts=2")
        expected["UpdateConfig"]["Delay"] = expected["RollbackConfig"]["Delay"] = 10**9
        expected["TaskTemplate"]["RestartPolicy"]["MaxAttempts"] = 2
        for client in CLIENTS:
            self.assertEqual(json.loads(self.client(client, "service", "inspect", self.name).text)[0]["Spec"], expected)

    def test_dockerode_may_repeat_its_parameters_in_the_body(self) -> None:
        self.bed.call("POST", "/services/create", self.spec())
        spec = self.spec() | {"Labels": {"a": "1"}, "version": 1, "Colour": "red"}
        self.assertEqual(self.post(spec, Colour="red")["Warnings"], ["Colour is not supported and was ignored"])
        container = {"Image": IMAGE, "Cmd": ["true"], "name": self.name}
        self.assertEqual(self.bed.call("POST", "/containers/create", container, name=self.name)["Warnings"], [])

    def test_bare_tag_warns_and_the_advice_deploys_the_new_image(self) -> None:
        if not DOCKER_29.exists():
            self.skipTest("there is no docker 29: make test-deps, with micromamba")
        self.publish()
        self.create("n1", "--replicas=0")
        self.publish()
        update = [DOCKER_29, "-H", self.bed.socket(), "service", "update", "--detach", self.name]
        # The first one drops the digest, and the second one changes nothing.
        for options in ([], [], ["--force"]):
            warning = self.execute(*update, "--image", self.image, *options).stderr
            self.assertIn(BARE_TAG, warning)
        self.assertEqual(self.execute(*update, "--env-add=A=1").stderr, "")
        self.client(*warning.split("`")[1].split())
        self.assertEqual(self.service()["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"], self.pinned())
        self.assertEqual(self.execute(*update, "--image", self.pinned()).stderr, "")


class AccountCase(SpecCase):
    """Both registries ask for the same account, so the other one would take it."""

    def setUp(self) -> None:
        super().setUp()
        self.publish()
        self.other = self.start_registry()
        self.other.content = self.registry.content
        self.other_image = f"{self.other.host}/{self.name}:1"
        self.registry.needs_account = self.other.needs_account = True

    def is_refused_by_the_other(self, service: str = "") -> None:
        def errors() -> str:
            tasks = self.bed.get("/tasks", filters={"service": [service or self.name]})
            return " ".join(task["Status"].get("Err", "") for task in tasks)

        eventually(lambda: self.assertTrue(got_account(self.other) or self.other.host in errors()))
        self.assertTrue(self.other.requests)
        self.assertFalse(got_account(self.other))

    def leave(self, client: str) -> None:
        self.create("n2", *WITH_ACCOUNT, "--replicas=0")
        warning = self.update(client, "--image", self.other_image, "--replicas=1").stderr
        self.is_refused_by_the_other()
        self.assertIn("repeat the command with --with-registry-auth", warning)

    def runs(self) -> None:
        self.becomes(lambda: len(self.tasks(self.name)), 1)

    def advice(self) -> list[str]:
        return [item["Kind"] for item in self.bed.get("/swarm/problems")["Advice"] if self.name in item["ID"]]


class Accounts(AccountCase):
    workers, budget_seconds, at_once = 1, 50, 3

    def test_update_leaves_the_account_behind_and_a_rollback_has_it(self) -> None:
        self.leave("docker")
        self.docker("service", "rollback", "--detach", self.name)
        self.update("docker", "--replicas=1")
        self.runs()
        self.assertFalse(got_account(self.other))

    def test_account_that_is_given_again_serves_both(self) -> None:
        self.leave("swarmctl")
        self.assertEqual(self.advice(), [])
        self.update("swarmctl", "--image", self.other_image, *WITH_ACCOUNT)
        self.runs()
        self.assertEqual(self.advice(), ["shared-account"])

    def test_service_that_returns_has_its_account_again(self) -> None:
        self.create("n2", *WITH_ACCOUNT, "--replicas=0")
        self.update("docker", "--image", self.other_image)
        self.update("docker", "--env-add=A=1")
        self.update("docker", "--image", self.image, "--replicas=1")
        self.runs()

    def test_account_of_the_previous_spec(self) -> None:
        self.create("n2", *WITH_ACCOUNT, "--replicas=0")
        self.update("docker", "--env-add=A=1")
        self.post(self.spec(self.other_image, 1), registryAuthFrom="previous-spec", resolveImage="true")
        self.is_refused_by_the_other()

    def test_mounted_image(self) -> None:
        self.create("n2", *WITH_ACCOUNT, f"--mount=type=image,source={self.other_image},target=/other")
        self.is_refused_by_the_other()

    def send(self, server: str, path: str, *options: str) -> None:
        account = json.dumps({"username": USER, "password": PASSWORD, "serveraddress": server})
        header = f"X-Registry-Auth: {base64.urlsafe_b64encode(account.encode()).decode()}"
        socket = self.bed.socket().removeprefix("unix://")
        self.execute("curl", "-sS", "--unix-socket", socket, "-H", header, *options, f"http://localhost{path}")

    def test_request_names_its_registry_in_any_spelling(self) -> None:
        host = self.registry.host
        for server in ("", f"https://{host}/v2/", host.replace("127.0.0.1", "LOCALHOST")):
            self.registry.requests.clear()
            self.send(server, f"/distribution/{self.image}/json")
            self.assertTrue(got_account(self.registry), server)

    def test_client_fills_in_a_default_address(self) -> None:
        default = "https://index.docker.io/v1/"
        self.send(default, f"/images/create?fromImage={self.image}", "-XPOST")
        self.assertTrue(got_account(self.registry))
        spec = self.spec(self.other_image, 1)
        spec["TaskTemplate"]["ContainerSpec"] |= {"Args": ["sleep", "999"], "Init": True}
        self.send(default, "/services/create", "--json", json.dumps(spec))
        self.runs()

    def test_update_still_sends_the_account_of_the_former_registry(self) -> None:
        self.create("n2", *WITH_ACCOUNT, "--replicas=0")
        path = f"/services/{self.name}/update?version={self.service()['Version']['Index']}"
        self.send(self.registry.host, path, "--json", json.dumps(self.spec(self.other_image, 1)))
        self.is_refused_by_the_other()

    def deploy_images(self, images: dict[str, str], *words: str, **keys: Any) -> Result:
        common = {"command": "sleep 999", "stop_signal": "SIGKILL"} | keys
        file = self.write("stack.yml", {"services": {key: common | {"image": name} for key, name in images.items()}})
        return self.swarmctl("stack", "deploy", "-c", file, *words, self.name, must_succeed=False, **SECRET)

    def test_deployment_of_another_image_and_of_a_hook(self) -> None:
        self.assertEqual(self.deploy_images({"web": self.image}, *WITH_ACCOUNT, deploy={"replicas": 0}).status, 0)
        hook = {"x-pre-deploy": {"image": self.other_image, "command": "true"}, "environment": ["A=1"]}
        self.assertNotEqual(self.deploy_images({"web": self.image}, **hook).status, 0)
        self.deploy_images({"web": self.other_image}, "--detach")
        self.is_refused_by_the_other(f"{self.name}_web")

    def test_username_spares_a_public_registry(self) -> None:
        self.other.has_public_tokens = True
        done = self.deploy_images({"web": self.image, "db": self.other_image}, *WITH_ACCOUNT)
        self.assertEqual((done.status, got_account(self.other)), (0, False))
        self.deploy_images({"web": self.image, "db": f"{self.other_image}-mistyped"}, *WITH_ACCOUNT, "--dry-run")
        self.assertFalse(got_account(self.other))

    def test_username_for_a_registry_that_hides_its_images(self) -> None:
        self.other.has_public_tokens = self.registry.hides_images = True
        done = self.deploy_images({"web": self.image, "db": self.other_image}, *WITH_ACCOUNT)
        self.assertEqual((done.status, got_account(self.other)), (0, False), done.output)

    def test_username_for_one_of_two_private_registries(self) -> None:
        images = {"web": self.image, "db": self.other_image}
        done = self.deploy_images(images, *WITH_ACCOUNT, "--detach", f"--auth-registry={self.registry.host}")
        self.assertEqual(done.status, 0, done.output)
        self.is_refused_by_the_other(f"{self.name}_db")
        self.assertTrue(got_account(self.registry))
        self.assertIn("--auth-registry", self.deploy_images(images, *WITH_ACCOUNT, "--dry-run").stderr)

    def test_username_spares_a_registry_with_another_login(self) -> None:
        self.write("config.json", {"auths": {self.other.host: {"auth": ACCOUNT.removeprefix("Basic ")}}})
        file = self.write("stack.yml", {"services": {"web": {"image": self.image}, "db": {"image": self.other_image}}})
        words = ("stack", "deploy", "-c", file, "--detach", "--with-registry-auth", "--username=ann", self.name)
        self.swarmctl(*words, must_succeed=False, DOCKER_CONFIG=str(self.folder), **SECRET)
        anns = "Basic " + base64.b64encode(f"ann:{PASSWORD}".encode()).decode()
        self.assertIn(anns, {request.authorization for request in self.registry.requests})
        self.assertNotIn(anns, {request.authorization for request in self.other.requests})
        self.assertTrue(got_account(self.other))

    def test_username_for_two_private_registries(self) -> None:
        images = {"web": self.image, "db": self.other_image}
        self.assertIn("name it with --auth-registry", self.deploy_images(images, *WITH_ACCOUNT).stderr)
        self.assertEqual((got_account(self.registry), got_account(self.other)), (False, False))
        both = [f"--auth-registry={registry.host}" for registry in (self.registry, self.other)]
        self.assertEqual(self.deploy_images(images, *WITH_ACCOUNT, *both).status, 0)

    def test_username_of_an_edit_spares_a_public_registry(self) -> None:
        self.other.has_public_tokens = True
        self.deploy_images({"web": self.image, "db": self.other_image}, *WITH_ACCOUNT)
        editor = "sed -i s/999/998/"
        self.swarmctl("stack", "edit", "--yes", *WITH_ACCOUNT, self.name, VISUAL=editor, EDITOR=editor, **SECRET)
        self.assertEqual((got_account(self.registry), got_account(self.other)), (True, False))
