"""Today's programs open what each release has stored: its stopped nodes, its backup and its recovery kit."""

import json
import platform
import re
import shutil
import unittest
from pathlib import Path
from typing import Any

from harness import basic, eventually, slow
from harness.compatibility import changed_values
from harness.fixtures import (
    BIND,
    FILES,
    FIXTURES,
    IMAGE,
    MANAGER,
    PORT,
    TAR,
    WORKER,
    FixtureCase,
    lasting,
    numbers,
    versions,
)
from harness.forge import Forge

SECONDS_PER_YEAR = 365 * 86_400
EARLIEST_EXPIRY_YEAR = 2150
# The machine that replaces the lost ones.
SPARE = "n3"
# The differences that the loss of the old machines explains.
AFTER_A_LOSS = re.compile(r"\.GET (/nodes|/swarm\.JoinTokens|/swarm/(volumes|coverage|http\.\S+URL)|\S+/restore)")


@unittest.skipUnless(platform.machine() == "x86_64", "the fixtures' nodes and image are of x86-64")
class DataCase(FixtureCase):
    workers = 2
    lab_options = ("--no-cluster",)
    budget_seconds = 80
    maxDiff = None
    version: str
    # How far the daemons' clocks are ahead.
    years_later = 0

    def setUp(self) -> None:
        self.fixture = FIXTURES / self.version
        self.expected = json.loads((self.fixture / "expected.json").read_text())
        for node in self.nodes:
            self.wipe(node)
        shutil.rmtree(FILES)
        FILES.mkdir()
        self.unpack("files", FILES)

    def unpack(self, name: str, folder: Path) -> None:
        self.execute(*TAR, "-xpJf", self.fixture / f"{name}.tar.xz", "-C", folder)

    def boot(self, node: str) -> None:
        self.bed.control("start", f"--clock-offset={self.years_later * SECONDS_PER_YEAR}", node)

    def restore(self, *words: str) -> None:
        self.at(SPARE, "restore", f"--advertise-addr={self.bed.address(SPARE)}", *words)

    def assert_long_lived(self, *certificates: Path) -> None:
        for path in certificates:
            end = self.execute("openssl", "x509", "-noout", "-enddate", "-in", path).text
            self.assertGreater(int(end.split()[-2]), EARLIEST_EXPIRY_YEAR, path)

    def assert_same_objects(self, node: str) -> None:
        old = lasting(self.expected["answers"])
        changes = changed_values(old, self.answers(old, node))
        if unexplained := [change for change in changes if not (node == SPARE and AFTER_A_LOSS.match(change))]:
            self.fail("\n".join(unexplained))

    def new_tasks(self, service: str, node: str) -> list[str]:
        """A manager lists the release's tasks as running until their nodes have reported."""
        return [task["ID"] for task in self.tasks(service, node) if task["ID"] not in self.expected["tasks"]]

    def assert_same_data(self, node: str) -> None:
        for service, outputs in self.expected["outputs"].items():
            (task,) = self.until(f"{service} runs", lambda service=service: self.new_tasks(service, node))
            printed = self.at(node, "exec", task, "sh", "-c", "; echo '|'; ".join(outputs)).split("|")
            self.assertEqual(dict(zip(outputs, map(str.strip, printed), strict=True)), outputs)
        self.becomes(lambda: self.page(port=PORT, node=node), "hello")

    def standby_copies(self) -> list[str]:
        transfers = self.bed.get("/swarm/volumes")["Transfers"]
        return [volume for transfer in transfers if transfer["Phase"] == "standby" for volume in transfer["Volumes"]]

    def specs_and_tasks(self) -> dict[str, Any]:
        tasks = self.bed.get("/tasks", filters={"desired-state": ["running"]})
        return {
            service["Spec"]["Name"]: (service["Spec"], {t["ID"] for t in tasks if t["ServiceID"] == service["ID"]})
            for service in self.bed.get("/services")
        }

    def deploy_unchanged(self) -> None:
        for stack in self.expected["stacks"]:
            self.at(MANAGER, "stack", "deploy", "--resolve-image=never", "-c", "compose.yml", stack, folder=stack)
        for repository in FILES.glob("forge/*"):
            self.deploy_commit_again(repository.name)

    def deploy_commit_again(self, stack: str) -> None:
        former = self.bed.sources()[stack]["Deployed"]["Time"]
        self.at(MANAGER, "git", "sync", "--deploy", stack)
        self.until("the commit is deployed", lambda: self.bed.sources()[stack]["Deployed"]["Time"] != former)

    def upgrade_cold(self) -> None:
        """Starts today's programs on the stopped nodes, the worker with its data first."""
        forge = self.enterContext(Forge(self.folder / "forge", self.host_address))
        forge.folder = FILES / "forge"
        for node, name in {WORKER: "worker", MANAGER: "manager"}.items():
            self.unpack(name, self.state(node))
            self.assert_long_lived(self.state(node) / "identity/node.pem", self.state(node) / "identity/roots.pem")
            self.boot(node)
        if (key := FILES / "test-unlock.key").exists():
            self.at(MANAGER, "unlock", input=key.read_text())
        self.becomes(lambda: len(self.new_tasks("shop_agent", MANAGER)), 2)
        self.assert_same_data(MANAGER)


