"""What test_bound_folders.py shares with other scenarios."""

import re
from typing import Any

from harness import LabCase

DATA = "/var/lib/postgresql/data"
OTHER = {"n1": "n2", "n2": "n1"}
# Each task appends a line, so the file shows how many have started on this folder.
COUNT = "echo start >>/d/log"


class DiskCase(LabCase):
    managers, workers = 1, 1

    def setUp(self) -> None:
        self.disk = self.folder / "disk"
        self.disk.mkdir()
        for node in self.nodes:
            self.on(node, "mount", "-t", "tmpfs", "disk", self.disk)
        self.addCleanup(self.swarmctl, "stack", "rm", self.name, must_succeed=False)

    def up(self, *words: str, **services: dict[str, Any]) -> str:
        return self.deploy({"services": services}, *words).output

    def down(self) -> None:
        self.swarmctl("stack", "rm", self.name)
        self.becomes(lambda: [task for task in self.bed.get("/tasks") if self.name in str(task["Spec"])], [])

    def places(self, key: str) -> list[str]:
        names = {node["ID"]: node["Description"]["Hostname"] for node in self.bed.get("/nodes")}
        return sorted(names[task["NodeID"]] for task in self.tasks(f"{self.name}_{key}"))

    def holders(self, path: str) -> list[str]:
        return [n for n in self.nodes if self.on(n, "test", "-e", self.disk / path, must_succeed=False).status == 0]

    def says(self, key: str, text: str) -> None:
        self.becomes(lambda: text in self.swarmctl("service", "ps", "--no-trunc", f"{self.name}_{key}").text, True)

    def status(self) -> str:
        return " ".join(self.swarmctl("status", "--all", must_succeed=False).output.split())

    def follow_advice(self, key: str) -> None:
        """Runs the only command in the message of the waiting task."""
        tasks = self.bed.get("/tasks", filters={"service": [f"{self.name}_{key}"]})
        messages = [task["Status"].get("Err", "") for task in tasks if task["DesiredState"] in ("ready", "running")]
        [command] = set(re.findall("`swarmctl (.*?)`", " ".join(messages)))
        self.swarmctl(*command.split())

    def starts(self, key: str) -> int:
        return len(self.swarmctl("exec", f"{self.name}_{key}.1", "cat", "/d/log").text.split())

    def set(self, node: str, availability: str) -> None:
        found = self.bed.get(f"/nodes/{node}")
        spec = found["Spec"] | {"Availability": availability}
        self.bed.call("POST", f"/nodes/{node}/update", spec, version=found["Version"]["Index"])

    def copy(self, path: str, to: str, *options: str) -> None:
        self.on(OTHER[to], "tar", "-cf", self.folder / "copy.tar", "-C", self.disk, path)
        self.on(to, "tar", "-xf", self.folder / "copy.tar", "-C", self.disk, *options)

    def drain(self, node: str) -> None:
        self.addCleanup(self.swarmctl, "node", "update", "--availability=active", node, must_succeed=False)
        self.set(node, "drain")
