"""Two teams share a manager and a worker: red deploys with swarmctl, blue with Docker's CLI."""

import shutil
import unittest
from typing import Any

from .case import DOCKER, LabCase, Result


class TeamCase(LabCase):
    """Each team has a key of its own, and works from outside of the cluster."""

    workers = 1
    # The machine's own client may be newer than Debian's.
    docker_program = shutil.which("docker") or DOCKER

    @classmethod
    def setUpClass(cls) -> None:
        if not (cls.docker_program and shutil.which("curl")):
            raise unittest.SkipTest("docker or curl is missing: make test-deps")
        super().setUpClass()
        for team in ("red", "blue"):
            cls.bed.enrol(team, "--deploy", team)

    def laptop(self, user: str, client: str, *words: object, **options: Any) -> Result:
        return self.on("outside", *self.command_of(user, client, *words), **options)

    def red(self, *words: object, **options: Any) -> Result:
        return self.laptop("red", "swarmctl", *words, **options)

    def blue(self, *words: object, **options: Any) -> Result:
        return self.laptop("blue", "docker", *words, **options)

    def fetch(self, port: int, path: str = "", *options: str) -> str:
        url = f"http://{self.bed.address('n1')}:{port}/{path}"
        return self.on("outside", "curl", "-fsS", "-m", "15", *options, url).output

    def nodes_of(self, stack: str) -> set[str]:
        listed = self.swarmctl("stack", "ps", stack, "--filter", "desired-state=running", "--format", "{{.Node}}")
        return set(listed.text.split())
