"""What test_registries.py shares with other scenarios."""

import shutil
import tarfile
import uuid

from harness import LabCase, eventually
from harness.case import NUMBERS
from harness.forge import digest
from harness.registry import PASSWORD, USER, Registry

SECRET = {"SWARM_REGISTRY_PASSWORD": PASSWORD}
WITH_ACCOUNT = ("--with-registry-auth", "--username", USER)


class RegistryCase(LabCase):
    def setUp(self) -> None:
        self.registry = self.start_registry()
        self.image = f"{self.registry.host}/{self.name}:1"

    def start_registry(self) -> Registry:
        return self.enterContext(Registry(self.lab, 5000 + next(NUMBERS)))

    def publish(self) -> str:
        """Pushes a new image that no node keeps, and returns its id."""
        archive = shutil.copy(self.image_archive, self.folder)
        with tarfile.open(archive, "a") as files:
            files.addfile(tarfile.TarInfo(uuid.uuid4().hex))
        self.swarmctl("image", "import", archive, self.image)
        self.swarmctl("push", self.image)
        made = self.image_id()
        self.swarmctl("rmi", "--force", made)
        self.registry.requests.clear()
        return made

    def image_id(self) -> str:
        return self.swarmctl("image", "inspect", "--format={{.Id}}", self.image).text

    def pull(self) -> str:
        self.swarmctl("pull", "--username", USER, self.image, **SECRET)
        return self.image_id()

    def pinned(self) -> str:
        return f"{self.image}@{digest(self.registry.content['1'])}"

    def create(self, node: str, *options: str, name: str = "", image: str = "") -> None:
        """The service is not restarted, so its first task on each node decides."""
        words = [f"--name={name or self.name}", f"--constraint=node.hostname=={node}", "--restart-condition=none"]
        words += ["--stop-signal=KILL", *options, image or self.image, "sleep", "999"]
        self.swarmctl("service", "create", "--detach", *words, **SECRET)

    def status(self, node: str, name: str = "") -> dict:
        tasks = self.bed.get("/tasks", filters={"service": [name or self.name], "node": [node]})
        self.assertEqual(len(tasks), 1, tasks)
        return tasks[0]["Status"]

    def reaches(self, state: str, node: str, name: str = "") -> None:
        eventually(lambda: self.assertIn(self.status(node, name)["State"], ("running", "rejected")))
        status = self.status(node, name)
        self.assertEqual(status["State"], state, status)

    def move(self) -> None:
        change = ["--constraint-rm=node.hostname==n1", "--constraint-add=node.hostname==n2"]
        self.swarmctl("service", "update", "--detach", *change, self.name)
        self.reaches("running", "n2")

    def expire(self, status: int) -> None:
        """Runs a private image on n1, whose token then expires."""
        self.publish()
        self.registry.needs_account = True
        self.create("n1", *WITH_ACCOUNT)
        self.reaches("running", "n1")
        self.registry.expired_status = status
