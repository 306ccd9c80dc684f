"""Scenarios about containers and tasks: what the clients show of them, and which processes they are."""

import io
import shutil
import tarfile
from collections.abc import Callable
from typing import Any

from .case import DOCKER, Result
from .network_checks import NetworkCase

# IMAGE with the user `app`, whose id is 1000.
IMAGE_WITH_USER = "accounts:1"
PASSWD = b"root:x:0:0:root:/:/bin/sh\napp:x:1000:1000:app:/:/bin/sh\n"


class ContainerCase(NetworkCase):
    # The machine's own client may be newer than Debian's.
    docker_program = shutil.which("docker") or DOCKER

    @classmethod
    def import_image_with_user(cls) -> None:
        """Gives n1 IMAGE_WITH_USER. Call it in `setUpClass`."""
        archive = shutil.copy(cls.image_archive, cls.bed.work / "accounts.tar")
        entry = tarfile.TarInfo("./etc/passwd")
        entry.size = len(PASSWD)
        with tarfile.open(archive, "a") as image:
            image.addfile(entry, io.BytesIO(PASSWD))
        cls.lab.on("n1", "image", "import", str(archive), IMAGE_WITH_USER)

    def exits_with(
        self, status: int, text: str, client: Callable[..., Result], *words: object, **options: Any
    ) -> Result:
        """Like `fails_with`, for a certain exit code."""
        result = client(*words, must_succeed=False, **options)
        self.assertEqual(result.status, status, result.output[-2000:])
        self.assertIn(text, result.stderr)
        return result

    def assert_contains(self, text: str, *parts: str) -> None:
        for part in parts:
            self.assertIn(part, text)

    def events(self, template: str, *filters: str, client: str = "swarmctl") -> list[str]:
        """The events of n1 so far, one line each."""
        options = ["--since=1h", "--until=0s", "--format", template, *(f"--filter={word}" for word in filters)]
        return self.client(client, "events", *options).stdout.splitlines()

    def service_log(self, service: str) -> str:
        return self.swarmctl("service", "logs", "--raw", service).text

    def shown_tasks(self, service: str, template: str = "{{.CurrentState}}|{{.Error}}") -> str:
        """The lines of `service ps`."""
        return self.swarmctl("service", "ps", "--no-trunc", "--format", template, service).text

    def task_processes(self, service: str) -> list[tuple[str, str, int, int]]:
        """The id, container, pid and start time of each running task. A restart changes at least one of them."""
        found = []
        for task in self.tasks(service):
            container = task["Status"]["ContainerStatus"]
            stat = self.on(self.bed.node_of(task), "cat", f"/proc/{container['PID']}/stat").text
            # The 22nd field of proc(5). The second is the program's name, in parentheses.
            started = int(stat.rpartition(")")[2].split()[19])
            found.append((task["ID"], container["ContainerID"], container["PID"], started))
        return sorted(found)
