"""Keys that stop a deployment, and the defaults of the stacks that the last release has deployed."""

import json
from pathlib import Path
from typing import Any

from harness import IMAGE, LabCase
from harness.forge import Repository
from harness.upgrades import ReleaseCase

Keys = dict[str, Any]
EDITION = {"x-swarm-edition": 2027}
IDLE = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL"}
WEB = IDLE | {"deploy": {"update_config": {"monitor": "1s"}}}
MISSPELT = {"services": {"web": WEB | {"enviroment": {"MODE": "live"}}}}
ADVICE = "did you mean environment?"
OVERRIDE = {"services": {"web": {"environment": {"MODE": "override"}}}}


class RefusedKeys(LabCase):
    at_once, budget_seconds = 2, 60

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def test_misspelt_key_stops_a_first_and_a_later_deployment(self) -> None:
        self.fails_with(ADVICE, self.deploy, MISSPELT)
        self.fails_with("volumes_from", self.deploy, {"services": {"web": WEB | {"volumes_from": ["db"]}}})
        self.assertNotIn(self.name, self.swarmctl("stack", "ls").stdout)
        self.deploy({"services": {"web": WEB | {"x-team": "shop", "mac_address": "02:00:00:00:00:01"}}})
        self.fails_with(ADVICE, self.deploy, MISSPELT, "--allow-loss")

    def test_commit_with_a_misspelt_key_fails_and_the_edition_stays_until_it_is_unset(self) -> None:
        def source() -> Keys:
            return self.bed.get(f"/stacks/{self.name}/source")

        def is_contained() -> bool:
            return "no-metadata" in str(self.bed.get(f"/services/{self.name}_web")["Spec"])

        repository = Repository(self.forge.folder / self.name)
        repository.commit({"compose.yml": json.dumps(MISSPELT)})
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--edition=2027")
        self.becomes(lambda: source()["State"], "failed")
        self.assertIn(ADVICE, source()["Why"])
        repository.commit({"compose.yml": json.dumps({"services": {"web": WEB}})})
        self.assertIn("edition: 2027", self.swarmctl("git", "follow", self.name, "--interval=2s").stdout)
        self.becomes(is_contained, True)
        self.swarmctl("git", "follow", self.name, "--unset=edition")
        self.becomes(is_contained, False)
        repository.commit({"compose.yml": json.dumps(MISSPELT)})
        self.becomes(lambda: source()["State"], "failed")


class DefaultsThroughAnUpgrade(ReleaseCase):
    budget_seconds = 120

    def file(self, stack: str, **web: Any) -> Keys:
        server = WEB | {"command": "httpd -f -h /www", "x-http": {"host": f"{stack}.test", "port": 80}}
        services = {"web": server | web, "db": IDLE | {"restart": "always"}, "worker": IDLE}
        services["inner"] = server | {"x-http": {"host": f"inner.{stack}.test", "port": 80}, "networks": ["back"]}
        services["nightly"] = IDLE | {"x-schedule": "0 3 29 2 *"}
        return {"services": services, "networks": {"back": {"internal": True}}}

    def spec(self, service: str) -> Keys:
        return self.bed.get(f"/services/{service}")["Spec"]

    def mode(self, stack: str) -> list[str]:
        return self.spec(f"{stack}_web")["TaskTemplate"]["ContainerSpec"].get("Env") or []

    def state(self) -> list[object]:
        running = sorted(task["ID"] for task in self.bed.get("/tasks") if task["DesiredState"] == "running")
        specs = {service["ID"]: service["Spec"] for service in self.bed.get("/services")}
        for spec in specs.values():
            # It follows the folder of the last deployment.
            spec["Labels"].pop("swarm.stack.folder", None)
        return [running, specs]

    def project(self, stack: str, file: Keys, folder: str = "") -> Path:
        self.write(f"{folder or stack}/compose.override.yml", OVERRIDE)
        return self.write(f"{folder or stack}/compose.yml", file).parent

    def test_stacks_change_only_with_their_files(self) -> None:
        forge, deploy = self.start_forge(), ("stack", "deploy", "--resolve-image=never")
        self.swarmctl("image", "push", IMAGE)
        files = {"plain": self.file("plain", hostnme="web"), "lined": EDITION | self.file("lined")}
        folders = {stack: self.project(stack, file) for stack, file in files.items()}
        for stack, folder in folders.items():
            self.on("n1", "env", "-C", folder, self.old / "swarmctl", *deploy, stack)
        branches = {"gitplain": MISSPELT, "gitlined": EDITION | {"services": {"web": WEB}}}
        repositories = {stack: Repository(forge.folder / stack) for stack in branches}

        def push(stack: str, texts: dict[str, str]) -> None:
            commit = repositories[stack].commit(texts)
            if "compose.yml" in texts:
                previews = ("--previews=try", "--preview-domain=previews.test")
                self.old_swarmctl("git", "follow", stack, forge.url(stack), "--interval=1s", *previews)
            source = f"/stacks/{stack}/source"
            self.becomes(lambda: (self.bed.get(source).get("Deployed") or {}).get("Commit"), commit)

        for stack, file in branches.items():
            push(stack, {"compose.yml": json.dumps(file), "compose.override.yml": json.dumps(OVERRIDE)})
        modes = [[], ["MODE=override"]] * 2
        self.assertEqual([self.mode(stack) for stack in (*files, *branches)], modes)
        before = self.state()
        self.upgrade("n1")

        for turn in "12":
            said = {stack: self.swarmctl(*deploy, stack, cwd=folder).stderr for stack, folder in folders.items()}
            self.assertIn("deploy once with: -c compose.yml -c compose.override.yml", said["plain"])
            self.swarmctl(*deploy, "plain", cwd=self.project("plain", files["plain"], f"checkout{turn}"))
            for stack in branches:
                push(stack, {"README": turn})
            self.assertEqual(self.state(), before)
        for stack, mode in zip(branches, modes, strict=False):
            repositories[stack].git("branch", "try")
            self.becomes(lambda stack=stack: self.mode(f"{stack}--try"), mode)

        self.project("plain", self.file("plain", hostnme="web", usr="1"))
        self.fails_with("did you mean user?", self.swarmctl, *deploy, "plain", cwd=folders["plain"])
        for stack, file in files.items():
            for service in file["services"].values():
                service["labels"] = {"release": "2"}
            self.swarmctl(*deploy, stack, cwd=self.project(stack, file))
            web, worker, inner, nightly = (self.spec(f"{stack}_{key}") for key in ("web", "worker", "inner", "nightly"))
            self.assertEqual(web["UpdateConfig"]["Order"], "start-first")
            self.assertEqual(web["Labels"]["swarm.http-option.compress"], "true")
            self.assertIn("swarm.first-answer", web["TaskTemplate"]["ContainerSpec"]["Labels"])
            self.assertEqual(nightly["TaskTemplate"]["RestartPolicy"]["MaxAttempts"], 2)
            # These two could stop a service that works, so it keeps what it has.
            kept = [worker["TaskTemplate"]["RestartPolicy"]["Condition"]]
            kept.append(inner["TaskTemplate"]["ContainerSpec"]["Labels"].get("swarm.egress"))
            self.assertEqual(kept, ["any", None] if stack == "plain" else ["on-failure", "none"])
        self.swarmctl(*deploy, "-c", "compose.yml", "-c", "compose.override.yml", "plain", cwd=folders["plain"])
        self.assertNotIn("deploy once with", self.swarmctl(*deploy, "plain", cwd=folders["plain"]).stderr)
        self.assertEqual(self.mode("plain"), ["MODE=override"])
