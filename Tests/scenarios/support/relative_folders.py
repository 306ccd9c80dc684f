"""What test_relative_folders.py shares with other scenarios."""

import json
from typing import Any

from harness import IMAGE, LabCase, Result, eventually
from harness.forge import Repository


def stack(**volumes: list[Any]) -> dict[str, Any]:
    deploy = {"update_config": {"monitor": "100ms"}, "restart_policy": {"delay": "1s"}}
    task = {"image": IMAGE, "command": "sleep 1d", "stop_signal": "KILL", "deploy": deploy}
    return {"services": {key: task | {"volumes": mounts} for key, mounts in volumes.items()}}


class FolderCase(LabCase):
    managers, workers, at_once = 1, 1, 3

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def laptop(self, file: dict[str, Any], *role: str, **options: Any) -> Result:
        """Deploys over TLS, from another folder than `deploy`."""
        client = (self.lab.swarmctl, "--context", self.name)
        if not (self.folder / "laptop/compose.yml").exists():
            invitation = self.swarmctl("user", "add", self.name, *(role or ["--admin"]), "-q").text
            self.execute(self.lab.swarmctl, "context", "add", self.name, invitation)
            eventually(lambda: self.execute(*client, "whoami"))
        path = self.write("laptop/compose.yml", file)
        return self.execute(*client, "stack", "deploy", "--resolve-image=never", "-c", path, self.name, **options)

    def inside(self, script: str, key: str = "db") -> str:
        return self.swarmctl("exec", f"{self.name}_{key}.1", "sh", "-c", script).text

    def commit(self, repository: Repository, file: dict[str, Any], **files: str) -> str:
        return repository.commit({"compose.yml": json.dumps(file)} | files)
