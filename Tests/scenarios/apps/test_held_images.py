"""A tag has moved: which deployments give a service with data the newer image, and which hold it back."""

import json
import shlex
from typing import Any

from image_updates import BRIEF, UpdateCase
from registries import SECRET

from harness import IMAGE, Result, eventually, wait_for
from harness.forge import Repository
from harness.registry import USER, Registry

HELD = "Holding back the newest"


class HeldImages(UpdateCase):
    budget_seconds, at_once = 60, 5

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()

    def files(self, title: str = "Shop", **services: dict[str, Any] | None) -> dict[str, Any]:
        """`store` has data and the image whose tag moves. None leaves a service out."""
        web = {"image": f"{self.registry.host}/base:1", "command": "sleep 999", "environment": {"TITLE": title}}
        chosen = {"web": web, "store": self.store()} | services
        common = {"stop_signal": "SIGKILL", "deploy": BRIEF}
        return {"services": {key: common | it for key, it in chosen.items() if it}, "volumes": {"data": {}}}

    def store(self, **keys: Any) -> dict[str, Any]:
        return {"image": self.image, "volumes": ["data:/data"]} | keys

    def stack(self, verb: str, files: dict[str, Any], *words: str) -> Result:
        path = self.write("compose.yml", files)
        return self.swarmctl("stack", verb, "-c", path, *words, self.name, must_succeed=verb == "deploy")

    def send(self, files: dict[str, Any], *words: str) -> Result:
        return self.stack("deploy", files, "--detach", *words)

    def digest(self, key: str = "store") -> str:
        service = self.bed.get(f"/services/{self.name}_{key}")
        return service["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"].partition("@")[2]

    def follow_advice(self, result: Result) -> None:
        (line,) = [line for line in result.stdout.splitlines() if line.startswith(HELD)]
        self.swarmctl(*shlex.split(line.split(": swarmctl ")[1]))

    def test_change_of_another_service_and_the_advised_update(self) -> None:
        worker = {"image": self.image}
        first = self.publish("one")
        self.stack("deploy", self.files())
        tasks = self.tasks(f"{self.name}_store")
        second = self.publish("two")
        changed = self.files("Teashop", worker=worker)
        self.assertIn(f"{HELD} {self.image}", self.stack("diff", changed).stdout)
        self.assertEqual(len(json.loads(self.stack("diff", changed, "--json").stdout)["HeldImages"]), 1)
        deployed = self.stack("deploy", changed)
        self.assertEqual((self.digest(), self.digest("worker")), (first, first))
        self.assertEqual([it["ID"] for it in self.tasks(f"{self.name}_store")], [it["ID"] for it in tasks])
        self.follow_advice(deployed)
        self.assertEqual((self.digest(), self.digest("worker")), (second, second))
        self.assertEqual(self.stack("diff", changed).text, f"Nothing would change in stack {self.name}.")

    def test_each_kind_of_change_holds_it_and_unchanged_files_take_it(self) -> None:
        def files(**services: dict[str, Any] | None) -> dict[str, Any]:
            cache = {"image": f"{self.registry.host}/{self.name}-cache:1", "secrets": ["key"]}
            present = {"cache": cache, "store": self.store(**hook)} | services
            return self.files(**present) | {"secrets": {"key": {"file": "key"}}}

        hook: dict[str, Any] = {"x-pre-deploy": {"command": "true", "environment": ["STEP=1"]}}
        for tag in (1, 2):
            self.registry.publish(f"{self.name}-cache:{tag}")
        self.write("key", "old")
        self.publish("one")
        self.stack("deploy", files())
        second = self.publish("two")
        changes = {
            "a new service": files(extra={"image": IMAGE}),
            "a pruned service": files(web=None),
            "another tag": files(cache={"image": f"{self.registry.host}/{self.name}-cache:2", "secrets": ["key"]}),
            "its own setting": files(store=self.store(**hook, environment=["A=1"])),
            "its hook": files(store=self.store(**{"x-pre-deploy": "echo other"})),
            "its name": files(store=None, renamed=self.store()),
        }
        for kind, changed in changes.items():
            preview = self.stack("diff", changed, "--prune").stdout
            self.assertIn(HELD, preview, kind)
            self.assertNotIn(second[:19], preview, kind)
        self.write("key", "new")
        self.assertIn(HELD, self.stack("diff", files()).stdout)
        self.write("key", "old")
        self.assertNotIn(HELD, self.stack("deploy", files()).output)
        self.assertEqual(self.digest(), second)

    def test_volume_of_the_image_is_data_for_a_deployer_too(self) -> None:
        def publish(title: str) -> None:
            self.write("image/Dockerfile", f"FROM {IMAGE}\nVOLUME /data\nLABEL title={title}\n")
            self.swarmctl("build", "-q", "-t", self.image, "--push", "image")

        store = {"image": self.image, "command": "sh -c 'echo 7 >/data/format; sleep 999'"}
        publish("one")
        self.stack("deploy", self.files(store=store))
        publish("two")
        self.swarmctl("stack", "allow", self.name, "--image", f"{self.registry.host}/*")
        self.bed.enrol("ann", "--deploy", self.name)
        path = self.write("compose.yml", self.files("Teashop", store=store))
        diff = self.command_of("ann", "swarmctl", "stack", "diff", "-c", path, self.name)
        eventually(lambda: self.assertIn(HELD, self.execute(*diff, must_succeed=False).stdout))

    def test_edited_bound_file_is_a_change(self) -> None:
        page = self.write("page.html", "old")
        files = self.files(proxy={"image": IMAGE, "command": "sleep 999", "volumes": [f"{page}:/page.html:ro"]})
        self.publish("one")
        self.stack("deploy", files)
        self.publish("two")
        page.write_text("edited")
        self.assertIn(HELD, self.stack("diff", files).stdout)

    def test_database_waits_for_a_typed_option(self) -> None:
        name = f"{self.name}/postgres:latest"
        files = self.files(store=self.store(image=f"{self.registry.host}/{name}"))
        first = self.registry.publish(name)
        self.send(files)
        second = self.registry.publish(name)
        preview = self.stack("diff", files)
        self.assertEqual((preview.status, HELD in preview.stdout), (0, True))
        self.assertIn(HELD, self.send(files).stdout)
        self.assertEqual(self.digest(), first)
        self.send(files, "--resolve-image=always")
        self.assertEqual(self.digest(), second)

    def test_service_without_data_and_pull_policy_take_the_newest(self) -> None:
        for number, store in enumerate((self.store(volumes=["data:/data:ro"]), self.store(pull_policy="always"))):
            self.publish()
            self.send(self.files(store=store))
            newest = self.publish()
            self.assertNotIn(HELD, self.send(self.files(f"Shop {number}", store=store)).output)
            self.assertEqual(self.digest(), newest)

    def test_own_and_private_images_are_taken(self) -> None:
        private = self.enterContext(Registry(self.lab, 5900))
        images = {"own": f"{self.name}:1", "private": f"{private.host}/{self.name}:1"}
        stores = {key: {"image": it, "command": "sleep 999", "volumes": ["/data"]} for key, it in images.items()}

        def release(title: str) -> list[str]:
            self.write("image/Dockerfile", f"FROM {IMAGE}\nLABEL title={title}\n")
            self.swarmctl("build", "-q", "-t", images["own"], "-t", images["private"], "image")
            self.swarmctl("push", images["own"])
            self.swarmctl("push", images["private"])
            self.assertNotIn(HELD, self.send(self.files(title, store=None, **stores)).output)
            return [self.digest(key) for key in images]

        private.needs_account = True
        self.swarmctl("login", private.host, "--username", USER, **SECRET)
        for old, new in zip(release("one"), release("two"), strict=True):
            self.assertNotEqual(old, new)

    def test_service_without_a_digest(self) -> None:
        self.publish("one")
        self.stack("deploy", self.files(), "--resolve-image=never")
        second = self.publish("two")
        deployed = self.stack("deploy", self.files("Teashop"))
        self.assertEqual(self.digest(), "")
        self.follow_advice(deployed)
        self.assertEqual(self.digest(), second)

    def test_edit_shares_the_digest_and_names_a_missing_tag(self) -> None:
        def edit(files: dict[str, Any], *words: str) -> Result:
            editor = f"cp {self.write('edited.yml', files)}"
            return self.swarmctl("stack", "edit", *words, self.name, VISUAL=editor, must_succeed=False, input="")

        first = self.publish("one")
        self.send(self.files())
        self.publish("two")
        hook = {"x-pre-deploy": {"image": self.image, "command": "true"}}
        self.assertIn(HELD, edit(self.files(worker={"image": self.image} | hook), "--yes").stdout)
        self.assertEqual((self.digest(), self.digest("worker")), (first, first))
        mistyped = self.files(worker={"image": f"{self.image}0"})
        self.assertIn(f"the registry has no {self.image}0", edit(mistyped).stderr)

    def test_commits(self) -> None:
        def commit(title: str, readme: str = "", state: str = "deployed") -> dict[str, Any]:
            made = repository.commit({"compose.yml": json.dumps(self.files(title, store=store)), "README": readme})
            if self.name in self.bed.sources():
                self.swarmctl("git", "sync", self.name)
            else:
                self.swarmctl("git", "follow", self.name, self.forge.url(self.name))
            return self.bed.await_source(self.name, state, commit=made)["Deployed"]

        repository = Repository(self.forge.folder / self.name)
        name = f"{self.name}/postgres:latest"
        store = self.store(image=f"{self.registry.host}/{name}", environment=["LEVEL=${LEVEL:-1}"])
        first = self.registry.publish(name)
        self.swarmctl("stack", "allow", self.name, "--image", f"{self.registry.host}/*")
        commit("Shop")
        second = self.registry.publish(name)
        revision = commit("Teashop")["Revision"]
        self.assertIn(HELD, self.swarmctl("stack", "status", self.name).text)
        self.swarmctl("service", "scale", "--detach", f"{self.name}_web=0")
        self.assertEqual(commit("Teashop", "A shop", "drifted")["Revision"], revision)
        self.swarmctl("stack", "env", "set", self.name, "LEVEL=2")
        wait_for("the variable", lambda: "LEVEL=2" in str(self.bed.get(f"/services/{self.name}_store")["Spec"]))
        self.bed.await_source(self.name, "deployed")
        self.assertEqual(self.digest(), first)
        self.swarmctl("git", "sync", "--deploy", self.name)
        self.becomes(self.digest, second)