class ReleasedData(DataCase):
    def test_cold_upgrade_keeps_all_and_an_unchanged_deployment_changes_nothing(self) -> None:
        self.upgrade_cold()
        nodes = [(node["Status"]["State"], node["Description"]["Engine"]) for node in self.bed.get("/nodes")]
        today = ("ready", self.at(MANAGER, "--version").split()[-1])
        self.assertEqual([(state, engine["EngineVersion"]) for state, engine in nodes], [today, today])
        eventually(lambda: self.assert_same_objects(MANAGER))
        self.becomes(self.standby_copies, list(self.expected.get("saved", {})))
        for command, output in self.expected["commands"].items():
            self.assertEqual(self.at(MANAGER, *command.split()), output, command)
        before = self.specs_and_tasks()
        self.deploy_unchanged()
        after = self.specs_and_tasks()
        if numbers(self.version) < [0, 5, 0]:
            # The first deployment since then records the stack's folder, which replaces no task.
            for spec, _ in after.values():
                spec["Labels"].pop("swarm.stack.folder", None)
        self.assertEqual(after, before)
        # The deployment has added what the release did not store: the files, and from 0.7.0 the edition.
        self.at(MANAGER, "stack", "files", "shop", "--to", "kept")
        self.assertEqual((FILES / "kept/compose.yml").read_text(), (FILES / "shop/compose.yml").read_text())
        has_edition = "x-swarm-edition" in self.at(MANAGER, "stack", "export", "shop")
        self.assertEqual(has_edition, numbers(self.version) >= [0, 7, 0])

    def test_backup_restores_the_objects_and_opens_the_backups_of_volumes(self) -> None:
        self.boot(SPARE)
        self.at(SPARE, "image", "import", "image.tar", IMAGE)
        self.restore("--key-file=test-backup.key", "cluster.backup")
        eventually(lambda: self.assert_same_objects(SPARE))
        # Only a task can read a secret.
        options = ("--detach", "--no-resolve-image", "--name=reader", "--secret=token", "--init", BIND)
        self.at(SPARE, "service", "create", *options, f"--constraint=node.hostname=={SPARE}", IMAGE, "sleep", "1000")
        (task,) = self.until("the reader runs", lambda: self.new_tasks("reader", SPARE))
        read = "cat /run/secrets/token"
        self.assertEqual(self.at(SPARE, "exec", task, *read.split()), self.expected["outputs"]["shop_db"][read])
        for volume, files in self.expected.get("saved", {}).items():
            self.at(SPARE, "volume", "restore", f"{SPARE}/{volume}", "--as", "earlier")
            restored = self.state(SPARE) / "volumes/earlier/_data"
            self.assertEqual({path.name: path.read_text() for path in restored.iterdir()}, files)


