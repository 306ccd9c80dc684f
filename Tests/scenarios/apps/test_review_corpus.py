"""The review raises no false alarm for other people's compose files and templates."""

import re
import shutil
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import IMAGE, ROOT, LabCase, Result, releases, slow

SHARED = ROOT.parent / "shared"
STOP = re.compile(r"nothing was deployed: (.*)\n.*deploy anyway with")
EXTERNAL_VOLUME = "is external, but no node and no backup has it"
DETACHED = ("--detach", "--timeout=20s")


def stand_in(text: str) -> str:
    """The file with an image that the lab has, and without builds."""
    import yaml

    file = yaml.safe_load(text)
    for service in file["services"].values():
        service["image"] = IMAGE
        for key in ("build", "pull_policy", "platform"):
            service.pop(key, None)
    return yaml.safe_dump(file)


@slow
@unittest.skipUnless((SHARED / "compose-corpus").is_dir(), f"there are no other people's files in {SHARED}")
class ReviewOfRealFiles(LabCase):
    """The node is drained, so that the services are deployed and no task starts."""

    managers, workers, budget_seconds = 1, 0, 900

    def setUp(self) -> None:
        super().setUp()
        self.swarmctl("node", "update", "--availability=drain", "n1")
        self.stops: list[str] = []

    def attempt(self, name: str, *words: object, **options: object) -> Result:
        result = self.swarmctl(*words, must_succeed=False, **options)
        self.stops += [f"{name}: {found}" for found in STOP.findall(result.stderr)]
        return result

    def judge(self, deployed: list[bool]) -> None:
        self.figures = f"{sum(deployed)} of {len(deployed)} deploy, and {len(self.stops)} stop"
        print("\n".join([self.figures, *self.stops]))
        self.assertEqual([stop for stop in self.stops if EXTERNAL_VOLUME not in stop], [])
        self.assertGreater(sum(deployed), len(deployed) // 2)

    def deploy_file(self, file: Path) -> bool:
        stack = "c" + re.sub(r"[^a-z0-9]", "", file.stem.lower())[:20]
        try:
            text = stand_in(file.read_text())
        except (AttributeError, KeyError, TypeError):
            return False
        folder = self.write(f"{stack}/compose.yml", text).parent
        names = sorted(set(re.findall(r"\$\{?([A-Z_]*(?:PASSWORD|SECRET|KEY|TOKEN|USER|TZ|DOMAIN)\w*)", text)))
        lines = {name: "first.example" for name in names}
        for kind, name in re.findall(
            r"(network|secret|config) \"(.+?)\" is declared as external", self.dry_run(folder)
        ):
            words = ("-d", "overlay", name) if kind == "network" else (name, "-")
            self.swarmctl(kind, "create", *words, input="a", must_succeed=False)

        def deploy(variables: dict[str, str]) -> bool:
            self.write(f"{stack}/.env", "".join(f"{name}={value}\n" for name, value in variables.items()))
            return (
                self.attempt(file.name, "stack", "deploy", "--resolve-image=never", *DETACHED, cwd=folder).status == 0
            )

        changed = lines | dict.fromkeys(names[:1], "second.example")
        is_deployed = deploy(lines) and deploy(lines) and deploy(changed)
        if is_deployed:
            old = (releases.programs("0.9.0") / "swarmctl", "-H", self.bed.socket("n1"), "stack", "deploy")
            self.execute(*old, "--resolve-image=never", *DETACHED, cwd=folder)
            self.assertEqual(
                self.attempt(file.name, "stack", "diff", "--resolve-image=never", cwd=folder).status, 0, file
            )
        self.swarmctl("stack", "rm", "--detach", stack, must_succeed=False)
        return is_deployed

    def dry_run(self, folder: Path) -> str:
        return self.swarmctl("stack", "diff", "--resolve-image=never", cwd=folder, must_succeed=False).stderr

    def test_files_deploy_three_times_and_after_the_last_release(self) -> None:
        files = sorted([*(SHARED / "compose-corpus").glob("*.yml"), *(SHARED / "self-hosted").glob("*.yml")])
        self.judge([self.deploy_file(file) for file in files])

    def install(self, source: Path) -> bool:
        folder = self.folder / "catalogue/blueprints" / source.name
        shutil.copytree(source, folder)
        (folder / "docker-compose.yml").write_text(stand_in((source / "docker-compose.yml").read_text()))
        stack = re.sub(r"[._]", "-", source.name)
        options = ("--name", stack, "--host", f"{stack}.test", "--yes", "--allow-host-access", "--resolve-image=never")
        catalogue = ("--catalogue", self.folder / "catalogue")
        is_deployed = self.attempt(stack, "app", "install", source.name, *catalogue, *options, *DETACHED).status == 0
        if is_deployed:
            self.attempt(
                stack, "stack", "edit", "--yes", *DETACHED, stack, VISUAL="sed -i '$a # seen'", TMPDIR=str(self.folder)
            )
            for name in self.swarmctl("stack", "env", "ls", "-q", stack).text.split()[:1]:
                self.attempt(stack, "stack", "env", "set", stack, f"{name}=1", "--deploy", *DETACHED)
        self.swarmctl("stack", "rm", "--detach", stack, must_succeed=False)
        return is_deployed

    def test_templates_are_installed_and_deployed_twice_more(self) -> None:
        self.swarmctl("image", "push", IMAGE)
        with ThreadPoolExecutor(2) as pool:
            self.judge(list(pool.map(self.install, sorted((SHARED / "catalogue/blueprints").iterdir()))))