class WithKit(ReleasedData):
    def test_kit_restores_the_objects_the_image_and_the_data(self) -> None:
        for folder in self.expected["lost_folders"]:
            shutil.rmtree(FILES / folder)
        self.boot(SPARE)
        self.restore("--kit=test.kit")
        self.assert_same_data(SPARE)
        eventually(lambda: self.assert_same_objects(SPARE))


@slow
class LaterFeaturesOnOldData(DataCase):
    version, budget_seconds = "0.6.0", 120

    def deploy_db_with(self, **keys: object) -> str:
        path = FILES / "shop/compose.yml"
        file = json.loads(path.read_text())
        file["services"]["db"] |= keys
        path.write_text(json.dumps(file))
        deploy = ("stack", "deploy", "--resolve-image=never", "-c", path.name, "shop")
        return self.on(MANAGER, "env", "-C", path.parent, self.lab.swarmctl, *deploy).output

    def test_keys_that_it_ignored_wait_for_the_next_change_and_a_new_kit_has_its_data(self) -> None:
        """The release stored a file with these keys like one without them."""
        self.upgrade_cold()
        before = self.new_tasks("shop_db", MANAGER)
        output = self.deploy_db_with(pre_start=[{"command": "mkdir -p /data/stepped"}], userns_mode="auto")
        self.assertIn("no user namespace yet", output)
        self.assertIn("add a variable to its environment", output)
        self.assertEqual(self.new_tasks("shop_db", MANAGER), before)
        self.deploy_db_with(environment={"V": "2"})
        (task,) = self.new_tasks("shop_db", MANAGER)
        self.assertIn("stepped", self.at(MANAGER, "exec", task, "ls", "/data"))
        self.assertNotEqual(self.at(MANAGER, "exec", task, "cat", "/proc/self/uid_map").split()[1], "0")
        create = "kit create new.kit --password-file test-repository.password --to".split()
        printed = self.at(MANAGER, *create, FILES / "repository")
        self.assertIn(f"Saved shop_sessions on {MANAGER}", printed)


@slow
class FoldersOfAnEarlierKit(DataCase):
    """The kit of 0.7.0 saved only the folders that the cluster had created."""

    version, budget_seconds = "0.7.0", 120

    def uploaded(self) -> set[str]:
        restic = ("restic", "--no-cache", "--password-file", FILES / "test-repository.password")
        rows = json.loads(self.execute(*restic, "-r", FILES / "repository", "snapshots", "--no-lock", "--json").stdout)
        return {Path(tag).name for row in rows for tag in row["tags"] if tag.startswith("volume=")}

    def test_nothing_new_is_uploaded_before_a_yes(self) -> None:
        self.upgrade_cold()
        self.at(MANAGER, "kit", "backup")
        self.assertEqual(self.uploaded() & {"created", "uploads"}, {"created"})
        self.fails_with(f"uploads on {MANAGER} is in no backup", self.on, MANAGER, self.lab.swarmctl, "kit", "check")
        self.at(MANAGER, "kit", "include", FILES / "shop/uploads")
        self.assertIn("uploads", self.uploaded())


def define_classes(version: str, template: type) -> None:
    """Defines `ReleasedData_0_7_0` for `make test`, and `DecadeLater_0_7_0`, with the largest offset of a clock."""
    for stem, mark, years in (("ReleasedData", basic, 0), ("DecadeLater", slow, 10)):
        name = f"{stem}_{version.replace('.', '_')}"
        globals()[name] = mark(type(name, (template,), {"version": version, "years_later": years}))


for each in versions():
    define_classes(each, WithKit if numbers(each) >= [0, 7, 0] else ReleasedData)
# The runner would take the templates for scenarios.
del ReleasedData, WithKit
